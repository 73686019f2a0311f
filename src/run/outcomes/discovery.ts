// The outcomes of the requests that any broker serves.
import { LOST_REQUEST, SILENT_CONNECTION, SLOW_RESPONSE } from "./general.ts";
import {
  type BrokerError,
  only,
  persistent,
  rejected,
  type Row,
  SERVER_ERROR,
  TRANSACTIONAL,
  unauthorized,
} from "./rows.ts";

const NO_LEADER: BrokerError = {
  error: "LEADER_NOT_AVAILABLE",
  cause: "The partitions have no leader.",
  source: "KRaftMetadataCache.getPartitionMetadata",
  likelihood: "routine",
};
const UNKNOWN_TOPIC: BrokerError = {
  error: "UNKNOWN_TOPIC_OR_PARTITION",
  cause: "The broker's metadata lags behind the creation of the topic.",
  source: "KafkaApis.getTopicMetadata",
  likelihood: "occasional",
};
const NO_COORDINATOR: BrokerError = {
  error: "COORDINATOR_NOT_AVAILABLE",
  cause: "The coordinator's partition has no leader.",
  source: "KafkaApis.getCoordinator",
  likelihood: "routine",
};

/** The requests that open a connection. */
export const CONNECTION_SETUP: readonly Row[] = [
  LOST_REQUEST,
  persistent(LOST_REQUEST),
  SLOW_RESPONSE,
  SILENT_CONNECTION,
];

export const METADATA: readonly Row[] = [
  LOST_REQUEST,
  rejected(NO_LEADER),
  persistent(rejected(NO_LEADER)),
  persistent(LOST_REQUEST),
  // Clients keep a topic without leaders, but forget an unknown one, and may give up its partitions.
  { ...rejected(UNKNOWN_TOPIC), group: "unknown-topic" },
  persistent(rejected(UNKNOWN_TOPIC)),
  SLOW_RESPONSE,
  SILENT_CONNECTION,
  unauthorized("TOPIC", "handleTopicMetadataRequest"),
  SERVER_ERROR,
];

export const FIND_COORDINATOR: readonly Row[] = [
  LOST_REQUEST,
  rejected(NO_COORDINATOR),
  persistent(rejected(NO_COORDINATOR)),
  SLOW_RESPONSE,
  SILENT_CONNECTION,
  ...only(
    { label: "for a group", holds: ({ isTransactional }) => !isTransactional },
    unauthorized("GROUP", "getCoordinator"),
  ),
  ...only(TRANSACTIONAL, unauthorized("TRANSACTIONAL_ID", "getCoordinator")),
  SERVER_ERROR,
];
