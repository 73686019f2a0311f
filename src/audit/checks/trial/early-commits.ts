import type { EarlyCommit, OutputView } from "../../../faults/model/application.ts";
import { actsAs } from "../../../intercept/faults/rules.ts";
import type {
  GroupLagEvent,
  RequestEvent,
  RunEvent,
  SinkReadEvent,
} from "../../../timeline/run-events.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import { TIMES } from "../common/times.ts";
import type { ObservedTraffic } from "../processes/process-traffic.ts";

/** The number of recent pauses between commits from which their interval is estimated. */
const GAP_COUNT = 15;

/** The inputs of one partition that a commit has passed, and whose output has not arrived. */
interface Passed {
  readonly partition: number;
  readonly timeMs: number;
  inputs: readonly number[];
}

/** An exit of an instance, and the inputs that were pending in the first read of the sinks since it had stopped working. */
interface Exit {
  readonly process: string;
  readonly stoppedMs: number;
  timeMs: number;
  inputs?: readonly number[];
}

/**
 * Finds the commits that are ahead of the sinks. Such a commit is no finding, because the application may have a
 * durable buffer. It shows when a kill would lose input if it has none (Pillai et al., OSDI 2014).
 */
export class EarlyCommits implements OutputView {
  hasCommittedEarly = false;
  clearedMs = -Infinity;
  /** The inputs that were committed before their output was in the sink, when no fault could explain the delay, and when that was seen. */
  readonly passedWithoutFault = new Map<number, number>();
  readonly exits: Exit[] = [];
  readonly #deliveries: Deliveries;
  readonly #traffic: ObservedTraffic;
  /** The inputs that no commit has passed yet. */
  #uncommitted: number[] = [];
  #passed: Passed[] = [];
  /** By sink, when its last two reads ended. Reads do not overlap, so the second began after the first. */
  readonly #readsMs = new Map<string, readonly [number, number]>();
  /** By sink, a time before its last read from the beginning. Only such a read finds an output that came before its id. */
  readonly #scansMs = new Map<string, number>();
  /** By connection, when it last carried a commit. */
  readonly #commitsMs = new Map<number, number>();
  /** By partition of the input, the connection that last carried its commit. */
  readonly #committers = new Map<number, number>();
  #gapsMs: number[] = [];
  #firstCommitMs = Infinity;
  #stepBeginMs = -Infinity;
  #stepEndMs = -Infinity;
  #nowMs = 0;
  /** When the application last recovered. It is Infinity from the beginning of a step until then. */
  #recoveredMs = Infinity;

  /** `deliveries` and `traffic` must read each event before this does. */
  constructor(deliveries: Deliveries, traffic: ObservedTraffic) {
    this.#deliveries = deliveries;
    this.#traffic = traffic;
  }

  get topics(): string[] {
    return this.#deliveries.expectedSinks.flatMap(({ topic }) => topic ?? []);
  }

  get hasCallsWithInput(): boolean {
    return [...this.#traffic.calls.values()].some(({ operations }) =>
      operations.some(({ carriesInput }) => carriesInput),
    );
  }

  /**
   * The median time between commits, since faults delay some. Before the second commit, the time from the first fetch to
   * the first commit, or 0 if that is too short to tell.
   */
  get commitIntervalMs(): number {
    const medianMs = this.#gapsMs.toSorted((a, b) => a - b)[this.#gapsMs.length >> 1];
    const firstMs = this.#firstCommitMs - Math.min(...this.#traffic.firstFetchesMs.values());
    return medianMs ?? (firstMs >= TIMES.minFirstCommitGapMs && firstMs < Infinity ? firstMs : 0);
  }

  get isLearningInterval(): boolean {
    const { uncommittedGroups, committingGroups } = this.#traffic;
    // Wait only a limited time after a group's first request, because a group that stores its offsets elsewhere never
    // commits.
    const hasGroup = [...uncommittedGroups, ...committingGroups].some(
      ({ firstMs }) => this.#nowMs < firstMs + TIMES.maxFirstCommitMs,
    );
    const hasTopicFeed = (this.#deliveries.source?.topic ?? null) !== null;
    return hasGroup && hasTopicFeed && this.#gapsMs.length === 0 && this.commitIntervalMs === 0;
  }

  get watchedMs(): number {
    return Math.max(0, this.#checkedMs() - this.#firstCommitMs);
  }

  /**
   * A commit of the current step that is ahead of its output, or null. Older commits are ignored: an earlier fault may have
   * lost their input for good, so they would look early forever.
   */
  get earlyCommit(): EarlyCommit | null {
    const topic = this.#deliveries.source?.topic ?? null;
    const passed = this.#passed.find(
      (each) => each.timeMs >= this.#stepBeginMs && this.#isConfirmed(each),
    );
    if (topic === null || passed === undefined || this.#isPipeline) return null;
    const { partition, inputs } = passed;
    const offset = this.#deliveries.offsets[inputs[0] ?? 0] ?? 0;
    return { topic, partition, offset, clientPort: this.#committers.get(partition) ?? null };
  }

  get needsRead(): boolean {
    const isAhead = this.#passed.length + this.passedWithoutFault.size > 0;
    return isAhead && this.exits.some(({ inputs }) => inputs === undefined);
  }

  /** Whether the application reads its own writes. No kill is then aimed at a commit, which may be that of the first stage. */
  get #isPipeline(): boolean {
    const { lags, writtenTopics } = this.#traffic;
    return lags
      .values()
      .some(({ offsets }) => offsets.some(({ topic }) => writtenTopics.has(topic)));
  }

  carriesCommits(clientPort: number): boolean {
    return this.#commitsMs.has(clientPort);
  }

  read(event: RunEvent): void {
    this.#nowMs = event.timeMs;
    this.#readRecovery(event);
    if (event.kind === "input") this.#uncommitted.push(this.#deliveries.ids.length - 1);
    else if (event.kind === "step-begin") this.#stepBeginMs = event.timeMs;
    else if (event.kind === "request") this.#readRequest(event);
    else if (event.kind === "group-lag") this.#readOffsets(event.timeMs);
    else if (event.kind === "sink-read" && event.error === null) this.#readSink(event);
    else if (event.kind === "kill" || event.kind === "process-exit") this.#readExit(event);
    const { lags } = this.#traffic;
    const isClear = this.#passed.every(({ timeMs }) => timeMs < this.#stepBeginMs);
    if (lags.size > 0 && (isClear || this.#isPipeline))
      this.clearedMs = Math.min(...Array.from(lags.values(), ({ startMs }) => startMs));
  }

  #readExit({ kind, process, timeMs }: RunEvent & { readonly process: string }): void {
    const frozen = this.exits.find((each) => each.process === process && each.timeMs === Infinity);
    if (frozen !== undefined) frozen.timeMs = timeMs;
    else
      this.exits.push({ process, stoppedMs: timeMs, timeMs: kind === "kill" ? Infinity : timeMs });
  }

  #readRecovery(event: RunEvent): void {
    if (event.kind === "step-begin") this.#recoveredMs = Infinity;
    else if (event.kind === "step-end") this.#stepEndMs = event.timeMs;
    else if (event.kind === "wait-end" && this.#stepEndMs >= this.#stepBeginMs)
      this.#recoveredMs = Math.min(this.#recoveredMs, event.timeMs);
  }

  #readRequest({ request }: RequestEvent): void {
    const { api, errors, topics, sender, timestampMs } = request;
    if (errors !== null || !(actsAs(request, "OffsetCommit") || api === "TxnOffsetCommit")) return;
    const lastMs = this.#commitsMs.get(sender.port);
    if (lastMs !== undefined)
      this.#gapsMs = [...this.#gapsMs, timestampMs - lastMs].slice(-GAP_COUNT);
    this.#commitsMs.set(sender.port, timestampMs);
    this.#firstCommitMs = Math.min(this.#firstCommitMs, timestampMs);
    const input = topics.find(({ topic }) => topic === this.#deliveries.source?.topic);
    for (const partition of input?.partitions ?? []) this.#committers.set(partition, sender.port);
  }

  #readOffsets(timeMs: number): void {
    const { partitions, offsets } = this.#deliveries;
    for (const [partition, committed] of this.#committedOffsets()) {
      const isPassed = (input: number): boolean =>
        partitions[input] === partition && (offsets[input] ?? Infinity) < committed;
      const inputs = this.#uncommitted.filter(
        (input) => isPassed(input) && this.#deliveries.isPending(input),
      );
      this.#uncommitted = this.#uncommitted.filter((input) => !isPassed(input));
      if (inputs.length > 0) this.#passed.push({ partition, timeMs, inputs });
    }
  }

  /** Returns the offset that all groups have reached, by partition of the input. */
  #committedOffsets(): Map<number, number> {
    const all = [...this.#traffic.lags.values()].flatMap(({ offsets }: GroupLagEvent) => offsets);
    const committed = new Map<number, number>();
    for (const { topic, partition, offset } of all) {
      if (topic === this.#deliveries.source?.topic)
        committed.set(partition, Math.min(offset, committed.get(partition) ?? Infinity));
    }
    return committed;
  }

  #readSink({ sink, timeMs, isRescan }: SinkReadEvent & RunEvent): void {
    for (const passed of this.#passed) {
      const pending = passed.inputs.filter((input) => this.#deliveries.isPending(input));
      const hasArrived = pending.length < passed.inputs.length;
      this.hasCommittedEarly ||= hasArrived && this.#isConfirmed(passed) && !this.#isPipeline;
      passed.inputs = pending;
    }
    this.#passed = this.#passed.filter(({ inputs }) => inputs.length > 0);
    const previousMs = this.#readsMs.get(sink)?.[1] ?? -Infinity;
    this.#readsMs.set(sink, [previousMs, timeMs]);
    if (isRescan === true) this.#scansMs.set(sink, previousMs);
    this.#noteLacks();
  }

  #noteLacks(): void {
    for (const exit of this.exits)
      if (exit.stoppedMs < this.#checkedMs()) exit.inputs ??= this.#deliveries.pendingInputs();
    const { sinks } = this.#deliveries;
    const scannedMs = Math.min(...sinks.map(({ name }) => this.#scansMs.get(name) ?? -Infinity));
    for (const passed of this.#passed) {
      if (
        passed.timeMs < this.#recoveredMs ||
        passed.timeMs > scannedMs ||
        !this.#isConfirmed(passed)
      )
        continue;
      for (const input of passed.inputs)
        this.passedWithoutFault.getOrInsert(input, this.#checkedMs());
    }
  }

  /** The view of a sink lags, so only a read that began after the commit shows that the output is missing. */
  #isConfirmed({ timeMs }: Passed): boolean {
    return this.#checkedMs() >= timeMs + TIMES.outputVisibilityMs;
  }

  /** Returns a time after which each sink has been read. */
  #checkedMs(): number {
    const { sinks } = this.#deliveries;
    return Math.min(...sinks.map(({ name }) => this.#readsMs.get(name)?.[0] ?? -Infinity));
  }
}
