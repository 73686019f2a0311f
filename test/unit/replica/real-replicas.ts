import { type Disk, DiskError, type DiskFile, type OpenOptions } from "../../../src/base/disk.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { TimerQueue } from "../../../src/base/timer-queue.ts";
import { ClientBatches } from "../../../src/replica/client-batches.ts";
import { ReplicaManager } from "../../../src/replica/manager.ts";
import { MemoryDisk } from "../../../src/sim/runtime/memory-disk.ts";
import type { LogConfig } from "../../../src/storage/log/log.ts";
import { LogManager } from "../../../src/storage/manager/log-manager.ts";
import { NO_OFFLOAD } from "../server/api/handlers/support.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { assignmentOf, LOG_CONFIG } from "./support.ts";

type HeldOperation = "writev" | "datasync";

/** An in-memory disk on which a test can stall segment writes and fsyncs. */
export class HeldDisk extends MemoryDisk {
  readonly #held = new Map<HeldOperation, { promise: Promise<void>; release: () => void }>();
  /** Whether fsyncs fail. */
  isFailing = false;

  hold(operation: HeldOperation): void {
    const { promise, resolve: release }: PromiseWithResolvers<void> = Promise.withResolvers();
    this.#held.set(operation, { promise, release });
  }

  release(operation: HeldOperation): void {
    this.#held.get(operation)?.release();
    this.#held.delete(operation);
  }

  override async open(path: string, options?: OpenOptions): Promise<DiskFile> {
    const file = await super.open(path, options);
    if (!path.endsWith(".log")) return file;
    return {
      path,
      read: (target, position) => file.read(target, position),
      truncate: (length) => file.truncate(length),
      size: () => file.size(),
      close: () => file.close(),
      writev: async (buffers, position) => {
        await this.#held.get("writev")?.promise;
        await file.writev(buffers, position);
      },
      datasync: async () => {
        await this.#held.get("datasync")?.promise;
        if (this.isFailing) throw new DiskError("EIO", path, "datasync");
        await file.datasync();
      },
    };
  }
}

export interface Running {
  readonly clock: ManualClock;
  readonly logs: LogManager;
  readonly replicas: ReplicaManager;
  readonly clientBatches: ClientBatches;
  close(): Promise<void>;
}

/** Starts a ReplicaManager on real logs and makes it the leader of partition t-0. */
export async function start(disk: Disk, config: Partial<LogConfig> = {}): Promise<Running> {
  const clock = new ManualClock();
  const timers = new TimerQueue(clock);
  const logs = await LogManager.open(
    { disk, clock, random: new SeededRandom(1), logger: SILENT_LOGGER, timers },
    { logDirs: ["/data"], nodeId: 1, clusterId: null },
  );
  const replicas = new ReplicaManager({ nodeId: 1, clock, logger: SILENT_LOGGER, logs });
  await replicas.becomeLeader(assignmentOf({ config: { ...LOG_CONFIG, ...config } }));
  return {
    clock,
    logs,
    replicas,
    clientBatches: new ClientBatches({ clock, offload: NO_OFFLOAD }),
    close: async () => {
      await replicas.close();
      await logs.close(7);
      timers.close();
    },
  };
}
