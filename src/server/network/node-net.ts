import {
  type ConnectOpts,
  createServer,
  type Server,
  Socket,
  type SocketConstructorOpts,
} from "node:net";
import { assert, must } from "../../base/assert.ts";
import type { Connection, ConnectionListener, Listener, Net, OnSent } from "../../base/net.ts";
import { SocketWriter } from "./socket-writer.ts";

/**
 * The TCP listen backlog. This is Node's default; Kafka's `socket.listen.backlog.size` defaults to
 * 50.
 */
const BACKLOG = 511;

const NO_BYTES = Buffer.alloc(0);

/** The production implementation of the Net port, on `node:net`. */
export class NodeNet implements Net {
  listen(
    address: { readonly host: string; readonly port: number },
    onConnection: (connection: Connection) => void,
  ): Promise<Listener> {
    const server = createServer({ noDelay: true, pauseOnConnect: true }, (socket) =>
      onConnection(new NodeConnection(socket)),
    );
    return new Promise((resolve, reject) => {
      server.once("error", reject);
      // As in Kafka, an empty host binds all IPv4 and IPv6 interfaces.
      const host = address.host === "" ? {} : { host: address.host };
      server.listen({ ...host, port: address.port, backlog: BACKLOG }, () => {
        server.removeListener("error", reject);
        resolve(new NodeListener(server));
      });
    });
  }
}

class NodeListener implements Listener {
  readonly host: string;
  readonly port: number;
  readonly #server: Server;
  #closing: Promise<void> | null = null;

  constructor(server: Server) {
    const address = server.address();
    assert(address !== null && typeof address === "object", "a TCP server must have an address");
    this.host = address.address;
    this.port = address.port;
    this.#server = server;
    // An accept error, such as running out of file descriptors, loses only that connection.
    server.on("error", () => undefined);
  }

  close(): Promise<void> {
    // Do not wait for Node's callback, which fires only after all connections end. The port is free
    // immediately.
    this.#closing ??= Promise.resolve(void this.#server.close());
    return this.#closing;
  }
}

class NodeConnection implements Connection {
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localAddress: string;
  readonly localPort: number;
  #socket: Socket;
  #writer: SocketWriter | null = null;
  #failure: Error | null = null;

  constructor(socket: Socket) {
    this.#socket = socket;
    // Handle errors from the start, because a rejected connection never gets a listener.
    socket.on("error", (error) => (this.#failure = error));
    this.remoteAddress = withoutIPv4Mapping(socket.remoteAddress ?? "");
    this.remotePort = socket.remotePort ?? 0;
    this.localAddress = withoutIPv4Mapping(socket.localAddress ?? "");
    this.localPort = socket.localPort ?? 0;
  }

  get queuedBytes(): number {
    return this.#writer?.queuedBytes ?? 0;
  }

  listen(listener: ConnectionListener): void {
    const reader =
      listener.readTarget === undefined ? null : socketReadingInto(this.#socket, listener);
    if (reader === null) {
      this.#socket.on("data", (chunk) => deliver(chunk, listener));
    } else {
      this.#socket = reader;
      reader.on("error", (error) => (this.#failure = error));
    }
    this.#writer = new SocketWriter(this.#socket, () => listener.onDrain());
    this.#socket
      .on("end", () => listener.onEnd())
      .on("close", () => listener.onClose(this.#failure));
    this.#socket.resume();
  }

  write(buffers: readonly Uint8Array[], onSent?: OnSent): boolean {
    return must(this.#writer, "listen() must be called before write()").write(buffers, onSent);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(): void {
    (this.#writer ?? this.#socket).end();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

/** Passes received bytes to the listener, copying them into its read targets if it supplies any. */
function deliver(chunk: Buffer, listener: ConnectionListener): void {
  if (listener.readTarget === undefined) {
    listener.onData(chunk);
    return;
  }
  for (let at = 0; at < chunk.length;) {
    const target = listener.readTarget();
    const copied = chunk.copy(target, 0, at);
    listener.onData(target.subarray(0, copied));
    at += copied;
  }
}

/**
 * The same connection as a socket that reads into memory of ours (`onread`): Node offers that for
 * connections that it opens, not for those that a server accepts, so the handle changes hands. Before
 * anything was read (`pauseOnConnect`). null: this Node keeps its handle elsewhere.
 */
function socketReadingInto(accepted: Socket, listener: ConnectionListener): Socket | null {
  const owner = accepted as Socket & { _handle?: { useUserBuffer?: unknown } | null };
  const handle = owner._handle;
  if (typeof handle?.useUserBuffer !== "function") return null;
  owner._handle = null;
  // `handle` is what the server itself gives to the sockets that it makes; the types leave it out.
  const options: SocketConstructorOpts & ConnectOpts & { handle: unknown } = {
    handle,
    onread: {
      buffer: () => listener.readTarget?.() ?? NO_BYTES,
      callback: (byteCount, buffer) => {
        // The very buffer that was given.
        listener.onData((buffer as Buffer).subarray(0, byteCount));
        return true;
      },
    },
  };
  return new Socket(options);
}

/**
 * Converts an IPv4-mapped address from a dual-stack socket (`::ffff:127.0.0.1`) to the plain IPv4
 * form that logs and per-IP limits use.
 */
function withoutIPv4Mapping(address: string): string {
  return address.startsWith("::ffff:") ? address.slice("::ffff:".length) : address;
}
