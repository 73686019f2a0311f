import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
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
  /** Addresses on this machine. The connection goes to the first that accepts it, and is reset if none does. */
  readonly upstreams: readonly Address[];
  /** Called with the relay's connection to the upstream. No other has its local port. */
  readonly onConnect?: (upstream: Socket) => void;
  readonly requestFault?: () => TcpFault | undefined;
  readonly responseFault?: () => TcpFault | undefined;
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
    routeOf: (client: Socket) => Promise<Route | null>,
  ): Promise<number> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
      const connection = new Connection(this.#clock, client, () =>
        this.#connections.delete(connection),
      );
      this.#connections.add(connection);
      void routeOf(client).then((route) => connection.follow(route));
    });
    await once(server.listen(port, host), "listening");
    // A failed accept affects only that connection, which its client opens again.
    this.#servers.push(server.on("error", ignore));
    // A server that listens on a TCP port has an AddressInfo.
    return (server.address() as AddressInfo).port;
  }

  /** Call it when the faults of a route have changed. They are in force on return. */
  onFaultsChanged(): void {
    for (const connection of this.#connections) connection.advance();
  }

  /** Closes all listeners and their connections. */
  async close(): Promise<void> {
    const closed = this.#servers.splice(0).map((server) => once(server.close(), "close"));
    for (const connection of this.#connections) connection.destroy();
    await Promise.all(closed);
  }
}

/** A client's connection, and the relay's own to the upstream. */
class Connection {
  readonly #clock: Clock;
  readonly #client: Socket;
  readonly #onClosed: () => void;
  readonly #requests: Direction;
  #responses: Direction | null = null;
  #route: Route | null = null;
  /** Null until the relay dials. */
  #upstream: Socket | null = null;

  constructor(clock: Clock, client: Socket, onClosed: () => void) {
    this.#clock = clock;
    this.#client = client;
    this.#onClosed = onClosed;
    this.#requests = new Direction(clock, client, () => this.#route?.requestFault?.());
    client.on("end", () => this.advance()).on("close", () => this.#destroyIfOver());
  }

  follow(route: Route | null): void {
    this.#route = route;
    if (route === null) this.destroy();
    else this.advance();
  }

  /** Dials and delivers as far as the current faults allow. */
  advance(): void {
    const route = this.#route;
    if (route !== null && this.#upstream === null && !this.#client.destroyed) {
      const faults = [route.requestFault?.(), route.responseFault?.()];
      if (!faults.some((fault) => fault?.isBlocked === true)) void this.#dial(route);
      // A connection that the client gave up before it was established never reaches the upstream.
      else if (this.#client.readableEnded) this.destroy();
    }
    this.#requests.deliver();
    this.#responses?.deliver();
  }

  destroy(): void {
    this.#requests.discard();
    this.#responses?.discard();
    this.#client.destroy();
    this.#upstream?.destroy();
    this.#onClosed();
  }

  async #dial({ upstreams, onConnect, responseFault }: Route): Promise<void> {
    for (const { host, port } of upstreams) {
      // Without an explicit bind, the system may use one port for connections to different addresses.
      const upstream = connect({
        host,
        port,
        localAddress: host,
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
      onConnect?.(upstream.on("close", () => this.#destroyIfOver()));
      this.#responses = new Direction(this.#clock, upstream, () => responseFault?.());
      this.#responses.open(this.#client);
      this.#requests.open(upstream);
      return;
    }
    reset(this.#client);
    this.destroy();
  }

  #destroyIfOver(): void {
    const isUpstreamOpen = this.#responses !== null && this.#upstream?.destroyed === false;
    if (this.#client.destroyed && !isUpstreamOpen) this.destroy();
  }
}

/** One direction of a connection. It delivers the source's bytes, and then its FIN or reset, in order. */
class Direction {
  readonly #clock: Clock;
  readonly #source: Socket;
  readonly #fault: () => TcpFault | undefined;
  readonly #held: { readonly item: Buffer | "end" | "reset"; readonly receivedMs: number }[] = [];
  #heldBytes = 0;
  #destination: Socket | null = null;
  #timer: Timer | undefined;

  constructor(clock: Clock, source: Socket, fault: () => TcpFault | undefined) {
    this.#clock = clock;
    this.#source = source;
    this.#fault = fault;
    source.on("data", (chunk: Buffer) => this.#push(chunk));
    source.on("end", () => this.#push("end")).on("error", () => this.#push("reset"));
  }

  /** Begins to deliver. */
  open(destination: Socket): void {
    this.#destination = destination;
    destination.on("drain", () => this.deliver()).on("close", () => this.deliver());
    this.deliver();
  }

  deliver(): void {
    const destination = this.#destination;
    if (destination?.destroyed === true) this.discard();
    this.#timer?.cancel();
    const { isBlocked = false, latencyMs = 0 } = this.#fault() ?? {};
    if (destination !== null && !isBlocked) this.#deliverDue(destination, latencyMs);
    if (this.#heldBytes > MAX_HELD_BYTES || destination?.writableNeedDrain === true)
      this.#source.pause();
    else this.#source.resume();
  }

  discard(): void {
    this.#timer?.cancel();
    this.#held.length = 0;
    this.#heldBytes = 0;
  }

  #push(item: Buffer | "end" | "reset"): void {
    this.#held.push({ item, receivedMs: this.#clock.nowMs() });
    if (typeof item !== "string") this.#heldBytes += item.length;
    this.deliver();
  }

  #deliverDue(destination: Socket, latencyMs: number): void {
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

/** Node cannot reset a socket that is sending its FIN. */
function reset(socket: Socket): void {
  if (socket.writable) socket.resetAndDestroy();
  else socket.destroy();
}
