import type { Uuid } from "../../../base/ids.ts";
import type { WideInt64 } from "../../../base/int64.ts";
import type { ErrorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type {
  HeartbeatRequest,
  HeartbeatResponse,
} from "../../../protocol/messages/12-heartbeat.ts";
import type {
  JoinGroupRequest,
  JoinGroupResponse,
} from "../../../protocol/messages/11-join-group.ts";
import type {
  SyncGroupRequest,
  SyncGroupResponse,
} from "../../../protocol/messages/14-sync-group.ts";
import type {
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
} from "../../../protocol/messages/68-consumer-group-heartbeat.ts";
import type {
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse,
} from "../../../protocol/messages/76-share-group-heartbeat.ts";
import type { TransactionMarker } from "../../transaction/contract.ts";
import type { PartitionKey } from "./partition-keys.ts";
import type { StateOperation } from "./share-group.ts";

/** The API version, client id and host of the client that sent a group request. */
export interface Caller {
  readonly apiVersion: number;
  readonly clientId: string;
  readonly clientHost: string;
}

export interface JoinCommand {
  readonly kind: "join";
  readonly request: JoinGroupRequest;
  readonly caller: Caller;
  /** Random suffix for the member id, used if the coordinator has to generate one. */
  readonly memberIdSuffix: string;
}

export interface SyncCommand {
  readonly kind: "sync";
  readonly request: SyncGroupRequest;
}

export interface HeartbeatCommand {
  readonly kind: "heartbeat";
  readonly request: HeartbeatRequest;
}

/** A valid ConsumerGroupHeartbeat request. Its member id is never empty. */
export interface ConsumerHeartbeatCommand {
  readonly kind: "consumerHeartbeat";
  readonly request: ConsumerGroupHeartbeatRequest;
  readonly caller: Caller;
}

export interface ConsumerHeartbeatResult {
  readonly response: Omit<
    ConsumerGroupHeartbeatResponse,
    "throttleTimeMs" | "errorCode" | "errorMessage"
  >;
  /** The member's regular expression if it should be matched against the topics now, or null. */
  readonly regexToResolve: string | null;
}

/** Stores the topics that a consumer group's regular expression matches. */
export interface RegexResolvedCommand {
  readonly kind: "regexResolved";
  readonly groupId: string;
  readonly regex: string;
  readonly topics: ReadonlySet<string>;
  /** The offset of the cluster metadata that was searched. */
  readonly version: number;
}

/** A valid ShareGroupHeartbeat request. */
export interface ShareHeartbeatCommand {
  readonly kind: "shareHeartbeat";
  readonly request: ShareGroupHeartbeatRequest;
  readonly caller: Caller;
}

export type ShareHeartbeatResult = Omit<
  ShareGroupHeartbeatResponse,
  "throttleTimeMs" | "errorCode" | "errorMessage"
>;

export interface AlterShareOffsetsCommand {
  readonly kind: "alterShareOffsets";
  readonly groupId: string;
  readonly startOffsets: ReadonlyMap<PartitionKey, number>;
}

export interface DeleteShareOffsetsCommand {
  readonly kind: "deleteShareOffsets";
  readonly groupId: string;
  readonly topicNames: ReadonlySet<string>;
}

/** The share coordinator's error, or null, for each partition whose state it was asked to change. */
export type StateOutcome = ReadonlyMap<PartitionKey, KafkaError | null>;

/** Reports that all calls of an operation have settled. */
export interface StateChangedCommand {
  readonly kind: "shareStateChanged";
  readonly groupId: string;
  readonly operation: StateOperation;
  readonly outcome: StateOutcome;
}

export type ShareCommand =
  | ShareHeartbeatCommand
  | AlterShareOffsetsCommand
  | DeleteShareOffsetsCommand
  | StateChangedCommand
  | {
      readonly kind: "forgetShareTopics";
      readonly groupId: string;
      readonly topicIds: ReadonlySet<Uuid>;
    };

/** A membership request of the classic protocol. Consumer groups serve these too. */
export type ClassicCommand = JoinCommand | SyncCommand | HeartbeatCommand | LeaveCommand;

export interface LeavingMember {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly reason: string | null;
}

export interface LeaveCommand {
  readonly kind: "leave";
  readonly groupId: string;
  readonly members: readonly LeavingMember[];
}

export interface LeaveResult {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly errorCode: number;
}

/**
 * The fields that OffsetCommit and TxnOffsetCommit share. The caller has already filtered out
 * unknown topics and partitions.
 */
export interface OffsetCommit {
  readonly apiVersion: number;
  readonly groupId: string;
  readonly generationId: number;
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly offsets: readonly OffsetToCommit[];
}

export interface CommitCommand extends OffsetCommit {
  readonly kind: "commit";
  /** The retention that the client requested for these offsets, or null to use the broker's. */
  readonly retentionMs: bigint | null;
}

/** A TxnOffsetCommit request whose transaction has been verified. */
export interface TransactionalCommitCommand extends OffsetCommit {
  readonly kind: "transactionalCommit";
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** Writes the marker that commits or aborts a producer's pending offsets. */
export interface CompleteTransactionCommand {
  readonly kind: "completeTransaction";
  readonly marker: TransactionMarker;
}

export interface OffsetToCommit {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly offset: WideInt64;
  readonly leaderEpoch: number;
  readonly metadata: string;
}

/**
 * Deletes a group. The response is true once the group is gone, and otherwise the command must be
 * repeated: it is false if offsets remain, or the outcome of deleting a share group's state.
 */
export interface DeleteGroupCommand {
  readonly kind: "deleteGroup";
  readonly groupId: string;
}

/**
 * Deletes committed offsets of a group. The response has one error code per partition, in order.
 */
export interface DeleteOffsetsCommand {
  readonly kind: "deleteOffsets";
  readonly groupId: string;
  readonly partitions: readonly TopicPartition[];
}

export interface TopicPartition {
  readonly topic: string;
  readonly partitionIndex: number;
}

/** Selects the committed offsets of a group to fetch. */
export interface OffsetQuery {
  readonly groupId: string;
  /** The topics and partitions to fetch, or null for all of the group's offsets. */
  readonly topics: readonly TopicQuery[] | null;
  /** The sender, if it is a member that uses the consumer protocol. */
  readonly memberId?: string | null;
  readonly memberEpoch?: number;
}

export interface TopicQuery {
  readonly topic: string;
  /** The topic id that the offsets must belong to, or ZERO_UUID to match by name only. */
  readonly topicId: Uuid;
  readonly partitionIndexes: readonly number[];
}

export interface FetchCommand {
  readonly kind: "fetch";
  readonly query: OffsetQuery;
}

export interface TopicOffsets {
  readonly topic: string;
  /** The id of the topic that the offsets were committed for, or ZERO_UUID if unknown. */
  readonly topicId: Uuid;
  readonly partitions: readonly PartitionOffset[];
}

export interface PartitionOffset {
  readonly partitionIndex: number;
  /** Whether the offset is withheld, because an open transaction may still change it. */
  readonly isUnstable: boolean;
  /** The committed offset, or -1 if there is none or it is withheld. */
  readonly offset: WideInt64;
  readonly leaderEpoch: number;
  readonly metadata: string;
}

/** A group command that comes from a timer or from the broker itself, and has no response. */
export type InternalCommand =
  | { readonly kind: "expireMember"; readonly groupId: string; readonly memberId: string }
  | { readonly kind: "completeJoin"; readonly groupId: string }
  | {
      readonly kind: "completeInitialJoin";
      readonly groupId: string;
      readonly delayMs: number;
      readonly remainingMs: number;
    }
  | { readonly kind: "expirePendingSync"; readonly groupId: string; readonly generationId: number }
  | {
      readonly kind: "assignmentRejected";
      readonly groupId: string;
      readonly generationId: number;
      readonly error: ErrorName;
    }
  /** Expires offsets. `round` is the scan to resume, or null to start a new one. */
  | { readonly kind: "expireOffsets"; readonly round: SweepRound | null }
  | {
      readonly kind: "deleteTopics";
      /** The ids of the deleted topics, by name. A new topic may have reused the name since. */
      readonly topics: ReadonlyMap<string, Uuid>;
      readonly round: SweepRound | null;
    };

/**
 * The progress of a scan over all groups that takes several commands. `next` is the index of the
 * next group to visit.
 */
export interface SweepRound {
  readonly groupIds: readonly string[];
  readonly next: number;
}

export type GroupCommand =
  | ShareCommand
  | ClassicCommand
  | ConsumerHeartbeatCommand
  | RegexResolvedCommand
  | CommitCommand
  | TransactionalCommitCommand
  | CompleteTransactionCommand
  | FetchCommand
  | DeleteGroupCommand
  | DeleteOffsetsCommand
  | InternalCommand;

/** The response to each kind of command that a request submits. */
export interface GroupResponses {
  readonly join: JoinGroupResponse;
  readonly sync: SyncGroupResponse;
  readonly heartbeat: HeartbeatResponse;
  readonly leave: readonly LeaveResult[];
  readonly consumerHeartbeat: ConsumerHeartbeatResult;
  readonly regexResolved: null;
  readonly shareHeartbeat: ShareHeartbeatResult;
  readonly alterShareOffsets: StateOutcome;
  readonly deleteShareOffsets: StateOutcome;
  /** One error code per offset, in order. */
  readonly commit: readonly number[];
  /** One error code per offset, in order. */
  readonly transactionalCommit: readonly number[];
  readonly completeTransaction: null;
  readonly fetch: readonly TopicOffsets[];
  readonly deleteGroup: boolean | StateOutcome;
  readonly deleteOffsets: readonly number[];
}
