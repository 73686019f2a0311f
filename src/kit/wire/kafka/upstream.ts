import type { Socket } from "node:net";
import { ProtocolError } from "../../../protocol/errors/kafka-error.ts";
import { FRAME_SIZE_BYTES, FrameDecoder } from "../../../protocol/frame.ts";

/** Small enough that the first four bytes of an HTTP or TLS response are never a valid size. */
export const MAX_RESPONSE_BYTES = 256 * 1024 * 1024;

export interface UpstreamEvents {
  onInvalid(error: ProtocolError): void;
  /** Called once, after all requests in flight have been resolved. */
  onClose(): void;
}

/**
 * The connection to the broker on behalf of one client. It reads without pause: a broker sends only the
 * responses to requests in flight, which the client's connection limits.
 */
export class Upstream {
  readonly #socket: Socket;
  readonly #decoder = new FrameDecoder(MAX_RESPONSE_BYTES);
  readonly #pending: ((frame: Buffer | null) => void)[] = [];
  #isClosed = false;

  constructor(socket: Socket, events: UpstreamEvents) {
    this.#socket = socket;
    socket.on("data", (chunk: Buffer) => {
      try {
        for (const frame of this.#decoder.push(chunk)) {
          const resolve = this.#pending.shift();
          if (resolve === undefined) throw new ProtocolError("malformed", "Unexpected response");
          resolve(frame);
        }
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error;
        events.onInvalid(error);
        this.destroy();
      }
    });
    socket.on("close", () => {
      this.#isClosed = true;
      for (const resolve of this.#pending.splice(0)) resolve(null);
      events.onClose();
    });
  }

  get isBusy(): boolean {
    return this.#pending.length > 0;
  }

  /** Sends a request. Resolves with the next response, or with null if the connection closes first. */
  request(parts: readonly Buffer[]): Promise<Buffer | null> {
    if (this.#isClosed) return Promise.resolve(null);
    writeChunks(this.#socket, framed(parts));
    return new Promise((resolve) => this.#pending.push(resolve));
  }

  /** Closes the connection once the requests have been passed to the operating system. */
  end(): void {
    this.#socket.end(() => this.destroy());
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

/** Puts the size prefix before the parts of a frame. */
export function framed(parts: readonly Buffer[]): Buffer[] {
  const prefix = Buffer.allocUnsafe(FRAME_SIZE_BYTES);
  prefix.writeInt32BE(parts.reduce((sum, { length }) => sum + length, 0));
  return [prefix, ...parts];
}

/** Writes chunks with one system call. `onWritten` runs when they have been sent or dropped. */
export function writeChunks(
  socket: Socket,
  chunks: readonly Buffer[],
  onWritten?: () => void,
): void {
  socket.cork();
  for (const [index, chunk] of chunks.entries()) {
    socket.write(chunk, index === chunks.length - 1 ? onWritten : undefined);
  }
  socket.uncork();
}
