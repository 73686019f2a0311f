import { writevSync } from "node:fs";
import type { Socket } from "node:net";
import { skipBytes } from "../../base/vectors.ts";
import type { OnSent } from "../../base/net.ts";

/** Bytes that may wait before `write` says so. */
const HIGH_WATER_BYTES = 1024 * 1024;

/** What Node's handle of a socket knows; it is not documented, so each may be missing. */
interface Handle {
  /** Negative on Windows. */
  readonly fd?: unknown;
  /** What it was given to write, and what of that waits (net.Socket looks there, too). */
  readonly bytesWritten?: unknown;
  readonly writeQueueSize?: unknown;
}

const NOW = Promise.resolve();

/**
 * The sending half of a Connection. What becomes ready together leaves in one system call, which is made here as long as
 * the system takes all: Node's stream costs as much again as that call, and is needed only to wait for a peer that is slow.
 */
export class SocketWriter {
  readonly #socket: Socket;
  readonly #onDrain: () => void;
  /** null: there is none to write to. */
  readonly #descriptor: number | null;
  #gathered: Uint8Array[] = [];
  #gatheredBytes = 0;
  #callbacks: OnSent[] = [];
  /** Given to the stream, which has not said yet that they have left. */
  #enqueuedBytes = 0;
  #isDrainOwed = false;

  constructor(socket: Socket, onDrain: () => void) {
    this.#socket = socket;
    this.#onDrain = onDrain;
    const { fd } = handleOf(socket);
    this.#descriptor = typeof fd === "number" && fd >= 0 ? fd : null;
  }

  /** See Connection. */
  get queuedBytes(): number {
    const socket = this.#socket;
    const { bytesWritten, writeQueueSize } = handleOf(socket);
    // Without them a write counts whole until all of it has left.
    if (typeof bytesWritten !== "number" || typeof writeQueueSize !== "number") {
      return this.#gatheredBytes + socket.writableLength;
    }
    return this.#gatheredBytes + socket.bytesWritten - bytesWritten + writeQueueSize;
  }

  /** See Connection. */
  write(buffers: readonly Uint8Array[], onSent: OnSent = ignore): boolean {
    if (this.#callbacks.push(onSent) === 1) void NOW.then(this.#flush);
    for (const buffer of buffers) {
      this.#gathered.push(buffer);
      this.#gatheredBytes += buffer.length;
    }
    if (this.#gatheredBytes + this.#enqueuedBytes < HIGH_WATER_BYTES) return true;
    this.#isDrainOwed = true;
    return false;
  }

  /** See Connection. */
  end(): void {
    // Behind the flush that may be due.
    void NOW.then(() => this.#socket.end());
  }

  readonly #flush = (): void => {
    const buffers = this.#gathered;
    const byteCount = this.#gatheredBytes;
    const callbacks = this.#callbacks;
    this.#gathered = [];
    this.#gatheredBytes = 0;
    this.#callbacks = [];
    const takenBytes = this.#writeAtOnce(buffers);
    const leftBytes = byteCount - takenBytes;
    if (leftBytes === 0) {
      this.#sent(callbacks, null);
      return;
    }
    this.#enqueuedBytes += leftBytes;
    this.#enqueue(skipBytes(buffers, takenBytes), (error) => {
      this.#enqueuedBytes -= leftBytes;
      this.#sent(callbacks, error);
    });
  };

  /** How many bytes the system has taken. */
  #writeAtOnce(buffers: readonly Uint8Array[]): number {
    // The descriptor of a socket that was destroyed may be a file's by now.
    if (this.#descriptor === null || !this.#socket.writable || this.#enqueuedBytes > 0) return 0;
    try {
      return writevSync(this.#descriptor, buffers);
    } catch {
      // Handled: the stream waits where there is no room (EAGAIN), and meets all else again.
      return 0;
    }
  }

  #enqueue(buffers: readonly Uint8Array[], onSent: OnSent): void {
    const socket = this.#socket;
    socket.cork();
    for (const [index, buffer] of buffers.entries()) {
      // Called with an error, too, when the connection closes before.
      socket.write(buffer, index === buffers.length - 1 ? onSent : undefined);
    }
    socket.uncork();
  }

  #sent(callbacks: readonly OnSent[], error: Error | null | undefined): void {
    for (const onSent of callbacks) onSent(error);
    if (!this.#isDrainOwed || !this.#socket.writable) return;
    if (this.#gatheredBytes + this.#enqueuedBytes > 0) return;
    this.#isDrainOwed = false;
    this.#onDrain();
  }
}

function handleOf(socket: Socket): Handle {
  return (socket as Socket & { _handle?: Handle | null })._handle ?? {};
}

function ignore(): void {
  // Nobody wants to know.
}
