import { isDeepStrictEqual } from "node:util";
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { RegexResolvedCommand } from "../shard/commands.ts";
import type { ConsumerGroup, ConsumerMember } from "../shard/consumer-group.ts";
import type { ModernGroup, ModernMember } from "../shard/modern-group.ts";
import type { GroupUpdate } from "./group-update.ts";
import { bumpGroupEpoch, checkSubscribedTopics, selectAssignor } from "./target-assignment.ts";

/**
 * Max pairs of a member and a topic that it subscribes to, per group. It bounds the group's memory,
 * and the time for which an assignor blocks the event loop.
 */
export const MAX_GROUP_SUBSCRIPTIONS = 500_000;

/** Min time between two resolutions of a regular expression while topics keep changing. */
const MIN_REGEX_REFRESH_MS = 1_000;
const KAFKA_MIN_REGEX_REFRESH_MS = 10_000;

const NO_SUBSCRIPTION = { topicNames: new Set<string>(), regex: "" };

/**
 * Adds or updates a member, and bumps the group epoch if the group needs a new target assignment.
 * Returns whether the member's subscription has changed.
 */
export function updateMember(
  update: GroupUpdate,
  memberId: string,
  member: ConsumerMember,
): boolean {
  const { group } = update;
  const old = group.members.get(memberId) ?? NO_SUBSCRIPTION;
  const hasNewAssignor = changesAssignor(update, memberId, member);
  if (!isDeepStrictEqual(member, old)) update.write({ kind: "member", memberId, value: member });
  const hasNewNames = !isDeepStrictEqual(member.topicNames, old.topicNames);
  const hasNewRegex = member.regex !== old.regex;
  if (hasNewRegex) deleteUnusedRegex(update, old.regex);
  // An unresolved regular expression bumps the epoch later, when its topics are known.
  if (hasNewNames || hasNewAssignor || (hasNewRegex && !isUnresolved(group, member.regex))) {
    checkConsumerSubscriptions(group);
    bumpGroupEpoch(update);
  } else {
    checkSubscribedTopics(update);
  }
  return hasNewNames || hasNewRegex;
}

/** Deletes the resolution of a regular expression if no member subscribes to it any longer. */
export function deleteUnusedRegex(update: GroupUpdate, regex: string): void {
  const { resolvedRegexes, subscribedRegexes } = update.group;
  if (resolvedRegexes.has(regex) && !subscribedRegexes.has(regex)) {
    update.write({ kind: "regex", regex, value: null });
  }
}

/**
 * Whether a regular expression should be matched against the topics now: it is new, the topics have
 * changed, or the refresh interval, which picks up changes to ACLs, has passed.
 */
export function needsResolution(update: GroupUpdate, regex: string): boolean {
  if (regex === "") return false;
  const { group, context } = update;
  const { regexRefreshIntervalMs } = context.options.consumer;
  const { throttlesRegexesPerGroup } = update.switches;
  const minRefreshMs = throttlesRegexesPerGroup ? KAFKA_MIN_REGEX_REFRESH_MS : MIN_REGEX_REFRESH_MS;
  const isOlderThan = (ageMs: number, timestampMs: number): boolean =>
    Math.abs(context.nowMs - timestampMs) > ageMs;
  const resolved = group.resolvedRegexes.get(regex);
  if (resolved === undefined) {
    // Kafka's rate limit applies to the whole group, so it also delays a new expression.
    const others = throttlesRegexesPerGroup ? [...group.resolvedRegexes.entries()] : [];
    return others.every(([, other]) => isOlderThan(minRefreshMs, other.timestampMs));
  }
  const isStale = resolved.version < context.topics.version();
  return isOlderThan(isStale ? minRefreshMs : regexRefreshIntervalMs, resolved.timestampMs);
}

/** Stores the topics that a regular expression matches, unless its subscribers have left. */
export function storeResolvedRegex(
  update: GroupUpdate,
  { regex, topics, version }: RegexResolvedCommand,
): void {
  const { group, context } = update;
  if (!group.subscribedRegexes.has(regex)) return;
  const old = group.resolvedRegexes.get(regex);
  update.write({ kind: "regex", regex, value: { topics, version, timestampMs: context.nowMs } });
  checkConsumerSubscriptions(group);
  // A new expression that matches nothing may have replaced one whose partitions need a new owner.
  const needsAssignment =
    old === undefined
      ? topics.size > 0 || hasSubscriberWithTarget(group, regex)
      : !isDeepStrictEqual(topics, old.topics);
  if (needsAssignment) bumpGroupEpoch(update);
}

/** Whether the member's request for an assignor makes the group select another one. */
function changesAssignor(update: GroupUpdate, memberId: string, member: ConsumerMember): boolean {
  const { members } = update.group;
  if ([null, members.get(memberId)?.serverAssignor].includes(member.serverAssignor)) return false;
  const { assignors } = update.context.options.consumer;
  const before = [...members.entries()];
  const after = [...new Map(before).set(memberId, member)];
  return selectAssignor(before, assignors) !== selectAssignor(after, assignors);
}

function isUnresolved(group: ConsumerGroup, regex: string): boolean {
  return regex !== "" && !group.resolvedRegexes.has(regex);
}

function hasSubscriberWithTarget(group: ConsumerGroup, regex: string): boolean {
  return [...group.members.entries()].some(
    ([memberId, member]) => member.regex === regex && group.targetOf(memberId).size > 0,
  );
}

function checkConsumerSubscriptions(group: ConsumerGroup): void {
  checkSubscriptionCount(
    group,
    ({ topicNames, regex }) =>
      topicNames.size + (group.resolvedRegexes.get(regex)?.topics.size ?? 0),
  );
}

/** Throws KafkaError GROUP_MAX_SIZE_REACHED if a group exceeds MAX_GROUP_SUBSCRIPTIONS. */
export function checkSubscriptionCount<Member extends ModernMember>(
  group: ModernGroup<Member>,
  topicCountOf: (member: Member) => number,
): void {
  let count = 0;
  for (const [, member] of group.members.entries()) count += topicCountOf(member);
  if (count <= MAX_GROUP_SUBSCRIPTIONS) return;
  throw new KafkaError(
    "GROUP_MAX_SIZE_REACHED",
    `The members of group ${group.groupId} would have ${count} topic subscriptions in total, and the limit is ${MAX_GROUP_SUBSCRIPTIONS}. Split the group.`,
  );
}
