import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import type { Address } from "../../../base/address.ts";
import { ignore } from "../../../base/ignore.ts";
import type { Logger } from "../../../base/logger.ts";
import { openSocket } from "../../../client/socket.ts";
import { ProxyConnection } from "./connection.ts";
import { Relay, type RelayDependencies } from "./relay.ts";
import type { InterceptorHost, ProxyListener, UpstreamBroker } from "./types.ts";

/** The default of the clients' `socket.connection.setup.timeout.max.ms`. */
const CONNECT_TIMEOUT_MS = 30_000;

export interface ListenerDependencies extends RelayDependencies {
  readonly logger: Pick<Logger, "warn">;
  readonly host: string;
}

/** The state of a listener between `open` and `close`. */
interface Opening {
  readonly server: Server;
  readonly relay: Relay;
  readonly connections: Set<ProxyConnection>;
}

/** Accepts the clients of one broker. */
export class Listener implements ProxyListener {
  readonly nodeId: number;
  readonly upstream: UpstreamBroker;
  advertisedAddress: Address | undefined;
  readonly #dependencies: ListenerDependencies;
  #port: number;
  #opening: Opening | null = null;
  #connectionCount = 0;

  constructor(dependencies: ListenerDependencies, upstream: UpstreamBroker, port: number) {
    this.#dependencies = dependencies;
    this.nodeId = upstream.nodeId;
    this.upstream = upstream;
    this.#port = port;
  }

  get address(): Address {
    return { host: this.#dependencies.host, port: this.#port };
  }

  get isOpen(): boolean {
    return this.#opening !== null;
  }

  async open(
    host: InterceptorHost,
    { port = this.#port }: { readonly port?: number | undefined } = {},
  ): Promise<void> {
    if (this.#opening !== null) await this.close();
    const opening: Opening = {
      server: createServer({ noDelay: true }, (socket) => this.#accept(opening, socket)),
      relay: new Relay(this.#dependencies, this.upstream, host),
      connections: new Set(),
    };
    this.#opening = opening;
    try {
      await this.#listen(opening.server, port);
    } catch (error) {
      if (this.#opening === opening) this.#opening = null;
      throw error;
    }
    opening.relay.recordMetadata();
  }

  async close(): Promise<void> {
    if (this.#opening === null) return;
    const { server, relay, connections } = this.#opening;
    this.#opening = null;
    const closed = once(server.close(), "close");
    for (const connection of connections) connection.destroy();
    relay.close();
    await closed;
  }

  isConnected(clientPort: number): boolean {
    const connections = [...(this.#opening?.connections ?? [])];
    return connections.some((each) => each.clientPort === clientPort && each.isConnected);
  }

  async lagMetadata(isLagging: boolean): Promise<void> {
    const relay = this.#opening?.relay;
    if (relay === undefined) return;
    relay.snapshot = isLagging ? await this.#dependencies.watcher.snapshot(this.upstream) : null;
  }

  recordMetadata(): void {
    this.#opening?.relay.recordMetadata();
  }

  /** Also resolves if the server is closed before it listens. */
  async #listen(server: Server, port: number): Promise<void> {
    const { host, logger } = this.#dependencies;
    await new Promise((resolve, reject) => {
      server.once("error", reject).once("close", resolve);
      server.listen({ host, port }, () => resolve(undefined));
    });
    server.on("error", (error) =>
      logger.warn({ error }, "The proxy failed to accept a connection"),
    );
    // A server that listens on a TCP port has an AddressInfo.
    if (server.listening) this.#port = (server.address() as AddressInfo).port;
  }

  #accept({ relay, connections }: Opening, socket: Socket): void {
    const { clock, logger } = this.#dependencies;
    const local = `${socket.localAddress}:${socket.localPort}`;
    const connectionId = `${local}-${socket.remoteAddress}:${socket.remotePort}-${this.#connectionCount++}`;
    // A close follows every error. An error without a listener would crash the process.
    socket.on("error", ignore);
    const connection = new ProxyConnection(
      {
        client: socket,
        connect: (signal) =>
          openSocket(this.upstream, { timeoutMs: CONNECT_TIMEOUT_MS, signal, clock }),
        handler: relay,
        clock,
        logger,
        onClosed: () => connections.delete(connection),
      },
      connectionId,
    );
    connections.add(connection);
    connection.start();
  }
}
