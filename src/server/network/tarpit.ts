import type { Clock, Timer } from "../../base/clock.ts";

/** How many connections may be released without delay after an idle period. */
export const TARPIT_BURST = 100;
/** The interval between releases once the burst is used up. */
export const TARPIT_INTERVAL_MS = 20;
/**
 * Max connections held. Beyond it they are closed immediately, because each holds a file descriptor
 * even if its client has already left.
 */
export const TARPIT_CAPACITY = 16_384;

/**
 * A connection that is no longer served because it sent invalid data or trickled a request.
 */
export interface TarpitConnection {
  readonly clientHost: string;
  /**
   * Called when the connection is next in line. It should read and discard its input, to notice
   * whether the client has left. Idempotent.
   */
  listenForEnd(): void;
  /** Closes the connection gracefully. */
  drain(): void;
}

/**
 * Closes invalid connections at a limited rate.
 *
 * A misbehaving client reconnects as soon as it is disconnected, and accepting connections is
 * expensive. Delaying the close lets the broker control that rate. Addresses are served
 * round-robin, so a flood from one does not delay the others. A client that leaves on its own does
 * not count against the rate: `max.connection.creation.rate` limits those.
 *
 * Without the delay, 10,000 such clients raise the p99 latency of the others about fivefold. Cheaper
 * connections would not help, because accepting and closing them alone doubles the p99 on two cores.
 *
 * Only an unverified connection, which has not completed a request yet, can be invalid. A slow client that
 * has completed one is disconnected only when memory is tight.
 */
export class Tarpit<T extends TarpitConnection> {
  readonly #clock: Pick<Clock, "nowMs" | "after">;
  /**
   * The held connections by address. Addresses are in round-robin order and connections oldest
   * first. No set is empty.
   */
  readonly #waiting = new Map<string, Set<T>>();
  #count = 0;
  /** The earliest time at which the next connection may be released. */
  #nextMs = -Infinity;
  #timer: Timer | null = null;

  constructor(clock: Pick<Clock, "nowMs" | "after">) {
    this.#clock = clock;
  }

  /** Holds a connection until the rate limit allows draining it, which may be immediately. */
  add(connection: T): void {
    if (this.#count === TARPIT_CAPACITY) {
      connection.drain();
      return;
    }
    this.#count += 1;
    const hostConnections = this.#waiting.get(connection.clientHost) ?? new Set();
    this.#waiting.set(connection.clientHost, hostConnections.add(connection));
    if (this.#timer === null) this.#releaseDue();
  }

  /** Returns the connection from `host` that has been held the longest. */
  oldestOf(host: string): T | undefined {
    return this.#waiting.get(host)?.values().next().value;
  }

  /** Forgets a connection that has closed. Does nothing if it is not held. */
  delete(connection: T): void {
    if (!this.#remove(connection)) return;
    this.#next()?.listenForEnd();
    if (this.#count > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Returns the connection that will be released next. */
  #next(): T | undefined {
    const [host] = this.#waiting.keys();
    return host === undefined ? undefined : this.oldestOf(host);
  }

  /** Removes a connection and returns whether it was held. */
  #remove(connection: T): boolean {
    const hostConnections = this.#waiting.get(connection.clientHost);
    if (hostConnections?.delete(connection) !== true) return false;
    this.#count -= 1;
    if (hostConnections.size === 0) this.#waiting.delete(connection.clientHost);
    return true;
  }

  #releaseDue(): void {
    const nowMs = this.#clock.nowMs();
    this.#timer = null;
    this.#nextMs = Math.max(this.#nextMs, nowMs - (TARPIT_BURST - 1) * TARPIT_INTERVAL_MS);
    for (let connection = this.#next(); connection !== undefined; connection = this.#next()) {
      if (this.#nextMs > nowMs) {
        this.#timer = this.#clock.after(this.#nextMs - nowMs, () => this.#releaseDue());
        connection.listenForEnd();
        return;
      }
      this.#nextMs += TARPIT_INTERVAL_MS;
      this.#remove(connection);
      this.#sendToBack(connection.clientHost);
      connection.drain();
    }
  }

  #sendToBack(host: string): void {
    const hostConnections = this.#waiting.get(host);
    this.#waiting.delete(host);
    if (hostConnections !== undefined) this.#waiting.set(host, hostConnections);
  }
}
