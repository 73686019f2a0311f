import { groupOverrides } from "../../metadata/image.ts";
import { type GroupCommandContext, timerKey } from "../shard/command-context.ts";
import type { ConsumerGroup, ConsumerGroupChange } from "../shard/consumer-group.ts";
import type { GroupTiming } from "../shard/consumer-options.ts";
import type { ModernGroup, ModernGroupChange } from "../shard/modern-group.ts";
import { writeGroupRecord } from "../shard/replay.ts";
import type { GroupsState } from "../shard/state.ts";
import type { Switches } from "../../config/switches.ts";

/** One command's access to a consumer group or a share group, for the logic that both use. */
export interface ModernUpdate {
  readonly context: GroupCommandContext;
  readonly group: ModernGroup;
  /** Writes a record and applies it. The two types store members differently, but delete them alike. */
  write(change: ModernGroupChange<never, never>): void;
}

/** One command's access to one consumer group: its records, its config and its members' timers. */
export class GroupUpdate implements ModernUpdate {
  readonly state: GroupsState;
  readonly context: GroupCommandContext;
  readonly group: ConsumerGroup;

  constructor(state: GroupsState, context: GroupCommandContext, group: ConsumerGroup) {
    this.state = state;
    this.context = context;
    this.group = group;
  }

  /** Returns the update for a consumer group, or null if the id names none. */
  static find(
    state: GroupsState,
    context: GroupCommandContext,
    groupId: string,
  ): GroupUpdate | null {
    const group = state.consumerGroups.get(groupId);
    return group === undefined ? null : new GroupUpdate(state, context, group);
  }

  get switches(): Switches {
    return this.context.options.consumer.switches;
  }

  /** Writes a record and applies it to the group. */
  write(change: ConsumerGroupChange): void {
    writeGroupRecord(this.state, this.context, { groupId: this.group.groupId, ...change });
  }

  timingMs(name: GroupTiming): number {
    const { options, topics } = this.context;
    return options.consumer.timingMs(name, groupOverrides(topics.image(), this.group.groupId));
  }

  renewSession(memberId: string): void {
    const timeoutMs =
      this.group.members.get(memberId)?.classic?.sessionTimeoutMs ??
      this.timingMs("session.timeout.ms");
    this.context.renewSession(this.group.groupId, memberId, timeoutMs);
  }

  /**
   * Starts the timer that removes a member unless it takes its next step in a rebalance: revoking
   * partitions or, in the classic protocol, sending JoinGroup or SyncGroup. A running timer is kept.
   */
  startRebalanceTimeout(memberId: string): void {
    const { groupId, members } = this.group;
    const timeoutMs = Math.max(members.get(memberId)?.rebalanceTimeoutMs ?? 0, 0);
    const key = timerKey("rebalance", groupId, memberId);
    this.context.scheduleIfAbsent(key, timeoutMs, { kind: "expireMember", groupId, memberId });
  }

  cancelRebalanceTimeout(memberId: string): void {
    this.context.cancel(timerKey("rebalance", this.group.groupId, memberId));
  }
}
