import type { RecordedLack } from "../../../timeline/source.ts";
import type { IdTally } from "./id-tally.ts";

/** A reading of the sink: when it began, and the offsets that all groups had committed before it, by partition. */
export interface Reading {
  readonly startMs: number;
  readonly committed: (partition: number) => number;
  /** Set if a consumer's connection had just closed: the partitions that it had, such as "orders-0". */
  readonly killedOn?: readonly string[];
}

/**
 * Collects the ids that a traffic's consumers had committed past while the sink, read afterwards, lacked them. A crash of
 * the consumer would lose those, unless it has a durable buffer. The audit decides whether that is a risk.
 */
export class EarlyCommits {
  /** The last reading that has lacked each id. */
  readonly #lastLacking = new Map<string, Reading>();
  readonly #atKills: (readonly [string, Reading])[] = [];

  add(lacking: readonly string[], reading: Reading): void {
    for (const id of lacking) {
      if (reading.killedOn === undefined) this.#lastLacking.set(id, reading);
      else this.#atKills.push([id, reading]);
    }
  }

  /** `absent` are the ids that have not arrived in the end. `timeOf` converts a time to the cluster's clock. */
  async report(
    readTopic: () => Promise<IdTally>,
    absent: ReadonlySet<string>,
    timeOf: (timeMs: number) => number,
  ): Promise<RecordedLack[]> {
    const all = [...this.#lastLacking, ...this.#atKills.filter(([id]) => !absent.has(id))];
    if (all.length === 0) return [];
    const inTopic = await readTopic();
    const passed = all.filter(([id, { committed }]) =>
      inTopic.copiesOf(id).some(({ partition, offset }) => offset < committed(partition)),
    );
    return Array.from(
      Map.groupBy(passed, ([, reading]) => reading),
      ([{ startMs, killedOn }, same]) => ({
        timeMs: timeOf(startMs),
        ids: same.map(([id]) => id),
        killedOn,
      }),
    );
  }
}
