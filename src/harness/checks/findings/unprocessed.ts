import type { FaultKind } from "../../faults/faults.ts";
import { commitPast, type GroupProgress } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { GroupCommits } from "./check.ts";
import type { Findings } from "./findings.ts";
import { quote, records } from "./text.ts";
import { adviseCommits } from "./advice.ts";

/** The faults that make a consumer drop the records that it has fetched but not yet processed. */
const INTERRUPTING_FAULTS: readonly FaultKind[] = [
  "application-crash",
  "application-restart",
  "application-freeze",
  "rebalance",
  "expire-member",
  "expire-transaction",
];

/** Finds the records among `passed` that a group fetched and the application did not process. */
export function findUnprocessed(
  evidence: Evidence,
  { progress, passed, processed: allProcessed }: GroupCommits,
  findings: Findings,
): void {
  const processed = allProcessed?.of(progress) ?? null;
  if (processed === null) return;
  const { log, group, fetched, clientId } = progress;
  const fix = adviseCommits(evidence, progress);
  const gaps = passed
    .within({ first: startOffsetOf(progress), last: Infinity })
    .flatMap((range) => fetched.within(range))
    .flatMap((range) => processed.missingFrom(range));
  for (const gap of gaps) {
    const unprocessed = log.select("committed", gap);
    const commit =
      unprocessed[0] === undefined ? undefined : commitPast(progress, unprocessed[0].first);
    if (commit === undefined) continue;
    // The consumer was interrupted after this commit, and before it had committed beyond the gap.
    const resumedMs = commitPast(progress, gap.last + 1)?.timeMs ?? Infinity;
    const fault =
      evidence.cluster.faults.find(
        ({ kind, startMs }) =>
          INTERRUPTING_FAULTS.includes(kind) && commit.timeMs <= startMs && startMs <= resumedMs,
      ) ?? null;
    const cause =
      fault === null
        ? "The consumer committed these offsets although the application had not processed the records. The group will not receive them again."
        : "The consumer committed these offsets before the application had processed the records, and was then interrupted. The group resumed after them.";
    const tally = findings.tally({
      kind: "unprocessed",
      severity: "error",
      log,
      clientId,
      group,
      explanation: { fault, cause, fix },
      describe: (count, partition) =>
        `Group ${quote(group)} committed ${records(count)} of ${partition} that the application never processed.`,
    });
    tally.addStored(unprocessed, commit.timeMs);
  }
}

/**
 * Returns the offset from which the fetched records were certainly fetched for this group. With a
 * shared client id, another group may have fetched those below the point where this one started.
 */
function startOffsetOf({ commits, readers, hasSharedReaders }: GroupProgress): number {
  const [firstCommit] = commits;
  if (!hasSharedReaders || firstCommit === undefined) return 0;
  if (!firstCommit.isByMember && firstCommit.transaction === null) return firstCommit.offset;
  return readers
    .flatMap(({ latestLookups }) => [...latestLookups])
    .filter(([offset, timeMs]) => offset <= firstCommit.offset && timeMs <= firstCommit.timeMs)
    .reduce((highest, [offset]) => Math.max(highest, offset), 0);
}
