import { actsAs } from "../../../intercept/faults/rules.ts";
import type {
  DescriptionEvent,
  InputEvent,
  InputFailure,
  InputVariant,
  RequestEvent,
  RunEvent,
  SinkDescription,
  SinkGap,
} from "../../../timeline/run-events.ts";
import { type IrregularVariant, isInvalid } from "../../../timeline/variants.ts";
import type { Coded } from "../results/cause.ts";
import { IrregularInputs } from "./irregular-inputs.ts";
import { SinkOutputs } from "./outputs.ts";
import { Probes } from "./probes.ts";
import { type InputFacts, statusOf } from "./status.ts";
import { TIMES } from "../common/times.ts";

/** The doubts about a run's input and sinks. `source` is the text of its option, and a sink has its short name. */
export type DeliveryDoubt = Coded<{
  /** No input has reached the application. `fetchedTopics` is set if it does not fetch the feed's topic, and lists those it does. */
  "no-input": {
    source: string;
    isFed: boolean;
    error: string | null;
    fetchedTopics?: readonly string[];
  };
  /** No input was accepted or has arrived since the first step began. */
  "no-input-under-faults": { isFed: boolean };
  "output-unchecked": { source: string };
  "nothing-arrived": {
    isFed: boolean;
    /** The expected sinks that have no output. If each has some, but no input has reached them all, this lists them all. */
    sinks: readonly string[];
    hasEmptyTopic: boolean;
    /** Whether some of several expected sinks have output. */
    hasOtherOutput: boolean;
    hasIdAt: boolean;
  };
  /** The application has used this id, and `count - 1` others, for more than one input. */
  "reused-id": { id: string; count: number };
  /** The inputs have different numbers of outputs in an expected sink, and the option `outputsPerInput` is not set. */
  "uneven-outputs": { sink: string; minCount: number; maxCount: number };
  "sink-unreadable": { error: string };
  "sink-incomplete": { sink: string; gap: Exclude<SinkGap["kind"], "new-form"> };
  /** An expected sink has `count` inputs only in outputs such as `line`. Its outputs used to look like `earlierLine`. */
  "new-output-form": { sink: string; count: number; line: string; earlierLine: string };
  /** The run ended before it had finished waiting for its input. The count is 0 if only the option `check` was awaited. */
  "ended-early": { pendingCount: number };
  /**
   * Absent inputs that are neither known to be lost nor to be safe. They are `unawaited` if the run had failed and has
   * cut its waits short, which is a doubt even without such an input. `Absence` defines the other reasons.
   */
  undecided: {
    reason: "held-up" | "unread" | "unawaited";
    count: number;
    /** The input that the application had not got past when a wait was cut short. */
    stuckAt?: IrregularVariant | undefined;
  };
  "no-ordered-pair": object;
}>;

/**
 * The inputs of a run, and their outputs so far. An input is known by its number. It has arrived if each expected sink
 * has the required number of different outputs of it, or if an alternative sink has one. `statusOf` says whether it must.
 */
export class Deliveries implements InputFacts {
  /** Null if the application's input is not described. */
  source: DescriptionEvent["source"] | null = null;
  readonly sinks: SinkOutputs[] = [];
  /** The sinks of the option `expect`. */
  readonly expectedSinks: SinkOutputs[] = [];
  /** The fields of each `InputEvent`, indexed by input number. Only a `topic:` feed has offsets. */
  readonly ids: string[] = [];
  readonly acceptedMs: number[] = [];
  readonly partitions: number[] = [];
  readonly offsets: number[] = [];
  readonly variants = new Map<number, InputVariant>();
  readonly unaccepted = new Map<number, InputFailure>();
  /** The inputs that a scenario has removed from the feed's topic before the groups had committed them. */
  readonly removed = new Set<number>();
  /** The inputs that the feed has sent a second time. */
  readonly repeated = new Set<number>();
  /** The inputs whose ids the application has used again. */
  readonly reused = new Set<number>();
  /** The number of inputs by partition. */
  readonly inputCounts = new Map<number, number>();
  readonly irregular: IrregularInputs = new IrregularInputs(this);
  /** The inputs that have arrived with the latest event, because it brought their last required output. */
  justArrived: readonly number[] = [];
  /** The number of inputs that have arrived, and the newest of them or -1. */
  arrivedCount = 0;
  newestArrived = -1;
  /** Why the last input was not accepted, or the accepted ids could not be read. Null after a success. */
  inputError: string | null = null;
  /** Whether that error rejects the credentials of the feed, as after a restart that ends a session. */
  isLockedOut = false;
  /** Whether an input has come through, which means that it has been in every expected sink. */
  hasComeThrough = false;
  /** The topics that the application has fetched from during the baseline. */
  readonly fetchedTopics = new Set<string>();
  /** The feed's first inputs, which a new consumer may skip. Null without a feed: all ids from `--accepted` are required. */
  #probes: Probes | null = null;
  #isInBaseline = false;
  /** Whether an input was accepted or has arrived since the first step began. Null before that step. */
  #hasInputUnderFaults: boolean | null = null;
  #hasStepInBaseline = false;
  /** The newest input of each partition that has arrived. */
  readonly #newestByPartition = new Map<number, number>();
  /** No input before this one is pending. */
  #firstPending = 0;
  readonly #firstTailInput: () => number;

  /** `firstTailInput` returns the current value of `Liveness.firstTailInput`. */
  constructor(firstTailInput = () => Infinity) {
    this.#firstTailInput = firstTailInput;
  }

  get firstTailInput(): number {
    return this.#firstTailInput();
  }

  /** The number of records and lines with the id of an input in all sinks, including duplicates. */
  get arrivalCount(): number {
    return this.sinks.reduce((sum, { arrivalCount }) => sum + arrivalCount, 0);
  }

  /** Whether the run has had input, but none was accepted or has arrived since its first step began. */
  get lacksInputUnderFaults(): boolean {
    return this.ids.length > 0 && this.#hasInputUnderFaults === false;
  }

  get hasStepBegun(): boolean {
    return this.#hasInputUnderFaults !== null;
  }

  get isInBaseline(): boolean {
    return this.#isInBaseline;
  }

  /** Why a sink could not be read the last time, or null. */
  get sinkError(): string | null {
    return this.sinks.find(({ error }) => error !== null)?.error ?? null;
  }

  /** Whether the feed writes lines to a file, socket or stdin. Nothing then shows at which line the application began to read. */
  get feedsLines(): boolean {
    return /^(?:file:|tcp:|stdin$)/.test(this.source?.name ?? "");
  }

  /** Whether the feed writes to stdin or a socket. Unlike a topic or a file, those cannot deliver an input again. */
  get isPiped(): boolean {
    return /^(?:tcp:|stdin$)/.test(this.source?.name ?? "");
  }

  /** The oldest pending input, or the number of inputs if there is none. */
  get firstPending(): number {
    // Do not cache the result during the baseline: an input can still become required, or turn out to need more outputs.
    let input = this.#firstPending;
    while (input < this.ids.length && !this.isPending(input)) input += 1;
    if (!this.#isInBaseline) this.#firstPending = input;
    return input;
  }

  /** Whether some input has reached every expected sink, and that holds for each partition to which the feed has sent probes. */
  get isFlowing(): boolean {
    return this.hasComeThrough && (this.#probes?.silentPartitions.length ?? 0) === 0;
  }

  /** Whether there is input, and the newest input of each partition is no longer a probe. */
  get haveProbesEnded(): boolean {
    const newest = new Map(this.ids.map((_, input) => [this.partitionOf(input), input]));
    return newest.size > 0 && [...newest.values()].every((input) => !this.isProbe(input));
  }

  read(event: RunEvent): void {
    this.justArrived = [];
    this.#readOwn(event);
    if (this.#isInBaseline && event.kind === "request") this.#readRequest(event);
    if (this.#isInBaseline && event.kind === "step-begin") {
      this.#hasStepInBaseline = true;
      this.#probes?.trustPositions();
    }
    this.#noteInputUnderFaults(event);
    this.irregular.read(event);
  }

  #noteInputUnderFaults(event: RunEvent): void {
    if (event.kind === "step-begin") this.#hasInputUnderFaults ??= false;
    if (this.#hasInputUnderFaults !== false) return;
    const isAccepted = event.kind === "input" && event.failure === undefined;
    this.#hasInputUnderFaults = isAccepted || this.justArrived.length > 0;
  }

  #readOwn(event: RunEvent): void {
    if (event.kind === "description") {
      this.source = event.source;
      for (const sink of event.sinks) this.#addSink(sink);
    } else if (event.kind === "phase") {
      this.#readPhase(event.phase === "baseline");
    } else if (event.kind === "input") {
      this.#readInput(event);
    } else if (event.kind === "input-repeat") {
      this.repeated.add(event.input);
    } else if (event.kind === "inputs-removed") {
      this.#readRemoval();
    } else if (event.kind === "id-reused") {
      this.reused.add(event.input);
    } else if (event.kind === "input-error") {
      this.inputError = event.error;
      this.isLockedOut = [401, 403].some((status) => status === event.httpStatus);
    } else if (event.kind === "sink-read") {
      this.#readOutputs(event.sink, event.arrived, (sink) => sink.readPoll(event));
    } else if (event.kind === "sink-contents") {
      const inputCount = this.ids.length;
      this.#readOutputs(event.sink, event.inputs, (sink) => sink.readContents(event, inputCount));
    }
  }

  /**
   * Returns the partition of an input: the unit that can be stuck while others deliver. For a feed that is not a topic,
   * this is always 0, because its connections come and go, and all lead to the same application.
   */
  partitionOf(input: number): number {
    const { source } = this;
    return source?.isFed === true && source.topic === null ? 0 : (this.partitions[input] ?? 0);
  }

  /** Returns the category of an input. Only `ordinary` inputs count as accepted in the report's line `Ids:`. */
  kindOf(input: number): "ordinary" | "unaccepted" | "invalid" | "aborted" | "unusual" {
    const variant = this.variants.get(input);
    if (this.unaccepted.has(input)) return "unaccepted";
    if (variant === undefined || variant === "committed") return "ordinary";
    if (variant === "aborted") return variant;
    return isInvalid(variant) ? "invalid" : "unusual";
  }

  isProbe(input: number): boolean {
    return this.#probes?.has(input, this.partitionOf(input)) === true;
  }

  hasDelivered(partition: number): boolean {
    return this.#newestByPartition.has(partition);
  }

  /** Whether a later input of the same partition has arrived. */
  isOvertaken(input: number): boolean {
    return input < (this.#newestByPartition.get(this.partitionOf(input)) ?? -1);
  }

  /** Whether a much later input of the same partition has arrived. The input is then lost, or waits for a slow retry. */
  isLongOvertaken(input: number): boolean {
    const newest = this.#newestByPartition.get(this.partitionOf(input)) ?? input;
    return (this.acceptedMs[newest] ?? 0) - (this.acceptedMs[input] ?? 0) >= TIMES.likelyLossMs;
  }

  /** Returns the required inputs that have not arrived, oldest first. */
  pendingInputs(): number[] {
    const inputs: number[] = [];
    if (this.sinks.length === 0) return inputs;
    for (let input = this.firstPending; input < this.ids.length; input += 1)
      if (this.isPending(input)) inputs.push(input);
    return inputs;
  }

  /** Whether the input is required in every expected sink or, without one, by the option `check`. */
  isRequired(input: number): boolean {
    const sinks = this.sinks.length === 0 ? ["check" as const] : this.expectedSinks;
    return sinks.every((sink) => statusOf(this, input, sink).status === "required");
  }

  /** Whether the input has arrived at some time. It may have been lost since. */
  hasArrived(input: number): boolean {
    return this.isComplete((sink) => sink.seenCount(input));
  }

  /** Whether the input is required, and has not arrived. */
  isPending(input: number): boolean {
    return !this.hasArrived(input) && this.isRequired(input);
  }

  /** Whether an input with this number of different outputs in each sink has arrived. */
  isComplete(countIn: (sink: SinkOutputs) => number): boolean {
    let isInAllExpected = this.sinks.length > 0;
    for (const sink of this.sinks) {
      const isThere = countIn(sink) >= sink.requiredCount;
      if (!sink.isAlternative) isInAllExpected &&= isThere;
      else if (isThere) return true;
    }
    return isInAllExpected;
  }

  /** Returns a doubt if no input has ever reached all expected sinks. That suggests a wrong `--feed` or `--expect`, not a loss. */
  doubts(): DeliveryDoubt[] {
    const { source, inputError, sinkError } = this;
    if (source === null || this.hasComeThrough) return [];
    const { name, topic, isFed } = source;
    if (this.ids.length === 0)
      return [{ code: "no-input", source: name, isFed, error: inputError }];
    const fetchedTopics = [...this.fetchedTopics];
    if (topic !== null && this.#probes !== null && !fetchedTopics.includes(topic))
      return [{ code: "no-input", source: name, isFed, error: null, fetchedTopics }];
    if (this.sinks.length === 0) return [];
    if (sinkError !== null) return [{ code: "sink-unreadable", error: sinkError }];
    const expected = this.expectedSinks;
    const empty = expected.filter(({ arrivalCount }) => arrivalCount === 0);
    const sinks = (empty.length > 0 ? empty : expected).map((sink) => sink.name);
    return [
      {
        code: "nothing-arrived",
        isFed,
        sinks,
        hasEmptyTopic: empty.some((sink) => sink.topic !== null),
        hasOtherOutput: expected.length > 1 && empty.length < expected.length,
        hasIdAt: expected.some(({ idAt }) => idAt !== undefined),
      },
    ];
  }

  /**
   * Returns the doubt about an expected sink whose inputs had different numbers of outputs in the baseline. A baseline with
   * a step raises none, because a correct application may repeat an output after a fault.
   */
  baselineDoubtOf({ name, unevenCounts }: SinkOutputs): DeliveryDoubt | undefined {
    if (unevenCounts === null || this.#hasStepInBaseline) return undefined;
    return { code: "uneven-outputs", sink: name, ...unevenCounts };
  }

  #readInput({
    id,
    timeMs,
    partition,
    offset,
    variant,
    failure,
  }: InputEvent & { timeMs: number }): void {
    if (failure !== undefined) this.unaccepted.set(this.ids.length, failure);
    if (variant !== undefined) this.variants.set(this.ids.length, variant);
    this.ids.push(id);
    this.acceptedMs.push(timeMs);
    this.partitions.push(partition);
    this.inputCounts.set(partition, (this.inputCounts.get(partition) ?? 0) + 1);
    if (offset !== undefined) this.offsets[this.ids.length - 1] = offset;
    if (this.#isInBaseline) this.#probes?.onInput(this.partitionOf(this.ids.length - 1));
  }

  /**
   * Handles a step's deletion of the feed's records: marks the inputs that were still waiting in the topic as removed. An
   * input that was already committed or overtaken stays required, so that the deletion hides no earlier loss.
   */
  #readRemoval(): void {
    const passed = new Set<number>();
    for (let input = this.ids.length - 1; input >= 0; input -= 1) {
      const partition = this.partitionOf(input);
      const isWaiting = !passed.has(partition) && this.irregular.isCommitted(input) !== true;
      // Excuse the probes too: once the topic is deleted, the audit cannot check that the consumer started after them.
      if (isWaiting || this.isProbe(input)) this.removed.add(input);
      if (this.hasArrived(input)) passed.add(partition);
    }
  }

  #readPhase(isBaseline: boolean): void {
    if (isBaseline && this.source?.isFed === true) {
      this.#probes = new Probes();
      if (this.sinks.length === 0) this.#probes.trustPositions();
      // A feed that is not a topic has no consumer position to wait for. Its probes end when the first one reaches the
      // sinks.
      else if (this.source.topic === null) this.#probes.onPosition(0);
    }
    if (this.#isInBaseline) {
      // Only a reader of lines, or a consumer that may not have begun at offset 0, can legitimately skip the first inputs.
      this.#probes?.onBaselineEnd({
        maySkip: this.feedsLines || (this.#hasConsumer && !this.#probes.areAllFetched),
      });
      for (const sink of this.sinks) sink.learnShape();
      this.arrivedCount = this.ids.filter((_, input) => this.hasArrived(input)).length;
    }
    this.#isInBaseline = isBaseline;
  }

  get #hasConsumer(): boolean {
    return this.source?.topic !== null || this.fetchedTopics.size > 0;
  }

  #readRequest({ request }: RequestEvent): void {
    const { api, fault } = request;
    const probes = this.#probes;
    const inputTopic = this.source?.topic;
    if (fault !== null) probes?.trustPositions();
    const isFetch = actsAs(request, "Fetch");
    if (inputTopic === null && (isFetch || api === "Produce")) probes?.onPosition(0);
    if (isFetch) this.#readFetch(request);
  }

  #readFetch(request: RequestEvent["request"]): void {
    this.#probes?.onFetch(request);
    for (const { topic, partitions } of request.topics) {
      this.fetchedTopics.add(topic);
      if (topic !== this.source?.topic) continue;
      for (const partition of partitions) this.#probes?.onPosition(partition);
    }
  }

  #readOutputs(name: string, inputs: readonly number[], read: (sink: SinkOutputs) => void): void {
    const awaited = new Set(inputs.filter((input) => !this.hasArrived(input)));
    const { withdrawn } = this.#sinkOf(name);
    read(this.#sinkOf(name));
    this.justArrived = [...awaited].filter((input) => this.hasArrived(input));
    // An input that was not accepted becomes required once any sink has it (a dual write), so `#firstPending` may move
    // back.
    for (const input of [...awaited, ...withdrawn])
      if (this.unaccepted.has(input) && this.isPending(input))
        this.#firstPending = Math.min(this.#firstPending, input);
    this.arrivedCount += this.justArrived.length;
    for (const input of this.justArrived) this.#noteArrival(input);
    // With a feed, only an arrival during the baseline ends the probes and sets `hasComeThrough`. A probe that arrives
    // later, as at the application's shutdown, does not show that the application was working.
    if (!this.#isInBaseline && (this.hasComeThrough || this.#probes !== null)) return;
    for (const input of inputs) {
      if (this.expectedSinks.some((sink) => sink.seenCount(input) === 0)) continue;
      this.hasComeThrough = true;
      this.#probes?.onThrough(input, this.partitionOf(input));
    }
  }

  #noteArrival(input: number): void {
    const newest = this.#newestByPartition;
    const partition = this.partitionOf(input);
    this.newestArrived = Math.max(this.newestArrived, input);
    newest.set(partition, Math.max(newest.get(partition) ?? -1, input));
  }

  #sinkOf(name: string): SinkOutputs {
    const known = this.sinks.find((sink) => sink.name === name);
    return known ?? this.#addSink({ name, topic: null, isAlternative: false });
  }

  #addSink(description: SinkDescription): SinkOutputs {
    const sink = new SinkOutputs(description);
    this.sinks.push(sink);
    if (!sink.isAlternative) this.expectedSinks.push(sink);
    return sink;
  }
}
