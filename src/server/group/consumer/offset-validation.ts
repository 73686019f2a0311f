import type { ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { TimelineMap } from "../../coordinator/timeline.ts";
import type { CommitCommand, OffsetQuery, TransactionalCommitCommand } from "../shard/commands.ts";
import type { ConsumerGroup } from "../shard/consumer-group.ts";
import { partitionKey } from "../shard/partition-keys.ts";
import type { GroupsState } from "../shard/state.ts";

/**
 * Validates the member and epoch of a commit to a consumer group (invariant `stale-commit-rejected`).
 * A commit can race with the heartbeat that raises the epoch, so an older epoch is accepted for
 * partitions that the member has owned ever since (KIP-1251).
 */
export function validateConsumerCommit(
  group: ConsumerGroup,
  command: CommitCommand | TransactionalCommitCommand,
): ErrorName | null {
  const { memberId, generationId: epoch } = command;
  if (epoch < 0 && group.members.size === 0) return null;
  const member = group.members.get(memberId);
  if (member === undefined) return "UNKNOWN_MEMBER_ID";
  // Classic consumers know only the errors of the classic protocol.
  const knowsEpochs = member.classic === null && hasConsumerProtocolErrors(command);
  if (member.classic === null && command.kind === "commit" && !knowsEpochs)
    return "UNSUPPORTED_VERSION";
  const { memberEpoch, assigned, pendingRevocation } = group.currentOf(memberId);
  if (epoch === memberEpoch) return null;
  const hasOwnedAll = command.offsets.every(({ topicId, partitionIndex }) => {
    const key = partitionKey(topicId, partitionIndex);
    return (assigned.get(key) ?? pendingRevocation.get(key) ?? Infinity) <= epoch;
  });
  if (epoch < memberEpoch && hasOwnedAll) return null;
  return knowsEpochs ? "STALE_MEMBER_EPOCH" : "ILLEGAL_GENERATION";
}

/** Whether the version of a commit has the errors STALE_MEMBER_EPOCH and GROUP_ID_NOT_FOUND. */
export function hasConsumerProtocolErrors(
  command: CommitCommand | TransactionalCommitCommand,
): boolean {
  return command.apiVersion >= (command.kind === "commit" ? 9 : 6);
}

/** Validates the member and epoch of an OffsetFetch request. Admin clients send neither. */
export function validateConsumerFetch(
  state: GroupsState,
  { groupId, memberId = null, memberEpoch = -1 }: OffsetQuery,
  view: "committed" | "stable",
): ErrorName | null {
  const read = <V>(table: TimelineMap<string, V>, key: string | null): V | undefined => {
    if (key === null) return undefined;
    return view === "committed" ? table.getCommitted(key) : table.get(key);
  };
  const group = read(state.consumerGroups, groupId);
  if (group === undefined || (memberId === null && memberEpoch < 0)) return null;
  const member = read(group.members, memberId);
  if (member === undefined) return "UNKNOWN_MEMBER_ID";
  if (read(group.currentAssignments, memberId)?.memberEpoch === memberEpoch) return null;
  return member.classic === null ? "STALE_MEMBER_EPOCH" : "ILLEGAL_GENERATION";
}
