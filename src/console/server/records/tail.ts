// Continues a tail in logs that may have changed below its position.
import type { Tail, TopicRecord } from "../../api/records.ts";
import type { PartitionSummary } from "../../api/types.ts";
import type { TopicSource } from "./topic-source.ts";

export interface TailPosition {
  /** The next offset to read. Null stands for the log's end. */
  readonly offset: number | null;
  /** The newest record that has been read. */
  readonly newest: { readonly offset: number; readonly leaderEpoch: number } | null;
  /** The first record that has been returned as pending. */
  readonly pendingOffset: number | null;
}

export const LOG_BEGINNING: TailPosition = { offset: 0, newest: null, pendingOffset: null };

/** Encodes each position as `OFFSET:NEWEST:EPOCH:PENDING`, without the empty fields at its end. */
export function encodePositions(positions: readonly TailPosition[]): string {
  return positions
    .map(({ offset, newest, pendingOffset }) =>
      [offset, newest?.offset, newest?.leaderEpoch, pendingOffset].join(":").replace(/:+$/, ""),
    )
    .join(",");
}

function decodePositions(text: string): TailPosition[] {
  return text.split(",").map((position) => {
    const [offset = null, newest, leaderEpoch = -1, pendingOffset = null] = position
      .split(":")
      .map((field) => (field === "" ? undefined : Number(field)));
    return {
      offset,
      newest: newest === undefined ? null : { offset: newest, leaderEpoch },
      pendingOffset,
    };
  });
}

/**
 * Moves each position back to where its log was truncated, which the leader epoch of the newest record reveals even if
 * the log has grown again (KIP-320). `unresolved` has the partitions whose leader did not look up the epoch.
 */
export async function validateTail(
  source: TopicSource,
  partitions: readonly PartitionSummary[],
  tail: Tail,
): Promise<{ positions: TailPosition[]; losses: string[]; unresolved: Set<number> }> {
  const unresolved = new Set<number>();
  if (tail.topicId !== source.topicId) {
    const losses = [
      "The log was replaced: the topic has been deleted and created again. The tail goes on from its start.",
    ];
    return { positions: partitions.map(() => LOG_BEGINNING), losses, unresolved };
  }
  const losses: string[] = [];
  const previous = decodePositions(tail.positions);
  const ends = await source.epochEnds(
    new Map(partitions.map(({ partition }, index) => [partition, previous[index]?.newest])),
  );
  const positions = partitions.map(({ topic, partition }, index) => {
    const position = previous[index] ?? LOG_BEGINNING;
    if (position.newest === null) return position;
    const end = ends.get(partition);
    if (end === undefined) unresolved.add(partition);
    if (end === undefined || end.endOffset > position.newest.offset) return position;
    const { endOffset, leaderEpoch } = end;
    losses.push(
      `The log of ${topic}-${partition} was truncated to offset ${endOffset}. The tail goes on from there.`,
    );
    const newest = { offset: endOffset - 1, leaderEpoch };
    return { ...position, offset: Math.min(position.offset ?? endOffset, endOffset), newest };
  });
  return { positions, losses, unresolved };
}

/** Moves a position back to its first pending record, once the broker reveals the outcome or has lost the record. */
export function rewindPending(position: TailPosition, lastStableOffset = 0): TailPosition {
  const { offset, pendingOffset } = position;
  if (offset === null || pendingOffset === null) return position;
  if (pendingOffset < offset && pendingOffset >= lastStableOffset) return position;
  return { ...position, offset: Math.min(offset, pendingOffset), pendingOffset: null };
}

/** Returns the offset of each partition's first pending record. */
export function pendingOffsetsOf(records: readonly TopicRecord[]): ReadonlyMap<number, number> {
  const pending = records.filter(({ transaction }) => transaction === "pending");
  return new Map(pending.reverse().map(({ partition, offset }) => [partition, offset]));
}
