import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import type { Address } from "../../../base/address.ts";
import { must } from "../../../base/assert.ts";
import { ignore } from "../../../base/ignore.ts";

/**
 * Forwards the containers' TCP connections to the brokers, which listen only on the loopback interface.
 *
 * A run tells clients apart by the port from which they reach a broker. Containers have separate port ranges, so two
 * may use the same port. The relay's own ports are unique, and it knows which container is behind each.
 */
export class Relay {
  /** The names of the clients that have ever connected. */
  readonly clients = new Set<string>();
  readonly #nameOf: (address: string) => Promise<string | null>;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  /** The last connection from each of the relay's ports. At most one entry per port bounds its size. */
  readonly #connections = new Map<number, { client: string | null; upstream: Socket }>();

  /** `nameOf` resolves with the name of the client at an IP address, or with null. It must not reject. */
  constructor(nameOf: (address: string) => Promise<string | null>) {
    this.#nameOf = nameOf;
  }

  /**
   * Listens, and resolves with the port. Each connection goes to the next of `brokers` that accepts it, so a client
   * with a single bootstrap address gets past a node that is down, and on its next attempt past one that hangs.
   */
  async listen({ host, port }: Address, brokers: () => readonly Address[]): Promise<number> {
    let connectionCount = 0;
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
      const all = brokers();
      const first = connectionCount++ % all.length;
      void this.#forward(this.#track(client), [...all.slice(first), ...all.slice(0, first)]);
    });
    await once(server.listen(port, host), "listening");
    this.#servers.push(server.on("error", ignore));
    const address = server.address();
    return must(typeof address === "object" ? address : null, "a TCP server has a port").port;
  }

  /** Returns the client whose connection reaches, or last reached, a broker from this port. */
  clientAt(port: number): string | null {
    return this.#connections.get(port)?.client ?? null;
  }

  openPortsOf(name: string): number[] {
    return [...this.#connections]
      .filter(([, { client, upstream }]) => client === name && !upstream.destroyed)
      .map(([port]) => port);
  }

  close(): void {
    for (const server of this.#servers.splice(0)) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async #forward(client: Socket, brokers: readonly Address[]): Promise<void> {
    const name = await this.#nameOf(client.remoteAddress ?? "");
    if (name !== null) this.clients.add(name);
    const upstream = await this.#connectToAny(brokers);
    if (upstream === null || client.destroyed) {
      for (const socket of [client, upstream]) reset(socket);
      return;
    }
    this.#connections.set(upstream.localPort ?? 0, { client: name, upstream });
    client.on("error", () => reset(upstream)).pipe(upstream);
    upstream.on("error", () => reset(client)).pipe(client);
  }

  async #connectToAny(brokers: readonly Address[]): Promise<Socket | null> {
    for (const { host, port } of brokers) {
      // Without an explicit bind, the system may use one port for connections to different brokers.
      const options = { host, port, localAddress: host, allowHalfOpen: true, noDelay: true };
      const socket = this.#track(connect(options));
      const isConnected = await once(socket, "connect").then(
        () => true,
        () => false,
      );
      if (isConnected) return socket;
    }
    return null;
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on("error", ignore).on("close", () => this.#sockets.delete(socket));
  }
}

/** Node cannot reset a socket that is sending its FIN. */
function reset(socket: Socket | null): void {
  if (socket?.writable === true) socket.resetAndDestroy();
  else socket?.destroy();
}
