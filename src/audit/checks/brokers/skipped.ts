import type { FaultKind } from "../../../faults/model/faults.ts";
import {
  type Pass,
  passOf,
  firstPositionOf,
  type GroupProgress,
  vanishedWithin,
} from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Consumption } from "../evidence/last-hops.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import type { GroupCommits } from "../findings/check.ts";
import type { Explanation, Findings } from "../findings/findings.ts";
import { clientFix, consumerOf, generalFix } from "../findings/fix.ts";
import { explainLoss } from "./loss-cause.ts";
import type { OffsetRange } from "../results/types.ts";

/** The faults after which a consumer looks up its position again. */
const REPOSITIONING_FAULTS: readonly FaultKind[] = [
  "application-crash",
  "application-restart",
  "application-freeze",
  "rebalance",
  "expire-member",
  "expire-transaction",
  "move-coordinator",
  "kill",
  "power-off",
];

const SOUGHT_PAST: Explanation = { fault: null, cause: { code: "sought-past" }, fix: generalFix() };

/** Reports the records that a group has committed past although none of its members fetched them. */
export function findSkipped(
  evidence: Evidence,
  { progress, passed }: GroupCommits,
  findings: Findings,
): void {
  // If the ledger is incomplete, it may lack the fetch of a record that seems skipped, so report nothing.
  if (evidence.source.hasMissingEvents) return;
  const { log, group, fetched, clientId } = progress;
  // Records that are older than this cluster may have been consumed before it started.
  const firstAcknowledged = evidence.firstAcknowledgedOffsets.get(log) ?? Infinity;
  const first = Math.max(firstAcknowledged, log.retainedFrom());
  const start = firstDueOffsetOf(evidence, progress);
  const spans = [
    { severity: "warning", first, last: start - 1 },
    { severity: "error", first: Math.max(first, start), last: Infinity },
  ] as const;
  for (const span of spans) {
    for (const gap of passed.within(span).flatMap((range) => fetched.missingFrom(range))) {
      const skipped = log.readableAborts
        .missingFrom(gap)
        .flatMap((range) => log.select("committed", range));
      const commit = skipped[0] === undefined ? undefined : passOf(progress, skipped[0].first);
      if (commit === undefined) continue;
      const tally = findings.tally({
        kind: "skipped",
        severity: span.severity,
        log,
        clientId,
        group,
        explanation: explain(evidence, progress, gap, skipped, commit),
      });
      tally.addStored(skipped, commit.timeMs);
    }
  }
}

/** Returns the offset from which on the group had to read. A new group may leave out the records below it. */
function firstDueOffsetOf(evidence: Evidence, progress: GroupProgress): number {
  const { log, joinedMs } = progress;
  if (wasAddedAfter(evidence, log, joinedMs)) return 0;
  // Only a sink can show that the records between a group and its successor were not needed.
  const predecessor = evidence.consumers.predecessorOf(log, joinedMs);
  const isDue = predecessor !== undefined && evidence.activity.lacksSink;
  return Math.min(firstPositionOf(progress), isDue ? predecessor.fetched : Infinity);
}

/** Explains why a group without a commit began after `offset`, if its partition is new or the group has replaced another. */
export function explainFirstStart(
  evidence: Evidence,
  { log, offset }: Pick<Consumption, "log" | "offset">,
  { joinedMs, clientId }: Pick<GroupProgress, "joinedMs" | "clientId">,
): Explanation | undefined {
  const { cluster, consumers } = evidence;
  if (wasAddedAfter(evidence, log, joinedMs)) {
    const addedMs = cluster.statesOf(log)[0]?.timeMs ?? Infinity;
    const addedPartition = `${log.topic}-${log.partition}`;
    return {
      fault: cluster.lastFault(["add-partitions"], joinedMs, addedMs),
      cause: { code: "reset-to-end", hadCommitted: false, addedPartition },
      fix: clientFix(evidence, clientId, ["earliest"]),
    };
  }
  if (offset < (consumers.predecessorOf(log, joinedMs)?.committed ?? Infinity)) return undefined;
  const fault = cluster.lastFault(REPOSITIONING_FAULTS, 0, joinedMs);
  return { fault, cause: { code: "new-group" }, fix: generalFix("stable-group") };
}

/**
 * Explains a record that only an earlier owner of its partition has fetched, as consumers fetch ahead. That owner left it
 * uncommitted, so the mistake is that of the next one, which has resumed past it. That does not hold if the earlier owner had
 * already moved on to later records (`passedMs`).
 */
export function explainResumption(
  evidence: Evidence,
  { log, offset, progress, fetchesMs }: Consumption,
  passedMs: number,
): Explanation | undefined {
  const fetchedMs = fetchesMs.at(-1);
  const commit = progress && passOf(progress, offset);
  if (progress === undefined || commit === undefined || fetchedMs === undefined) return undefined;
  const { timeMs: commitMs, memberId } = commit;
  const [earlier, owner] = [fetchedMs, commitMs].map((timeMs) =>
    evidence.owners.at(log, progress.group, timeMs),
  );
  if (owner === undefined || passedMs < owner.timeMs) return undefined;
  if (earlier && [owner.memberId, memberId].includes(earlier.memberId)) return undefined;
  const isRead = (each: number): boolean =>
    evidence.fetches
      .of(log, each)
      .some(({ clientId, timeMs }) => clientId === owner.clientId && timeMs > fetchedMs);
  if (isRead(offset)) return undefined;
  const [, lookupMs] =
    progress.readers
      .flatMap(({ latestLookups }) => [...latestLookups])
      .find(
        ([endOffset, timeMs]) =>
          fetchedMs < timeMs && timeMs <= commitMs && endOffset > offset && !isRead(endOffset - 1),
      ) ?? [];
  return lookupMs === undefined
    ? SOUGHT_PAST
    : explainReset(evidence, progress, { first: offset, last: offset }, lookupMs);
}

/**
 * Whether a partition was added to its topic after `timeMs`. If the metadata is only polled, the topic must have been seen
 * by then, or all its partitions would look new.
 */
function wasAddedAfter({ cluster, source }: Evidence, log: LogIndex, timeMs: number): boolean {
  if (timeMs >= (cluster.statesOf(log)[0]?.timeMs ?? -Infinity)) return false;
  return (
    !cluster.isSampled ||
    source.partitionStates.some((state) => state.topicId === log.topicId && state.timeMs <= timeMs)
  );
}

/** Explains the records `skipped`. The `gap` around them may also hold transaction markers, which never count as fetched. */
function explain(
  evidence: Evidence,
  progress: GroupProgress,
  gap: OffsetRange,
  skipped: readonly OffsetRange[],
  commit: Pass,
): Explanation {
  const { log, readers } = progress;
  const replaced = vanishedWithin(readers, skipped);
  const lost = replaced && { nodeId: replaced.nodeId, timeMs: replaced.endMs };
  const loss = lost && explainLoss(evidence, { log, offset: gap.first, acks: -1, ...lost });
  // After a truncation, `commit` can be that of the truncated records, and so precede the reset.
  const mayBeReset = (timeMs: number): boolean =>
    lost === undefined ? timeMs <= commit.timeMs : timeMs > lost.timeMs;
  const lastSkipped = skipped.at(-1)?.last ?? gap.last;
  const [, lookupMs] =
    readers
      .flatMap(({ latestLookups }) => [...latestLookups])
      .find(
        ([endOffset, timeMs]) =>
          endOffset > lastSkipped && endOffset <= gap.last + 1 && mayBeReset(timeMs),
      ) ?? [];
  if (lookupMs !== undefined) {
    const reset = explainReset(
      evidence,
      progress,
      { first: gap.first, last: lastSkipped },
      lookupMs,
    );
    return { ...reset, fault: loss?.fault ?? reset.fault };
  }
  if (loss !== undefined) return { ...loss, cause: { code: "offsets-reused" } };
  return SOUGHT_PAST;
}

/** Explains a jump over `gap` to the log end offset that the group's client looked up at `lookupMs`. */
function explainReset(
  evidence: Evidence,
  progress: GroupProgress,
  gap: OffsetRange,
  lookupMs: number,
): Explanation {
  const { log, commits } = progress;
  const previous = commits.findLast(({ timeMs }) => timeMs < lookupMs);
  const clientId = consumerOf(progress);
  const start = explainFirstStart(evidence, { log, offset: gap.last }, { ...progress, clientId });
  if (previous === undefined && start !== undefined) return start;
  const hasStartedEarlier = firstDueOffsetOf(evidence, progress) <= gap.first;
  return {
    fault: hasStartedEarlier
      ? evidence.cluster.lastFault(REPOSITIONING_FAULTS, previous?.timeMs ?? 0, lookupMs)
      : null,
    cause: { code: "reset-to-end", hadCommitted: previous !== undefined },
    fix: clientFix(evidence, clientId, ["earliest"]),
  };
}
