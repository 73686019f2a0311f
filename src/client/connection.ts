import type { Socket } from "node:net";
import { type Clock, schedulePeerTimeout, SystemClock } from "../base/clock.ts";
import { type Api, APIS } from "../protocol/apis.ts";
import { codecFor } from "../protocol/codec/codec.ts";
import type { Encodable, Infer, Message, VersionRange } from "../protocol/codec/schema.ts";
import { errorName, ProtocolError } from "../protocol/errors/kafka-error.ts";
import { FrameDecoder } from "../protocol/frame.ts";
import { decodeResponseHeader, encodeRequestFrame } from "../protocol/header.ts";
import type { Address } from "../base/address.ts";
import { ConnectionError, type ConnectionFailure } from "./connection-error.ts";
import { authenticate, AuthenticationError } from "./sasl.ts";
import type { SendRequest } from "./send-request.ts";
import { openSocket, type SocketOptions, timeoutOf } from "./socket.ts";

export interface ConnectionOptions extends SocketOptions {
  readonly clientId: string;
}

type Stage = ConnectionFailure["stage"];
type Problem = Pick<ConnectionFailure, "kind" | "reason"> & { readonly cause?: unknown };

/** Brokers reject more frequent re-authentications. */
const MIN_REAUTHENTICATION_MS = 1_000;
/** Small enough that the first four bytes of an HTTP or TLS response are never a valid size. */
const MAX_FRAME_BYTES = 256 * 1024 * 1024;
const FIRST_BYTES = 16;
const MALFORMED = {
  kind: "malformed",
  reason: "the response is not in the Kafka protocol",
} as const;

/**
 * A connection to one broker. Requests go out one at a time, in the order of the calls. A request that
 * gets no valid response closes the connection, and it and all later ones reject with ConnectionError.
 */
export class Connection {
  readonly #socket: Socket;
  readonly #address: Address;
  readonly #options: ConnectionOptions;
  readonly #clock: Clock;
  readonly #decoder = new FrameDecoder(MAX_FRAME_BYTES);
  #queue: Promise<unknown> = Promise.resolve();
  /** Completes the request in flight, with null if the connection has closed. */
  #onResponse: ((frame: Buffer | null) => void) | null = null;
  #nextCorrelationId = 0;
  /** The reason why the connection has closed. */
  #problem: Problem | null = null;
  #firstBytes: Buffer | undefined;
  #apiVersions: ReadonlyMap<number, VersionRange> | null = null;
  /** When the next request must authenticate first. */
  #authenticateAtMs = -Infinity;

  private constructor(socket: Socket, address: Address, options: ConnectionOptions) {
    this.#socket = socket;
    this.#address = address;
    this.#options = options;
    this.#clock = options.clock ?? new SystemClock();
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket.on("close", () => {
      if (options.signal?.aborted === true) this.close();
      else this.#fail({ kind: "closed", reason: "the broker closed the connection" });
    });
  }

  /** Connects, and authenticates if the options have a SASL login. Rejects with ConnectionError. */
  static async open(address: Address, options: ConnectionOptions): Promise<Connection> {
    const connection = new Connection(await openSocket(address, options), address, options);
    await connection.#maybeAuthenticate();
    return connection;
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  /** Sends a request in a version that both sides support. The first call sends ApiVersions. */
  readonly send: SendRequest = (api, versions, body) =>
    this.#enqueue(() => this.#negotiate("request", api, versions, body));

  /** Sends a request in exactly this version, even if the broker does not support it. */
  request<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ): Promise<Infer<Res>> {
    return this.#enqueue(() => this.#exchange("request", api, version, body));
  }

  close(): void {
    this.#fail({ kind: "closed", reason: "the client closed the connection" });
  }

  #enqueue<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(() => this.#maybeAuthenticate()).then(task);
    this.#queue = result.catch(() => undefined);
    return result;
  }

  /** Authenticates a new connection, and again after half of each session's lifetime (KIP-368). */
  async #maybeAuthenticate(): Promise<void> {
    const login = this.#options.security?.sasl;
    if (login === undefined || this.#clock.nowMs() < this.#authenticateAtMs) return;
    try {
      const send: SendRequest = (...request) => this.#negotiate("sasl", ...request);
      const lifetimeMs = await authenticate(send, login);
      this.#authenticateAtMs =
        this.#clock.nowMs() + Math.max(MIN_REAUTHENTICATION_MS, lifetimeMs / 2);
    } catch (cause) {
      this.close();
      if (!(cause instanceof AuthenticationError)) throw cause;
      const failure = { stage: "sasl", kind: "failed", reason: cause.message } as const;
      throw new ConnectionError(this.#address, failure, cause);
    }
  }

  async #negotiate<Req extends Message, Res extends Message>(
    stage: Stage,
    api: Api<Req, Res>,
    versions: number | VersionRange,
    body: Encodable<Req>,
  ): Promise<Infer<Res>> {
    const { first, last } =
      typeof versions === "number" ? { first: api.minVersion, last: versions } : versions;
    this.#apiVersions ??= await this.#requestApiVersions();
    const supported = this.#apiVersions.get(api.key);
    const unsupported = (reason: string) =>
      this.#error(stage, api, { kind: "unsupported", reason });
    if (supported === undefined) throw unsupported(`the broker does not support ${api.name}`);
    const offer = `the broker supports versions ${supported.first} to ${supported.last}`;
    const version = Math.min(last, supported.last);
    if (version < Math.max(first, supported.first)) {
      throw unsupported(`${offer}, and the client ${first} to ${last}`);
    }
    return this.#exchange(stage, api, version, body).catch((error: unknown) => {
      // Like Kafka's client, drop only ignorable fields to fit an older version.
      const isTooOld = error instanceof ProtocolError && version < last;
      throw isTooOld ? unsupported(`${offer}; ${error.message}`) : error;
    });
  }

  async #requestApiVersions(): Promise<ReadonlyMap<number, VersionRange>> {
    // Every broker supports version 0, also before authentication.
    const { errorCode, apiKeys } = await this.#exchange("versions", APIS.apiVersions, 0, {});
    if (errorCode !== 0) {
      const problem = this.#fail({ kind: "failed", reason: errorName(errorCode) });
      throw this.#error("versions", APIS.apiVersions, problem);
    }
    return new Map(
      apiKeys.map((each) => [each.apiKey, { first: each.minVersion, last: each.maxVersion }]),
    );
  }

  /** Rejects with FORBIDDEN if the request is restricted, with ProtocolError if it cannot be encoded, or with ConnectionError. */
  async #exchange<Req extends Message, Res extends Message>(
    stage: Stage,
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ): Promise<Infer<Res>> {
    const { clientId, timeoutMs } = this.#options;
    if (this.#problem !== null) throw this.#error(stage, api, this.#problem);
    const correlationId = this.#nextCorrelationId++;
    const chunks = encodeRequestFrame(api, version, { correlationId, clientId }, body);
    const timer = schedulePeerTimeout(this.#clock, timeoutMs, () =>
      this.#fail(timeoutOf(timeoutMs)),
    );
    const frame = await new Promise<Buffer | null>((resolve) => {
      this.#onResponse = resolve;
      this.#socket.write(Buffer.concat(chunks));
    });
    timer.cancel();
    try {
      const header = frame && decodeResponseHeader(frame, api, version);
      if (frame !== null && header?.correlationId === correlationId) {
        return codecFor(api.response, version).decode(frame, header.bodyOffset);
      }
    } catch (cause) {
      this.#fail({ cause, ...MALFORMED });
    }
    // Without a frame, the connection has failed already and keeps that reason.
    throw this.#error(stage, api, this.#fail(MALFORMED));
  }

  #receive(chunk: Buffer): void {
    this.#firstBytes ??= Buffer.from(chunk.subarray(0, FIRST_BYTES));
    try {
      for (const frame of this.#decoder.push(chunk)) {
        if (this.#onResponse === null) this.#fail(MALFORMED);
        this.#onResponse?.(frame);
        this.#onResponse = null;
      }
    } catch (cause) {
      this.#fail({ cause, ...MALFORMED });
    }
  }

  /** Closes the connection. Returns its first problem, which has caused any later one. */
  #fail(problem: Problem): Problem {
    this.#problem ??= problem;
    this.#socket.destroy();
    this.#onResponse?.(null);
    return this.#problem;
  }

  #error(stage: Stage, api: Api, { kind, reason, cause }: Problem): ConnectionError {
    const failure = { stage, kind, reason, apiName: api.name, firstBytes: this.#firstBytes };
    return new ConnectionError(this.#address, failure, cause);
  }
}
