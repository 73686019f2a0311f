import { createServer, type Server, type Socket } from "node:net";
import { assert, must } from "../../base/assert.ts";
import {
  bindHostOf,
  type Connection,
  type ConnectionListener,
  type Listener,
  type Net,
  type OnSent,
} from "../../base/net.ts";
import { SocketWriter } from "./socket-writer.ts";

/**
 * The TCP listen backlog. This is Node's default; Kafka's `socket.listen.backlog.size` defaults to
 * 50.
 */
const BACKLOG = 511;

/** With a high-water mark of one byte, a socket stops reading as soon as it has buffered anything. */
const SERVER_OPTIONS = { noDelay: true, pauseOnConnect: true, highWaterMark: 1 };

/** The byte that NodeConnection.pause puts into a socket's read buffer. It is never delivered. */
const PLACEHOLDER = Buffer.alloc(1);

/** The production implementation of the Net port, on `node:net`. */
export class NodeNet implements Net {
  listen(
    address: { readonly host: string; readonly port: number },
    onConnection: (connection: Connection) => void,
  ): Promise<Listener> {
    const server = createServer(SERVER_OPTIONS, (socket) =>
      onConnection(new NodeConnection(socket)),
    );
    return new Promise((resolve, reject) => {
      server.once("error", reject);
      server.listen({ ...bindHostOf(address.host), port: address.port, backlog: BACKLOG }, () => {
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
  readonly peerSubject = null;
  readonly #socket: Socket;
  #writer: SocketWriter | null = null;
  #failure: Error | null = null;
  /** Whether PLACEHOLDER is at the front of the socket's read buffer. */
  #hasPlaceholder = false;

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
    this.#writer = new SocketWriter(this.#socket, () => listener.onDrain());
    this.#socket
      .on("data", (chunk) => {
        const bytes = this.#hasPlaceholder ? chunk.subarray(PLACEHOLDER.length) : chunk;
        this.#hasPlaceholder = false;
        if (bytes.length > 0) listener.onData(bytes);
      })
      .on("end", () => listener.onEnd())
      .on("close", () => listener.onClose(this.#failure));
    this.#socket.resume();
  }

  write(buffers: readonly Uint8Array[], onSent?: OnSent): boolean {
    return must(this.#writer, "listen() must be called before write()").write(buffers, onSent);
  }

  pause(): void {
    const socket = this.#socket;
    socket.pause();
    // A paused socket keeps reading until its buffer is full, and emits "end" if it is empty. The
    // first would hold 64 KiB per connection outside the memory budget. The second would drop the
    // queued requests of a client that has sent them and closed (acks=0). One byte prevents both.
    if (socket.readableLength > 0 || !socket.readable) return;
    this.#hasPlaceholder = true;
    socket.unshift(PLACEHOLDER);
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

/**
 * Converts an IPv4-mapped address from a dual-stack socket (`::ffff:127.0.0.1`) to the plain IPv4
 * form that logs and per-IP limits use.
 */
function withoutIPv4Mapping(address: string): string {
  return address.startsWith("::ffff:") ? address.slice("::ffff:".length) : address;
}
