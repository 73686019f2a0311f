import type { Delivery, SinkContents } from "../../timeline/observations.ts";
import { getOrCreate } from "./collections.ts";
import type { IdentifiedBatch } from "./identity.ts";
import { IdMatcher } from "./id-matcher.ts";
import type { LogIndexes } from "./log-index.ts";

const NO_ID = -1;
const SEVERAL_IDS = -2;

/** The contents of one sink. A position is an index into the sink's lists. */
export interface SinkArrivals {
  readonly sink: SinkContents;
  /** The positions of every arrival of an id but the first, by the index of the id. */
  readonly repeats: ReadonlyMap<number, readonly number[]>;
  /** The position of each id whose first arrival follows that of an id that was accepted later. */
  readonly latePositions: ReadonlyMap<number, number>;
  /** Whether any two ids have a defined order both in their acceptance and in this sink. */
  readonly hasOrderedPair: boolean;
}

/** The accepted ids compared with the sinks. An id is known by its index in `Delivery.ids`. */
export class Arrivals {
  readonly delivery: Delivery;
  /** The sinks that could be read. */
  readonly sinks: readonly SinkArrivals[];
  /** The ids that are in no sink, ascending, without those that `excuse` has removed. */
  absent: readonly number[];
  /** The number of accepted ids that are in a sink. */
  readonly arrivedCount: number;
  /** The number of arrived ids that are only in other clients' records, in topics that the application writes to. */
  readonly foreignOnlyCount: number;
  /** The most recently accepted id that is in a sink, or -1. */
  readonly newestArrived: number;
  /** Whether an absent id is known to be absent for good: all sinks were read. `readRun` clears it if the recovery was cut short. */
  isFinal: boolean;
  #matcher: IdMatcher | undefined;
  /** For each record of the ledger that a pass has read, its only id, `NO_ID` or `SEVERAL_IDS`. */
  readonly #ledgerIds: number[] = [];

  constructor(delivery: Delivery, logs: LogIndexes) {
    this.delivery = delivery;
    const hasArrived = new Uint8Array(delivery.ids.length);
    for (const { indexes } of delivery.sinks) for (const index of indexes) hasArrived[index] = 1;
    const absent: number[] = [];
    for (let index = 0; index < hasArrived.length; index += 1) {
      if (hasArrived[index] === 0) absent.push(index);
    }
    this.absent = absent;
    this.arrivedCount = delivery.ids.length - absent.length;
    this.newestArrived = hasArrived.lastIndexOf(1);
    const ownSinks = delivery.sinks.map((sink) => withoutForeignRecords(sink, logs));
    const isOwn = new Uint8Array(delivery.ids.length);
    for (const { indexes } of ownSinks) for (const index of indexes) isOwn[index] = 1;
    this.foreignOnlyCount = this.arrivedCount - isOwn.reduce((sum, each) => sum + each, 0);
    const readable = ownSinks.filter(({ error }) => error === null);
    this.sinks = readable.map((sink) => compare(delivery, sink));
    this.isFinal = readable.length === delivery.sinks.length;
  }

  /** Removes the absent ids that other clients may have kept from the sinks. */
  excuse(indexes: ReadonlySet<number>): void {
    this.absent = this.absent.filter((index) => !indexes.has(index));
  }

  /** It is built on first use, which an audit without findings never makes. */
  get matcher(): IdMatcher {
    return (this.#matcher ??= IdMatcher.of(this.delivery.ids));
  }

  /** Returns the accepted ids in the key, value and headers of a record. */
  idsIn(records: IdentifiedBatch, index: number): readonly number[] {
    return this.matcher.find(records.textsAt(index).join("\n"));
  }

  /**
   * Returns `idsIn` for one pass over the ledger, which must call it for every record in order. Later passes
   * reuse the results, because the search takes most of the time of a pass.
   */
  beginPass(): Arrivals["idsIn"] {
    let position = -1;
    return (records, index) => {
      position += 1;
      const known = this.#ledgerIds[position] ?? SEVERAL_IDS;
      if (known !== SEVERAL_IDS) return known === NO_ID ? [] : [known];
      const ids = this.idsIn(records, index);
      this.#ledgerIds[position] = ids.length > 1 ? SEVERAL_IDS : (ids[0] ?? NO_ID);
      return ids;
    };
  }

  isSinkTopic(topic: string): boolean {
    return this.delivery.sinks.some((sink) => sink.topic === topic);
  }
}

/** A record that another client has written is no duplicate of the application's, and has no order with them. */
function withoutForeignRecords(sink: SinkContents, logs: LogIndexes): SinkContents {
  const partitions = new Map(
    logs.all.filter(({ topic }) => topic === sink.topic).map((log) => [log.partition, log]),
  );
  // If the application does not write to the sink itself, all of its records come from further downstream.
  if (![...partitions.values()].some((log) => log.isShared && log.recordCount() > 0)) return sink;
  const isOwn = (_: number, position: number): boolean => {
    const log = partitions.get(sink.lanes[position] ?? -1);
    return log !== undefined && log.slotAt(sink.offsets[position] ?? -1) !== "foreign";
  };
  const { indexes, lanes, offsets } = sink;
  return {
    ...sink,
    indexes: indexes.filter(isOwn),
    lanes: lanes.filter(isOwn),
    offsets: offsets.filter(isOwn),
  };
}

function compare(delivery: Delivery, sink: SinkContents): SinkArrivals {
  const hasArrived = new Uint8Array(delivery.ids.length);
  const repeats = new Map<number, number[]>();
  for (const [position, index] of sink.indexes.entries()) {
    if (hasArrived[index] === 1) getOrCreate(repeats, index, () => []).push(position);
    hasArrived[index] = 1;
  }
  return { sink, repeats, ...compareOrder(delivery, { sink, repeats }) };
}

/** Compares a sink's order with that of acceptance. No id is late for arriving behind one of `unranked`. */
export function compareOrder(
  delivery: Delivery,
  { sink, repeats }: Pick<SinkArrivals, "sink" | "repeats">,
  unranked: ReadonlySet<number> = new Set(),
): Pick<SinkArrivals, "latePositions" | "hasOrderedPair"> {
  const latePositions = new Map<number, number>();
  let hasOrderedPair = false;
  // By sink lane and then by source lane, the most recently accepted id that has arrived so far.
  const maxIndexes = new Map<number, Map<number, number>>();
  for (const [position, index] of sink.indexes.entries()) {
    const sourceLane = delivery.lanes[index] ?? -1;
    const sinkLane = sink.lanes[position] ?? -1;
    if (Math.min(sourceLane, sinkLane) < 0) continue;
    const later = repeats.get(index) ?? [];
    // Only a first arrival counts. Of two arrivals in different lanes, either may have been the first.
    if (later.some((each) => each === position || sink.lanes[each] !== sinkLane)) continue;
    const indexes = getOrCreate(maxIndexes, sinkLane, () => new Map<number, number>());
    const maxIndex = indexes.get(sourceLane);
    hasOrderedPair ||= maxIndex !== undefined;
    if (index < (maxIndex ?? -1)) latePositions.set(index, position);
    else if (!unranked.has(index)) indexes.set(sourceLane, index);
  }
  return { latePositions, hasOrderedPair };
}
