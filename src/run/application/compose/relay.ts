import type { Socket } from "node:net";
import type { Address } from "../../../base/address.ts";
import { LOOPBACK } from "../../../kit/targets/nodes/ports.ts";
import { type RelayedConnection, type Route, TcpRelay } from "../../../kit/wire/tcp-relay.ts";
import type { OnConnection } from "./forwarder.ts";

/** Returns the servers on this machine for a client's connection, which goes to the first that accepts it. */
export type Upstreams = (client: string | null) => readonly Address[];

/** Each resolves with the name of a connection's client, or with null. Neither may reject. */
export interface ClientNames {
  readonly processAt: (clientPort: number, serverPort: number) => Promise<string | null>;
  readonly containerAt: (host: string) => Promise<string | null>;
}

/**
 * Forwards the connections of a project's containers and processes to the brokers and to the dependencies' relays.
 *
 * A run tells clients apart by the port from which they reach a server. Containers have separate port ranges, so two
 * may use the same port. The relay's own ports are unique, and it knows which client is behind each.
 */
export class Relay {
  /** The names of the clients that have ever connected to a broker. */
  readonly clients = new Set<string>();
  /** The ports of this machine on which it listens. */
  readonly ports: number[] = [];
  readonly #names: ClientNames;
  readonly #relay = new TcpRelay();
  /** The last connection from each of the relay's ports. At most one entry per port bounds its size. */
  readonly #connections = new Map<number, { client: string | null; upstream: Socket }>();

  constructor(names: ClientNames) {
    this.#names = names;
  }

  /**
   * Takes the brokers in rotation, so a client with a single bootstrap address gets past a node that is down, and on
   * its next attempt past one that hangs.
   */
  toBrokers(brokers: () => readonly Address[]): Upstreams {
    let connectionCount = 0;
    return (client) => {
      if (client !== null) this.clients.add(client);
      const all = brokers();
      const first = connectionCount++ % all.length;
      return [...all.slice(first), ...all.slice(0, first)];
    };
  }

  /** Listens for the processes of this machine, and resolves with the address. */
  async listen(wanted: number, upstreams: Upstreams): Promise<Address> {
    const port = await this.#relay.listen(
      { host: LOOPBACK, port: wanted },
      async ({ remotePort = 0, localPort = 0 }) =>
        this.#routeOf(await this.#names.processAt(remotePort, localPort), upstreams),
    );
    this.ports.push(port);
    return { host: LOOPBACK, port };
  }

  /** Returns a listener for a port of the forwarder. `intercept` gets each connection before its first byte. */
  fromContainers(
    upstreams: Upstreams,
    intercept?: (connection: RelayedConnection) => void,
  ): OnConnection {
    return (client, host) =>
      this.#relay.accept(client, async (connection) => {
        intercept?.(connection);
        return this.#routeOf(await this.#names.containerAt(host), upstreams);
      });
  }

  /** Returns the client whose connection reaches, or last reached, a server from this port. */
  clientAt(port: number): string | null {
    return this.#connections.get(port)?.client ?? null;
  }

  openPortsOf(name: string): number[] {
    return [...this.#connections]
      .filter(([, { client, upstream }]) => client === name && !upstream.destroyed)
      .map(([port]) => port);
  }

  close(): Promise<void> {
    return this.#relay.close();
  }

  #routeOf(client: string | null, upstreams: Upstreams): Route {
    return {
      upstreams: upstreams(client),
      onConnect: (upstream) =>
        void this.#connections.set(upstream.localPort ?? 0, { client, upstream }),
    };
  }
}
