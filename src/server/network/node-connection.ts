import type { Socket } from "node:net";
import { must } from "../../base/assert.ts";
import type { Connection, ConnectionListener, OnSent } from "../../base/net.ts";
import { countTraffic } from "../../base/scavenger.ts";
import { SocketWriter } from "./socket-writer.ts";

/** The byte that NodeConnection.pause puts into a socket's read buffer. It is never delivered. */
const PLACEHOLDER = Buffer.alloc(1);

/** A Connection on a TCP socket, or on a TLS socket that has completed its handshake. */
export class NodeConnection implements Connection {
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localAddress: string;
  readonly localPort: number;
  readonly peerName = null;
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
      .on("data", (chunk: Buffer) => {
        countTraffic(chunk.length);
        const bytes = this.#hasPlaceholder ? chunk.subarray(PLACEHOLDER.length) : chunk;
        this.#hasPlaceholder = false;
        if (bytes.length > 0) listener.onData(bytes);
      })
      .on("end", () => listener.onEnd())
      .on("close", () => listener.onClose(this.#failure));
    this.#socket.resume();
  }

  write(buffers: readonly Uint8Array[], onSent?: OnSent): boolean {
    // The records of a Fetch response have been read into new buffers.
    for (const buffer of buffers) countTraffic(buffer.length);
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
export function withoutIPv4Mapping(address: string): string {
  return address.startsWith("::ffff:") ? address.slice("::ffff:".length) : address;
}
