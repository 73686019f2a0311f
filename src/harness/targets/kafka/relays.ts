import { once } from "node:events";
import { type AddressInfo, createServer, type Server, Socket } from "node:net";
import type { Address } from "../../../base/address.ts";
import { type Clock, SystemClock, type Timer } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import type { LinkFault } from "../../control/api/types.ts";

const LOOPBACK = "127.0.0.1";
/** The position of the client id's length in a request: after the size, API key, version and correlation id. */
const CLIENT_ID_POSITION = 12;
/** The bytes that one direction of a connection holds before it stops reading, like a TCP window. */
const MAX_HELD_BYTES = 4 * 1024 * 1024;

/**
 * The client ids with which a node connects to another. The channels to the active controller use the bare node
 * id. Replica fetchers and the sender of transaction markers use `broker-2-…`. Raft and the other channels use
 * `…-client-2`.
 */
const NODE_CLIENT_ID = /^(\d+)$|^broker-(\d+)-|-client-(\d+)$/;

export interface RelaysOptions {
  readonly clock?: Clock;
  /** Called for each connection. `from` is null if the client id names no node; no fault applies then. */
  readonly onConnection?: (connection: {
    readonly clientId: string;
    readonly from: number | null;
    readonly to: number;
  }) => void;
}

/**
 * The TCP relays through which Apache Kafka nodes reach each other, and which apply the faults of links.
 *
 * As on a real network, a blocked link is silent: bytes and disconnects are held, and arrive when it heals. No new
 * connection reaches a node while either direction is blocked. All nodes connect from the loopback address, so a
 * relay identifies the sender by the client id of a connection's first request.
 */
export class Relays {
  readonly #clock: Clock;
  readonly #onConnection: RelaysOptions["onConnection"];
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  readonly #connections = new Set<RelayedConnection>();
  #links: readonly LinkFault[] = [];

  constructor({ clock = new SystemClock(), onConnection }: RelaysOptions = {}) {
    this.#clock = clock;
    this.#onConnection = onConnection;
  }

  /** Opens a relay to a plaintext listener of a node, and returns the address for the node to advertise. */
  async open(nodeId: number, listener: Address): Promise<Address> {
    const server = createServer({ noDelay: true }, (socket) =>
      this.#accept(socket, nodeId, listener),
    );
    this.#servers.push(server);
    await once(server.listen(0, LOOPBACK), "listening");
    // A failed accept affects only that connection, which the node opens again.
    server.on("error", ignore);
    // A server that listens on a TCP port has an AddressInfo.
    return { host: LOOPBACK, port: (server.address() as AddressInfo).port };
  }

  /** Replaces all faults. They are in force on return, also for open connections. */
  setLinkFaults(links: readonly LinkFault[]): void {
    this.#links = links;
    for (const connection of this.#connections) connection.advance();
  }

  /** Closes all relays and their connections. */
  async close(): Promise<void> {
    const closed = this.#servers.splice(0).map((server) => once(server.close(), "close"));
    for (const connection of this.#connections) connection.destroy();
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all(closed);
  }

  #accept(socket: Socket, to: number, listener: Address): void {
    this.#sockets.add(socket);
    socket.on("error", ignore).on("close", () => this.#sockets.delete(socket));
    let received = Buffer.alloc(0);
    const onData = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk]);
      const clientId = clientIdIn(received);
      if (clientId === null) return;
      socket.off("data", onData);
      const from = nodeIdIn(clientId);
      this.#onConnection?.({ clientId, from, to });
      const connection = new RelayedConnection(this.#clock, socket, {
        listener,
        requestFault: () => this.#links.find((link) => link.from === from && link.to === to),
        responseFault: () => this.#links.find((link) => link.from === to && link.to === from),
        onClosed: () => this.#connections.delete(connection),
      });
      this.#connections.add(connection);
      connection.begin(received);
    };
    socket.on("data", onData);
  }
}

/** Returns the id of the node that uses a client id, or null if it is not one of Kafka's own. */
export function nodeIdIn(clientId: string): number | null {
  const match = NODE_CLIENT_ID.exec(clientId);
  return match === null ? null : Number(match[1] ?? match[2] ?? match[3]);
}

/** Returns the client id of the request that `bytes` begin with, or null if more bytes are needed. */
function clientIdIn(bytes: Buffer): string | null {
  const start = CLIENT_ID_POSITION + 2;
  if (bytes.length < start) return null;
  const end = start + Math.max(0, bytes.readInt16BE(CLIENT_ID_POSITION));
  return bytes.length < end ? null : bytes.toString("utf8", start, end);
}

interface Route {
  readonly listener: Address;
  readonly requestFault: () => LinkFault | undefined;
  readonly responseFault: () => LinkFault | undefined;
  readonly onClosed: () => void;
}

/** A connection from one node to a listener of another. */
class RelayedConnection {
  readonly #route: Route;
  readonly #sender: Socket;
  readonly #receiver = new Socket().setNoDelay().on("error", ignore);
  readonly #requests: Direction;
  readonly #responses: Direction;
  #hasDialed = false;

  constructor(clock: Clock, sender: Socket, route: Route) {
    this.#route = route;
    this.#sender = sender;
    const receiver = this.#receiver;
    this.#requests = new Direction(clock, sender, receiver, () =>
      this.#hasDialed ? route.requestFault() : { isBlocked: true, latencyMs: 0 },
    );
    this.#responses = new Direction(clock, receiver, sender, route.responseFault);
    for (const socket of [sender, receiver]) {
      socket.on("close", () => {
        // A connection that the sender gave up before it was established never reaches the receiver.
        if (!this.#hasDialed || (sender.destroyed && receiver.destroyed)) this.destroy();
      });
    }
  }

  /** Starts to relay, with the bytes that were read to identify the sender. */
  begin(received: Buffer): void {
    this.#requests.push(received);
    this.advance();
  }

  /** Connects and delivers as far as the current faults allow. */
  advance(): void {
    const { listener, requestFault, responseFault } = this.#route;
    const isBlocked = requestFault()?.isBlocked === true || responseFault()?.isBlocked === true;
    if (!this.#hasDialed && !isBlocked) {
      this.#hasDialed = true;
      this.#receiver.connect(listener.port, listener.host);
    }
    this.#requests.deliver();
    this.#responses.deliver();
  }

  destroy(): void {
    this.#requests.discard();
    this.#responses.discard();
    this.#sender.destroy();
    this.#receiver.destroy();
    this.#route.onClosed();
  }
}

/** One direction of a connection. It delivers the source's bytes, and then its disconnect, in order. */
class Direction {
  readonly #clock: Clock;
  readonly #source: Socket;
  readonly #destination: Socket;
  readonly #fault: () => Pick<LinkFault, "isBlocked" | "latencyMs"> | undefined;
  /** The chunks that have not been delivered yet. Null stands for the disconnect. */
  readonly #held: { readonly chunk: Buffer | null; readonly receivedMs: number }[] = [];
  #heldBytes = 0;
  #timer: Timer | undefined;

  constructor(
    clock: Clock,
    source: Socket,
    destination: Socket,
    fault: () => Pick<LinkFault, "isBlocked" | "latencyMs"> | undefined,
  ) {
    this.#clock = clock;
    this.#source = source;
    this.#destination = destination;
    this.#fault = fault;
    source.on("data", (chunk: Buffer) => this.push(chunk)).on("close", () => this.push(null));
    destination.on("drain", () => this.deliver()).on("close", () => this.deliver());
  }

  push(chunk: Buffer | null): void {
    this.#held.push({ chunk, receivedMs: this.#clock.nowMs() });
    this.#heldBytes += chunk?.length ?? 0;
    this.deliver();
  }

  deliver(): void {
    if (this.#destination.destroyed) this.discard();
    this.#timer?.cancel();
    const { isBlocked = false, latencyMs = 0 } = this.#fault() ?? {};
    if (!isBlocked) this.#deliverDue(latencyMs);
    if (this.#heldBytes > MAX_HELD_BYTES || this.#destination.writableNeedDrain) {
      this.#source.pause();
    } else {
      this.#source.resume();
    }
  }

  discard(): void {
    this.#timer?.cancel();
    this.#held.length = 0;
    this.#heldBytes = 0;
  }

  #deliverDue(latencyMs: number): void {
    for (let next = this.#held[0]; next !== undefined; next = this.#held[0]) {
      const waitMs = next.receivedMs + latencyMs - this.#clock.nowMs();
      if (waitMs > 0) {
        this.#timer = this.#clock.after(waitMs, () => this.deliver());
        return;
      }
      this.#held.shift();
      this.#heldBytes -= next.chunk?.length ?? 0;
      if (next.chunk === null) this.#destination.destroySoon();
      else this.#destination.write(next.chunk);
    }
  }
}
