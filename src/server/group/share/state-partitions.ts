// The group coordinator creates, resets and deletes the state of share partitions in three steps: a
// command records its intent, an effect calls the share coordinator, and a command records the outcome.
import { must } from "../../../base/assert.ts";
import type { Uuid } from "../../../base/ids.ts";
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { TopicImage } from "../../metadata/image.ts";
import { bumpGroupEpoch } from "../consumer/target-assignment.ts";
import type { StateChangedCommand } from "../shard/commands.ts";
import { type PartitionKey, partitionKey, topicIdOf } from "../shard/partition-keys.ts";
import type { StateChange, StatePartitions } from "../shard/share-group.ts";
import type { ShareGroupUpdate } from "./group-update.ts";

type PartitionSets = Omit<StatePartitions, "topicNames">;

/** Min time between a failed initialization and the next attempt, each of which costs a group epoch. */
const RETRY_BACKOFF_MS = 1_000;

/** The start offset that leaves the choice to `share.auto.offset.reset`. */
const UNSET_START_OFFSET = -1;

/**
 * Starts to initialize the subscribed partitions that have no state, unless another operation is in
 * flight. `isEpochNew` tells whether this command has bumped the group epoch.
 */
export function initializeSubscribed(
  update: ShareGroupUpdate,
  { isEpochNew }: { readonly isEpochNew: boolean },
): void {
  const { group, context } = update;
  if (group.initializedEpoch.get() === group.groupEpoch || !mayInitialize(update)) return;
  const { initialized } = group.statePartitions.get();
  const startOffsets = new Map<PartitionKey, number>();
  for (const topic of context.topics.find(group.subscribedTopics.keys())) {
    const missing = partitionsOf(topic).filter((key) => !initialized.has(key));
    // A partition that is added to a topic that the group consumes is read from its beginning.
    const startOffset = missing.length < topic.partitions.length ? 0 : UNSET_START_OFFSET;
    for (const key of missing) startOffsets.set(key, startOffset);
  }
  if (startOffsets.size === 0) {
    group.initializedEpoch.set(group.groupEpoch);
    return;
  }
  if (!isEpochNew) bumpGroupEpoch(update);
  startInitialization(update, startOffsets, null);
}

/**
 * Starts to initialize partitions, with the group epoch as their state epoch. The caller must have
 * bumped it. A delayed earlier attempt is then fenced, and cannot reset a partition that is in use.
 */
export function startInitialization(
  update: ShareGroupUpdate,
  startOffsets: ReadonlyMap<PartitionKey, number>,
  ticket: number | null,
): void {
  const { initializing, initialized, deleting } = update.group.statePartitions.get();
  const keys = new Set(startOffsets.keys());
  writeStatePartitions(update, {
    initializing: initializing.union(keys.difference(initialized)),
    initialized,
    deleting: deleting.difference(topicIdsOf(keys)),
  });
  start(update, { kind: "initialize", stateEpoch: update.group.groupEpoch, startOffsets }, ticket);
}

/** Starts to delete the state of all partitions of the topics. The outcome is this command's response. */
export function startDeletion(update: ShareGroupUpdate, topics: readonly TopicImage[]): void {
  const topicIds = new Set(topics.map(({ topicId }) => topicId));
  const rest = without(update.group.statePartitions.get(), topicIds);
  writeStatePartitions(update, { ...rest, deleting: rest.deleting.union(topicIds) });
  const partitions = topics.flatMap(partitionsOf);
  start(update, { kind: "delete", partitions }, update.context.ticket);
}

/** Records the outcome of an operation, unless a later attempt has replaced it. */
export function completeOperation(
  update: ShareGroupUpdate,
  { operation, outcome }: StateChangedCommand,
): void {
  const { group, context } = update;
  if (group.operation.get() !== operation) return;
  group.operation.set(null);
  context.replyTo(operation.ticket, outcome);
  const succeeded = new Set(outcome.keys().filter((key) => outcome.get(key) === null));
  const failedTopics = topicIdsOf(outcome.keys().filter((key) => !succeeded.has(key)));
  if (operation.change.kind === "delete") {
    forgetTopics(update, topicIdsOf(succeeded).difference(failedTopics));
  } else if (operation.ticket !== null) {
    markInitialized(update, succeeded);
  } else {
    if (failedTopics.size > 0) group.failedAtMs.set(context.nowMs);
    // The whole topic is tried again, or its failed partitions would count as added later.
    markInitialized(update, outsideOf(succeeded, failedTopics));
  }
}

/** Removes topics whose state has been deleted. The share coordinator drops that of a deleted topic. */
export function forgetTopics(update: ShareGroupUpdate, topicIds: ReadonlySet<Uuid>): void {
  writeStatePartitions(update, without(update.group.statePartitions.get(), topicIds));
}

/** Throws KafkaError unless an operator may change the group's state now. */
export function checkUnused({ group }: ShareGroupUpdate): void {
  if (group.members.size > 0) throw new KafkaError("NON_EMPTY_GROUP");
  // Admin clients retry this error.
  if (group.operation.get() !== null) throw new KafkaError("COORDINATOR_LOAD_IN_PROGRESS");
}

/** Completes the epoch of an empty group, so that the assignment interval does not delay its next member. */
export function assignNothing(update: ShareGroupUpdate): void {
  const value = { assignmentEpoch: update.group.groupEpoch, assignmentTimestamp: 0 };
  update.write({ kind: "targetMetadata", value });
}

export function topicIdsOf(keys: Iterable<PartitionKey>): Set<Uuid> {
  return new Set(Array.from(keys, topicIdOf));
}

function mayInitialize({ group, context }: ShareGroupUpdate): boolean {
  // The clock may have been set back.
  const msSince = (timeMs: number): number => Math.abs(context.nowMs - timeMs);
  const operation = group.operation.get();
  if (operation === null) return msSince(group.failedAtMs.get()) >= RETRY_BACKOFF_MS;
  const { initializeRetryIntervalMs } = context.options.share;
  return operation.ticket === null && msSince(operation.startedMs) >= initializeRetryIntervalMs;
}

function start({ group, context }: ShareGroupUpdate, change: StateChange, ticket: number | null) {
  const operation = { groupId: group.groupId, change, startedMs: context.nowMs, ticket };
  group.operation.set(operation);
  context.effects.push(operation);
}

function markInitialized(update: ShareGroupUpdate, keys: ReadonlySet<PartitionKey>): void {
  const { group } = update;
  const { initializing, initialized, deleting } = group.statePartitions.get();
  // A topic that was deleted in the meantime is no longer initializing.
  const added = keys.intersection(initializing);
  if (added.size === 0) return;
  writeStatePartitions(update, {
    initializing: initializing.difference(added),
    initialized: initialized.union(added),
    deleting,
  });
  if (group.members.size === 0) return;
  if (group.assignmentEpoch === group.groupEpoch) bumpGroupEpoch(update);
  if (update.switches.keepsHeartbeatInterval) return;
  // No member has these partitions, so they do not wait for the assignment interval.
  const value = { assignmentEpoch: group.assignmentEpoch, assignmentTimestamp: 0 };
  update.write({ kind: "targetMetadata", value });
}

function writeStatePartitions(update: ShareGroupUpdate, sets: PartitionSets): void {
  const { topicsById } = update.context.topics.image();
  const { topicNames: known } = update.group.statePartitions.get();
  const topicIds = topicIdsOf(sets.initializing.union(sets.initialized)).union(sets.deleting);
  const nameOf = (topicId: Uuid): string =>
    must(known.get(topicId) ?? topicsById.get(topicId)?.name, "a new topic must be in the image");
  const topicNames = new Map(Array.from(topicIds, (topicId) => [topicId, nameOf(topicId)]));
  update.write({ kind: "statePartitions", value: { topicNames, ...sets } });
}

function without(sets: PartitionSets, topicIds: ReadonlySet<Uuid>): PartitionSets {
  return {
    initializing: outsideOf(sets.initializing, topicIds),
    initialized: outsideOf(sets.initialized, topicIds),
    deleting: sets.deleting.difference(topicIds),
  };
}

function outsideOf(keys: ReadonlySet<PartitionKey>, topics: ReadonlySet<Uuid>): Set<PartitionKey> {
  return new Set(keys.values().filter((key) => !topics.has(topicIdOf(key))));
}

function partitionsOf({ topicId, partitions }: TopicImage): PartitionKey[] {
  return partitions.map((_, partitionIndex) => partitionKey(topicId, partitionIndex));
}
