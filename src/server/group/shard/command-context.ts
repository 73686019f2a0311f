import {
  type KafkaError,
  type ErrorName,
  errorCode,
} from "../../../protocol/errors/kafka-error.ts";
import type { JoinGroupResponse } from "../../../protocol/messages/11-join-group.ts";
import type { SyncGroupResponse } from "../../../protocol/messages/14-sync-group.ts";
import { EMPTY_ASSIGNMENT, type GroupDraft } from "./classic-group.ts";
import type {
  HandleContext,
  CoordinatorResult,
  Reply,
  TimerChange,
  TransactionalAppend,
} from "../../coordinator/core.ts";
import type { ShareGroupConfig } from "../../config/share-group-config.ts";
import type { ConfigImage } from "../../metadata/image.ts";
import type { GroupCommand, GroupResponses } from "./commands.ts";
import type { ConsumerProtocolOptions } from "./consumer-options.ts";
import type { GroupRecord } from "./records.ts";
import type { StateOperation } from "./share-group.ts";
import type { TopicCatalog } from "./topic-catalog.ts";

/** The broker configs that govern groups. */
export interface GroupOptions {
  /** `group.min.session.timeout.ms` */
  readonly minSessionTimeoutMs: number;
  /** `group.max.session.timeout.ms` */
  readonly maxSessionTimeoutMs: number;
  /** `group.max.size` */
  readonly maxSize: number;
  /** `group.initial.rebalance.delay.ms` */
  readonly initialRebalanceDelayMs: number;
  /** `offset.metadata.max.bytes` */
  readonly offsetMetadataMaxBytes: number;
  /** Max batch size that __consumer_offsets accepts. */
  readonly maxBatchBytes: number;
  /** `offsets.retention.minutes`, in milliseconds. */
  readonly offsetsRetentionMs: number;
  /** `offsets.retention.check.interval.ms` */
  readonly offsetsRetentionCheckIntervalMs: number;
  readonly consumer: ConsumerProtocolOptions;
  readonly share: {
    /** `group.share.max.size` */
    readonly maxSize: number;
    /** `group.share.initialize.retry.interval.ms` */
    readonly initializeRetryIntervalMs: number;
    readonly configOf: (groupConfig: ConfigImage) => ShareGroupConfig;
  };
}

type TimerKind = "session" | "join" | "sync" | "rebalance";

/**
 * The context of one group command. It provides the config and current time, and collects the
 * command's records, replies, effects and timer changes.
 */
export class GroupCommandContext {
  readonly options: GroupOptions;
  readonly topics: TopicCatalog;
  readonly nowMs: number;
  readonly ticket: number | null;
  readonly records: GroupRecord[] = [];
  readonly effects: StateOperation[] = [];
  readonly #replies: Reply[] = [];
  readonly #timers: TimerChange<GroupCommand>[] = [];
  transaction: TransactionalAppend | undefined;
  onRejected: ((error: KafkaError) => GroupCommand) | null = null;

  constructor(options: GroupOptions, topics: TopicCatalog, handleContext: HandleContext) {
    this.options = options;
    this.topics = topics;
    this.nowMs = handleContext.nowMs;
    this.ticket = handleContext.ticket;
  }

  result(): CoordinatorResult<GroupCommand, GroupRecord, StateOperation> {
    return {
      records: this.records,
      transaction: this.transaction,
      replies: this.#replies,
      effects: this.effects,
      timers: this.#timers,
      onRejected: this.onRejected,
    };
  }

  /** Responds to the request that issued this command. */
  reply(response: GroupResponses[keyof GroupResponses]): void {
    this.replyTo(this.ticket, response);
  }

  replyTo(ticket: number | null, response: GroupResponses[keyof GroupResponses]): void {
    if (ticket !== null) this.#replies.push({ ticket, response });
  }

  schedule(key: string, delayMs: number, command: GroupCommand): void {
    this.#timers.push({ kind: "schedule", key, delayMs, command });
  }

  /** Starts a timer, unless one with this key is running. */
  scheduleIfAbsent(key: string, delayMs: number, command: GroupCommand): void {
    this.#timers.push({ kind: "schedule", key, delayMs, command, keepsExisting: true });
  }

  cancel(key: string): void {
    this.#timers.push({ kind: "cancel", key });
  }

  /** Restarts the session timer of a member or pending member. */
  renewSession(groupId: string, memberId: string, timeoutMs: number): void {
    this.schedule(timerKey("session", groupId, memberId), timeoutMs, {
      kind: "expireMember",
      groupId,
      memberId,
    });
  }

  /**
   * Removes a member from the group, cancels its session timer, and fails its waiting requests with
   * UNKNOWN_MEMBER_ID.
   */
  removeMember(group: GroupDraft, memberId: string): void {
    const member = group.members.get(memberId);
    if (member !== undefined) {
      this.replyTo(member.joinTicket, joinError("", "UNKNOWN_MEMBER_ID"));
      this.replyTo(member.syncTicket, syncError("UNKNOWN_MEMBER_ID"));
    }
    group.remove(memberId);
    this.cancel(timerKey("session", group.groupId, memberId));
  }
}

/** Builds the key of a group timer. The length prefix keeps keys unique when ids contain colons. */
export function timerKey(kind: TimerKind, groupId: string, memberId = ""): string {
  return `${kind}:${groupId.length}:${groupId}:${memberId}`;
}

/** Builds a JoinGroup error response. */
export function joinError(memberId: string, error: ErrorName): JoinGroupResponse {
  return {
    throttleTimeMs: 0,
    errorCode: errorCode(error),
    generationId: -1,
    protocolType: null,
    protocolName: null,
    leader: "",
    skipAssignment: false,
    memberId,
    members: [],
  };
}

/** Builds a SyncGroup error response. */
export function syncError(error: ErrorName): SyncGroupResponse {
  return {
    throttleTimeMs: 0,
    errorCode: errorCode(error),
    protocolType: null,
    protocolName: null,
    assignment: EMPTY_ASSIGNMENT,
  };
}
