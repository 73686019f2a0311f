import type { LedgerFault } from "../source/source.ts";
import { getOrCreate } from "../evidence/collections.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { countOffsets, OffsetSet } from "../evidence/offset-set.ts";
import { toFaultEvent } from "../evidence/timeline.ts";
import {
  type Advice,
  type Finding,
  FINDING_KINDS,
  type FindingKind,
  type OffsetRange,
} from "../api/types.ts";

/** Why something happened to a record, and what prevents it. */
export interface Explanation {
  readonly fault: LedgerFault | null;
  readonly cause: string;
  readonly fix: Advice;
}

/** Something that happened to records. Incidents that differ only in their records form one finding. */
export interface Incident {
  readonly kind: FindingKind;
  /** The severity unless `failOn` names the kind. */
  readonly severity: Finding["severity"];
  readonly log: LogIndex;
  readonly clientId: string | null;
  readonly group: string | null;
  readonly explanation: Explanation;
  /** Returns the finding's message, given its number of records and a name such as "orders-0". */
  readonly describe: (count: number, partition: string) => string;
}

const SAMPLE_KEYS = 5;

/** The records of one finding. */
export class Tally {
  readonly incident: Incident;
  readonly sampleKeyCount: number;
  readonly offsets = new OffsetSet();
  /** The first keys of records that the final log does not have. */
  readonly missingKeys: { readonly offset: number | null; readonly key: string }[] = [];
  /** Whether the final log has the records, so that their keys can be read from it. */
  isStored = false;
  count = 0;
  startMs = Infinity;
  endMs = -Infinity;

  constructor(incident: Incident, sampleKeyCount: number) {
    this.incident = incident;
    this.sampleKeyCount = sampleKeyCount;
  }

  /** Adds records that the final log has. */
  addStored(ranges: readonly OffsetRange[], startMs: number, endMs = startMs): void {
    this.isStored = true;
    this.addRanges(ranges, startMs, endMs);
  }

  /** Adds a record that the final log lacks. Its offset is null if it never had one. */
  addMissing(offset: number | null, key: string | null, timeMs: number): void {
    if (offset === null) this.count += 1;
    this.addRanges(offset === null ? [] : [{ first: offset, last: offset }], timeMs, timeMs);
    if (key !== null) this.addKey(offset, key);
  }

  addKey(offset: number | null, key: string): void {
    if (this.missingKeys.length < this.sampleKeyCount) this.missingKeys.push({ offset, key });
  }

  addRanges(ranges: readonly OffsetRange[], startMs: number, endMs: number): void {
    this.offsets.addAll(ranges);
    this.count += countOffsets(ranges);
    this.startMs = Math.min(this.startMs, startMs);
    this.endMs = Math.max(this.endMs, endMs);
  }
}

/** Groups incidents into findings. */
export class Findings {
  readonly #tallies = new Map<LogIndex, Map<string, Tally>>();
  readonly #sampleKeyCount: number;

  constructor(sampleKeyCount = SAMPLE_KEYS) {
    this.#sampleKeyCount = sampleKeyCount;
  }

  /** Returns the tally to which the records of an incident are added. */
  tally(incident: Incident): Tally {
    const { kind, severity, log, clientId, group, explanation } = incident;
    const { fault, cause } = explanation;
    const key = JSON.stringify([
      kind,
      severity,
      clientId,
      group,
      fault?.kind,
      fault?.startMs,
      cause,
    ]);
    const tallies = getOrCreate(this.#tallies, log, () => new Map<string, Tally>());
    return getOrCreate(tallies, key, () => new Tally(incident, this.#sampleKeyCount));
  }

  talliesOf(log: LogIndex, kind: FindingKind): Tally[] {
    return [...(this.#tallies.get(log)?.values() ?? [])].filter(
      ({ incident }) => incident.kind === kind,
    );
  }

  /** Returns the findings: errors first, then by kind, then oldest first. */
  finish(failOn: readonly FindingKind[]): Finding[] {
    const findings = [...this.#tallies].flatMap(([log, byKey]) => {
      const tallies = [...byKey.values()].filter(({ count }) => count > 0);
      const wanted = tallies.filter(({ isStored }) => isStored).flatMap(sampleOffsets);
      const keys = wanted.length === 0 ? new Map<number, null>() : log.readKeys(wanted);
      return tallies.map((tally) => toFinding(tally, keys, failOn));
    });
    return findings.sort(
      (a, b) =>
        Number(b.severity === "error") - Number(a.severity === "error") ||
        FINDING_KINDS.indexOf(a.kind) - FINDING_KINDS.indexOf(b.kind) ||
        a.startMs - b.startMs ||
        a.partition - b.partition,
    );
  }
}

function toFinding(
  tally: Tally,
  storedKeys: ReadonlyMap<number, string | null>,
  failOn: readonly FindingKind[],
): Finding {
  const { kind, severity, log, clientId, group, explanation, describe } = tally.incident;
  const keys = tally.isStored
    ? sampleOffsets(tally).flatMap((offset) => storedKeys.get(offset) ?? [])
    : tally.missingKeys.map(({ key }) => key);
  return {
    kind,
    severity: failOn.includes(kind) ? "error" : severity,
    message: describe(tally.count, `${log.topic}-${log.partition}`),
    topic: log.topic,
    partition: log.partition,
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
