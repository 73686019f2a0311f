import {
  type Address,
  isLoopback,
  parseAddress,
  parseListenAddress,
  withoutListenerName,
} from "../../base/address.ts";
import { must } from "../../base/assert.ts";
import { ConfigError } from "./error.ts";
import { hasAuthorizer } from "./keys-authorizer.ts";
import type { BrokerValues } from "./keys.ts";
import {
  advertisedEndPoints,
  allEndPoints,
  type ClientListenerConfig,
  clientListenerNames,
  controllerEndPoints,
  type EndPoint,
  type ListenerConfig,
  rawListenerConfig,
  protocolOf,
  resolveListeners,
  usesTls,
  WILDCARD_HOSTS,
} from "./listeners.ts";
import { switchesOf } from "./switches.ts";

/** One entry of `controller.quorum.voters`. */
export interface VoterAddress {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
}

/**
 * How much earlier than the broker session a leader's lease expires. The leader stops acknowledging
 * writes before the controller can elect another one (rule `leader-lease`).
 */
const LEASE_MARGIN_MS = 2_000;

/**
 * How far the default peer port of a broker-only node is above its inter-broker port. Brokers that
 * share a host usually have ports that are 1, 100 or 10,000 apart.
 */
const PEER_PORT_OFFSET = 1_000;
const MAX_PORT = 65_535;

const LOOPBACK_HOSTS: readonly string[] = ["localhost", "127.0.0.1", "::1"];

/**
 * Returns the duration of the leader lease, given the active controller's session timeout. If the
 * session is too short for the full margin, the lease ends halfway between the next heartbeat and the
 * end of the session.
 */
export function leaseMsOf(values: BrokerValues, sessionMs: number): number {
  if (switchesOf(values).leadsWithoutLease) return Infinity;
  const slackMs = Math.max(0, sessionMs - values["broker.heartbeat.interval.ms"]);
  return sessionMs - (slackMs >= LEASE_MARGIN_MS ? LEASE_MARGIN_MS : slackMs / 2);
}

/** Parses `controller.quorum.voters`. Throws ConfigError. */
export function votersOf(values: BrokerValues): readonly VoterAddress[] {
  const key = "controller.quorum.voters";
  const voters = values[key].map((text) => {
    const [, id = "", hostAndPort = ""] = /^(\d{1,10})@(.*)$/.exec(text) ?? [];
    // A node never connects to itself, so its own entry may have an empty host or port 0.
    const isOwn = Number(id) === values["node.id"];
    const address = isOwn
      ? parseListenAddress(withoutListenerName(hostAndPort))
      : parseAddress(hostAndPort);
    if (id === "" || address === null) {
      throw new ConfigError(
        `Invalid entry "${text}" in ${key}: must be id@host:port, for example 1@localhost:9093`,
      );
    }
    if (address.host === "0.0.0.0") {
      throw new ConfigError(
        `Invalid entry "${text}" in ${key}: other nodes cannot connect to 0.0.0.0. Use a host name or a routable address.`,
      );
    }
    return { nodeId: Number(id), ...address };
  });
  const ids = voters.map(({ nodeId }) => nodeId);
  const repeated = ids.find((id, index) => ids.indexOf(id) !== index);
  if (repeated !== undefined)
    throw new ConfigError(`${key} contains node id ${repeated} more than once`);
  return voters;
}

/** Parses `controller.quorum.bootstrap.servers`. Throws ConfigError. */
export function bootstrapOf(values: BrokerValues): readonly Address[] {
  const key = "controller.quorum.bootstrap.servers";
  return values[key].map((text) => {
    const address = parseAddress(text);
    if (address !== null) return address;
    throw new ConfigError(
      `Invalid entry "${text}" in ${key}: must be host:port, for example localhost:9093`,
    );
  });
}

/**
 * Whether this node is a controller whose config refers to no other controller. It creates the
 * cluster by itself, like a Kafka controller that was formatted with `--standalone`.
 */
export function isOnlyVoter(values: BrokerValues, hostName: string): boolean {
  const nodeId = values["node.id"];
  return (
    isController(values) &&
    votersOf(values).every((voter) => voter.nodeId === nodeId) &&
    bootstrapOf(values).every((address) => isOwnAddress(values, address, hostName))
  );
}

/**
 * Whether this node is a single-node cluster, which opens no port for other nodes: it has both
 * roles, is the only voter, and configures no controller listener or no quorum. With both
 * configured, as Kafka requires, brokers may join at any time.
 */
export function isSingleNodeCluster(values: BrokerValues, hostName: string): boolean {
  const hasQuorumConfig = votersOf(values).length + bootstrapOf(values).length > 0;
  const isJoinable = hasQuorumConfig && controllerEndPoints(rawListenerConfig(values)).length > 0;
  return isBroker(values) && isOnlyVoter(values, hostName) && !isJoinable;
}

export function isBroker(values: BrokerValues): boolean {
  return values["process.roles"].includes("broker");
}

export function isController(values: BrokerValues): boolean {
  return values["process.roles"].includes("controller");
}

/**
 * Returns the listener on which other nodes reach this one: the first controller listener on a
 * controller, and `holdfast.peer.listener` or its default on a broker-only node. Throws
 * ConfigError.
 */
export function peerListenerOf(values: BrokerValues, hostName: string): ListenerConfig {
  if (isController(values)) return controllerListener(values, hostName);
  const text = values["holdfast.peer.listener"];
  const brokers = interBrokerListener(values, hostName);
  const { host, advertisedHost } = brokers;
  if (text === null) {
    const port = defaultPeerPort(values, brokers);
    return { name: "PEER", host, port, advertisedHost, advertisedPort: port };
  }
  const address = parseListenAddress(text);
  if (address === null) {
    throw new ConfigError(
      `holdfast.peer.listener=${text}: must be host:port, for example 10.0.0.7:9094`,
    );
  }
  const isWildcard = address.host === "" || WILDCARD_HOSTS.has(address.host);
  return {
    name: "PEER",
    ...address,
    advertisedHost: isWildcard ? advertisedHost : address.host,
    advertisedPort: address.port,
  };
}

/**
 * Returns the controller listeners after the first that use the same security protocol. The others
 * stay closed, because a node has one TLS config for all traffic between nodes.
 */
export function otherControllerListenersOf(values: BrokerValues): readonly EndPoint[] {
  const raw = rawListenerConfig(values);
  const [first, ...others] = controllerEndPoints(raw);
  if (first === undefined) return [];
  const protocol = protocolOf(raw.protocolMap, first.name);
  return others.filter(({ name }) => protocolOf(raw.protocolMap, name) === protocol);
}

/** Returns the name of the first controller listener if it uses SSL, or else null. */
export function tlsListenerOf(values: BrokerValues): string | null {
  const { controllerNames, protocolMap } = rawListenerConfig(values);
  const [name] = controllerNames;
  return name !== undefined && protocolOf(protocolMap, name) === "SSL" ? name : null;
}

/** Returns the names of the listeners that use TLS, for clients or between nodes. */
export function tlsListenerNames(values: BrokerValues): readonly string[] {
  return clientListenerNames(values, usesTls).concat(tlsListenerOf(values) ?? []);
}

/** Returns the listener of a broker over which Kafka would replicate. */
export function interBrokerListener(values: BrokerValues, hostName: string): ClientListenerConfig {
  const listeners = resolveListeners(rawListenerConfig(values), hostName);
  const wanted =
    values["inter.broker.listener.name"]?.toUpperCase() ?? values["security.inter.broker.protocol"];
  const found = listeners.find(({ name }) => name === wanted) ?? listeners[0];
  return must(found, "a broker must have a client listener");
}

/** Whether the config lists a controller on another host than this node's. It never consults DNS. */
export function hasRemoteController(values: BrokerValues, hostName: string): boolean {
  if (isOnlyVoter(values, hostName)) return false;
  const ownHosts = ["", hostName, peerListenerOf(values, hostName).advertisedHost];
  return [...votersOf(values), ...bootstrapOf(values)].some(
    ({ host }) => !isLoopback(host) && !ownHosts.includes(host),
  );
}

function controllerListener(values: BrokerValues, hostName: string): ListenerConfig {
  const raw = rawListenerConfig(values);
  const listener = must(
    controllerEndPoints(raw)[0],
    "a controller must have a controller listener",
  );
  const advertised = advertisedEndPoints(raw).find(({ name }) => name === listener.name);
  const { host, port } =
    advertised ?? votersOf(values).find(({ nodeId }) => nodeId === values["node.id"]) ?? listener;
  const advertisedHost = host === "" || WILDCARD_HOSTS.has(host) ? hostName : host;
  return { ...listener, advertisedHost, advertisedPort: port };
}

/**
 * Returns the peer port of a broker-only node that does not set `holdfast.peer.listener`. Kafka has
 * no such port, so a config that was written for Kafka must not open it with less protection than
 * its inter-broker listener has. Throws ConfigError.
 */
function defaultPeerPort(values: BrokerValues, interBroker: ClientListenerConfig): number {
  const isSecured = interBroker.securityProtocol !== "PLAINTEXT" || hasAuthorizer(values);
  if (isSecured && tlsListenerOf(values) === null) {
    throw new ConfigError(
      "A broker-only node opens a port for other nodes, which uses the security protocol of the " +
        `controller listener. With PLAINTEXT, that port would bypass the authentication and ACLs of listener ${interBroker.name}. ` +
        "Map the controller listener to SSL in listener.security.protocol.map, or set " +
        "holdfast.peer.listener to a host:port that only the cluster's nodes can reach.",
    );
  }
  if (interBroker.port === 0) return 0;
  const port = interBroker.port + PEER_PORT_OFFSET;
  const isTaken = allEndPoints(rawListenerConfig(values)).some((each) => each.port === port);
  if (port <= MAX_PORT && !isTaken) return port;
  throw new ConfigError(
    `The default port for other nodes, ${port} (that of listener ${interBroker.name} plus ${PEER_PORT_OFFSET}), ` +
      `is ${isTaken ? "in listeners too" : "out of range"}. Set holdfast.peer.listener to another host:port.`,
  );
}

function isOwnAddress(values: BrokerValues, address: Address, hostName: string): boolean {
  const raw = rawListenerConfig(values);
  const own = controllerEndPoints(raw);
  const named = [...own, ...advertisedEndPoints(raw)].map(({ host }) => host);
  const isLocalHost = [hostName, ...LOOPBACK_HOSTS, ...named].includes(address.host);
  // A node without a controller listener cannot be part of a larger quorum, so any port matches.
  return isLocalHost && (own.length === 0 || own.some(({ port }) => port === address.port));
}
