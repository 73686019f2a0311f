import {
  createSecureServer,
  createServer as createPlainServer,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import { createServer, type Server as NetServer, type Socket } from "node:net";
import type { SecureContextOptions } from "node:tls";
import { assert } from "../base/assert.ts";
import type { Clock, Timer } from "../base/clock.ts";
import type { Listener } from "../base/net.ts";
import { ENDED, LOST, type RpcAddress, type RpcAdmission, type RpcService } from "../base/rpc.ts";
import { GrpcCall } from "./grpc-call.ts";
import {
  CONTENT_TYPE,
  HELLO_HEADER,
  helloOf,
  SESSION_OPTIONS,
  STATUS,
  statusHeaders,
} from "./grpc-wire.ts";

/** A connection on which no stream was admitted, or the last has ended, is closed after so long. */
const STRANGER_TIMEOUT_MS = 10_000;
/** With more of them, the oldest goes: nobody can fill the memory without being a node of the cluster. */
const MAX_STRANGERS = 64;
const MAX_STREAMS_PER_CONNECTION = 16;
const BACKLOG = 511;

const RESPONSE = { ":status": 200, "content-type": CONTENT_TYPE };

export interface GrpcListenerOptions {
  readonly address: RpcAddress;
  readonly services: ReadonlyMap<string, RpcService>;
  /** null: plaintext. */
  readonly tls: SecureContextOptions | null;
  readonly maxMessageBytes: number;
}

interface Guest {
  readonly remote: string;
  readonly socket: Socket;
  /** Admitted ones that have not ended. */
  streamCount: number;
  timer: Timer | null;
}

/** A port for other nodes. Connections are accepted here and counted, and only then given to HTTP/2. */
export class GrpcListener implements Listener {
  readonly host: string;
  readonly port: number;
  readonly #clock: Clock;
  readonly #options: GrpcListenerOptions;
  /** It does not listen itself. */
  readonly #http2Server: NetServer;
  readonly #netServer: NetServer;
  /** By address and port of the other side. */
  readonly #guests = new Map<string, Guest>();
  #isClosed = false;

  /** Rejects with an Error whose `code` is the system's. */
  static open(
    dependencies: { readonly clock: Clock },
    options: GrpcListenerOptions,
  ): Promise<GrpcListener> {
    const { host, port } = options.address;
    const netServer = createServer({ noDelay: true });
    return new Promise((resolve, reject) => {
      netServer.once("error", reject);
      netServer.listen({ ...(host === "" ? {} : { host }), port, backlog: BACKLOG }, () => {
        netServer.removeListener("error", reject);
        resolve(new GrpcListener(dependencies, options, netServer));
      });
    });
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
    this.#options = options;
    this.#http2Server = http2Server(options.tls).on("session", (session: ServerHttp2Session) =>
      this.#onSession(session),
    );
    netServer.on("connection", (socket) => this.#onConnection(socket));
    // Out of file descriptors, for one: that connection is lost, the listener goes on.
    netServer.on("error", () => undefined);
  }

  close(): Promise<void> {
    if (!this.#isClosed) {
      this.#isClosed = true;
      this.#netServer.close();
      for (const { socket } of this.#guests.values()) socket.destroy();
    }
    return Promise.resolve();
  }

  #onConnection(socket: Socket): void {
    const remote = remoteOf(socket);
    const guest: Guest = { remote, socket, streamCount: 0, timer: null };
    this.#guests.set(remote, guest);
    socket.on("error", () => undefined);
    socket.once("close", () => {
      guest.timer?.cancel();
      if (this.#guests.get(remote) === guest) this.#guests.delete(remote);
    });
    this.#expectStream(guest);
    this.#maybeEvict();
    this.#http2Server.emit("connection", socket);
  }

  #expectStream(guest: Guest): void {
    guest.timer = this.#clock.after(STRANGER_TIMEOUT_MS, () => guest.socket.destroy());
  }

  #maybeEvict(): void {
    const strangers = [...this.#guests.values()].filter(({ streamCount }) => streamCount === 0);
    if (strangers.length > MAX_STRANGERS) strangers[0]?.socket.destroy();
  }

  #onSession(session: ServerHttp2Session): void {
    const guest = this.#guests.get(remoteOf(session.socket));
    if (guest === undefined) {
      session.destroy();
      return;
    }
    // Node would only end its half of the connection, and wait for the other.
    session.on("error", () => guest.socket.destroy());
    session.on("stream", (stream, headers) => this.#onStream(guest, stream, headers));
  }

  #onStream(guest: Guest, stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    stream.on("error", () => undefined);
    if (stream.closed || stream.destroyed || guest.socket.destroyed) return;
    const method = headers[":path"] ?? "";
    const service = this.#options.services.get(method.slice(1));
    if (service === undefined || headers[":method"] !== "POST") {
      refuse(stream, STATUS.unimplemented, "this node does not implement that method");
      return;
    }
    const bytes = helloOf(headers);
    if (bytes === null) {
      refuse(stream, STATUS.permissionDenied, "this port is for the nodes of a Holdfast cluster");
      return;
    }
    const admission = service({ bytes, remote: guest.remote });
    if (admission.kind === "rejected") refuse(stream, STATUS.permissionDenied, admission.message);
    if (admission.kind === "admitted") this.#accept(guest, stream, admission);
  }

  #accept(
    guest: Guest,
    stream: ServerHttp2Stream,
    { response, onStream }: RpcAdmission & { readonly kind: "admitted" },
  ): void {
    const { remote, socket } = guest;
    guest.streamCount += 1;
    guest.timer?.cancel();
    const onOver = (): void => {
      guest.streamCount -= 1;
      if (guest.streamCount === 0 && !socket.destroyed) this.#expectStream(guest);
    };
    const hello = { [HELLO_HEADER]: response.toString("base64") };
    stream.respond({ ...RESPONSE, ...hello }, { waitForTrailers: true });
    stream.once("wantTrailers", () => stream.sendTrailers(statusHeaders(STATUS.ok, "")));
    const call = new GrpcCall(
      { clock: this.#clock, stream, socket },
      { remote, maxMessageBytes: this.#options.maxMessageBytes, onOver },
    );
    call.listen(onStream(call));
    call.begin(() => {
      // Node tells an end, too, of a stream that was reset or has lost its connection.
      const isBroken = stream.aborted || stream.destroyed;
      if (call.isOpen && !isBroken) stream.end();
      call.finish(isBroken ? LOST : ENDED);
    });
  }
}

function http2Server(tls: SecureContextOptions | null): NetServer {
  const settings = {
    ...SESSION_OPTIONS.settings,
    maxConcurrentStreams: MAX_STREAMS_PER_CONNECTION,
  };
  const options = { ...SESSION_OPTIONS, settings };
  if (tls === null) return createPlainServer(options);
  return createSecureServer({ ...options, ...tls, requestCert: true, rejectUnauthorized: true });
}

function remoteOf({ remoteAddress = "", remotePort = 0 }: Socket): string {
  return `${remoteAddress}:${remotePort}`;
}

/** gRPC's "Trailers-Only". Node resets a stream that was answered and never read, so nothing more is taken on it. */
function refuse(stream: ServerHttp2Stream, code: number, message: string): void {
  stream.respond({ ...RESPONSE, ...statusHeaders(code, message) }, { endStream: true });
}
