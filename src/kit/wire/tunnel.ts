import { Duplex, type Readable, type Writable } from "node:stream";
import { ignore } from "../../base/ignore.ts";
import { FRAME_SIZE_BYTES, FrameDecoder } from "../../protocol/frame.ts";
import { reset } from "./tcp-relay.ts";

/** A frame has its size (int32), its channel (uint32), its kind (an index into this list) and a payload. */
const KINDS = ["open", "data", "end", "reset", "pause", "resume"] as const;
const HEADER_BYTES = 5;
const MAX_PAYLOAD_BYTES = 64 * 1024;

type Kind = (typeof KINDS)[number];

interface Channel {
  readonly stream: Duplex;
  /** Whether the peer has requested a pause, because its reader is behind. */
  isPaused: boolean;
  isPeerPaused: boolean;
  /** Completes the write that waits for the end of the pause, or for the output to drain. */
  onWritable: (() => void) | null;
}

export interface TunnelOptions<Received> {
  readonly input: Readable;
  readonly output: Writable;
  /** The two ends must differ in this, so that they choose different ids for their channels. */
  readonly side: 0 | 1;
  readonly onChannel: (stream: Duplex, request: Received) => void;
}

/**
 * Many connections over one pair of pipes, like the channels of SSH. Either end opens a channel with a request in JSON.
 *
 * A channel behaves as a TCP connection: it can be half-closed, destroying it early is a reset, and it has its own
 * backpressure, so that a frozen reader delays no other channel. When the input ends, all channels are reset.
 */
export class Tunnel<Sent, Received> {
  readonly #options: TunnelOptions<Received>;
  readonly #channels = new Map<number, Channel>();
  #lastId: number;

  constructor(options: TunnelOptions<Received>) {
    const { input, output, side } = (this.#options = options);
    const decoder = new FrameDecoder(HEADER_BYTES + MAX_PAYLOAD_BYTES);
    this.#lastId = side;
    input.on("error", ignore).on("data", (chunk: Buffer) => {
      try {
        for (const frame of decoder.push(chunk)) this.#receive(frame);
      } catch (cause) {
        input.destroy(new Error("the tunnel has received an invalid frame", { cause }));
      }
    });
    input.on("close", () => {
      for (const id of this.#channels.keys()) this.#onReset(id);
      output.end();
    });
    output.on("error", ignore).on("drain", () => {
      for (const channel of this.#channels.values()) this.#completeWrite(channel);
    });
  }

  open(request: Sent): Duplex {
    const id = (this.#lastId += 2);
    const stream = this.#add(id);
    if (this.#options.input.destroyed) this.#onReset(id);
    else this.#send(id, "open", Buffer.from(JSON.stringify(request)));
    return stream;
  }

  #add(id: number): Duplex {
    const stream: Duplex = new Duplex({
      read: () => {
        if (channel.isPeerPaused) this.#send(id, "resume");
        channel.isPeerPaused = false;
      },
      write: (chunk: Buffer, _encoding, done) => {
        for (let start = 0; start < chunk.length; start += MAX_PAYLOAD_BYTES)
          this.#send(id, "data", chunk.subarray(start, start + MAX_PAYLOAD_BYTES));
        channel.onWritable = done;
        this.#completeWrite(channel);
      },
      final: (done) => {
        this.#send(id, "end");
        done();
      },
      destroy: (error, done) => {
        const isComplete = stream.readableEnded && stream.writableFinished;
        if (this.#channels.delete(id) && !isComplete) this.#send(id, "reset");
        done(error);
      },
    });
    const channel: Channel = { stream, isPaused: false, isPeerPaused: false, onWritable: null };
    this.#channels.set(id, channel);
    return stream.on("error", ignore);
  }

  #receive(frame: Buffer): void {
    const id = frame.readUInt32BE(0);
    const kind = KINDS[frame.readUInt8(4)];
    const channel = this.#channels.get(id);
    const payload = frame.subarray(HEADER_BYTES);
    // The peer is this class, with the two types swapped.
    if (kind === "open")
      this.#options.onChannel(this.#add(id), JSON.parse(String(payload)) as Received);
    // The peer may have sent the frame before it learned of a reset.
    else if (channel === undefined) return;
    else if (kind === "end") channel.stream.push(null);
    else if (kind === "reset") this.#onReset(id);
    else if (kind === "data") {
      if (channel.stream.push(payload) || channel.isPeerPaused) return;
      channel.isPeerPaused = true;
      this.#send(id, "pause");
    } else {
      channel.isPaused = kind === "pause";
      this.#completeWrite(channel);
    }
  }

  #onReset(id: number): void {
    const channel = this.#channels.get(id);
    this.#channels.delete(id);
    channel?.stream.destroy(new Error("the channel was reset"));
  }

  #completeWrite(channel: Channel): void {
    const { isPaused, onWritable } = channel;
    if (isPaused || this.#options.output.writableNeedDrain) return;
    channel.onWritable = null;
    onWritable?.();
  }

  #send(id: number, kind: Kind, payload: Buffer = Buffer.alloc(0)): void {
    const frame = Buffer.allocUnsafe(FRAME_SIZE_BYTES + HEADER_BYTES + payload.length);
    let position = frame.writeInt32BE(HEADER_BYTES + payload.length);
    position = frame.writeUInt32BE(id, position);
    position = frame.writeUInt8(KINDS.indexOf(kind), position);
    payload.copy(frame, position);
    this.#options.output.write(frame);
  }
}

/** The options of a socket for `splice`. */
export const SPLICED_SOCKET = { allowHalfOpen: true, noDelay: true } as const;

/** Joins two connections, so that each gets the other's bytes, FIN and reset. */
export function splice(a: Duplex, b: Duplex): void {
  a.on("error", () => reset(b)).pipe(b);
  b.on("error", () => reset(a)).pipe(a);
}
