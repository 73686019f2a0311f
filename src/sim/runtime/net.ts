import { assert, must } from "../../base/assert.ts";
import type {
  Connection,
  ConnectionListener,
  Listener,
  ListenOptions,
  Net,
  OnSent,
} from "../../base/net.ts";
import { randomBelow, type Random } from "../../base/random.ts";
import type { SimClock } from "./clock.ts";

/** `write` returns false above this many unsent bytes. */
const HIGH_WATER_BYTES = 64 * 1024;
/** Usual max one-way latency, in milliseconds. */
const LATENCY_MS = 0.5;

type Address = { readonly host: string; readonly port: number };

/** A network error with an operating system error code, such as ECONNREFUSED. */
export class NetError extends Error {
  override readonly name = "NetError";
  readonly code: string;

  constructor(code: string) {
    super(code);
    this.code = code;
  }
}

/** The reset of a connection whose peer died before all bytes that it had written were delivered. */
export class InterruptedWriteError extends NetError {
  constructor() {
    super("ECONNRESET");
  }
}

/**
 * The simulated network between clients and brokers. A connection delivers bytes in order, with
 * random latency and in random chunks. `host` creates the Net of a process; clients use `connect`.
 */
export class SimNet {
  readonly #clock: SimClock;
  readonly #random: Random;
  readonly #splitOneIn: number;
  readonly #listeners = new Map<
    number,
    { host: SimHost; accept: (connection: Connection) => void }
  >();
  #nextPort = 30_000;

  /** One write in `splitOneIn` may be split into random chunks. By default every write may be. */
  constructor(
    dependencies: { readonly clock: SimClock; readonly random: Random },
    { splitOneIn = 1 }: { readonly splitOneIn?: number } = {},
  ) {
    this.#clock = dependencies.clock;
    this.#random = dependencies.random;
    this.#splitOneIn = splitOneIn;
  }

  /** Creates the view of the network for a new process. */
  host(): SimHost {
    return new SimHost({
      bind: (host, port, accept) => this.#bind(host, port, accept),
      unbind: (port) => this.#listeners.delete(port),
    });
  }

  /**
   * Opens a client connection. Rejects with NetError ECONNREFUSED if no process listens on the
   * port.
   */
  connect(port: number): Promise<Connection> {
    return new Promise((resolve, reject) => {
      this.#later(() => {
        const listener = this.#listeners.get(port);
        if (listener === undefined) {
          reject(new NetError("ECONNREFUSED"));
          return;
        }
        this.#nextPort += 1;
        const client = { host: "127.0.0.1", port: this.#nextPort };
        const [near, far] = connectionPair({
          clock: this.#clock,
          random: this.#random,
          client,
          server: { host: "127.0.0.1", port },
          splitOneIn: this.#splitOneIn,
        });
        listener.host.adopt(far);
        listener.accept(far);
        this.#later(() => resolve(near));
      });
    });
  }

  #bind(host: SimHost, wanted: number, accept: (connection: Connection) => void): number {
    this.#nextPort += 1;
    const port = wanted === 0 ? this.#nextPort : wanted;
    if (this.#listeners.has(port)) throw new NetError("EADDRINUSE");
    this.#listeners.set(port, { host, accept });
    return port;
  }

  #later(run: () => void): void {
    this.#clock.schedule("io", latencyMs(this.#random), run);
  }
}

interface Ports {
  bind(host: SimHost, port: number, accept: (connection: Connection) => void): number;
  unbind(port: number): void;
}

/** The Net port of one simulated process. */
export class SimHost implements Net {
  readonly #ports: Ports;
  readonly #bound = new Set<number>();
  readonly #connections = new Set<Endpoint>();
  #isDead = false;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  listen(
    address: ListenOptions,
    onConnection: (connection: Connection) => void,
  ): Promise<Listener> {
    assert(address.tls === undefined, "the simulated network has no TLS");
    return new Promise((resolve) => {
      // A process that is killed at a disk call runs on until the end of that tick.
      if (this.#isDead) return;
      const port = this.#ports.bind(this, address.port, onConnection);
      this.#bound.add(port);
      resolve({
        host: address.host,
        port,
        close: () => {
          // After this process was killed, another one may have bound the port.
          if (!this.#isDead && this.#bound.delete(port)) this.#ports.unbind(port);
          return Promise.resolve();
        },
      });
    });
  }

  adopt(connection: Endpoint): void {
    this.#connections.add(connection);
  }

  /**
   * Simulates the death of the process: frees its ports, and resets its connections after a random
   * prefix of their unsent bytes.
   */
  kill(): void {
    this.#isDead = true;
    for (const port of this.#bound) this.#ports.unbind(port);
    for (const connection of this.#connections) connection.kill();
    this.#connections.clear();
  }
}

interface PairOptions {
  readonly clock: SimClock;
  readonly random: Random;
  readonly client: Address;
  readonly server: Address;
  readonly splitOneIn: number;
}

function connectionPair(options: PairOptions): [Endpoint, Endpoint] {
  const near = new Endpoint(options, options.client, options.server);
  const far = new Endpoint(options, options.server, options.client);
  near.join(far);
  far.join(near);
  return [near, far];
}

/** One end of a connection. */
class Endpoint implements Connection {
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localAddress: string;
  readonly localPort: number;
  readonly peerName = null;
  readonly #clock: SimClock;
  readonly #random: Random;
  readonly #splitOneIn: number;
  #peer: Endpoint | null = null;
  #listener: ConnectionListener | null = null;
  /** Bytes written to this end and not yet delivered to the peer. */
  #unsent: Buffer[] = [];
  #unsentBytes = 0;
  /** Write callbacks, called once `#unsent` no longer refers to the writer's buffers. */
  #sentCallbacks: OnSent[] = [];
  #isAboveHighWater = false;
  #isEnding = false;
  #hasSentEnd = false;
  #hasReceivedEnd = false;
  #isPaused = false;
  #isDelivering = false;
  #closeError: Error | null = null;
  #state: "open" | "closing" | "closed" | "dead" = "open";

  constructor(options: PairOptions, local: Address, remote: Address) {
    this.#clock = options.clock;
    this.#random = options.random;
    this.#splitOneIn = options.splitOneIn;
    this.localAddress = local.host;
    this.localPort = local.port;
    this.remoteAddress = remote.host;
    this.remotePort = remote.port;
  }

  get queuedBytes(): number {
    return this.#unsentBytes;
  }

  join(peer: Endpoint): void {
    this.#peer = peer;
  }

  listen(listener: ConnectionListener): void {
    this.#listener = listener;
    // The peer may have died before the listener was attached.
    if (this.#state === "closed") this.#later(() => listener.onClose(this.#closeError));
    else this.#far.#deliver();
  }

  write(buffers: readonly Uint8Array[], onSent?: OnSent): boolean {
    if (this.#state !== "open" || this.#isEnding) {
      if (onSent !== undefined) this.#later(() => onSent(new NetError("EPIPE")));
      return false;
    }
    for (const buffer of buffers) {
      if (buffer.length === 0) continue;
      // Deliberately not a copy, to expose a writer that reuses its buffer before it is sent.
      this.#unsent.push(Buffer.from(buffer.buffer, buffer.byteOffset, buffer.length));
      this.#unsentBytes += buffer.length;
    }
    if (onSent !== undefined) this.#sentCallbacks.push(onSent);
    this.#deliver();
    if (this.#unsentBytes > HIGH_WATER_BYTES) this.#isAboveHighWater = true;
    return !this.#isAboveHighWater;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#far.#deliver();
  }

  end(): void {
    if (this.#state !== "open") return;
    this.#isEnding = true;
    this.#deliver();
  }

  destroy(): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    this.#dropSomeUnsent();
    this.#later(() => this.#close(null));
    this.#far.#reset();
  }

  /**
   * Simulates the death of the owning process. Its listener gets no more events, and the peer sees
   * a reset.
   */
  kill(): void {
    if (this.#state === "closed" || this.#state === "dead") return;
    this.#state = "dead";
    this.#sentCallbacks = [];
    const wasWriting = this.#unsentBytes > 0;
    this.#dropSomeUnsent();
    this.#far.#reset(wasWriting ? new InterruptedWriteError() : undefined);
  }

  get #far(): Endpoint {
    return must(this.#peer, "the endpoint must have a peer");
  }

  /**
   * Keeps a random prefix of the unsent bytes, as if the kernel had already accepted it, and drops
   * the rest.
   */
  #dropSomeUnsent(): void {
    const bytes = Buffer.concat(this.#unsent);
    const kept = bytes.subarray(0, randomBelow(this.#random, bytes.length + 1));
    this.#unsent = kept.length === 0 ? [] : [kept];
    this.#unsentBytes = kept.length;
    this.#later(() => this.#notifySent(new NetError("ECONNRESET")));
  }

  /** Calls the pending write callbacks, after which the writer may reuse its buffers. */
  #notifySent(error: Error | null): void {
    for (const onSent of this.#sentCallbacks.splice(0)) onSent(error);
  }

  /** Closes this end with ECONNRESET after a delay, because the peer went away without a FIN. */
  #reset(error = new NetError("ECONNRESET")): void {
    // Bytes that the peer sent earlier may arrive before the reset.
    this.#far.#deliver();
    this.#clock.schedule("io", LATENCY_MS + 4 * latencyMs(this.#random), () => {
      if (this.#state === "dead") return;
      this.#close(error);
    });
  }

  /** Schedules delivery of the next chunk, unless one is already in flight. */
  #deliver(): void {
    if (this.#isDelivering || !this.#mayDeliver()) return;
    this.#isDelivering = true;
    this.#later(() => {
      this.#isDelivering = false;
      if (!this.#mayDeliver()) return;
      if (this.#unsentBytes > 0) this.#handOver();
      else this.#handOverEnd();
      this.#deliver();
    });
  }

  #mayDeliver(): boolean {
    const peer = this.#far;
    const hasSomething = this.#unsentBytes > 0 || (this.#isEnding && !this.#hasSentEnd);
    return hasSomething && peer.#state === "open" && peer.#listener !== null && !peer.#isPaused;
  }

  #handOver(): void {
    const bytes = Buffer.concat(this.#unsent);
    const size = this.#chunkBytes(bytes.length);
    const rest = bytes.subarray(size);
    this.#unsent = rest.length === 0 ? [] : [rest];
    this.#unsentBytes = rest.length;
    this.#notifySent(null);
    this.#far.#listener?.onData(bytes.subarray(0, size));
    if (this.#unsentBytes === 0 && this.#isAboveHighWater) {
      this.#isAboveHighWater = false;
      this.#later(() => {
        if (this.#state === "open") this.#listener?.onDrain();
      });
    }
  }

  #chunkBytes(length: number): number {
    const random = this.#random;
    if (this.#splitOneIn > 1 && randomBelow(random, this.#splitOneIn) > 0) return length;
    // Sometimes deliver only a few bytes, to split frames at unusual positions.
    const maxBytes = randomBelow(random, 4) === 0 ? Math.min(length, 40) : length;
    return randomBelow(random, 3) === 0 ? 1 + randomBelow(random, maxBytes) : maxBytes;
  }

  #handOverEnd(): void {
    this.#hasSentEnd = true;
    this.#far.#hasReceivedEnd = true;
    this.#far.#listener?.onEnd();
    for (const one of [this, this.#far]) {
      if (one.#hasSentEnd && one.#hasReceivedEnd) {
        one.#later(() => one.#close(null));
        one.#far.#later(() => one.#far.#close(null));
      }
    }
  }

  #close(error: Error | null): void {
    if (this.#state === "closed" || this.#state === "dead") return;
    this.#state = "closed";
    this.#closeError = error;
    this.#unsent = [];
    this.#unsentBytes = 0;
    this.#notifySent(error ?? new NetError("ECONNRESET"));
    this.#listener?.onClose(error);
  }

  #later(run: () => void): void {
    this.#clock.schedule("io", latencyMs(this.#random), run);
  }
}

/** Draws a one-way latency. One in 50 may take ten times as long as usual. */
function latencyMs(random: Random): number {
  const fraction = (random.uint32() + 1) / 2 ** 32;
  return randomBelow(random, 50) === 0 ? 10 * LATENCY_MS * fraction : LATENCY_MS * fraction;
}
