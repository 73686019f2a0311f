// The network side of `holdfast doctor`: finds out what is behind one address.
import { once } from "node:events";
import type { Address } from "../../base/address.ts";
import { ConnectionError, type ConnectionFailure } from "../../client/connection-error.ts";
import { Connection } from "../../client/connection.ts";
import { type ConnectionSecurity, openSocket } from "../../client/socket.ts";
import { within } from "../../client/wait.ts";
import { APIS } from "../../protocol/apis.ts";

export interface AdvertisedBroker extends Address {
  readonly nodeId: number;
}

export interface ProbeOptions {
  readonly security: ConnectionSecurity;
  /** The time limit of each step: connecting, and each request. */
  readonly timeoutMs: number;
}

/** A broker that responded, and what it knows about its cluster. */
export interface ReachedBroker {
  readonly kind: "broker";
  /** Null if the broker does not reveal it. */
  readonly nodeId: number | null;
  readonly clusterId: string | null;
  readonly brokers: readonly AdvertisedBroker[];
  /** The configs that name the broker's ports. Empty if the broker does not reveal them. */
  readonly configs: ReadonlyMap<string, string>;
}

/** The first step that failed. `cause` is the error of the operating system, TLS or SASL. */
export type ProbeFailure =
  | {
      readonly kind: "unresolved" | "unreachable" | "tls-failed" | "sasl-failed";
      readonly cause: string;
    }
  | { readonly kind: "tls" | "http" | "controller" | "silent" | "closed" | "unknown-protocol" }
  | { readonly kind: "no-metadata" | "tls-closed" };

export type ProbeResult = ReachedBroker | ProbeFailure;

/** The last version before the flexible ones. Brokers since Kafka 2.3 support it. */
const PREFERRED_METADATA_VERSION = 8;
const BROKER_RESOURCE_TYPE = 4;
const PORT_KEYS = [
  "listeners",
  "listener.security.protocol.map",
  "controller.listener.names",
  "controller.quorum.voters",
  "controller.quorum.bootstrap.servers",
  "holdfast.peer.listener",
  "holdfast.admin.address",
];
export const CLIENT_ID = "holdfast-doctor";

/** Connects to the address, and requests the cluster's metadata and the broker's id. */
export async function probe(address: Address, options: ProbeOptions): Promise<ProbeResult> {
  let connection: Connection | undefined;
  try {
    connection = await Connection.open(address, { clientId: CLIENT_ID, ...options });
    return await describeBroker(connection);
  } catch (error) {
    return await diagnose(address, failureOf(error), options);
  } finally {
    connection?.close();
  }
}

async function diagnose(
  address: Address,
  failure: ConnectionFailure,
  options: ProbeOptions,
): Promise<ProbeFailure> {
  const { stage, kind, reason, apiName } = failure;
  switch (stage) {
    case "resolve":
      return { kind: "unresolved", cause: reason };
    case "connect":
      return { kind: "unreachable", cause: reason };
    case "tls":
      return { kind: "tls-failed", cause: reason };
    case "versions":
      return identifyProtocol(address, failure, options);
    case "sasl": {
      const hasResponse = kind === "failed" || kind === "unsupported";
      return {
        kind: "sasl-failed",
        cause: hasResponse ? reason : `no response to ${String(apiName)}`,
      };
    }
    case "request":
      // Kafka's controller listeners speak the Kafka protocol, but do not offer Metadata.
      return { kind: kind === "unsupported" ? "controller" : "no-metadata" };
  }
}

async function describeBroker({ send }: Connection): Promise<ReachedBroker> {
  const metadata = await send(APIS.metadata, PREFERRED_METADATA_VERSION, {
    topics: [],
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  });
  const { clusterId, brokers } = metadata;
  // No response names its sender. But a broker describes only its own config, and rejects the rest.
  const resources = brokers.map(({ nodeId }) => ({
    resourceType: BROKER_RESOURCE_TYPE,
    resourceName: String(nodeId),
    configurationKeys: ["node.id", ...PORT_KEYS],
  }));
  const response = await send(APIS.describeConfigs, 1, { resources }).catch(() => null);
  const [own, ...others] = response?.results.filter(({ errorCode }) => errorCode === 0) ?? [];
  if (own === undefined || others.length > 0) {
    return { kind: "broker", nodeId: null, clusterId, brokers, configs: new Map() };
  }
  const configs = new Map(own.configs.map(({ name, value }) => [name, value ?? ""]));
  return { kind: "broker", nodeId: Number(own.resourceName), clusterId, brokers, configs };
}

/** Finds out what a server speaks that did not respond to ApiVersions. */
async function identifyProtocol(
  address: Address,
  { firstBytes, kind }: ConnectionFailure,
  options: ProbeOptions,
): Promise<ProbeFailure> {
  if (firstBytes !== undefined) return { kind: protocolOf(firstBytes) };
  // Many TLS and HTTP servers ignore a request in another protocol, or just disconnect.
  const [isTls, isHttp] = await Promise.all([
    options.security.tls === undefined && speaksTls(address, options),
    speaksHttp(address, options),
  ]);
  if (isTls) return { kind: "tls" };
  if (isHttp) return { kind: "http" };
  if (kind === "timeout") return { kind: "silent" };
  // In TLS 1.3, the handshake ends for the client before the server has checked the client's certificate.
  return { kind: options.security.tls === undefined ? "closed" : "tls-closed" };
}

/** Recognizes a protocol by the first bytes that its server sends. */
function protocolOf(bytes: Buffer): "tls" | "http" | "controller" | "unknown-protocol" {
  if (bytes.toString("latin1", 0, 5) === "HTTP/") return "http";
  // A TLS alert record.
  if (bytes.toString("hex", 0, 2) === "1503") return "tls";
  // An HTTP/2 SETTINGS frame: Holdfast's controller listener speaks gRPC.
  return bytes.toString("hex", 3, 9) === "040000000000" ? "controller" : "unknown-protocol";
}

async function speaksTls(address: Address, { timeoutMs }: ProbeOptions): Promise<boolean> {
  // This connection only detects TLS and carries no data, so any certificate will do.
  const security = { tls: { rejectUnauthorized: false } };
  try {
    (await openSocket(address, { security, timeoutMs })).destroy();
    return true;
  } catch (error) {
    // An alert, such as for a missing client certificate, also comes only from a TLS server.
    return failureOf(error).reason.includes("ALERT");
  }
}

async function speaksHttp(address: Address, options: ProbeOptions): Promise<boolean> {
  const socket = await openSocket(address, options).catch(() => null);
  if (socket === null) return false;
  socket.write("HEAD / HTTP/1.0\r\n\r\n");
  const events = Promise.race([once(socket, "data"), once(socket, "close")]);
  const response = await within(options.timeoutMs, events).catch(() => null);
  socket.destroy();
  return String(response).startsWith("HTTP/");
}

function failureOf(error: unknown): ConnectionFailure {
  if (error instanceof ConnectionError) return error.failure;
  throw error;
}
