import type {
  SinkContentsEvent,
  SinkDescription,
  SinkReadEvent,
} from "../../../timeline/run-events.ts";
import { TIMES } from "../common/times.ts";

/** The min and max number of different outputs per input. The number is learned only if they are equal. */
export interface CountRange {
  readonly minCount: number;
  readonly maxCount: number;
}

/** Counts the distinct outputs of each input, by their digests. An identical output is a duplicate, and does not count. */
export class OutputCounter {
  readonly #firstDigests: (number | null)[] = [];
  readonly #otherDigests = new Map<number, Set<number>>();

  has(input: number): boolean {
    return (this.#firstDigests[input] ?? null) !== null;
  }

  /** Returns how many different outputs the input has with this one, or 0 if it has had an identical one. */
  add(input: number, digest: number): number {
    while (this.#firstDigests.length <= input) this.#firstDigests.push(null);
    if (this.#firstDigests[input] === digest) return 0;
    if (this.#firstDigests[input] === null) {
      this.#firstDigests[input] = digest;
      return 1;
    }
    const others = this.#otherDigests.get(input) ?? new Set();
    if (others.has(digest)) return 0;
    this.#otherDigests.set(input, others.add(digest));
    return 1 + others.size;
  }
}

/** The outputs in one sink. An output is a record or line with the id of an input. */
export class SinkOutputs implements SinkDescription {
  readonly name: string;
  readonly topic: string | null;
  readonly isAlternative: boolean;
  readonly idAt: SinkDescription["idAt"];
  /** The names of the kinds of output, if `idAt` has any. Each input needs one output of each. */
  readonly kinds: readonly string[];
  readonly outputsPerInput: SinkDescription["outputsPerInput"];
  /**
   * The number of different outputs per input, from the options or else as seen in the baseline. Null if it varies, or is
   * not known.
   */
  shape: number | null = null;
  /** The min and max number of different outputs of an input in the baseline, if they differ and the user has described neither. */
  unevenCounts: CountRange | null = null;
  /** The number of outputs, including duplicates. */
  arrivalCount = 0;
  /** When a poll last found more outputs than any before. */
  grownMs = Infinity;
  /** Why the sink could not be read the last time. */
  error: string | null = null;
  /** The final read, once it has been made. */
  contents: SinkContentsEvent | null = null;
  /** `SinkReadEvent.withdrawn` of the last read that has succeeded. */
  withdrawn: ReadonlySet<number> = new Set();
  /** By input, the max number of different outputs that a read has found, and their number in the final read. */
  readonly #seenCounts: number[] = [];
  #finalCounts = new Uint32Array();
  /** When each input was first found. Null once the shape is learned. */
  #firstSeenMs: Map<number, number> | null = new Map();
  #lastReadMs = -Infinity;

  constructor({ name, topic, isAlternative, idAt, outputsPerInput }: SinkDescription) {
    this.name = name;
    this.topic = topic;
    this.isAlternative = isAlternative;
    this.idAt = idAt;
    this.kinds = typeof idAt === "object" ? Object.keys(idAt) : [];
    this.outputsPerInput = this.kinds.length > 0 ? this.kinds.length : outputsPerInput;
    if (typeof this.outputsPerInput === "number") this.shape = this.outputsPerInput;
  }

  /** The number of different outputs that each input must have here. */
  get requiredCount(): number {
    return this.isAlternative ? 1 : (this.shape ?? 1);
  }

  /** The inputs whose outputs are probably all there, because the sink has been read well after the first of them. */
  get settledInputs(): number[] {
    return [...(this.#firstSeenMs ?? [])]
      .filter(([, timeMs]) => timeMs + TIMES.outputSpreadMs <= this.#lastReadMs)
      .map(([input]) => input);
  }

  seenCount(input: number): number {
    return this.#seenCounts[input] ?? 0;
  }

  /** Returns the number of different outputs that remain. Unless the final read has succeeded, these are all that were seen and not withdrawn. */
  finalCount(input: number): number {
    if (this.contents?.error === null) return this.#finalCounts[input] ?? 0;
    return this.withdrawn.has(input) ? 0 : this.seenCount(input);
  }

  readPoll({
    timeMs,
    arrived,
    withdrawn,
    arrivalCount,
    error,
  }: SinkReadEvent & { timeMs: number }): void {
    if (arrivalCount > this.arrivalCount) this.grownMs = timeMs;
    this.arrivalCount = arrivalCount;
    this.error = error;
    if (error === null) [this.#lastReadMs, this.withdrawn] = [timeMs, new Set(withdrawn)];
    for (const input of arrived) {
      if (this.seenCount(input) === 0) this.#firstSeenMs?.set(input, timeMs);
      this.#see(input, this.seenCount(input) + 1);
    }
  }

  readContents(contents: SinkContentsEvent, inputCount: number): void {
    const { inputs, digests, error } = contents;
    const counter = new OutputCounter();
    this.contents = contents;
    this.error = error;
    this.arrivalCount = Math.max(this.arrivalCount, inputs.length);
    this.#finalCounts = new Uint32Array(inputCount);
    for (const [position, input] of inputs.entries()) {
      const count = counter.add(input, digests[position] ?? 0);
      if (count > 0) this.#finalCounts[input] = count;
      this.#see(input, count);
    }
  }

  /** Sets `shape` at the end of the baseline if all inputs have the same number of outputs, and otherwise `unevenCounts`. */
  learnShape(): void {
    const settled = new Set(this.settledInputs.map((input) => this.seenCount(input)));
    this.#firstSeenMs = null;
    if (this.outputsPerInput !== undefined || settled.size === 0) return;
    // Another input may have fewer, because the rest may be in flight, but not more.
    const [minCount, maxCount] = [Math.min(...settled), Math.max(...new Set(this.#seenCounts))];
    if (minCount === maxCount) this.shape = maxCount;
    else this.unevenCounts = { minCount, maxCount };
  }

  #see(input: number, count: number): void {
    while (this.#seenCounts.length <= input) this.#seenCounts.push(0);
    this.#seenCounts[input] = Math.max(this.seenCount(input), count);
  }
}
