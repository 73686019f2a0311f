import { must } from "../../../src/base/assert.ts";
import { DiskError } from "../../../src/base/disk.ts";
import type { Uuid } from "../../../src/base/ids.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import { batchSizeBytes } from "../../../src/protocol/records/batch.ts";
import { buildBatch, type NewBatch } from "../../../src/protocol/records/batch-builder.ts";
import { batchBody, iterateRecords } from "../../../src/protocol/records/record.ts";
import { replayedSegments } from "../../../src/sim/cluster/durable-journal.ts";
import { PROBE_INTERVAL_MS } from "../../../src/storage/manager/directory-health.ts";
import { CopyAbortedError } from "../../../src/storage/manager/log-copy.ts";
import type { Log } from "../../../src/storage/log/log.ts";
import { DEFAULT_LOG_CONFIG, type LogConfig } from "../../../src/storage/segment/log-config.ts";
import { DirectoryError, type PartitionId } from "../../../src/storage/manager/log-manager.ts";
import { repairLog } from "../../../src/storage/cleaner/log-repair.ts";
import { whenFlushed } from "../../support/when-flushed.ts";
import { DIRECTORIES, type StorageProcess, type Machine } from "./machine.ts";

const CONFIG: LogConfig = {
  ...DEFAULT_LOG_CONFIG,
  segmentBytes: 420,
  segmentMs: Infinity,
  indexIntervalBytes: 100,
  flushMessages: 1,
  timestampAfterMaxMs: Infinity,
  retentionMs: Infinity,
  minCleanableDirtyRatio: 0,
};
const COMPACTED: LogConfig = { ...CONFIG, cleanupPolicy: { compacts: true, deletes: false } };

const WALL_MS = 1_800_000_000_000;
const PRODUCER_ID = 7;

/**
 * The stages of the script. The same disk call is tested in each, because its failure has different
 * consequences.
 */
export type Stage =
  | "first start"
  | "service"
  | "maintenance"
  | "deletion"
  | "checkpoint"
  | "stop"
  | "restart"
  | "recovery"
  | "reserve";

/** One of the workload's partitions, with its producer state and acknowledged records. */
interface TestPartition {
  readonly id: PartitionId;
  readonly config: LogConfig;
  /** Acknowledged values by offset. Tracked only for topics that never delete records. */
  readonly acked: Map<number, string>;
  log: Log | null;
  sequence: number;
  producerEpoch: number;
}

function uuid(index: number): Uuid {
  return Buffer.alloc(16, index + 1).toString("base64url") as Uuid;
}

/**
 * A script that exercises every storage operation across several process runs: create, append, roll,
 * flush, journal, checkpoint, truncate, compact, move and delete, then a clean restart, a power loss
 * and recovery, and a full disk with a reserve. Any step may fail with a disk error; `afterStep` then
 * checks the consequences.
 */
export class Workload {
  readonly machine: Machine;
  readonly partitions: TestPartition[] = [];
  /** The values committed to the metadata log. */
  readonly ackedMetadata = new Set<string>();
  /** Errors that a disk fault cannot explain. */
  readonly bugs: unknown[] = [];
  failedStartCount = 0;
  /** When set, the remaining steps are skipped. */
  isOver = false;
  running: StorageProcess | null = null;
  /** The current stage of the script. */
  stage: Stage = "first start";
  readonly #afterStep: () => Promise<void>;
  #valueCount = 0;

  constructor(machine: Machine, afterStep: () => Promise<void>) {
    this.machine = machine;
    this.#afterStep = afterStep;
    const kinds = [
      ["t", CONFIG],
      ["x", CONFIG],
      ["c", COMPACTED],
      ["d", CONFIG],
    ] as const;
    for (const [topic, config] of kinds) {
      for (const partitionIndex of [0, 1]) this.#addPartition(topic, partitionIndex, config);
    }
  }

  async run(): Promise<void> {
    await this.#step(async () => {
      await this.start();
      this.running?.manager.finishStart();
    });
    for (const partition of this.partitions) await this.#step(() => this.open(partition));
    this.stage = "service";
    for (let round = 0; round < 5; round += 1) {
      for (const topic of ["t", "d"]) await this.#appendAll(topic);
      await this.#step(() => this.propose());
    }
    await this.#transactions();
    await this.#pass(5_000);
    await this.#compaction();
    await this.fillJournals("x");
    this.stage = "maintenance";
    await this.#structure();
    await this.#repairs();
    await this.#moves();
    await this.fillJournals("d");
    await this.#deletion();
    await this.fillJournals("d");
    this.stage = "checkpoint";
    // Short steps let `afterStep` check the recovery from a fault before its deadline.
    for (let step = 0; step < 12; step += 1) await this.#pass(5_000);
    this.stage = "maintenance";
    await this.fillJournals("d");
    this.stage = "stop";
    await this.#step(() => this.stop());
    this.stage = "restart";
    await this.#secondRun();
    this.stage = "recovery";
    await this.#thirdRun();
    this.stage = "reserve";
    await this.#reserveRuns();
  }

  /**
   * Checks that every partition is usable, or only those in `directory` if given. Returns the first
   * problem, or null.
   */
  async serves(directory?: string): Promise<string | null> {
    if (this.running === null) return null;
    for (const partition of this.partitions) {
      if (partition.log === null) await this.open(partition).catch(() => undefined);
      const { log, id } = partition;
      const name = `${id.topic}-${id.partitionIndex}`;
      if (log === null) {
        if (directory === undefined) return `${name} cannot be opened`;
        continue;
      }
      if (directory !== undefined && !log.directory.startsWith(`${directory}/`)) continue;
      if (log.failure !== null) return `${name}: ${log.failure.message}`;
      if (id.topic === "t") {
        try {
          await this.append(partition);
        } catch (error) {
          return `${name} rejects appends: ${String(error)}`;
        }
      }
    }
    return null;
  }

  async start(): Promise<void> {
    try {
      this.running = await this.machine.start();
    } catch (error) {
      this.running = null;
      this.failedStartCount += 1;
      throw error;
    }
  }

  async open(partition: TestPartition): Promise<void> {
    if (this.running === null) return;
    partition.log = await this.machine.run(
      this.running.manager.openLog(partition.id, partition.config),
    );
  }

  async append(partition: TestPartition, batch: Partial<NewBatch> = {}): Promise<void> {
    const { log } = partition;
    if (log === null) return;
    this.#valueCount += 1;
    const value = `value-${this.#valueCount}`.padEnd(60, ".");
    const bytes = buildBatch({
      timestampMs: WALL_MS,
      producerId: PRODUCER_ID,
      producerEpoch: partition.producerEpoch,
      baseSequence: partition.sequence,
      records: [{ key: null, value: Buffer.from(value) }],
      ...batch,
    });
    const { baseOffset } = log.append(bytes, {
      leaderEpoch: 0,
      origin: batch.isControl === true ? "coordinator" : "client",
    });
    partition.sequence += 1;
    try {
      await this.machine.run(whenFlushed(log));
    } catch (error) {
      // The batch may or may not be stored, so start a new producer epoch instead of retrying.
      this.#beginEpoch(partition);
      throw error;
    }
    if (partition.id.topic === "t") partition.acked.set(baseOffset, value);
  }

  /** Appends to topic t and another in turn, so that their last batches are durable only in the journals. */
  async fillJournals(topic: string): Promise<void> {
    // A segment holds three batches. The first is fsynced with the new file, and not journaled.
    for (const { log } of [...this.#of("t"), ...this.#of(topic)])
      await this.#step(() => Promise.resolve(void log?.rollSegment()));
    for (let round = 0; round < 3; round += 1) {
      for (const each of ["t", topic]) await this.#appendAll(each);
    }
  }

  async propose(): Promise<void> {
    if (this.running === null) return;
    this.#valueCount += 1;
    const value = `metadata-${this.#valueCount}`;
    const { raft } = this.running;
    await this.machine.run(raft.append(raft.leader.leaderEpoch, [Buffer.from(value)]).committed);
    this.ackedMetadata.add(value);
  }

  async stop(): Promise<void> {
    const { running } = this;
    this.#forgetProcess();
    if (running !== null) await this.machine.stop(running);
  }

  async powerOff(): Promise<void> {
    this.#forgetProcess();
    await this.machine.powerOff();
  }

  /** Returns the acknowledged records and metadata values that are missing. */
  async missing(): Promise<string[]> {
    const missing: string[] = [];
    for (const { id, log, acked } of this.partitions) {
      if (acked.size === 0) continue;
      const name = `${id.topic}-${id.partitionIndex}`;
      if (log === null) {
        missing.push(`${name} is not open`);
        continue;
      }
      const found = await this.#readAll(log);
      for (const [offset, value] of acked) {
        if (found.get(offset) !== value) missing.push(`${name}@${offset}`);
      }
    }
    for (const value of this.ackedMetadata) {
      if (this.running?.committed.has(value) !== true) missing.push(value);
    }
    return missing;
  }

  async #transactions(): Promise<void> {
    for (const partition of this.#of("x")) {
      for (const isAbort of [true, false, true]) {
        await this.#step(() => this.append(partition, { isTransactional: true }));
        await this.#step(() => this.append(partition, { isTransactional: true }));
        await this.#step(() => this.#endTransaction(partition, isAbort));
      }
    }
  }

  async #endTransaction(partition: TestPartition, isAbort: boolean): Promise<void> {
    const key = Buffer.from([0, 0, 0, isAbort ? 0 : 1]);
    const record = { key, value: Buffer.alloc(6) };
    await this.append(partition, {
      isTransactional: true,
      isControl: true,
      baseSequence: -1,
      records: [record],
    });
    partition.sequence -= 1;
  }

  async #compaction(): Promise<void> {
    for (let round = 0; round < 6; round += 1) {
      for (const partition of this.#of("c")) {
        await this.#step(() => this.append(partition, { records: [keyed(round % 3)] }));
      }
    }
    for (const partition of this.#of("c")) {
      await this.#step(() =>
        this.append(partition, { isTransactional: true, records: [keyed(1)] }),
      );
      await this.#step(() => this.#endTransaction(partition, true));
      for (let round = 0; round < 3; round += 1) {
        await this.#step(() => this.append(partition, { records: [keyed(round)] }));
      }
    }
    for (let pass = 0; pass < 4; pass += 1) await this.#pass(1_000);
  }

  async #structure(): Promise<void> {
    const { machine } = this;
    for (const partition of this.#of("x")) {
      await this.#step(async () => {
        if (partition.log === null) return;
        partition.log.rollSegment();
        await this.append(partition);
      });
      await this.#step(async () => {
        if (partition.log === null || this.running === null) return;
        await machine.run(partition.log.advanceLogStartOffset(4));
        await machine.run(this.running.manager.checkpointLogStart(partition.log));
        await machine.run(partition.log.removeSegmentsBelow(5, "retention"));
      });
      await this.#step(async () => {
        if (partition.log === null) return;
        await machine.run(partition.log.truncateTo(Math.max(partition.log.logEndOffset - 5, 0)));
      });
      await this.#step(async () => {
        this.#beginEpoch(partition);
        await this.append(partition);
      });
      await this.#step(async () => {
        if (partition.log === null) return;
        await machine.run(partition.log.truncateFullyAndStartAt(100));
      });
      await this.#step(() => this.append(partition));
      await this.#step(() => this.#replaceStartMarker(partition));
      await this.#step(() => this.append(partition));
    }
  }

  /** Deletes a segment with no file to rename into a start marker, then restarts the log below that. */
  async #replaceStartMarker({ log }: TestPartition): Promise<void> {
    if (log === null) return;
    const { machine } = this;
    await machine.run(log.retireSegment(log.segments.active));
    for (const name of await machine.run(machine.pageCache.list(log.directory))) {
      if (/\.(start|index)$/.test(name))
        await machine.run(machine.pageCache.remove(`${log.directory}/${name}`));
    }
    await machine.run(log.removeSegmentsBelow(log.logEndOffset, "retention"));
    await machine.run(log.truncateFullyAndStartAt(50));
  }

  /** Marks a batch as corrupt and repairs it, as if from another replica. */
  async #repairs(): Promise<void> {
    for (const partition of this.#of("d")) await this.#step(() => this.#repair(partition));
  }

  async #repair({ log }: TestPartition): Promise<void> {
    const segment = log?.segments.list.find(({ state }) => state === "inactive");
    if (log === null || segment === undefined) return;
    const { machine } = this;
    const offset = segment.baseOffset;
    const options = { offset, endOffset: log.logEndOffset, maxBytes: 1, minOneBatch: true };
    const found = await machine.run(log.read(options));
    const { records, nextOffset: endOffset } = found;
    const range = { position: 0, endPosition: records.length, offset, endOffset };
    segment.corruptRanges.add({ ...range, reason: "flipped bit" });
    const { clock, disk } = machine;
    await machine.run(repairLog({ clock, disk }, log, () => Promise.resolve(found)));
  }

  /**
   * Moves logs to the other directory while retention removes a segment that was already copied.
   */
  async #moves(): Promise<void> {
    for (const partition of this.#of("x")) {
      for (let round = 0; round < 8; round += 1) await this.#step(() => this.append(partition));
      await this.#step(() => this.#move(partition));
      await this.#step(() => this.append(partition));
    }
  }

  async #move(partition: TestPartition): Promise<void> {
    const { machine, running } = this;
    const { log, id } = partition;
    if (log === null || running === null) return;
    const other = DIRECTORIES.find((each) => !log.directory.startsWith(`${each}/`));
    const move = await machine.run(
      running.manager.beginMove(id, must(other, "a second directory must exist")),
    );
    try {
      await machine.run(move.copy());
      const second = must(log.segments.list[1], "the log must have several segments").baseOffset;
      await machine.run(log.advanceLogStartOffset(second));
      await machine.run(log.removeSegmentsBelow(second, "retention"));
      partition.log = null;
      const served = { highWatermark: () => log.logEndOffset, assign: () => Promise.resolve() };
      partition.log = await machine.run(move.complete(served));
    } catch (error) {
      await machine.run(move.abort());
      // Reopen the log in its original directory, if that is still online.
      if (partition.log === null) await this.open(partition);
      throw error;
    }
  }

  async #deletion(): Promise<void> {
    for (const partition of this.#of("d")) {
      this.stage = "deletion";
      await this.#step(async () => {
        if (this.running === null) return;
        const { topic, partitionIndex } = partition.id;
        partition.log = null;
        await this.machine.run(this.running.manager.deleteLog(topic, partitionIndex));
        await this.machine.ticks(60);
      });
      this.stage = "maintenance";
      const again = this.#addPartition("d", partition.id.partitionIndex, CONFIG);
      this.partitions.splice(this.partitions.indexOf(partition), 1);
      await this.#step(() => this.open(again));
      await this.#step(() => this.append(again));
    }
  }

  /** The second run: starts after a clean shutdown and ends in a power loss. */
  async #secondRun(): Promise<void> {
    await this.#step(() => this.start());
    for (const partition of this.partitions) await this.#step(() => this.open(partition));
    this.running?.manager.finishStart();
    // Write several segments past the recovery point.
    for (let round = 0; round < 5; round += 1) await this.#appendAll("t");
    await this.fillJournals("x");
    await this.#appendAll("c");
    await this.#step(() => this.propose());
    for (const partition of this.#of("d")) await this.#step(() => this.#deleteUnsynced(partition));
    await this.#step(() => this.powerOff());
    this.#tearTails();
    this.#loseEpochs();
  }

  /** Corrupts c-0's first batch and leader epoch checkpoint, so that its next write removes that file. */
  #loseEpochs(): void {
    const { device } = this.machine;
    const paths = [...device.files().keys()].filter((path) => path.includes("/c-0/")).sort();
    for (const suffix of [".log", "/leader-epoch-checkpoint"]) {
      const path = paths.find((each) => each.endsWith(suffix));
      if (path !== undefined) device.openNow(path).writeNow([Buffer.alloc(32, 0xff)], 0);
    }
  }

  /** Durably advances the log start offset past a record that was never fsynced. */
  async #deleteUnsynced({ log }: TestPartition): Promise<void> {
    if (log === null || this.running === null) return;
    log.updateConfig({ ...CONFIG, flushMessages: Infinity });
    const batch = buildBatch({ timestampMs: WALL_MS, records: [keyed(0)] });
    log.append(batch, { leaderEpoch: 0, origin: "client" });
    await this.machine.run(log.advanceLogStartOffset(log.logEndOffset));
    await this.machine.run(this.running.manager.checkpointLogStart(log));
  }

  /**
   * The third run: recovers from the power loss and leaves topic x unopened, as if it had been
   * deleted.
   */
  async #thirdRun(): Promise<void> {
    await this.#step(() => this.start());
    for (const partition of this.partitions) {
      if (partition.id.topic !== "x") await this.#step(() => this.open(partition));
    }
    await this.#step(async () => {
      this.running?.manager.finishStart();
      await this.machine.ticks(200);
    });
    for (const topic of ["t", "c"]) await this.#appendAll(topic);
    await this.#step(() => this.stop());
  }

  /**
   * The last two runs: one creates the reserves. The next shrinks them, releases one
   * while its disk is full, and restores it.
   */
  async #reserveRuns(): Promise<void> {
    const { machine } = this;
    for (const reserveBytes of [8_192, 4_096]) {
      await this.#step(() => this.stop());
      machine.reserveBytes = reserveBytes;
      await this.#step(() => this.start());
    }
    await this.#step(async () => {
      const directory = DIRECTORIES[1];
      machine.device.isFull = true;
      this.running?.manager.onDiskFailure(directory, new DiskError("ENOSPC", directory, "write"));
      await machine.pass(PROBE_INTERVAL_MS);
      machine.device.isFull = false;
      await machine.pass(PROBE_INTERVAL_MS);
    });
    await this.#step(() => this.stop());
  }

  /**
   * Corrupts the durable files as a crash might: appends a torn batch to each last segment, adds a
   * torn segment after it, and flips a bit in topic c's partition.metadata.
   */
  #tearTails(): void {
    for (const [path, bytes] of this.machine.device.files()) {
      if (!/\/c-\d\/partition\.metadata$/.test(path) || bytes.length === 0) continue;
      const at = bytes.length - 2;
      const flipped = Buffer.from([bytes.readUInt8(at) ^ 1]);
      this.machine.device.openNow(path).writeNow([flipped], at);
    }
    const torn = buildBatch({ timestampMs: WALL_MS, records: [keyed(0)] }).subarray(0, 50);
    const paths = [...this.machine.device.files().keys()].filter((path) =>
      /\/[tcx]-\d\/\d{20}\.log$/.test(path),
    );
    const directories = new Set(paths.map((path) => path.slice(0, -25)));
    for (const directory of directories) {
      const last = paths
        .filter((path) => path.startsWith(`${directory}/`))
        .sort()
        .at(-1);
      if (last === undefined) continue;
      const file = this.machine.device.openNow(last);
      file.writeNow(
        [torn],
        replayedSegments(this.machine.device, directory).get(last)?.length ?? 0,
      );
      // A newer segment whose name became durable before the previous segment was complete.
      const base = String(Number(last.slice(-24, -4)) + 50).padStart(20, "0");
      this.machine.device.openNow(`${directory}/${base}.log`, { create: true }).writeNow([torn], 0);
    }
  }

  async #appendAll(topic: string): Promise<void> {
    for (const partition of this.#of(topic)) await this.#step(() => this.append(partition));
  }

  async #pass(ms: number): Promise<void> {
    await this.#step(() => this.machine.pass(ms));
  }

  /** Runs one step. Errors caused by the disk are tolerated; any other is recorded as a bug. */
  async #step(task: () => Promise<void>): Promise<void> {
    if (this.isOver) return;
    try {
      await task();
    } catch (error) {
      if (!isDiskRelated(error)) this.bugs.push(error);
    }
    await this.#afterStep();
  }

  #of(topic: string): TestPartition[] {
    return this.partitions.filter(({ id }) => id.topic === topic);
  }

  #addPartition(topic: string, partitionIndex: number, config: LogConfig): TestPartition {
    const id = { topic, partitionIndex, topicId: uuid(this.#valueCount + this.partitions.length) };
    const partition = { id, config, acked: new Map(), log: null, sequence: 0, producerEpoch: 0 };
    this.partitions.push(partition);
    return partition;
  }

  #forgetProcess(): void {
    this.running = null;
    for (const partition of this.partitions) {
      partition.log = null;
      // Unacknowledged batches may or may not have survived, so start a new producer epoch.
      this.#beginEpoch(partition);
    }
  }

  #beginEpoch(partition: TestPartition): void {
    partition.producerEpoch += 1;
    partition.sequence = 0;
  }

  async #readAll(log: Log): Promise<Map<number, string>> {
    const values = new Map<number, string>();
    for (let offset = log.logStartOffset; offset < log.writtenEndOffset;) {
      const { records, nextOffset } = await this.machine.run(
        log.read({ offset, endOffset: log.logEndOffset, maxBytes: 10_000, minOneBatch: true }),
      );
      for (let at = 0; at < records.length; at += batchSizeBytes(records, at)) {
        const { body } = batchBody(records, at);
        for (const { offsetDelta, value } of iterateRecords(body, 1)) {
          values.set(Number(records.readBigInt64BE(at)) + offsetDelta, String(value));
        }
      }
      if (nextOffset === offset) break;
      offset = nextOffset;
    }
    return values;
  }
}

function keyed(key: number): { key: Buffer; value: Buffer } {
  return { key: Buffer.from(`key-${key}`), value: Buffer.alloc(60, key + 65) };
}

function isDiskRelated(error: unknown): boolean {
  if (error instanceof DiskError || error instanceof DirectoryError) return true;
  // The source log of a move has failed.
  if (error instanceof CopyAbortedError) return true;
  return (
    error instanceof KafkaError &&
    // The last two follow from an earlier rejected batch or transaction marker.
    [
      "KAFKA_STORAGE_ERROR",
      "NOT_LEADER_OR_FOLLOWER",
      "OUT_OF_ORDER_SEQUENCE_NUMBER",
      "INVALID_TXN_STATE",
    ].includes(error.errorName)
  );
}
