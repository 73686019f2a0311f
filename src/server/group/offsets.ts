import { type Uuid, ZERO_UUID } from "../../base/ids.ts";
import { errorCode, type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import { type ClassicGroup, validateMember } from "./classic-group.ts";
import type {
  CommitCommand,
  OffsetQuery,
  OffsetToCommit,
  PartitionOffset,
  TopicOffsets,
} from "./commands.ts";
import type { CommittedOffset, GroupRecord } from "./records.ts";
import type { GroupsState } from "./state.ts";
import type { GroupCommandContext } from "./command-context.ts";
import { writeGroupRecord } from "./replay.ts";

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
  const group = state.groups.get(command.groupId);
  const error =
    group === undefined ? unknownGroupError(command) : validateOffsetCommit(group, command);
  if (error !== null) throw new KafkaError(error);
  const member = group?.members.get(command.memberId);
  if (member !== undefined) {
    // A commit also counts as a heartbeat.
    context.renewSession(command.groupId, member.memberId, member.sessionTimeoutMs);
  }
  const codes = command.offsets.map((offset) => {
    if (offset.metadata.length > context.options.offsetMetadataMaxBytes) {
      return errorCode("OFFSET_METADATA_TOO_LARGE");
    }
    writeGroupRecord(state, context, recordOf(command, offset, context.nowMs));
    return errorCode("NONE");
  });
  context.reply(codes);
}

/**
 * Validates a commit to a group that does not exist. Only a commit without a generation is
 * accepted, and it creates a simple group.
 */
function unknownGroupError(command: CommitCommand): ErrorName | null {
  if (command.generationId < 0) return null;
  return command.apiVersion >= 9 ? "GROUP_ID_NOT_FOUND" : "ILLEGAL_GENERATION";
}

/**
 * Validates the member and generation of a commit, as Kafka's validateOffsetCommit does. Returns
 * the error, or null.
 */
function validateOffsetCommit(group: ClassicGroup, command: CommitCommand): ErrorName | null {
  const { memberId, groupInstanceId, generationId } = command;
  if (generationId < 0 && group.state === "Empty") return null;
  if (generationId < 0 && memberId === "" && groupInstanceId === null) return "UNKNOWN_MEMBER_ID";
  const error = validateMember(group, memberId, groupInstanceId);
  if (error !== null) return error;
  if (generationId !== group.generationId) return "ILLEGAL_GENERATION";
  // The member has joined the new generation but has no assignment yet, so it owns no partitions.
  return group.state === "CompletingRebalance" ? "REBALANCE_IN_PROGRESS" : null;
}

function recordOf(command: CommitCommand, offset: OffsetToCommit, nowMs: number): GroupRecord {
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
      expireTimestampMs: expireTimestampMs(command.retentionMs, nowMs),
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
 * The "latest" view includes them, and is for responses that wait for the commit. An unknown group
 * has no offsets, which is not an error.
 */
export function findOffsets(
  state: GroupsState,
  query: OffsetQuery,
  view: "committed" | "latest",
): readonly TopicOffsets[] {
  const isCommitted = view === "committed";
  const topics = isCommitted
    ? state.offsets.getCommitted(query.groupId)
    : state.offsets.get(query.groupId);
  if (query.topics === null) {
    return [...((isCommitted ? topics?.committedEntries() : topics?.entries()) ?? [])].map(
      ([topic, partitions]) => {
        const entries = [...(isCommitted ? partitions.committedEntries() : partitions.entries())];
        return {
          topic,
          topicId:
            entries.find(([, { topicId }]) => topicId !== ZERO_UUID)?.[1].topicId ?? ZERO_UUID,
          partitions: entries.map(([partitionIndex, value]) => present(partitionIndex, value)),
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
  return { partitionIndex, offset, leaderEpoch, metadata };
}

function absent(partitionIndex: number): PartitionOffset {
  return { partitionIndex, offset: -1, leaderEpoch: -1, metadata: "" };
}
