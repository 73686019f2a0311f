import { TIMES } from "../../../audit/checks/common/times.ts";
import type { ConsumerWatch } from "./consumer-watch.ts";
import type { IdTally } from "./id-tally.ts";

/**
 * Collects the ids that a traffic's consumers had committed past while the sink, read afterwards, lacked them. A crash of
 * the consumer would lose those, unless it has a durable buffer.
 */
export class EarlyCommits {
  readonly ids = new Set<string>();
  readonly #watch: ConsumerWatch;
  readonly #readTopic: () => Promise<IdTally>;
  #inTopic: IdTally | undefined;

  /** The traffic must have stopped, because its topic is read only once. */
  constructor(watch: ConsumerWatch, readTopic: () => Promise<IdTally>) {
    this.#watch = watch;
    this.#readTopic = readTopic;
  }

  /** Takes the ids that the sink has lacked in a reading that began at `startMs`. An output may take a moment to become visible. */
  async add(lacking: readonly string[], startMs: number): Promise<void> {
    const committed = this.#watch.committedBy(startMs - TIMES.outputVisibilityMs);
    if (lacking.length === 0 || committed.size === 0) return;
    const inTopic = (this.#inTopic ??= await this.#readTopic());
    for (const id of lacking) {
      const copies = inTopic.copiesOf(id);
      if (copies.some(({ partition, offset }) => offset < (committed.get(partition) ?? 0)))
        this.ids.add(id);
    }
  }
}
