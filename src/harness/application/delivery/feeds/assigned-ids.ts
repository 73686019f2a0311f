/** The number of different ids before the first reuse which shows that an id stands for one input, and not for a batch or a customer. */
const SAMPLE_COUNT = 5;

/**
 * The ids that an application has assigned. It tells a new input with a reused id from a request that the application
 * may have taken for a retry, to which it returns the existing id on purpose.
 */
export class AssignedIds {
  /** The ids that have been in more than one response. */
  readonly reused = new Set<string>();
  /** By id, the position of its last input in the order of acknowledgements. Infinity while that input is unacknowledged. */
  readonly #acknowledgements = new Map<string, number>();
  #acknowledgedCount = 0;
  /** The acknowledgements before this position are superseded: an input that began after them has been acknowledged too. */
  #supersededCount = 0;
  /** Whether the first `SAMPLE_COUNT` ids were all different. Unset until the first reuse. */
  #areUnique: boolean | undefined;
  readonly #areInputsDistinct: boolean;

  /** Inputs are distinct if their requests have `{id}` or `{uuid}`. */
  constructor(areInputsDistinct: boolean) {
    this.#areInputsDistinct = areInputsDistinct;
  }

  /** Begins an input. `assign` throws unless the id stands for a new input. Call `acknowledge` after its last response. */
  begin(): { assign(id: string): void; acknowledge(id: string): void } {
    const [earlierCount, supersededCount] = [this.#acknowledgedCount, this.#supersededCount];
    return {
      assign: (id) => {
        const earlier = this.#acknowledgements.get(id);
        if (earlier !== undefined) {
          this.reused.add(id);
          this.#areUnique ??= this.#acknowledgements.size >= SAMPLE_COUNT;
          // Inputs that overlap may share the id of a batch. Identical requests may be taken for a retry, unless
          // they have got another id in between.
          const isNew = earlier < (this.#areInputsDistinct ? earlierCount : supersededCount);
          if (!this.#areUnique || !isNew)
            throw new Error("the response has the id of an earlier input");
        }
        this.#acknowledgements.set(id, Infinity);
      },
      acknowledge: (id) => {
        this.#acknowledgements.set(id, this.#acknowledgedCount++);
        this.#supersededCount = Math.max(this.#supersededCount, earlierCount);
      },
    };
  }
}
