import type { Clock } from "../../../base/clock.ts";
import { firstFew } from "../../../base/first-few.ts";
import type { RecordPage, RecordQuery } from "../../api/records.ts";
import type { PartitionSummary } from "../../api/types.ts";
import { HIGH_WATERMARK, LAST_STABLE, LOG_START } from "../kafka/offsets.ts";
import type { DecodedRecord } from "./batches.ts";
import { type Cursor, decodeCursor, encodeCursor } from "./cursor.ts";
import { matcherOf } from "./format.ts";
import { Merge } from "./merge.ts";
import { type Bounds, MAX_FETCH_BYTES, PartitionScan } from "./partition-scan.ts";
import {
  encodePositions,
  LOG_BEGINNING,
  pendingOffsetsOf,
  rewindPending,
  type TailPosition,
  validateTail,
} from "./tail.ts";
import type { TopicSource } from "./topic-source.ts";

const DEFAULT_LIMIT = 50;
const MIN_FETCH_BYTES = 32 * 1024;
const MAX_WARNINGS = 5;

/** One partition's part of a page. It has no scan if its leader did not respond. */
interface Lane extends Omit<TailPosition, "offset"> {
  readonly partition: number;
  readonly startOffset: number | null;
  readonly bounds?: Bounds;
  readonly scan?: PartitionScan;
}

/** The start of a page. `unresolved` has the partitions whose leader did not look up the position. */
interface Start {
  readonly direction: Cursor["direction"];
  readonly positions: readonly TailPosition[];
  readonly unresolved?: ReadonlySet<number>;
  readonly losses?: readonly string[];
}

/** Reads one page of records from the selected partitions of a topic. */
export async function readRecords(
  { clock, source }: { readonly clock: Clock; readonly source: TopicSource },
  partitions: readonly PartitionSummary[],
  query: RecordQuery,
): Promise<RecordPage> {
  const { limit = DEFAULT_LIMIT, isolation, isWhole } = query;
  const [{ direction, positions, unresolved, losses = [] }, boundsOf] = await Promise.all([
    startOf(source, partitions, query),
    readBounds(source, isolation),
  ]);
  const warnings: string[] = [];
  const lanes = partitions.map(({ topic, partition, highWatermark, leaderEpoch }, index): Lane => {
    const warn = (problem: string) => warnings.push(sentence(`${topic}-${partition}: ${problem}`));
    const bounds = unresolved?.has(partition) === true ? undefined : boundsOf(partition);
    // A partition that the cursor lacks has been added since, so all its records are newer.
    const { offset, ...rest } = rewindPending(
      positions[index] ?? LOG_BEGINNING,
      bounds?.lastStableOffset,
    );
    if (bounds === undefined) {
      warn("no leader responds");
      // A tail starts at the last known end, which the next leader may have lost.
      if (offset === null && highWatermark !== null)
        rest.newest = { offset: highWatermark - 1, leaderEpoch };
      return { partition, startOffset: offset ?? highWatermark, ...rest };
    }
    const startOffset = clamp(offset ?? Infinity, bounds.logStartOffset, bounds.endOffset);
    const expectedCount = Math.ceil(limit / partitions.length);
    const fetchBytes = Math.max(MIN_FETCH_BYTES, Math.floor(MAX_FETCH_BYTES / partitions.length));
    const options = { partition, direction, bounds, startOffset, expectedCount, fetchBytes, warn };
    return { partition, startOffset, bounds, scan: new PartitionScan(options), ...rest };
  });
  const scans = lanes.flatMap(({ scan }) => scan ?? []);
  const { unreadCount, ...merged } = await new Merge(clock, scans, {
    direction,
    limit,
    isWhole,
    matches: selectorOf(query),
    fetch: (waiting) => source.fetch(waiting),
  }).run();
  const omittedCount = warnings.splice(MAX_WARNINGS).length;
  if (omittedCount > 0) warnings.push(`There are ${omittedCount} more warnings.`);
  if (unreadCount > 0) {
    warnings.push(
      `This page has no records of ${unreadCount} partitions, which later pages include.`,
    );
  }
  const removals = lanes.flatMap(({ partition, bounds }, index) =>
    bounds !== undefined && (positions[index]?.offset ?? Infinity) < bounds.logStartOffset
      ? `The log of ${query.topic}-${partition} begins at offset ${bounds.logStartOffset}. Earlier records have been removed.`
      : [],
  );
  const cursors = cursorsOf(lanes, direction, source.topicId, pendingOffsetsOf(merged.records));
  const removal = removals.length === 0 ? [] : [firstFew(removals).join(" ")];
  return { ...merged, warnings, losses: [...losses, ...removal], ...cursors };
}

async function startOf(
  source: TopicSource,
  partitions: readonly PartitionSummary[],
  { from }: RecordQuery,
): Promise<Start> {
  const at = ({ direction, offsets }: Cursor): Start => ({
    direction,
    positions: offsets.map((offset) => ({ ...LOG_BEGINNING, offset })),
  });
  if (from === "newest") return at({ direction: "older", offsets: partitions.map(() => null) });
  if (from === "oldest") return at({ direction: "newer", offsets: [] });
  if ("cursor" in from) return at(decodeCursor(from.cursor));
  if ("tail" in from)
    return { direction: "newer", ...(await validateTail(source, partitions, from.tail)) };
  if ("offset" in from)
    return at({ direction: "newer", offsets: partitions.map(() => from.offset) });
  const found = await source.offsets({ timestamp: BigInt(from.timestampMs) });
  const indexes = partitions.map(({ partition }) => partition);
  const offsets = indexes.map((index) => found.get(index) ?? -1).map((n) => (n < 0 ? null : n));
  const unresolved = new Set(indexes.filter((index) => !found.has(index)));
  return { unresolved, ...at({ direction: "newer", offsets }) };
}

async function readBounds(
  source: TopicSource,
  isolation: RecordQuery["isolation"],
): Promise<(partition: number) => Bounds | undefined> {
  const [starts, stables, committedEnds] = await Promise.all([
    source.offsets(LOG_START),
    source.offsets(LAST_STABLE),
    isolation === "read_committed" ? null : source.offsets(HIGH_WATERMARK),
  ]);
  return (partition) => {
    const [start, stable, end] = [starts, stables, committedEnds ?? stables].map((offsets) =>
      offsets.get(partition),
    );
    if (start === undefined || stable === undefined || end === undefined) return undefined;
    // The three come from different requests, between which the log may have changed.
    const endOffset = Math.max(start, end);
    return { logStartOffset: start, lastStableOffset: clamp(stable, start, endOffset), endOffset };
  };
}

function selectorOf({ filter, isolation }: RecordQuery): (record: DecodedRecord) => boolean {
  const matches = matcherOf(filter);
  if (isolation !== "read_committed") return matches;
  return (record) => (record.transaction ?? "committed") === "committed" && matches(record);
}

function cursorsOf(
  lanes: readonly Lane[],
  direction: Cursor["direction"],
  topicId: string,
  pendingOffsets: ReadonlyMap<number, number>,
): Pick<RecordPage, "older" | "newer" | "hasNewer" | "tail" | "startOffsets"> {
  const starts = lanes.map(({ startOffset }) => startOffset);
  const stops = lanes.map(({ startOffset, scan }) => scan?.offset ?? startOffset);
  const [lows, highs] = direction === "newer" ? [starts, stops] : [stops, starts];
  const hasOlder = lanes.some(({ bounds }, index) => lows[index] !== (bounds?.logStartOffset ?? 0));
  const positions = lanes.map(({ partition, scan, newest, pendingOffset }, index) => ({
    offset: highs[index] ?? null,
    newest: scan?.newest
      ? { offset: scan.newest.offset, leaderEpoch: scan.newest.leaderEpoch }
      : newest,
    pendingOffset: pendingOffset ?? pendingOffsets.get(partition) ?? null,
  }));
  return {
    tail: { topicId, positions: encodePositions(positions) },
    startOffsets: Object.fromEntries(lanes.map((lane) => [lane.partition, lane.startOffset])),
    older: hasOlder ? encodeCursor({ direction: "older", offsets: lows }) : null,
    newer: encodeCursor({ direction: "newer", offsets: highs }),
    hasNewer: lanes.some(({ bounds }, index) => bounds && highs[index] !== bounds.endOffset),
  };
}

function clamp(value: number, min: number, max: number): number {
  return Math.max(min, Math.min(value, max));
}

function sentence(text: string): string {
  return text.endsWith(".") ? text : `${text}.`;
}
