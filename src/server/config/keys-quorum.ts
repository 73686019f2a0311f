import {
  boolean,
  clusterWide,
  type ConfigSpec,
  int,
  internal,
  list,
  long,
  optionalString,
  withKafkaDefault,
  withoutDefault,
} from "./spec.ts";
import { LONG_MAX_TEXT, type LongSetting } from "./types.ts";

// Configs for the controller quorum and replication.

export const QUORUM_KEYS = {
  "controller.quorum.voters": list(
    "",
    "The voters of the controller quorum, as id@host:port. Not needed for a single-node cluster.",
  ),
  "controller.quorum.bootstrap.servers": list(
    "",
    "The controller addresses, as host:port, through which this node discovers the quorum if controller.quorum.voters is not set.",
  ),
  "controller.quorum.election.timeout.ms": int(
    1000,
    { min: 1 },
    "How long a candidate waits for votes before the election fails. The actual wait is randomized up to twice this value.",
  ),
  "controller.quorum.election.backoff.max.ms": int(
    1000,
    { min: 0 },
    "The maximum delay between a failed election and the next attempt.",
  ),
  "controller.quorum.fetch.timeout.ms": int(
    2000,
    { min: 1 },
    "How long a voter waits for a fetch response from the quorum leader before it starts an election.",
  ),
  "controller.quorum.request.timeout.ms": int(
    2000,
    { min: 1 },
    "How long a node waits for the response to a quorum request before it retries.",
  ),
  "holdfast.recovery.wait.ms": long(
    30000,
    { min: -1 },
    "After every in-sync replica of a partition has crashed, how long the controller waits for all of them to return before it " +
      "elects the one with the most complete log among those available. Applies only to topics with " +
      "unclean.leader.election.enable=true; all others wait indefinitely, as does the value -1. The kafka profile never waits.",
  ),
  // In Kafka these three are dynamic-only, and DescribeConfigs lists them only when they are set.
  "leader.replication.throttled.rate": throttle(
    "The maximum rate, in bytes per second, at which this broker sends the replicas in leader.replication.throttled.replicas to followers that are catching up (KIP-73).",
  ),
  "follower.replication.throttled.rate": throttle(
    "The maximum rate, in bytes per second, at which this broker catches up on the replicas in follower.replication.throttled.replicas (KIP-73).",
  ),
  "replica.alter.log.dirs.io.max.bytes.per.second": throttle(
    "The maximum total rate, in bytes per second, at which replicas are moved between this broker's log directories.",
  ),
  "replica.lag.time.max.ms": long(
    30000,
    { min: 1 },
    "How long a follower may go without catching up to the leader's log end before it is removed from the ISR.",
  ),
  "controller.quorum.fetch.max.bytes": withKafkaDefault(
    "1048576",
    int(
      65536,
      { min: 1 },
      "The maximum size of the metadata records or snapshot chunk in one fetch response. At least one batch is always sent. " +
        "A response must cross the network within controller.quorum.fetch.timeout.ms.",
    ),
  ),
  "metadata.log.max.record.bytes.between.snapshots": long(
    20971520,
    { min: 1 },
    "The number of bytes appended to the metadata log after which a snapshot is taken and older segments are deleted.",
  ),
  "metadata.log.max.snapshot.interval.ms": long(
    3600000,
    { min: 0 },
    "The maximum time between metadata snapshots if the log has new records, or 0 to disable time-based snapshots.",
  ),
  "controller.quorum.auto.join.enable": boolean(
    false,
    "Whether a controller that is not a voter automatically asks to join the voter set (KIP-853). If this is not set, a controller in controller.quorum.voters joins only to replace its own former disk. An explicit false prevents that too.",
  ),
  "holdfast.cluster.id": optionalString(
    "The cluster id, with which empty log directories are formatted. It must be the same on every node, and is required to form a quorum of several voters.",
  ),
  "holdfast.peer.listener": optionalString(
    "The host:port on which a broker-only node accepts connections from other nodes, with the security protocol of the controller listener. The default is the inter-broker listener's host, and its port plus 1000. Required if the controller listener is PLAINTEXT while the inter-broker listener is not, or while ACLs are enabled.",
  ),
} as const;

/** Defines a dynamic rate limit in bytes per second, unlimited by default. */
function throttle(doc: string): ConfigSpec<LongSetting> {
  return clusterWide(internal(withoutDefault(long(LONG_MAX_TEXT, { min: 0 }, doc))));
}
