// What really happened in a run, from the application's own inputs and outputs, and its groups' offsets. Of the run, it knows
// only when its phases and its last wait began, and when faults were in force.
import * as z from "zod";

/** An application has stalled if it has made no progress for this long when the run stops it. */
const STALL_MS = 25_000;
/**
 * A pause that has ended was a stall if it lasted this long without a fault. A correct circuit breaker stays open for
 * 60 s after an outage, a run intervenes after 90 s, and a sample of a store may be 5 s late.
 */
const CURED_STALL_MS = 75_000;
/** The magic byte and the schema id of Confluent's wire format. */
const AVRO_HEADER_BYTES = 5;

const store = z.string().regex(/^(topic|file|exec|stdout):/);

/** A source of the truth: `topic:NAME`, `file:PATH`, `exec:COMMAND` or `stdout:REGEX`. */
export const truthSources = z.strictObject({
  /** Has the ids that must arrive. Those on stdout are the application's own, and all others the feed's. */
  inputs: store,
  /** An id must arrive in one of these. */
  outputs: z.array(store).min(1),
  /** `avro`: each value is a record with one long. `count`: the last output counts the inputs. `latest`: each output is `KEY|ID`, and only a key's last input is due. */
  form: z.enum(["avro", "count", "latest"]).optional(),
  /** Matches what the application writes only when it cannot pass an invalid record. */
  blocked: z.string().optional(),
  /** Set if a variant has auto.offset.reset=latest, and so skips the input from before its start. All others must read it. */
  mayStartAtEnd: z.boolean().optional(),
  /** Why the report's counts may differ from the truth's. */
  countsDiffer: z.string().optional(),
});
export type TruthSources = z.infer<typeof truthSources>;

export const HARMS = [
  "missing",
  "duplicated",
  "aborted",
  "reordered",
  "stalled",
  "blocked",
] as const;
export type Harm = (typeof HARMS)[number];

/** The counts of the accepted ids, by their result. Each of them is in one of the five counts that follow `accepted`. */
export interface Truth {
  readonly accepted: number;
  readonly arrived: number;
  /** The absent ids that no group has committed past, and that were fed during the last wait or wait for an invalid record. */
  readonly pending: number;
  /** The other absent ids that were fed during the last wait, unless a later id of their partition has arrived. */
  readonly unchecked: number;
  /** The ids that a consumer with auto.offset.reset=latest has skipped at its first start. */
  readonly beforeStart: number;
  /** All other absent ids, whether they are lost or wait in a stalled application. */
  readonly missing: number;
  /** The arrivals beyond the first of each id. */
  readonly duplicated: number;
  /** The ids in a sink that no committed record of the feed's topic has. Absent if there are none. */
  readonly aborted?: number;
  /** The ids that arrived in a partition after a later id of the same process or input partition. */
  readonly reordered: number;
  /** The time from the last progress to the end of the run. */
  readonly idleMs: number;
  /** Whether it has stalled at the end, or earlier until a restart or later input cured that. A wait at an invalid record is no stall. */
  readonly isStalled: boolean;
  /** Set if the application has stopped at an invalid record. */
  readonly isBlocked?: true;
}

/** A committed record, with one character per byte. A line counts as a record without a key in partition 0. */
export interface StoredRecord {
  readonly partition: number;
  /** Absent for a line. */
  readonly offset?: number;
  /** In ms since the epoch. For a line of a file or a query, when it was first seen. */
  readonly timeMs: number;
  readonly key: string | null;
  readonly value: string | null;
}

/** The content of the stores at the end of a run. */
export interface Observed {
  readonly inputs: readonly StoredRecord[];
  readonly outputs: readonly (readonly StoredRecord[])[];
  /** For each group that has committed an offset of the input topic, its offsets by partition. */
  readonly commits: readonly Readonly<Record<number, number>>[];
  /** For each share group that has a start offset in the input topic, its progress by partition. */
  readonly shareGroups: readonly Readonly<Record<number, ShareProgress>>[];
  /** When the run turned to its first step, in ms since the epoch. */
  readonly firstStepMs: number;
  /** When the run began its last wait, or up to half a second earlier. */
  readonly lastWaitMs: number;
  /** When the run began to stop the application. */
  readonly endMs: number;
  /** The faults of the run, oldest first. */
  readonly faults: readonly Obstacle[];
}

/** The progress of a share group in one partition, from DescribeShareGroupOffsets. */
interface ShareProgress {
  /** The group has finished each record below this offset: it was accepted, rejected, or reached the delivery count limit. */
  readonly startOffset: number;
  /** The number of offsets from `startOffset` on that the group has not finished. Null if the broker does not know it. */
  readonly lag: number | null;
}

/** A time in which the application need not make progress. One without an end was still in force when the run ended. */
interface Obstacle {
  /** The kind of fault, if it is one. */
  readonly kind?: string;
  readonly startMs: number;
  readonly endMs: number | null;
}

type Absence = "pending" | "unchecked" | "beforeStart" | "missing";

/** A time in which the application had work and made no progress. */
type Pause = readonly [fromMs: number, toMs: number];

/** An id in a store. Order is defined only among the ids of one partition. */
interface StoredId extends StoredRecord {
  readonly id: string;
}

type StoredIds = ReadonlyMap<string, StoredId>;

export function hasHarm(truth: Truth, harm: Harm): boolean {
  if (harm === "blocked") return truth.isBlocked === true;
  return harm === "stalled" ? truth.isStalled : (truth[harm] ?? 0) > 0;
}

/** Compares the inputs that the application has accepted with its outputs. */
export function truthOf({ inputs, form, mayStartAtEnd }: TruthSources, observed: Observed): Truth {
  if (inputs.startsWith("stdout:")) return truthOfOwnIds(observed);
  if (form === "count") return truthOfCount(observed);
  if (form === "latest") return truthOfLatest(observed);
  return truthOfFeed(form === "avro" ? decodeAvro(observed) : observed, mayStartAtEnd === true);
}

function truthOfFeed(observed: Observed, mayStartAtEnd: boolean): Truth {
  const { inputs, outputs, firstStepMs, lastWaitMs, endMs, faults } = observed;
  const accepted = firstOfEach(storedIdsIn(inputs, validIds));
  const all = outputs.map((records) => storedIdsIn(records, fedIds));
  const sinks = all.map((sink) => sink.filter(({ id }) => accepted.has(id)));
  const arrived = firstOfEach(sinks.flat());
  const committed = new Set(inputs.flatMap(({ key, value }) => fedIds(`${key} ${value}`)));
  const aborted = firstOfEach(all.flat().filter(({ id }) => !committed.has(id))).size;

  const delivered = [...accepted.values()].filter(({ id }) => arrived.has(id));
  const byPartition = Map.groupBy(delivered, ({ partition }) => partition);
  // The ids of a feed grow, and a query returns its rows in any order.
  const hasArrival = ({ partition, id }: StoredId, side: "before" | "after"): boolean =>
    byPartition.get(partition)?.some((each) => each.id < id === (side === "before")) === true;
  const absent = [...accepted.values()].filter(({ id }) => !arrived.has(id));
  const blocks = blocksOf(inputs, arrived);
  const longBlocks = blocks.filter((each) => (each.endMs ?? endMs) - each.startMs >= STALL_MS);
  const isBlockedAtEnd = longBlocks.some(
    (each) => each.endMs === null && isUnread(each.record, absent, observed),
  );
  const absenceOf = (input: StoredId): Absence => {
    const isLate = input.timeMs >= lastWaitMs;
    if (mayStartAtEnd && input.timeMs < firstStepMs && !hasArrival(input, "before"))
      return "beforeStart";
    if ((isLate || isBlockedAtEnd) && isUnread(input, absent, observed)) return "pending";
    return isLate && !hasArrival(input, "after") ? "unchecked" : "missing";
  };
  const absences = Map.groupBy(absent, absenceOf);
  const count = (absence: Absence): number => absences.get(absence)?.length ?? 0;

  const due = [...accepted.values()].filter(({ timeMs }) => timeMs < lastWaitMs);
  const awaited = firstOfEach(due);
  for (const { id } of absences.get("beforeStart") ?? []) awaited.delete(id);
  const idleMs = partitionIdleMsOf(awaited, arrived, endMs);
  // A finished wait at an invalid record is no stall, unless the application was also idle for STALL_MS before or after it.
  const wasJustBlocked = longBlocks.some(
    (each) =>
      each.endMs !== null &&
      each.startMs - (endMs - idleMs) < STALL_MS &&
      endMs - each.endMs < STALL_MS,
  );
  const obstacles = [...faults, ...blocks, ...startsOf(observed)].toSorted(
    (a, b) => a.startMs - b.startMs,
  );
  return {
    accepted: accepted.size,
    arrived: arrived.size,
    pending: count("pending"),
    unchecked: count("unchecked"),
    beforeStart: count("beforeStart"),
    missing: count("missing"),
    duplicated: countCopies(sinks),
    ...(aborted > 0 && { aborted }),
    reordered: sinks.reduce((sum, sink) => sum + countReordered(sink, accepted), 0),
    idleMs,
    isStalled:
      (idleMs >= STALL_MS && !isBlockedAtEnd && !wasJustBlocked) ||
      pausesOf(accepted, arrived).some((each) => isStall(each, obstacles)),
  };
}

/** Returns the times in which the application was starting. A restart may take as long as the first start and the baseline. */
function startsOf({ inputs, firstStepMs, faults }: Observed): Obstacle[] {
  const firstMs = inputs.reduce((min, { timeMs }) => Math.min(min, timeMs), firstStepMs);
  const restarts = faults
    .filter(({ kind }) => kind === "application-crash" || kind === "application-restart")
    .map(({ startMs, endMs }) => ({ startMs, endMs: endMs && endMs + firstStepMs - firstMs }));
  return [{ startMs: firstMs, endMs: firstStepMs }, ...restarts];
}

/**
 * Whether a group reads the record's topic, and would read the record after a restart. A share group finishes records in any
 * order, and its lag tells only how many are left. So the lag excuses that many of the `absent` inputs, the newest first.
 */
function isUnread(
  { partition, offset }: StoredRecord,
  absent: readonly StoredRecord[],
  { commits, shareGroups }: Observed,
): boolean {
  if (offset === undefined) return false;
  if (commits.some((group) => (group[partition] ?? 0) <= offset)) return true;
  return shareGroups.some((group) => {
    const { startOffset = 0, lag = null } = group[partition] ?? {};
    if (offset < startOffset) return false;
    const newer = absent.filter((each) => each.partition === partition && each.offset! > offset);
    return lag === null || newer.length < lag;
  });
}

/** Returns, for each invalid input, the time until a later input of its partition arrived. It may hold up all partitions. */
function blocksOf(inputs: readonly StoredRecord[], arrived: StoredIds) {
  return inputs.flatMap((record, index) => {
    if (validIds(record.value ?? "").length > 0) return [];
    const later = inputs.slice(index).filter(({ partition }) => partition === record.partition);
    const next = storedIdsIn(later, validIds).find(({ id }) => arrived.has(id));
    return { record, startMs: record.timeMs, endMs: arrived.get(next?.id ?? "")?.timeMs ?? null };
  });
}

/** Returns the counts of inputs that are all due, because no feed has sent them or the run waits for the last one. */
function countsOfDue(accepted: number, missing: number) {
  return {
    accepted,
    arrived: accepted - missing,
    pending: 0,
    unchecked: 0,
    beforeStart: 0,
    missing,
  };
}

function truthOfOwnIds({ inputs, outputs, endMs, faults }: Observed): Truth {
  const accepted = firstOfEach(storedIdsIn(inputs, (value) => [value]));
  const sinks = outputs.map((each) =>
    storedIdsIn(each, words).filter(({ id }) => accepted.has(id)),
  );
  const arrived = firstOfEach(sinks.flat());
  // A producer that is stopped while it retries has not accepted the record, but may have stored it twice.
  const stored = outputs.map((records) => storedIdsIn(records, (value) => [value]));
  const lastMsOf = (found: StoredIds): number =>
    [...found.values()].reduce(
      (lastMs, { timeMs }) => (timeMs <= endMs ? Math.max(lastMs, timeMs) : lastMs),
      Math.min(endMs, inputs[0]?.timeMs ?? Infinity),
    );
  // A producer always has work. It has stalled if it accepts nothing, or stores nothing of what it accepts.
  const idleMs = endMs - Math.min(lastMsOf(accepted), lastMsOf(arrived));
  const acceptedMs = Array.from(accepted.values(), ({ timeMs }) => timeMs);
  const pauses = [
    ...acceptedMs.map((timeMs, index): Pause => [acceptedMs[index - 1] ?? timeMs, timeMs]),
    ...pausesOf(accepted, arrived),
  ];
  return {
    ...countsOfDue(accepted.size, accepted.size - arrived.size),
    duplicated: Math.max(countCopies(sinks), countCopies(stored)),
    reordered: sinks.reduce((sum, sink) => sum + countReordered(sink, accepted), 0),
    idleMs,
    isStalled: idleMs >= STALL_MS || pauses.some((each) => isStall(each, faults)),
  };
}

/** An aggregate shows neither the order nor the time of its inputs. */
const AGGREGATE = { duplicated: 0, reordered: 0, idleMs: 0, isStalled: false };

function truthOfCount({ inputs, outputs }: Observed): Truth {
  const accepted = inputs.filter(({ value }) => value !== null).length;
  const excess = Number(outputs.flat().at(-1)?.value ?? 0) - accepted;
  const counts = countsOfDue(accepted, Math.max(-excess, 0));
  return { ...AGGREGATE, ...counts, duplicated: Math.max(excess, 0) };
}

/**
 * A row is stale if its key has an input with a higher id, unless that has an older timestamp. The ids of a feed grow, also
 * after a move to another partition. A row with an aborted input is never stale: its transaction may have written it after
 * higher ids, and the truth reads no aborted record.
 */
function truthOfLatest({ inputs, outputs }: Observed): Truth {
  const keyed = storedIdsIn(inputs, validIds).filter(({ key }) => key !== null);
  const committed = firstOfEach(keyed);
  const rows = new Map(
    storedIdsIn(outputs.flat(), fedIds).map(({ id, value }) => [value?.split("|")[0], id]),
  );
  const isMissing = ({ key, id, timeMs }: StoredId): boolean => {
    const storedId = rows.get(key!);
    if (storedId === undefined) return true;
    return Number(id) > Number(storedId) && timeMs >= (committed.get(storedId)?.timeMs ?? Infinity);
  };
  const countKeys = (found: StoredId[]) => new Set(found.map(({ key }) => key)).size;
  return { ...AGGREGATE, ...countsOfDue(countKeys(keyed), countKeys(keyed.filter(isMissing))) };
}

/** Replaces each value by its long. A value is invalid unless it has its topic's first header and exactly one varint. */
function decodeAvro(observed: Observed): Observed {
  const decode = (record: StoredRecord, _index: number, [first]: readonly StoredRecord[]) => {
    const value = record.value ?? "";
    const varint = [...Buffer.from(value.slice(AVRO_HEADER_BYTES), "latin1")];
    const isValid =
      value.slice(0, AVRO_HEADER_BYTES) === first?.value?.slice(0, AVRO_HEADER_BYTES) &&
      varint.findIndex((byte) => byte < 128) === varint.length - 1;
    const zigzag = varint.reduceRight((sum, byte) => sum * 128 + (byte % 128), 0);
    return { ...record, value: isValid ? String(zigzag / 2) : null };
  };
  const outputs = observed.outputs.map((records) => records.map(decode));
  return { ...observed, inputs: observed.inputs.map(decode), outputs };
}

/** Returns the longest time for which a partition has had input, none of which has arrived. The others may go on. */
function partitionIdleMsOf(accepted: StoredIds, arrived: StoredIds, endMs: number): number {
  const lastArrivalsMs = new Map<number, number>();
  const waitingSinceMs = new Map<number, number>();
  for (const { id, partition, timeMs } of accepted.values()) {
    const arrivalMs = arrived.get(id)?.timeMs ?? Infinity;
    if (arrivalMs <= endMs) {
      lastArrivalsMs.set(partition, arrivalMs);
      waitingSinceMs.delete(partition);
    } else if (!waitingSinceMs.has(partition)) {
      waitingSinceMs.set(partition, Math.max(timeMs, lastArrivalsMs.get(partition) ?? timeMs));
    }
  }
  return endMs - Math.min(endMs, ...waitingSinceMs.values());
}

/** Returns, for each input that has arrived, the time in which it waited while nothing of its partition arrived. */
function pausesOf(accepted: StoredIds, arrived: StoredIds): Pause[] {
  const inOrder = [...accepted.values()]
    .filter(({ id }) => arrived.has(id))
    .map(({ id, partition, timeMs }) => ({ partition, timeMs, arrivalMs: arrived.get(id)!.timeMs }))
    .toSorted((a, b) => a.arrivalMs - b.arrivalMs);
  return [...Map.groupBy(inOrder, ({ partition }) => partition).values()].flatMap((inputs) =>
    inputs.map(({ timeMs, arrivalMs }, index): Pause => [
      Math.max(timeMs, inputs[index - 1]?.arrivalMs ?? timeMs),
      arrivalMs,
    ]),
  );
}

/** Each obstacle gives the application its time again, because a backoff may begin at the very end of an outage. */
function isStall([fromMs, toMs]: Pause, obstacles: readonly Obstacle[]): boolean {
  let sinceMs = fromMs;
  for (const { startMs, endMs } of obstacles) {
    if (Math.min(startMs, toMs) - sinceMs >= CURED_STALL_MS) return true;
    sinceMs = Math.max(sinceMs, endMs ?? Infinity);
  }
  return toMs - sinceMs >= CURED_STALL_MS;
}

/** Only a value counts: a record with the right key may have another input's value. */
function storedIdsIn(
  records: readonly StoredRecord[],
  idsOf: (value: string) => string[],
): StoredId[] {
  return records.flatMap((record) =>
    idsOf(record.value ?? "").map((id) => Object.assign({ id }, record)),
  );
}

/** An id ends with its sequence number. The part before that names the process that has created it. */
function countReordered(sink: readonly StoredId[], accepted: StoredIds): number {
  const highest = new Map<string, number>();
  let count = 0;
  for (const { id, partition } of firstOfEach(sink).values()) {
    const [, process, sequence] = /^(.*?)(\d*)$/.exec(id)!;
    const stream = `${process} ${accepted.get(id)!.partition} ${partition}`;
    if (Number(sequence) < (highest.get(stream) ?? 0)) count++;
    else highest.set(stream, Number(sequence));
  }
  return count;
}

function countCopies(sinks: readonly (readonly StoredId[])[]): number {
  return sinks.reduce((sum, sink) => sum + sink.length - firstOfEach(sink).size, 0);
}

function firstOfEach(found: readonly StoredId[]): Map<string, StoredId> {
  const first = new Map<string, StoredId>();
  for (const each of found) if (!first.has(each.id)) first.set(each.id, each);
  return first;
}

/** The ids of a feed are numbers of 14 digits. */
function fedIds(text: string): string[] {
  return [...new Set(text.match(/(?<!\d)\d{14}(?!\d)/g))];
}

/** The ids in a fed value, or none if it is truncated. */
function validIds(value: string): string[] {
  return value.startsWith("{") && !value.trimEnd().endsWith("}") ? [] : fedIds(value);
}

/** The words of a text. An application's own ids consist of letters, digits, `_` and `-`. */
function words(text: string): string[] {
  return [...new Set(text.match(/[\w-]+/g))];
}
