import { isDeepStrictEqual } from "node:util";
import { must } from "../../../base/assert.ts";
import {
  type ConsumerGroup,
  type CurrentAssignment,
  isReconciled,
  type PartitionEpochs,
} from "../shard/consumer-group.ts";
import type { PartitionKey } from "../shard/partition-keys.ts";
import type { GroupUpdate } from "./group-update.ts";

/** The part of a member's request that drives its reconciliation. */
export interface MemberReport {
  /** The partitions that the member says it owns, or null if the request omits them. */
  readonly owned: readonly PartitionKey[] | null;
  readonly hasSubscriptionChanged: boolean;
}

/**
 * Moves a member one step towards its target assignment (invariant `revoke-before-assign`):
 *
 * 1. The member stays in its epoch until it reports that it has revoked what it must not keep.
 * 2. It then enters the assignment epoch, and receives each new partition once no member owns it.
 */
export function reconcile(update: GroupUpdate, memberId: string, report: MemberReport): void {
  const { group } = update;
  const current = group.currentOf(memberId);
  const isRevoking = current.state === "unrevoked" && mayOwnAny(report, current.pendingRevocation);
  const canAdvance = !isRevoking && !isReconciled(current, group.assignmentEpoch);
  if (!canAdvance && !report.hasSubscriptionChanged) return;

  // The target may be older than the subscription, and a member is never left with other topics.
  const wanted = subscribedOnly(
    update,
    memberId,
    isRevoking ? current.assigned.keys() : group.targetOf(memberId),
  );
  const kept = new Map<PartitionKey, number>();
  const revoked = new Map(isRevoking ? current.pendingRevocation : []);
  for (const [key, epoch] of current.assigned) (wanted.has(key) ? kept : revoked).set(key, epoch);
  const next = mayOwnAny(report, revoked)
    ? startRevocation(current, kept, revoked)
    : enterAssignmentEpoch(group, current, wanted);
  if (!isDeepStrictEqual(next, current)) writeAssignment(update, memberId, next);
}

function startRevocation(
  { memberEpoch }: CurrentAssignment,
  assigned: PartitionEpochs,
  pendingRevocation: PartitionEpochs,
): CurrentAssignment {
  return {
    memberEpoch,
    previousMemberEpoch: memberEpoch,
    state: "unrevoked",
    assigned,
    pendingRevocation,
  };
}

function enterAssignmentEpoch(
  group: ConsumerGroup,
  current: CurrentAssignment,
  wanted: ReadonlySet<PartitionKey>,
): CurrentAssignment {
  const memberEpoch = group.assignmentEpoch;
  const assigned = new Map<PartitionKey, number>();
  for (const key of wanted) {
    const isOwn = current.assigned.has(key) || current.pendingRevocation.has(key);
    if (isOwn || !group.ownedPartitions.has(key)) {
      assigned.set(key, current.assigned.get(key) ?? memberEpoch);
    }
  }
  return {
    memberEpoch,
    previousMemberEpoch: current.memberEpoch,
    state: assigned.size === wanted.size ? "stable" : "unreleased",
    assigned,
    pendingRevocation: new Map(),
  };
}

function writeAssignment(update: GroupUpdate, memberId: string, value: CurrentAssignment): void {
  update.write({ kind: "currentAssignment", memberId, value });
  update.cancelRebalanceTimeout(memberId);
  if (value.state === "unrevoked") update.startRebalanceTimeout(memberId);
}

/** Whether the member may still be consuming one of the partitions. Silence is not a revocation. */
function mayOwnAny({ owned }: MemberReport, partitions: PartitionEpochs): boolean {
  return partitions.size > 0 && (owned === null || owned.some((key) => partitions.has(key)));
}

function subscribedOnly(
  { group, context }: GroupUpdate,
  memberId: string,
  partitions: Iterable<PartitionKey>,
): Set<PartitionKey> {
  const { topicNames, regex } = must(group.members.get(memberId), "member must be in the group");
  const matched = group.resolvedRegexes.get(regex)?.topics;
  return context.topics.filter(
    partitions,
    (name) => topicNames.has(name) || matched?.has(name) === true,
  );
}
