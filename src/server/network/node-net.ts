import { createServer, type Server } from "node:net";
import { assert } from "../../base/assert.ts";
import { type Clock, SystemClock } from "../../base/clock.ts";
import {
  bindHostOf,
  type Connection,
  type Listener,
  type ListenOptions,
  type Net,
} from "../../base/net.ts";
import { NodeConnection } from "./node-connection.ts";

/**
 * The TCP listen backlog. This is Node's default; Kafka's `socket.listen.backlog.size` defaults to
 * 50.
 */
const BACKLOG = 511;

/** With a high-water mark of one byte, a socket stops reading as soon as it has buffered anything. */
const SERVER_OPTIONS = { noDelay: true, pauseOnConnect: true, highWaterMark: 1 };

/** The production implementation of the Net port, on `node:net` and `node:tls`. */
export class NodeNet implements Net {
  readonly #clock: Clock;

  constructor(clock: Clock = new SystemClock()) {
    this.#clock = clock;
  }

  async listen(
    { host, port, tls }: ListenOptions,
    onConnection: (connection: Connection) => void,
  ): Promise<Listener> {
    const acceptor = tls && new (await import("./tls-acceptor.ts")).TlsAcceptor(tls, this.#clock);
    const server = createServer(SERVER_OPTIONS, (socket) =>
      onConnection(acceptor?.accept(socket) ?? new NodeConnection(socket)),
    );
    return new Promise((resolve, reject) => {
      server.once("error", reject);
      server.listen({ ...bindHostOf(host), port, backlog: BACKLOG }, () => {
        server.removeListener("error", reject);
        resolve(new NodeListener(server));
      });
    });
  }
}

class NodeListener implements Listener {
  readonly host: string;
  readonly port: number;
  readonly #server: Server;
  #closing: Promise<void> | null = null;

  constructor(server: Server) {
    const address = server.address();
    assert(address !== null && typeof address === "object", "a TCP server must have an address");
    this.host = address.address;
    this.port = address.port;
    this.#server = server;
    // An accept error, such as running out of file descriptors, loses only that connection.
    server.on("error", () => undefined);
  }

  close(): Promise<void> {
    // Do not wait for Node's callback, which fires only after all connections end. The port is free
    // immediately.
    this.#closing ??= Promise.resolve(void this.#server.close());
    return this.#closing;
  }
}
