import { must } from "../../../base/assert.ts";
import { errorCode, type ErrorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { HeartbeatRequest } from "../../../protocol/messages/12-heartbeat.ts";
import { joinGroup, rebalanceTimeoutMsOf } from "../classic/join-group.ts";
import { type MemberProtocol, uniqueProtocols } from "../shard/classic-group.ts";
import { joinError, syncError } from "../shard/command-context.ts";
import type {
  ClassicCommand,
  HeartbeatCommand,
  JoinCommand,
  LeaveCommand,
  SyncCommand,
} from "../shard/commands.ts";
import { type ConsumerGroup, type ConsumerMember, isReconciled } from "../shard/consumer-group.ts";
import type { PartitionKey } from "../shard/partition-keys.ts";
import { maybeDowngrade, removeMembers } from "./downgrade.ts";
import {
  decodeSubscription,
  encodeAssignment,
  existingPartitions,
  toConsumerMember,
} from "./embedded-protocol.ts";
import type { GroupUpdate } from "./group-update.ts";
import {
  checkGroupSize,
  deleteConsumerGroup,
  replaceStaticMember,
  requireMember,
} from "./members.ts";
import { reconcile } from "./reconciliation.ts";
import { updateMember } from "./subscriptions.ts";
import { checkSubscribedTopics, refreshTargetAssignment } from "./target-assignment.ts";

/**
 * Serves a request of the classic protocol in a consumer group. Each classic member rebalances on its
 * own, with its member epoch as the generation: Heartbeat tells it to rejoin, JoinGroup reconciles
 * it, and SyncGroup delivers the result. No member is the group leader.
 */
export function handleClassicRequest(update: GroupUpdate, command: ClassicCommand): void {
  if (command.kind === "sync") sync(update, command);
  else if (command.kind === "heartbeat") heartbeat(update, command);
  else if (command.kind === "leave") leave(update, command);
  else if (update.group.members.size === 0) joinEmptyGroup(update, command);
  else join(update, command);
}

/** Replaces an empty consumer group with a classic group, which inherits its offsets. */
function joinEmptyGroup(update: GroupUpdate, command: JoinCommand): void {
  const { memberId, protocolType, protocols } = command.request;
  if (memberId !== "") {
    update.context.reply(joinError(memberId, "UNKNOWN_MEMBER_ID"));
    return;
  }
  if (protocolType === "" || protocols.length === 0)
    throw new KafkaError("INCONSISTENT_GROUP_PROTOCOL");
  deleteConsumerGroup(update);
  joinGroup(update.state, command, update.context);
}

function join(update: GroupUpdate, command: JoinCommand): void {
  const { group, context } = update;
  const { request, caller } = command;
  const isNew = request.memberId === "";
  const memberId = isNew ? command.memberIdSuffix : request.memberId;
  checkGroupSize(update, memberId, request.groupInstanceId);
  const protocols = acceptedProtocols(update, command);
  if (isNew && request.groupInstanceId === null && caller.apiVersion >= 4) {
    context.reply(joinError(memberId, "MEMBER_ID_REQUIRED"));
    return;
  }
  const { member, owned, protocolName } = parseJoin(update, command, protocols);
  if (!isNew && member.instanceId !== null) requireMember(group, memberId, member.instanceId);
  const replacedId =
    isNew && member.instanceId !== null ? group.staticMembers.get(member.instanceId) : undefined;
  if (replacedId !== undefined) replaceStaticMember(update, replacedId, memberId);

  const hasSubscriptionChanged = updateMember(update, memberId, member);
  refreshTargetAssignment(update, memberId);
  reconcile(update, memberId, { owned, hasSubscriptionChanged });
  update.renewSession(memberId);
  update.cancelRebalanceTimeout(memberId);
  update.startRebalanceTimeout(memberId);
  const generationId = group.currentOf(memberId).memberEpoch;
  context.reply({
    ...joinError(memberId, "NONE"),
    generationId,
    protocolType: "consumer",
    protocolName,
  });
  // The replaced static member may have been the last one to use the consumer protocol.
  if (replacedId !== undefined)
    maybeDowngrade(update, { departedId: replacedId, needsRebalance: !isStable(group) });
}

/** Returns the sender's protocols. Throws KafkaError if it cannot be a member of this group. */
function acceptedProtocols(
  { group, context }: GroupUpdate,
  command: JoinCommand,
): readonly MemberProtocol[] {
  const { allowsUpgrade, allowsDowngrade } = context.options.consumer;
  const protocols = uniqueProtocols(command.request.protocols);
  const isAccepted =
    (allowsUpgrade || allowsDowngrade) &&
    command.request.protocolType === "consumer" &&
    hasCommonProtocol(group, protocols);
  if (!isAccepted) throw new KafkaError("INCONSISTENT_GROUP_PROTOCOL");
  return protocols;
}

/** Reads a JoinGroup request. Throws KafkaError if its subscription is malformed or too large. */
function parseJoin(
  { context }: GroupUpdate,
  command: JoinCommand,
  protocols: readonly MemberProtocol[],
): {
  readonly member: ConsumerMember;
  readonly owned: readonly PartitionKey[];
  readonly protocolName: string;
} {
  const { request, caller } = command;
  const { name, metadata } = must(protocols[0], "an accepted member must have a protocol");
  if (metadata.length > context.options.maxBatchBytes) throw new KafkaError("MESSAGE_TOO_LARGE");
  const subscription = decodeSubscription(metadata);
  if (subscription === null) throw new KafkaError("INCONSISTENT_GROUP_PROTOCOL");
  const rebalanceTimeoutMs = rebalanceTimeoutMsOf(command);
  return {
    member: toConsumerMember(
      { ...request, ...caller, protocols, rebalanceTimeoutMs },
      subscription,
    ),
    owned: existingPartitions(subscription.ownedPartitions, context.topics.image()),
    protocolName: name,
  };
}

/** Whether all classic members support one of the protocols, as a later downgrade requires. */
function hasCommonProtocol(group: ConsumerGroup, protocols: readonly MemberProtocol[]): boolean {
  let common = new Set(protocols.map(({ name }) => name));
  for (const [, { classic }] of group.members.entries()) {
    if (classic === null) continue;
    const names = classic.protocols.map(({ name }) => name);
    common = new Set(names.filter((name) => common.has(name)));
  }
  return common.size > 0;
}

function isStable(group: ConsumerGroup): boolean {
  return [...group.members.keys()].every((memberId) =>
    isReconciled(group.currentOf(memberId), group.groupEpoch),
  );
}

function sync(update: GroupUpdate, { request }: SyncCommand): void {
  const { group, context } = update;
  const { memberId, protocolType, protocolName } = request;
  const { name, metadata } = validateClassicMember(group, request);
  const { memberEpoch, state, assigned } = group.currentOf(memberId);
  const isOutdated = memberEpoch < group.assignmentEpoch && state !== "unrevoked";
  // A member that joined just before an upgrade names the classic group's protocol, which need not be
  // its preferred one. It must be told to rejoin, because the other error is fatal for clients.
  if (isOutdated) {
    update.startRebalanceTimeout(memberId);
    context.reply(syncError("REBALANCE_IN_PROGRESS"));
    return;
  }
  if ((protocolType ?? "consumer") !== "consumer" || (protocolName ?? name) !== name) {
    throw new KafkaError("INCONSISTENT_GROUP_PROTOCOL");
  }
  update.cancelRebalanceTimeout(memberId);
  update.renewSession(memberId);
  const assignment = encodeAssignment(assigned.keys(), metadata, context.topics.image());
  context.reply({ throttleTimeMs: 0, errorCode: 0, protocolType, protocolName, assignment });
}

function heartbeat(update: GroupUpdate, { request }: HeartbeatCommand): void {
  const { group, context } = update;
  const { memberId } = request;
  validateClassicMember(group, request);
  update.renewSession(memberId);
  // If all members are classic, no other request would replace a stale target assignment.
  if (!hasActiveConsumerMember(group)) {
    checkSubscribedTopics(update);
    refreshTargetAssignment(update, memberId);
  }
  const mustRejoin = canMakeProgress(group, memberId);
  if (mustRejoin) update.startRebalanceTimeout(memberId);
  context.reply({
    throttleTimeMs: 0,
    errorCode: errorCode(mustRejoin ? "REBALANCE_IN_PROGRESS" : "NONE"),
  });
}

function hasActiveConsumerMember(group: ConsumerGroup): boolean {
  for (const [memberId, { classic }] of group.members.entries()) {
    if (classic === null && group.currentOf(memberId).memberEpoch > 0) return true;
  }
  return false;
}

/**
 * Whether a classic member should rejoin. Rejoining pauses an eager consumer, so a member that waits
 * for partitions rejoins only when all of them have been released.
 */
function canMakeProgress(group: ConsumerGroup, memberId: string): boolean {
  const { memberEpoch, state, assigned } = group.currentOf(memberId);
  if (memberEpoch < group.assignmentEpoch || state === "unrevoked") return true;
  return (
    state === "unreleased" &&
    [...group.targetOf(memberId)].every(
      (key) => assigned.has(key) || !group.ownedPartitions.has(key),
    )
  );
}

/** Handles LeaveGroup, with which admin clients also remove members of the consumer protocol. */
function leave(update: GroupUpdate, { members }: LeaveCommand): void {
  const { group, context } = update;
  const leaving = new Set<string>();
  const results = members.map(({ memberId, groupInstanceId }) => {
    const foundId = groupInstanceId === null ? memberId : group.staticMembers.get(groupInstanceId);
    let error: ErrorName = "NONE";
    if (foundId === undefined || !group.members.has(foundId)) error = "UNKNOWN_MEMBER_ID";
    else if (memberId !== "" && memberId !== foundId) error = "FENCED_INSTANCE_ID";
    else leaving.add(foundId);
    return { memberId, groupInstanceId, errorCode: errorCode(error) };
  });
  removeMembers(update, [...leaving]);
  context.reply(results);
}

/** Returns the preferred protocol of the sender. Throws KafkaError if it is not a current member. */
function validateClassicMember(
  group: ConsumerGroup,
  { memberId, groupInstanceId, generationId }: HeartbeatRequest,
): MemberProtocol {
  const protocol = requireMember(group, memberId, groupInstanceId).classic?.protocols[0];
  if (protocol === undefined) throw new KafkaError("UNKNOWN_MEMBER_ID");
  if (generationId !== group.currentOf(memberId).memberEpoch)
    throw new KafkaError("ILLEGAL_GENERATION");
  return protocol;
}
