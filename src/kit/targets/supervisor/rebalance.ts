import { randomUUID } from "node:crypto";
import { ignore } from "../../../base/ignore.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorName } from "../../../protocol/errors/kafka-error.ts";
import type { DescribeGroupsResponse } from "../../../protocol/messages/15-describe-groups.ts";
import type { ConsumerGroupDescribeResponse } from "../../../protocol/messages/69-consumer-group-describe.ts";
import { ClusterError } from "../../../client/errors.ts";
import { type Admin, type Coordinator, pendingIfFailed } from "./admin.ts";
import { DEFAULT_TIMEOUT_MS, Pending } from "../../../client/wait.ts";

type ClassicGroup = DescribeGroupsResponse["groups"][number] & { readonly kind: "classic" };
type ConsumerGroup = ConsumerGroupDescribeResponse["groups"][number] & {
  readonly kind: "consumer";
};
type Group = ClassicGroup | ConsumerGroup;

/** The member epochs with which a ConsumerGroupHeartbeat joins and leaves. */
const JOIN_EPOCH = 0;
const LEAVE_EPOCH = -1;

/**
 * Makes a group rebalance, and resolves when it is stable again. Kafka has no request for that, so
 * a temporary member joins and leaves. Unlike removing a real member, this fences no client.
 * `onWaiting` is called, possibly several times, before each wait that needs the members' requests.
 */
export async function rebalanceGroup(
  admin: Admin,
  groupId: string,
  onWaiting: () => void = ignore,
): Promise<void> {
  await withGroup(admin, groupId, (coordinator, group) => {
    if (group.members.length === 0) {
      throw new ClusterError(
        group.groupState === "Dead" ? "NOT_FOUND" : "INVALID_STATE",
        `Cannot rebalance group ${JSON.stringify(groupId)}: it has no members. Start a consumer first.`,
      );
    }
    if (group.groupState !== "Stable") {
      onWaiting();
      return stateOf(group);
    }
    return group.kind === "classic"
      ? visitClassicGroup(admin, coordinator, group)
      : visitConsumerGroup(admin, group, onWaiting);
  });
  onWaiting();
  await waitUntilStable(admin, groupId);
}

/** Waits until a group is stable or empty, and resolves with whether it has members. */
export function waitUntilStable(admin: Admin, groupId: string): Promise<boolean> {
  return withGroup<boolean>(admin, groupId, (_coordinator, group) => {
    if (group.members.length === 0) return false;
    return group.groupState === "Stable" || stateOf(group);
  });
}

/** Joins as a new member and leaves at once, which makes all members rejoin. */
async function visitClassicGroup(
  admin: Admin,
  { node, send }: Coordinator,
  group: ClassicGroup,
): Promise<Pending | null> {
  const { groupId } = group;
  const join = {
    groupId,
    sessionTimeoutMs: node.config["group.min.session.timeout.ms"],
    rebalanceTimeoutMs: 0,
    memberId: "",
    groupInstanceId: null,
    protocolType: group.protocolType,
    // The group's leader may see this member, so its metadata must be what a real one would send.
    protocols: group.members
      .slice(0, 1)
      .map(({ memberMetadata }) => ({ name: group.protocolData, metadata: memberMetadata })),
    reason: null,
  };
  const first = await send(APIS.joinGroup, 5, join);
  if (first instanceof Pending) return first;
  if (errorName(first.errorCode) !== "MEMBER_ID_REQUIRED") return pendingIfFailed(first);
  const { memberId } = first;
  admin.onAccepted();
  // The response comes only when the member has left, or when the rebalance is complete.
  const joining = send(APIS.joinGroup, 5, { ...join, memberId });
  let hasResponse = false;
  void joining.then(() => (hasResponse = true), ignore);
  const hasJoined = await withGroup(admin, groupId, (_coordinator, now) =>
    hasMember(now, memberId) || hasResponse ? hasMember(now, memberId) : stateOf(now),
  );
  const left = pendingIfFailed(await send(APIS.leaveGroup, 2, { groupId, memberId, members: [] }));
  return hasJoined ? left : new Pending("The coordinator did not accept a new member.");
}

/**
 * Joins as a new member, and leaves when the others have revoked its share of the partitions. Under
 * KIP-848, they would not notice a member that left before their next heartbeat.
 */
async function visitConsumerGroup(
  admin: Admin,
  { groupId, members }: ConsumerGroup,
  onJoined: () => void,
): Promise<null> {
  const topics = members.flatMap(({ subscribedTopicNames, assignment }) => [
    ...subscribedTopicNames,
    ...assignment.topicPartitions.map(({ topicName }) => topicName),
  ]);
  const member = { groupId, memberId: randomUUID() };
  // A member that owns nothing may repeat its first heartbeat, so there is no epoch to track.
  const join = {
    memberEpoch: JOIN_EPOCH,
    rebalanceTimeoutMs: DEFAULT_TIMEOUT_MS,
    subscribedTopicNames: [...new Set(topics)],
    topicPartitions: [],
    ...member,
  };
  const leave = { memberEpoch: LEAVE_EPOCH, ...member };
  try {
    await withGroup(admin, groupId, async ({ send }, group) => {
      if (group.groupState === "Stable" && hasMember(group, member.memberId)) return null;
      const response = await send(APIS.consumerGroupHeartbeat, 1, join);
      const failure = pendingIfFailed(response);
      if (failure === null) admin.onAccepted();
      onJoined();
      return failure ?? stateOf(group);
    });
  } finally {
    // After a timeout too: the member's partitions would go unread until its session expired.
    await withGroup(admin, groupId, async ({ send }, group) =>
      hasMember(group, member.memberId)
        ? pendingIfFailed(await send(APIS.consumerGroupHeartbeat, 1, leave))
        : null,
    );
  }
  return null;
}

/** Repeats `attempt` with a group's coordinator and the group's current state. */
function withGroup<T>(
  admin: Admin,
  groupId: string,
  attempt: (coordinator: Coordinator, group: Group) => T | Pending | Promise<T | Pending>,
): Promise<T> {
  return admin.withCoordinator<T>(
    `group ${groupId} to rebalance`,
    { group: groupId },
    async (coordinator) => {
      const group = await describeGroup(coordinator, groupId);
      return group instanceof Pending
        ? group
        : (pendingIfFailed(group) ?? attempt(coordinator, group));
    },
  );
}

/** Each protocol has its own request, to which a group of the other protocol does not exist. */
async function describeGroup({ send }: Coordinator, groupId: string): Promise<Group | Pending> {
  const options = { includeAuthorizedOperations: false };
  const classic = await send(APIS.describeGroups, 5, { groups: [groupId], ...options });
  if (classic instanceof Pending) return classic;
  const [group] = classic.groups;
  if (group === undefined) return new Pending("The coordinator did not describe the group.");
  if (group.groupState !== "Dead") return { kind: "classic", ...group };
  const consumer = await send(APIS.consumerGroupDescribe, 0, { groupIds: [groupId], ...options });
  if (consumer instanceof Pending) return consumer;
  // UNSUPPORTED_VERSION means that the cluster has the consumer protocol disabled.
  const found = consumer.groups.find(
    ({ errorCode }) =>
      !["GROUP_ID_NOT_FOUND", "UNSUPPORTED_VERSION"].includes(errorName(errorCode)),
  );
  return found === undefined ? { kind: "classic", ...group } : { kind: "consumer", ...found };
}

function hasMember({ members }: Group, memberId: string): boolean {
  return members.some((member) => member.memberId === memberId);
}

function stateOf({ groupState }: Group): Pending {
  return new Pending(`The group's state is ${groupState}.`);
}
