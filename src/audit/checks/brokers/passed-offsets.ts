import {
  type Commit,
  type GroupProgress,
  hasFetched,
  vanishedWithin,
} from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { OffsetSet } from "../evidence/offset-set.ts";

// An acknowledged commit does not prove that a group will never read the records below it. The commit
// can be lost, and so can the records that it was about.

/**
 * Returns the offsets of the final log that a group's consumers have certainly committed past, or
 * null if a fault may have destroyed the group's last commit.
 */
export function passedOffsetsOf(evidence: Evidence, progress: GroupProgress): OffsetSet | null {
  const { commits } = progress;
  if (evidence.cluster.mayHaveLostCommit(commits.at(-1)?.repeatedMs ?? 0)) return null;
  const passed = new OffsetSet();
  let first = 0;
  for (const commit of commits.filter((each) => isAboutFinalLog(evidence, progress, each))) {
    if (!isOffsetReset(progress, commit)) passed.add(first, commit.lowestOffsetSince - 1);
    first = commit.lowestOffsetSince;
  }
  return passed;
}

/** Whether an admin client moved the group on purpose, as `kafka-consumer-groups --reset-offsets` does. */
function isOffsetReset({ readers, isMembershipKnown }: GroupProgress, commit: Commit): boolean {
  if (commit.memberId !== "" || commit.transaction !== null) return false;
  // The group has members, and this commit is from a non-member, so it is an admin's even if the client id is the same.
  if (isMembershipKnown) return true;
  return !readers.some((reader) => reader.clientId === commit.clientId && hasFetched(reader));
}

/**
 * Whether a commit is a position in the final log, and not in a tail that was truncated. A consumer
 * that resumes from the latter may detect the truncation (KIP-320) or get OFFSET_OUT_OF_RANGE, and
 * then read the new records.
 */
function isAboutFinalLog(
  evidence: Evidence,
  { log, readers, fetched }: GroupProgress,
  { offset, timeMs }: Commit,
): boolean {
  if (offset > log.endOffset) return false;
  const previous = { first: offset - 1, last: offset - 1 };
  const epochStartMs = evidence.epochStartMs(log, previous.first);
  if (timeMs < epochStartMs) return false;
  // After a truncation, a consumer goes on committing the old records that it has buffered.
  const hasReadOldTail = vanishedWithin(readers, [previous]) !== undefined;
  // A consumer's position also moves past transaction markers, which `fetched` lacks, so look at the record before them.
  let lastRecord = offset - 1;
  while (log.slotAt(lastRecord) === "marker") lastRecord -= 1;
  return (
    !hasReadOldTail ||
    fetched.within({ first: lastRecord, last: lastRecord }).length > 0 ||
    readers.some(({ latestLookups }) => (latestLookups.get(offset) ?? -Infinity) > epochStartMs)
  );
}
