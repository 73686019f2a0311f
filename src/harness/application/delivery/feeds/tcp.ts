import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { ignore } from "../../../../base/ignore.ts";
import type { Receipt } from "../common/accepted-ids.ts";
import { render } from "../common/templates.ts";
import type { Feed } from "./feed.ts";

/** Writes each input as a line to a port of localhost, and connects again when the connection has closed. */
export class TcpFeed implements Feed {
  readonly maxInFlight = 1;
  readonly #port: number;
  readonly #template: string;
  #socket: Socket | null = null;
  /** The number of the current connection. */
  #lane = -1;

  constructor(port: number, template: string) {
    this.#port = port;
    this.#template = template;
  }

  async send(id: string): Promise<Receipt> {
    const socket = this.#socket?.writable === true ? this.#socket : await this.#connect();
    await new Promise<void>((resolve, reject) => {
      socket.write(`${render(this.#template, id)}\n`, (error) =>
        error ? reject(error) : resolve(),
      );
    });
    return { lane: this.#lane };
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
    this.#lane += 1;
    return socket;
  }
}
