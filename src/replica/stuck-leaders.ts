import type { Clock, Timer } from "../base/clock.ts";
import { isShortage } from "../base/disk.ts";
import type { Logger } from "../base/logger.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import type { Leadership } from "./partition/assignments.ts";
import { FollowedPartition } from "./partition/followed-partition.ts";
import { type HostedPartition, OfflinePartition } from "./hosted-topic.ts";
import type { IsrChange } from "./partition/isr-changes.ts";
import type { ReplicaManager } from "./manager.ts";
import { Partition } from "./partition/partition.ts";
import type { PartitionLog } from "./partition/partition-log.ts";
import type { Replication } from "./replication.ts";

export interface StuckLeadersDependencies {
  readonly replicas: Pick<ReplicaManager, "topics">;
  readonly replication: Pick<Replication, "alterIsr" | "brokers">;
  /** Whether this node does not hear who leads, as there is no room for the metadata. */
  readonly isDeaf: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Led here, as the controller has decided. */
type Led = Partition | (OfflinePartition & { readonly leadership: Leadership });

/** A log in which something waits for its disk, or that cannot be opened. */
interface Wait {
  readonly safeEndOffset: number;
  /** How often it was found so. Looks are counted, not time: a process that was stopped has not waited for its disk. */
  lookCount: number;
  resignedMs: number;
}

const LOOK_MS = 500;
/** Three seconds, after which the quorum's leader gives up, too. */
const MAX_LOOKS = 6;
/** Where it is given back meanwhile, nobody else fares better. */
const AGAIN_MS = 30_000;
/** In one request; more wait for the next. */
const MAX_CHANGES = 1_000;

/**
 * R13: whoever leads a partition and cannot write, as its disk has no room or stands still, or the log cannot be opened, asks
 * for an ISR without itself. Another member leads then, and this one is in sync again when it has caught up, which it cannot
 * before its disk writes.
 * Whoever has no room for the metadata asks for all that it leads: it could not stay a leader for longer than its lease (R15).
 * Whoever has lost records that it had handed on asks as well, until a new leader epoch begins (Partition.hasLostRecords).
 */
export class StuckLeaders {
  readonly #dependencies: StuckLeadersDependencies;
  readonly #nodeId: number;
  readonly #waits = new WeakMap<PartitionLog | OfflinePartition, Wait>();
  /** How many were asked for, where there are more than go into one request: each has its turn. */
  #askedCount = 0;
  #timer: Timer;
  #isClosed = false;

  constructor(dependencies: StuckLeadersDependencies, nodeId: number) {
    this.#dependencies = dependencies;
    this.#nodeId = nodeId;
    this.#timer = this.#lookLater();
  }

  /** Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
  }

  #lookLater(): Timer {
    return this.#dependencies.clock.after(LOOK_MS, () => void this.#look());
  }

  /** One look, and one request, at a time. */
  async #look(): Promise<void> {
    const stuck: Led[] = [];
    for (const { partitions } of this.#dependencies.replicas.topics) {
      for (const partition of partitions.values()) {
        if (isLedForOthers(partition) && this.#isStuck(partition)) stuck.push(partition);
      }
    }
    const later = stuck.splice(0, this.#askedCount % Math.max(stuck.length, 1));
    const asked = [...stuck, ...later].slice(0, MAX_CHANGES);
    this.#askedCount += asked.length;
    if (asked.length > 0) await this.#resign(asked);
    if (!this.#isClosed) this.#timer = this.#lookLater();
  }

  #isStuck(partition: Led): boolean {
    const { log, hasLostRecords } = partition;
    if (log === null) return this.#mayResign(this.#waitOf(partition, 0));
    const { failure, safeEndOffset, logEndOffset } = log;
    if (failure === null && hasLostRecords) return true;
    const isDeaf = this.#dependencies.isDeaf();
    if (failure === null && safeEndOffset >= logEndOffset && !isDeaf) {
      this.#waits.delete(log);
      return false;
    }
    const wait = this.#waitOf(log, safeEndOffset);
    wait.lookCount += 1;
    if (!this.#mayResign(wait)) return false;
    // Of a disk that has failed the controller hears by the heartbeats, and takes what was not synced for lost (R9).
    return failure === null ? isDeaf || wait.lookCount > MAX_LOOKS : isShortage(failure);
  }

  #waitOf(log: PartitionLog | OfflinePartition, safeEndOffset: number): Wait {
    let wait = this.#waits.get(log);
    if (wait?.safeEndOffset !== safeEndOffset) {
      wait = { safeEndOffset, lookCount: 0, resignedMs: -Infinity };
      this.#waits.set(log, wait);
    }
    return wait;
  }

  #mayResign({ resignedMs }: Wait): boolean {
    return this.#dependencies.clock.nowMs() - resignedMs >= AGAIN_MS;
  }

  async #resign(partitions: readonly Led[]): Promise<void> {
    const { replication, clock, logger } = this.#dependencies;
    try {
      const asked = partitions.map((led) => ({ led, change: this.#withoutThis(led) }));
      const outcomes = await replication.alterIsr(asked.map(({ change }) => change));
      for (const [index, { led, change }] of asked.entries()) {
        // Otherwise nobody else can lead now, or the ISR has just changed.
        if (outcomes[index] !== "NEW_LEADER_ELECTED") continue;
        const { topic, partitionIndex, log } = led;
        const { leaderEpoch } = change.proposal;
        const wait = this.#waits.get(log ?? led);
        if (wait !== undefined) wait.resignedMs = clock.nowMs();
        logger.warn(
          { topic, partitionIndex, leaderEpoch },
          `gave up leadership: ${whyOf(led, this.#dependencies.isDeaf())}`,
        );
      }
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      logger.warn({ error: error.errorName }, `could not give up leadership: ${error.message}`);
    }
  }

  #withoutThis({ topicId, partitionIndex, leadership, hasLostRecords }: Led): IsrChange {
    const { leaderEpoch, partitionEpoch, isr } = leadership;
    const { brokers } = this.#dependencies.replication;
    const members = isr.flatMap((brokerId) => {
      const brokerEpoch = brokerId === this.#nodeId ? null : brokers.brokerEpoch(brokerId);
      return brokerEpoch === null ? [] : [{ brokerId, brokerEpoch }];
    });
    const change = { topicId, partitionIndex, proposal: { leaderEpoch, partitionEpoch, members } };
    return hasLostRecords ? { ...change, hasLostRecords } : change;
  }
}

function isLedForOthers(hosted: HostedPartition): hosted is Led {
  if (hosted instanceof FollowedPartition) return false;
  return hosted.leadership !== null && hosted.leadership.replicas.length > 1;
}

function whyOf({ log, hasLostRecords }: Led, isDeaf: boolean): string {
  if (log === null) return "the log cannot be opened, and another replica can lead";
  if (hasLostRecords) return "the disk was full, and records that followers may have are gone";
  const isFull = isDeaf || log.failure !== null;
  return `the disk ${isFull ? "takes nothing" : "stands still"}, and another replica can lead`;
}
