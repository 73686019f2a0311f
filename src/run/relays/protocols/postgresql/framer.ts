import {
  type Call,
  type Framer,
  type Link,
  MAX_CALLS_IN_FLIGHT,
  type Protocol,
} from "../protocol.ts";
import { MessageReader } from "./messages.ts";
import { SHUTDOWN, SHUTTING_DOWN, TERMINATED } from "./outcomes.ts";
import { Requests } from "./requests.ts";
import { Responses } from "./responses.ts";

/** A packet of the startup has no type. It begins with its length and a code. */
const PACKET_HEADER_BYTES = 8;
/** PostgreSQL's own limit. */
const MAX_PACKET_BYTES = 10_004;
const PACKETS = new Map<number, "cancel" | "encryption">([
  [80_877_102, "cancel"],
  // SSLRequest and GSSENCRequest.
  [80_877_103, "encryption"],
  [80_877_104, "encryption"],
]);

/** PostgreSQL without TLS. A client that begins with a TLS handshake is not recognized, and is relayed as TCP. */
export const POSTGRESQL: Protocol = {
  name: "postgresql",
  isStateless: false,
  hasGreeting: true,
  recognizes: (bytes) => bytes.length >= PACKET_HEADER_BYTES && kindOfPacket(bytes) !== undefined,
  open: (link) => new PostgresqlFramer(link),
};

class PostgresqlFramer implements Framer {
  readonly #link: Link;
  readonly #fromClient = new MessageReader();
  readonly #fromServer = new MessageReader();
  readonly #requests: Requests;
  readonly #responses: Responses;
  #hasStarted = false;
  /** The call of the StartupMessage, until the server begins to respond. */
  #greeting: Call | null = null;

  constructor(link: Link) {
    this.#link = link;
    this.#responses = new Responses(link);
    this.#requests = new Requests(link, this.#responses);
  }

  onRequest(bytes: Buffer): void {
    this.#fromClient.append(bytes);
    while (!this.#hasStarted) if (!this.#readPacket()) return;
    for (let next = this.#fromClient.next(); next !== null; next = this.#fromClient.next()) {
      if (next === "invalid") {
        this.#fallBack();
        return;
      }
      this.#requests.read(next);
    }
    this.#requests.flush();
    if (this.#responses.pendingCount > MAX_CALLS_IN_FLIGHT) this.#fallBack();
  }

  onResponse(bytes: Buffer): void {
    if (this.#greeting !== null) this.#endGreeting(this.#greeting);
    this.#fromServer.append(bytes);
    for (let next = this.#fromServer.next(); next !== null; next = this.#fromServer.next()) {
      if (next !== "invalid") this.#responses.read(next);
      // After CopyBothResponse the connection streams replication, which has no calls.
      if (next === "invalid" || next.type === "W") {
        this.#fallBack();
        return;
      }
    }
    this.#responses.flush();
  }

  takeUnsent(): Buffer {
    return Buffer.concat([this.#requests.takeUnsent(), this.#fromClient.take()]);
  }

  farewell(error: string): Buffer | undefined {
    const canSend = this.#hasStarted && !this.#fromServer.isWithinMessage;
    return error === SHUTDOWN && canSend ? TERMINATED.bytes : undefined;
  }

  /** Returns whether it has read a packet. */
  #readPacket(): boolean {
    const header = this.#fromClient.peek(PACKET_HEADER_BYTES);
    if (header === null) return false;
    const kind = kindOfPacket(header);
    if (kind === undefined) this.#fallBack();
    if (kind === undefined || this.#fromClient.peek(header.readInt32BE(0)) === null) return false;
    const packet = this.#fromClient.take(header.readInt32BE(0));
    // The relay could not read an encrypted connection. A client for which TLS is optional goes on without it.
    if (kind === "encryption") this.#link.respond(Buffer.from("N"));
    else if (kind === "cancel") this.#link.send(packet);
    else {
      const failure = (error: string) => (error === SHUTDOWN ? SHUTTING_DOWN : undefined);
      this.#hasStarted = true;
      this.#greeting = this.#link.begin({ operation: "connect", inputs: [], failure }, packet);
    }
    return true;
  }

  /** The authentication that follows is no call. */
  #endGreeting(call: Call): void {
    this.#greeting = null;
    call.result = { status: null, effect: "none" };
    this.#link.respond(Buffer.alloc(0), call);
    this.#link.end(call);
  }

  #fallBack(): void {
    this.#responses.flush();
    this.#link.respond(this.#fromServer.take());
    this.#link.fallBack();
  }
}

function kindOfPacket(header: Buffer): "startup" | "cancel" | "encryption" | undefined {
  const length = header.readInt32BE(0);
  const code = header.readInt32BE(4);
  if (length < PACKET_HEADER_BYTES || length > MAX_PACKET_BYTES) return undefined;
  // The code of a StartupMessage is the major and the minor version.
  return code >> 16 === 3 ? "startup" : PACKETS.get(code);
}
