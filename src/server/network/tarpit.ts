import type { Clock, Timer } from "../../base/clock.ts";

/** So many are let go without a wait, after a quiet time. */
export const TARPIT_BURST = 100;
/** From then on one is let go each time so long has passed. */
export const TARPIT_PACE_MS = 20;
/** Beyond so many nobody is kept: they hold descriptors, also where the peer has gone unheard. */
export const TARPIT_CAPACITY = 16_384;

/** A connection that has sent what is not Kafka's protocol, or a trickle, and is not served any more. */
export interface Offender {
  readonly clientHost: string;
  /** Its turn is next: what it sends is read and dropped, so that it is heard if the peer has gone. Idempotent. */
  listenForEnd(): void;
  /** Tells the peer that it is over. */
  drain(): void;
}

/**
 * Where connections that do not speak Kafka's protocol wait for their end (docs/decisions/0015). Who is thrown out comes
 * back, and a new connection is costly: so the node, and not the peers, decides how often that happens.
 * Addresses take turns, and one that floods does not keep another waiting. Who has gone meanwhile uses up no turn.
 */
export class Tarpit<T extends Offender> {
  readonly #clock: Pick<Clock, "nowMs" | "after">;
  /** By address, whose turn is next first; oldest first. No set is empty. */
  readonly #waiting = new Map<string, Set<T>>();
  #count = 0;
  /** When the next may go. */
  #nextMs = -Infinity;
  #timer: Timer | null = null;

  constructor(clock: Pick<Clock, "nowMs" | "after">) {
    this.#clock = clock;
  }

  /** It is drained in its turn, which may be now. */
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

  /** The one of that address that has waited the longest. */
  oldestOf(host: string): T | undefined {
    return this.#waiting.get(host)?.values().next().value;
  }

  /** It has ended otherwise, or never was here. */
  delete(offender: T): void {
    if (!this.#remove(offender)) return;
    this.#next()?.listenForEnd();
    if (this.#count > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Whose turn is next. */
  #next(): T | undefined {
    const [host] = this.#waiting.keys();
    return host === undefined ? undefined : this.oldestOf(host);
  }

  /** Whether it was here. */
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
