import { once } from "node:events";
import { type AddressInfo, connect, type Server, type Socket } from "node:net";
import { onTestFinished } from "vitest";
import type { Address } from "../../src/base/address.ts";
import type { Clock } from "../../src/base/clock.ts";
import { ignore } from "../../src/base/ignore.ts";
import type { DependencyProtocol } from "../../src/faults/model/dependency.ts";
import type { DependencyCallEvent } from "../../src/timeline/run-events.ts";
import { DependencyRelays } from "../../src/run/relays/relays.ts";
import { spinUntil } from "./until.ts";

/** The id of input 0. The others follow it. */
export const FIRST_ID = 7_100_000_000;

/** Starts a relay for the dependency `store`, until the end of the test. */
export async function startRelay(
  upstream: Address,
  { protocol, clock }: { protocol?: DependencyProtocol; clock?: Clock } = {},
) {
  const events: DependencyCallEvent[] = [];
  const relays = new DependencyRelays({
    timeline: {
      append: (fact) => {
        if (fact.kind === "dependency-call") events.push(fact);
      },
    },
    inputsIn: (bytes) =>
      [...bytes.toString("latin1").matchAll(/(?<!\d)71\d{8}(?!\d)/g)].map(
        ([id]) => Number(id) - FIRST_ID,
      ),
    clock,
  });
  onTestFinished(() => relays.close());
  const port = await relays.listen({ name: "store", upstream, protocol });
  /** Returns the recorded calls, such as `POST [3] 503 error none`. */
  const calls = () =>
    events.map(({ operation, inputs, status, fault, effect }) =>
      [operation, `[${inputs.join()}]`, status, fault, effect].filter(Boolean).join(" "),
    );
  return { relays, port, events, calls };
}

/** Makes a server listen on a free port, until the end of the test. */
export async function listening(server: Server, host = "127.0.0.1"): Promise<Address> {
  server.on("connection", (socket) => {
    socket.on("error", ignore);
    onTestFinished(() => void socket.destroy());
  });
  await once(server.listen(0, host), "listening");
  onTestFinished(() => void server.close());
  // A server that listens on a TCP port has an AddressInfo.
  return { host, port: (server.address() as AddressInfo).port };
}

/** A TCP client that keeps what it receives, as Latin-1. */
export class RawClient {
  readonly socket: Socket;
  /** Resolves with the way in which the other side has closed the connection. */
  readonly closed: Promise<"end" | "reset">;
  received = "";

  constructor(port: number) {
    this.socket = connect({ port, host: "127.0.0.1", noDelay: true }).on("error", ignore);
    this.socket.on("data", (chunk: Buffer) => (this.received += chunk.toString("latin1")));
    this.closed = new Promise((resolve) => {
      this.socket.on("close", (hadError) => resolve(hadError ? "reset" : "end"));
    });
    onTestFinished(() => void this.socket.destroy());
  }

  /** Sends the bytes, and waits until all that has been received ends with `expected`. */
  async exchange(bytes: string | Buffer, expected: string): Promise<void> {
    const before = this.received.length;
    this.socket.write(bytes);
    await spinUntil(() => this.received.length > before && this.received.endsWith(expected));
  }
}
