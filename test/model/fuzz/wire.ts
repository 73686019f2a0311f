import { connect, type Socket } from "node:net";
import { FrameDecoder } from "../../../src/protocol/frame.ts";
import { int32 } from "./mutate.ts";

/**
 * The result of sending a frame. "parked" means no response yet, as for acks=0 or a waiting fetch.
 */
export type Reply =
  | { readonly kind: "frame"; readonly frame: Buffer }
  | { readonly kind: "closed" }
  | { readonly kind: "parked" };

const CLOSED: Reply = { kind: "closed" };
const PARKED: Reply = { kind: "parked" };
const GRACE_MS = 5;
const MAX_FRAME_BYTES = 256 * 1024 * 1024;

/** A raw connection to a broker, with one request in flight at a time. */
export class Wire {
  readonly #socket: Socket;
  readonly #decoder = new FrameDecoder(MAX_FRAME_BYTES);
  #timer: NodeJS.Timeout | undefined = undefined;
  #waiting: ((reply: Reply) => void) | null = null;
  #isClosed = false;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on("data", (chunk) => {
      for (const frame of this.#decoder.push(chunk)) this.#settle({ kind: "frame", frame });
    });
    // Socket errors such as ECONNRESET are followed by "close".
    socket.on("error", () => undefined);
    socket.on("close", () => {
      this.#isClosed = true;
      this.#settle(CLOSED);
    });
  }

  static open(port: number): Promise<Wire> {
    return new Promise((resolve, reject) => {
      const socket = connect({ host: "127.0.0.1", port, noDelay: true });
      socket.once("error", reject);
      socket.once("connect", () => {
        socket.off("error", reject);
        resolve(new Wire(socket));
      });
    });
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * Sends the frame with a size prefix that is off by `sizeError`, and waits for a response, a
   * close or the timeout.
   */
  async send(frame: Buffer, timeoutMs: number, sizeError = 0): Promise<Reply> {
    if (this.#isClosed) return CLOSED;
    this.#socket.write(Buffer.concat([int32(frame.length + sizeError), frame]));
    const reply = await new Promise<Reply>((resolve) => {
      this.#waiting = resolve;
      const giveUp = (): void => {
        if (this.#waiting === resolve) this.#settle(PARKED);
      };
      // Node runs timers before it polls for I/O, so poll once more before concluding that there is
      // no response.
      this.#timer = setTimeout(() => {
        setImmediate(() => (this.#timer = setTimeout(giveUp, GRACE_MS)));
      }, timeoutMs);
    });
    clearTimeout(this.#timer);
    return reply;
  }

  close(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isClosed) {
        resolve();
        return;
      }
      this.#socket.once("close", () => resolve());
      this.#socket.destroy();
    });
  }

  #settle(reply: Reply): void {
    const waiting = this.#waiting;
    this.#waiting = null;
    waiting?.(reply);
  }
}
