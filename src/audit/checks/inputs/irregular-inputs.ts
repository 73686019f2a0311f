import type { DescriptionEvent, GroupLagEvent, RunEvent } from "../../../timeline/run-events.ts";
import { type IrregularVariant, isIrregular } from "../../../timeline/variants.ts";

type CommittedOffset = NonNullable<GroupLagEvent["offsets"]>[number];

/** The part of `Deliveries` that this needs. */
interface Deliveries {
  readonly source: DescriptionEvent["source"] | null;
  readonly sinks: readonly unknown[];
  readonly ids: readonly string[];
  readonly partitions: readonly number[];
  readonly offsets: readonly number[];
  readonly justArrived: readonly number[];
  partitionOf(input: number): number;
  isRequired(input: number): boolean;
  isPending(input: number): boolean;
}

/** An invalid or unusual input. An input is known by its number. */
export interface IrregularInput {
  readonly input: number;
  readonly variant: IrregularVariant;
  /** The inputs of the step that has sent it: from `first` to before `end`. */
  readonly step: { readonly first: number; end: number };
  /** The first input that this irregular one may hold up. Earlier inputs had already been through a wait when it was sent. */
  readonly firstUnsettled: number;
  /** Whether a later input of its partition has arrived. */
  isOvertaken: boolean;
}

/** Follows how far the application has got with the invalid and unusual inputs of a run. */
export class IrregularInputs {
  readonly all: IrregularInput[] = [];
  /** The input at which the application was blocked when the run gave up on it, or null. */
  givenUpAt: IrregularInput | null = null;
  readonly #deliveries: Deliveries;
  /** The committed offsets of each group. */
  readonly #offsets = new Map<string, readonly CommittedOffset[]>();
  /** The inputs past which the run has moved a group. */
  readonly #skipped = new Set<number>();
  #step = { first: 0, end: Infinity };
  #inputCountAtWait = 0;
  /** The inputs before this one are no longer in the topic, whose offsets may have started again at zero. */
  #firstRetained = 0;
  #hasCheck = false;

  constructor(deliveries: Deliveries) {
    this.#deliveries = deliveries;
  }

  /**
   * The first irregular input that the application has not got past, according to the sinks or else the commits, which lag.
   * Inputs that the run has skipped are considered last: the application may already be blocked at the next one, without
   * any output in between.
   */
  get unpassed(): IrregularInput | undefined {
    const firstOf = (inputs: readonly IrregularInput[]): IrregularInput | undefined =>
      inputs.find(({ input }) => !this.#skipped.has(input)) ?? inputs[0];
    const hasSink = this.#deliveries.sinks.length > 0;
    return (
      firstOf(this.all.filter(({ isOvertaken }) => hasSink && !isOvertaken)) ??
      firstOf(this.all.filter(({ input }) => this.isCommitted(input) === false))
    );
  }

  /** The current step's last irregular input before the first pending input that follows one. It is the likeliest cause of a block. */
  get latest(): IrregularInput | undefined {
    const own = this.all.filter(({ step }) => step === this.#step);
    let pending = own[0]?.input ?? Infinity;
    const deliveries = this.#deliveries;
    while (pending < deliveries.ids.length && !deliveries.isPending(pending)) pending += 1;
    return own.findLast(({ input }) => input <= pending);
  }

  /** Whether a group reads another topic than the feed's, so that an input may wait there after its commit. */
  get hasLaterStage(): boolean {
    const topic = this.#deliveries.source?.topic;
    return [...this.#offsets.values()].flat().some((each) => each.topic !== topic);
  }

  /** Call it after `Deliveries` has read the event. */
  read(event: RunEvent): void {
    const inputCount = this.#deliveries.ids.length;
    if (event.kind === "input" && isIrregular(event.variant)) {
      this.all.push({
        input: inputCount - 1,
        variant: event.variant,
        step: this.#step,
        firstUnsettled: this.#inputCountAtWait,
        isOvertaken: false,
      });
    } else if (event.kind === "step-begin") {
      this.#step.end = inputCount;
      this.#step = { first: inputCount, end: Infinity };
    } else if (event.kind === "wait-begin") this.#inputCountAtWait = inputCount;
    else if (event.kind === "description") this.#hasCheck = event.hasCheck === true;
    else if (event.kind === "group-lag") this.#offsets.set(event.group, event.offsets);
    else if (event.kind === "inputs-removed") this.#firstRetained = inputCount;
    else if (event.kind === "group-moved") this.#skipped.add(event.input);
    else if (event.kind === "given-up") this.#giveUp(event.input);
    this.#noteOvertaken();
  }

  #giveUp(input: number): void {
    this.givenUpAt ??= this.find(input) ?? null;
  }

  #noteOvertaken(): void {
    const partitionOf = (input: number): number => this.#deliveries.partitionOf(input);
    for (const each of this.all)
      each.isOvertaken ||= this.#deliveries.justArrived.some(
        (input) => input > each.input && partitionOf(input) === partitionOf(each.input),
      );
  }

  find(input: number): IrregularInput | undefined {
    return this.all.find((each) => each.input === input);
  }

  /** Returns the irregular input of the same step that is closest to an input, if possible in its partition. */
  neighbourOf(input: number): IrregularInput | undefined {
    const partitionOf = (each: number): number => this.#deliveries.partitionOf(each);
    const near = this.all
      .filter(({ step }) => step.first <= input && input < step.end)
      .sort((a, b) => Math.abs(a.input - input) - Math.abs(b.input - input));
    return near.find((each) => partitionOf(each.input) === partitionOf(input)) ?? near[0];
  }

  /** Whether each group that commits the feed's topic has committed past an input, or can no longer read it. Null if none does. */
  isCommitted(input: number): boolean | null {
    const { source, partitions, offsets } = this.#deliveries;
    const groups = [...this.#offsets.values()]
      .map((committed) => committed.filter(({ topic }) => topic === source?.topic))
      .filter((committed) => committed.length > 0);
    // If the run has committed past this input itself, require a further offset: the application may ignore the group's
    // offsets.
    const lastOffset = (offsets[input] ?? Infinity) + Number(this.#skipped.has(input));
    const isPast = ({ partition, offset }: CommittedOffset): boolean =>
      partition === partitions[input] && offset > lastOffset;
    if (groups.length === 0) return null;
    return input < this.#firstRetained || groups.every((committed) => committed.some(isPast));
  }

  /** Whether a group can be moved past an input without skipping an earlier one that is still to be processed. */
  canSkip(input: number): boolean {
    const deliveries = this.#deliveries;
    // With `--check`, even an input that has arrived must be committed first, because the aggregate may be saved only with
    // the commit.
    const isOpen = (each: number): boolean =>
      this.#hasCheck ? deliveries.isRequired(each) : deliveries.isPending(each);
    return deliveries.partitions.every(
      (partition, earlier) =>
        earlier >= input ||
        partition !== deliveries.partitions[input] ||
        !isOpen(earlier) ||
        this.isCommitted(earlier) === true,
    );
  }

  /** Whether an input that has not arrived may be waiting in an application that the run has given up on. */
  isHeldUp(input: number): boolean {
    const { givenUpAt } = this;
    if (givenUpAt === null) return false;
    // A downstream consumer may be stuck at an earlier irregular input of the same step, so count from the step's first
    // one.
    const first = this.all.find(({ step }) => this.hasLaterStage && step === givenUpAt.step);
    if (input >= (first ?? givenUpAt).firstUnsettled) return true;
    // Without a sink, the run cannot see whether a downstream consumer has processed an input, so any input may be held up
    // there.
    if (this.#deliveries.sinks.length === 0)
      return this.hasLaterStage || this.isCommitted(input) !== true;
    return this.isCommitted(input) === false;
  }
}
