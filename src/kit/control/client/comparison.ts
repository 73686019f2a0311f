// Compares the results of a traffic's sends with what a topic or a sink has.
import { ClusterError } from "../../../client/errors.ts";
import type { IdRecord, Position } from "../../../client/topic-read.ts";
import type { WaitOptions } from "../api/types.ts";
import { checkCount } from "./arguments.ts";
import { distinctOf, IdTally } from "./id-tally.ts";
import type { Sink } from "./sinks.ts";

/** The sends of a traffic that has stopped. */
export interface Sends {
  /** The ids of all sends, numbered from 0. */
  readonly indexes: ReadonlyMap<string, number>;
  readonly acknowledged: readonly string[];
  /** Without this, the sink must not have an id in records that differ. */
  readonly recordsPerSend: number | ((id: string) => number) | undefined;
}

export interface Comparison {
  readonly lost: readonly string[];
  /** The ids of which the sink has some records or rows, but not all. */
  readonly partial: ReadonlySet<string>;
  readonly duplicated: readonly string[];
}

/** Reads a sink once. It also returns the first record without any id that `isNew`. */
export async function tallyOf(
  sink: Sink,
  { indexes }: Sends,
  options: WaitOptions,
  isNew: (position: Position) => boolean = () => true,
): Promise<{ readonly tally: IdTally; readonly withoutId: Position | null }> {
  const tally = new IdTally(indexes);
  let withoutId: Position | null = null;
  const visit = (record: IdRecord): void => {
    tally.add(record);
    if (record.ids.length === 0 && isNew(record)) withoutId ??= record;
  };
  await sink.read(visit, options);
  return { tally, withoutId };
}

/**
 * Reads a sink once, and compares. Rejects if it cannot be read, if the ids cannot be seen, or if a loss could go unnoticed.
 * `learn` stands in for `recordsPerSend`.
 */
export async function compare(
  sink: Sink,
  sends: Sends,
  options: WaitOptions,
  isNew?: (position: Position) => boolean,
  learn?: (tally: IdTally) => Promise<number>,
): Promise<Comparison> {
  const { indexes, acknowledged } = sends;
  const { tally, withoutId } = await tallyOf(sink, sends, options, isNew);
  if (tally.ranges.size === 0 && withoutId !== null) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `None of the ${acknowledged.length} acknowledged ids is in ${sink.name}, but it has records without ` +
        `any id, such as ${await sink.describe(withoutId)}. Put the id's text, as in "${acknowledged[0]}", in the ` +
        "record's key, its value or a header, or in a column that the sink returns. It must not be hashed or encoded.",
    );
  }
  const recordsPerSend = sends.recordsPerSend ?? (await learn?.(tally));
  const incomplete = new Set<string>();
  const duplicated: string[] = [];
  for (const id of indexes.keys()) {
    const copies = tally.copiesOf(id);
    // Equal copies count once, so that a duplicate of one record cannot cancel the loss of another.
    const distinct = distinctOf(copies);
    if (recordsPerSend === undefined && distinct.length > 1)
      throw await recordsDiffer(sink, id, distinct);
    const expectedCount = copies.length === 0 ? 1 : expectedCountOf(id, recordsPerSend);
    if (distinct.length < expectedCount) incomplete.add(id);
    if (copies.length > Math.min(distinct.length, expectedCount)) duplicated.push(id);
  }
  const lost = acknowledged.filter((id) => incomplete.has(id));
  return { lost, partial: new Set(lost.filter((id) => tally.copiesOf(id).length > 0)), duplicated };
}

export function expectedCountOf(id: string, recordsPerSend: Sends["recordsPerSend"] = 1): number {
  if (typeof recordsPerSend !== "function") return recordsPerSend;
  const count = recordsPerSend(id);
  checkCount(`keepSending: the result of recordsPerSend("${id}")`, count, 1);
  return count;
}

async function recordsDiffer(
  sink: Sink,
  id: string,
  distinct: readonly Position[],
): Promise<ClusterError> {
  const examples = await Promise.all(distinct.slice(0, 2).map(sink.describe));
  return new ClusterError(
    "INVALID_ARGUMENT",
    `The loss of a record could go unnoticed, because ${sink.name} has the id "${id}" in records that differ. ` +
      `Two of them are ${examples.join(" and ")}. ` +
      "Pass recordsPerSend to keepSending(): the number of records in which a send puts its id, or a function of the id. " +
      "Pass 1 only if they are attempts to write the same record. If another send's record, such as a tombstone, " +
      "refers to this one, use a key of your own for that, and not the id.",
  );
}
