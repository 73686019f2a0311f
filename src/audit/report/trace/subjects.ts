import type { TalliedFinding, Tally } from "../../checks/findings/findings.ts";
import type { Evidence } from "../../checks/evidence/evidence.ts";
import type { Arrivals } from "../../checks/evidence/arrivals.ts";
import type { IdentifiedBatch } from "../../checks/evidence/identity.ts";
import {
  emptyIdHistory,
  fillIdHistories,
  type IdentifiedAttempt,
  type IdHistory,
} from "../../checks/evidence/id-histories.ts";
import type { LogIndex } from "../../checks/evidence/log-index.ts";
import { readSends, type Send } from "../../checks/evidence/sends.ts";

/** The record whose trace stands for a finding. */
export interface Subject {
  readonly finding: TalliedFinding;
  readonly tally: Tally;
  /** The finding's first offset, if it has one. */
  readonly offset: number | undefined;
  /** Its accepted id, if it has one. */
  id: string | undefined;
  key: string | null;
  /** The attempt that the finding is about. A finding with ids needs none. */
  attempt: IdentifiedAttempt | undefined;
  history: IdHistory;
}

/** Chooses a record of each finding, and follows it through the ledger in at most two passes. */
export function findSubjects(
  evidence: Evidence,
  findings: readonly TalliedFinding[],
  arrivals: Arrivals | null,
): Subject[] {
  const subjects = findings.map((finding): Subject => ({
    finding,
    tally: finding.tally,
    offset: finding.offsets[0]?.first,
    id:
      arrivals?.deliveries.ids[finding.tally.incident.explanation.proof?.input ?? -1] ??
      finding.sampleIds?.[0],
    key: null,
    attempt: undefined,
    history: emptyIdHistory(),
  }));
  const unidentified = subjects.filter(
    ({ id, tally }) => id === undefined && tally.incident.log !== null,
  );
  if (unidentified.length > 0) {
    readSends(evidence.source, (send, records) => {
      const log = evidence.logs.of(send);
      if (log === undefined) return;
      for (const subject of unidentified) {
        const index =
          subject.tally.incident.log === log ? indexIn(evidence, subject, log, send, records) : -1;
        const identity = records.identities[index];
        if (identity === undefined) continue;
        subject.attempt = {
          send,
          index,
          identity,
          isMissing: evidence.isMissing(send, index, identity),
        };
        subject.key = records.keyAt(index);
        subject.id = arrivals?.deliveries.ids[arrivals.idsIn(send.topic, records, index)[0] ?? -1];
      }
    });
  }
  const byId = new Map<number, IdHistory>();
  const byIdentity = new Map<number, IdHistory>();
  for (const subject of subjects) {
    const { id, attempt } = subject;
    const index = id === undefined ? undefined : arrivals?.matcher.indexOf(id);
    if (index !== undefined) subject.history = byId.getOrInsertComputed(index, emptyIdHistory);
    else if (attempt !== undefined)
      subject.history = byIdentity.getOrInsertComputed(attempt.identity, emptyIdHistory);
  }
  if (byId.size + byIdentity.size > 0) fillIdHistories(evidence, arrivals, byId, byIdentity);
  for (const subject of unidentified) subject.history = ownHistoryOf(subject);
  return subjects;
}

/** Returns the index of the subject's record in a send to its partition, or -1. */
function indexIn(
  evidence: Evidence,
  { tally, offset, attempt }: Subject,
  log: LogIndex,
  send: Send,
  records: IdentifiedBatch,
): number {
  if (offset === undefined)
    return attempt === undefined ? indexOfUnstored(tally, send, records) : -1;
  const storedIdentity = log.identityAt(offset);
  if (send.baseOffset < 0) {
    return tally.isStored && attempt === undefined
      ? records.identities.indexOf(storedIdentity)
      : -1;
  }
  const index = offset - send.baseOffset;
  const identity = records.identities[index];
  if (identity === undefined) return -1;
  if (tally.isStored) return identity === storedIdentity ? index : -1;
  return send.arrivalMs <= tally.endMs && evidence.isMissing(send, index, identity) ? index : -1;
}

/** A record that never had an offset is known by the time of its send, and by its key. */
function indexOfUnstored(tally: Tally, send: Send, records: IdentifiedBatch): number {
  if (send.arrivalMs !== tally.startMs) return -1;
  const keys = new Set(tally.missingKeys.map(({ key }): string | null => key));
  return Math.max(
    0,
    records.identities.findIndex((_, index) => keys.has(records.keyAt(index))),
  );
}

/** Leaves out the other records with an equal payload, and adds a stored record that no request shows. */
function ownHistoryOf({ tally, offset, id, attempt, history }: Subject): IdHistory {
  const { log } = tally.incident;
  const copies = tally.isStored && log !== null && offset !== undefined ? [{ log, offset }] : [];
  if (attempt === undefined) return { ...history, copies };
  const acknowledged = history.attempts.filter(({ send }) => send.outcome === "acknowledged");
  const isRepeated =
    id === undefined &&
    history.omittedCount > 0 &&
    acknowledged.length > history.attempts.length / 2;
  return isRepeated ? { attempts: [attempt], omittedCount: 0, copies } : history;
}
