import { type CountRange, countRangeOf } from "../../../audit/checks/inputs/outputs.ts";
import { BINARY, tokensOf } from "../../../audit/checks/inputs/tokens.ts";
import { distinctOf, type IdTally } from "./id-tally.ts";
import type { Sink } from "./sinks.ts";

const SAMPLE_COUNT = 10;
/** A time as a number, a UUID or a hash. */
const GENERATED = /^\d{10,}$|^(?=.*\d).{16}/;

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
    // A serial key is an integer that no other row has in its place.
    const isKept = (token: string, at: number): boolean =>
      !GENERATED.test(token) &&
      (/\D/.test(token) || [...rows.values()].filter((row) => row[at] === token).length > 1);
    const counts = rowsById.map(
      (each) => new Set(each.map((row) => rows.get(row.checksum)?.filter(isKept).join())).size,
    );
    const range = countRangeOf(counts.slice(0, SAMPLE_COUNT), counts);
    // A redelivery repeats consecutive ids. So what both the first and the last ids have is required, however the rows differ.
    const lengths = new Set(rowsById.map(({ length }) => length));
    this.requiredCount = lengths.size === 1 ? Math.max(...lengths) : (range?.minCount ?? 1);
    return range;
  }
}
