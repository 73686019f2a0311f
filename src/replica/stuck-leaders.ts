import { type Clock, STALL_MS, type Timer } from "../base/clock.ts";
import { isResourceExhausted } from "../base/disk.ts";
import type { Logger } from "../base/logger.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import type { MonitoredDisk } from "../storage/manager/monitored-disk.ts";
import type { Leadership } from "./partition/assignments.ts";
import { FollowerPartition } from "./partition/follower-partition.ts";
import { type HostedPartition, OfflinePartition } from "./hosted-topic.ts";
import type { IsrChange } from "./partition/isr-changes.ts";
import type { TopicIdPartition } from "./partition/log-ends.ts";
import type { ReplicaManager, Replication } from "./manager.ts";
import { LeaderPartition } from "./partition/leader-partition.ts";
import type { PartitionLog } from "./partition/partition-log.ts";

/** The broker services that StuckLeaders uses. */
export interface StuckLeadersDependencies {
  readonly replicas: Pick<ReplicaManager, "topics">;
  readonly replication: Pick<Replication, "alterIsr" | "brokers">;
  /**
   * Whether the metadata log cannot be written for lack of disk space, so that this broker no
   * longer learns of leadership changes.
   */
  readonly hasMetadataLogFailed: () => boolean;
  /**
   * Whether the partition's only other live candidates are in its last known ELR. They can take over
   * only through a best-log election.
   */
  readonly needsBestLogElection: (partition: TopicIdPartition) => boolean;
  /** Whether a leader stays the leader while its disk stalls, as in Kafka. Default: false. */
  readonly ignoresDiskStalls?: boolean;
  readonly disk: Pick<MonitoredDisk, "oldestPendingWrite">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * A partition that the controller has assigned this broker to lead, whether its log is open or
 * offline.
 */
type AssignedLeader = LeaderPartition | (OfflinePartition & { readonly leadership: Leadership });

/** Tracks a log that is waiting for its disk or cannot be opened. */
interface Stall {
  readonly safeEndOffset: number;
  /** The oldest write in flight in the log directory at the last check. */
  oldestPendingWrite: number | null;
  /**
   * Number of consecutive checks that found no progress. Checks are counted instead of time, so
   * that a paused process is not mistaken for a stalled disk. A late check counts only as
   * LATE_CHECK_WEIGHT.
   */
  checkCount: number;
  resignedMs: number;
}

const CHECK_INTERVAL_MS = 500;
/**
 * Number of checks without progress after which the disk counts as stalled. That is three seconds,
 * the same as for the Raft leader.
 */
const MAX_STALLED_CHECKS = 6;
/**
 * How much a check counts if it ran late. The process is then short of CPU, and a write, which takes
 * several event loop ticks, is slow even on a healthy disk. The weight is not zero, so that a broker
 * that is always overloaded still resigns from a disk that has really stalled.
 */
const LATE_CHECK_WEIGHT = 1 / 16;
/**
 * Min time between resignations of one partition. If leadership returns sooner, the other replicas
 * are no better off.
 */
const RESIGN_BACKOFF_MS = 30_000;
/** Max partitions per AlterPartition request. The rest wait for the next request. */
const MAX_CHANGES = 1_000;

/**
 * Hands over leadership of partitions that this broker cannot serve, by proposing an ISR without
 * itself (rule `resign-on-disk-failure`). Another ISR member becomes leader, and this replica
 * rejoins once it can write and has caught up.
 *
 * A leader resigns when:
 * - Its disk is full or stalled, or its log cannot be opened or read.
 * - The metadata log has no disk space. The lease cannot be renewed then (rule `leader-lease`), so
 *   all partitions resign.
 * - It has lost records that followers may have. It keeps asking until a new leader epoch begins
 *   (see `LeaderPartition.hasLostRecords`).
 *
 * A log has stalled if it waits for the disk, and neither its safe offset nor the oldest pending write
 * of its log directory changes. A long wait alone is no stall: after a failover, or at the first write
 * to a wide topic, a log queues behind the fsyncs of thousands of others.
 *
 * A leader that cannot open its log and has no successor in the ISR or ELR reports its records as
 * lost. That moves it to the last known ELR and starts a best-log election.
 */
export class StuckLeaders {
  readonly #dependencies: StuckLeadersDependencies;
  readonly #nodeId: number;
  readonly #stalls = new WeakMap<PartitionLog | OfflinePartition, Stall>();
  /**
   * Total resignations requested. Used to rotate through the partitions when they do not all fit in
   * one request.
   */
  #requestedCount = 0;
  #timer: Timer;
  #isClosed = false;

  constructor(dependencies: StuckLeadersDependencies, nodeId: number) {
    this.#dependencies = dependencies;
    this.#nodeId = nodeId;
    this.#timer = this.#scheduleCheck();
  }

  /** Stops the periodic checks. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
  }

  #scheduleCheck(): Timer {
    const { clock } = this.#dependencies;
    const dueMs = clock.nowMs() + CHECK_INTERVAL_MS;
    return clock.after(CHECK_INTERVAL_MS, () => {
      void this.#check(clock.nowMs() - dueMs > STALL_MS ? LATE_CHECK_WEIGHT : 1);
    });
  }

  /**
   * Finds the stuck partitions and asks the controller to move their leadership. The next check is
   * scheduled only after the request completes.
   */
  async #check(weight: number): Promise<void> {
    const stuck: AssignedLeader[] = [];
    for (const { partitions } of this.#dependencies.replicas.topics) {
      for (const partition of partitions.values()) {
        if (isReplicatedLeader(partition) && this.#isStuck(partition, weight))
          stuck.push(partition);
      }
    }
    const later = stuck.splice(0, this.#requestedCount % Math.max(stuck.length, 1));
    const requested = [...stuck, ...later].slice(0, MAX_CHANGES);
    this.#requestedCount += requested.length;
    if (requested.length > 0) await this.#resign(requested);
    if (!this.#isClosed) this.#timer = this.#scheduleCheck();
  }

  #isStuck(partition: AssignedLeader, weight: number): boolean {
    const { log, hasLostRecords } = partition;
    if (log === null) return this.#isOfflineStuck(partition);
    const { failure, safeEndOffset } = log;
    if (failure === null && hasLostRecords) return true;
    const cannotServe = this.#cannotServe(log);
    if (failure === null && !this.#mayBeStalled(log) && !cannotServe) {
      this.#stalls.delete(log);
      return false;
    }
    const stall = this.#stallOf(log, safeEndOffset);
    const oldestPendingWrite = this.#dependencies.disk.oldestPendingWrite(log.directory);
    if (oldestPendingWrite !== stall.oldestPendingWrite) stall.checkCount = 0;
    stall.oldestPendingWrite = oldestPendingWrite;
    stall.checkCount += weight;
    if (!this.#mayResign(stall)) return false;
    // Other disk failures are reported in broker heartbeats instead, so that the controller treats
    // unsynced data as lost (rule `fsync-failure-is-final`).
    return failure === null
      ? cannotServe || stall.checkCount > MAX_STALLED_CHECKS
      : isResourceExhausted(failure);
  }

  #cannotServe(log: PartitionLog): boolean {
    return log.isDiskFull || log.hasRecentReadError || this.#dependencies.hasMetadataLogFailed();
  }

  #mayBeStalled(log: PartitionLog): boolean {
    return log.safeEndOffset < log.logEndOffset && this.#dependencies.ignoresDiskStalls !== true;
  }

  /** A best-log election never returns leadership to an offline log, so it needs no backoff. */
  #isOfflineStuck(partition: OfflinePartition): boolean {
    const stall = this.#stallOf(partition, 0);
    return this.#mayResign(stall) || this.#dependencies.needsBestLogElection(partition);
  }

  #stallOf(log: PartitionLog | OfflinePartition, safeEndOffset: number): Stall {
    let stall = this.#stalls.get(log);
    if (stall?.safeEndOffset !== safeEndOffset) {
      stall = { safeEndOffset, oldestPendingWrite: null, checkCount: 0, resignedMs: -Infinity };
      this.#stalls.set(log, stall);
    }
    return stall;
  }

  #mayResign({ resignedMs }: Stall): boolean {
    return this.#dependencies.clock.nowMs() - resignedMs >= RESIGN_BACKOFF_MS;
  }

  async #resign(partitions: readonly AssignedLeader[]): Promise<void> {
    const { replication, clock, logger } = this.#dependencies;
    try {
      const requested = partitions.map((partition) => ({
        led: partition,
        change: this.#isrWithoutSelf(partition),
      }));
      const outcomes = await replication.alterIsr(requested.map(({ change }) => change));
      for (const [index, { led: partition, change }] of requested.entries()) {
        // Any other result means that no other replica can take over now, or that the ISR has just
        // changed.
        if (outcomes[index] !== "NEW_LEADER_ELECTED") continue;
        const { topic, partitionIndex, log } = partition;
        const { leaderEpoch } = change.proposal;
        const stall = this.#stalls.get(log ?? partition);
        if (stall !== undefined) stall.resignedMs = clock.nowMs();
        logger.warn(
          { topic, partitionIndex, leaderEpoch },
          `Resigned leadership because ${resignationReason(partition, this.#dependencies)}`,
        );
      }
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      logger.warn({ error: error.errorName }, `Failed to resign leadership: ${error.message}`);
    }
  }

  #isrWithoutSelf(partition: AssignedLeader): IsrChange {
    const { topicId, partitionIndex, leadership, log } = partition;
    const hasLostRecords =
      log === null ? this.#dependencies.needsBestLogElection(partition) : partition.hasLostRecords;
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

function isReplicatedLeader(hosted: HostedPartition): hosted is AssignedLeader {
  if (hosted instanceof FollowerPartition) return false;
  return hosted.leadership !== null && hosted.leadership.replicas.length > 1;
}

function resignationReason(
  { log, hasLostRecords }: AssignedLeader,
  { hasMetadataLogFailed }: StuckLeadersDependencies,
): string {
  if (log === null) return "the log cannot be opened";
  if (hasLostRecords) return "the log has lost records that followers may have";
  if (hasMetadataLogFailed() || log.failure !== null || log.isDiskFull) return "the disk is full";
  return log.hasRecentReadError ? "the log cannot be read" : "the disk has stalled";
}
