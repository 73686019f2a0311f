import { expect } from "vitest";
import type { Disk } from "../../../../src/base/disk.ts";
import { uuidFromBytes } from "../../../../src/base/ids.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import {
  batchLastOffset,
  batchProducerId,
  isControl,
  isTransactional,
} from "../../../../src/protocol/records/batch.ts";
import { readBatchRecords } from "../../../../src/protocol/records/record.ts";
import { InlineOffload } from "../../../../src/server/process/offload.ts";
import { decodeOffsetCheckpoint } from "../../../../src/storage/format/checkpoint.ts";
import { FaultyDisk } from "../../../../src/storage/disk/faulty-disk.ts";
import type { Log, LogConfig } from "../../../../src/storage/log/log.ts";
import { readUnlessMissing } from "../../../../src/storage/format/log-files.ts";
import { LogManager, type LogManagerOptions } from "../../../../src/storage/manager/log-manager.ts";
import {
  diskWorld,
  LOG_DIRECTORY,
  type SimProcess,
  type SimWorld,
} from "../../../support/sim-world.ts";
import { CONFIG, split } from "./log-world.ts";

export const offload = new InlineOffload();

/** A log config with small segments that triggers compaction as soon as anything is dirty. */
export const COMPACTED: LogConfig = {
  ...CONFIG,
  segmentBytes: 500,
  indexIntervalBytes: 150,
  cleanupPolicy: { compacts: true, deletes: false },
  minCleanableDirtyRatio: 0.01,
  retentionMs: Infinity,
  fileDeleteDelayMs: 5,
};

export const CLEANER = {
  backoffMs: 2,
  maxBytesPerSecond: Infinity,
  dedupeBufferBytes: 1_000_000,
};

/**
 * A tail cache large enough for everything a test writes, so that stale cached batches would be
 * noticed.
 */
const TAIL_BYTES = 4 * 1024 * 1024;

/** How a process ends: killed, by a power loss, or by a clean shutdown. */
export type End = "kill" | "power" | "order";

/** A record as returned by a read. */
export interface FoundRecord {
  readonly offset: number;
  readonly key: string;
  readonly value: string | null;
  readonly timestamp: number;
  readonly header: string;
}

export interface FoundLog {
  readonly batches: readonly Buffer[];
  readonly records: readonly FoundRecord[];
  /** The records that are not aborted, including those of open transactions. */
  readonly committed: readonly FoundRecord[];
}

/** A simulated disk on which successive processes each run a LogManager with a cleaner. */
export class CompactionWorld {
  readonly #world: SimWorld;
  readonly #options: Partial<LogManagerOptions>;
  #process: SimProcess;
  #faults: FaultyDisk | null = null;
  #manager: LogManager | null = null;
  /** Number of files renamed to `.swap` so far. */
  #swapCount = 0;
  #starts = 0;

  constructor(seed: number, options: Partial<LogManagerOptions> = {}) {
    this.#world = diskWorld(seed);
    this.#options = options;
    this.#process = this.#world.startProcess();
  }

  get manager(): LogManager {
    return this.#manager!;
  }

  /** The fault injector of the current process's disk. */
  get faults(): FaultyDisk {
    return this.#faults!;
  }

  get wallMs(): number {
    return this.#process.clock.wallMs();
  }

  /** The disk and clock of the current process. */
  get ports(): Pick<SimProcess, "disk" | "clock"> {
    return this.#process;
  }

  async start(): Promise<LogManager> {
    this.#process = this.#world.startProcess();
    this.#starts += 1;
    this.#faults = new FaultyDisk(this.#process);
    const dependencies = {
      ...this.#process,
      disk: this.#watched(this.#faults),
      random: new SeededRandom(this.#starts),
      offload,
    };
    const options = {
      logDirs: [LOG_DIRECTORY],
      nodeId: 1,
      clusterId: "cluster",
      cleaner: CLEANER,
      checkpointIntervalMs: 7,
      highWatermarkCheckpointIntervalMs: 3,
      tailCacheBytes: TAIL_BYTES,
      ...this.#options,
    };
    this.#manager = await this.run(LogManager.open(dependencies, options));
    return this.#manager;
  }

  open(topic: string, config: LogConfig): Promise<Log> {
    const topicId = uuidFromBytes(Buffer.from(topic.padEnd(16)));
    return this.run(this.manager.openLog({ topic, partitionIndex: 0, topicId }, config));
  }

  async end(how: End): Promise<void> {
    if (how === "order") {
      await this.run(this.manager.close(1));
      return;
    }
    if (how === "power") this.#world.losePower();
    else this.#world.kill();
  }

  /** Runs events until the promise settles. */
  run<T>(promise: Promise<T>): Promise<T> {
    return this.#world.run(promise);
  }

  /** Runs `count` simulated events. */
  steps(count: number): Promise<number> {
    return this.#world.steps(count);
  }

  /** Runs events until a swap starts (at most 1000), and then `count` more. */
  async stepIntoSwap(count: number): Promise<void> {
    const before = this.#swapCount;
    for (let waited = 0; this.#swapCount === before && waited < 1000; waited += 1) {
      await this.steps(1);
    }
    await this.steps(count);
  }

  /** Runs events until `ms` of simulated time have passed. */
  async advance(ms: number): Promise<void> {
    const endMs = this.#world.clock.nowMs + ms;
    while (this.#world.clock.nowMs < endMs) await this.steps(1);
  }

  /** Runs the events up to `atMs` after the creation of this world, and no later one. */
  advanceTo(atMs: number): Promise<void> {
    const { clock } = this.#world;
    return this.run(new Promise((resolve) => clock.schedule("timer", atMs - clock.nowMs, resolve)));
  }

  /** Reads the topic's offset from the cleaner checkpoint on disk. */
  async cleanedOffset(topic: string): Promise<number> {
    const path = `${LOG_DIRECTORY}/cleaner-offset-checkpoint`;
    const read = (): Promise<Buffer | null> =>
      this.run(readUnlessMissing(this.#process.disk, path));
    // Retry once, because SimDisk may miss a file that is being replaced.
    const bytes = (await read()) ?? (await read());
    const entries = bytes === null ? [] : decodeOffsetCheckpoint(bytes);
    return entries.find((entry) => entry.topic === topic)?.offset ?? 0;
  }

  #watched(disk: Disk): Disk {
    const rename = (from: string, to: string): Promise<void> => {
      if (to.endsWith(".swap")) this.#swapCount += 1;
      return disk.rename(from, to);
    };
    return new Proxy(disk, {
      get: (target, name) => {
        if (name === "rename") return rename;
        const member: unknown = Reflect.get(target, name);
        return typeof member === "function" ? (member.bind(target) as unknown) : member;
      },
    });
  }

  /** Reads the whole log, both as a follower and as a read_committed consumer would see it. */
  async read(log: Log): Promise<FoundLog> {
    const batches: Buffer[] = [];
    const records: FoundRecord[] = [];
    const committed: FoundRecord[] = [];
    let nextOffset = 0;
    while (Math.max(nextOffset, log.logStartOffset) < log.logEndOffset) {
      const { generation } = log;
      const offset = Math.max(nextOffset, log.logStartOffset);
      const options = { offset, endOffset: log.logEndOffset, maxBytes: 700, minOneBatch: true };
      const read = await this.run(log.read(options));
      const transactions = await this.run(log.abortedTransactions(offset, read.nextOffset));
      // Retention or compaction may have removed an aborted transaction between the read and the
      // lookup. The broker then repeats a read of transactional batches (`readWithAborted`).
      const hasTransaction = split(read.records).some((batch) => isTransactional(batch));
      if (hasTransaction && log.generation !== generation) continue;
      expect(read.nextOffset).toBeGreaterThan(offset);
      nextOffset = read.nextOffset;
      const coming = [...transactions].sort((a, b) => a.firstOffset - b.firstOffset);
      const aborting = new Set<number>();
      for (const batch of split(read.records)) {
        batches.push(batch);
        const producerId = batchProducerId(batch);
        const found = await readBatchRecords(batch, 0, offload, 1_000_000);
        while (coming[0] !== undefined && coming[0].firstOffset <= batchLastOffset(batch)) {
          aborting.add(coming.shift()!.producerId);
        }
        if (isControl(batch)) {
          if (found[0]?.key?.[3] === 0) aborting.delete(producerId);
          continue;
        }
        const isHidden = isTransactional(batch) && aborting.has(producerId);
        records.push(...found.map(toFoundRecord));
        if (!isHidden) committed.push(...found.map(toFoundRecord));
      }
    }
    const { logStartOffset } = log;
    const isThere = ({ offset }: FoundRecord): boolean => offset >= logStartOffset;
    return {
      batches,
      records: records.filter(isThere),
      committed: committed.filter(isThere),
    };
  }
}

function toFoundRecord(record: Awaited<ReturnType<typeof readBatchRecords>>[number]): FoundRecord {
  return {
    offset: record.offset,
    key: String(record.key),
    value: record.value === null ? null : String(record.value),
    timestamp: Number(record.timestamp),
    header: record.headers.map(({ value }) => String(value)).join(),
  };
}
