import { createServer, type Server as NetServer, type Socket } from "node:net";
import {
  type ConnectionInjector,
  type MethodDefinition,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  status,
} from "@grpc/grpc-js";
import { assert } from "../base/assert.ts";
import { type Clock, schedulePeerTimeout, type Timer } from "../base/clock.ts";
import { bindHostOf, type Listener } from "../base/net.ts";
import {
  ENDED,
  LOST,
  PING_MS,
  RESET,
  type RpcAddress,
  type RpcAdmission,
  type RpcService,
  type RpcTls,
} from "../base/rpc.ts";
import { COMMON_OPTIONS, GrpcCall, helloIn, helloMetadata, passThrough } from "./grpc-call.ts";
import { NOT_A_NODE } from "./hello.ts";

/** A connection is unverified while it carries no accepted stream. It is closed after this long. */
const UNVERIFIED_TIMEOUT_MS = 10_000;
/** Beyond this many unverified connections the oldest is closed, which bounds the memory they use. */
const MAX_UNVERIFIED_CONNECTIONS = 64;
/** Incomplete messages may use the memory of this many messages of the max size, in total. */
const MAX_INCOMPLETE_MESSAGES = 2;
const CHECK_INTERVAL_MS = 250;
/** A stream is dropped if nothing arrives for this long, not even the ack of a ping. */
const SILENCE_TIMEOUT_MS = 2 * PING_MS;
/** The ping timeout of grpc-js, which must never expire: its effect looks like a reset by the peer. */
const NO_PING_TIMEOUT_MS = 2 ** 31 - 1;
/** How long `close` waits for the peers of ended streams to disconnect. */
const CLOSE_TIMEOUT_MS = 500;
/** A node opens one connection per stream. */
const MAX_STREAMS_PER_CONNECTION = 1;
const BACKLOG = 511;
/** A rejection may quote the client's handshake, and it must still fit into an HTTP/2 header. */
const MAX_REJECTION_CHARACTERS = 1_000;

type ServerCall = ServerDuplexStream<Buffer, Buffer>;

export interface GrpcListenerOptions {
  readonly address: RpcAddress;
  readonly services: ReadonlyMap<string, RpcService>;
  /** Null for plaintext. */
  readonly tls: RpcTls | null;
  readonly maxMessageBytes: number;
  /** Beyond this many connections, the one that has been silent longest is closed. */
  readonly maxConnections: number;
}

interface PeerConnection {
  readonly socket: Socket;
  /** The number of accepted streams that have not finished. */
  streamCount: number;
  /** Closes the connection if it stays unverified. */
  timer: Timer | null;
  /** When the last message arrived, or else the connection. */
  lastMessageMs: number;
  /** The socket's `bytesRead` at that time. */
  bytesReadAtLastMessage: number;
  /** The socket's `bytesRead` when a check last found that it had grown, and the time of that check. */
  lastRead: { readonly bytes: number; readonly atMs: number };
  /** Whether this listener closed the connection. Otherwise its end is a reset by the peer. */
  isDropped: boolean;
  /** The last accepted stream. */
  stream: GrpcCall | null;
}

/**
 * The gRPC server for other nodes. It accepts TCP connections itself and then hands them to grpc-js,
 * which has no way to limit connections, or the memory of messages that never complete.
 */
export class GrpcListener implements Listener {
  readonly host: string;
  readonly port: number;
  readonly #clock: Clock;
  readonly #netServer: NetServer;
  readonly #server: Server;
  readonly #injector: ConnectionInjector;
  /** Keyed by the peer's `address:port`, as `getPeer()` of a call returns it. Oldest first. */
  readonly #connections = new Map<string, PeerConnection>();
  readonly #maxConnections: number;
  readonly #maxIncompleteBytes: number;
  /** Runs while any stream is open. */
  #check: Timer | null = null;
  #closing: Promise<void> | null = null;

  /** Starts listening. Rejects with the system's error, whose `code` is for example EADDRINUSE. */
  static async open(
    dependencies: { readonly clock: Clock },
    options: GrpcListenerOptions,
  ): Promise<GrpcListener> {
    const { host, port } = options.address;
    const netServer = createServer({ noDelay: true });
    await new Promise<void>((resolve, reject) => {
      // The handler stays: a later error, such as EMFILE, loses one connection but not the listener.
      netServer.on("error", reject);
      netServer.listen({ ...bindHostOf(host), port, backlog: BACKLOG }, resolve);
    });
    return new GrpcListener(dependencies, options, netServer);
  }

  private constructor(
    dependencies: { readonly clock: Clock },
    options: GrpcListenerOptions,
    netServer: NetServer,
  ) {
    const address = netServer.address();
    assert(address !== null && typeof address === "object", "a TCP server has an address");
    this.host = address.address;
    this.port = address.port;
    this.#clock = dependencies.clock;
    this.#netServer = netServer;
    this.#maxConnections = options.maxConnections;
    this.#maxIncompleteBytes = MAX_INCOMPLETE_MESSAGES * options.maxMessageBytes;
    this.#server = new Server({
      ...COMMON_OPTIONS,
      "grpc.keepalive_timeout_ms": NO_PING_TIMEOUT_MS,
      "grpc.max_receive_message_length": options.maxMessageBytes,
      "grpc.max_concurrent_streams": MAX_STREAMS_PER_CONNECTION,
    });
    for (const [name, service] of options.services) {
      // Deferred, because grpc-js would catch an exception (a bug of ours) and send it to the peer.
      const handler = (call: ServerCall): void => queueMicrotask(() => this.#onCall(call, service));
      this.#server.addService({ [name]: streamingMethod(name) }, { [name]: handler });
    }
    this.#injector = this.#server.createConnectionInjector(serverCredentials(options.tls));
    netServer.on("connection", (socket) => this.#onConnection(socket));
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    this.#check?.cancel();
    this.#netServer.close();
    const connections = this.#openConnections();
    const closed = connections.map(
      ({ socket }) => new Promise((resolve) => socket.once("close", resolve)),
    );
    // The end of a stream must reach the peer, which gives up its leader lease if the stream breaks.
    for (const connection of connections)
      if (connection.stream?.isEnding !== true) drop(connection);
    const timer = this.#clock.after(CLOSE_TIMEOUT_MS, () => connections.forEach(drop));
    await Promise.all(closed);
    timer.cancel();
    this.#server.forceShutdown();
  }

  #onConnection(socket: Socket): void {
    const remote = `${socket.remoteAddress ?? ""}:${socket.remotePort ?? 0}`;
    const connection: PeerConnection = {
      socket,
      streamCount: 0,
      timer: null,
      lastMessageMs: this.#clock.nowMs(),
      bytesReadAtLastMessage: 0,
      lastRead: { bytes: 0, atMs: this.#clock.nowMs() },
      isDropped: false,
      stream: null,
    };
    this.#connections.set(remote, connection);
    socket.on("error", () => undefined);
    socket.once("close", () => {
      connection.timer?.cancel();
      if (this.#connections.get(remote) === connection) this.#connections.delete(remote);
    });
    this.#startUnverifiedTimer(connection);
    this.#limitConnections();
    this.#injector.injectConnection(socket);
  }

  #startUnverifiedTimer(connection: PeerConnection): void {
    connection.timer = this.#clock.after(UNVERIFIED_TIMEOUT_MS, () => drop(connection));
  }

  #openConnections(): PeerConnection[] {
    return [...this.#connections.values()].filter(({ socket }) => !socket.destroyed);
  }

  #limitConnections(): void {
    const open = this.#openConnections();
    const unverified = open.filter(({ streamCount }) => streamCount === 0);
    const [oldest] = unverified;
    if (oldest !== undefined && unverified.length > MAX_UNVERIFIED_CONNECTIONS) {
      drop(oldest);
    } else if (open.length > this.#maxConnections) {
      drop(open.reduce((a, b) => (b.lastMessageMs < a.lastMessageMs ? b : a)));
    }
  }

  #scheduleCheck(): void {
    this.#check ??= schedulePeerTimeout(this.#clock, CHECK_INTERVAL_MS, () => {
      this.#check = null;
      const open = this.#openConnections();
      this.#limitIncompleteMessages(open);
      for (const connection of open) this.#dropIfSilent(connection);
      if (open.some(({ streamCount }) => streamCount > 0)) this.#scheduleCheck();
    });
  }

  #dropIfSilent(connection: PeerConnection): void {
    const { socket, lastRead, streamCount } = connection;
    const nowMs = this.#clock.nowMs();
    if (socket.bytesRead > lastRead.bytes) {
      connection.lastRead = { bytes: socket.bytesRead, atMs: nowMs };
    } else if (streamCount > 0 && nowMs - lastRead.atMs >= SILENCE_TIMEOUT_MS) {
      drop(connection);
    }
  }

  /** Closes the connections with the largest incomplete messages until the rest fit into the limit. */
  #limitIncompleteMessages(open: readonly PeerConnection[]): void {
    const incomplete = open
      .map((connection) => ({
        connection,
        sizeBytes: connection.socket.bytesRead - connection.bytesReadAtLastMessage,
      }))
      .sort((a, b) => a.sizeBytes - b.sizeBytes);
    let totalBytes = 0;
    for (const { connection, sizeBytes } of incomplete) {
      totalBytes += sizeBytes;
      if (totalBytes > this.#maxIncompleteBytes) drop(connection);
    }
  }

  #onCall(call: ServerCall, service: RpcService): void {
    const remote = call.getPeer();
    const connection = this.#connections.get(remote);
    if (connection === undefined || connection.socket.destroyed || call.cancelled) return;
    const bytes = helloIn(call.metadata);
    if (bytes === null) {
      rejectCall(call, NOT_A_NODE);
      return;
    }
    const admission = service({ bytes, remote });
    if (admission.kind === "rejected") rejectCall(call, admission.message);
    if (admission.kind === "admitted") this.#accept(connection, call, admission);
  }

  #accept(
    connection: PeerConnection,
    call: ServerCall,
    { response, onStream }: RpcAdmission & { readonly kind: "admitted" },
  ): void {
    const { socket } = connection;
    connection.streamCount += 1;
    connection.timer?.cancel();
    call.sendMetadata(helloMetadata(response));
    const stream = new GrpcCall(call, {
      remote: call.getPeer(),
      // A node opens one connection per stream, so this affects no other stream.
      abort: () => drop(connection),
      onFinished: () => {
        connection.streamCount -= 1;
        if (connection.streamCount === 0 && !socket.destroyed) {
          this.#startUnverifiedTimer(connection);
        }
      },
    });
    connection.stream = stream;
    stream.listen(onStream(stream));
    call.on("data", () => {
      connection.lastMessageMs = this.#clock.nowMs();
      connection.bytesReadAtLastMessage = socket.bytesRead;
    });
    this.#scheduleCheck();
    const isBroken = (): boolean =>
      socket.destroyed || socket.readableEnded || socket.writableEnded;
    const abort = (): void => stream.finish(isBroken() && !connection.isDropped ? RESET : LOST);
    call.on("close", abort);
    call.on("end", () => {
      // A broken connection also ends the request stream, so "end" alone does not mean a half-close.
      if (isBroken()) {
        abort();
        return;
      }
      if (stream.isOpen) call.end();
      stream.finish(ENDED);
    });
  }
}

function drop(connection: PeerConnection): void {
  connection.isDropped = true;
  connection.socket.destroy();
}

function streamingMethod(name: string): MethodDefinition<Buffer, Buffer> {
  return {
    path: `/${name}`,
    requestStream: true,
    responseStream: true,
    requestSerialize: passThrough,
    requestDeserialize: passThrough,
    responseSerialize: passThrough,
    responseDeserialize: passThrough,
  };
}

function serverCredentials(tls: RpcTls | null): ServerCredentials {
  if (tls === null) return ServerCredentials.createInsecure();
  const keyPair = {
    private_key: Buffer.from(tls.privateKey),
    cert_chain: Buffer.from(tls.certificateChain),
  };
  const requireClientCertificate = true;
  return ServerCredentials.createSsl(
    Buffer.from(tls.authorities),
    [keyPair],
    requireClientCertificate,
  );
}

function rejectCall(call: ServerCall, message: string): void {
  // The round trip through UTF-8 replaces an unpaired surrogate, on which grpc-js would throw.
  const details = Buffer.from(message.slice(0, MAX_REJECTION_CHARACTERS)).toString();
  call.emit("error", { code: status.PERMISSION_DENIED, details });
}
