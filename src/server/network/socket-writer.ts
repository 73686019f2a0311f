import type { Socket } from "node:net";
import type { OnSent } from "../../base/net.ts";

/** The number of queued bytes at which `write` starts to return false. */
const HIGH_WATER_BYTES = 1024 * 1024;
/**
 * Max bytes handed to the socket at a time. Node reports only completed writes, so this is the
 * resolution at which `queuedBytes` shows that a slow client is making progress.
 */
const SLICE_BYTES = 256 * 1024;

const NO_BYTES = Buffer.alloc(0);

/**
 * The sending half of a Connection; see that interface for the contract of each method.
 *
 * Responses that become ready together are sent in one system call. Large responses are sent in
 * slices, without copying, so that a client that reads slowly can be told from one that has stopped.
 */
export class SocketWriter {
  readonly #socket: Socket;
  readonly #onDrain: () => void;
  /** The buffers not yet handed to the socket. Those of each write are followed by its callback. */
  readonly #queue: (Uint8Array | OnSent)[] = [];
  #queuedBytes = 0;
  /** Whether a slice is scheduled or in the socket. There is at most one. */
  #isWriting = false;
  #needsDrain = false;
  #isEnding = false;

  constructor(socket: Socket, onDrain: () => void) {
    this.#socket = socket;
    this.#onDrain = onDrain;
  }

  /** The unsent bytes, including all of the slice that is in the socket. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  write(buffers: readonly Uint8Array[], onSent?: OnSent): boolean {
    for (const buffer of buffers) {
      this.#queue.push(buffer);
      this.#queuedBytes += buffer.length;
    }
    if (onSent !== undefined) this.#queue.push(onSent);
    if (!this.#isWriting) {
      this.#isWriting = true;
      queueMicrotask(() => this.#writeSlice());
    }
    if (this.#queuedBytes < HIGH_WATER_BYTES) return true;
    this.#needsDrain = true;
    return false;
  }

  end(): void {
    this.#isEnding = true;
    if (!this.#isWriting) this.#socket.end();
  }

  #writeSlice(): void {
    const { buffers, byteCount, callbacks } = this.#takeSlice();
    const last = buffers.pop() ?? NO_BYTES;
    this.#socket.cork();
    for (const buffer of buffers) this.#socket.write(buffer);
    this.#socket.write(last, (error) => {
      this.#queuedBytes -= byteCount;
      // Node reports success for a write that `destroy` has cancelled.
      const failure = error ?? (this.#socket.destroyed ? new Error("Connection closed") : null);
      for (const onSent of callbacks) onSent(failure);
      this.#afterSlice(failure);
    });
    this.#socket.uncork();
  }

  /** Dequeues up to SLICE_BYTES, with the callbacks of the writes that end within them. */
  #takeSlice(): { buffers: Uint8Array[]; byteCount: number; callbacks: OnSent[] } {
    const buffers: Uint8Array[] = [];
    const callbacks: OnSent[] = [];
    let byteCount = 0;
    let takenCount = 0;
    for (const item of this.#queue) {
      if (typeof item === "function") {
        callbacks.push(item);
      } else if (byteCount + item.length <= SLICE_BYTES) {
        buffers.push(item);
        byteCount += item.length;
      } else {
        buffers.push(item.subarray(0, SLICE_BYTES - byteCount));
        this.#queue[takenCount] = item.subarray(SLICE_BYTES - byteCount);
        byteCount = SLICE_BYTES;
        break;
      }
      takenCount += 1;
    }
    this.#queue.splice(0, takenCount);
    return { buffers, byteCount, callbacks };
  }

  #afterSlice(failure: Error | null): void {
    if (failure !== null) {
      this.#queuedBytes = 0;
      for (const item of this.#queue.splice(0)) if (typeof item === "function") item(failure);
    }
    if (this.#queue.length > 0) {
      this.#writeSlice();
      return;
    }
    this.#isWriting = false;
    if (this.#needsDrain && this.#socket.writable) {
      this.#needsDrain = false;
      this.#onDrain();
    }
    if (this.#isEnding) this.end();
  }
}
