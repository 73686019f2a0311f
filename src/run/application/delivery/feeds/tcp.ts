import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { ignore } from "../../../../base/ignore.ts";
import type { InputVariant } from "../../../../timeline/run-events.ts";
import type { EndpointKind } from "../common/endpoint.ts";
import type { Feed, FeedSpec, Receipt } from "./feed.ts";
import type { Inputs } from "./inputs.ts";
import { lineOf, lineVariantsOf } from "./variants.ts";

export const TCP_FEED: EndpointKind<FeedSpec> = {
  form: "tcp:PORT",
  prefix: /^tcp:/,
  parse(argument) {
    const port = /^\d+$/.test(argument) ? Number(argument) : 0;
    if (port < 1 || port > 65_535) throw new Error("Use tcp:PORT with a port from 1 to 65535");
    return {
      carries: "line",
      isPiped: true,
      // As behind a load balancer: a line is lost with a socket that the application has not read.
      drainMs: 1_000,
      open: (inputs) => new TcpFeed(port, inputs),
    };
  },
};

/** Writes each input as a line to a port of localhost, and connects again when the connection has closed. */
class TcpFeed implements Feed {
  readonly maxInFlight = 1;
  readonly #port: number;
  readonly #inputs: Inputs;
  #socket: Socket | null = null;
  /** The number of the current connection. */
  #partition = -1;

  constructor(port: number, inputs: Inputs) {
    this.#port = port;
    this.#inputs = inputs;
  }

  get variants(): InputVariant[] {
    return lineVariantsOf(this.#inputs);
  }

  async send(id: string, variant?: InputVariant): Promise<Receipt> {
    const socket = this.#socket?.writable === true ? this.#socket : await this.#connect();
    await new Promise<void>((resolve, reject) => {
      socket.write(`${lineOf(this.#inputs, id, variant)}\n`, (error) =>
        error ? reject(error) : resolve(),
      );
    });
    return { partition: this.#partition };
  }

  close(): void {
    this.#socket?.destroy();
  }

  async #connect(): Promise<Socket> {
    this.#socket?.destroy();
    const socket = connect({ host: "localhost", port: this.#port, noDelay: true });
    // Only a socket that is being read notices that the application has closed the connection.
    this.#socket = socket.on("error", ignore).resume();
    await once(socket, "connect");
    this.#partition += 1;
    return socket;
  }
}
