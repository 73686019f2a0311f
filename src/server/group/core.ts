import { unreachable } from "../../base/assert.ts";
import { handleClassicRequest } from "./consumer/classic-members.ts";
import { removeMembers } from "./consumer/downgrade.ts";
import { GroupUpdate } from "./consumer/group-update.ts";
import { consumerGroupHeartbeat } from "./consumer/heartbeat.ts";
import { startMemberTimers } from "./consumer/members.ts";
import { storeResolvedRegex } from "./consumer/subscriptions.ts";
import { GroupDraft } from "./shard/classic-group.ts";
import type { CoordinatorCore, HandleContext, CoordinatorResult } from "../coordinator/core.ts";
import { deleteTopics, expireOffsets, scheduleExpiry } from "./expiry.ts";
import type {
  ClassicCommand,
  ConsumerHeartbeatCommand,
  GroupCommand,
  InternalCommand,
  RegexResolvedCommand,
  ShareCommand,
} from "./shard/commands.ts";
import { deleteGroup, deleteOffsets } from "./deletion.ts";
import { decodeGroupRecord, encodeGroupRecord, type GroupRecord } from "./shard/records.ts";
import { GroupsState } from "./shard/state.ts";
import { type GroupOptions, GroupCommandContext, joinError } from "./shard/command-context.ts";
import { joinGroup } from "./classic/join-group.ts";
import { expireMember, heartbeat, leaveGroup } from "./classic/membership.ts";
import {
  commitOffsets,
  commitTransactionalOffsets,
  completeTransaction,
  findOffsets,
} from "./offsets.ts";
import { completeInitialJoin, completeJoin, prepareRebalance } from "./classic/rebalance.ts";
import { replayGroupRecord } from "./shard/replay.ts";
import type { Timeline } from "../coordinator/timeline.ts";
import { expirePendingSync, failSync, syncGroup } from "./classic/sync-group.ts";
import type { TopicCatalog } from "./shard/topic-catalog.ts";
import type { StateOperation } from "./shard/share-group.ts";
import { alterShareOffsets, deleteShareOffsets } from "./share/admin.ts";
import { ShareGroupUpdate } from "./share/group-update.ts";
import { removeShareMember, shareGroupHeartbeat } from "./share/heartbeat.ts";
import { completeOperation, forgetTopics } from "./share/state-partitions.ts";

type GroupCommandResult = CoordinatorResult<GroupCommand, GroupRecord, StateOperation>;
type DraftCommand = Exclude<InternalCommand, { kind: "expireOffsets" | "deleteTopics" }>;

const SHARE_COMMANDS: Readonly<Record<ShareCommand["kind"], true>> = {
  shareHeartbeat: true,
  alterShareOffsets: true,
  deleteShareOffsets: true,
  shareStateChanged: true,
  forgetShareTopics: true,
};

/**
 * The group coordinator's state machine: all types of group and committed offsets, with no
 * I/O (Kafka's GroupCoordinatorShard).
 */
export class GroupCore implements CoordinatorCore<
  GroupsState,
  GroupCommand,
  GroupRecord,
  StateOperation
> {
  readonly #options: GroupOptions;
  readonly #topics: TopicCatalog;

  constructor(options: GroupOptions, topics: TopicCatalog) {
    this.#options = options;
    this.#topics = topics;
  }

  readonly createState = (timeline: Timeline): GroupsState => new GroupsState(timeline);
  readonly replay = replayGroupRecord;
  readonly replayMarker = (state: GroupsState, producerId: number, isCommit: boolean): void =>
    state.completeTransaction(producerId, isCommit);
  readonly encode = (record: GroupRecord) =>
    encodeGroupRecord(record, this.#options.consumer.switches);
  readonly decode = decodeGroupRecord;

  handle(
    state: GroupsState,
    command: GroupCommand,
    handleContext: HandleContext,
  ): GroupCommandResult {
    const context = new GroupCommandContext(this.#options, this.#topics, handleContext);
    switch (command.kind) {
      case "commit":
        commitOffsets(state, command, context);
        break;
      case "transactionalCommit":
        commitTransactionalOffsets(state, command, context);
        break;
      case "completeTransaction":
        completeTransaction(state, command, context);
        break;
      case "fetch":
        context.reply(findOffsets(state, command.query, "stable"));
        break;
      case "deleteGroup":
        deleteGroup(state, command, context);
        break;
      case "deleteOffsets":
        deleteOffsets(state, command, context);
        break;
      case "expireOffsets":
        expireOffsets(state, command.round, context);
        break;
      case "deleteTopics":
        deleteTopics(state, command, context);
        break;
      default:
        if (isShareCommand(command)) handleShareCommand(state, command, context);
        else handleMembershipCommand(state, command, context);
    }
    return context.result();
  }

  /** Starts a session timer for every loaded member, and schedules offset expiration. */
  onLoaded(state: GroupsState, handleContext: HandleContext): GroupCommandResult {
    const context = new GroupCommandContext(this.#options, this.#topics, handleContext);
    for (const [groupId, group] of [...state.groups.entries()]) {
      for (const { memberId, sessionTimeoutMs } of group.members.values()) {
        context.renewSession(groupId, memberId, sessionTimeoutMs);
      }
      if (group.members.size > this.#options.maxSize) {
        // `group.max.size` was lowered. Rebalance, so that members commit their offsets before the
        // excess ones are rejected.
        const draft = GroupDraft.of(group);
        prepareRebalance(context, draft);
        state.groups.set(groupId, draft);
      }
    }
    for (const [, group] of state.consumerGroups.entries()) {
      startMemberTimers(new GroupUpdate(state, context, group));
    }
    for (const [, group] of state.shareGroups.entries()) {
      const update = new ShareGroupUpdate(state, context, group);
      for (const memberId of group.members.keys()) update.renewSession(memberId);
    }
    scheduleExpiry(context);
    return context.result();
  }
}

function isShareCommand(command: GroupCommand): command is ShareCommand {
  return command.kind in SHARE_COMMANDS;
}

function handleShareCommand(
  state: GroupsState,
  command: ShareCommand,
  context: GroupCommandContext,
): void {
  if (command.kind === "shareHeartbeat") shareGroupHeartbeat(state, command, context);
  else if (command.kind === "alterShareOffsets") alterShareOffsets(state, command, context);
  else if (command.kind === "deleteShareOffsets") deleteShareOffsets(state, command, context);
  else {
    const update = ShareGroupUpdate.find(state, context, command.groupId);
    if (update === null) return;
    if (command.kind === "shareStateChanged") completeOperation(update, command);
    else forgetTopics(update, command.topicIds);
  }
}

function handleMembershipCommand(
  state: GroupsState,
  command: ClassicCommand | ConsumerHeartbeatCommand | RegexResolvedCommand | DraftCommand,
  context: GroupCommandContext,
): void {
  switch (command.kind) {
    case "join":
    case "sync":
    case "heartbeat":
    case "leave":
      handleClassicCommand(state, command, context);
      break;
    case "consumerHeartbeat":
      consumerGroupHeartbeat(state, command, context);
      break;
    case "regexResolved": {
      const update = GroupUpdate.find(state, context, command.groupId);
      if (update !== null) storeResolvedRegex(update, command);
      context.reply(null);
      break;
    }
    default:
      handleDraftCommand(state, command, context);
  }
}

function handleClassicCommand(
  state: GroupsState,
  command: ClassicCommand,
  context: GroupCommandContext,
): void {
  const { groupId } = command.kind === "leave" ? command : command.request;
  const update = GroupUpdate.find(state, context, groupId);
  if (update !== null) handleClassicRequest(update, command);
  else if (command.kind === "join" && state.shareGroups.has(groupId))
    context.reply(joinError("", "INCONSISTENT_GROUP_PROTOCOL"));
  else if (command.kind === "join") joinGroup(state, command, context);
  else if (command.kind === "sync") syncGroup(state, command, context);
  else if (command.kind === "heartbeat") heartbeat(state, command, context);
  else leaveGroup(state, command, context);
}

/** Removes a member of a consumer group or a share group. Returns whether there was one. */
function maybeExpireModernMember(
  state: GroupsState,
  { groupId, memberId }: Extract<DraftCommand, { kind: "expireMember" }>,
  context: GroupCommandContext,
): boolean {
  const update =
    GroupUpdate.find(state, context, groupId) ?? ShareGroupUpdate.find(state, context, groupId);
  if (update?.group.members.has(memberId) !== true) return false;
  if (update instanceof GroupUpdate) removeMembers(update, [memberId]);
  else removeShareMember(update, memberId);
  return true;
}

/**
 * Handles a command that a timer or a rejected append triggered for one group. The group may have
 * been deleted or moved on since.
 */
function handleDraftCommand(
  state: GroupsState,
  command: DraftCommand,
  context: GroupCommandContext,
): void {
  if (command.kind === "expireMember" && maybeExpireModernMember(state, command, context)) return;
  const existing = state.groups.get(command.groupId);
  if (existing === undefined) return;
  const group = GroupDraft.of(existing);
  switch (command.kind) {
    case "expireMember":
      expireMember(context, group, command.memberId);
      break;
    case "completeJoin":
      completeJoin(context, group);
      break;
    case "completeInitialJoin":
      completeInitialJoin(context, group, command.delayMs, command.remainingMs);
      break;
    case "expirePendingSync":
      expirePendingSync(context, group, command.generationId);
      break;
    case "assignmentRejected":
      failSync(context, group, command.generationId, command.error);
      break;
    default:
      unreachable(command);
  }
  state.groups.set(group.groupId, group);
}
