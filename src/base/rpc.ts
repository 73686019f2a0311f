import type { Listener } from "./net.ts";

/** The host and port on which another node listens. */
export interface RpcAddress {
  readonly host: string;
  readonly port: number;
  /** The config that supplied the address, for the warning that the node cannot be reached. */
  readonly source?: string;
}

/**
 * The reason why a stream ended.
 * - `ended`: the peer closed it. If the peer called `end`, all its messages were delivered.
 * - `refused`: the connection was refused, so the peer process is down (rule
 *   `fast-failure-detection`).
 * - `rejected`: the peer rejected the handshake; `message` gives the reason.
 * - `reset`: the connection was closed abruptly from the peer's side, as the kernel does when a
 *   process exits. Only the accepting side can tell this from `lost`.
 * - `lost`: the connection broke, or failed for another reason. Sent messages may or may not have
 *   arrived.
 * - `timedOut`: the peer did not respond to the handshake in time.
 */
export interface RpcEnd {
  readonly kind: "ended" | "refused" | "rejected" | "reset" | "lost" | "timedOut";
  /** Human-readable detail for logs. */
  readonly message: string;
}

/** How long to wait for the handshake response when opening a stream. */
export const OPEN_TIMEOUT_MS = 3_000;
/**
 * Keepalive ping interval, and also the ping timeout. A dead connection is detected after one to
 * two intervals.
 */
export const PING_MS = 2_000;

/**
 * A method that no node implements. Any reply to it, even an error, proves that the process is
 * alive.
 */
export const PROBE_SERVICE = "holdfast.Nothing/Probe";

export const ENDED: RpcEnd = { kind: "ended", message: "ended" };
export const LOST: RpcEnd = { kind: "lost", message: "connection lost" };
export const RESET: RpcEnd = { kind: "reset", message: "connection closed by the peer" };
export const OPEN_TIMED_OUT: RpcEnd = {
  kind: "timedOut",
  message: `no response within ${OPEN_TIMEOUT_MS} ms`,
};
/** The attempt has not got as far as connecting, so it shows nothing about the peer. The lookup continues. */
export const LOOKUP_TIMED_OUT: RpcEnd = {
  kind: "timedOut",
  message: `the name lookup has not ended within ${OPEN_TIMEOUT_MS} ms`,
};

/** Whether the accepting side may have seen `reset`, given how the stream ended for the opener. */
export function mayLookLikeReset({ kind }: RpcEnd): boolean {
  return kind !== "ended" && kind !== "refused";
}

/**
 * Receives the events of a stream. It is never called synchronously from a method of the stream.
 */
export interface RpcStreamListener {
  /**
   * Called first, with the handshake response, once the peer has accepted the stream. Not called on
   * the accepting side.
   */
  onOpen?(response: Buffer): void;
  onMessage(message: Buffer): void;
  /** Called when `queuedBytes` has dropped to 0. */
  onDrain?(): void;
  /** Called exactly once as the last event, unless this side closed the stream. */
  onEnd(end: RpcEnd): void;
}

/**
 * An ordered, bidirectional message stream between two nodes. Each stream has its own connection,
 * which avoids head-of-line blocking. The opener may send immediately; the messages are delivered
 * once the peer accepts the stream.
 */
export interface RpcStream {
  /** The peer's address, for logs. */
  readonly remote: string;
  /**
   * Bytes of messages still queued in this process. The sender is responsible for bounding them.
   */
  readonly queuedBytes: number;
  /**
   * Queues a message, which must not be modified afterwards. It is dropped if the stream has ended.
   */
  send(message: Buffer): void;
  /**
   * Closes the stream gracefully: the peer gets all sent messages, then `ended`. The local listener
   * gets no more calls. Idempotent.
   */
  end(): void;
  /**
   * Aborts the stream and drops queued messages; the peer gets `ended` or `lost`. The local
   * listener gets no more calls. Idempotent.
   */
  destroy(): void;
}

/**
 * The handshake of an incoming stream. It is checked before any of the stream's messages are read.
 */
export interface RpcOpening {
  /** The handshake payload, in which the opener identifies itself. */
  readonly bytes: Buffer;
  readonly remote: string;
}

/** A service's decision on an incoming stream. */
export type RpcAdmission =
  | {
      readonly kind: "admitted";
      /** The handshake response to send to the opener. */
      readonly response: Buffer;
      /** Called synchronously with the accepted stream. Returns the listener for it. */
      readonly onStream: (stream: RpcStream) => RpcStreamListener;
    }
  /** Rejects the stream with the given message, keeping no state for it. */
  | { readonly kind: "rejected"; readonly message: string }
  /** Sends no response, as if the handshake had been lost. */
  | { readonly kind: "silent" };

/** The handler of one named service, which decides whether to accept each incoming stream. */
export type RpcService = (opening: RpcOpening) => RpcAdmission;

/**
 * The HTTP/2 window of a stream, from the accepting side to the opener.
 * - `small`: the stream stays open on a link of 1 Mbit/s, but carries only 128 KiB per round trip.
 * - `large`: the stream is faster, but is lost if so much queues on a slow link that a ping times out.
 */
export type RpcWindow = "small" | "large";

/**
 * The transport between nodes: streams of opaque messages (docs/internals/architecture.md). A
 * listener ends a stream on a message larger than `maxMessageBytes`. Its own messages have no limit,
 * because a response can hold a record batch of any size.
 */
export interface Rpc {
  /**
   * Serves the given services, keyed by `package.Service/Method`. Closing the listener aborts the
   * streams that it accepted and has not ended. Rejects with an Error whose `code` is EADDRINUSE,
   * EACCES, ….
   */
  listen(address: RpcAddress, services: ReadonlyMap<string, RpcService>): Promise<Listener>;
  /**
   * Connects and sends the `opening` handshake. The outcome is reported to `listener`. The window is
   * small by default. The simulator has no flow control, and ignores it.
   */
  open(
    address: RpcAddress,
    service: string,
    opening: Buffer,
    listener: RpcStreamListener,
    window?: RpcWindow,
  ): RpcStream;
}

/**
 * Mutual TLS credentials in PEM format. A peer needs a certificate signed by one of the
 * `authorities`.
 */
export interface RpcTls {
  readonly authorities: string;
  readonly certificateChain: string;
  readonly privateKey: string;
}

/** Creates the transport between nodes. A null `tls` selects plaintext. */
export type OpenRpc = (options: { readonly tls: RpcTls | null }) => Promise<Rpc>;

/** The error for a call that ended without a response. */
export class RpcError extends Error {
  override readonly name = "RpcError";
  readonly kind: RpcEnd["kind"];

  constructor({ kind, message }: RpcEnd) {
    super(message);
    this.kind = kind;
  }
}

/**
 * Makes a unary call: opens a stream, sends one message and resolves with the first response.
 * Rejects with RpcError, whose kind is `ended` if the peer closed without responding and `timedOut`
 * if the signal aborted.
 */
export function callOnce(
  rpc: Pick<Rpc, "open">,
  address: RpcAddress,
  call: {
    readonly service: string;
    readonly opening: Buffer;
    readonly message: Buffer;
    readonly signal?: AbortSignal;
  },
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const { signal } = call;
    const abort = (): void => {
      stream.destroy();
      reject(
        new RpcError({ kind: "timedOut", message: "request aborted before a response arrived" }),
      );
    };
    const stream = rpc.open(address, call.service, call.opening, {
      onMessage: (response) => {
        signal?.removeEventListener("abort", abort);
        stream.end();
        resolve(response);
      },
      onEnd: (end) => {
        signal?.removeEventListener("abort", abort);
        reject(new RpcError(end));
      },
    });
    stream.send(call.message);
    if (signal?.aborted === true) abort();
    else signal?.addEventListener("abort", abort, { once: true });
  });
}

/**
 * Whether the text can be a host name or an IP address: at most 255 printable ASCII characters, with
 * no spaces or URL delimiters. Empty means that the host is not specified.
 */
export function isValidHost(host: string): boolean {
  return /^[!-~]{0,255}$/.test(host) && !/[/\\@?#[\]]/.test(host);
}
