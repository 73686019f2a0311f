import type { SinkContentsEvent } from "../../../timeline/run-events.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import type { Evidence } from "./evidence.ts";
import type { IdSearch } from "./id-histories.ts";
import { readSends } from "./sends.ts";

/** The first topic that has an input, and the partition and the hash of the key with which it was last sent there. */
interface FirstRecord {
  readonly topic: string;
  readonly partition: number;
  readonly key: number;
}

/**
 * The outputs in a sink, in the order in which they were read. An output's position is its index into `inputs` and
 * `partitions`.
 */
export interface OrderedOutputs extends Pick<SinkContentsEvent, "inputs" | "partitions"> {
  /** By input, the positions of its duplicates. */
  readonly repeats: ReadonlyMap<number, readonly number[]>;
}

/** The order of a sink compared with that of acceptance. */
export interface SinkOrder {
  /** The position of each input whose first output follows that of an input that was accepted later. */
  readonly latePositions: ReadonlyMap<number, number>;
  /** Whether any two inputs have a defined order both in their acceptance and in this sink. */
  readonly hasOrderedPair: boolean;
}

/**
 * The order that the application must keep: that of the inputs with one key in one partition.
 * An input has the key and the partition of the first record with its id.
 */
export class InputOrder {
  /** For each input, the name of the sequence (source, partition and key) in which it must stay ordered. Null if it has no order. */
  readonly #sequences: readonly (string | null)[];

  constructor(evidence: Evidence, deliveries: Deliveries, search: IdSearch) {
    const { ids, partitions, sinks, variants } = deliveries;
    const records = firstRecordsOf(evidence, ids, search);
    // If the application writes straight to the sink with unique keys, an order per key would check nothing. Check it per
    // partition.
    const keys = records.flatMap((record) => record?.key ?? []);
    const ignoresKeys =
      records.every(
        (record) => record === null || sinks.some(({ topic }) => topic === record.topic),
      ) && new Set(keys).size === keys.length;
    this.#sequences = partitions.map((origin, input) => {
      const { topic, partition, key } = (ignoresKeys ? null : records[input]) ?? {};
      // Invalid, unusual and transactional inputs have no order. A transactional one, for example, is accepted at its
      // commit, after later records of its partition.
      return origin < 0 || variants.has(input) ? null : [origin, topic, partition, key].join();
    });
  }

  /**
   * Finds the inputs that a sink has out of order. The true order of the `unranked` inputs is unknown, so they never count
   * as overtaking another.
   */
  compare(sink: OrderedOutputs, unranked: ReadonlySet<number> = new Set()): SinkOrder {
    const latePositions = new Map<number, number>();
    let hasOrderedPair = false;
    // By partition of the sink and sequence, the newest input that has arrived so far.
    const newestInputs = new Map<string, number>();
    for (const { input, position, partition } of firstOutputsOf(sink)) {
      const sequence = this.#sequences[input] ?? null;
      if (sequence === null) continue;
      const name = `${partition} ${sequence}`;
      const newest = newestInputs.get(name);
      hasOrderedPair ||= newest !== undefined;
      if (input < (newest ?? -1)) latePositions.set(input, position);
      else if (!unranked.has(input)) newestInputs.set(name, input);
    }
    return { latePositions, hasOrderedPair };
  }
}

/** Yields the first output of each input, if it has a defined place in the sink's order. */
function* firstOutputsOf({ inputs, partitions, repeats }: OrderedOutputs) {
  const seen = new Set<number>();
  for (const [position, input] of inputs.entries()) {
    const partition = partitions[position] ?? -1;
    if (partition < 0 || seen.has(input)) continue;
    seen.add(input);
    // Of two arrivals in different partitions, either may have been the first.
    if (repeats.get(input)?.some((each) => partitions[each] !== partition) !== true)
      yield { input, position, partition };
  }
}

function firstRecordsOf(
  { source }: Evidence,
  ids: readonly string[],
  search: IdSearch,
): (FirstRecord | null)[] {
  const found = ids.map((): FirstRecord | null => null);
  const idsIn = search.beginPass();
  readSends(source, ({ topic, partition }, records) => {
    for (const index of records.identities.keys()) {
      for (const input of idsIn(topic, records, index)) {
        if ((found[input]?.topic ?? topic) === topic)
          found[input] = { topic, partition, key: records.keyHashAt(index) };
      }
    }
  });
  return found;
}
