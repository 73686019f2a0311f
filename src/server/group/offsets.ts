import { type Uuid, ZERO_UUID } from "../../base/ids.ts";
import { errorCode, type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  hasConsumerProtocolErrors,
  validateConsumerCommit,
  validateConsumerFetch,
} from "./consumer/offset-validation.ts";
import { type ClassicGroup, validateMember } from "./shard/classic-group.ts";
import type {
  CommitCommand,
  CompleteTransactionCommand,
  OffsetCommit,
  OffsetQuery,
  OffsetToCommit,
  PartitionOffset,
  TopicOffsets,
  TransactionalCommitCommand,
} from "./shard/commands.ts";
import { ConsumerGroup } from "./shard/consumer-group.ts";
import type { CommittedOffset, GroupRecord } from "./shard/records.ts";
import type { GroupsState } from "./shard/state.ts";
import type { GroupCommandContext } from "./shard/command-context.ts";
import { writeGroupRecord } from "./shard/replay.ts";

type AnyCommitCommand = CommitCommand | TransactionalCommitCommand;

const INT64_MAX = 2n ** 63n - 1n;

/**
 * Handles OffsetCommit and replies with one error code per offset, in order. Throws KafkaError if
 * the sender may not commit for this group (invariant `stale-commit-rejected`).
 */
export function commitOffsets(
  state: GroupsState,
  command: CommitCommand,
  context: GroupCommandContext,
): void {
  const error = validateOffsetCommit(groupToCommit(state, command), command);
  if (error !== null) throw new KafkaError(error);
  const member = state.groups.get(command.groupId)?.members.get(command.memberId);
  if (member !== undefined) {
    // In a classic group, a commit also counts as a heartbeat.
    context.renewSession(command.groupId, member.memberId, member.sessionTimeoutMs);
  }
  context.reply(writeOffsets(state, command, context));
}

/**
 * Handles TxnOffsetCommit and replies with one error code per offset, in order. The offsets stay
 * pending until the producer's marker. Throws KafkaError if the consumer that read the records has
 * lost its partitions (KIP-447).
 */
export function commitTransactionalOffsets(
  state: GroupsState,
  command: TransactionalCommitCommand,
  context: GroupCommandContext,
): void {
  const error = validateTransactionalCommit(groupToCommit(state, command), command);
  if (error !== null) throw new KafkaError(error);
  const { producerId, producerEpoch } = command;
  context.transaction = { kind: "records", producerId, producerEpoch };
  context.reply(writeOffsets(state, command, context));
}

/**
 * Writes a transaction marker. The marker is written even if the producer has no pending offsets,
 * because its epoch fences the producer's late writes.
 */
export function completeTransaction(
  state: GroupsState,
  { marker }: CompleteTransactionCommand,
  context: GroupCommandContext,
): void {
  state.completeTransaction(marker.producerId, marker.isCommit);
  context.transaction = { kind: "marker", marker, transactionVersion: marker.transactionVersion };
  context.reply(null);
}

/** Returns the group of a commit, if it exists. Throws KafkaError for a share group, which has no offsets. */
function groupToCommit(
  state: GroupsState,
  { groupId }: OffsetCommit,
): ClassicGroup | ConsumerGroup | undefined {
  if (!state.shareGroups.has(groupId)) return state.findGroup(groupId);
  throw new KafkaError("GROUP_ID_NOT_FOUND", `Group ${groupId} is not a consumer group.`);
}

/**
 * Validates a commit to a group that does not exist. Only a commit without a generation is
 * accepted, and it creates a simple group.
 */
function unknownGroupError(command: AnyCommitCommand): ErrorName | null {
  if (command.generationId < 0) return null;
  return hasConsumerProtocolErrors(command) ? "GROUP_ID_NOT_FOUND" : "ILLEGAL_GENERATION";
}

/**
 * Validates the member and generation of a commit, as Kafka's validateOffsetCommit does. Returns
 * the error, or null.
 */
function validateOffsetCommit(
  group: ClassicGroup | ConsumerGroup | undefined,
  command: CommitCommand,
): ErrorName | null {
  if (group === undefined) return unknownGroupError(command);
  if (group instanceof ConsumerGroup) return validateConsumerCommit(group, command);
  if (command.generationId < 0 && group.state === "Empty") return null;
  if (isAnonymous(command)) return "UNKNOWN_MEMBER_ID";
  const error = validateGeneration(group, command);
  if (error !== null) return error;
  // The member has joined the new generation but has no assignment yet, so it owns no partitions.
  return group.state === "CompletingRebalance" ? "REBALANCE_IN_PROGRESS" : null;
}

/**
 * Validates a transactional commit. Unlike a plain one, it is accepted during a rebalance, and
 * without a member, because producers older than KIP-447 cannot name one.
 */
function validateTransactionalCommit(
  group: ClassicGroup | ConsumerGroup | undefined,
  command: TransactionalCommitCommand,
): ErrorName | null {
  if (group === undefined) return unknownGroupError(command);
  if (isAnonymous(command)) return null;
  if (group instanceof ConsumerGroup) return validateConsumerCommit(group, command);
  if (command.generationId < 0 && group.state === "Empty") return null;
  return validateGeneration(group, command);
}

/** Whether a commit names neither a member nor a generation. */
function isAnonymous({ generationId, memberId, groupInstanceId }: OffsetCommit): boolean {
  return generationId < 0 && memberId === "" && groupInstanceId === null;
}

function validateGeneration(group: ClassicGroup, commit: OffsetCommit): ErrorName | null {
  const error = validateMember(group, commit.memberId, commit.groupInstanceId);
  return error ?? (commit.generationId === group.generationId ? null : "ILLEGAL_GENERATION");
}

/** Writes the records of a valid commit. Returns one error code per offset, in order. */
function writeOffsets(
  state: GroupsState,
  command: AnyCommitCommand,
  context: GroupCommandContext,
): number[] {
  const producerId = command.kind === "commit" ? null : command.producerId;
  return command.offsets.map((offset) => {
    if (offset.metadata.length > context.options.offsetMetadataMaxBytes) {
      return errorCode("OFFSET_METADATA_TOO_LARGE");
    }
    writeGroupRecord(state, context, recordOf(command, offset, context.nowMs), producerId);
    return errorCode("NONE");
  });
}

function recordOf(command: AnyCommitCommand, offset: OffsetToCommit, nowMs: number): GroupRecord {
  return {
    kind: "offset",
    groupId: command.groupId,
    topic: offset.topic,
    partitionIndex: offset.partitionIndex,
    value: {
      offset: offset.offset,
      leaderEpoch: offset.leaderEpoch,
      metadata: offset.metadata,
      commitTimestampMs: nowMs,
      expireTimestampMs:
        command.kind === "commit" ? expireTimestampMs(command.retentionMs, nowMs) : null,
      topicId: offset.topicId,
    },
  };
}

function expireTimestampMs(retentionMs: bigint | null, nowMs: number): bigint | null {
  if (retentionMs === null) return null;
  const expireMs = BigInt(Math.trunc(nowMs)) + retentionMs;
  return expireMs > INT64_MAX ? INT64_MAX : expireMs;
}

/**
 * Looks up a group's offsets. The "committed" view omits writes that a failover could still undo.
 * The "stable" view includes them, and is for responses that wait for the commit. It withholds each
 * offset that an open transaction may change, so that the partition's next owner does not process
 * that transaction's input again (invariant `pending-offsets-unstable`). An unknown group has no
 * offsets, which is not an error. Throws KafkaError for a stale member of a consumer group.
 */
export function findOffsets(
  state: GroupsState,
  query: OffsetQuery,
  view: "committed" | "stable",
): readonly TopicOffsets[] {
  const error = validateConsumerFetch(state, query, view);
  if (error !== null) throw new KafkaError(error);
  const isCommitted = view === "committed";
  const topics = isCommitted
    ? state.offsets.getCommitted(query.groupId)
    : state.offsets.get(query.groupId);
  const isUnstable = (topic: string, partitionIndex: number): boolean =>
    !isCommitted && state.pending({ groupId: query.groupId, topic, partitionIndex }).length > 0;
  if (query.topics === null) {
    return [...((isCommitted ? topics?.committedEntries() : topics?.entries()) ?? [])].map(
      ([topic, partitions]) => {
        const entries = [...(isCommitted ? partitions.committedEntries() : partitions.entries())];
        return {
          topic,
          topicId:
            entries.find(([, { topicId }]) => topicId !== ZERO_UUID)?.[1].topicId ?? ZERO_UUID,
          partitions: entries.map(([partitionIndex, value]) =>
            isUnstable(topic, partitionIndex)
              ? unstable(partitionIndex)
              : present(partitionIndex, value),
          ),
        };
      },
    );
  }
  return query.topics.map(({ topic, topicId, partitionIndexes }) => {
    const partitions = isCommitted ? topics?.getCommitted(topic) : topics?.get(topic);
    return {
      topic,
      topicId,
      partitions: partitionIndexes.map((partitionIndex) => {
        if (isUnstable(topic, partitionIndex)) return unstable(partitionIndex);
        const value = isCommitted
          ? partitions?.getCommitted(partitionIndex)
          : partitions?.get(partitionIndex);
        return value === undefined || isOtherTopic(value, topicId)
          ? absent(partitionIndex)
          : present(partitionIndex, value);
      }),
    };
  });
}

/**
 * Whether the offset was committed for a different topic with the same name, that is, before or
 * after the topic was recreated.
 */
export function isOtherTopic(value: CommittedOffset, topicId: Uuid): boolean {
  return topicId !== ZERO_UUID && value.topicId !== ZERO_UUID && value.topicId !== topicId;
}

function present(partitionIndex: number, value: CommittedOffset): PartitionOffset {
  const { offset, leaderEpoch, metadata } = value;
  return { partitionIndex, isUnstable: false, offset, leaderEpoch, metadata };
}

function absent(partitionIndex: number): PartitionOffset {
  return { partitionIndex, isUnstable: false, offset: -1, leaderEpoch: -1, metadata: "" };
}

function unstable(partitionIndex: number): PartitionOffset {
  return { partitionIndex, isUnstable: true, offset: -1, leaderEpoch: -1, metadata: "" };
}
