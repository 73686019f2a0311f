// The outcomes of the requests to a group coordinator.
import {
  APPLICATION_CRASHES,
  BROKER_CRASH,
  COORDINATOR_MOVED,
  LATE_REQUEST,
  LATE_RESPONSE,
  LOST_REQUEST,
  LOST_RESPONSE,
  SHUTDOWN,
  SILENT_CONNECTION,
  SLOW_RESPONSE,
  STALLED_CONNECTION,
  THROTTLED,
} from "./general.ts";
import {
  type BrokerError,
  failedAfterEffect,
  fatal,
  fromVersion,
  only,
  partial,
  persistent,
  rejected,
  REJOIN_MS,
  type Requirement,
  type Row,
  SERVER_ERROR,
  toldToRejoin,
  unauthorized,
} from "./rows.ts";
import { TRANSACTION_TIMED_OUT } from "./transactions.ts";

const CONSUMER_PROTOCOL: Requirement = {
  label: "group.protocol=consumer",
  holds: ({ applicationApis = [] }) => applicationApis.includes("ConsumerGroupHeartbeat"),
};
const CLASSIC_PROTOCOL: Requirement = {
  label: "group.protocol=classic",
  holds: ({ applicationApis }) => applicationApis?.includes("JoinGroup") ?? true,
};
const WITHOUT_EPOCHS: Requirement = {
  label: "group.protocol=classic or before v6",
  holds: (request, situation) =>
    request.apiVersion < 6 || CLASSIC_PROTOCOL.holds(request, situation),
};
const TRANSACTIONAL_OFFSETS: Requirement = {
  label: "offsets committed in transactions",
  holds: ({ applicationApis = [] }) => applicationApis.includes("TxnOffsetCommit"),
};

const NOT_COORDINATOR: BrokerError = {
  error: "NOT_COORDINATOR",
  cause: "The broker has not yet learned that it is the coordinator.",
  source: "CoordinatorRuntime.contextOrThrow",
  likelihood: "routine",
};
const LOADING: BrokerError = {
  error: "COORDINATOR_LOAD_IN_PROGRESS",
  cause: "The coordinator is still loading its partition of __consumer_offsets.",
  source: "CoordinatorRuntime.withActiveContextOrThrow",
  likelihood: "routine",
};
const INACTIVE: BrokerError = {
  error: "COORDINATOR_NOT_AVAILABLE",
  cause: "The coordinator is starting or shutting down.",
  source: "GroupCoordinatorService",
  likelihood: "routine",
};
const WRITE_TIMED_OUT: BrokerError = {
  error: "COORDINATOR_NOT_AVAILABLE",
  cause: "The coordinator's write is not replicated in time.",
  source: "CoordinatorOperationExceptionHelper.handleOperationException",
  likelihood: "occasional",
};
const RESIGNED: BrokerError = {
  error: "NOT_COORDINATOR",
  cause: "The coordinator is replaced while it waits for followers that already have its write.",
  source: "CoordinatorRuntime.CoordinatorContext.unload",
  likelihood: "routine",
};
const UNKNOWN_TOPIC: BrokerError = {
  error: "UNKNOWN_TOPIC_OR_PARTITION",
  cause: "The coordinator's metadata lags behind the creation of the partition.",
  source: "KafkaApis.handleOffsetCommitRequest, KafkaApis.handleTxnOffsetCommitRequest",
  likelihood: "occasional",
};
const PENDING_OFFSETS: BrokerError = {
  error: "UNSTABLE_OFFSET_COMMIT",
  cause: "A transaction with offsets of the group has not completed.",
  source: "OffsetMetadataManager.fetchOffsets",
  likelihood: "routine",
};

// A rebalance cannot reach the next three states while a member's request is held. So these errors are
// injected. The member then joins again, as it would have had to, and the group accepts that.
const NEW_REBALANCE: BrokerError = {
  error: "REBALANCE_IN_PROGRESS",
  cause: "Another rebalance has begun since the member joined.",
  source: "GroupMetadataManager.classicGroupSyncToClassicGroup",
  likelihood: "routine",
};
const AWAITING_ASSIGNMENT: BrokerError = {
  error: "REBALANCE_IN_PROGRESS",
  cause: "The group waits for its leader's assignment.",
  source: "ClassicGroup.validateOffsetCommit",
  likelihood: "routine",
};
const OLD_GENERATION: BrokerError = {
  error: "ILLEGAL_GENERATION",
  cause: "A rebalance has completed since the client built the request.",
  source: "ClassicGroup.validateOffsetCommit",
  likelihood: "routine",
};
const STALE_EPOCH: BrokerError = {
  error: "STALE_MEMBER_EPOCH",
  cause: "A heartbeat has raised the member's epoch since the client built the request.",
  source: "ConsumerGroup.validateMemberEpoch",
  likelihood: "routine",
};

const REBALANCE: Row = {
  name: "rebalance",
  description:
    "Another member joins and leaves. A classic member gets REBALANCE_IN_PROGRESS, and any other a new assignment.",
  source: "GroupMetadataManager.classicGroupHeartbeat, GroupMetadataManager.consumerGroupHeartbeat",
  group: "rebalance",
  likelihood: "routine",
  estimatedMs: REJOIN_MS,
  step: { fault: { kind: "rebalance" } },
};
const MEMBER_EXPIRED: Row = {
  name: "member-expired",
  description:
    "The member's session expires. The request gets UNKNOWN_MEMBER_ID, and has no effect.",
  source: "ClassicGroup.validateMember, ConsumerGroup.getOrMaybeCreateMember",
  group: "fenced",
  likelihood: "occasional",
  estimatedMs: REJOIN_MS,
  step: { fault: { kind: "expire-member" } },
};

/** The outcomes of any request to a group coordinator. */
const FAILOVER = [LOST_REQUEST, COORDINATOR_MOVED, rejected(NOT_COORDINATOR), rejected(INACTIVE)];
const SLOW_LOAD = [rejected(LOADING), persistent(rejected(LOADING))];
/** The outcomes of a request for which the coordinator writes a record. */
const UNCERTAIN_WRITE = [
  LOST_RESPONSE,
  failedAfterEffect(RESIGNED),
  failedAfterEffect(WRITE_TIMED_OUT),
];

export const JOIN_GROUP: readonly Row[] = [
  ...FAILOVER,
  ...SLOW_LOAD,
  LOST_RESPONSE,
  ...SHUTDOWN,
  MEMBER_EXPIRED,
  SLOW_RESPONSE,
  STALLED_CONNECTION,
  unauthorized("GROUP", "handleJoinGroupRequest"),
  fatal(
    "GROUP_MAX_SIZE_REACHED",
    "The group has group.max.size members.",
    "GroupMetadataManager.classicGroupJoinToClassicGroup",
  ),
  SERVER_ERROR,
];

/** A loading coordinator responds with REBALANCE_IN_PROGRESS. */
export const SYNC_GROUP: readonly Row[] = [
  ...FAILOVER,
  ...UNCERTAIN_WRITE,
  toldToRejoin(NEW_REBALANCE),
  ...SHUTDOWN,
  MEMBER_EXPIRED,
  SLOW_RESPONSE,
  STALLED_CONNECTION,
  unauthorized("GROUP", "handleSyncGroupRequest"),
  SERVER_ERROR,
];

/** A loading coordinator responds without an error. */
export const HEARTBEAT: readonly Row[] = [
  ...FAILOVER,
  REBALANCE,
  persistent(rejected(INACTIVE)),
  MEMBER_EXPIRED,
  SLOW_RESPONSE,
  SILENT_CONNECTION,
  unauthorized("GROUP", "handleHeartbeatRequest"),
  SERVER_ERROR,
];

/** Clients ignore the error, so one of each kind is enough. */
export const LEAVE_GROUP: readonly Row[] = [
  LOST_REQUEST,
  LOST_RESPONSE,
  rejected(NOT_COORDINATOR),
  rejected(LOADING),
  SILENT_CONNECTION,
];

export const SHARE_GROUP_HEARTBEAT: readonly Row[] = [...FAILOVER, REBALANCE, SLOW_RESPONSE];

export const CONSUMER_GROUP_HEARTBEAT: readonly Row[] = [
  ...FAILOVER,
  ...SLOW_LOAD,
  ...UNCERTAIN_WRITE,
  REBALANCE,
  MEMBER_EXPIRED,
  SLOW_RESPONSE,
  BROKER_CRASH,
  SILENT_CONNECTION,
  unauthorized("GROUP", "handleConsumerGroupHeartbeat"),
  SERVER_ERROR,
];

export const OFFSET_COMMIT: readonly Row[] = [
  ...FAILOVER,
  ...SLOW_LOAD,
  ...UNCERTAIN_WRITE,
  ...only(CLASSIC_PROTOCOL, toldToRejoin(AWAITING_ASSIGNMENT), toldToRejoin(OLD_GENERATION)),
  ...only(CONSUMER_PROTOCOL, ...only(fromVersion(9), toldToRejoin(STALE_EPOCH))),
  ...SHUTDOWN,
  ...APPLICATION_CRASHES,
  MEMBER_EXPIRED,
  persistent(failedAfterEffect(WRITE_TIMED_OUT)),
  rejected(UNKNOWN_TOPIC),
  partial(rejected(UNKNOWN_TOPIC)),
  SLOW_RESPONSE,
  ...only(fromVersion(3), THROTTLED),
  BROKER_CRASH,
  SILENT_CONNECTION,
  LATE_RESPONSE,
  LATE_REQUEST,
  unauthorized("GROUP", "handleOffsetCommitRequest"),
  unauthorized("TOPIC", "handleOffsetCommitRequest"),
  SERVER_ERROR,
];

export const OFFSET_FETCH: readonly Row[] = [
  ...FAILOVER,
  ...SLOW_LOAD,
  ...only(
    TRANSACTIONAL_OFFSETS,
    ...only(
      fromVersion(7),
      rejected(PENDING_OFFSETS),
      partial(rejected(PENDING_OFFSETS)),
      persistent(rejected(PENDING_OFFSETS)),
    ),
  ),
  ...only(CONSUMER_PROTOCOL, ...only(fromVersion(9), toldToRejoin(STALE_EPOCH))),
  SLOW_RESPONSE,
  SILENT_CONNECTION,
  unauthorized("GROUP", "handleOffsetFetchRequest"),
  unauthorized("TOPIC", "handleOffsetFetchRequest"),
  SERVER_ERROR,
];

export const TXN_OFFSET_COMMIT: readonly Row[] = [
  ...FAILOVER,
  ...only(fromVersion(2), ...SLOW_LOAD),
  ...UNCERTAIN_WRITE,
  ...only(fromVersion(3), ...only(WITHOUT_EPOCHS, toldToRejoin(OLD_GENERATION)), MEMBER_EXPIRED),
  ...only(CONSUMER_PROTOCOL, ...only(fromVersion(6), toldToRejoin(STALE_EPOCH))),
  ...SHUTDOWN,
  ...APPLICATION_CRASHES,
  TRANSACTION_TIMED_OUT,
  rejected(UNKNOWN_TOPIC),
  partial(rejected(UNKNOWN_TOPIC)),
  SLOW_RESPONSE,
  BROKER_CRASH,
  SILENT_CONNECTION,
  LATE_RESPONSE,
  // Before KIP-890, a late request joins the producer's next transaction, which no application can prevent.
  ...only(fromVersion(5), LATE_REQUEST),
  unauthorized("TRANSACTIONAL_ID", "handleTxnOffsetCommitRequest"),
  unauthorized("GROUP", "handleTxnOffsetCommitRequest"),
  unauthorized("TOPIC", "handleTxnOffsetCommitRequest"),
  SERVER_ERROR,
];
