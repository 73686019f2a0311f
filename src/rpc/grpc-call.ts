import type { Http2Stream } from "node:http2";
import type { Socket } from "node:net";
import type { Clock, Timer } from "../base/clock.ts";
import { LOST, PING_MS, type RpcEnd, type RpcStream, type RpcStreamListener } from "../base/rpc.ts";
import { GrpcWireError, MessageReader, prefixOf } from "./grpc-wire.ts";

/** A timer that is later has met a stall. */
const LATE_MS = 50;

export interface GrpcCallDependencies {
  readonly clock: Clock;
  readonly stream: Http2Stream;
  /** Of the connection, which is the call's own. */
  readonly socket: Socket;
}

export interface GrpcCallOptions {
  readonly remote: string;
  readonly maxMessageBytes: number;
  /** Called once, when the call is over for whichever reason, and before the listener hears of it. */
  readonly onOver: () => void;
}

/** What both ends of a gRPC call do alike: messages both ways, pings, one end. How it begins is its owner's affair. */
export class GrpcCall implements RpcStream {
  readonly remote: string;
  readonly #dependencies: GrpcCallDependencies;
  readonly #reader: MessageReader;
  readonly #onOver: () => void;
  /** null: not yet, or this side has ended the call and hears no more. */
  #listener: RpcStreamListener | null = null;
  #queuedBytes = 0;
  #queuedCount = 0;
  #pingTimer: Timer | null = null;
  /** Since the last ping: its answer, or bytes of messages, behind which that may wait. */
  #wasHeard = true;
  #state: "open" | "ending" | "over" = "open";

  constructor(dependencies: GrpcCallDependencies, options: GrpcCallOptions) {
    this.remote = options.remote;
    this.#dependencies = dependencies;
    this.#reader = new MessageReader(options.maxMessageBytes);
    this.#onOver = options.onOver;
    dependencies.stream
      .on("error", ({ message }: Error) => this.abort({ kind: "lost", message }))
      .on("close", () => this.finish(LOST));
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Whether neither side has ended it. */
  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** Who is told of it from now on. */
  listen(listener: RpcStreamListener): void {
    if (this.isOpen) this.#listener = listener;
  }

  /** The call was admitted: messages are read. `onEnd`: the other side has sent all, and the last of them was whole. */
  begin(onEnd: () => void): void {
    if (this.#state === "over") return;
    this.#dependencies.stream
      .on("data", (chunk: Buffer) => this.#onData(chunk))
      .on("end", () => (this.#reader.isInMessage ? this.abort(LOST) : onEnd()));
    this.#pingLater();
  }

  send(message: Buffer): void {
    const { stream } = this.#dependencies;
    if (!this.isOpen || !stream.writable) return;
    this.#queuedBytes += message.length;
    this.#queuedCount += 1;
    stream.cork();
    stream.write(prefixOf(message));
    stream.write(message, () => {
      this.#queuedBytes -= message.length;
      this.#queuedCount -= 1;
      if (this.#queuedCount === 0) this.#listener?.onDrain?.();
    });
    stream.uncork();
  }

  /** It is over when the other side has taken it all, or is gone. */
  end(): void {
    if (!this.isOpen) return;
    this.#state = "ending";
    this.#listener = null;
    this.#dependencies.stream.end();
  }

  destroy(): void {
    this.#listener = null;
    this.abort(LOST);
  }

  /** As `finish`, and the connection goes with all that waits in it. */
  abort(end: RpcEnd): void {
    this.#dependencies.socket.destroy();
    this.finish(end);
  }

  /** The listener is told, unless this side has ended the call. The first end counts. */
  finish(end: RpcEnd): void {
    if (this.#state === "over") return;
    const listener = this.#listener;
    this.#state = "over";
    this.#listener = null;
    this.#pingTimer?.cancel();
    this.#onOver();
    listener?.onEnd(end);
  }

  #onData(chunk: Buffer): void {
    if (this.#state === "over") return;
    this.#wasHeard = true;
    this.#reader.push(chunk);
    for (let message = this.#next(); message !== null; message = this.#next()) {
      this.#listener?.onMessage(message);
    }
  }

  #next(): Buffer | null {
    try {
      return this.#reader.next();
    } catch (error) {
      if (!(error instanceof GrpcWireError)) throw error;
      this.abort({ kind: "lost", message: error.message });
      return null;
    }
  }

  #pingLater(mayBePutOff = true): void {
    const { clock } = this.#dependencies;
    const dueMs = clock.nowMs() + PING_MS;
    this.#pingTimer = clock.after(PING_MS, () => {
      // This process has stood still: the ping may not have left, or its answer was not read.
      if (mayBePutOff && clock.nowMs() - dueMs > LATE_MS) this.#pingLater(false);
      else this.#ping();
    });
  }

  #ping(): void {
    const { session } = this.#dependencies.stream;
    if (session === undefined || session.destroyed || !this.#wasHeard) {
      this.abort({ kind: "lost", message: `no answer to a ping in ${PING_MS} ms` });
      return;
    }
    this.#wasHeard = false;
    session.ping((error) => (this.#wasHeard ||= error === null));
    this.#pingLater();
  }
}
