// The outcomes of the requests to a transaction coordinator.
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
} from "./general.ts";
import {
  type BrokerError,
  failedAfterEffect,
  fromVersion,
  only,
  persistent,
  rejected,
  RESTART_MS,
  type Row,
  SERVER_ERROR,
  TRANSACTIONAL,
  unauthorized,
} from "./rows.ts";

const NOT_COORDINATOR: BrokerError = {
  error: "NOT_COORDINATOR",
  cause: "The broker has not yet learned that it is the coordinator.",
  source: "TransactionStateManager.getTransactionState",
  likelihood: "routine",
};
const LOADING: BrokerError = {
  error: "COORDINATOR_LOAD_IN_PROGRESS",
  cause: "The coordinator is still loading its partition of __transaction_state.",
  source: "TransactionStateManager.getTransactionState",
  likelihood: "routine",
};
const NO_PRODUCER_IDS: BrokerError = {
  error: "COORDINATOR_LOAD_IN_PROGRESS",
  cause: "The broker waits for a block of producer ids.",
  source: "RPCProducerIdManager.generateProducerId",
  likelihood: "routine",
};
const MARKERS_PENDING: BrokerError = {
  error: "CONCURRENT_TRANSACTIONS",
  cause: "The coordinator has not completed the previous change of the transaction.",
  source: "TransactionMetadata.pendingTransitionInProgress",
  likelihood: "routine",
};
const BELOW_MIN_ISR: BrokerError = {
  error: "COORDINATOR_NOT_AVAILABLE",
  cause: "The ISR of the coordinator's partition is smaller than min.insync.replicas.",
  source: "TransactionStateManager.appendTransactionToLog",
  likelihood: "occasional",
};
const WRITE_TIMED_OUT: BrokerError = {
  ...BELOW_MIN_ISR,
  cause: "The coordinator's write is not replicated in time.",
};
const RESIGNED: BrokerError = {
  error: "NOT_COORDINATOR",
  cause: "The coordinator is replaced while it waits for followers that already have its write.",
  source: "TransactionStateManager.appendTransactionToLog",
  likelihood: "routine",
};
const UNKNOWN_TOPIC: BrokerError = {
  error: "UNKNOWN_TOPIC_OR_PARTITION",
  cause: "The coordinator's metadata lags behind the creation of the partition.",
  source: "KafkaApis.handleAddPartitionsToTxnRequest",
  likelihood: "occasional",
};

/** Most clients treat these errors as fatal, although no other instance has fenced the producer (KIP-588). */
export const TRANSACTION_TIMED_OUT: Row = {
  name: "transaction-timed-out",
  description:
    "The coordinator aborts the transaction for its timeout. The request gets INVALID_PRODUCER_EPOCH, PRODUCER_FENCED or INVALID_TXN_STATE, and has no effect.",
  source: "TransactionCoordinator.abortTimedOutTransactions",
  group: "aborted",
  likelihood: "occasional",
  isFatal: true,
  estimatedMs: RESTART_MS,
  step: { fault: { kind: "expire-transaction" } },
};

/** The outcomes of any request to a transaction coordinator. Each makes the coordinator write a record. */
const COORDINATOR_WRITE = [
  COORDINATOR_MOVED,
  rejected(NOT_COORDINATOR),
  rejected(LOADING),
  persistent(rejected(LOADING)),
  rejected(MARKERS_PENDING),
  persistent(rejected(MARKERS_PENDING)),
  rejected(BELOW_MIN_ISR),
  failedAfterEffect(RESIGNED),
  failedAfterEffect(WRITE_TIMED_OUT),
];
const NETWORK = [LOST_RESPONSE, LOST_REQUEST, SLOW_RESPONSE, SILENT_CONNECTION];

export const INIT_PRODUCER_ID: readonly Row[] = [
  ...NETWORK,
  ...only(
    TRANSACTIONAL,
    ...COORDINATOR_WRITE,
    unauthorized("TRANSACTIONAL_ID", "handleInitProducerIdRequest"),
  ),
  ...only(
    { label: "not transactional", holds: ({ isTransactional }) => !isTransactional },
    rejected(NO_PRODUCER_IDS),
    persistent(rejected(NO_PRODUCER_IDS)),
    unauthorized("CLUSTER", "handleInitProducerIdRequest"),
  ),
  SERVER_ERROR,
];

/** It has no partial errors: the coordinator adds all partitions or none. */
export const ADD_PARTITIONS_TO_TXN: readonly Row[] = [
  ...NETWORK,
  ...COORDINATOR_WRITE,
  TRANSACTION_TIMED_OUT,
  rejected(UNKNOWN_TOPIC),
  unauthorized("TRANSACTIONAL_ID", "handleAddPartitionsToTxnRequest"),
  unauthorized("TOPIC", "handleAddPartitionsToTxnRequest"),
  SERVER_ERROR,
];

export const ADD_OFFSETS_TO_TXN: readonly Row[] = [
  ...NETWORK,
  ...COORDINATOR_WRITE,
  TRANSACTION_TIMED_OUT,
  unauthorized("TRANSACTIONAL_ID", "handleAddOffsetsToTxnRequest"),
  unauthorized("GROUP", "handleAddOffsetsToTxnRequest"),
  SERVER_ERROR,
];

export const END_TXN: readonly Row[] = [
  ...NETWORK,
  ...COORDINATOR_WRITE,
  ...SHUTDOWN,
  ...APPLICATION_CRASHES,
  TRANSACTION_TIMED_OUT,
  persistent(failedAfterEffect(WRITE_TIMED_OUT)),
  BROKER_CRASH,
  LATE_RESPONSE,
  // Before KIP-890, a late request ends the producer's next transaction, which no application can prevent
  // (KAFKA-17754).
  ...only(fromVersion(5), LATE_REQUEST),
  unauthorized("TRANSACTIONAL_ID", "handleEndTxnRequest"),
  SERVER_ERROR,
];
