import type { RecordedFault } from "../../../timeline/source.ts";
import type { WrongOutput } from "../inputs/aggregate.ts";
import type { Call } from "../processes/calls.ts";
import type { Exit } from "../evidence/activity.ts";
import type { Copy } from "../evidence/histories.ts";
import type { LastSeen } from "../results/non-delivery.ts";
import type { IrregularInput } from "../inputs/irregular-inputs.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { countOffsets, OffsetSet } from "../evidence/offset-set.ts";
import { toFaultEvent } from "../evidence/timeline.ts";
import type { Cause, Fix } from "../results/cause.ts";
import {
  type FaultEvent,
  FINDING_KINDS,
  type FindingKind,
  type OffsetRange,
  SEVERITIES,
  type Severity,
} from "../results/types.ts";
import type { FindingSignature } from "../../../timeline/known-entry.ts";

/** Records of one partition and one client that suffered the same harm for the same reason. */
export interface CodedFinding {
  readonly kind: FindingKind;
  readonly severity: Severity;
  /** Null, like `partition`, for a stall and for records that were in no partition or went to another kind of sink. */
  readonly topic: string | null;
  readonly partition: number | null;
  /** The number of records. It is always 0 for `wrong-output`, may be 0 for `stalled`, and is positive otherwise. */
  readonly count: number;
  /** Their offsets, in ascending order. Empty for records that never had one. */
  readonly offsets: readonly OffsetRange[];
  /** The producer or consumer, or null if it is not certain. */
  readonly clientId: string | null;
  /** The consumer group, if the finding is about one. */
  readonly group: string | null;
  /** The keys of the first few records, as UTF-8 text. A client chose them: escape them for display. */
  readonly sampleKeys: readonly string[];
  /** When the first and the last record were sent, fetched or committed, in ms since the epoch. */
  readonly startMs: number;
  readonly endMs: number;
  /** The injected fault that caused it, or null if none did. */
  readonly fault: FaultEvent | null;
  readonly cause: Cause;
  readonly fix: Fix;
  /** The first few accepted ids, for a finding that was made end to end. */
  readonly sampleIds?: readonly string[] | undefined;
  /** For `missing`, the furthest point that the records reached. */
  readonly lastSeen?: LastSeen | undefined;
  /** For `missing`, set if the inputs were not accepted, but have reached another sink. */
  readonly isUnaccepted?: boolean | undefined;
  /** For `missing`, the kind of another finding that counts these records too, such as `lost`. */
  readonly sameRecordsAs?: FindingKind | undefined;
  /** For an error of a run, the names of the steps after which it has occurred. */
  readonly steps?: readonly string[] | undefined;
  /** For an error of a run, what the option `known` must allow: one signature for each sink and kind of fault. */
  readonly signatures?: readonly FindingSignature[] | undefined;
  /** For a known finding, the reason in its entry. */
  readonly knownReason?: string | undefined;
}

/** Why something happened to a record, and what prevents it. */
export interface Explanation {
  readonly fault: RecordedFault | null;
  readonly cause: Cause;
  readonly fix: Fix;
  /** The input that the report's trace follows as an example, and the events in that trace that show the cause. */
  readonly proof?: { readonly input: number; readonly clues: readonly Clue[] };
}

/** An event that supports a cause, and that the trace must show. A bare `timeMs` refers to one of the record's own requests. */
export type Clue =
  | { readonly timeMs: number; readonly afterGap?: Copy }
  | { readonly call: Call }
  | { readonly otherCall: Call }
  | { readonly exit: Exit }
  | { readonly rebalanceMs: number }
  | { readonly neighbour: IrregularInput };

/** A record that a leader had, and that the final log lacks. */
export interface Loss {
  readonly log: LogIndex;
  readonly offset: number;
  /** The leader that acknowledged or delivered the record, and when it did. */
  readonly nodeId: number;
  readonly timeMs: number;
  /** The producer's `acks`. A delivered record was on all in-sync replicas, as with -1. */
  readonly acks: number;
  /** The producer, if the record is known by its acknowledgement. */
  readonly clientId?: string;
}

/** The harm that a check has found for a record, and its cause. The records with equal incidents form one finding. */
export interface Incident extends Pick<
  CodedFinding,
  "lastSeen" | "isUnaccepted" | "sameRecordsAs"
> {
  readonly kind: FindingKind;
  /** The severity unless an option makes it an error. */
  readonly severity: "error" | "warning";
  /** Whether it follows from a run's events, and not from the ledger alone. */
  readonly isEndToEnd?: boolean;
  /** The sink that it is about, if it is about one. */
  readonly sink?: string;
  readonly log: LogIndex | null;
  readonly clientId: string | null;
  readonly group: string | null;
  readonly explanation: Explanation;
  /** For `missing`, the sinks that lack the records. */
  readonly missingFrom?: readonly string[];
  /** For `missing`, whether one of those sinks has some of the outputs that each input must have there. */
  readonly isPartial?: boolean;
  /** For `missing`, a topic that has the records but is no sink and has no consumer, such as an undeclared dead letter topic. */
  readonly unnamedTopic?: string | undefined;
  /** For `lost`, the producer's `acks`. */
  readonly acks?: number;
  /** For `wrong-output`, the results of the option `check`. */
  readonly wrongOutput?: WrongOutput;
}

/** A finding, and the records from which it was made. A report traces one of them. */
export interface TalliedFinding extends CodedFinding {
  readonly tally: Tally;
  /** For `missing`, whether later input had overtaken some of the records before the finding's step began. */
  readonly mayPrecedeStep?: boolean;
}

const SAMPLE_KEYS = 5;
/** The kinds of finding that are reported even with a count of 0. */
const UNCOUNTED: ReadonlySet<FindingKind> = new Set(["stalled", "wrong-output"] as const);

/** A finding in the making: it collects the number, offsets and times of the records that share an incident. */
export class Tally {
  readonly incident: Incident;
  readonly sampleKeyCount: number;
  offsets = new OffsetSet();
  /**
   * The offsets that `Findings.finish` removes from this tally: a finding about the sinks counts those records instead, or
   * a later check has found them harmless.
   */
  readonly replaced = new OffsetSet();
  /** The ids of the first few inputs, which become the finding's `sampleIds`. */
  readonly ids: string[] = [];
  /** The first keys of records that the final log does not have. */
  readonly missingKeys: { readonly offset: number | null; readonly key: string }[] = [];
  /** Whether the final log has the records, so that their keys can be read from it. */
  isStored = false;
  /** If no fault explains the records, the time of each. They may be from several steps. */
  readonly timesMs: number[] = [];
  count = 0;
  startMs = Infinity;
  endMs = -Infinity;

  constructor(incident: Incident, sampleKeyCount: number) {
    this.incident = incident;
    this.sampleKeyCount = sampleKeyCount;
  }

  /** Counts records by their offsets. `Findings.finish` reads their sample keys from the final log, which must have them. */
  addStored(ranges: readonly OffsetRange[], startMs: number, endMs = startMs): void {
    this.isStored = true;
    this.addRanges(ranges, startMs, endMs);
  }

  /**
   * Counts one record or, for `overloaded`, one exit or eviction. `offset` and `key` are null if it has none, or if they
   * are not known.
   */
  addOne(offset: number | null, key: string | null, timeMs: number): void {
    if (offset === null) this.count += 1;
    this.addRanges(offset === null ? [] : [{ first: offset, last: offset }], timeMs, timeMs);
    if (key !== null) this.addKey(offset, key);
  }

  /** Counts one record of an input, and keeps the input's id if it is among the first few. */
  addId(id: string | undefined, offset: number | null, timeMs: number): void {
    this.addOne(offset, null, timeMs);
    const isWanted = id !== undefined && this.ids.length < this.sampleKeyCount;
    if (isWanted && !this.ids.includes(id)) this.ids.push(id);
  }

  /** Adds records of which only the number is known. */
  addCount(count: number): void {
    this.count += count;
  }

  /** Sets the count to zero, so that the tally does not become a finding. */
  discard(): void {
    this.count = 0;
  }

  /** Removes the offsets in `replaced`, and counts the rest again. */
  removeReplaced(): void {
    if (this.replaced.size() === 0) return;
    const kept = this.offsets.ranges().flatMap((range) => this.replaced.missingFrom(range));
    this.offsets = new OffsetSet();
    this.offsets.addAll(kept);
    this.count = countOffsets(kept);
  }

  addKey(offset: number | null, key: string): void {
    if (this.missingKeys.length < this.sampleKeyCount) this.missingKeys.push({ offset, key });
  }

  addRanges(ranges: readonly OffsetRange[], startMs: number, endMs: number): void {
    this.offsets.addAll(ranges);
    this.count += countOffsets(ranges);
    this.startMs = Math.min(this.startMs, startMs);
    this.endMs = Math.max(this.endMs, endMs);
    if (this.incident.explanation.fault === null) this.timesMs.push(endMs);
  }
}

/** Groups incidents into findings. */
export class Findings {
  /** For each input of a run that is missing, lost or stalled, the one tally that counts it. */
  readonly byInput = new Map<number, Tally>();
  readonly #tallies = new Map<LogIndex | null, Map<string, Tally>>();
  /** The tallies that follow from the brokers' ledger alone, by partition. */
  readonly #atBrokers = new Map<LogIndex | null, Tally[]>();
  /** The most recent tally. Neighboring records mostly share theirs, which saves building its key. */
  #last: { readonly parts: readonly unknown[]; readonly tally: Tally } | undefined;
  readonly #sampleKeyCount: number;

  constructor(sampleKeyCount = SAMPLE_KEYS) {
    this.#sampleKeyCount = sampleKeyCount;
  }

  /** Returns the tally to which the records of an incident are added. */
  tally(incident: Incident): Tally {
    const { kind, severity, log, clientId, group, explanation } = incident;
    const { fault, cause } = explanation;
    const { isEndToEnd, sink, lastSeen, sameRecordsAs } = incident;
    const parts = [
      kind,
      severity,
      clientId,
      group,
      fault?.kind,
      fault?.startMs ?? exitMsOf(incident),
      JSON.stringify(cause),
      isEndToEnd,
      sink,
      lastSeen,
      sameRecordsAs,
      incident.missingFrom?.join(),
      incident.isPartial,
      incident.isUnaccepted,
      incident.unnamedTopic,
    ];
    const last = this.#last;
    if (
      last?.tally.incident.log === log &&
      parts.every((part, index) => part === last.parts[index])
    )
      return last.tally;
    const tallies = this.#tallies.getOrInsertComputed(log, () => new Map<string, Tally>());
    const tally = tallies.getOrInsertComputed(JSON.stringify(parts), () => {
      const created = new Tally(incident, this.#sampleKeyCount);
      if (isEndToEnd !== true) this.#atBrokers.getOrInsertComputed(log, () => []).push(created);
      return created;
    });
    this.#last = { parts, tally };
    return tally;
  }

  /** Returns the tallies of a kind that follow from the ledger alone. */
  talliesOf(log: LogIndex | null, kind: FindingKind): Tally[] {
    return (this.#atBrokers.get(log) ?? []).filter(({ incident }) => incident.kind === kind);
  }

  /** Returns the tally among `talliesOf(log, kind)` that counts the record at `offset`. */
  tallyAt(log: LogIndex, kind: FindingKind, offset: number): Tally | undefined {
    const range = { first: offset, last: offset };
    return this.talliesOf(log, kind).find(({ offsets }) => offsets.within(range).length > 0);
  }

  /** Drops the findings of a kind that follow from the ledger alone. */
  discard(kind: FindingKind): void {
    for (const log of this.#atBrokers.keys()) {
      for (const tally of this.talliesOf(log, kind)) tally.discard();
    }
  }

  /** Removes the replaced records, and returns the tallies that become findings. */
  #settle(): Tally[] {
    const tallies = [...this.#tallies.values()].flatMap((byKey) => [...byKey.values()]);
    for (const tally of tallies) tally.removeReplaced();
    return tallies.filter(({ count, incident }) => count > 0 || UNCOUNTED.has(incident.kind));
  }

  /** Returns the findings: errors first, then by kind, then oldest first. Call it after the last check. */
  finish(severityOf: (tally: Tally) => Incident["severity"]): TalliedFinding[] {
    const byLog = Map.groupBy(this.#settle(), ({ incident }) => incident.log);
    const findings = [...byLog].flatMap(([log, tallies]) => {
      const wanted = tallies.flatMap((tally) => (tally.isStored ? sampleOffsets(tally) : []));
      const keys =
        log === null || wanted.length === 0 ? new Map<number, null>() : log.readKeys(wanted);
      return tallies.map((tally) => toFinding(tally, keys, severityOf(tally)));
    });
    return findings.sort(compareFindings);
  }
}

/** Returns the time of the process exit that caused an incident, if one did. */
export function exitMsOf({ explanation }: Incident): number | undefined {
  return explanation.proof?.clues.find((clue) => "exit" in clue)?.exit.timeMs;
}

type Sortable = Pick<CodedFinding, "severity" | "kind" | "startMs" | "partition">;

/** Orders findings as a report lists them: errors first, then by kind, time and partition. */
export function compareFindings(a: Sortable, b: Sortable): number {
  return (
    SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity) ||
    FINDING_KINDS.indexOf(a.kind) - FINDING_KINDS.indexOf(b.kind) ||
    a.startMs - b.startMs ||
    (a.partition ?? 0) - (b.partition ?? 0)
  );
}

function toFinding(
  tally: Tally,
  storedKeys: ReadonlyMap<number, string | null>,
  severity: Incident["severity"],
): TalliedFinding {
  const { kind, log, clientId, group, explanation } = tally.incident;
  const { lastSeen, sameRecordsAs } = tally.incident;
  const keys = tally.isStored
    ? sampleOffsets(tally).flatMap((offset) => storedKeys.get(offset) ?? [])
    : tally.missingKeys.map(({ key }) => key);
  return {
    kind,
    severity,
    topic: log?.topic ?? null,
    partition: log?.partition ?? null,
    count: tally.count,
    offsets: tally.offsets.ranges(),
    clientId,
    group,
    sampleKeys: [...new Set(keys)],
    startMs: tally.startMs,
    endMs: tally.endMs,
    fault: explanation.fault === null ? null : toFaultEvent(explanation.fault),
    cause: explanation.cause,
    fix: explanation.fix,
    tally,
    ...(tally.ids.length > 0 && { sampleIds: tally.ids }),
    ...(lastSeen !== undefined && { lastSeen }),
    ...(tally.incident.isUnaccepted === true && { isUnaccepted: true }),
    ...(sameRecordsAs !== undefined && { sameRecordsAs }),
  };
}

function sampleOffsets({ offsets, sampleKeyCount }: Tally): number[] {
  const sample: number[] = [];
  for (const { first, last } of offsets.ranges().slice(0, sampleKeyCount)) {
    for (let offset = first; offset <= last && sample.length < sampleKeyCount; offset += 1) {
      sample.push(offset);
    }
  }
  return sample;
}
