import dns, { type LookupAddress, type LookupOptions } from "node:dns";
import { type Clock, schedulePeerTimeout, SystemClock } from "./clock.ts";

/** How long a caller waits for a lookup before it gets the recent addresses of the host. */
export const FRESH_WAIT_MS = 100;
/** How long addresses are recent. Kafka's JVM caches them as long. */
export const RECENT_MS = 30_000;
/** How long a caller waits before it gets older addresses, from which the host may have moved. Less than an attempt. */
export const STALE_WAIT_MS = 2_000;
/** How long a caller waits if the host has no previous addresses. The lookup itself cannot be cancelled. */
export const LOOKUP_TIMEOUT_MS = 30_000;
/** How old the latest lookup of a host must be, for each one in flight, before another starts beside it. */
export const LOOKUP_RETRY_MS = 6_000;
/** Max lookups of one host in flight. Each occupies a thread of libuv's pool. */
export const MAX_LOOKUPS_PER_HOST = 3;
/** Max hosts whose addresses are remembered. The names come from other nodes. */
export const MAX_HOSTS = 1_024;

type Result = [
  error: NodeJS.ErrnoException | null,
  addresses: string | LookupAddress[],
  family?: number,
];
type Callback = (...result: Result) => void;

/** The signature of `dns.lookup`, and of the `lookup` option of `net.connect` and `http.get`. */
export type Lookup = (host: string, options: LookupOptions, callback: Callback) => void;

/**
 * Wraps `lookup` so that a lookup may outlast the connection attempt that has started it. While the first
 * name server is down, each lookup takes five seconds, which is longer than most attempts.
 *
 * Callers share a lookup in flight, and get the previous result if that lookup is slow. Nothing is served
 * from memory without a lookup, so a host that has moved is found as soon as the resolver responds.
 */
export function sharedLookup(clock: Clock, lookup: Lookup): Lookup {
  /** In the order of their last use. */
  const hosts = new Map<string, HostLookups>();
  return (host, options, callback) => {
    const key = JSON.stringify([host, options]);
    const lookups =
      hosts.get(key) ?? new HostLookups(clock, host, (done) => lookup(host, options, done));
    hosts.delete(key);
    hosts.set(key, lookups);
    const [oldest = key] = hosts.keys();
    if (hosts.size > MAX_HOSTS) hosts.delete(oldest);
    lookups.request(callback);
  };
}

/** The system's resolver behind `sharedLookup`. One serves the whole process, as the thread pool does. */
export const lookUpHost = sharedLookup(new SystemClock(), (host, options, callback) =>
  dns.lookup(host, options, callback),
);

/** The lookups of one host, and the callers that wait for them. */
class HostLookups {
  readonly #clock: Clock;
  readonly #host: string;
  readonly #lookUp: (done: Callback) => void;
  readonly #waiting = new Set<Callback>();
  /** The number of lookups in flight, including those that a later one has overtaken. */
  #inFlightCount = 0;
  /** The lookups in flight that no later one has overtaken, oldest first. */
  readonly #awaited: { readonly startMs: number }[] = [];
  /** The result of the latest lookup that has ended, unless that one has failed. */
  #previous: Result | null = null;
  #previousEndMs = 0;

  constructor(clock: Clock, host: string, lookUp: (done: Callback) => void) {
    this.#clock = clock;
    this.#host = host;
    this.#lookUp = lookUp;
  }

  request(callback: Callback): void {
    if (this.#isLookupDue()) this.#start();
    const previous = this.#previous;
    const timer = schedulePeerTimeout(this.#clock, this.#waitMs(), () =>
      finish(...(previous ?? this.#timedOut())),
    );
    const finish: Callback = (...result) => {
      timer.cancel();
      this.#waiting.delete(finish);
      callback(...result);
    };
    this.#waiting.add(finish);
  }

  #waitMs(): number {
    if (this.#previous === null) return LOOKUP_TIMEOUT_MS;
    return this.#clock.nowMs() - this.#previousEndMs < RECENT_MS ? FRESH_WAIT_MS : STALE_WAIT_MS;
  }

  #isLookupDue(): boolean {
    if (this.#inFlightCount >= MAX_LOOKUPS_PER_HOST) return false;
    const ageMs = this.#clock.nowMs() - (this.#awaited.at(-1)?.startMs ?? -Infinity);
    return ageMs >= this.#awaited.length * LOOKUP_RETRY_MS;
  }

  #start(): void {
    const lookup = { startMs: this.#clock.nowMs() };
    this.#lookUp((...result) => {
      this.#inFlightCount -= 1;
      if (!this.#awaited.includes(lookup)) return;
      this.#awaited.splice(0, this.#awaited.indexOf(lookup) + 1);
      this.#previous = result[0] === null ? result : null;
      this.#previousEndMs = this.#clock.nowMs();
      for (const finish of Array.from(this.#waiting)) finish(...result);
    });
    this.#inFlightCount += 1;
    this.#awaited.push(lookup);
  }

  #timedOut(): Result {
    const error = new Error(`the lookup of ${this.#host} took more than ${LOOKUP_TIMEOUT_MS} ms`);
    return [Object.assign(error, { code: "ETIMEOUT" }), []];
  }
}
