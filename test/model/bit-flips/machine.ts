import type { Disk } from "../../../src/base/disk.ts";
import { SILENT_LOGGER, type Logger } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { TimerQueue } from "../../../src/base/timer-queue.ts";
import type { Uuid } from "../../../src/base/ids.ts";
import { buildBatch, type NewBatch } from "../../../src/protocol/records/batch-builder.ts";
import { RaftDriver } from "../../../src/raft/driver.ts";
import { MemoryDisk } from "../../../src/sim/runtime/memory-disk.ts";
import type { Log } from "../../../src/storage/log/log.ts";
import { DEFAULT_LOG_CONFIG, type LogConfig } from "../../../src/storage/segment/log-config.ts";
import { LogManager } from "../../../src/storage/manager/log-manager.ts";
import { ManualClock } from "../../support/manual-clock.ts";

/** File contents by path. */
export type Files = ReadonlyMap<string, Buffer>;

export const LOG_DIR = "/data";
export const NODE_ID = 1;
export const BROKER_EPOCH = 271;
export const NOW_MS = 1_800_000_000_000;
export const CONFIG: LogConfig = {
  ...DEFAULT_LOG_CONFIG,
  segmentBytes: 2_500,
  indexIntervalBytes: 300,
  flushMessages: 1,
};

/**
 * The test's partitions. Both have idempotent and transactional batches; the second also has an
 * advanced log start offset.
 */
export const PARTITIONS = [
  { topic: "orders", partitionIndex: 0, topicId: "8hec4NjbRFyZI-UyG1rX7Q" as Uuid },
  { topic: "orders", partitionIndex: 1, topicId: "8hec4NjbRFyZI-UyG1rX7Q" as Uuid },
] as const;

/**
 * The ports for one start of the storage layer on in-memory files. Collects the warnings and errors
 * that are logged.
 */
export class Machine {
  readonly disk = new MemoryDisk();
  readonly logged: string[] = [];
  readonly clock = new ManualClock({ startMs: 1_000, wallOriginMs: NOW_MS });
  readonly timers = new TimerQueue(this.clock);
  readonly random = new SeededRandom(7);
  readonly logger: Logger;

  constructor(files: Files = new Map()) {
    for (const [path, content] of files) this.put(path, content);
    const collect = (_fields: object, message: string): void => void this.logged.push(message);
    this.logger = { ...SILENT_LOGGER, warn: collect, error: collect, fatal: collect };
  }

  put(path: string, content: Buffer): void {
    void this.disk.mkdir(path.slice(0, path.lastIndexOf("/")));
    this.disk.openNow(path, { create: true, truncate: true }).writeNow([content], 0);
  }

  files(): Files {
    const copy = new Map<string, Buffer>();
    for (const [path, content] of this.disk.files()) copy.set(path, Buffer.from(content));
    return copy;
  }

  async openLogs(disk: Disk = this.disk): Promise<LogManager> {
    const options = { logDirs: [LOG_DIR], nodeId: NODE_ID, clusterId: null };
    const { clock, timers, random, logger } = this;
    const logs = await LogManager.open({ disk, clock, timers, random, logger }, options);
    logs.setReplicaRoleSource(() => "leader");
    return logs;
  }

  openRaft(logs: LogManager): Promise<RaftDriver> {
    const [first] = logs.directories;
    return RaftDriver.open(this, {
      logDirectory: LOG_DIR,
      nodeId: NODE_ID,
      directoryId: first?.directoryId ?? PARTITIONS[0].topicId,
    });
  }
}

export function batch(index: number, over: Partial<NewBatch> = {}): Buffer {
  return buildBatch({
    timestampMs: NOW_MS + 10 * index,
    records: Array.from({ length: 1 + (index % 3) }, (_, i) => ({
      key: Buffer.from(`key-${index % 5}`),
      value: Buffer.from(`value ${index}.${i} ${"x".repeat((index * 7) % 40)}`),
    })),
    ...over,
  });
}

function marker(index: number, type: 0 | 1, producerId: number): Buffer {
  const key = Buffer.alloc(4);
  key.writeInt16BE(type, 2);
  const records = [{ key, value: Buffer.alloc(6) }];
  const control = { isControl: true, isTransactional: true, baseSequence: -1 };
  return batch(index, { records, producerId, producerEpoch: 0, ...control });
}

/** The idempotent producer's last batch. A retry of it must be recognized as a duplicate. */
export const LAST_BATCH = { producerId: 40, producerEpoch: 0, baseSequence: 29 } as const;

async function fill(log: Log, count: number): Promise<void> {
  for (let index = 0; index < count; index += 1) {
    const leaderEpoch = Math.floor(index / 12);
    const append = (bytes: Buffer, origin: "client" | "coordinator" = "client"): void => {
      log.append(bytes, { leaderEpoch, origin });
    };
    append(batch(index));
    append(
      batch(index, {
        records: [{ key: null, value: Buffer.from(`idempotent ${index}`) }],
        ...{ ...LAST_BATCH, baseSequence: index },
      }),
    );
    if (index % 6 === 2) {
      const producerId = 50 + index;
      const transactional = {
        producerId,
        producerEpoch: 0,
        baseSequence: 0,
        isTransactional: true,
      };
      append(batch(index, transactional));
      append(marker(index, index % 12 === 2 ? 0 : 1, producerId), "coordinator");
    }
    if (index % 4 === 0) await log.flush();
  }
}

export const METADATA_VALUES = Array.from({ length: 12 }, (_, i) => `metadata record ${i}`);

/** Builds a cleanly shut down log directory that has a file of every kind. */
export async function closedDirectory(): Promise<Files> {
  const machine = new Machine();
  const logs = await machine.openLogs();
  const raft = await machine.openRaft(logs);
  await raft.start({
    onCommitted: () => undefined,
    onLeaderChange: () => undefined,
    onFailure: () => undefined,
  });
  for (const value of METADATA_VALUES) {
    await raft.append(raft.leader.leaderEpoch, [Buffer.from(value)]).committed;
  }
  for (const partition of PARTITIONS) await fill(await logs.openLog(partition, CONFIG), 30);
  const [, trimmed] = PARTITIONS;
  const log = await logs.openLog(trimmed, CONFIG);
  await log.advanceLogStartOffset(log.segmentBaseOffsets[1] ?? 0);
  await logs.checkpointLogStart(log);
  await raft.close();
  await logs.close(BROKER_EPOCH);
  return machine.files();
}
