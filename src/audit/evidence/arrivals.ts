import type { Delivery, Observations, SinkContents } from "../api/observations.ts";
import { getOrCreate } from "./collections.ts";

/** What one sink shows. A position is an index into the sink's lists. */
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
  /** The ids that are in no sink, ascending. */
  readonly absent: readonly number[];
  /** The most recently accepted id that is in a sink, or -1. */
  readonly newestArrived: number;
  /** Whether an absent id is known to be absent for good: all sinks were read after a full recovery. */
  readonly isFinal: boolean;

  constructor(delivery: Delivery, { hasRecoveryEnded }: Observations) {
    this.delivery = delivery;
    const hasArrived = new Uint8Array(delivery.ids.length);
    for (const { indexes } of delivery.sinks) for (const index of indexes) hasArrived[index] = 1;
    const absent: number[] = [];
    for (let index = 0; index < hasArrived.length; index += 1) {
      if (hasArrived[index] === 0) absent.push(index);
    }
    this.absent = absent;
    this.newestArrived = hasArrived.lastIndexOf(1);
    const readable = delivery.sinks.filter(({ error }) => error === null);
    this.sinks = readable.map((sink) => compare(delivery, sink));
    this.isFinal = hasRecoveryEnded && readable.length === delivery.sinks.length;
  }

  isSinkTopic(topic: string): boolean {
    return this.delivery.sinks.some((sink) => sink.topic === topic);
  }
}

function compare(delivery: Delivery, sink: SinkContents): SinkArrivals {
  const firstPositions = new Int32Array(delivery.ids.length).fill(-1);
  const repeats = new Map<number, number[]>();
  for (const [position, index] of sink.indexes.entries()) {
    if (firstPositions[index] === -1) firstPositions[index] = position;
    else getOrCreate(repeats, index, () => []).push(position);
  }
  const latePositions = new Map<number, number>();
  let hasOrderedPair = false;
  // By sink lane and then by source lane, the most recently accepted id that has arrived so far.
  const maxIndexes = new Map<number, Map<number, number>>();
  for (const [position, index] of sink.indexes.entries()) {
    const sourceLane = delivery.lanes[index] ?? -1;
    const sinkLane = sink.lanes[position] ?? -1;
    if (sourceLane < 0 || sinkLane < 0 || firstPositions[index] !== position) continue;
    // Of two arrivals in different lanes, either may have been the first.
    if (repeats.get(index)?.some((each) => sink.lanes[each] !== sinkLane) === true) continue;
    const indexes = getOrCreate(maxIndexes, sinkLane, () => new Map<number, number>());
    const maxIndex = indexes.get(sourceLane);
    hasOrderedPair ||= maxIndex !== undefined;
    if (index < (maxIndex ?? -1)) latePositions.set(index, position);
    else indexes.set(sourceLane, index);
  }
  return { sink, repeats, latePositions, hasOrderedPair };
}
