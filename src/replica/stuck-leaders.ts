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

/** The broker services that StuckLeaders uses. */
export interface StuckLeadersDependencies {
  readonly replicas: Pick<ReplicaManager, "topics">;
  readonly replication: Pick<Replication, "alterIsr" | "brokers">;
  /**
   * Whether the metadata log cannot be written for lack of disk space, so that this broker no
   * longer learns of leadership changes.
   */
  readonly isDeaf: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * A partition that the controller has assigned this broker to lead, whether its log is open or
 * offline.
 */
type Led = Partition | (OfflinePartition & { readonly leadership: Leadership });

/** Tracks a log that is waiting for its disk or cannot be opened. */
interface Wait {
  readonly safeEndOffset: number;
  /**
   * Number of consecutive checks that found no progress. Checks are counted instead of time, so
   * that a paused process is not mistaken for a stalled disk.
   */
  lookCount: number;
  resignedMs: number;
}

const LOOK_MS = 500;
/**
 * Number of checks without progress after which the disk counts as stalled. That is three seconds,
 * the same as for the Raft leader.
 */
const MAX_LOOKS = 6;
/**
 * Min time between resignations of one partition. If leadership returns sooner, the other replicas
 * are no better off.
 */
const AGAIN_MS = 30_000;
/** Max partitions per AlterPartition request. The rest wait for the next request. */
const MAX_CHANGES = 1_000;

/**
 * Hands over leadership of partitions that this broker cannot serve, by proposing an ISR without
 * itself (rule `resign-on-disk-failure`). Another ISR member becomes leader, and this replica
 * rejoins once it can write and has caught up.
 *
 * A leader resigns when:
 * - Its disk is full or stalled, or its log cannot be opened.
 * - The metadata log has no disk space. The lease would expire anyway (rule `leader-lease`), so all
 *   partitions resign.
 * - It has lost records already sent to followers. It keeps asking until a new leader epoch begins
 *   (see `Partition.hasLostRecords`).
 */
export class StuckLeaders {
  readonly #dependencies: StuckLeadersDependencies;
  readonly #nodeId: number;
  readonly #waits = new WeakMap<PartitionLog | OfflinePartition, Wait>();
  /**
   * Total resignations requested. Used to rotate through the partitions when they do not all fit in
   * one request.
   */
  #askedCount = 0;
  #timer: Timer;
  #isClosed = false;

  constructor(dependencies: StuckLeadersDependencies, nodeId: number) {
    this.#dependencies = dependencies;
    this.#nodeId = nodeId;
    this.#timer = this.#lookLater();
  }

  /** Stops the periodic checks. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
  }

  #lookLater(): Timer {
    return this.#dependencies.clock.after(LOOK_MS, () => void this.#look());
  }

  /**
   * Finds the stuck partitions and asks the controller to move their leadership. The next check is
   * scheduled only after the request completes.
   */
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
    // Other disk failures are reported in broker heartbeats instead, so that the controller treats
    // unsynced data as lost (rule `fsync-failure-is-final`).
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
        // Any other result means that no other replica can take over now, or that the ISR has just
        // changed.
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
