import { isIP } from "node:net";
import { constants, unzipSync } from "node:zlib";
import { addressText } from "../../../../base/address.ts";
import type { CallEffect } from "../../../../timeline/run-events.ts";
import {
  type Call,
  type Failure,
  type Framer,
  type Link,
  MAX_BUFFERED_BYTES,
  MAX_CALLS_IN_FLIGHT,
  type Protocol,
} from "../protocol.ts";
import {
  type BodyLength,
  declaredLength,
  type Fragment,
  type Head,
  MessageReader,
} from "./messages.ts";

const CONTINUE = Buffer.from("HTTP/1.1 100 Continue\r\n\r\n");

/** HTTP/1.0 and 1.1. HTTP/2 is not recognized, and is relayed as TCP, as is a connection after an upgrade. */
export const HTTP: Protocol = {
  name: "http",
  isStateless: true,
  hasGreeting: false,
  recognizes: (bytes) => /^[A-Z-]+ \S+ HTTP\/1\.[01]\r?\n/.test(bytes.toString("latin1")),
  open: (link) => new HttpFramer(link),
};

/**
 * A call is a request. It begins when its body is complete or, since chunks may be a stream, with the first chunk. If
 * the client pauses before that, the call begins with the bytes that have arrived.
 */
class HttpFramer implements Framer {
  readonly #link: Link;
  readonly #requests = new MessageReader("REQUEST", (head) => declaredLength(head) ?? 0);
  readonly #responses = new MessageReader("RESPONSE", (head) => this.#responseLength(head));
  /** The calls that await the end of their response, oldest first. */
  readonly #calls: { readonly call: Call; readonly method: string }[] = [];
  /** The start of the current request, until its call begins. */
  #held: Fragment[] = [];
  #heldBytes = 0;
  /** The call whose body is being streamed. */
  #streaming: Call | null = null;

  constructor(link: Link) {
    this.#link = link;
  }

  onRequest(bytes: Buffer): void {
    for (let rest = bytes; rest.length > 0;) {
      const fragment = this.#requests.read(rest);
      if (fragment === null) {
        this.#held.push({ bytes: rest, kind: "framing", isLast: true });
        this.#link.fallBack();
        return;
      }
      rest = rest.subarray(fragment.bytes.length);
      if (this.#streaming === null) this.#hold(fragment);
      else this.#stream(this.#streaming, fragment);
      if (fragment.isLast) this.#streaming = null;
    }
    const hasContent = this.#held.some(({ kind }) => kind === "content");
    if (hasContent && declaredLength(this.#requests.head) === "chunked") this.#begin();
    if (this.#calls.length > MAX_CALLS_IN_FLIGHT) this.#link.fallBack();
    else if (this.#held[0]?.kind === "head") this.#link.whenClientPauses(() => this.#begin());
  }

  onResponse(bytes: Buffer): void {
    /** The end of the bytes that have been passed on. */
    let sent = 0;
    for (let offset = 0; offset < bytes.length;) {
      const fragment = this.#responses.read(bytes.subarray(offset));
      offset += fragment?.bytes.length ?? 0;
      const progress = fragment === null ? "not-http" : this.#progressOf(fragment);
      if (progress === "partial") continue;
      const call = progress === "not-http" ? undefined : this.#calls.shift()?.call;
      this.#link.respond(bytes.subarray(sent, offset), call);
      sent = offset;
      if (call !== undefined) this.#link.end(call);
      if (progress === "complete") continue;
      this.#link.respond(bytes.subarray(sent));
      this.#link.fallBack();
      return;
    }
    if (sent < bytes.length) this.#link.respond(bytes.subarray(sent), this.#calls[0]?.call);
  }

  takeUnsent(): Buffer {
    this.#heldBytes = 0;
    return Buffer.concat(this.#held.splice(0).map(({ bytes }) => bytes));
  }

  #hold(fragment: Fragment): void {
    this.#held.push(fragment);
    this.#heldBytes += fragment.bytes.length;
    if (fragment.kind === "head") {
      const bytes = this.#forwardedHead(this.takeUnsent());
      this.#held = [{ bytes, kind: "head", isLast: fragment.isLast }];
    }
    if (fragment.isLast || this.#heldBytes >= MAX_BUFFERED_BYTES) this.#begin();
  }

  #forwardedHead(bytes: Buffer): Buffer {
    const { headers } = this.#requests.head;
    let text = bytes.toString("latin1");
    // The ids are in the body, so the relay asks for it, as a buffering proxy does.
    if (headers.get("expect")?.toLowerCase() === "100-continue") {
      if (this.#calls.length === 0) this.#link.respond(CONTINUE);
      text = text.replace(/^expect:.*\r?\n/im, "");
    }
    const host = this.#upstreamHost(headers);
    if (host !== undefined) text = text.replace(/^(host:).*/im, `$1 ${host}`);
    return Buffer.from(text, "latin1");
  }

  /**
   * A server with a DNS name may serve several, and would not know the relay's address. Any other keeps the client's
   * `Host`, so that the URLs which it builds lead to the relay. So does a request whose AWS signature covers it.
   */
  #upstreamHost(headers: Head["headers"]): string | undefined {
    const { upstream, relayPorts } = this.#link;
    const hasName = isIP(upstream.host) === 0 && upstream.host !== "localhost";
    const namesRelay = relayPorts.some((port) => headers.get("host")?.endsWith(`:${port}`));
    const isSigned = headers.get("authorization")?.startsWith("AWS4") === true;
    if (!hasName || !namesRelay || isSigned) return undefined;
    return upstream.port === 80 ? upstream.host : addressText(upstream);
  }

  #begin(): void {
    const { method, headers } = this.#requests.head;
    const inputs = new Set<number>();
    for (const kind of ["head", "content"]) {
      const bytes = Buffer.concat(
        this.#held.flatMap((each) => (each.kind === kind ? each.bytes : [])),
      );
      const isCompressed = kind === "content" && headers.has("content-encoding");
      for (const input of this.#link.inputsIn(isCompressed ? unzipped(bytes) : bytes))
        inputs.add(input);
    }
    const request = { operation: method, inputs: [...inputs], failure: errorResponse };
    this.#streaming = this.#link.begin(request, this.takeUnsent());
    this.#calls.push({ call: this.#streaming, method });
  }

  #stream(call: Call, { bytes, kind }: Fragment): void {
    if (kind === "content") for (const input of this.#link.inputsIn(bytes)) call.inputs.add(input);
    this.#link.send(bytes);
  }

  /** Notes the result of the oldest call, and returns how far its response has come. */
  #progressOf({ kind, isLast }: Fragment): "partial" | "complete" | "tunnel" {
    const { status = 0 } = this.#responses.head;
    const call = this.#calls[0]?.call;
    const isTunnel = kind === "head" && this.#isTunnel(status);
    if (status < 200 && !isTunnel) return "partial";
    if (kind === "head" && call !== undefined)
      call.result = { status: String(status), effect: effectOf(status) };
    if (isTunnel) return "tunnel";
    return isLast ? "complete" : "partial";
  }

  #responseLength(head: Head): BodyLength {
    const { status = 0 } = head;
    const isEmpty = status < 200 || status === 204 || status === 304 || this.#isTunnel(status);
    return isEmpty || this.#calls[0]?.method === "HEAD"
      ? 0
      : (declaredLength(head) ?? "until-close");
  }

  #isTunnel(status: number): boolean {
    return (
      status === 101 || (this.#calls[0]?.method === "CONNECT" && Math.floor(status / 100) === 2)
    );
  }
}

/** Any status from 400 can be a fault. It closes the connection, so the rest of a request or response is moot. */
function errorResponse(status: string): Failure | undefined {
  if (!/^[45]\d\d$/.test(status)) return undefined;
  const lines = [
    `HTTP/1.1 ${status} Injected Fault`,
    ...(status === "429" ? ["Retry-After: 1"] : []),
    "Content-Length: 0",
    "Connection: close",
  ];
  return { kind: "farewell", status, bytes: Buffer.from(`${lines.join("\r\n")}\r\n\r\n`) };
}

function effectOf(status: number): CallEffect {
  if (status < 400) return "applied";
  return status < 500 ? "none" : "unknown";
}

/** Decompresses the start of a body in gzip or deflate. */
function unzipped(bytes: Buffer): Buffer {
  try {
    const maxOutputLength = 16 * MAX_BUFFERED_BYTES;
    return unzipSync(bytes, { finishFlush: constants.Z_SYNC_FLUSH, maxOutputLength });
  } catch {
    // The body has another encoding or is too large, and its call has no inputs.
    return bytes;
  }
}
