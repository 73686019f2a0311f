import type { Clock, Timer } from "../base/clock.ts";
import { type Disk, DiskError } from "../base/disk.ts";
import type { Logger } from "../base/logger.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import type { Log } from "../storage/log/log.ts";
import { isCleaningInterrupted } from "../storage/cleaner/log-cleaner.ts";
import type { LogManager, PartitionId } from "../storage/manager/log-manager.ts";
import { repairLog } from "../storage/cleaner/log-repair.ts";
import type { CorruptRange } from "../storage/segment/corruption.ts";
import type { FetchedBatches, FetchMissing } from "../storage/cleaner/segment-repair.ts";
import type { ReplicaManager } from "./manager.ts";
import type { MissingBatchesRequest } from "./missing-batches.ts";
import { LeaderPartition } from "./partition/leader-partition.ts";

/** The operations on other brokers that a log repair needs. */
export interface RepairPeers {
  /**
   * Returns the other brokers that host the partition and are currently available, or null if the
   * partition is not in this broker's metadata yet.
   */
  othersOf(id: PartitionId): readonly number[] | null;
  /**
   * Fetches batches from another replica. Resolves with null if it does not have them or does not
   * respond.
   */
  fetch(brokerId: number, request: MissingBatchesRequest): Promise<FetchedBatches | null>;
  /**
   * Asks the controller to move leadership to another replica that has all committed records.
   * Resolves with false if there is none or the outcome is unknown.
   */
  resign(id: PartitionId): Promise<boolean>;
  /**
   * Reports that this replica has lost records, so that the controller compares the logs and
   * elects a leader. Resolves with false if the report was not sent or its outcome is unknown.
   */
  reportLoss(id: PartitionId): Promise<boolean>;
}

/** The broker services that Repairs uses. */
export interface RepairsDependencies {
  readonly replicas: Pick<ReplicaManager, "replica">;
  readonly logs: Pick<LogManager, "log" | "setCorruptionListener">;
  readonly peers: RepairPeers;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface CorruptLog {
  readonly id: PartitionId;
  timer: Timer | null;
  backoffMs: number;
  hasResigned: boolean;
  /** The earliest time for the next `reportLoss`, and the wait after that one. */
  nextReport: { readonly dueMs: number; readonly backoffMs: number };
  /** The log and its corrupt ranges as of the last repair attempt. */
  known: { readonly log: Log; readonly corruptRanges: readonly CorruptRange[] } | null;
}

/**
 * Delay before the first repair attempt. It gives the partition time to come online and readers
 * time to find more corruption.
 */
const INITIAL_DELAY_MS = 100;
const MAX_BACKOFF_MS = 30_000;
/**
 * The wait before a leader reports its loss a second time. It doubles with every report, because
 * the corrupt log keeps winning the election while it may have the only copy of committed records.
 */
const INITIAL_REPORT_BACKOFF_MS = 10_000;

/**
 * Repairs corrupt logs from other replicas (rule `repair-from-replica`). When
 * corruption is found, this broker hands over leadership if it can, then fetches the affected
 * batches from any replica with a good copy. It retries with backoff until no corruption remains.
 * A leader whose followers need records that no replica can supply requests a best-log election.
 */
export class Repairs {
  readonly #dependencies: RepairsDependencies;
  /** The corrupt logs, keyed by topic id and partition index. */
  readonly #corruptLogs = new Map<string, CorruptLog>();
  readonly #attempts = new Set<Promise<void>>();
  #isClosed = false;

  constructor(dependencies: RepairsDependencies) {
    this.#dependencies = dependencies;
    dependencies.logs.setCorruptionListener((id) => this.#onCorruption(id));
  }

  /**
   * Retries repairs early, because another replica may now be able to supply the batches or take
   * over leadership. `filter` selects the partitions; the default is all.
   */
  retry(filter: (id: PartitionId) => boolean = () => true): void {
    for (const corrupt of this.#corruptLogs.values()) {
      // Do not postpone an attempt that is already due soon.
      const isBackingOff = corrupt.timer !== null && corrupt.backoffMs > INITIAL_DELAY_MS;
      if (isBackingOff && filter(corrupt.id)) this.#scheduleAttempt(corrupt, INITIAL_DELAY_MS);
    }
  }

  /** Stops repairing, and resolves when the running attempts have finished. Idempotent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const { timer } of this.#corruptLogs.values()) timer?.cancel();
    this.#corruptLogs.clear();
    await Promise.all(this.#attempts);
  }

  #onCorruption(id: PartitionId): void {
    const log = this.#dependencies.logs.log(id.topic, id.partitionIndex);
    // The log is undefined while it is being opened. Its corruption is reported again once it is
    // open.
    if (this.#isClosed || log === undefined) return;
    log.awaitsRepair = true;
    const key = `${id.topicId}-${id.partitionIndex}`;
    const known = this.#corruptLogs.get(key);
    if (known === undefined) {
      const corrupt = {
        id,
        timer: null,
        backoffMs: INITIAL_DELAY_MS,
        hasResigned: false,
        nextReport: { dueMs: -Infinity, backoffMs: INITIAL_REPORT_BACKOFF_MS },
        known: null,
      };
      this.#corruptLogs.set(key, corrupt);
      this.#scheduleAttempt(corrupt, INITIAL_DELAY_MS);
    } else if (known.timer !== null) {
      this.#scheduleAttempt(known, INITIAL_DELAY_MS);
    }
  }

  #scheduleAttempt(corrupt: CorruptLog, delayMs: number): void {
    if (this.#isClosed) return;
    corrupt.timer?.cancel();
    corrupt.backoffMs = delayMs;
    corrupt.timer = this.#dependencies.clock.after(delayMs, () => {
      corrupt.timer = null;
      const attempt = this.#attempt(corrupt).finally(() => this.#attempts.delete(attempt));
      this.#attempts.add(attempt);
    });
  }

  async #attempt(corrupt: CorruptLog): Promise<void> {
    const { id, backoffMs } = corrupt;
    const log = await this.#logToRepair(corrupt);
    if (this.#isClosed) return;
    if (log === null) {
      this.#corruptLogs.delete(`${id.topicId}-${id.partitionIndex}`);
      return;
    }
    const others = this.#dependencies.peers.othersOf(id);
    if (others === null) {
      this.#scheduleAttempt(corrupt, INITIAL_DELAY_MS);
      return;
    }
    const corruptCount = log.corruptRanges.length;
    await this.#maybeResign(corrupt);
    await this.#repair(id, log, others);
    // Every replica has been tried, so readers of the remaining corrupt ranges now get a corruption
    // error.
    log.awaitsRepair = false;
    const madeProgress = log.corruptRanges.length < corruptCount;
    if (!madeProgress) await this.#maybeReportLoss(corrupt);
    this.#scheduleAttempt(
      corrupt,
      madeProgress ? INITIAL_DELAY_MS : Math.min(2 * backoffMs, MAX_BACKOFF_MS),
    );
  }

  /**
   * Returns the log if it still needs repair. Returns null if it is intact, has failed, or is no
   * longer hosted here; reopening it would find the corruption again.
   */
  async #logToRepair(corrupt: CorruptLog): Promise<Log | null> {
    const { logs, replicas } = this.#dependencies;
    const { id, known } = corrupt;
    const log = logs.log(id.topic, id.partitionIndex);
    const replica = replicas.replica(id.topicId, id.partitionIndex);
    if (log === undefined || replica === undefined) return null;
    // The log has moved to another directory, and the corruption was copied with it.
    if (known !== null && known.log !== log) await rediscoverCorruption(log, known.corruptRanges);
    const { corruptRanges, failure } = log;
    corrupt.known = { log, corruptRanges };
    if (failure === null && corruptRanges.length > 0) return log;
    // No repair is pending any more. A log that failed on a full disk may recover, and must not
    // keep readers waiting.
    log.awaitsRepair = false;
    return null;
  }

  /**
   * Hands over leadership, at most once until the log is repaired. The new leader may have
   * corruption too and hand it back.
   */
  async #maybeResign(corrupt: CorruptLog): Promise<void> {
    const { replicas, peers, logger } = this.#dependencies;
    const { topic, topicId, partitionIndex } = corrupt.id;
    const replica = replicas.replica(topicId, partitionIndex);
    if (corrupt.hasResigned || !(replica instanceof LeaderPartition) || !replica.isLeader) return;
    corrupt.hasResigned = await peers.resign(corrupt.id);
    if (!corrupt.hasResigned) return;
    const fields = { topic, partitionIndex, leaderEpoch: replica.leaderEpoch };
    logger.warn(
      fields,
      "Resigned leadership because the log is corrupt and another replica can take over",
    );
  }

  /**
   * Gives up leadership if the followers are blocked by a range that could not be repaired. They
   * could never join the ISR. The controller elects an intact log if it can tell that one has
   * every committed record (rule `best-log-election`), and this replica then truncates the range as
   * a follower.
   */
  async #maybeReportLoss(corrupt: CorruptLog): Promise<void> {
    const { replicas, peers, clock, logger } = this.#dependencies;
    const { topic, topicId, partitionIndex } = corrupt.id;
    const { dueMs, backoffMs } = corrupt.nextReport;
    const replica = replicas.replica(topicId, partitionIndex);
    if (this.#isClosed || clock.nowMs() < dueMs) return;
    if (!(replica instanceof LeaderPartition) || !replica.isBlockedByCorruption) return;
    const { leaderEpoch, highWatermark } = replica;
    if (!(await peers.reportLoss(corrupt.id))) return;
    corrupt.nextReport = { dueMs: clock.nowMs() + backoffMs, backoffMs: 2 * backoffMs };
    logger.warn(
      { topic, partitionIndex, leaderEpoch, highWatermark },
      "Resigned leadership because the followers cannot get past corrupt records that no replica can " +
        "supply. If this broker is elected again, those records may be committed: restore the segment " +
        "from a backup, or stop this broker and run an unclean election to give up the log from there on",
    );
  }

  async #repair(
    { topic, topicId, partitionIndex }: PartitionId,
    log: Log,
    others: readonly number[],
  ): Promise<void> {
    const { peers, logger } = this.#dependencies;
    for (const brokerId of others) {
      if (log.corruptRanges.length === 0 || this.#isClosed) return;
      const fetch: FetchMissing = (range, offset) =>
        peers.fetch(brokerId, { topicId, partitionIndex, range, offset });
      try {
        const repaired = await repairLog(this.#dependencies, log, fetch);
        if (repaired.length === 0) continue;
        const offsets = repaired.map(({ offset, endOffset }) => ({ offset, endOffset }));
        const fields = {
          topic,
          partitionIndex,
          brokerId,
          offsets,
          corruptRangesLeft: log.corruptRanges.length,
        };
        logger.warn(fields, "Repaired corrupt batches from another replica");
      } catch (error) {
        this.#onRepairFailed(log, error);
        return;
      }
    }
  }

  /**
   * Logs a failed repair attempt, which will be retried unless the log itself has failed. Rethrows
   * unexpected errors.
   */
  #onRepairFailed(log: Log, error: unknown): void {
    const isExpected =
      isCleaningInterrupted(error) || error instanceof KafkaError || error instanceof DiskError;
    if (!isExpected) throw error;
    const { directory } = log;
    this.#dependencies.logger.warn({ directory, error }, "Failed to repair the log; will retry");
  }
}

/** Reads each known corrupt range, so that a newly opened log detects the corruption itself. */
async function rediscoverCorruption(
  log: Log,
  corruptRanges: readonly CorruptRange[],
): Promise<void> {
  for (const { offset } of corruptRanges) {
    const options = { offset, endOffset: log.logEndOffset, maxBytes: 1, minOneBatch: true };
    try {
      (await log.read(options)).release?.();
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
    }
  }
}
