import type { Socket } from "node:net";
import type { Address } from "../../../base/address.ts";
import type { Clock } from "../../../base/clock.ts";
import type { LinkFault } from "../../control/api/types.ts";
import { type Stream, type TcpFault, TcpRelay } from "../../wire/tcp-relay.ts";

const LOOPBACK = "127.0.0.1";
/** The position of the client id's length in a request: after the size, API key, version and correlation id. */
const CLIENT_ID_POSITION = 12;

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
 * The relays through which Apache Kafka nodes reach each other, and which apply the faults of links. All nodes
 * connect from the loopback address, so the client id of a connection's first request identifies the sender.
 */
export class Relays {
  readonly #relay: TcpRelay;
  readonly #onConnection: RelaysOptions["onConnection"];
  #links: readonly LinkFault[] = [];

  constructor({ clock, onConnection }: RelaysOptions = {}) {
    this.#relay = new TcpRelay(clock);
    this.#onConnection = onConnection;
  }

  /** Opens a relay to a plaintext listener of the node `to`, and returns the address for the node to advertise. */
  async open(to: number, listener: Address): Promise<Address> {
    const port = await this.#relay.listen({ host: LOOPBACK, port: 0 }, async (socket, relayed) => {
      const clientId = await firstClientIdOf(socket);
      if (clientId === null) return null;
      const from = nodeIdIn(clientId);
      this.#onConnection?.({ clientId, from, to });
      const requestFault = () => this.#links.find((link) => link.from === from && link.to === to);
      const responseFault = () => this.#links.find((link) => link.from === to && link.to === from);
      dropBlockedBytesAtDisconnect(relayed.requests, requestFault);
      dropBlockedBytesAtDisconnect(relayed.responses, responseFault);
      return { upstreams: [listener], requestFault, responseFault };
    });
    return { host: LOOPBACK, port };
  }

  /** Replaces all faults. They are in force on return, also for open connections. */
  setLinkFaults(links: readonly LinkFault[]): void {
    this.#links = links;
    this.#relay.onFaultsChanged();
  }

  close(): Promise<void> {
    return this.#relay.close();
  }
}

/**
 * Drops the bytes that a blocked link holds once their sender disconnects, as when its machine crashes. Otherwise a leader
 * that was isolated and then killed would still replicate its last records when the link heals.
 */
function dropBlockedBytesAtDisconnect(stream: Stream, fault: () => TcpFault | undefined): void {
  stream.intercept((segment) => {
    if (typeof segment === "string" && fault()?.isBlocked === true) stream.discard();
    stream.push(segment);
  });
}

/** Resolves with the client id of a connection's first request, or with null if the client ends it before. */
function firstClientIdOf(socket: Socket): Promise<string | null> {
  return new Promise((resolve) => {
    let received = Buffer.alloc(0);
    const onData = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk]);
      const clientId = clientIdIn(received);
      if (clientId === null) return;
      socket.off("data", onData);
      resolve(clientId);
    };
    socket.on("data", onData).once("end", () => resolve(null));
  });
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
