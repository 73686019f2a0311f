import type { BufferPool } from "../../base/buffer-pool.ts";
import type { Clock, Timer } from "../../base/clock.ts";
import type { MemoryBudget } from "../../base/memory-budget.ts";
import type { Connection } from "../../base/net.ts";
import type { TickBudget } from "../../base/time-slice.ts";
import { ProtocolError } from "../../protocol/errors/kafka-error.ts";
import { FrameDecoder } from "../../protocol/frame.ts";
import { ANONYMOUS, type Principal, userPrincipal } from "../security/principal.ts";
import {
  AUTHENTICATION_TIMEOUT_MS,
  MAX_UNAUTHENTICATED_BYTES,
  type SaslSession,
} from "../security/sasl/session.ts";
import type { FrameReader, PartialFrameQueue } from "./partial-frame-queue.ts";
import { SLOWLORIS_REASON, SlowlorisDetector } from "./slowloris-detector.ts";
import { UnsentResponses } from "./unsent-responses.ts";
import { WaitingRequests } from "./waiting-requests.ts";

/** Max in-flight requests per connection. Further requests stay unread in the socket. */
export const MAX_IN_FLIGHT_REQUESTS = 64;

/**
 * Max bytes of in-flight requests per connection. A single larger request is processed on its own.
 */
export const MAX_IN_FLIGHT_REQUEST_BYTES = 16 * 1024 * 1024;

/** How long to wait for the client to close its side after we have closed ours. */
const LINGER_MS = 5_000;

/**
 * How long a client may take to send one frame while other connections wait for memory. It is well
 * below the 30 s (`request.timeout.ms`) after which those other clients would give up.
 */
const MAX_PARTIAL_FRAME_MS = 10_000;

/** The result of a request: a response frame to send, no response, or closing the connection. */
export type RequestOutcome =
  | { readonly kind: "response"; readonly chunks: readonly Buffer[] }
  | { readonly kind: "none" }
  | { readonly kind: "close" };

/** Identifies the connection on which a request arrived. */
export interface ConnectionInfo {
  readonly connectionId: string;
  readonly clientHost: string;
  readonly listenerName: string;
  readonly principal: Principal;
  /** The authentication state. Null if the listener does not use SASL. */
  readonly sasl: SaslSession | null;
  /** Reads and starts no further request for `durationMs`. Those in flight still get responses. */
  mute(durationMs: number): void;
  /** Runs `callback` once when the connection has closed, or immediately if it already has. */
  onDisconnect(callback: () => void): void;
}

/** Callbacks through which a request handler follows the life cycle of its request. */
export interface RequestHooks {
  /**
   * Runs `callback` once if the connection closes or starts draining before the response is ready,
   * or immediately if it already has.
   */
  onClose(callback: () => void): void;
  /** Runs `callback` just before the response is passed to the socket, and never if it is dropped. */
  onSending(callback: () => void): void;
  /**
   * Runs `callback` once when the response has been sent or dropped, after which its buffers may be
   * reused.
   */
  onSent(callback: () => void): void;
}

/**
 * Starts processing one request. Order-sensitive work is done by the time it returns. If it throws or
 * rejects, the process exits.
 *
 * The buffer of a Produce request is reused as soon as its outcome is available, so nothing may
 * keep a reference to it beyond that.
 */
export type StartRequest = (
  frame: Buffer,
  connection: ConnectionInfo,
  hooks: RequestHooks,
) => RequestOutcome | Promise<RequestOutcome>;

export interface ClientConnectionDependencies {
  readonly connection: Connection;
  readonly sasl: SaslSession | null;
  readonly clock: Clock;
  readonly logger: ConnectionLogger;
  readonly budget: MemoryBudget;
  readonly partialFrames: PartialFrameQueue;
  readonly tickBudget: TickBudget;
  /** Supplies the buffers into which request frames are read. */
  readonly pool: BufferPool;
  readonly startRequest: StartRequest;
  /**
   * Whether a request may be in flight concurrently with others on its connection. The buffers of
   * such requests are reused (see StartRequest).
   *
   * Other requests run one at a time, as in Kafka, because their responses may be large and must
   * not pile up for a client that does not read them.
   */
  readonly mayOverlap: (frame: Buffer) => boolean;
  /**
   * Whether a request may start although the memory budget is exhausted, because its response is
   * small or other requests depend on it.
   */
  readonly bypassesMemoryBudget: (frame: Buffer) => boolean;
  /** Checks the first bytes of a large frame before memory is allocated for the rest of it. */
  readonly admitsLarge: (head: Buffer) => boolean;
  /**
   * Called once, when the client has authenticated. Without SASL, the first response suffices: it
   * proves that the client speaks the Kafka protocol.
   */
  readonly onVerified: () => void;
  /**
   * Called at most once, when an unverified client sends invalid data or trickles its first
   * request. The connection is no longer served and stays open until `drain` is called.
   */
  readonly onMisbehavior: () => void;
  /** Called once, when the connection has closed. */
  readonly onClosed: () => void;
}

/** The logger to which a connection reports client misbehavior. */
export interface ConnectionLogger {
  warn(fields: object, message: string): void;
}

export interface ClientConnectionOptions {
  readonly connectionId: string;
  readonly listenerName: string;
  readonly maxRequestBytes: number;
  /** `connections.max.idle.ms`. Zero or less disables the idle timeout. */
  readonly maxIdleMs: number;
}

/**
 * One client connection: reads request frames, starts them in order, and sends the responses in the
 * same order. Produce requests may overlap.
 *
 * It applies backpressure by pausing reads while too much is in flight, on this connection or on
 * the node, and while the client is not reading its responses. Memory therefore stays bounded
 * whatever the client does.
 */
export class ClientConnection implements ConnectionInfo, FrameReader {
  readonly connectionId: string;
  readonly clientHost: string;
  readonly listenerName: string;
  readonly sasl: SaslSession | null;
  readonly #dependencies: ClientConnectionDependencies;
  readonly #connection: Connection;
  #certificatePrincipal: Principal | null = null;
  readonly #decoder: FrameDecoder;
  readonly #maxIdleMs: number;
  readonly #waiting: WaitingRequests;
  /** The in-flight requests, in the order in which their responses must be sent. */
  readonly #inFlight: InFlightRequest[] = [];
  #inFlightBytes = 0;
  /**
   * `open` reads and starts requests, `draining` only completes those in flight, and `ending` waits
   * for the socket to flush and close.
   */
  #state: "open" | "draining" | "ending" | "closed" = "open";
  #isPaused = false;
  #isListeningForEnd = false;
  #isWriteBlocked = false;
  /** Set while a client quota or the connection creation rate limit delays the connection. */
  #muted: { readonly untilMs: number; readonly timer: Timer } | null = null;
  /** True until `onVerified` is called. */
  #isUnverified = true;
  #authenticationTimer: Timer | null = null;
  readonly #slowlorisDetector = new SlowlorisDetector();
  #lastActivityMs: number;
  /** The idle timeout or the linger timeout, depending on the state. */
  #timer: Timer | null = null;
  /** Bytes allocated for the partially received frame, which began at `#partialFrameSinceMs`. */
  #partialFrameBytes = 0;
  #partialFrameSinceMs = 0;
  readonly #unsent: UnsentResponses;
  readonly #onMemoryAvailable = (): boolean => {
    const inFlightCount = this.#inFlight.length;
    this.#startWaiting();
    return this.#inFlight.length > inFlightCount;
  };
  /**
   * Guards `#startWaiting` against recursion: requests that complete synchronously call it again.
   */
  #isStarting = false;
  /** Whether the queued requests are deferred to the next event loop tick. */
  #isYielding = false;
  readonly #disconnectCallbacks: (() => void)[] = [];

  constructor(dependencies: ClientConnectionDependencies, options: ClientConnectionOptions) {
    this.#dependencies = dependencies;
    this.#connection = dependencies.connection;
    this.connectionId = options.connectionId;
    this.clientHost = dependencies.connection.remoteAddress;
    this.listenerName = options.listenerName;
    this.sasl = dependencies.sasl;
    this.#decoder = new FrameDecoder(
      options.maxRequestBytes,
      dependencies.pool,
      dependencies.admitsLarge,
    );
    this.#waiting = new WaitingRequests(dependencies.budget);
    this.#unsent = new UnsentResponses(dependencies.clock);
    this.#maxIdleMs = options.maxIdleMs;
    this.#lastActivityMs = dependencies.clock.nowMs();
  }

  get principal(): Principal {
    if (this.sasl !== null) return this.sasl.principal;
    const { peerName } = this.#connection;
    return peerName === null ? ANONYMOUS : (this.#certificatePrincipal ??= userPrincipal(peerName));
  }

  /** Starts reading, after a delay of `throttleMs`. */
  start(throttleMs = 0): void {
    if (this.sasl !== null) this.#limitUntilAuthenticated(this.sasl);
    this.#connection.listen({
      onData: (chunk) => this.#onData(chunk),
      onDrain: () => this.#onDrain(),
      // As in Kafka, a half-close means that the client is gone. Cancel its delayed requests now.
      onEnd: () => this.destroy(),
      onClose: () => this.#onClose(),
    });
    this.#watchIdle(throttleMs + this.#maxIdleMs);
    this.mute(throttleMs);
  }

  mute(durationMs: number): void {
    if (durationMs === 0 || this.#state !== "open") return;
    const { clock } = this.#dependencies;
    const untilMs = clock.nowMs() + durationMs;
    if (this.#muted !== null && this.#muted.untilMs >= untilMs) return;
    this.#muted?.timer.cancel();
    const timer = clock.after(durationMs, () => {
      this.#muted = null;
      this.#startWaiting();
    });
    this.#muted = { untilMs, timer };
    this.#pause();
  }

  onDisconnect(callback: () => void): void {
    if (this.#state === "closed") callback();
    else this.#disconnectCallbacks.push(callback);
  }

  /**
   * Closes the connection if it has held memory for too long by sending or reading slowly. Called
   * periodically while memory is tight.
   */
  closeIfHoldingMemory(): void {
    const { budget, clock, logger } = this.#dependencies;
    const partialFrameMs =
      this.#partialFrameBytes === 0 ? 0 : clock.nowMs() - this.#partialFrameSinceMs;
    const isSlowWriter = budget.hasWaiters && partialFrameMs > MAX_PARTIAL_FRAME_MS;
    const isSlowReader = this.#unsent.isStuck(this.#connection, budget.hasWaiters);
    if (!isSlowWriter && !isSlowReader) return;
    logger.warn(
      { connectionId: this.connectionId, clientHost: this.clientHost },
      "Closing a slow connection that holds memory needed by other clients",
    );
    this.destroy();
  }

  becomeFirst(): void {
    this.#pauseOrResume();
  }

  /**
   * Stops accepting requests and closes the connection once those in flight have their responses.
   * Delayed requests that can be cancelled, such as a long-polling Fetch, are cancelled.
   */
  drain(): void {
    this.#stopReading();
    this.#cancelInFlight();
    this.#maybeEnd();
  }

  /**
   * Reads and discards a tarpitted connection's input, to notice whether the client has already
   * closed it.
   */
  listenForEnd(): void {
    this.#isListeningForEnd = true;
    this.#resume();
  }

  /** Closes the connection immediately, dropping unsent responses. */
  destroy(): void {
    this.#stopReading();
    this.#connection.destroy();
  }

  #onData(chunk: Buffer): void {
    if (this.#state === "draining" && !this.#isListeningForEnd) this.#pause();
    if (this.#state !== "open") return;
    const nowMs = this.#dependencies.clock.nowMs();
    const silenceMs = nowMs - this.#lastActivityMs;
    this.#lastActivityMs = nowMs;
    try {
      for (const frame of this.#decoder.push(chunk)) this.#waiting.add(frame);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#rejectStream(error.message + guessProtocol(chunk));
      return;
    }
    if (!this.#waiting.isEmpty) {
      this.#slowlorisDetector.recordFrame();
    } else if (this.#isUnverified && this.#slowlorisDetector.recordRead(chunk.length, silenceMs)) {
      this.#rejectStream(SLOWLORIS_REASON);
      return;
    }
    this.#trackPartialFrame(this.#decoder.allocatedBytes);
    this.#startWaiting();
  }

  /** Updates the memory budget with the bytes now allocated for the partially received frame. */
  #trackPartialFrame(frameBytes: number): void {
    const { budget, clock, partialFrames } = this.#dependencies;
    const oldBytes = this.#partialFrameBytes;
    if (frameBytes === oldBytes) return;
    this.#partialFrameBytes = frameBytes;
    if (oldBytes === 0) {
      this.#partialFrameSinceMs = clock.nowMs();
      partialFrames.begin(this);
    } else if (frameBytes === 0) {
      partialFrames.end(this);
    }
    if (frameBytes > oldBytes) budget.take(frameBytes - oldBytes);
    else budget.release(oldBytes - frameBytes);
  }

  #startWaiting(): void {
    if (this.#isStarting || this.#isYielding) return;
    this.#isStarting = true;
    while (this.#state === "open" && this.#mayStart()) {
      this.#start(this.#waiting.take());
      // Fairness: once this tick's time is used up, yield so that a pipelining client cannot starve
      // others.
      if (!this.#waiting.isEmpty && this.#dependencies.tickBudget.isOver) this.#yield();
    }
    this.#isStarting = false;
    this.#pauseOrResume();
  }

  /** Defers the queued requests until the event loop has polled the other connections. */
  #yield(): void {
    this.#isYielding = true;
    this.#dependencies.clock.afterPoll(() => {
      this.#isYielding = false;
      this.#startWaiting();
    });
  }

  /** Whether the next queued request may start now. */
  #mayStart(): boolean {
    const next = this.#waiting.next;
    if (next === undefined || this.#isWriteBlocked || this.#muted !== null || this.#isYielding)
      return false;
    const { budget, mayOverlap, bypassesMemoryBudget } = this.#dependencies;
    // Backpressure: while memory is tight, start no request for a client that has unsent responses.
    if (budget.isUnderPressure && this.#unsent.bytes > 0) return false;
    const last = this.#inFlight.at(-1);
    // Most requests may start on an idle connection even without memory. Otherwise requests that
    // wait for each other could deadlock.
    if (last === undefined) return budget.hasCapacity || bypassesMemoryBudget(next);
    return last.mayOverlap && this.#hasCapacity() && mayOverlap(next);
  }

  #hasCapacity(): boolean {
    return (
      this.#inFlight.length < MAX_IN_FLIGHT_REQUESTS &&
      this.#inFlightBytes < MAX_IN_FLIGHT_REQUEST_BYTES &&
      this.#dependencies.budget.hasCapacity
    );
  }

  /**
   * Whether to keep reading: the connection and the node have capacity, and the client is reading
   * its responses.
   */
  #mayRead(): boolean {
    if (!this.#waiting.isEmpty || this.#isWriteBlocked || this.#muted !== null) return false;
    if (this.#inFlight.length > 0 && !this.#hasCapacity()) return false;
    const { budget, partialFrames } = this.#dependencies;
    return this.#partialFrameBytes === 0 || budget.hasCapacity || partialFrames.isFirst(this);
  }

  #start(frame: Buffer): void {
    const request = new InFlightRequest(
      frame,
      this.#dependencies.mayOverlap(frame),
      () => this.#state === "open",
    );
    this.#inFlight.push(request);
    this.#inFlightBytes += frame.length;
    const outcome = this.#dependencies.startRequest(frame, this, request);
    if (outcome instanceof Promise) void outcome.then((value) => this.#finish(request, value));
    else this.#finish(request, outcome);
  }

  #finish(request: InFlightRequest, outcome: RequestOutcome): void {
    request.finish(outcome);
    if (request.mayOverlap) this.#dependencies.pool.release(request.frame);
    this.#dependencies.budget.release(request.requestBytes);
    if (this.#state === "closed") {
      request.sent();
      return;
    }
    // Start no later requests. Earlier ones still get their responses.
    if (outcome.kind === "close" || this.sasl?.isClosed === true) this.#stopReading();
    if (this.#inFlight[0] !== request) return;
    this.#sendCompleted();
    this.#startWaiting();
    this.#maybeEnd();
  }

  /** Sends the completed responses at the head of the queue in one write. */
  #sendCompleted(): void {
    const chunks: Buffer[] = [];
    const completed: InFlightRequest[] = [];
    let isLast = false;
    for (
      let request = this.#inFlight[0];
      request !== undefined && !isLast;
      request = this.#inFlight[0]
    ) {
      const { outcome, requestBytes } = request;
      if (outcome === null) break;
      this.#inFlight.shift();
      completed.push(request);
      this.#inFlightBytes -= requestBytes;
      if (outcome.kind === "response") {
        this.#markVerified();
        if (this.#state !== "ending") request.sending();
        chunks.push(...outcome.chunks);
      }
      isLast = outcome.kind === "close";
    }
    this.#send(chunks, () => {
      for (const request of completed) request.sent();
    });
    if (isLast) this.#end();
  }

  /** Writes responses. They count against the memory budget until the socket has sent them. */
  #send(chunks: readonly Buffer[], onSent: () => void): void {
    if (chunks.length === 0 || this.#state === "ending") {
      onSent();
      return;
    }
    const { budget, clock } = this.#dependencies;
    let byteCount = 0;
    for (const chunk of chunks) byteCount += chunk.length;
    budget.take(byteCount);
    this.#lastActivityMs = clock.nowMs();
    this.#unsent.written(byteCount);
    const canWriteMore = this.#connection.write(chunks, (error) => {
      // The client is gone, so do not process the requests that it still has queued.
      if (error !== undefined && error !== null) this.#stopReading();
      this.#unsent.sent(byteCount);
      budget.release(byteCount);
      onSent();
      if (this.#unsent.bytes === 0 && !this.#waiting.isEmpty) this.#startWaiting();
    });
    if (!canWriteMore) this.#isWriteBlocked = true;
  }

  #limitUntilAuthenticated(sasl: SaslSession): void {
    this.#decoder.allowanceBytes = MAX_UNAUTHENTICATED_BYTES;
    this.#authenticationTimer = this.#dependencies.clock.after(AUTHENTICATION_TIMEOUT_MS, () => {
      sasl.timeOut();
      this.destroy();
    });
  }

  #markVerified(): void {
    if (!this.#isUnverified || this.sasl?.isAuthenticated === false) return;
    this.#decoder.allowanceBytes = Infinity;
    this.#authenticationTimer?.cancel();
    this.#isUnverified = false;
    this.#dependencies.onVerified();
  }

  #onDrain(): void {
    this.#isWriteBlocked = false;
    this.#startWaiting();
  }

  #pauseOrResume(): void {
    if (this.#state !== "open") return;
    if (this.#mayRead()) {
      this.#resume();
      return;
    }
    this.#pause();
    this.#waitForBudget();
  }

  /** If the node's memory budget is exhausted, resumes when other connections release some. */
  #waitForBudget(): void {
    const { budget } = this.#dependencies;
    if (!budget.hasCapacity) budget.whenAvailable(this.#onMemoryAvailable);
  }

  #pause(): void {
    if (this.#isPaused) return;
    this.#isPaused = true;
    this.#connection.pause();
  }

  #resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#connection.resume();
  }

  #stopReading(): void {
    if (this.#state !== "open") return;
    this.#state = "draining";
    this.#dependencies.budget.removeWaiter(this.#onMemoryAvailable);
    this.#waiting.drop();
    this.#pause();
  }

  #maybeEnd(): void {
    if (this.#state === "draining" && this.#inFlight.length === 0) this.#end();
  }

  /**
   * Half-closes the socket after flushing it. Further input is read and discarded so that the
   * client's close is noticed. A client that never closes would keep counting against
   * `max.connections`, so the socket is destroyed after LINGER_MS.
   */
  #end(): void {
    this.#state = "ending";
    this.#stopTimer();
    this.#timer = this.#dependencies.clock.after(LINGER_MS, () => this.destroy());
    this.#connection.end();
    this.#resume();
  }

  #rejectStream(reason: string): void {
    this.#dependencies.logger.warn(
      { connectionId: this.connectionId, clientHost: this.clientHost },
      `Closing a connection that does not speak the Kafka protocol: ${reason}`,
    );
    this.#decoder.close();
    this.#trackPartialFrame(0);
    if (!this.#isUnverified || this.#inFlight.length > 0) {
      this.drain();
      return;
    }
    this.#stopReading();
    // Keep reading until more data arrives, to notice if the client disconnects.
    this.#resume();
    this.#dependencies.onMisbehavior();
  }

  #onClose(): void {
    this.#state = "closed";
    this.sasl?.close();
    this.#authenticationTimer?.cancel();
    this.#muted?.timer.cancel();
    this.#dependencies.budget.removeWaiter(this.#onMemoryAvailable);
    this.#stopTimer();
    this.#waiting.drop();
    this.#decoder.close();
    this.#trackPartialFrame(0);
    this.#cancelInFlight();
    for (const request of this.#inFlight.splice(0)) if (request.outcome !== null) request.sent();
    for (const callback of this.#disconnectCallbacks.splice(0)) callback();
    this.#dependencies.onClosed();
  }

  #cancelInFlight(): void {
    for (const request of [...this.#inFlight]) request.cancel();
  }

  #watchIdle(delayMs: number): void {
    if (this.#maxIdleMs <= 0) return;
    const { clock } = this.#dependencies;
    this.#timer = clock.after(delayMs, () => {
      const idleMs = this.#inFlight.length > 0 ? 0 : clock.nowMs() - this.#lastActivityMs;
      if (idleMs < this.#maxIdleMs) this.#watchIdle(this.#maxIdleMs - idleMs);
      else this.destroy();
    });
  }

  #stopTimer(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}

/** A request that has started but whose response has not been written yet. */
class InFlightRequest implements RequestHooks {
  readonly frame: Buffer;
  readonly requestBytes: number;
  readonly mayOverlap: boolean;
  readonly #isOpen: () => boolean;
  #outcome: RequestOutcome | null = null;
  #isSent = false;
  #closeCallbacks: (() => void)[] | null = null;
  #sendingCallbacks: (() => void)[] | null = null;
  #sentCallbacks: (() => void)[] | null = null;

  constructor(frame: Buffer, mayOverlap: boolean, isOpen: () => boolean) {
    this.frame = frame;
    this.requestBytes = frame.length;
    this.mayOverlap = mayOverlap;
    this.#isOpen = isOpen;
  }

  /** The request's outcome, or null while it is still being processed. */
  get outcome(): RequestOutcome | null {
    return this.#outcome;
  }

  onClose(callback: () => void): void {
    if (!this.#isOpen()) callback();
    else if (this.#outcome === null) (this.#closeCallbacks ??= []).push(callback);
  }

  onSending(callback: () => void): void {
    (this.#sendingCallbacks ??= []).push(callback);
  }

  onSent(callback: () => void): void {
    if (this.#isSent) callback();
    else (this.#sentCallbacks ??= []).push(callback);
  }

  finish(outcome: RequestOutcome): void {
    this.#outcome = outcome;
    this.#closeCallbacks = null;
  }

  /** Runs the `onSending` callbacks: the response is about to be passed to the socket. */
  sending(): void {
    if (this.#sendingCallbacks !== null) for (const callback of this.#sendingCallbacks) callback();
  }

  /** Runs the `onSent` callbacks: the response has been sent or dropped. */
  sent(): void {
    this.#isSent = true;
    const callbacks = this.#sentCallbacks ?? [];
    this.#sentCallbacks = null;
    for (const callback of callbacks) callback();
  }

  /** Runs the `onClose` callbacks: the response is no longer wanted. */
  cancel(): void {
    const callbacks = this.#closeCallbacks ?? [];
    this.#closeCallbacks = null;
    for (const callback of callbacks) callback();
  }
}

/**
 * Recognizes TLS or HTTP from the first bytes of an invalid stream. Returns a hint to append to the
 * log message, or an empty string.
 */
function guessProtocol(chunk: Buffer): string {
  if (chunk[0] === 0x16 && chunk[1] === 0x03) {
    return "; the client seems to use TLS, but this listener is PLAINTEXT";
  }
  return /^(GET|POST|PUT|HEAD|OPTIONS) /.test(chunk.toString("latin1", 0, 8))
    ? "; the client seems to use HTTP, but this is a Kafka listener"
    : "";
}
