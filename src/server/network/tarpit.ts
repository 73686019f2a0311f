import type { Clock, Timer } from "../../base/clock.ts";

/** How many connections may be released without delay after an idle period. */
export const TARPIT_BURST = 100;
/** The interval between releases once the burst is used up. */
export const TARPIT_PACE_MS = 20;
/**
 * Max connections held. Beyond it they are closed immediately, because each holds a file descriptor
 * even if its client has already left.
 */
export const TARPIT_CAPACITY = 16_384;

/**
 * A connection that is no longer served because it sent invalid data or trickled its first request.
 */
export interface Offender {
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
 * Closes invalid connections at a limited rate (decision 0015).
 *
 * A misbehaving client reconnects as soon as it is disconnected, and accepting connections is
 * expensive. Delaying the close lets the broker control that rate. Addresses are served
 * round-robin, so a flood from one does not delay the others. A client that leaves on its own does
 * not count against the rate.
 */
export class Tarpit<T extends Offender> {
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
  add(offender: T): void {
    if (this.#count === TARPIT_CAPACITY) {
      offender.drain();
      return;
    }
    this.#count += 1;
    const ofHost = this.#waiting.get(offender.clientHost) ?? new Set();
    this.#waiting.set(offender.clientHost, ofHost.add(offender));
    if (this.#timer === null) this.#letGo();
  }

  /** Returns the connection from `host` that has been held the longest. */
  oldestOf(host: string): T | undefined {
    return this.#waiting.get(host)?.values().next().value;
  }

  /** Forgets a connection that has closed. Does nothing if it is not held. */
  delete(offender: T): void {
    if (!this.#remove(offender)) return;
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
  #remove(offender: T): boolean {
    const ofHost = this.#waiting.get(offender.clientHost);
    if (ofHost?.delete(offender) !== true) return false;
    this.#count -= 1;
    if (ofHost.size === 0) this.#waiting.delete(offender.clientHost);
    return true;
  }

  #letGo(): void {
    const nowMs = this.#clock.nowMs();
    this.#timer = null;
    this.#nextMs = Math.max(this.#nextMs, nowMs - (TARPIT_BURST - 1) * TARPIT_PACE_MS);
    for (let offender = this.#next(); offender !== undefined; offender = this.#next()) {
      if (this.#nextMs > nowMs) {
        this.#timer = this.#clock.after(this.#nextMs - nowMs, () => this.#letGo());
        offender.listenForEnd();
        return;
      }
      this.#nextMs += TARPIT_PACE_MS;
      this.#remove(offender);
      this.#sendToBack(offender.clientHost);
      offender.drain();
    }
  }

  #sendToBack(host: string): void {
    const ofHost = this.#waiting.get(host);
    this.#waiting.delete(host);
    if (ofHost !== undefined) this.#waiting.set(host, ofHost);
  }
}
