import { isDeepStrictEqual } from "node:util";
import { must } from "../../../base/assert.ts";
import type { AssignableMember, Assignor } from "../assignors/assignor.ts";
import { assignRanges } from "../assignors/range.ts";
import { assignUniformly } from "../assignors/uniform.ts";
import type { ConsumerMember } from "../shard/consumer-group.ts";
import type { AssignorName } from "../shard/consumer-options.ts";
import type { PartitionKey } from "../shard/partition-keys.ts";
import type { GroupUpdate, ModernUpdate } from "./group-update.ts";

const ASSIGNORS: Readonly<Record<AssignorName, Assignor>> = {
  uniform: assignUniformly,
  range: assignRanges,
};

/** How late a heartbeat may be before the member is suspected to have crashed. */
const LATE_HEARTBEAT_MS = 500;

/** Starts a new group epoch, which makes the target assignment stale. */
export function bumpGroupEpoch(update: ModernUpdate): void {
  const { group, context } = update;
  const metadataHash = context.topics.hash(group.subscribedTopics.keys());
  update.write({ kind: "epoch", value: { epoch: group.groupEpoch + 1, metadataHash } });
  group.checkedTopicsVersion.set(context.topics.version());
}

/** Bumps the group epoch if a subscribed topic was created, deleted or has gained partitions. */
export function checkSubscribedTopics(update: ModernUpdate): void {
  const { group, context } = update;
  const version = context.topics.version();
  if (group.checkedTopicsVersion.get() === version) return;
  group.checkedTopicsVersion.set(version);
  const metadataHash = context.topics.hash(group.subscribedTopics.keys());
  if (metadataHash !== group.metadata.get().metadataHash) bumpGroupEpoch(update);
}

/** Whether the target assignment is stale, and at least one assignment interval old (KIP-1263). */
export function isAssignmentDue({ group, context }: ModernUpdate, intervalMs: number): boolean {
  if (group.assignmentEpoch >= group.groupEpoch) return false;
  const { assignmentTimestamp } = group.targetMetadata.get();
  // The previous coordinator's clock may have been ahead of this one.
  return assignmentTimestamp <= 0 || Math.abs(context.nowMs - assignmentTimestamp) >= intervalMs;
}

/** Computes a new target assignment if one is due. `callerId` is the member whose request is being handled. */
export function refreshTargetAssignment(update: GroupUpdate, callerId: string): void {
  const { group, context } = update;
  if (!isAssignmentDue(update, update.timingMs("assignment.interval.ms"))) return;
  const members = update.switches.ignoresHeartbeatOrder
    ? [...group.members.entries()]
    : byNextHeartbeat(update, callerId);
  const assign = ASSIGNORS[selectAssignor(members, context.options.consumer.assignors)];
  const assignable = members.map(([memberId, member]) => toAssignable(update, memberId, member));
  writeTargetAssignment(update, assign(assignable));
}

/** Makes the partitions of each member the target assignment of the group epoch. */
export function writeTargetAssignment(
  update: ModernUpdate,
  targets: ReadonlyMap<string, ReadonlySet<PartitionKey>>,
): void {
  const { group, context } = update;
  for (const [memberId, target] of targets) {
    if (isDeepStrictEqual(target, group.targetAssignments.get(memberId))) continue;
    update.write({ kind: "targetAssignment", memberId, value: target });
  }
  const value = { assignmentEpoch: group.groupEpoch, assignmentTimestamp: context.nowMs };
  update.write({ kind: "targetMetadata", value });
}

/** Returns the assignor that most members request. A tie goes to the one configured first. */
export function selectAssignor(
  members: readonly (readonly [string, ConsumerMember])[],
  configured: readonly AssignorName[],
): AssignorName {
  const votesFor = (name: AssignorName): number =>
    members.filter(([, { serverAssignor }]) => serverAssignor === name).length;
  const [selected] = [...configured].sort((a, b) => votesFor(b) - votesFor(a));
  return must(selected, "an assignor must be configured");
}

/**
 * Orders the members by when they will learn of a new assignment. The uniform assignor breaks ties
 * in this order, so the partitions of a member that has left are consumed again sooner.
 */
function byNextHeartbeat(
  { group, context }: GroupUpdate,
  callerId: string,
): [string, ConsumerMember][] {
  const rankOf = ([memberId, member]: [string, ConsumerMember]): number => {
    if (memberId === callerId) return -Infinity;
    const dueMs = group.nextHeartbeatMs.get(member) ?? -Infinity;
    return dueMs < context.nowMs - LATE_HEARTBEAT_MS ? Number.MAX_VALUE : dueMs;
  };
  return [...group.members.entries()].sort((a, b) => rankOf(a) - rankOf(b));
}

function toAssignable(
  { group, context }: GroupUpdate,
  memberId: string,
  { instanceId, topicNames, regex }: ConsumerMember,
): AssignableMember {
  const matched = [...(group.resolvedRegexes.get(regex)?.topics ?? [])];
  const topics = context.topics.find([
    ...topicNames,
    ...matched.filter((name) => !topicNames.has(name)),
  ]);
  return { memberId, instanceId, topics, previous: group.targetOf(memberId) };
}
