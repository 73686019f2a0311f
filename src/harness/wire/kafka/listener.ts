import type { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { type SecureContext, TLSSocket } from "node:tls";
import { type Address, addressText } from "../../../base/address.ts";
import { ignore } from "../../../base/ignore.ts";
import type { Logger } from "../../../base/logger.ts";
import { type ConnectionSecurity, openSocket } from "../../../client/socket.ts";
import { ProxyConnection } from "./connection.ts";
import { Relay, type RelayDependencies } from "./relay.ts";
import type { InterceptorHost, ProxyListener, UpstreamBroker } from "./types.ts";

/** The default of the clients' `socket.connection.setup.timeout.max.ms`. */
const CONNECT_TIMEOUT_MS = 30_000;

export interface ListenerDependencies extends RelayDependencies {
  readonly logger: Pick<Logger, "warn">;
  readonly host: string;
  readonly security: ConnectionSecurity;
  /** Undefined if clients connect without TLS. */
  readonly secureContext: SecureContext | undefined;
  /** The issuer of the certificates that clients must present, if they must. */
  readonly clientAuthority: X509Certificate | undefined;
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
  advertisedAddress: Address | undefined;
  readonly #dependencies: ListenerDependencies;
  #broker: UpstreamBroker;
  /** Every address that the broker has had. */
  readonly #knownAddresses = new Set<string>();
  /** The address that each broker has last reported for this one. */
  readonly #reports = new Map<number, string>();
  #port = 0;
  #opening: Opening | null = null;
  #connectionCount = 0;

  constructor(dependencies: ListenerDependencies, { nodeId, host, port }: UpstreamBroker) {
    this.#dependencies = dependencies;
    this.nodeId = nodeId;
    this.#broker = { nodeId, host, port };
    this.#knownAddresses.add(addressText(this.#broker));
  }

  get upstream(): UpstreamBroker {
    return this.#broker;
  }

  get address(): Address {
    return { host: this.#dependencies.host, port: this.#port };
  }

  get isOpen(): boolean {
    return this.#opening !== null;
  }

  /** Makes further connections go to `address`. */
  moveTo({ host, port }: Address): void {
    this.#broker = { nodeId: this.nodeId, host, port };
    this.#knownAddresses.add(addressText(this.#broker));
  }

  /** Follows the broker to a reported address, unless the reporter has only missed the move away from it. */
  onReport(reporterId: number, address: Address): void {
    const text = addressText(address);
    const hasChanged = (this.#reports.get(reporterId) ?? text) !== text;
    this.#reports.set(reporterId, text);
    if (hasChanged || !this.#knownAddresses.has(text)) this.moveTo(address);
  }

  /** Chooses the port of a listener that stays closed for now. */
  async reserve(port: number): Promise<void> {
    this.#port = port;
    if (port !== 0) return;
    const server = createServer((socket) => socket.destroy());
    await this.#listen(server, 0);
    await once(server.close(), "close");
  }

  async open(
    host: InterceptorHost,
    { port = this.#port }: { readonly port?: number | undefined } = {},
  ): Promise<void> {
    if (this.#opening !== null) await this.close();
    const opening: Opening = {
      server: createServer({ noDelay: true }, (socket) => this.#accept(opening, socket)),
      relay: new Relay(this.#dependencies, () => this.#broker, host),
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
    relay.snapshot = isLagging ? await this.#dependencies.watcher.snapshot(this.#broker) : null;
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
    const { clock, logger, security, secureContext, clientAuthority } = this.#dependencies;
    const local = `${socket.localAddress}:${socket.localPort}`;
    const connectionId = `${local}-${socket.remoteAddress}:${socket.remotePort}-${this.#connectionCount++}`;
    // A close follows every error. An error without a listener would crash the process.
    socket.on("error", ignore);
    const client = secureContext ? acceptTls(socket, secureContext, clientAuthority) : socket;
    client.on("error", () => client.destroy());
    const connection = new ProxyConnection(
      {
        client,
        connect: (signal) =>
          openSocket(this.#broker, { security, timeoutMs: CONNECT_TIMEOUT_MS, signal, clock }),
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

function acceptTls(
  socket: Socket,
  secureContext: SecureContext,
  clientAuthority: X509Certificate | undefined,
): TLSSocket {
  const requestCert = clientAuthority !== undefined;
  const client = new TLSSocket(socket, { isServer: true, secureContext, requestCert });
  if (clientAuthority === undefined) return client;
  // Only a tls.Server verifies the client's certificate by itself. This event comes before any data.
  return client.once("secure", () => {
    if (client.getPeerX509Certificate()?.verify(clientAuthority.publicKey) !== true)
      client.destroy();
  });
}
