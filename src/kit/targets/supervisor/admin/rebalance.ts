import { randomUUID } from "node:crypto";
import { must } from "../../../../base/assert.ts";
import { ignore } from "../../../../base/ignore.ts";
import { APIS } from "../../../../protocol/apis.ts";
import { errorName } from "../../../../protocol/errors/kafka-error.ts";
import { ClusterError } from "../../../../client/errors.ts";
import { type Admin, type Coordinator, pendingIfFailed } from "./admin.ts";
import {
  type ClassicGroup,
  type ConsumerGroup,
  describeGroup,
  type Group,
} from "./describe-group.ts";
import { DEFAULT_TIMEOUT_MS, Pending } from "../../../../client/wait.ts";
import { delay, SystemClock } from "../../../../base/clock.ts";
import { consumerProtocolSubscription } from "../../../../protocol/messages/internal/consumer-protocol.ts";
import { encodeValue } from "../../../../server/coordinator/versioned-record.ts";
import {
  decodeAssignment,
  decodeSubscription,
  versionOf,
} from "../../../../server/group/consumer/embedded-protocol.ts";
import { unlessTimeout } from "../state/optional-waits.ts";

/** The member epochs with which a ConsumerGroupHeartbeat joins and leaves. */
const JOIN_EPOCH = 0;
const LEAVE_EPOCH = -1;
/** The assignors whose user data is a member's previous assignment, which a new member does not have. */
const STICKY_ASSIGNORS = ["sticky", "cooperative-sticky"];
/** How long a classic member keeps its partitions. A follower learns of its own only if its SyncGroup request comes by then. */
const STAY_MS = 500;

const clock = new SystemClock();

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
  await withStableGroup<unknown>(admin, groupId, onWaiting, (coordinator, group) =>
    group.kind === "classic"
      ? visitClassicGroup(admin, coordinator, group)
      : visitConsumerGroup(admin, group, onWaiting),
  );
  onWaiting();
  await waitUntilStable(admin, groupId);
}

/**
 * Like `rebalanceGroup`, but the temporary member stays until the group's assignor has given it a share. It neither fetches
 * nor commits, like an instance that fails just after its start. Resolves with the partitions that it had, as `TOPIC-PARTITION`,
 * even if the group does not become stable again. Rejects with INVALID_STATE if it cannot join.
 */
export async function borrowPartitions(admin: Admin, groupId: string): Promise<string[]> {
  const partitions = await withStableGroup(admin, groupId, ignore, (coordinator, group) =>
    group.kind === "classic"
      ? stayInClassicGroup(
          admin,
          joinRequestOf(coordinator, group, newSubscriptionIn(group)),
          group,
        )
      : visitConsumerGroup(admin, group, ignore),
  );
  await unlessTimeout(waitUntilStable(admin, groupId));
  return partitions;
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
  coordinator: Coordinator,
  group: ClassicGroup,
): Promise<Pending | null> {
  const { send } = coordinator;
  const { groupId } = group;
  // The group's leader may see this member, so its metadata must be what a real one would send.
  const join = joinRequestOf(coordinator, group, firstMetadataOf(group));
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
 * Joins as a new member, and leaves with the partitions that it gets. A cooperative assignor gives it none at first: their
 * owners revoke them, and start a second rebalance. So it stays for as long as a partition has no owner.
 */
async function stayInClassicGroup(
  admin: Admin,
  join: ReturnType<typeof joinRequestOf>,
  before: ClassicGroup,
): Promise<string[]> {
  const { groupId } = before;
  let memberId = "";
  try {
    return await withGroup<string[]>(admin, groupId, async ({ send }, group) => {
      if (group.groupState === "Stable" && hasMember(group, memberId)) {
        const own = partitionsOf(group, memberId);
        if (own.length > 0) return delay(clock, STAY_MS).then(() => own);
        return partitionsOf(group).length < partitionsOf(before).length ? stateOf(group) : [];
      }
      const joined = await send(APIS.joinGroup, 5, { ...join, memberId });
      if (joined instanceof Pending) return joined;
      const error = errorName(joined.errorCode);
      if (error === "UNKNOWN_MEMBER_ID") memberId = "";
      if (error === "MEMBER_ID_REQUIRED") {
        ({ memberId } = joined);
        admin.onAccepted();
      }
      if (error !== "NONE") return new Pending(`JoinGroup failed with ${error}.`);
      // The leader has gone, and only a member of the application can run its assignor.
      if (joined.leader === memberId) return [];
      const { generationId } = joined;
      const sync = { groupId, generationId, memberId, groupInstanceId: null, assignments: [] };
      await send(APIS.syncGroup, 3, { ...sync, protocolType: null, protocolName: null });
      return stateOf(group);
    });
  } finally {
    await withGroup(admin, groupId, async ({ send }, group) =>
      hasMember(group, memberId)
        ? pendingIfFailed(await send(APIS.leaveGroup, 2, { groupId, memberId, members: [] }))
        : null,
    );
  }
}

function joinRequestOf({ node }: Coordinator, group: ClassicGroup, metadata: Buffer) {
  return {
    groupId: group.groupId,
    sessionTimeoutMs: node.config["group.min.session.timeout.ms"],
    rebalanceTimeoutMs: 0,
    memberId: "",
    groupInstanceId: null,
    protocolType: group.protocolType,
    protocols: [{ name: group.protocolData, metadata }],
    reason: null,
  };
}

function firstMetadataOf({ members }: ClassicGroup): Buffer {
  return must(members[0], "the group has a member").memberMetadata;
}

/**
 * Returns the subscription that a new instance of a member would send, which owns no partitions. Throws INVALID_STATE if the
 * assignor has user data that only the application can supply, as that of Kafka Streams has.
 */
function newSubscriptionIn(group: ClassicGroup): Buffer {
  const { groupId, protocolType, protocolData: assignor } = group;
  const own = firstMetadataOf(group);
  // librdkafka's sticky assignor crashes at an older version than its own. kafka-go claims version 1, and sends version 0.
  const metadata = decodeSubscription(own)
    ? own
    : Buffer.concat([Buffer.alloc(2), own.subarray(2)]);
  const subscription = protocolType === "consumer" ? decodeSubscription(metadata) : null;
  const hasData = (subscription?.userData?.length ?? 0) > 0;
  if (subscription === null || (hasData && !STICKY_ASSIGNORS.includes(assignor))) {
    throw new ClusterError(
      "INVALID_STATE",
      `Holdfast cannot join group ${JSON.stringify(groupId)}: its assignor "${assignor}" needs data that only the application has.`,
    );
  }
  return encodeValue(versionOf(metadata) ?? 0, consumerProtocolSubscription, {
    ...subscription,
    userData: hasData ? null : subscription.userData,
    ownedPartitions: [],
    generationId: -1,
  });
}

/**
 * Joins as a new member, and leaves when the others have revoked its share of the partitions. Under
 * KIP-848, they would not notice a member that left before their next heartbeat. Resolves with that share.
 */
async function visitConsumerGroup(
  admin: Admin,
  { groupId, members, kind }: ConsumerGroup,
  onJoined: () => void,
): Promise<string[]> {
  const topics = members.flatMap(({ subscribedTopicNames, assignment }) => [
    ...subscribedTopicNames,
    ...assignment.topicPartitions.map(({ topicName }) => topicName),
  ]);
  const member = { groupId, memberId: randomUUID() };
  // A share group's heartbeat has a part of the same fields.
  const api = (
    kind === "share" ? APIS.shareGroupHeartbeat : APIS.consumerGroupHeartbeat
  ) as typeof APIS.consumerGroupHeartbeat;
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
    return await withGroup<string[]>(admin, groupId, async ({ send }, group) => {
      if (group.groupState === "Stable" && hasMember(group, member.memberId))
        return partitionsOf(group, member.memberId);
      const response = await send(api, 1, join);
      const failure = pendingIfFailed(response);
      if (failure === null) admin.onAccepted();
      onJoined();
      return failure ?? stateOf(group);
    });
  } finally {
    // After a timeout too: the member's partitions would go unread until its session expired.
    await withGroup(admin, groupId, async ({ send }, group) =>
      hasMember(group, member.memberId) ? pendingIfFailed(await send(api, 1, leave)) : null,
    );
  }
}

/** Like `withGroup`, but waits until the group is stable. Rejects if it has no members. */
function withStableGroup<T>(
  admin: Admin,
  groupId: string,
  onWaiting: () => void,
  attempt: (coordinator: Coordinator, group: Group) => Promise<T | Pending>,
): Promise<T> {
  return withGroup<T>(admin, groupId, (coordinator, group) => {
    if (group.members.length === 0) {
      throw new ClusterError(
        group.groupState === "Dead" ? "NOT_FOUND" : "INVALID_STATE",
        `Cannot rebalance group ${JSON.stringify(groupId)}: it has no members. Start a consumer first.`,
      );
    }
    if (group.groupState === "Stable") return attempt(coordinator, group);
    onWaiting();
    return stateOf(group);
  });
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

function hasMember({ members }: Group, memberId: string): boolean {
  return members.some((member) => member.memberId === memberId);
}

/** Returns the partitions that are assigned to one member of a stable group, or to any. */
function partitionsOf({ members }: Group, memberId?: string): string[] {
  return members.flatMap((member) => {
    if (memberId !== undefined && member.memberId !== memberId) return [];
    const topics =
      "assignment" in member
        ? member.assignment.topicPartitions.map((each) => ({ ...each, topic: each.topicName }))
        : (decodeAssignment(member.memberAssignment)?.assignedPartitions ?? []);
    return topics.flatMap(({ topic, partitions }) => partitions.map((each) => `${topic}-${each}`));
  });
}

function stateOf({ groupState }: Group): Pending {
  return new Pending(`The group's state is ${groupState}.`);
}
