import { HTTPParser, methods } from "http-parser-js";

/** The longest line that may announce a chunk. */
const MAX_LINE_BYTES = 8192;
/** The result of a head's callback with which the parser stops. */
const STOP = 2;

export interface Head {
  /** Empty in a response. */
  readonly method: string;
  /** Undefined in a request. */
  readonly status: number | undefined;
  /** By name in lower case. */
  readonly headers: ReadonlyMap<string, string>;
}

/** The length of a body in bytes, or how its end is found. */
export type BodyLength = number | "chunked" | "until-close";

/** A piece of a message. */
export interface Fragment {
  readonly bytes: Buffer;
  /** `framing` is the bytes around chunks, and those of a head that is not complete yet. */
  readonly kind: "head" | "content" | "framing";
  readonly isLast: boolean;
}

/**
 * Divides one direction of a connection into HTTP/1.1 messages (RFC 9112), and holds none of their bytes back. The
 * library parses only the heads: it does not tell where a body ends, and trusts negative lengths.
 */
export class MessageReader {
  /** The head of the current message, once it is complete. */
  head: Head = { method: "", status: undefined, headers: new Map() };
  readonly #parser;
  readonly #bodyLengthOf: (head: Head) => BodyLength;
  #state: "head" | "content" | "chunk-size" | "chunk" | "chunk-end" | "trailers" = "head";
  #hasHead = false;
  #remainingBytes = 0;
  #line = "";

  constructor(type: "REQUEST" | "RESPONSE", bodyLengthOf: (head: Head) => BodyLength) {
    this.#bodyLengthOf = bodyLengthOf;
    this.#parser = new HTTPParser(type);
    this.#parser[HTTPParser.kOnHeadersComplete] = ({ method, statusCode, headers: list }) => {
      const headers = new Map<string, string>();
      for (let index = 0; index < list.length; index += 2)
        headers.set(list[index]?.toLowerCase() ?? "", list[index + 1] ?? "");
      this.head = { method: methods[method] ?? "", status: statusCode, headers };
      this.#hasHead = true;
      return STOP;
    };
  }

  /** Reads a fragment from the start of the bytes. Returns null if they are not HTTP. */
  read(bytes: Buffer): Fragment | null {
    if (this.#state === "head") return this.#readHead(bytes);
    if (this.#state !== "content" && this.#state !== "chunk") return this.#readLine(bytes);
    const content = bytes.subarray(0, Math.min(bytes.length, this.#remainingBytes));
    this.#remainingBytes -= content.length;
    if (this.#remainingBytes === 0) this.#state = this.#state === "chunk" ? "chunk-end" : "head";
    return { bytes: content, kind: "content", isLast: this.#state === "head" };
  }

  #readHead(bytes: Buffer): Fragment | null {
    const length = this.#parser.execute(bytes);
    if (typeof length !== "number") return null;
    if (!this.#hasHead) return { bytes, kind: "framing", isLast: false };
    this.#hasHead = false;
    const body = this.#bodyLengthOf(this.head);
    if (Number.isNaN(body)) return null;
    if (body === "chunked") this.#state = "chunk-size";
    else if (body !== 0) {
      this.#state = "content";
      this.#remainingBytes = body === "until-close" ? Infinity : body;
    }
    return { bytes: bytes.subarray(0, length), kind: "head", isLast: body === 0 };
  }

  #readLine(bytes: Buffer): Fragment | null {
    const end = bytes.indexOf("\n") + 1;
    const piece = end === 0 ? bytes : bytes.subarray(0, end);
    this.#line += piece.toString("latin1");
    if (this.#line.length > MAX_LINE_BYTES || (end > 0 && !this.#onLine(this.#line.trim())))
      return null;
    if (end > 0) this.#line = "";
    return { bytes: piece, kind: "framing", isLast: this.#state === "head" };
  }

  /** Returns whether the line is valid. */
  #onLine(line: string): boolean {
    if (this.#state === "chunk-size") {
      this.#remainingBytes = Number.parseInt(line, 16);
      this.#state = this.#remainingBytes === 0 ? "trailers" : "chunk";
      return /^[\da-f]{1,12}\b/i.test(line);
    }
    if (line !== "") return this.#state === "trailers";
    this.#state = this.#state === "trailers" ? "head" : "chunk-size";
    return true;
  }
}

/** Returns the length that a head declares, or NaN if it is invalid. */
export function declaredLength({ headers }: Head): BodyLength | undefined {
  const encoding = headers.get("transfer-encoding");
  const length = headers.get("content-length");
  if (encoding !== undefined) return /chunked$/i.test(encoding) ? "chunked" : Number.NaN;
  if (length === undefined) return undefined;
  return /^\d{1,15}$/.test(length) ? Number(length) : Number.NaN;
}
