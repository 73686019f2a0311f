// The network side of `holdfast doctor`: finds out what is behind one address.
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { authenticate, AuthenticationError } from "../../client/sasl.ts";
import type { SendRequest } from "../../client/send-request.ts";
import type { ConnectionSecurity } from "../../client/connection.ts";
import { type Api, APIS } from "../../protocol/apis.ts";
import { codecFor } from "../../protocol/codec/codec.ts";
import type { Encodable, Infer, Message } from "../../protocol/codec/schema.ts";
import { FrameDecoder } from "../../protocol/frame.ts";
import { decodeResponseHeader, encodeRequestFrame } from "../../protocol/header.ts";

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface AdvertisedBroker extends Address {
  readonly nodeId: number;
}

export interface ProbeOptions {
  readonly security: ConnectionSecurity;
  /** The time limit of each step: resolving, connecting, and each request. */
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

/** Small enough that the first four bytes of a text or TLS response are never a valid size. */
const MAX_FRAME_BYTES = 16 * 1024 * 1024;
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
const CLIENT_ID = "holdfast-doctor";

/** Resolves the address, connects to it, and requests the cluster's metadata and the broker's id. */
export async function probe(address: Address, options: ProbeOptions): Promise<ProbeResult> {
  try {
    await withTimeout(lookup(address.host), options);
  } catch (error) {
    return { kind: "unresolved", cause: causeOf(error) };
  }
  const socket = await open(address, options);
  if ("kind" in socket) return socket;
  const connection = new ProbeConnection(socket, options);
  try {
    const versions = await connection.request(APIS.apiVersions, 0, {});
    if (versions === null) return await identifyProtocol(address, connection, options);
    return (
      (await connection.authenticate()) ?? (await describeBroker(connection, versions.apiKeys))
    );
  } finally {
    connection.close();
  }
}

/** Opens and authenticates a connection for further requests. The caller must close it. */
export async function openConnection(
  address: Address,
  options: ProbeOptions,
): Promise<ProbeConnection | ProbeFailure> {
  const socket = await open(address, options);
  if ("kind" in socket) return socket;
  const connection = new ProbeConnection(socket, options);
  return (await connection.authenticate()) ?? connection;
}

/** A connection to a server that may speak any protocol, or none. */
export class ProbeConnection {
  /** The first data that the server sent. */
  firstChunk: Buffer | null = null;
  isClosed = false;
  readonly #socket: Socket;
  readonly #options: ProbeOptions;
  readonly #chunks: AsyncIterator<Buffer, undefined>;

  constructor(socket: Socket, options: ProbeOptions) {
    this.#socket = socket;
    this.#options = options;
    // A socket without an encoding yields Buffers.
    this.#chunks = socket[Symbol.asyncIterator]() as AsyncIterator<Buffer, undefined>;
  }

  /** Returns the response, or null if no well-formed response arrived in time. */
  async request<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ): Promise<Infer<Res> | null> {
    const client = { correlationId: api.key, clientId: CLIENT_ID };
    this.#socket.write(Buffer.concat(encodeRequestFrame(api, version, client, body)));
    try {
      const frame = await withTimeout(this.#readFrame(), this.#options);
      if (frame === null) return null;
      const { correlationId, bodyOffset } = decodeResponseHeader(frame, api, version);
      if (correlationId !== client.correlationId) return null;
      return codecFor(api.response, version).decode(frame, bodyOffset);
    } catch {
      return null;
    }
  }

  /** Runs the SASL exchange, if the options have a login. If it fails, closes the connection. */
  async authenticate(): Promise<ProbeFailure | null> {
    const { sasl } = this.#options.security;
    const send: SendRequest = async (api, version, body) => {
      const response = await this.request(api, version, body);
      if (response === null) throw new AuthenticationError(`no response to ${api.name}`);
      return response;
    };
    try {
      if (sasl !== undefined) await authenticate(send, sasl);
      return null;
    } catch (error) {
      this.close();
      return { kind: "sasl-failed", cause: causeOf(error) };
    }
  }

  close(): void {
    this.#socket.destroy();
  }

  async #readFrame(): Promise<Buffer | null> {
    const decoder = new FrameDecoder(MAX_FRAME_BYTES);
    for (;;) {
      // A connection reset counts as a close.
      const chunk = (await this.#chunks.next().catch(() => null))?.value;
      if (chunk === undefined) break;
      this.firstChunk ??= chunk;
      const [frame] = decoder.push(chunk);
      if (frame !== undefined) return frame;
    }
    this.isClosed = true;
    return null;
  }
}

async function describeBroker(
  connection: ProbeConnection,
  apiKeys: readonly { readonly apiKey: number; readonly maxVersion: number }[],
): Promise<ProbeResult> {
  const supported = apiKeys.find(({ apiKey }) => apiKey === APIS.metadata.key);
  // Kafka's controller listeners speak the Kafka protocol, but do not offer Metadata.
  if (supported === undefined) return { kind: "controller" };
  const version = Math.min(supported.maxVersion, PREFERRED_METADATA_VERSION);
  const metadata = await connection.request(APIS.metadata, version, {
    topics: [],
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  });
  if (metadata === null) return { kind: "no-metadata" };
  const { clusterId, brokers } = metadata;
  // No response names its sender. But a broker describes only its own config, and rejects the rest.
  const resources = brokers.map(({ nodeId }) => ({
    resourceType: BROKER_RESOURCE_TYPE,
    resourceName: String(nodeId),
    configurationKeys: ["node.id", ...PORT_KEYS],
  }));
  const response = await connection.request(APIS.describeConfigs, 1, { resources });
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
  { firstChunk, isClosed }: ProbeConnection,
  options: ProbeOptions,
): Promise<ProbeFailure> {
  if (firstChunk !== null) return { kind: protocolOf(firstChunk) };
  // Many TLS and HTTP servers ignore a request in another protocol, or just disconnect.
  const [isTls, isHttp] = await Promise.all([
    options.security.tls === undefined && speaksTls(address, options),
    speaksHttp(address, options),
  ]);
  if (isTls) return { kind: "tls" };
  if (isHttp) return { kind: "http" };
  if (!isClosed) return { kind: "silent" };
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

async function speaksTls({ host, port }: Address, options: ProbeOptions): Promise<boolean> {
  // This connection only detects TLS and carries no data, so any certificate will do.
  const socket = connectTls({ host, port, rejectUnauthorized: false });
  try {
    await withTimeout(once(socket, "secureConnect"), options);
    return true;
  } catch (error) {
    // An alert, such as for a missing client certificate, also comes only from a TLS server.
    return causeOf(error).includes("ALERT");
  } finally {
    socket.destroy();
  }
}

async function speaksHttp(address: Address, options: ProbeOptions): Promise<boolean> {
  const socket = await open(address, options);
  if ("kind" in socket) return false;
  try {
    socket.write("HEAD / HTTP/1.0\r\n\r\n");
    const events = Promise.race([once(socket, "data"), once(socket, "close")]);
    return String(await withTimeout(events, options)).startsWith("HTTP/");
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

/** Connects like a client does: to the first of the host's IP addresses that accepts. */
async function open(
  { host, port }: Address,
  options: ProbeOptions,
): Promise<Socket | ProbeFailure> {
  const { tls } = options.security;
  const socket = tls
    ? connectTls({ host, port, servername: isIP(host) === 0 ? host : "", ...tls })
    : connect({ host, port });
  // Each step observes its own errors. This listener keeps a late one from crashing the process.
  socket.on("error", () => undefined);
  let kind: "unreachable" | "tls-failed" = "unreachable";
  try {
    await withTimeout(once(socket, "connect"), options);
    kind = "tls-failed";
    if (tls) await withTimeout(once(socket, "secureConnect"), options);
    return socket;
  } catch (error) {
    socket.destroy();
    return { kind, cause: causeOf(error) };
  }
}

async function withTimeout<T>(work: Promise<T>, { timeoutMs }: ProbeOptions): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`no response within ${timeoutMs} ms`)), timeoutMs);
  });
  try {
    return await Promise.race([work, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

/** Returns an error's code, such as ECONNREFUSED, or else its message. */
function causeOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return "code" in error ? String(error.code) : error.message;
}
