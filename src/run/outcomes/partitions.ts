// The outcomes of the requests to a partition's leader.
import {
  APPLICATION_CRASHES,
  BROKER_CRASH,
  LATE_REQUEST,
  LATE_RESPONSE,
  LEADER_MOVED,
  LOST_REQUEST,
  LOST_RESPONSE,
  SHUTDOWN,
  SILENT_CONNECTION,
  SLOW_RESPONSE,
  THROTTLED,
} from "./general.ts";
import {
  beforeVersion,
  type BrokerError,
  failedAfterEffect,
  fromVersion,
  only,
  partial,
  persistent,
  rejected,
  type Requirement,
  type Row,
  SERVER_ERROR,
  TRANSACTIONAL,
  unauthorized,
} from "./rows.ts";
import { TRANSACTION_TIMED_OUT } from "./transactions.ts";

const ACKNOWLEDGED: Requirement = { label: "acks=1 or all", holds: ({ acks }) => acks !== 0 };
const ACKS_ALL: Requirement = { label: "acks=all", holds: ({ acks }) => acks === -1 };

const NOT_LEADER: BrokerError = {
  error: "NOT_LEADER_OR_FOLLOWER",
  cause: "The broker has not yet learned that it is the leader.",
  source: "ReplicaManager.getPartitionOrError",
  likelihood: "routine",
};
const DEPOSED: BrokerError = {
  error: "NOT_LEADER_OR_FOLLOWER",
  cause: "The leader is replaced while it waits for followers that already have the records.",
  source: "DelayedProduce.tryComplete",
  likelihood: "routine",
};
const REPLICATION_TIMED_OUT: BrokerError = {
  error: "REQUEST_TIMED_OUT",
  cause: "A follower does not fetch the records in time.",
  source: "DelayedProduce.onExpiration",
  likelihood: "occasional",
};
const BELOW_MIN_ISR: BrokerError = {
  error: "NOT_ENOUGH_REPLICAS",
  cause: "The ISR is smaller than min.insync.replicas.",
  source: "Partition.appendRecordsToLeader",
  likelihood: "occasional",
};
const ISR_SHRANK: BrokerError = {
  error: "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
  cause: "The ISR shrinks below min.insync.replicas after the append.",
  source: "Partition.checkEnoughReplicasReachOffset",
  likelihood: "occasional",
};
const UNKNOWN_TOPIC: BrokerError = {
  error: "UNKNOWN_TOPIC_OR_PARTITION",
  cause: "The broker's metadata lags behind the creation of the partition.",
  source: "ReplicaManager.getPartitionOrError",
  likelihood: "occasional",
};
const UNKNOWN_TOPIC_ID: BrokerError = {
  error: "UNKNOWN_TOPIC_ID",
  cause: "The broker's metadata lags behind the creation of the topic.",
  source: "KafkaApis.handleFetchRequest, KafkaApis.handleProduceRequest",
  likelihood: "occasional",
};
const LOG_DIRECTORY_OFFLINE: BrokerError = {
  error: "KAFKA_STORAGE_ERROR",
  cause: "The partition's log directory is offline.",
  source: "ReplicaManager.getPartitionOrError",
  likelihood: "occasional",
};
const UNKNOWN_EPOCH: BrokerError = {
  error: "UNKNOWN_LEADER_EPOCH",
  cause: "The client has learned of a leader epoch before the broker.",
  source: "Partition.checkCurrentLeaderEpoch",
  likelihood: "routine",
};
const HIGH_WATERMARK_LAGS: BrokerError = {
  error: "OFFSET_NOT_AVAILABLE",
  cause: "The high watermark of a new leader has not yet reached the start of its epoch.",
  source: "Partition.fetchOffsetForTimestamp",
  likelihood: "routine",
};
const MARKERS_PENDING: BrokerError = {
  error: "CONCURRENT_TRANSACTIONS",
  cause: "The markers of the previous transaction are still being written.",
  source: "ReplicaManager.handleProduceAppend",
  likelihood: "routine",
};

export const PRODUCE: readonly Row[] = [
  ...only(ACKNOWLEDGED, LOST_RESPONSE),
  LOST_REQUEST,
  LEADER_MOVED,
  persistent(LOST_REQUEST),
  ...SHUTDOWN,
  ...APPLICATION_CRASHES,
  ...only(
    ACKS_ALL,
    failedAfterEffect(DEPOSED),
    failedAfterEffect(REPLICATION_TIMED_OUT),
    failedAfterEffect(ISR_SHRANK),
    partial(failedAfterEffect(DEPOSED)),
    persistent(failedAfterEffect(REPLICATION_TIMED_OUT)),
    rejected(BELOW_MIN_ISR),
    persistent(rejected(BELOW_MIN_ISR)),
  ),
  ...only(
    ACKNOWLEDGED,
    rejected(NOT_LEADER),
    partial(rejected(NOT_LEADER)),
    persistent(rejected(NOT_LEADER)),
    rejected(UNKNOWN_TOPIC),
    ...only(fromVersion(13), rejected(UNKNOWN_TOPIC_ID)),
    ...only(fromVersion(4), rejected(LOG_DIRECTORY_OFFLINE)),
    SLOW_RESPONSE,
    ...only(fromVersion(1), THROTTLED),
    BROKER_CRASH,
    LATE_RESPONSE,
    LATE_REQUEST,
    SILENT_CONNECTION,
    unauthorized("TOPIC", "handleProduceRequest"),
    SERVER_ERROR,
  ),
  ...only(
    TRANSACTIONAL,
    TRANSACTION_TIMED_OUT,
    ...only(fromVersion(12), rejected(MARKERS_PENDING)),
    unauthorized("TRANSACTIONAL_ID", "handleProduceRequest"),
  ),
];

export const FETCH: readonly Row[] = [
  LOST_REQUEST,
  LEADER_MOVED,
  rejected(NOT_LEADER),
  partial(rejected(NOT_LEADER)),
  persistent(rejected(NOT_LEADER)),
  persistent(LOST_REQUEST),
  ...only(fromVersion(9), rejected(UNKNOWN_EPOCH)),
  rejected(UNKNOWN_TOPIC),
  ...only(fromVersion(13), rejected(UNKNOWN_TOPIC_ID)),
  ...only(fromVersion(6), rejected(LOG_DIRECTORY_OFFLINE)),
  SLOW_RESPONSE,
  ...only(fromVersion(1), THROTTLED),
  SILENT_CONNECTION,
  LATE_RESPONSE,
  unauthorized("TOPIC", "handleFetchRequest"),
  SERVER_ERROR,
];

/** For ShareFetch and ShareAcknowledge. A fault that persists is left out, because it could use up a record's deliveries. */
export const SHARE_SESSION: readonly Row[] = [
  LOST_REQUEST,
  LOST_RESPONSE,
  LEADER_MOVED,
  rejected(NOT_LEADER),
  SLOW_RESPONSE,
];

export const LIST_OFFSETS: readonly Row[] = [
  LOST_REQUEST,
  LEADER_MOVED,
  rejected(NOT_LEADER),
  partial(rejected(NOT_LEADER)),
  persistent(rejected(NOT_LEADER)),
  ...only(fromVersion(5), rejected(HIGH_WATERMARK_LAGS)),
  ...only(beforeVersion(5), rejected({ ...HIGH_WATERMARK_LAGS, error: "LEADER_NOT_AVAILABLE" })),
  ...only(fromVersion(4), rejected(UNKNOWN_EPOCH)),
  rejected(UNKNOWN_TOPIC),
  rejected(LOG_DIRECTORY_OFFLINE),
  SLOW_RESPONSE,
  SILENT_CONNECTION,
  unauthorized("TOPIC", "handleListOffsetRequest"),
  SERVER_ERROR,
];

export const OFFSET_FOR_LEADER_EPOCH: readonly Row[] = [
  LOST_REQUEST,
  LEADER_MOVED,
  rejected(NOT_LEADER),
  partial(rejected(NOT_LEADER)),
  persistent(rejected(NOT_LEADER)),
  ...only(fromVersion(2), rejected(UNKNOWN_EPOCH)),
  rejected(UNKNOWN_TOPIC),
  rejected(LOG_DIRECTORY_OFFLINE),
  SLOW_RESPONSE,
  SILENT_CONNECTION,
  unauthorized("TOPIC", "handleOffsetForLeaderEpochRequest"),
  SERVER_ERROR,
];
