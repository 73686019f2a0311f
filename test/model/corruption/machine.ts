import { dirname } from "node:path/posix";
import type { Uuid } from "../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { TimerQueue } from "../../../src/base/timer-queue.ts";
import { RaftDriver } from "../../../src/raft/driver.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { MemoryDisk } from "../../../src/sim/runtime/memory-disk.ts";
import { LogManager, type LogManagerOptions } from "../../../src/storage/manager/log-manager.ts";
import { ManualClock } from "../../support/manual-clock.ts";

/** File contents by path. */
export type Files = ReadonlyMap<string, Buffer>;

export const LOG_DIR = "/data";
export const BROKER_EPOCH = 271;
export const PARTITION = {
  topic: "t",
  partitionIndex: 0,
  topicId: "8hec4NjbRFyZI-UyG1rX7Q" as Uuid,
};
export const offload = new InlineOffload();

/** The ports for one start of the storage layer on in-memory files. */
export class Machine {
  readonly disk = new MemoryDisk();
  readonly clock = new ManualClock({ polls: "microtask" });
  readonly timers = new TimerQueue(this.clock);
  readonly random = new SeededRandom(7);
  readonly logger = SILENT_LOGGER;
  readonly offload = offload;

  constructor(files: Files = new Map()) {
    for (const directory of new Set([...files.keys()].map(dirname)))
      void this.disk.mkdir(directory);
    for (const [path, content] of files)
      this.disk.openNow(path, { create: true }).writeNow([content], 0);
  }

  /** Returns a copy of the files, as kill -9 would leave them. */
  files(): Files {
    return new Map([...this.disk.files()].map(([path, content]) => [path, Buffer.from(content)]));
  }

  /** Opens the log directory as a broker whose partitions have other replicas. */
  async openLogs(options: Partial<LogManagerOptions> = {}): Promise<LogManager> {
    const logs = await LogManager.open(this, {
      logDirs: [LOG_DIR],
      nodeId: 1,
      clusterId: null,
      remembersVanishedLogs: true,
      ...options,
    });
    logs.setReplicaRoleSource(() => "follower");
    return logs;
  }

  /** Runs a sole controller until it has committed `value`. Returns all committed values. */
  async commitMetadata(value: string): Promise<string[]> {
    const logs = await this.openLogs();
    const { directoryId } = logs.metadataDirectory;
    const raft = await RaftDriver.open(this, { logDirectory: LOG_DIR, nodeId: 1, directoryId });
    const values: string[] = [];
    await raft.start({
      onCommitted: (batches) => {
        for (const { records } of batches) values.push(...records.map(String));
      },
      onLeaderChange: () => undefined,
      onFailure: (error) => {
        throw error;
      },
    });
    await raft.append(raft.leader.leaderEpoch, [Buffer.from(value)]).committed;
    await raft.close();
    await logs.close(BROKER_EPOCH);
    return values;
  }
}
