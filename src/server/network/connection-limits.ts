/** The connection limits of one listener. The broker-wide limits apply in addition. */
export interface ListenerLimits {
  readonly maxConnections: number;
  /** Max new connections per second. */
  readonly maxCreationRate: number;
}

/** The broker-wide limits on the number of connections and their creation rate. */
export interface ConnectionLimits extends ListenerLimits {
  readonly maxConnectionsPerIp: number;
  /** Per-address overrides of `maxConnectionsPerIp`. */
  readonly maxConnectionsPerIpOverrides: ReadonlyMap<string, number>;
  /** Returns a listener's own limits. A limit that is not configured is Infinity. */
  forListener(listenerName: string): ListenerLimits;
}

/**
 * The limit that rejects a new connection: the broker's or listener's maximum (`full`), the per-IP
 * maximum (`too-many`) or the creation rate (`too-fast`).
 */
export interface ConnectionRejection {
  readonly kind: "full" | "too-many" | "too-fast";
  readonly reason: string;
}

/**
 * The burst allowance of the creation rate limit: one second's worth of connections may arrive at
 * once.
 */
const BURST_MS = 1_000;
/**
 * The max time that the creation rate limit delays a connection. One that would wait longer is
 * rejected.
 */
export const MAX_THROTTLE_MS = 5_000;

/**
 * Counts connections by listener and address, and enforces their limits, like Kafka's
 * ConnectionQuotas.
 */
export class ConnectionQuotas {
  readonly #clock: { nowMs(): number };
  readonly #limits: ConnectionLimits;
  #count = 0;
  readonly #countByHost = new Map<string, number>();
  readonly #countByListener = new Map<string, number>();
  /** When the next connection would be due if connections arrived at exactly the max rate. */
  #nextMs = -Infinity;
  readonly #nextMsByListener = new Map<string, number>();

  constructor(clock: { nowMs(): number }, limits: ConnectionLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  countOf(listenerName: string): number {
    return this.#countByListener.get(listenerName) ?? 0;
  }

  /** Returns the limit that a new connection would violate, or null if it can be accepted. */
  rejection(host: string, listenerName: string): ConnectionRejection | null {
    const { maxConnections, maxConnectionsPerIp, maxConnectionsPerIpOverrides } = this.#limits;
    const perIp = maxConnectionsPerIpOverrides.get(host) ?? maxConnectionsPerIp;
    if ((this.#countByHost.get(host) ?? 0) >= perIp) {
      const reason = `the limit of ${perIp} connections from this address has been reached (max.connections.per.ip)`;
      return { kind: "too-many", reason };
    }
    const own = this.#limits.forListener(listenerName).maxConnections;
    if (this.countOf(listenerName) >= own) {
      const reason = `the listener's limit of ${own} connections has been reached (listener.name.<name>.max.connections)`;
      return { kind: "full", reason };
    }
    if (this.#count >= maxConnections) {
      return {
        kind: "full",
        reason: `the limit of ${maxConnections} connections has been reached (max.connections)`,
      };
    }
    return this.#throttleMs(listenerName) > MAX_THROTTLE_MS
      ? {
          kind: "too-fast",
          reason: "connections are being created too fast (max.connection.creation.rate)",
        }
      : null;
  }

  /**
   * Registers an accepted connection. Returns how many milliseconds it must be delayed to respect
   * the creation rate.
   */
  add(host: string, listenerName: string): number {
    const throttleMs = this.#throttleMs(listenerName);
    this.#count += 1;
    this.#countByHost.set(host, (this.#countByHost.get(host) ?? 0) + 1);
    this.#countByListener.set(listenerName, this.countOf(listenerName) + 1);
    const nowMs = this.#clock.nowMs();
    this.#nextMs = Math.max(this.#nextMs, nowMs) + intervalMs(this.#limits.maxCreationRate);
    const { maxCreationRate } = this.#limits.forListener(listenerName);
    const nextMs = Math.max(this.#nextMsByListener.get(listenerName) ?? -Infinity, nowMs);
    this.#nextMsByListener.set(listenerName, nextMs + intervalMs(maxCreationRate));
    return throttleMs;
  }

  remove(host: string, listenerName: string): void {
    this.#count -= 1;
    const hostCount = (this.#countByHost.get(host) ?? 1) - 1;
    if (hostCount === 0) this.#countByHost.delete(host);
    else this.#countByHost.set(host, hostCount);
    this.#countByListener.set(listenerName, this.countOf(listenerName) - 1);
  }

  #throttleMs(listenerName: string): number {
    const nextMs = Math.max(this.#nextMs, this.#nextMsByListener.get(listenerName) ?? -Infinity);
    return Math.max(0, nextMs - BURST_MS - this.#clock.nowMs());
  }
}

/** Returns the interval in milliseconds between connections at the given rate. */
function intervalMs(ratePerSecond: number): number {
  return 1000 / Math.max(1, ratePerSecond);
}
