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
): readonly ListenerConfig[] {
  const endPoints = clientEndPoints(raw);
  const advertised = advertisedEndPoints(raw);
  rejectDuplicates("advertised.listeners", advertised, false);
  if (!raw.hasClients) return [];
  for (const { name } of advertised) {
    if (raw.controllerNames.includes(name)) continue;
    if (endPoints.some((endPoint) => endPoint.name === name)) continue;
    throw new ConfigError(
      `advertised.listeners contains ${name}, which is not defined in listeners. ` +
        "Add it to listeners, or remove it from advertised.listeners.",
    );
  }
  return endPoints.map((endPoint) => {
    const advertisedAs = advertised.find(({ name }) => name === endPoint.name) ?? endPoint;
    const { host, port } = advertisedAs;
    // Kafka does not check the host of a listener that advertised.listeners leaves out.
    const isLeftOut = advertisedAs === endPoint && advertised.length > 0;
    if (host === "0.0.0.0" && !isLeftOut)
      throw notRoutable(advertisedAs, advertisedAs === endPoint);
    const advertisedHost = host === "" || host === "0.0.0.0" ? hostName : host;
    return { ...endPoint, advertisedHost, advertisedPort: port };
  });
}

/** Parses `listeners`, including the controller listeners. */
export function allEndPoints(raw: RawListenerConfig): readonly EndPoint[] {
  return raw.listeners.map((text) => parse("listeners", text));
}

/**
 * Parses `host:port`, or returns null. The host may be empty, and as in Kafka the brackets around
 * an IPv6 address are optional.
 */
export function parseHostAndPort(text: string): Omit<EndPoint, "name"> | null {
  const [, host, digits] = /^\[?([^/[\]@\s]*)\]?:(\d{1,5})$/.exec(text) ?? [];
  const port = Number(digits);
  return host !== undefined && port <= 65_535 ? { host, port } : null;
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

/**
 * Returns a listener's security protocol, or null if the map has no entry for it. Throws
 * ConfigError if the map is malformed.
 */
export function protocolOf(protocolMap: string, listenerName: string): string | null {
  return parseProtocolMap(protocolMap).get(listenerName) ?? null;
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

function clientEndPoints(raw: RawListenerConfig): readonly EndPoint[] {
  const all = allEndPoints(raw);
  rejectDuplicates("listeners", all, true);
  const protocols = parseProtocolMap(raw.protocolMap);
  const endPoints = all.filter(({ name }) => !raw.controllerNames.includes(name));
  if (!raw.hasClients) return endPoints;
  if (endPoints.length === 0) {
    throw new ConfigError(
      "listeners contains no client listener. Add one, for example listeners=PLAINTEXT://127.0.0.1:9092.",
    );
  }
  for (const { name } of endPoints) {
    const protocol = protocols.get(name);
    if (protocol === undefined) {
      throw new ConfigError(
        `No security protocol is defined for listener ${name}. ` +
          `Add ${name}:PLAINTEXT to listener.security.protocol.map.`,
      );
    }
    if (protocol !== "PLAINTEXT") {
      throw new ConfigError(
        `Listener ${name} uses ${protocol}, which is not supported for clients yet. ` +
          `Replace ${name}:${protocol} with ${name}:PLAINTEXT in listener.security.protocol.map.`,
      );
    }
  }
  return endPoints;
}

function parseProtocolMap(text: string): ReadonlyMap<string, string> {
  const known = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];
  return new Map(
    splitList(text).map((item) => {
      const match = /^([^:\s]+)\s*:\s*([A-Za-z_]+)$/.exec(item);
      const name = match?.[1]?.toUpperCase();
      const protocol = match?.[2]?.toUpperCase();
      if (name === undefined || protocol === undefined || !known.includes(protocol)) {
        throw new ConfigError(
          `Invalid entry "${item}" in listener.security.protocol.map: ` +
            `must be NAME:PROTOCOL, where PROTOCOL is one of ${known.join(", ")}`,
        );
      }
      return [name, protocol];
    }),
  );
}

function parse(key: string, text: string): EndPoint {
  const match = /^([^:/\s]+):\/\/(.*)$/.exec(text);
  const name = match?.[1];
  const address = parseHostAndPort(match?.[2] ?? "");
  if (name === undefined || address === null) {
    throw new ConfigError(
      `Invalid entry "${text}" in ${key}: must be NAME://host:port, for example PLAINTEXT://127.0.0.1:9092`,
    );
  }
  return { name: name.toUpperCase(), ...address };
}

function rejectDuplicates(key: string, endPoints: readonly EndPoint[], withPorts: boolean): void {
  const names = endPoints.map(({ name }) => name);
  const name = names.find((item, index) => names.indexOf(item) !== index);
  if (name !== undefined)
    throw new ConfigError(`${key} contains the listener name ${name} more than once`);
  if (!withPorts) return;
  const addresses = endPoints
    .filter(({ port }) => port !== 0)
    .map(({ host, port }) => `${host}:${port}`);
  const address = addresses.find((item, index) => addresses.indexOf(item) !== index);
  if (address !== undefined)
    throw new ConfigError(`${key} contains the address ${address} more than once`);
}

function notRoutable(endPoint: EndPoint, isBindAddress: boolean): ConfigError {
  const remedy = `advertised.listeners=${endPoint.name}://<reachable host>:${endPoint.port}`;
  return new ConfigError(
    isBindAddress
      ? `Listener ${endPoint.name}://${endPoint.host}:${endPoint.port} needs an advertised address, because ` +
          `clients cannot connect to ${endPoint.host}. Set ${remedy}.`
      : `advertised.listeners contains ${endPoint.host}, which clients cannot connect to. Set ${remedy}.`,
  );
}
