import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { ShareGroupConfig } from "../../config/share-group-config.ts";
import type { Switches } from "../../config/switches.ts";
import { groupOverrides } from "../../metadata/image.ts";
import type { ModernUpdate } from "../consumer/group-update.ts";
import type { GroupCommandContext } from "../shard/command-context.ts";
import { writeGroupRecord } from "../shard/replay.ts";
import type { ShareGroup, ShareGroupChange } from "../shard/share-group.ts";
import type { GroupsState } from "../shard/state.ts";

/** One command's access to one share group: its records, its config and its members' timers. */
export class ShareGroupUpdate implements ModernUpdate {
  readonly #state: GroupsState;
  readonly context: GroupCommandContext;
  readonly group: ShareGroup;

  constructor(state: GroupsState, context: GroupCommandContext, group: ShareGroup) {
    this.#state = state;
    this.context = context;
    this.group = group;
  }

  /** Returns the update for a share group, or null if the id names none. */
  static find(
    state: GroupsState,
    context: GroupCommandContext,
    groupId: string,
  ): ShareGroupUpdate | null {
    const group = state.shareGroups.get(groupId);
    return group === undefined ? null : new ShareGroupUpdate(state, context, group);
  }

  /** Returns the update for a share group. Throws KafkaError GROUP_ID_NOT_FOUND. */
  static require(
    state: GroupsState,
    context: GroupCommandContext,
    groupId: string,
    missingMessage = `Group ${groupId} not found.`,
  ): ShareGroupUpdate {
    rejectOtherType(state, groupId);
    const update = ShareGroupUpdate.find(state, context, groupId);
    if (update === null) throw new KafkaError("GROUP_ID_NOT_FOUND", missingMessage);
    return update;
  }

  /** Like `require`, but creates a missing group. The caller must write a record for it. */
  static ensure(
    state: GroupsState,
    context: GroupCommandContext,
    groupId: string,
  ): ShareGroupUpdate {
    rejectOtherType(state, groupId);
    return new ShareGroupUpdate(state, context, state.ensureShareGroup(groupId));
  }

  get switches(): Switches {
    return this.context.options.consumer.switches;
  }

  get config(): ShareGroupConfig {
    const { options, topics } = this.context;
    return options.share.configOf(groupOverrides(topics.image(), this.group.groupId));
  }

  /** Writes a record and applies it to the group. */
  write(change: ShareGroupChange): void {
    const { groupId } = this.group;
    writeGroupRecord(this.#state, this.context, { kind: "share", groupId, change });
  }

  renewSession(memberId: string): void {
    this.context.renewSession(this.group.groupId, memberId, this.config.sessionTimeoutMs);
  }
}

/** Throws KafkaError GROUP_ID_NOT_FOUND if the id names a group of another type, even an empty one. */
export function rejectOtherType(state: GroupsState, groupId: string): void {
  if (state.findGroup(groupId) === undefined) return;
  throw new KafkaError("GROUP_ID_NOT_FOUND", `Group ${groupId} is not a share group.`);
}
