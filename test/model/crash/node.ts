import { must } from "../../../src/base/assert.ts";
import type { Clock } from "../../../src/base/clock.ts";
import type { Disk } from "../../../src/base/disk.ts";
import type { Uuid } from "../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { TimerQueue } from "../../../src/base/timer-queue.ts";
import { RaftDriver } from "../../../src/raft/driver.ts";
import type { CommittedBatch } from "../../../src/raft/log/committed-batches.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import type { Log } from "../../../src/storage/log/log.ts";
import { DEFAULT_LOG_CONFIG, type LogConfig } from "../../../src/storage/segment/log-config.ts";
import { LogManager, type PartitionId } from "../../../src/storage/manager/log-manager.ts";

/** The storage configuration of a workload. It stays the same across restarts. */
export interface Setup {
  readonly logDirs: readonly string[];
  readonly hasMetadata: boolean;
  /** Log config by topic name. Other topics use `SMALL_CONFIG`. */
  readonly configs: Readonly<Record<string, LogConfig>>;
  /**
   * Partitions that the cluster metadata assigns to this node. They are opened even if their
   * directories are corrupt.
   */
  readonly known?: readonly PartitionId[];
  /**
   * Whether to keep the leader epoch across restarts. Normally each start bumps it, which lets
   * recovery recognize stale batches that a power loss brings back (rule `restart-fencing`). With
   * this set, the log must cope without that help.
   */
  readonly isEpochKept?: boolean;
  /** The path of a journal file that the workload has put next to a clean shutdown marker. */
  readonly staleJournal?: string;
  /**
   * Whether producer snapshots may be absent. A repair deletes them before it rebuilds them, and a
   * log whose recovery has skipped corrupt batches writes none.
   */
  readonly mayLackSnapshots?: boolean;
}

export const NODE_ID = 1;
export const CLUSTER_ID = "cluster";

const OFFLOAD = new InlineOffload();
const CLEANER = {
  backoffMs: 15_000,
  dedupeBufferBytes: 1 << 20,
  maxBytesPerSecond: Infinity,
};

/** A log config with segments of a few batches and an fsync after every batch. */
export const SMALL_CONFIG: LogConfig = {
  ...DEFAULT_LOG_CONFIG,
  segmentBytes: 600,
  segmentMs: Infinity,
  indexIntervalBytes: 150,
  flushMessages: 1,
  timestampAfterMaxMs: Infinity,
  retentionMs: Infinity,
};

/**
 * The storage layer of one broker process: the log manager and, if configured, the metadata log.
 */
export class Node {
  readonly manager: LogManager;
  readonly raft: RaftDriver | null;
  /**
   * The batches that the metadata log has delivered: first the replayed ones, then newly committed
   * ones.
   */
  readonly committed: CommittedBatch[] = [];
  readonly #setup: Setup;

  private constructor(setup: Setup, manager: LogManager, raft: RaftDriver | null) {
    this.#setup = setup;
    this.manager = manager;
    this.raft = raft;
  }

  /**
   * Starts in the same order as the broker: log directories first, then the metadata log. Partition
   * logs are opened later.
   */
  static async start(
    ports: { readonly disk: Disk; readonly clock: Clock; readonly seed: string },
    setup: Setup,
  ): Promise<Node> {
    const { disk, clock } = ports;
    const random = new SeededRandom(ports.seed);
    const shared = { disk, clock, logger: SILENT_LOGGER, timers: new TimerQueue(clock) };
    const manager = await LogManager.open(
      { ...shared, random, offload: OFFLOAD },
      { logDirs: setup.logDirs, nodeId: NODE_ID, clusterId: CLUSTER_ID, cleaner: CLEANER },
    );
    // As for a replicated partition, recovery looks for missing segments, and must find none.
    manager.setReplicaRoleSource(() => "leader");
    const [first] = manager.directories;
    if (!setup.hasMetadata || first === undefined) return new Node(setup, manager, null);
    const raft = await RaftDriver.open(
      { ...shared, random },
      {
        logDirectory: first.path,
        nodeId: NODE_ID,
        directoryId: must(first.directoryId, "the first log directory must be usable"),
      },
    );
    const node = new Node(setup, manager, raft);
    await raft.start({
      onCommitted: (batches) => node.committed.push(...batches),
      onLeaderChange: () => undefined,
      onFailure: () => undefined,
    });
    return node;
  }

  configOf(topic: string): LogConfig {
    return this.#setup.configs[topic] ?? SMALL_CONFIG;
  }

  openLog(id: PartitionId): Promise<Log> {
    return this.manager.openLog(id, this.configOf(id.topic));
  }

  /** Opens every partition that is on disk or listed in `Setup.known`. */
  async openAll(): Promise<Map<Uuid, { readonly id: PartitionId; readonly log: Log }>> {
    const logs = new Map<Uuid, { id: PartitionId; log: Log }>();
    for (const id of [...this.manager.partitionsOnDisk(), ...(this.#setup.known ?? [])]) {
      logs.set(id.topicId, { id, log: await this.openLog(id) });
    }
    return logs;
  }

  async close(brokerEpoch: number | null): Promise<void> {
    await this.raft?.close();
    await this.manager.close(brokerEpoch);
  }
}
