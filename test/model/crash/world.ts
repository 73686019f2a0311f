import { assert, must } from "../../../src/base/assert.ts";
import { eventLoopTick } from "../../../src/base/clock.ts";
import type { Uuid } from "../../../src/base/ids.ts";
import type { Random } from "../../../src/base/random.ts";
import {
  batchBaseOffset,
  batchLeaderEpoch,
  batchNextOffset,
} from "../../../src/protocol/records/batch.ts";
import {
  buildBatch,
  type NewBatch,
  type NewRecord,
} from "../../../src/protocol/records/batch-builder.ts";
import type { Log } from "../../../src/storage/log/log.ts";
import type { PartitionId } from "../../../src/storage/manager/log-manager.ts";
import { repairLog } from "../../../src/storage/cleaner/log-repair.ts";
import { type Fact, History } from "./history.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { Node, type Setup, SMALL_CONFIG } from "./node.ts";
import { RecordingDisk } from "./recorder.ts";
import { EMPTY_IMAGE, type Image, type Trace } from "./trace.ts";

/**
 * Max steps that a script waits for one operation. With an fsync disabled, the code under test may
 * never finish.
 */
const MAX_STEPS = 10_000;

/**
 * Thrown into a script when the trace reaches `World.stopAt`, to simulate a crash at that point.
 */
export class Interrupted extends Error {
  override readonly name = "Interrupted";
}

interface OpenLog {
  readonly id: PartitionId;
  readonly log: Log;
  writtenEnd: number;
  flushedEnd: number;
  safeEnd: number;
}

export interface AppendOptions {
  readonly valueBytes?: number;
  readonly records?: readonly NewRecord[];
  readonly isIdempotent?: boolean;
  readonly isTransactional?: boolean;
  /** Selects one of the current run's producers. */
  readonly producer?: number;
}

/**
 * A simulated machine that runs the storage layer on a RecordingDisk. Workload scripts call its
 * methods. While a script waits (`run`), the world completes disk calls one at a time and records
 * the resulting guarantees as facts.
 */
export class World {
  readonly setup: Setup;
  /** Facts from the runs before the last power loss, whose result is the image `base`. */
  readonly earlierFacts: readonly Fact[];
  readonly base: Image;
  readonly disk: RecordingDisk;
  readonly #random: Random | null;
  readonly #logs = new Map<Uuid, OpenLog>();
  readonly #topics: { readonly id: PartitionId; isDeleting: boolean }[];
  #clock = new ManualClock({ polls: "manual" });
  #node: Node | null = null;
  #topicCount: number;
  #committedEnd = 0;
  #epoch: number;
  #generation: number;
  #sequences = new Map<string, number>();
  /** The leader epoch in the quorum-state file being written, or 0 if none is. */
  #votedEpoch = 0;
  /** Trace length at which the script is interrupted. */
  stopAt = Infinity;

  constructor(
    setup: Setup,
    options: {
      /**
       * Picks the order in which concurrent disk calls complete. If null, they complete in call
       * order.
       */
      readonly random: Random | null;
      /** To start after a power loss: the surviving image and the facts recorded before it. */
      readonly after?: { readonly image: Image; readonly facts: readonly Fact[] };
    },
  ) {
    this.setup = setup;
    this.#random = options.random;
    this.base = options.after?.image ?? EMPTY_IMAGE;
    this.earlierFacts = options.after?.facts ?? [];
    const history = new History();
    for (const fact of this.earlierFacts) history.apply(fact);
    this.#topics = [...history.logs.values()]
      .filter(({ status }) => status !== "deleted")
      .map(({ id, status }) => ({ id, isDeleting: status === "deleting" }));
    this.#topicCount = history.logs.size;
    this.#generation = 100 * this.earlierFacts.filter(({ kind }) => kind === "crash").length;
    this.#epoch = this.#generation;
    this.disk = new RecordingDisk(this.base);
    this.#watchEpochs();
  }

  /**
   * Records that the node leads an epoch once it writes a batch in that epoch or fsyncs the
   * quorum-state that names it (invariants `vote-persisted` and `epoch-monotonic`).
   */
  #watchEpochs(): void {
    this.disk.onWrite = (path, bytes) => {
      if (/__cluster_metadata-0\/quorum-state\.tmp$/.test(path)) {
        this.#votedEpoch = Number(/"leaderEpoch":(\d+)/.exec(bytes.toString("latin1"))?.[1] ?? 0);
      }
      if (!/__cluster_metadata-0\/\d+\.log$/.test(path)) return;
      this.#note({ kind: "leads", leaderEpoch: batchLeaderEpoch(bytes) });
    };
    this.disk.onSyncDir = (path) => {
      if (!path.endsWith("/__cluster_metadata-0") || this.#votedEpoch === 0) return;
      this.#note({ kind: "leads", leaderEpoch: this.#votedEpoch });
      this.#votedEpoch = 0;
    };
  }

  get trace(): Trace {
    return { base: this.base, events: this.disk.events };
  }

  get node(): Node {
    return must(this.#node, "the node must be running");
  }

  get logs(): readonly { readonly id: PartitionId; readonly log: Log }[] {
    return [...this.#logs.values()];
  }

  log(id: PartitionId): Log {
    return must(this.#logs.get(id.topicId), "the log must be open").log;
  }

  /** Starts the node and opens the logs of all topics that have not been deleted. */
  async start(): Promise<void> {
    this.#epoch += 1;
    this.#generation += 1;
    this.#sequences = new Map();
    this.#note({ kind: "starting" });
    const ports = { disk: this.disk, clock: this.#clock, seed: `node-${this.#epoch}` };
    const node = await this.run(Node.start(ports, this.setup));
    this.#node = node;
    this.#note({ kind: "started" });
    const { raft, committed } = node;
    if (raft !== null) {
      const batchCount = committed.filter(({ records }) => records.length > 0).length;
      this.#note({ kind: "replayed", batchCount, endOffset: raft.highWatermark });
      this.#committedEnd = raft.highWatermark;
    }
    await this.run(
      Promise.all(this.#topics.map(({ id, isDeleting }) => this.#reopen(id, isDeleting))),
    );
  }

  async #reopen(id: PartitionId, isDeleting: boolean): Promise<void> {
    if (!isDeleting) {
      await this.#open(id);
      return;
    }
    const isThere = this.node.manager
      .partitionsOnDisk()
      .some(({ topicId }) => topicId === id.topicId);
    if (isThere) await this.node.manager.deleteLog(id.topic, id.partitionIndex);
    this.#note({ kind: "deleted", topicId: id.topicId });
  }

  async stop(): Promise<void> {
    this.#note({ kind: "stopping", brokerEpoch: this.#epoch });
    await this.run(this.node.close(this.#epoch));
    this.observe();
    this.#note({ kind: "stopped", brokerEpoch: this.#epoch });
    this.#forgetProcess();
  }

  /** Simulates kill -9. The page cache survives. */
  kill(): void {
    this.disk.killProcess();
    this.#note({ kind: "crash", of: "process" });
    this.#forgetProcess();
  }

  #forgetProcess(): void {
    this.#logs.clear();
    this.#node = null;
    this.#votedEpoch = 0;
    this.#clock = new ManualClock({ startMs: this.#clock.nowMs(), polls: "manual" });
  }

  async create(topic: string, partitionIndex = 0): Promise<PartitionId> {
    this.#topicCount += 1;
    const topicId = Buffer.alloc(16, this.#topicCount).toString("base64url") as Uuid;
    const id = { topic, partitionIndex, topicId };
    this.#topics.push({ id, isDeleting: false });
    const { cleanupPolicy, flushMessages } = this.setup.configs[topic] ?? SMALL_CONFIG;
    this.#note({ kind: "created", topicId, id, compacts: cleanupPolicy.compacts, flushMessages });
    await this.run(this.#open(id));
    return id;
  }

  async #open(id: PartitionId): Promise<void> {
    const log = await this.node.openLog(id);
    this.#note({ kind: "recovered", topicId: id.topicId, endOffset: log.logEndOffset });
    this.#logs.set(id.topicId, { id, log, writtenEnd: -1, flushedEnd: -1, safeEnd: -1 });
    this.observe();
  }

  async delete(id: PartitionId): Promise<void> {
    must(
      this.#topics.find((topic) => topic.id.topicId === id.topicId),
      "the topic must exist",
    ).isDeleting = true;
    this.#note({ kind: "deleting", topicId: id.topicId });
    this.#logs.delete(id.topicId);
    await this.run(this.node.manager.deleteLog(id.topic, id.partitionIndex));
    this.#note({ kind: "deleted", topicId: id.topicId });
  }

  /** Appends a batch. None of it has been written when this returns. */
  append(id: PartitionId, options: AppendOptions = {}): void {
    const { valueBytes = 40, isIdempotent = false, producer = 0 } = options;
    const { isTransactional = false } = options;
    const records = options.records ?? [
      { key: Buffer.from("key"), value: this.#value(valueBytes) },
    ];
    const producerId = 10 * this.#generation + producer;
    const key = `${id.topicId} ${producerId}`;
    const baseSequence = this.#sequences.get(key) ?? 0;
    const hasProducer = isIdempotent || isTransactional;
    if (hasProducer) this.#sequences.set(key, baseSequence + records.length);
    this.#append(id, {
      timestampMs: this.#clock.wallMs(),
      records,
      isTransactional,
      ...(hasProducer ? { producerId, producerEpoch: 0, baseSequence } : {}),
    });
  }

  /** Appends a transaction marker for the producer, as the coordinator would. */
  endTransaction(id: PartitionId, end: "commit" | "abort", producer = 0): void {
    const key = Buffer.alloc(4);
    key.writeInt16BE(end === "commit" ? 1 : 0, 2);
    this.#append(id, {
      timestampMs: this.#clock.wallMs(),
      records: [{ key, value: Buffer.alloc(6) }],
      producerId: 10 * this.#generation + producer,
      producerEpoch: 0,
      isTransactional: true,
      isControl: true,
    });
  }

  #append(id: PartitionId, batch: NewBatch): void {
    const log = this.log(id);
    const bytes = buildBatch(batch);
    const epoch = this.setup.isEpochKept === true ? 0 : this.#epoch;
    const leaderEpoch = Math.max(epoch, log.latestLeaderEpoch);
    log.append(bytes, { leaderEpoch, origin: batch.isControl === true ? "coordinator" : "client" });
    this.#note({ kind: "appended", topicId: id.topicId, batch: Buffer.from(bytes) });
  }

  async flush(id: PartitionId): Promise<void> {
    await this.run(this.log(id).flush());
  }

  /**
   * Appends two batches and holds both of their fsyncs in progress until `disk.heldSyncs` is reset
   * to null.
   */
  async overlapSyncs(id: PartitionId): Promise<void> {
    this.disk.heldSyncs = /\.log$/;
    for (let count = 0; count < 2; count += 1) {
      this.append(id, { isIdempotent: true });
      await this.settle();
    }
    assert(this.disk.heldCount === 2, "two fsyncs of the log must be in progress");
  }

  /** Starts a new leader epoch for the following batches. */
  bumpEpoch(): void {
    this.#epoch += 1;
  }

  propose(values: readonly Buffer[]): void {
    const raft = must(this.node.raft, "the setup must have a metadata log");
    const { baseOffset } = raft.append(raft.leader.leaderEpoch, values);
    this.#note({ kind: "proposed", baseOffset, values });
  }

  async truncate(id: PartitionId, endOffset: number): Promise<void> {
    const { topicId } = id;
    this.#note({ kind: "truncating", topicId, endOffset });
    await this.run(this.log(id).truncateTo(endOffset));
    this.#note({ kind: "truncated", topicId, endOffset: this.log(id).logEndOffset });
    // Switch to new producer ids, since the old ones would have to resend their truncated batches.
    this.#generation += 1;
  }

  async restartAt(id: PartitionId, offset: number): Promise<void> {
    const { topicId } = id;
    this.#note({ kind: "restarting", topicId, offset });
    await this.run(this.log(id).truncateFullyAndStartAt(offset));
    this.#note({ kind: "restarted", topicId, offset });
    this.#generation += 1;
  }

  /**
   * Deletes records in the same order as the DeleteRecords handler: advance the log start offset,
   * checkpoint it, then respond.
   */
  async deleteRecords(id: PartitionId, offset: number): Promise<void> {
    const { topicId } = id;
    this.#note({ kind: "start-may", topicId, offset });
    const deleted = this.log(id)
      .advanceLogStartOffset(offset)
      .then(() => this.node.manager.checkpointLogStart(this.log(id)));
    await this.run(deleted);
    this.#note({ kind: "start-must", topicId, offset });
  }

  /** Removes whole segments, as retention does. They must not reappear. */
  async removeSegments(id: PartitionId, offset: number): Promise<void> {
    const { topicId } = id;
    this.#note({ kind: "start-may", topicId, offset });
    await this.run(this.log(id).removeSegmentsBelow(offset, "they are old"));
    this.#note({ kind: "start-must", topicId, offset: this.log(id).segmentBaseOffsets[0] ?? 0 });
  }

  /**
   * Moves a log to another log directory, as the replica manager does, without concurrent appends.
   */
  async move(id: PartitionId, path: string): Promise<void> {
    const { topicId } = id;
    const move = await this.run(this.node.manager.beginMove(id, path));
    this.#note({ kind: "move-begun", topicId, path });
    await this.run(move.copy());
    this.#note({ kind: "move-ending", topicId });
    const highWatermark = (): number => this.log(id).flushedEndOffset;
    const log = await this.run(move.complete({ highWatermark, assign: () => Promise.resolve() }));
    this.#logs.set(topicId, { id, log, writtenEnd: -1, flushedEnd: -1, safeEnd: -1 });
    this.#note({ kind: "moved", topicId, path });
  }

  /**
   * Reads the corrupt batch at `offset`, then repairs it with the original, as if from another
   * replica (rule `repair-from-replica`).
   */
  async repair(id: PartitionId, offset: number): Promise<void> {
    const { topicId } = id;
    const log = this.log(id);
    const batches = this.earlierFacts.flatMap((fact) =>
      fact.kind === "appended" && fact.topicId === topicId ? [fact.batch] : [],
    );
    const records = must(
      batches.find((batch) => batchBaseOffset(batch) === offset),
      "the batch must have been appended",
    );
    const reading = log.read({ offset, endOffset: Infinity, maxBytes: 1, minOneBatch: true });
    await this.run(reading.catch(() => undefined));
    assert(log.corruptRanges[0]?.offset === offset, "the read must have detected the corruption");
    const fetch = () => Promise.resolve({ records, nextOffset: batchNextOffset(records) });
    await this.run(repairLog({ disk: this.disk, clock: this.#clock }, log, fetch));
    assert(log.corruptRanges.length === 0, "the corruption must be repaired");
    this.#note({ kind: "repaired", topicId, offset });
  }

  /** Records that the metadata log must by now have persisted its durable offset. */
  noteDurablePoint(): void {
    const { highWatermark } = must(this.node.raft, "the setup must have a metadata log");
    this.#note({ kind: "metadata-noted", endOffset: highWatermark });
  }

  /** Takes steps until the promise settles. Throws Interrupted when `stopAt` is reached. */
  async run<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    for (let steps = 0; ; steps += 1) {
      if (steps > MAX_STEPS) throw new Error("The operation did not finish within MAX_STEPS");
      const isBusy = await this.step();
      // `isSettled` is set asynchronously during the step.
      // oxlint-disable-next-line typescript/no-unnecessary-condition
      if (isSettled) return await promise;
      if (!isBusy) throw new Error("The operation is stuck: no disk call or callback is pending");
    }
  }

  /** Takes `count` steps, whether or not there is work. */
  async steps(count: number): Promise<void> {
    for (let step = 0; step < count; step += 1) await this.step();
  }

  /** Takes steps until there is no work left at the current time. */
  async settle(): Promise<void> {
    while (await this.step());
  }

  async advance(ms: number): Promise<void> {
    this.#clock.stall(ms);
    await this.settle();
  }

  /**
   * Runs the pending `afterPoll` callbacks or completes one disk call. Returns whether there was
   * any work.
   */
  async step(): Promise<boolean> {
    await eventLoopTick();
    this.observe();
    if (this.disk.events.length >= this.stopAt) throw new Interrupted();
    if (this.#clock.runPolls()) return true;
    if (this.disk.pendingCount === 0) return false;
    this.disk.performOne(this.#random);
    await eventLoopTick();
    this.observe();
    return true;
  }

  /** Records a fact for each log offset or high watermark that has changed. */
  observe(): void {
    for (const [topicId, open] of this.#logs) {
      const { writtenEndOffset: writtenEnd, flushedEndOffset: flushedEnd } = open.log;
      const { safeEndOffset: safeEnd } = open.log;
      const offsets = { writtenEnd, flushedEnd, safeEnd };
      if (offsetsKey(open) === offsetsKey(offsets)) continue;
      Object.assign(open, offsets);
      this.#note({ kind: "offsets", topicId, ...offsets });
    }
    const committedEnd = this.#node?.raft?.highWatermark ?? this.#committedEnd;
    if (committedEnd === this.#committedEnd) return;
    this.#committedEnd = committedEnd;
    this.#note({ kind: "committed", endOffset: committedEnd });
  }

  #note(fact: Fact): void {
    this.disk.note({ kind: "fact", fact, where: () => fact.kind });
  }

  #value(bytes: number): Buffer {
    const value = Buffer.alloc(bytes);
    // Make values distinct and free of zeros, so that a hole cannot pass for data.
    for (let at = 0; at < bytes; at += 1)
      value[at] = 1 + ((this.disk.events.length * 31 + at * 7) % 255);
    return value;
  }
}

function offsetsKey({ writtenEnd, flushedEnd, safeEnd }: Omit<OpenLog, "id" | "log">): string {
  return `${writtenEnd} ${flushedEnd} ${safeEnd}`;
}
