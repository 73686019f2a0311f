import { FAILURE_HANDLINGS, PROFILES } from "./profiles.ts";
import {
  boolean,
  clusterWide,
  int,
  internal,
  list,
  long,
  oneOf,
  optionalOneOf,
  optionalString,
  perBroker,
  string,
  withoutDefault,
  withKafkaDefault,
} from "./spec.ts";

/**
 * The only supported value of `replica.selector.class`. Without it, consumers always read from the
 * leader.
 */
export const RACK_AWARE_SELECTOR = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

// Configs for the node's identity, roles, listeners and connections.

export const NODE_KEYS = {
  "node.id": withoutDefault(
    int(
      1,
      { min: 0 },
      "The id of this node. Required. It must be unique in the cluster and must never change.",
    ),
  ),
  "broker.id": int(-1, {}, "The older name of node.id. If both are set, they must be equal."),
  "process.roles": withoutDefault(
    list(
      "broker,controller",
      "The roles of this node: broker, controller, or both. If not set, the node has both.",
      ["broker", "controller"],
    ),
  ),
  "log.dir": list("/tmp/kafka-logs", "The data directory. Used if log.dirs is not set."),
  "log.dirs": withoutDefault(
    list(
      "",
      "The data directories, across which partitions are spread. If not set, log.dir is used.",
    ),
  ),
  "broker.heartbeat.interval.ms": int(
    2000,
    { min: 1 },
    "How often the broker sends a heartbeat to the active controller.",
  ),
  "broker.session.timeout.ms": int(
    9000,
    { min: 1 },
    "How long the controller waits for a heartbeat before it fences a broker. On a broker it must exceed " +
      "broker.heartbeat.interval.ms.",
  ),
  "controlled.shutdown.enable": boolean(
    true,
    "Whether the broker moves its partition leaderships to other brokers before it shuts down.",
  ),
  "auto.leader.rebalance.enable": boolean(
    true,
    "Whether the controller periodically moves leadership back to each partition's preferred replica.",
  ),
  "leader.imbalance.check.interval.seconds": long(
    300,
    { min: 1 },
    "How often the controller checks for partitions that are not led by their preferred replica.",
  ),
  "unclean.leader.election.interval.ms": internal(
    long(
      300000,
      { min: 1 },
      "How often the controller attempts unclean elections for leaderless partitions that allow them.",
    ),
  ),
  "broker.rack": optionalString(
    "The rack or availability zone of this broker, as reported to clients.",
  ),
  "replica.selector.class": optionalOneOf(
    [RACK_AWARE_SELECTOR],
    "Set this to let a consumer with client.rack fetch from an in-sync follower in the same rack (KIP-392). " +
      "If not set, consumers always fetch from the leader.",
  ),
  "metadata.log.dir": optionalString(
    "The directory of the metadata log. It holds partitions only if log.dirs lists it too. If not set, the first directory in log.dirs is used.",
  ),
} as const;

export const LISTENER_KEYS = {
  listeners: perBroker(
    list(
      "PLAINTEXT://:9092",
      "The addresses to listen on, as NAME://host:port. An empty host or 0.0.0.0 binds all IPv4 and IPv6 interfaces.",
    ),
  ),
  "advertised.listeners": withoutDefault(
    list(
      "",
      "The addresses that clients and other nodes use to reach this node, as NAME://host:port. If not set, listeners is used.",
    ),
  ),
  "listener.security.protocol.map": perBroker(
    string(
      "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT",
      "The security protocol of each listener, as NAME:PROTOCOL. A controller listener must use PLAINTEXT or SSL. If not set, and no listener is named SSL, SASL_SSL or SASL_PLAINTEXT, controller listeners use PLAINTEXT.",
    ),
  ),
  "inter.broker.listener.name": optionalString(
    "The listener whose host a broker-only node uses for traffic between nodes, unless holdfast.peer.listener is set. If not set, the listener named by security.inter.broker.protocol is used, or else the first client listener.",
  ),
  "security.inter.broker.protocol": oneOf(
    "PLAINTEXT",
    ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"],
    "The default of inter.broker.listener.name. It does not secure traffic between nodes; use SSL on the controller listener for that.",
  ),
  "controller.listener.names": withoutDefault(
    list(
      "",
      "The names of the controller listeners. All traffic between nodes uses the security protocol of the first, and listeners with another protocol are not opened.",
    ),
  ),
} as const;

export const CONNECTION_KEYS = {
  "socket.request.max.bytes": int(
    104857600,
    { min: 1 },
    "The maximum size of a request. A larger request closes the connection.",
  ),
  "max.connections": clusterWide(
    int(
      2147483647,
      { min: 0 },
      "The maximum number of client connections. It is also capped at half of the process's open-file limit.",
    ),
  ),
  "max.connections.per.ip": clusterWide(
    int(2147483647, { min: 0 }, "The maximum number of connections from one IP address."),
  ),
  "max.connections.per.ip.overrides": clusterWide(
    string(
      "",
      "Overrides of max.connections.per.ip for individual IP addresses, as a comma-separated list of address:count.",
    ),
  ),
  "quota.window.num": int(
    11,
    { min: 1 },
    "The number of quota windows. An idle client may use its quota for all windows but one in a single burst.",
  ),
  "quota.window.size.seconds": int(
    1,
    { min: 1 },
    "The length of a quota window. It is also the longest throttle time due to request_percentage.",
  ),
  "max.connection.creation.rate": clusterWide(
    int(
      2147483647,
      { min: 0 },
      "The maximum number of new connections per second. Excess connections are delayed for up to 5 seconds, and rejected beyond that.",
    ),
  ),
  "connections.max.idle.ms": long(
    600000,
    {},
    "How long a connection may be idle before the broker closes it.",
  ),
  "max.incremental.fetch.session.cache.slots": int(
    1000,
    { min: 0 },
    "The maximum number of incremental fetch sessions (KIP-227). A consumer without a session lists all of its partitions in every Fetch request.",
  ),
  "queued.max.request.bytes": withKafkaDefault(
    "-1",
    long(
      268435456,
      {},
      "The memory budget for in-flight requests and unsent responses. The broker stops reading requests while it is exceeded. Use -1 for no limit.",
    ),
  ),
} as const;

export const HOLDFAST_KEYS = {
  "holdfast.profile": optionalOneOf(
    PROFILES,
    "Defaults for other configs. durable stands for min.insync.replicas=2, an fsync of every write and " +
      "group.initial.rebalance.delay.ms=0, and kafka for holdfast.failure.handling=kafka. A config that is set explicitly " +
      "takes precedence. Without a profile, each config has its own default. In the Docker image, the default is kafka. " +
      "It must be the same on every node.",
  ),
  "holdfast.failure.handling": oneOf(
    "holdfast",
    FAILURE_HANDLINGS,
    "With kafka, the node handles failures as Apache Kafka does, which is slower and can lose more records: for example, it " +
      "has no leader lease and detects a crashed broker only when its session expires. For testing applications that run on " +
      "Kafka in production. Neither value turns on fsync. It must be the same on every node.",
  ),
  "holdfast.admin.address": string(
    "127.0.0.1:9644",
    "The host:port of the HTTP server for /livez, /readyz and /metrics. It has no authentication. An empty value disables it.",
  ),
  "holdfast.disk.page.cache": oneOf(
    "os",
    ["os", "file", "process"],
    "Where unsynced writes are cached. With file or process, the broker emulates the page cache for fault testing. With file, " +
      "they survive kill -9 in the .page-cache* files of each log directory, and deleting those files is a power loss. With " +
      "process, kill -9 itself is a power loss.",
  ),
  "holdfast.disk.page.cache.age.ms": long(
    30000,
    { min: 1 },
    "How long the emulated page cache holds unsynced data before writing it back. Applies if holdfast.disk.page.cache is file or process.",
  ),
  "holdfast.disk.page.cache.bytes": long(
    268435456,
    { min: 1048576 },
    "The maximum size of the emulated page cache. Applies if holdfast.disk.page.cache is file or process.",
  ),
  "holdfast.log.dir.reserve.bytes": long(
    16777216,
    { min: 0 },
    "The disk space that each log directory sets aside, so that retention and deletions work on a full disk. It takes at most " +
      "1/16 of the file system. There is no reserve with 0, with an emulated page cache, or in the kafka profile.",
  ),
  "holdfast.tail.cache.bytes": long(
    67108864,
    { min: 0 },
    "The memory used to cache recently appended batches, so that reads near the log end do not touch the disk.",
  ),
  "holdfast.disk.faults": optionalString(
    "The path of a JSON file of disk faults to inject, for testing. The file is reloaded on SIGHUP.",
  ),
  "holdfast.peer.faults": optionalString(
    "The path of a JSON file of network partitions to inject between nodes, for testing. The file is reloaded on SIGHUP.",
  ),
  "holdfast.log.level": oneOf(
    "info",
    ["debug", "info", "warn", "error"],
    "The minimum level of the messages that the broker logs.",
  ),
} as const;
