import type { Replica } from "./hosted-topic.ts";
import { FollowerReads } from "./partition/follower-reads.ts";
import { LeaderPartition } from "./partition/leader-partition.ts";
import { addTraffic, type TrafficCounters } from "./partition/traffic-counters.ts";

/**
 * Serves consumers between the moment at which a replica stops, because the leader has changed, and
 * the moment at which it starts in its new role. Used only with `servesStaleFetches`.
 *
 * In Kafka there is no such gap, so a fetch without a leader epoch gets no error. kafkajs sends such
 * fetches. It therefore stays with a demoted leader, and stalls if that broker is later isolated.
 * If a second change begins before the first has ended, as on a slow disk, a fetch gets a retriable error.
 */
export class RoleChanges {
  readonly #reads = new Map<Replica, FollowerReads>();
  readonly #pastTraffic: TrafficCounters;

  /** The traffic of each role change is added to `pastTraffic`. */
  constructor(pastTraffic: TrafficCounters) {
    this.#pastTraffic = pastTraffic;
  }

  /** Returns the consumer's view of the replica if its role is changing. */
  readsOf(replica: Replica): FollowerReads | undefined {
    return this.#reads.get(replica);
  }

  /**
   * Runs `change`, which replaces the replica with one of `leaderEpoch`. Meanwhile, consumers read
   * the committed records as from a follower in that epoch.
   */
  async run<T>(replica: Replica, leaderEpoch: number, change: () => Promise<T>): Promise<T> {
    const hasLostRecords = replica instanceof LeaderPartition && replica.hasLostRecords;
    if (hasLostRecords || this.#reads.has(replica)) return await change();
    const follower = {
      leaderEpoch,
      isClosed: false,
      // A follower can still be truncated or moved until it has stopped.
      get log() {
        return replica.log;
      },
      get highWatermark() {
        return replica.highWatermark;
      },
    };
    const reads = new FollowerReads(follower, "OFFSET_OUT_OF_RANGE");
    reads.maxMessageBytes = replica.log.config.maxMessageBytes;
    this.#reads.set(replica, reads);
    try {
      return await change();
    } finally {
      this.#reads.delete(replica);
      follower.isClosed = true;
      reads.end();
      addTraffic(this.#pastTraffic, reads.traffic);
    }
  }
}
