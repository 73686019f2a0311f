import { parseListenAddress } from "../../base/address.ts";
import { ConfigError } from "./error.ts";
import type { BrokerValues } from "./keys.ts";
import { LISTENER_KEYS } from "./keys-node.ts";
import { splitList } from "./types.ts";

/** One parsed `NAME://host:port` entry of `listeners` or `advertised.listeners`. */
export interface EndPoint {
  readonly name: string;
  /** The host name or IP address. Empty means all interfaces. */
  readonly host: string;
  /** The port. 0 lets the operating system choose one when it is bound. */
  readonly port: number;
}

/** A listener's bind address together with its advertised address. */
export interface ListenerConfig extends EndPoint {
  readonly advertisedHost: string;
  /** The advertised port. 0 means the port that was actually bound. */
  readonly advertisedPort: number;
}

/** Kafka's security protocols. The index of each is its id in a broker registration. */
export const SECURITY_PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] as const;

export type SecurityProtocol = (typeof SECURITY_PROTOCOLS)[number];

/** A listener that serves the Kafka protocol, as opposed to a controller listener. */
export interface ClientListenerConfig extends ListenerConfig {
  readonly securityProtocol: SecurityProtocol;
}

export function usesTls(protocol: SecurityProtocol | null): boolean {
  return protocol === "SSL" || protocol === "SASL_SSL";
}

export function usesSasl(protocol: SecurityProtocol | null): boolean {
  return protocol === "SASL_PLAINTEXT" || protocol === "SASL_SSL";
}

/** The listener-related configs, not yet parsed. */
export interface RawListenerConfig {
  readonly listeners: readonly string[];
  readonly advertised: readonly string[];
  readonly controllerNames: readonly string[];
  readonly protocolMap: string;
  /** Whether the node has the broker role and so needs a client listener. */
  readonly hasClients: boolean;
}

/** Extracts the listener-related configs. */
export function rawListenerConfig(values: BrokerValues): RawListenerConfig {
  const controllerNames = values["controller.listener.names"].map((name) => name.toUpperCase());
  return {
    listeners: values.listeners,
    advertised: values["advertised.listeners"],
    controllerNames,
    protocolMap: effectiveProtocolMap(values, controllerNames),
    hasClients: values["process.roles"].includes("broker"),
  };
}

/** The wildcard addresses. They can be bound, but other hosts cannot connect to them. */
export const WILDCARD_HOSTS: ReadonlySet<string> = new Set(["0.0.0.0", "::", "0:0:0:0:0:0:0:0"]);

/**
 * Returns the client listeners, each with its advertised address. That is its entry in
 * `advertised.listeners`, or else its bind address; an empty host is replaced by `hostName`.
 *
 * Throws ConfigError for the configurations that Kafka rejects, such as advertising 0.0.0.0.
 */
export function resolveListeners(
  raw: RawListenerConfig,
  hostName: string,
): readonly ClientListenerConfig[] {
  checkEndPoints(raw);
  if (!raw.hasClients) return [];
  const advertised = advertisedEndPoints(raw);
  return clientEndPoints(raw).map((endPoint) => {
    const { host, port } = advertised.find(({ name }) => name === endPoint.name) ?? endPoint;
    // Kafka does not check the host of a listener that advertised.listeners leaves out.
    if (host === "0.0.0.0" && advertised.length === 0) {
      throw new ConfigError(
        `Listener ${endPoint.name}://${host}:${port} needs an advertised address, because ` +
          `clients cannot connect to ${host}. ${advertiseRemedy(endPoint)}`,
      );
    }
    const advertisedHost = host === "" || host === "0.0.0.0" ? hostName : host;
    const securityProtocol = requireProtocol(raw.protocolMap, endPoint.name);
    return { ...endPoint, advertisedHost, advertisedPort: port, securityProtocol };
  });
}

/** Parses `listeners`, including the controller listeners. */
export function allEndPoints(raw: RawListenerConfig): readonly EndPoint[] {
  return raw.listeners.map((text) => parse("listeners", text));
}

/** Parses `advertised.listeners`. */
export function advertisedEndPoints(raw: RawListenerConfig): readonly EndPoint[] {
  return raw.advertised.map((text) => parse("advertised.listeners", text));
}

/** Returns the entries of `listeners` that `controller.listener.names` lists, in its order. */
export function controllerEndPoints(raw: RawListenerConfig): readonly EndPoint[] {
  const all = allEndPoints(raw);
  return raw.controllerNames.flatMap((wanted) => all.filter(({ name }) => name === wanted));
}

/** Returns the names of the client listeners whose security protocol satisfies `predicate`. */
export function clientListenerNames(
  values: BrokerValues,
  predicate: (protocol: SecurityProtocol | null) => boolean,
): readonly string[] {
  const raw = rawListenerConfig(values);
  return allEndPoints(raw)
    .map(({ name }) => name)
    .filter((name) => !raw.controllerNames.includes(name))
    .filter((name) => predicate(protocolOf(raw.protocolMap, name)));
}

/**
 * Returns a listener's security protocol, or null if the map has no entry for it. Throws
 * ConfigError if the map is malformed.
 */
export function protocolOf(protocolMap: string, listenerName: string): SecurityProtocol | null {
  return parseProtocolMap(protocolMap).get(listenerName) ?? null;
}

/** Like `protocolOf`, but throws ConfigError if the map has no entry for the listener. */
export function requireProtocol(protocolMap: string, listenerName: string): SecurityProtocol {
  const protocol = protocolOf(protocolMap, listenerName);
  if (protocol !== null) return protocol;
  throw new ConfigError(
    `No security protocol is defined for listener ${listenerName}. ` +
      `Add ${listenerName}:PLAINTEXT to listener.security.protocol.map.`,
  );
}

/**
 * Returns `listener.security.protocol.map` with Kafka's derived default: if the map is not
 * customized and no listener is named after SSL or SASL, the controller listeners are PLAINTEXT.
 */
function effectiveProtocolMap(values: BrokerValues, controllerNames: readonly string[]): string {
  const key = "listener.security.protocol.map";
  const names = [...controllerNames, ...values.listeners.map((text) => text.split("://")[0] ?? "")];
  const isSecured = names.some((name) => /^(SSL|SASL_SSL|SASL_PLAINTEXT)$/i.test(name));
  if (isSecured || values[key] !== LISTENER_KEYS[key].defaultText) return values[key];
  return [values[key], ...controllerNames.map((name) => `${name}:PLAINTEXT`)].join(",");
}

/** Checks the rules for `listeners` and `advertised.listeners` that apply to every role. */
function checkEndPoints(raw: RawListenerConfig): void {
  const bound = allEndPoints(raw);
  const advertised = advertisedEndPoints(raw);
  rejectRepeatedNames("listeners", bound);
  rejectRepeatedNames("advertised.listeners", advertised);
  rejectSharedPorts(bound);
  const unroutable = advertised.find(({ host }) => host === "0.0.0.0");
  if (unroutable !== undefined) {
    throw new ConfigError(
      "advertised.listeners contains 0.0.0.0, which clients and other nodes cannot connect to. " +
        advertiseRemedy(unroutable),
    );
  }
  const definedNames = [...bound.map(({ name }) => name), ...raw.controllerNames];
  const unbound = advertised.find(({ name }) => !definedNames.includes(name));
  if (raw.hasClients && unbound !== undefined) {
    throw new ConfigError(
      `advertised.listeners contains ${unbound.name}, which is not defined in listeners. ` +
        "Add it to listeners, or remove it from advertised.listeners.",
    );
  }
  for (const { name } of [...bound, ...advertised]) requireProtocol(raw.protocolMap, name);
}

function clientEndPoints(raw: RawListenerConfig): readonly EndPoint[] {
  const endPoints = allEndPoints(raw).filter(({ name }) => !raw.controllerNames.includes(name));
  if (endPoints.length === 0) {
    throw new ConfigError(
      "listeners contains no client listener. Add one, for example listeners=PLAINTEXT://127.0.0.1:9092.",
    );
  }
  return endPoints;
}

function parseProtocolMap(text: string): ReadonlyMap<string, SecurityProtocol> {
  return new Map(
    splitList(text).map((item) => {
      const match = /^([^:\s]+)\s*:\s*([A-Za-z_]+)$/.exec(item);
      const name = match?.[1]?.toUpperCase();
      const protocol = SECURITY_PROTOCOLS.find((known) => known === match?.[2]?.toUpperCase());
      if (name === undefined || protocol === undefined) {
        throw new ConfigError(
          `Invalid entry "${item}" in listener.security.protocol.map: ` +
            `must be NAME:PROTOCOL, where PROTOCOL is one of ${SECURITY_PROTOCOLS.join(", ")}`,
        );
      }
      return [name, protocol];
    }),
  );
}

function parse(key: string, text: string): EndPoint {
  const match = /^([^:/\s]+):\/\/(.*)$/.exec(text);
  const name = match?.[1];
  const address = parseListenAddress(match?.[2] ?? "");
  if (name === undefined || address === null) {
    throw new ConfigError(
      `Invalid entry "${text}" in ${key}: must be NAME://host:port, for example PLAINTEXT://127.0.0.1:9092`,
    );
  }
  return { name: name.toUpperCase(), ...address };
}

function rejectRepeatedNames(key: string, endPoints: readonly EndPoint[]): void {
  const names = endPoints.map(({ name }) => name);
  const name = names.find((item, index) => names.indexOf(item) !== index);
  if (name !== undefined)
    throw new ConfigError(`${key} contains the listener name ${name} more than once`);
}

/** Two listeners may share a port only if one binds an IPv4 and the other an IPv6 address (KIP-797). */
function rejectSharedPorts(endPoints: readonly EndPoint[]): void {
  for (const { port } of endPoints) {
    const ipVersions = endPoints
      .filter((each) => each.port === port)
      .map(({ host }) => ipVersionOf(host));
    const isDualStack = ipVersions.length === 2 && ipVersions.includes(4) && ipVersions.includes(6);
    if (port === 0 || ipVersions.length === 1 || isDualStack) continue;
    throw new ConfigError(
      `listeners contains port ${port} more than once. Two listeners can share a port only if ` +
        "one has an IPv4 address and the other an IPv6 address.",
    );
  }
}

function ipVersionOf(host: string): 4 | 6 | null {
  if (host.includes(":")) return 6;
  return /^\d+(\.\d+){3}$/.test(host) ? 4 : null;
}

function advertiseRemedy({ name, port }: EndPoint): string {
  return `Set advertised.listeners=${name}://<reachable host>:${port}.`;
}
