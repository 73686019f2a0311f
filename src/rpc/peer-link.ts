import { type Clock, schedulePeerTimeout, type Timer } from "../base/clock.ts";
import type { Logger } from "../base/logger.ts";
import type { Random } from "../base/random.ts";
import { addressText } from "../base/address.ts";
import {
  ENDED,
  OPEN_TIMEOUT_MS,
  PING_MS,
  type Rpc,
  type RpcAddress,
  type RpcEnd,
  type RpcStream,
  type RpcStreamListener,
} from "../base/rpc.ts";
import { encodeHello, type Hello, checkHello, REACHED_ITSELF } from "./hello.ts";

export interface PeerLinkDependencies {
  readonly rpc: Pick<Rpc, "open">;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export interface PeerLinkOptions {
  readonly service: string;
  readonly address: RpcAddress;
  /** The node id expected at the address, or null to accept any node. */
  readonly nodeId: number | null;
  /** Returns this node's handshake. Called for each new stream. */
  readonly hello: () => Hello;
  /**
   * Whether streams get the large HTTP/2 window. On a slow link such a stream ends as `lost` (see `RpcEnd`), so
   * the stream that directly replaces a lost one gets the small window. A peer that was killed makes that attempt
   * fail, and the next is large again.
   */
  readonly prefersLargeWindow?: boolean;
}

export interface PeerLinkListener {
  /** Called when the peer's handshake has been accepted. */
  onOpen?(peer: Hello): void;
  onMessage(peer: Hello, message: Buffer): void;
  /** Called when a stream has ended or failed to open. Sent messages may be lost. The link then reconnects. */
  onEnd(end: RpcEnd): void;
  /**
   * Called repeatedly while the peer seems to be down: it refuses connections, or an open stream has ended and no new
   * one opens. The address of a killed container does not refuse connections, because it no longer exists.
   */
  onDown?(): void;
}

/** The reconnect backoff starts low, so that a restarted node is found quickly, and then doubles. */
const MIN_BACKOFF_MS = 50;
const MAX_BACKOFF_MS = 1_000;
/** The time in which a link finds a peer that has returned: a failed attempt, the backoff, and a margin. */
export const RECONNECT_WITHIN_MS = OPEN_TIMEOUT_MS + 2 * MAX_BACKOFF_MS;
/** How long a stream may take to reopen before the peer seems to be down. */
const REOPEN_TIMEOUT_MS = 200;
/** How long attempts must fail before the peer is logged as unreachable. A quick restart is not. */
const UNREACHABLE_AFTER_MS = 5_000;
const UNREACHABLE_REPEAT_MS = 60_000;
/** How long the small window is kept. On a link that is still slow, each try of the large one costs about 4 seconds. */
const SMALL_WINDOW_MS = 60_000;

/**
 * A stream to one node that reconnects whenever it ends. After a stream that was open for a while, the first
 * attempt is immediate: if that connection is refused, the peer's process has exited, and there is no need to
 * wait for a timeout (rule `fast-failure-detection`).
 */
export class PeerLink {
  readonly #dependencies: PeerLinkDependencies;
  readonly #options: PeerLinkOptions;
  readonly #listener: PeerLinkListener;
  #stream: RpcStream | null = null;
  #peer: Hello | null = null;
  #openedAtMs = -Infinity;
  #backoffMs = 0;
  /** Whether the previous attempt opened a stream that was then lost. */
  #wasLastStreamLost = false;
  #retry: Timer | null = null;
  #downTimer: Timer | null = null;
  /** The last rejection that was logged, so that retries do not repeat it. */
  #lastWarning = "";
  /** When to log the peer as unreachable next. Null until a stream has ended or failed to open. */
  #unreachableWarningMs: number | null = null;
  #isClosed = false;

  constructor(
    dependencies: PeerLinkDependencies,
    options: PeerLinkOptions,
    listener: PeerLinkListener,
  ) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#listener = listener;
  }

  get address(): RpcAddress {
    return this.#options.address;
  }

  /** The peer's handshake while the stream is open, otherwise null. */
  get peer(): Hello | null {
    return this.#peer;
  }

  /** Whether a stream is open or being opened, so that a message sent now can arrive. */
  get isConnecting(): boolean {
    return this.#stream !== null;
  }

  /** Bytes passed to `send` that have not been written to the network yet. */
  get queuedBytes(): number {
    return this.#stream?.queuedBytes ?? 0;
  }

  /** Whether the open stream has had the small window for long enough. `reconnect` then opens one with the large window. */
  get isLargeWindowDue(): boolean {
    return (
      this.#options.prefersLargeWindow === true &&
      this.#peer !== null &&
      this.#wasLastStreamLost &&
      this.#dependencies.clock.nowMs() - this.#openedAtMs >= SMALL_WINDOW_MS
    );
  }

  /** Opens the first stream. The owner calls this once. */
  start(): void {
    const { rpc } = this.#dependencies;
    const { address, service, hello, prefersLargeWindow = false } = this.#options;
    this.#retry = null;
    const listener: RpcStreamListener = {
      onOpen: (peerHello) => this.#onOpen(peerHello),
      onMessage: (message) => {
        if (this.#peer !== null) this.#listener.onMessage(this.#peer, message);
      },
      onEnd: (end) => this.#onEnd(end),
    };
    const window = prefersLargeWindow && !this.#wasLastStreamLost ? "large" : "small";
    this.#stream = rpc.open(address, service, encodeHello(hello()), listener, window);
  }

  /** Sends a message, or drops it if no stream is open or being opened. */
  send(message: Buffer): void {
    this.#stream?.send(message);
  }

  /** Ends the stream after the queued messages and stops reconnecting. The listener gets no more calls. */
  close(): void {
    this.#isClosed = true;
    this.#retry?.cancel();
    this.#downTimer?.cancel();
    this.#stream?.end();
    this.#stream = null;
    this.#peer = null;
  }

  /** Ends the stream if it is open, and connects again. */
  reconnect(): void {
    if (this.#peer === null) return;
    this.#stream?.end();
    this.#onEnd(ENDED);
  }

  /** Aborts the stream because the peer has violated the protocol. The link reconnects later. */
  reject(message: string): void {
    this.#stream?.destroy();
    this.#onEnd({ kind: "rejected", message });
  }

  #onOpen(peerHello: Buffer): void {
    const { hello, nodeId } = this.#options;
    const result = checkHello(peerHello, hello());
    if (result.kind === "rejected") {
      this.reject(result.message);
      return;
    }
    const peer = result.hello;
    if (nodeId !== null && peer.nodeId !== nodeId) {
      this.reject(`expected node ${nodeId} at this address, but found node ${peer.nodeId}`);
      return;
    }
    this.#peer = peer;
    this.#downTimer?.cancel();
    this.#openedAtMs = this.#dependencies.clock.nowMs();
    this.#lastWarning = "";
    this.#unreachableWarningMs = null;
    this.#listener.onOpen?.(peer);
  }

  #onEnd(end: RpcEnd): void {
    const { clock } = this.#dependencies;
    // Keep backing off after a short-lived stream: the peer may close the next one just as quickly.
    const wasStable = this.#peer !== null && clock.nowMs() - this.#openedAtMs >= MAX_BACKOFF_MS;
    if (wasStable) this.#backoffMs = 0;
    if (this.#peer !== null) this.#reportDownAfter(REOPEN_TIMEOUT_MS);
    this.#recordWhetherLost(end);
    this.#stream = null;
    this.#peer = null;
    const hasReachedItself = end.kind === "rejected" && end.message === REACHED_ITSELF;
    // Stop if a bootstrap address turns out to be our own. If a specific node is expected, keep trying: its
    // host name may resolve to us only for a while, because containers reuse each other's IP addresses.
    if (hasReachedItself && this.#options.nodeId === null) {
      this.#isClosed = true;
      return;
    }
    if (end.kind === "rejected") this.#warnOnce(end.message);
    else this.#maybeWarnUnreachable(end.message);
    this.#listener.onEnd(end);
    if (end.kind === "refused") this.#listener.onDown?.();
    if (!this.#isClosed) this.#retryLater(end);
  }

  #reportDownAfter(delayMs: number): void {
    if (this.#listener.onDown === undefined) return;
    this.#downTimer = schedulePeerTimeout(this.#dependencies.clock, delayMs, () => {
      this.#reportDownAfter(Math.min(MAX_BACKOFF_MS, 2 * delayMs));
      this.#listener.onDown?.();
    });
  }

  #retryLater({ kind }: RpcEnd): void {
    const { clock, random } = this.#dependencies;
    // A rejection repeats until an operator changes the configuration, so retry at the slowest rate.
    const delayMs = kind === "rejected" ? MAX_BACKOFF_MS : this.#backoffMs;
    this.#backoffMs = Math.min(MAX_BACKOFF_MS, Math.max(MIN_BACKOFF_MS, 2 * this.#backoffMs));
    const jitter = 0.5 + random.uint32() / 2 ** 33;
    this.#retry = clock.after(delayMs * jitter, () => this.start());
  }

  #recordWhetherLost({ kind, message }: RpcEnd): void {
    const lostPeer = kind === "lost" ? this.#peer : null;
    this.#wasLastStreamLost = lostPeer !== null;
    if (lostPeer === null) return;
    const { nodeId } = lostPeer;
    const { address, service } = this.#options;
    // grpc-js reports a ping timeout like any other broken connection, so the line names both causes.
    this.#dependencies.logger.info(
      { peerId: nodeId, address, service, cause: message },
      `Lost the connection to node ${nodeId}: it was closed, or a ping got no response within ${PING_MS} ms. ` +
        "If this repeats every few seconds while both nodes run, check for an overloaded node or a link below 1 Mbit/s.",
    );
  }

  #warnOnce(message: string): void {
    if (message === this.#lastWarning) return;
    this.#lastWarning = message;
    const { logger } = this.#dependencies;
    const { address } = this.#options;
    logger.warn({ address }, `Cannot open a stream to ${describeAddress(address)}: ${message}`);
  }

  #maybeWarnUnreachable(cause: string): void {
    const { clock, logger } = this.#dependencies;
    const { address, nodeId, service } = this.#options;
    const nowMs = clock.nowMs();
    this.#unreachableWarningMs ??= nowMs + UNREACHABLE_AFTER_MS;
    if (nowMs < this.#unreachableWarningMs) return;
    this.#unreachableWarningMs = nowMs + UNREACHABLE_REPEAT_MS;
    const peer = nodeId === null ? "a controller" : `node ${nodeId}`;
    logger.warn(
      { peerId: nodeId, address, service, cause },
      `Cannot reach ${peer} at ${describeAddress(address)}. Check that the node is running and that the address is correct.`,
    );
  }
}

function describeAddress(address: RpcAddress): string {
  return addressText(address) + (address.source === undefined ? "" : ` (from ${address.source})`);
}
