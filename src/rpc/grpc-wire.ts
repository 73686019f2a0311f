import type { IncomingHttpHeaders, SessionOptions } from "node:http2";
import { must } from "../base/assert.ts";

// What of gRPC is on the wire (its "gRPC over HTTP2"), as far as streams without compression need it (decisions/0017).

export const CONTENT_TYPE = "application/grpc";

/** In the request what the opener says of itself, in the response what it is answered. Base64, as all `-bin` are. */
export const HELLO_HEADER = "holdfast-hello-bin";

export const STATUS = { ok: 0, permissionDenied: 7, unimplemented: 12 } as const;

/** Of both ends. */
export const SESSION_OPTIONS = {
  settings: { enablePush: false, maxFrameSize: 1024 * 1024 },
  // In megabytes. Node counts what waits to be sent, which is the sender's to bound, and takes no headers beyond it.
  maxSessionMemory: 2 ** 31,
} as const satisfies SessionOptions;

/** A flag, whether the message is compressed, and its length. */
const PREFIX_BYTES = 5;

/** It may quote what a stranger has sent, and must fit into a header. */
const MAX_STATUS_CHARACTERS = 1_000;

/** null: there is none. */
export function helloOf(headers: IncomingHttpHeaders): Buffer | null {
  const hello = headers[HELLO_HEADER];
  return typeof hello === "string" ? Buffer.from(hello, "base64") : null;
}

/** The headers that end a call. */
export function statusHeaders(code: number, message: string): Record<string, string> {
  // By way of its bytes: a lone surrogate cannot be encoded.
  const encoded = encodeURI(Buffer.from(message.slice(0, MAX_STATUS_CHARACTERS)).toString());
  return { "grpc-status": String(code), "grpc-message": encoded };
}

/** null: these headers do not end a call. */
export function statusOf(headers: IncomingHttpHeaders): { code: number; message: string } | null {
  const { "grpc-status": code, "grpc-message": message = "" } = headers;
  if (code === undefined) return null;
  try {
    return { code: Number(code), message: decodeURIComponent(String(message)) };
  } catch {
    // Handled: gRPC asks that a message which is badly encoded is shown as it is.
    return { code: Number(code), message: String(message) };
  }
}

/** What goes before the message. */
export function prefixOf(message: Buffer): Buffer {
  const prefix = Buffer.allocUnsafe(PREFIX_BYTES);
  prefix[0] = 0;
  prefix.writeUInt32BE(message.length, 1);
  return prefix;
}

/** The other side has sent what is no message that is taken here. */
export class GrpcWireError extends Error {
  override readonly name = "GrpcWireError";
}

/** Cuts the bytes of a call into messages. A length alone costs nothing; a message that came in one piece is not copied. */
export class MessageReader {
  readonly #maxMessageBytes: number;
  readonly #chunks: Buffer[] = [];
  #byteCount = 0;
  /** Of the message whose prefix was read; null: a prefix is next. */
  #messageBytes: number | null = null;

  constructor(maxMessageBytes: number) {
    this.#maxMessageBytes = maxMessageBytes;
  }

  /** Whether a message has begun and is not whole. */
  get isInMessage(): boolean {
    return this.#byteCount > 0 || this.#messageBytes !== null;
  }

  /** The chunk must not change any more. */
  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#byteCount += chunk.length;
  }

  /** null: none is whole. Throws GrpcWireError; the call is lost then. */
  next(): Buffer | null {
    if (this.#messageBytes === null) {
      if (this.#byteCount < PREFIX_BYTES) return null;
      this.#messageBytes = this.#lengthIn(this.#take(PREFIX_BYTES));
    }
    if (this.#byteCount < this.#messageBytes) return null;
    const message = this.#take(this.#messageBytes);
    this.#messageBytes = null;
    return message;
  }

  #lengthIn(prefix: Buffer): number {
    if (prefix[0] !== 0) throw new GrpcWireError("a message is compressed");
    const length = prefix.readUInt32BE(1);
    if (length <= this.#maxMessageBytes) return length;
    throw new GrpcWireError(
      `a message of ${length} bytes; at most ${this.#maxMessageBytes} are taken`,
    );
  }

  #take(byteCount: number): Buffer {
    let count = 0;
    let coveredBytes = 0;
    for (; coveredBytes < byteCount; count += 1) {
      coveredBytes += must(this.#chunks[count], "so many bytes have come").length;
    }
    const parts = this.#chunks.splice(0, count);
    const last = parts.at(-1);
    if (last === undefined) return Buffer.alloc(0);
    const restBytes = coveredBytes - byteCount;
    if (restBytes > 0) this.#chunks.unshift(last.subarray(last.length - restBytes));
    this.#byteCount -= byteCount;
    return count === 1 ? last.subarray(0, byteCount) : Buffer.concat(parts, byteCount);
  }
}
