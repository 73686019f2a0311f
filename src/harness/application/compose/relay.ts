import type { Socket } from "node:net";
import type { Address } from "../../../base/address.ts";
import { TcpRelay } from "../../wire/tcp-relay.ts";

const PORT_COUNT = 65_536;

/**
 * Forwards the TCP connections of a project's clients, above all to the brokers, which listen only on the loopback interface.
 *
 * A run tells clients apart by the port from which they reach a broker. Containers have separate port ranges, so two
 * may use the same port. The relay's own ports are unique, and it knows which client is behind each.
 */
export class Relay {
  /** The names of the clients that have ever connected to a broker. */
  readonly clients = new Set<string>();
  /** The ports on which it listens. */
  readonly ports: number[] = [];
  readonly #nameOf: (client: Socket) => Promise<string | null>;
  readonly #relay = new TcpRelay();
  /** The last connection from each of the relay's ports. At most one entry per port bounds its size. */
  readonly #connections = new Map<number, { client: string | null; upstream: Socket }>();
  /** The client of each connection that `clientPortOf` has numbered. The numbers wrap around, which bounds its size. */
  readonly #callers = new Map<number, Promise<string | null>>();
  #callerCount = 0;

  /** `nameOf` resolves with the name of the client of a connection, or with null. It must not reject. */
  constructor(nameOf: (client: Socket) => Promise<string | null>) {
    this.#nameOf = nameOf;
  }

  /**
   * Listens, and resolves with the port. Each connection goes to the next of `brokers` that accepts it, so a client
   * with a single bootstrap address gets past a node that is down, and on its next attempt past one that hangs.
   */
  listen(address: Address, brokers: () => readonly Address[]): Promise<number> {
    let connectionCount = 0;
    return this.forward(address, (client) => {
      if (client !== null) this.clients.add(client);
      const all = brokers();
      const first = connectionCount++ % all.length;
      return [...all.slice(first), ...all.slice(0, first)];
    });
  }

  /** Listens, and resolves with the port. A connection goes to the first of its client's upstreams that accepts it. */
  async forward(
    address: Address,
    upstreamsOf: (client: string | null) => readonly Address[],
  ): Promise<number> {
    const port = await this.#relay.listen(address, async (socket) => {
      const client = await this.#nameOf(socket);
      return {
        upstreams: upstreamsOf(client),
        onConnect: (upstream) =>
          void this.#connections.set(upstream.localPort ?? 0, { client, upstream }),
      };
    });
    this.ports.push(port);
    return port;
  }

  /**
   * Returns the client port by which the run knows a connection to a dependency's relay. A process of this machine
   * keeps its real port. Two containers may use the same port, so their connections get numbers above all real ports.
   */
  clientPortOf(socket: Socket): number {
    if (socket.remoteAddress === socket.localAddress) return socket.remotePort ?? 0;
    const port = PORT_COUNT + (this.#callerCount++ % PORT_COUNT);
    this.#callers.set(port, this.#nameOf(socket));
    return port;
  }

  /** Resolves with the client whose connection reaches, or last reached, a server from this port. */
  clientAt(port: number): Promise<string | null> {
    return this.#callers.get(port) ?? Promise.resolve(this.#connections.get(port)?.client ?? null);
  }

  openPortsOf(name: string): number[] {
    return [...this.#connections]
      .filter(([, { client, upstream }]) => client === name && !upstream.destroyed)
      .map(([port]) => port);
  }

  close(): Promise<void> {
    return this.#relay.close();
  }
}
