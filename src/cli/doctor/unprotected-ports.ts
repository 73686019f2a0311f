// Finds the ports of a cluster that accept connections without credentials.
import { WILDCARD_HOSTS } from "../../server/config/listeners.ts";
import { splitList } from "../../server/config/types.ts";
import { type Address, addressText, isLoopback, parseListenAddress } from "../../base/address.ts";
import type { Check } from "./diagnosis.ts";
import type { AdvertisedBroker, ProbeResult } from "./probe.ts";

/** A port that has no authentication according to a broker's config. */
export interface UnprotectedPort extends Address {
  /** Null for an entry of `controller.quorum.bootstrap.servers`, which names no node. */
  readonly nodeId: number | null;
  readonly kind: "peer" | "client" | "admin";
  /** Whether the config names a loopback address. */
  readonly isLocal: boolean;
  /** Whether the node binds that address. The address of a voter says nothing about its other interfaces. */
  readonly isBound: boolean;
}

const KINDS = {
  peer: {
    protocol: "controller",
    message: "Accepts traffic between nodes without authentication",
    remedy:
      "A process that reaches this port can pose as a node and bypass all ACLs. Admit only the " +
      "cluster's nodes to it, or map the controller listener to SSL in listener.security.protocol.map.",
  },
  client: {
    protocol: "broker",
    message: "Serves Kafka clients without TLS or authentication",
    remedy: "Remove this PLAINTEXT listener from listeners, or keep clients away from its port.",
  },
  admin: {
    protocol: "http",
    message: "Serves /metrics, with topic and group names, without authentication",
    remedy: "Admit only your monitoring to this port, or change holdfast.admin.address.",
  },
} as const;

/**
 * Lists the unprotected ports that a broker's config names: its own, and those of the controllers.
 * PLAINTEXT client listeners and the admin port count only if `isSecured`, which means that the
 * client uses TLS or SASL. Otherwise they give away nothing that the client's listener does not.
 */
export function unprotectedPortsOf(
  broker: AdvertisedBroker,
  configs: ReadonlyMap<string, string>,
  isSecured: boolean,
): readonly UnprotectedPort[] {
  const listOf = (key: string) => splitList(configs.get(key) ?? "");
  const controllerNames = listOf("controller.listener.names").map((name) => name.toUpperCase());
  const protocols = listOf("listener.security.protocol.map").map((entry) =>
    entry.toUpperCase().split(/\s*:\s*/),
  );
  // Kafka's default for a controller listener that the map leaves out is PLAINTEXT.
  const isPlaintext = (listenerName: string): boolean =>
    (protocols.find(([name]) => name === listenerName)?.[1] ?? "PLAINTEXT") === "PLAINTEXT";
  const portAt = (kind: UnprotectedPort["kind"], text: string) =>
    reachablePort(broker, { kind, nodeId: broker.nodeId, isBound: true }, text);
  const voterAt = (text: string, nodeId: number | null) =>
    reachablePort(broker, { kind: "peer", nodeId, isBound: false }, text);

  const ports = listOf("listeners").flatMap((entry) => {
    const [name = "", address = ""] = entry.split("://");
    if (!isPlaintext(name.toUpperCase())) return [];
    return portAt(controllerNames.includes(name.toUpperCase()) ? "peer" : "client", address);
  });
  ports.push(...listOf("holdfast.admin.address").flatMap((address) => portAt("admin", address)));
  if (controllerNames.slice(0, 1).some(isPlaintext)) {
    ports.push(...listOf("holdfast.peer.listener").flatMap((address) => portAt("peer", address)));
    for (const voter of listOf("controller.quorum.voters")) {
      const [nodeId, address = ""] = voter.split("@");
      ports.push(...voterAt(address, Number(nodeId)));
    }
    const bootstrap = listOf("controller.quorum.bootstrap.servers");
    ports.push(...bootstrap.flatMap((address) => voterAt(address, null)));
  }
  return ports.filter(
    ({ kind, isLocal }) => kind === "peer" || (isSecured && (kind === "client" || !isLocal)),
  );
}

/**
 * Reports a port if a plaintext probe has reached it, and returns null otherwise. A loopback port of
 * a cluster whose clients need no credentials either is not worth a warning.
 */
export function checkUnprotectedPort(
  port: UnprotectedPort,
  result: ProbeResult,
  isSecured: boolean,
): Check | null {
  const { protocol, message, remedy } = KINDS[port.kind];
  if (result.kind !== protocol) return null;
  const check = { broker: port.nodeId, address: addressText(port) };
  const scope = port.isBound ? "but only on loopback" : "on loopback (other interfaces unknown)";
  return port.isLocal && !isSecured
    ? { ...check, status: "ok", message: `${message}, ${scope}`, remedy: null }
    : { ...check, status: "warning", message, remedy };
}

/** Whether two entries name one listener, perhaps with different spellings of its host. */
export function isSameListener(a: UnprotectedPort, b: UnprotectedPort): boolean {
  if (a.port !== b.port) return false;
  if (a.nodeId !== null && b.nodeId !== null) return a.nodeId === b.nodeId;
  return a.host === b.host || (isLoopback(a.host) && isLoopback(b.host));
}

/** Translates an address in a broker's config into the one at which this machine may reach it. */
function reachablePort(
  broker: Address,
  owner: Pick<UnprotectedPort, "kind" | "nodeId" | "isBound">,
  text: string,
): UnprotectedPort[] {
  const address = parseListenAddress(text);
  if (address === null || address.port === 0) return [];
  const isLocal = isLoopback(address.host);
  if (isLocal && !isLoopback(broker.host)) return [];
  const isWildcard = address.host === "" || WILDCARD_HOSTS.has(address.host);
  return [{ ...owner, isLocal, port: address.port, host: isWildcard ? broker.host : address.host }];
}
