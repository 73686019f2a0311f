import { ConfigError } from "./error.ts";
import type { BrokerValues } from "./keys.ts";
import {
  allEndPoints,
  controllerEndPoints,
  rawListenerConfig,
  requireProtocol,
} from "./listeners.ts";
import type { Setting } from "./properties.ts";
import {
  bootstrapOf,
  isBroker,
  isController,
  isSingleNodeCluster,
  peerListenerOf,
  type VoterAddress,
  votersOf,
} from "./quorum.ts";
import { splitList } from "./types.ts";

/**
 * Validates the roles, listeners and timeouts that the nodes need to form a cluster. Throws
 * ConfigError.
 */
export function checkQuorum(values: BrokerValues, hostName: string): void {
  const voters = votersOf(values);
  const bootstrap = bootstrapOf(values);
  if (isSingleNodeCluster(values, hostName)) return;
  if (voters.length + bootstrap.length === 0) {
    throw new ConfigError(
      `A node with process.roles=${values["process.roles"].join(",")} needs the addresses of the controllers. ` +
        "Set controller.quorum.voters or controller.quorum.bootstrap.servers.",
    );
  }
  checkRoles(values, voters);
  checkHeartbeatInterval(values);
  peerListenerOf(values, hostName);
}

/**
 * Throws ConfigError for the config of a broker that finds its cluster through ZooKeeper, or through
 * the variables of Bitnami's image. Each such broker would otherwise start as a healthy single-node
 * cluster of its own.
 */
export function checkClusterDiscovery(settings: readonly Setting[]): void {
  const isSet = (key: string): boolean =>
    (settings.findLast((setting) => setting.key === key)?.value ?? "") !== "";
  const kraftKeys = [
    "process.roles",
    "controller.quorum.voters",
    "controller.quorum.bootstrap.servers",
  ];
  if (kraftKeys.some(isSet)) return;
  if ([...kraftKeys, "zookeeper.connect"].some((key) => isSet(`cfg.${key}`))) {
    throw new ConfigError(
      [
        "The KAFKA_CFG_* variables are for Bitnami's image, but Holdfast reads those of apache/kafka.",
        "Rename KAFKA_CFG_* to KAFKA_*, and KAFKA_KRAFT_CLUSTER_ID to CLUSTER_ID. Mount the data volume at /var/lib/kafka/data.",
        "With fewer than three brokers, also set these, or consumer groups, transactions and share groups hang:",
        "  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1",
        "  KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1",
        "  KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1",
        "  KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR=1",
        "  KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR=1",
        "KAFKA_CLIENT_USERS creates no users. List them in KAFKA_SASL_JAAS_CONFIG for PLAIN, or in " +
          "KAFKA_HOLDFAST_BOOTSTRAP_SCRAM_CREDENTIALS for SCRAM.",
        "Kafka's tools are in /opt/kafka/bin, not in /opt/bitnami/kafka/bin.",
      ].join("\n"),
    );
  }
  if (!isSet("zookeeper.connect")) return;
  throw new ConfigError(
    [
      "zookeeper.connect is set, but Holdfast runs only in KRaft mode, like Kafka 4.",
      "For a single node, remove zookeeper.connect.",
      "For three nodes, remove it too, and set these on each, with your node ids and host names:",
      "  process.roles=broker,controller",
      "  controller.quorum.voters=1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093",
      "  controller.listener.names=CONTROLLER",
      "Then list CONTROLLER://:9093 in listeners, beside the client listeners. If you set " +
        "listener.security.protocol.map, add CONTROLLER:PLAINTEXT to it.",
    ].join("\n"),
  );
}

/** Validates the configs that refer to a listener by its name. Throws ConfigError. */
export function checkListenerReferences(
  values: BrokerValues,
  given: ReadonlyMap<string, Setting>,
): void {
  const raw = rawListenerConfig(values);
  const names = allEndPoints(raw).map(({ name }) => name);
  const earlyStart = splitList(given.get("early.start.listeners")?.value ?? "");
  const unknown = earlyStart.find((name) => !names.includes(name.toUpperCase()));
  if (unknown !== undefined) {
    throw new ConfigError(
      `early.start.listeners contains ${unknown}, which is not defined in listeners`,
    );
  }
  const name = values["inter.broker.listener.name"]?.toUpperCase();
  if (name === undefined) return;
  if (given.has("security.inter.broker.protocol")) {
    throw new ConfigError(
      "inter.broker.listener.name and security.inter.broker.protocol are both set. Remove one of them.",
    );
  }
  // A controller-only node often shares this config with the brokers, without having the listener.
  if (raw.controllerNames.includes(name) || (isBroker(values) && !names.includes(name))) {
    throw new ConfigError(
      `inter.broker.listener.name=${name} must name a listener in listeners that is not a controller listener`,
    );
  }
  requireProtocol(raw.protocolMap, name);
}

function checkRoles(values: BrokerValues, voters: readonly VoterAddress[]): void {
  const nodeId = values["node.id"];
  const roles = values["process.roles"].join(",");
  const raw = rawListenerConfig(values);
  const isVoter = voters.some((voter) => voter.nodeId === nodeId);
  const [name] = raw.controllerNames;
  if (name === undefined) {
    throw new ConfigError(
      "controller.listener.names is required in a multi-node cluster. Set it to the name of the controller listener, " +
        "for example controller.listener.names=CONTROLLER.",
    );
  }
  checkProtocol(raw.protocolMap, name);
  for (const each of raw.controllerNames) requireProtocol(raw.protocolMap, each);
  if (isController(values) && voters.length > 0 && !isVoter) {
    throw new ConfigError(
      `With process.roles=${roles}, node.id=${nodeId} must be listed in controller.quorum.voters=` +
        values["controller.quorum.voters"].join(","),
    );
  }
  if (!isController(values) && isVoter) {
    throw new ConfigError(
      `With process.roles=${roles}, node.id=${nodeId} must not be listed in controller.quorum.voters=` +
        values["controller.quorum.voters"].join(","),
    );
  }
  checkListeners(values);
}

function checkProtocol(protocolMap: string, name: string): void {
  const protocol = requireProtocol(protocolMap, name);
  if (protocol === "PLAINTEXT" || protocol === "SSL") return;
  throw new ConfigError(
    `Controller listener ${name} uses ${protocol}, which is not supported. ` +
      `Set ${name}:PLAINTEXT or ${name}:SSL in listener.security.protocol.map.`,
  );
}

function checkListeners(values: BrokerValues): void {
  const roles = values["process.roles"].join(",");
  const raw = rawListenerConfig(values);
  const { controllerNames } = raw;
  const endPoints = allEndPoints(raw);
  const controllerListeners = controllerEndPoints(raw);
  const text = endPoints.map(({ name }) => name).join(",");
  if (!isController(values) && controllerListeners.length > 0) {
    throw new ConfigError(
      `With process.roles=${roles}, listeners (${text}) must not contain a listener from controller.listener.names`,
    );
  }
  const missing = controllerNames.find((wanted) => endPoints.every(({ name }) => name !== wanted));
  if (isController(values) && missing !== undefined) {
    throw new ConfigError(
      `With process.roles=${roles}, listeners (${text}) must contain ${missing} from controller.listener.names`,
    );
  }
  if (!isBroker(values) && controllerListeners.length < endPoints.length) {
    throw new ConfigError(
      `With process.roles=${roles}, listeners (${text}) must contain only listeners from controller.listener.names`,
    );
  }
  if (isController(values) && values["holdfast.peer.listener"] !== null) {
    throw new ConfigError(
      "holdfast.peer.listener applies only to broker-only nodes. Remove it: other nodes reach " +
        "a controller through its controller listener.",
    );
  }
}

/** Checks that heartbeats are frequent enough to renew the leader lease before it expires. */
function checkHeartbeatInterval(values: BrokerValues): void {
  const heartbeatMs = values["broker.heartbeat.interval.ms"];
  const sessionMs = values["broker.session.timeout.ms"];
  if (!isBroker(values) || heartbeatMs < sessionMs) return;
  throw new ConfigError(
    `broker.heartbeat.interval.ms=${heartbeatMs} must be less than ` +
      `broker.session.timeout.ms=${sessionMs}, or leaders would stop acknowledging writes between heartbeats`,
  );
}
