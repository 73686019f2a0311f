import type { RequestEvent } from "../../../timeline/run-events.ts";

/**
 * The first inputs of a feed, which the waits leave out: a new group may rightly begin after them, as with
 * auto.offset.reset=latest. The audit checks that it has (`explainAbsences`). A consumer gets its position on each
 * partition at another time, so the probes end on each partition separately. An input is known by its number.
 */
export class Probes {
  /** By partition, the first input that was sent, and the first that has come through. */
  readonly #firstSent = new Map<number, number>();
  readonly #firstThrough = new Map<number, number>();
  /** By partition, the first input that was sent after a consumer had begun to fetch from it. */
  readonly #firstPositioned = new Map<number, number>();
  /** From this input on, an input is no probe if a consumer was already fetching from its partition when it was sent. */
  #firstTrusted = Infinity;
  #firstAfterBaseline = Infinity;
  #inputCount = 0;
  /** For each connection and each partition of any topic that it has fetched, whether it began at offset 0. */
  readonly #beganAtZero = new Map<string, boolean>();

  /** Whether probes have come through on all partitions, and each consumer began at offset 0, so that none was skipped. */
  get areAllFetched(): boolean {
    const starts = [...this.#beganAtZero.values()];
    return starts.length > 0 && starts.every(Boolean) && this.silentPartitions.length === 0;
  }

  /** The partitions that have got probes, of which none has come through. */
  get silentPartitions(): number[] {
    return [...this.#firstSent]
      .filter(([partition, input]) => this.has(input, partition))
      .map(([partition]) => partition)
      .filter((partition) => !this.#firstThrough.has(partition));
  }

  has(input: number, partition: number): boolean {
    return (
      input < this.#firstAfterBaseline &&
      input < (this.#firstThrough.get(partition) ?? Infinity) &&
      input < Math.max(this.#firstTrusted, this.#firstPositioned.get(partition) ?? Infinity)
    );
  }

  onInput(partition: number): void {
    if (!this.#firstSent.has(partition)) this.#firstSent.set(partition, this.#inputCount);
    this.#inputCount += 1;
  }

  onFetch({ topics, sender }: RequestEvent["request"]): void {
    for (const { topic, partitions } of topics) {
      for (const partition of partitions) {
        const key = `${sender.port} ${topic}-${partition}`;
        if (!this.#beganAtZero.has(key)) this.#beganAtZero.set(key, sender.isFromStart === true);
      }
    }
  }

  onPosition(partition: number): void {
    if (!this.#firstPositioned.has(partition))
      this.#firstPositioned.set(partition, this.#inputCount);
  }

  onThrough(input: number, partition: number): void {
    const first = this.#firstThrough.get(partition) ?? Infinity;
    this.#firstThrough.set(partition, Math.min(first, input));
    this.#firstTrusted = Math.min(this.#firstTrusted, this.#inputCount);
  }

  /**
   * Ends the probes of each partition at the consumer's first fetch, without waiting for an arrival. A run without a sink
   * sees no arrivals. And a fault during the application's start may lose the first inputs, which must not be excused as
   * probes.
   */
  trustPositions(): void {
    this.#firstTrusted = 0;
  }

  /** Ends the probes. If the application may not skip its first inputs, the probes so far become required too. */
  onBaselineEnd({ maySkip }: { maySkip: boolean }): void {
    this.#firstAfterBaseline = maySkip ? this.#inputCount : 0;
  }
}
