import { type ClientHttp2Stream, connect, type IncomingHttpHeaders } from "node:http2";
import { connect as connectTcp, isIP, type Socket } from "node:net";
import { connect as connectTls, type SecureContextOptions } from "node:tls";
import type { Clock } from "../base/clock.ts";
import type { Listener } from "../base/net.ts";
import {
  addressText,
  ENDED,
  LOST,
  OPEN_TIMEOUT_MS,
  type Rpc,
  type RpcAddress,
  type RpcEnd,
  type RpcService,
  type RpcStream,
  type RpcStreamListener,
  type RpcTls,
  OPEN_TIMED_OUT,
} from "../base/rpc.ts";
import { GrpcCall } from "./grpc-call.ts";
import { GrpcListener } from "./grpc-listener.ts";
import {
  CONTENT_TYPE,
  HELLO_HEADER,
  helloOf,
  SESSION_OPTIONS,
  STATUS,
  statusOf,
} from "./grpc-wire.ts";

export interface GrpcRpcOptions {
  /** null: plaintext. */
  readonly tls: RpcTls | null;
  /** A message of more ends its stream. */
  readonly maxMessageBytes?: number;
}

/** Above the largest batch that a broker takes (socket.request.max.bytes is 100 MiB). */
const MAX_MESSAGE_BYTES = 128 * 1024 * 1024;
/**
 * What may be on its way to the opener, as records are. The other way keeps HTTP/2's 64 KiB, which a socket takes at once:
 * Node 20 reads nothing while a write waits, so two ends that both filled their sockets would wait for each other.
 */
const WINDOW_BYTES = 8 * 1024 * 1024;

/** Streams between nodes over gRPC (design.md, section 8; decisions/0017). Imported only when there is another node. */
export class GrpcRpc implements Rpc {
  readonly #clock: Clock;
  readonly #tls: SecureContextOptions | null;
  readonly #maxMessageBytes: number;

  constructor(dependencies: { readonly clock: Clock }, options: GrpcRpcOptions) {
    const { tls } = options;
    this.#clock = dependencies.clock;
    this.#tls = tls && { ca: tls.authorities, cert: tls.certificateChain, key: tls.privateKey };
    this.#maxMessageBytes = options.maxMessageBytes ?? MAX_MESSAGE_BYTES;
  }

  listen(address: RpcAddress, services: ReadonlyMap<string, RpcService>): Promise<Listener> {
    return GrpcListener.open(
      { clock: this.#clock },
      { address, services, tls: this.#tls, maxMessageBytes: this.#maxMessageBytes },
    );
  }

  open(
    address: RpcAddress,
    service: string,
    opening: Buffer,
    listener: RpcStreamListener,
  ): RpcStream {
    const socket = dial(address, this.#tls);
    // Before the session hears of it, which tells its streams only that they are cancelled.
    socket.on("error", (error) => call.abort(endOf(error)));
    const stream = request(socket, this.#tls === null ? "http" : "https", service, opening);
    const openTimer = this.#clock.after(OPEN_TIMEOUT_MS, () => call.abort(OPEN_TIMED_OUT));
    const onOver = (): void => {
      openTimer.cancel();
      socket.destroy();
    };
    const call = new GrpcCall(
      { clock: this.#clock, stream, socket },
      { remote: addressText(address), maxMessageBytes: this.#maxMessageBytes, onOver },
    );
    call.listen(listener);
    let end = LOST;
    stream.on("trailers", (trailers: IncomingHttpHeaders) => (end = endBy(trailers)));
    stream.on("response", (headers) => {
      openTimer.cancel();
      const answer = helloOf(headers);
      if (answer === null) {
        const message = statusOf(headers)?.message ?? "whoever listens there is no node of ours";
        call.abort({ kind: "rejected", message });
        return;
      }
      if (call.isOpen) listener.onOpen?.(answer);
      call.begin(() => call.finish(end));
    });
    return call;
  }
}

function dial(address: RpcAddress, tls: SecureContextOptions | null): Socket {
  const { port } = address;
  // It is what another node says. Newer Nodes throw for a zero byte, older ones take the name to end there.
  const host = address.host.replaceAll("\0", " ");
  if (tls === null) return connectTcp({ host, port });
  // An address is no server name (RFC 6066); the certificate is held against either.
  const name = isIP(host) === 0 ? { servername: host } : {};
  return connectTls({ ...tls, ...name, host, port, ALPNProtocols: ["h2"] });
}

function request(
  socket: Socket,
  scheme: "http" | "https",
  service: string,
  opening: Buffer,
): ClientHttp2Stream {
  // No node looks at the authority, and not every host makes a URL.
  const session = connect(`${scheme}://holdfast`, {
    ...SESSION_OPTIONS,
    settings: { ...SESSION_OPTIONS.settings, initialWindowSize: WINDOW_BYTES },
    createConnection: () => socket,
  });
  // Its stream is told as well.
  session.on("error", () => undefined);
  session.once("connect", () => {
    if (!session.destroyed) session.setLocalWindowSize(WINDOW_BYTES);
  });
  return session.request({
    ":method": "POST",
    ":path": `/${service}`,
    "content-type": CONTENT_TYPE,
    te: "trailers",
    [HELLO_HEADER]: opening.toString("base64"),
  });
}

function endBy(trailers: IncomingHttpHeaders): RpcEnd {
  const status = statusOf(trailers);
  if (status === null) return LOST;
  if (status.code === STATUS.ok) return ENDED;
  return { kind: "lost", message: status.message };
}

/** A host that has several addresses is tried at each, and fails with the errors of all. */
function endOf(error: Error): RpcEnd {
  const errors = (error instanceof AggregateError ? error.errors : [error]) as Error[];
  const isRefused = errors.some((one) => "code" in one && one.code === "ECONNREFUSED");
  const message = errors.map((one) => one.message).join("; ");
  return { kind: isRefused ? "refused" : "lost", message };
}
