import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { Address } from "../../base/address.ts";
import { type Clock, SystemClock, type Timer } from "../../base/clock.ts";
import { ignore } from "../../base/ignore.ts";

/** The bytes that one direction of a connection holds before it stops reading, like a TCP window. */
const MAX_HELD_BYTES = 4 * 1024 * 1024;

/** A fault on one direction of a connection. */
export interface TcpFault {
  readonly isBlocked: boolean;
  readonly latencyMs: number;
}

/** The destination of one relayed connection, and its faults. */
export interface Route {
  /** The connection goes to the first that accepts it, and is reset if none does. */
  readonly upstreams: readonly Address[];
  /** Called with the relay's connection to an upstream on this machine. No other has its local port. */
  readonly onConnect?: (upstream: Socket) => void;
  readonly requestFault?: () => TcpFault | undefined;
  readonly responseFault?: () => TcpFault | undefined;
}

/** A unit that travels in one direction of a connection: bytes, and last a FIN or a reset. */
export type Segment = Buffer | "end" | "reset";

/** One direction of a relayed connection. */
export interface Stream {
  /** Hands the source's segments to `receive` from now on. Only those that it pushes are delivered. */
  intercept(receive: (segment: Segment) => void): void;
  push(segment: Segment): void;
  /** Drops the segments that are held. */
  discard(): void;
}

/** A relayed connection, for a route that reads or changes its bytes. */
export interface RelayedConnection {
  readonly requests: Stream;
  readonly responses: Stream;
  /** Resolves when both of its sockets are closed. */
  readonly closed: Promise<void>;
  /** Dials and delivers as far as the current faults allow. */
  advance(): void;
  /** Closes the connection to the upstream. The requests that are held go to a new one. */
  redial(): void;
  /** Resets the client's connection at once, and delivers nothing that is held. */
  reset(): void;
}

/**
 * Forwards TCP connections byte for byte, with backpressure, half-closes and resets.
 *
 * As on a real network, a blocked direction is silent: its bytes and its disconnect are held, and arrive when it
 * heals. No connection reaches the upstream while either direction is blocked.
 */
export class TcpRelay {
  readonly #clock: Clock;
  readonly #servers: Server[] = [];
  readonly #connections = new Set<Connection>();

  constructor(clock: Clock = new SystemClock()) {
    this.#clock = clock;
  }

  /**
   * Listens, and resolves with the port. `routeOf` may watch the client's first bytes, which are forwarded
   * afterwards. It resolves with null to drop the connection, and must not reject.
   */
  async listen(
    { host, port }: Address,
    routeOf: (client: Socket, connection: RelayedConnection) => Promise<Route | null>,
  ): Promise<number> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) =>
      this.accept(client, (connection) => routeOf(client, connection)),
    );
    await once(server.listen(port, host), "listening");
    // A failed accept affects only that connection, which its client opens again.
    this.#servers.push(server.on("error", ignore));
    // A server that listens on a TCP port has an AddressInfo.
    return (server.address() as AddressInfo).port;
  }

  /** Forwards a connection that was accepted elsewhere, such as a channel of a tunnel. */
  accept(client: Duplex, routeOf: (connection: RelayedConnection) => Promise<Route | null>): void {
    const connection = new Connection(this.#clock, client);
    this.#connections.add(connection);
    void connection.closed.then(() => this.#connections.delete(connection));
    void routeOf(connection).then((route) => connection.follow(route));
  }

  /** Call it when the faults of a route have changed. They are in force on return. */
  onFaultsChanged(): void {
    for (const connection of this.#connections) connection.advance();
  }

  /** Closes all connections, and goes on listening. */
  disconnect(): void {
    for (const connection of this.#connections) connection.destroy();
  }

  /** Closes all listeners and their connections. */
  async close(): Promise<void> {
    const closed = this.#servers.splice(0).map((server) => once(server.close(), "close"));
    this.disconnect();
    await Promise.all(closed);
  }
}

/** A client's connection, and the relay's own to the upstream. */
class Connection implements RelayedConnection {
  readonly requests: Direction;
  readonly responses: Direction;
  readonly closed: Promise<void>;
  readonly #client: Duplex;
  #onClosed: () => void = ignore;
  #route: Route | null = null;
  /** Null until the relay dials. */
  #upstream: Socket | null = null;

  constructor(clock: Clock, client: Duplex) {
    this.#client = client;
    this.closed = new Promise((resolve) => (this.#onClosed = resolve));
    this.requests = new Direction(clock, () => this.#route?.requestFault?.());
    this.responses = new Direction(clock, () => this.#route?.responseFault?.());
    this.requests.readFrom(client);
    this.responses.writeTo(client);
    client.on("end", () => this.advance()).on("close", () => this.#destroyIfOver());
  }

  follow(route: Route | null): void {
    this.#route = route;
    if (route === null) this.destroy();
    else this.advance();
  }

  advance(): void {
    const route = this.#route;
    if (route !== null && this.#upstream === null && !this.#client.destroyed) {
      const faults = [route.requestFault?.(), route.responseFault?.()];
      if (!faults.some((fault) => fault?.isBlocked === true)) void this.#dial(route);
      // A connection that the client gave up before it was established never reaches the upstream.
      else if (this.#client.readableEnded) this.destroy();
    }
    this.requests.deliver();
    this.responses.deliver();
  }

  redial(): void {
    this.requests.writeTo(null);
    this.#upstream?.destroy();
    this.#upstream = null;
    this.advance();
  }

  reset(): void {
    reset(this.#client);
    this.destroy();
  }

  destroy(): void {
    this.requests.discard();
    this.responses.discard();
    this.#client.destroy();
    this.#upstream?.destroy();
    this.#onClosed();
  }

  async #dial({ upstreams, onConnect }: Route): Promise<void> {
    for (const { host, port } of upstreams) {
      // Without an explicit bind, the system may use one port for connections to different addresses.
      const upstream = connect({
        host,
        port,
        ...(onConnect && { localAddress: host }),
        allowHalfOpen: true,
        noDelay: true,
      });
      this.#upstream = upstream;
      const isConnected = await new Promise((resolve) => {
        upstream.on("error", ignore);
        upstream.once("connect", () => resolve(true)).once("close", () => resolve(false));
      });
      if (this.#client.destroyed) break;
      if (isConnected !== true) continue;
      upstream.on("close", () => this.#destroyIfOver());
      onConnect?.(upstream);
      this.responses.readFrom(upstream);
      this.requests.writeTo(upstream);
      return;
    }
    this.reset();
  }

  #destroyIfOver(): void {
    const isUpstreamOpen = this.#upstream?.destroyed === false && !this.#upstream.connecting;
    if (this.#client.destroyed && !isUpstreamOpen) this.destroy();
  }
}

/** One direction of a connection. It delivers the source's bytes, and then its FIN or reset, in order. */
class Direction implements Stream {
  readonly #clock: Clock;
  readonly #fault: () => TcpFault | undefined;
  readonly #held: { readonly item: Segment; readonly receivedMs: number }[] = [];
  #heldBytes = 0;
  #source: Duplex | null = null;
  #destination: Duplex | null = null;
  #receive = (segment: Segment): void => this.push(segment);
  #timer: Timer | undefined;

  constructor(clock: Clock, fault: () => TcpFault | undefined) {
    this.#clock = clock;
    this.#fault = fault;
  }

  readFrom(source: Duplex): void {
    this.#source = source;
    source.on("data", (chunk: Buffer) => this.#receive(chunk));
    source.on("end", () => this.#receive("end")).on("error", () => this.#receive("reset"));
  }

  /** Begins to deliver or, with null, stops. */
  writeTo(destination: Duplex | null): void {
    this.#destination = destination;
    destination?.on("drain", () => this.deliver()).on("close", () => this.deliver());
    this.deliver();
  }

  intercept(receive: (segment: Segment) => void): void {
    this.#receive = receive;
  }

  deliver(): void {
    const destination = this.#destination;
    if (destination?.destroyed === true) this.discard();
    this.#timer?.cancel();
    const { isBlocked = false, latencyMs = 0 } = this.#fault() ?? {};
    if (destination !== null && !isBlocked) this.#deliverDue(destination, latencyMs);
    this.#applyBackpressure();
  }

  discard(): void {
    this.#timer?.cancel();
    this.#held.length = 0;
    this.#heldBytes = 0;
  }

  push(item: Segment): void {
    this.#held.push({ item, receivedMs: this.#clock.nowMs() });
    if (typeof item !== "string") this.#heldBytes += item.length;
    this.deliver();
  }

  #applyBackpressure(): void {
    if (this.#heldBytes > MAX_HELD_BYTES || this.#destination?.writableNeedDrain === true)
      this.#source?.pause();
    else this.#source?.resume();
  }

  #deliverDue(destination: Duplex, latencyMs: number): void {
    for (let next = this.#held[0]; next !== undefined; next = this.#held[0]) {
      const { item, receivedMs } = next;
      const waitMs = receivedMs + latencyMs - this.#clock.nowMs();
      if (waitMs > 0) {
        this.#timer = this.#clock.after(waitMs, () => this.deliver());
        return;
      }
      this.#held.shift();
      if (item === "end") destination.end();
      else if (item === "reset") reset(destination);
      else {
        this.#heldBytes -= item.length;
        destination.write(item);
      }
    }
  }
}

/** Aborts a connection. Node cannot reset a socket that is sending its FIN. */
export function reset(connection: Duplex): void {
  if (connection instanceof Socket && connection.writable) connection.resetAndDestroy();
  else connection.destroy();
}
