import { type CountRange, countRangeOf } from "../../../audit/checks/inputs/outputs.ts";
import { BINARY, tokensOf } from "../../../audit/checks/inputs/tokens.ts";
import { distinctOf, type IdTally } from "./id-tally.ts";
import type { Sink } from "./sinks.ts";

const SAMPLE_COUNT = 10;
const TIME_AS_NUMBER = /^\d{10,}$/;
/** An integer, a UUID or a hash. It is a generated key if no other row has it in its place. */
const KEY = /^\d+$|^(?=.*\d).{16}/;

/**
 * Learns how many rows a send has in a consumer's sink, by the rule of a run. A run does so before its first fault. A traffic
 * reads its sink only afterwards, so rows count once if they differ only as those of a redelivery do.
 */
export class RowCount {
  requiredCount = 1;
  /** The tokens of the sampled rows by their checksums, because a topic takes a request for each. */
  readonly #tokens = new Map<number, readonly string[]>();

  /** Samples the first of the `ids`, which all have a row, and also the last, because a fault may have hit the first. */
  async learn(sink: Sink, tally: IdTally, ids: readonly string[]): Promise<CountRange | null> {
    const sample = new Set([...ids.slice(0, SAMPLE_COUNT), ...ids.slice(-SAMPLE_COUNT)]);
    const rowsById = [...sample].map((id) => distinctOf(tally.copiesOf(id)));
    const rows = new Map<number, readonly string[]>();
    for (const row of rowsById.some(({ length }) => length > 1) ? rowsById.flat() : []) {
      const { checksum } = row;
      const text = this.#tokens.has(checksum) ? "" : ((await sink.contentOf(row)) ?? "\0");
      const tokens = BINARY.test(text) ? [`#${checksum}`] : tokensOf(text);
      rows.set(checksum, this.#tokens.getOrInsert(checksum, tokens));
    }
    const isKept = (token: string, at: number): boolean =>
      !TIME_AS_NUMBER.test(token) &&
      (!KEY.test(token) || [...rows.values()].filter((row) => row[at] === token).length > 1);
    const counts = rowsById.map(
      (each) => new Set(each.map((row) => rows.get(row.checksum)?.filter(isKept).join())).size,
    );
    const range = countRangeOf(counts.slice(0, SAMPLE_COUNT), counts);
    this.requiredCount = range?.minCount ?? 1;
    // If both the first and the last ids have more rows than another, that is two redeliveries, or the loss of a row with its own key.
    const maxCount = Math.min(...rowsById.map(({ length }) => length));
    const hasFewer = (id: string): boolean => distinctOf(tally.copiesOf(id)).length < maxCount;
    if (range === null || maxCount <= range.maxCount || !ids.some(hasFewer)) return range;
    return { ...range, maxCount };
  }
}
