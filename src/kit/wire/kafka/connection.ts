import type { Socket } from "node:net";
import type { Clock, Timer } from "../../../base/clock.ts";
import type { Logger } from "../../../base/logger.ts";
import { type CallResult, CLOSE_CONNECTION, NO_RESPONSE } from "../../../intercept/call.ts";
import { APIS } from "../../../protocol/apis.ts";
import { FrameDecoder } from "../../../protocol/frame.ts";
import { decodeRequestHeader } from "../../../protocol/header.ts";
import { relayedApi, unsupportedApiVersions } from "./api-versions.ts";
import { Exchange } from "./exchange.ts";
import { Upstream, writeChunks } from "./upstream.ts";

/** The default of `socket.request.max.bytes`. */
export const MAX_REQUEST_BYTES = 100 * 1024 * 1024;
/** The limits of the Produce requests that overlap on one connection. A larger request runs alone. */
export const MAX_IN_FLIGHT_REQUESTS = 64;
export const MAX_IN_FLIGHT_BYTES = 8 * 1024 * 1024;
/** The limits of the requests that wait to start, beyond which the client's socket is not read. */
const MAX_WAITING_REQUESTS = 256;
const MAX_WAITING_BYTES = 1024 * 1024;
/** How long one side gets to finish after the other side has closed. */
const LINGER_MS = 30_000;

/** Serves the requests of a listener's connections. */
export interface ExchangeHandler {
  /** Returns a promise if a request must wait before `serve`. It never rejects. */
  prepare(exchange: Exchange): Promise<void> | undefined;
  /** `connection` is the same object for all requests of a connection. */
  serve(exchange: Exchange, connection: object): Promise<CallResult>;
}

export interface ProxyConnectionDependencies {
  readonly client: Socket;
  /** Connects to the broker. */
  readonly connect: (signal: AbortSignal) => Promise<Socket>;
  readonly handler: ExchangeHandler;
  readonly clock: Clock;
  /** It should be rate-limited, because clients retry. */
  readonly logger: Pick<Logger, "warn">;
  /** Called once, when both sides have closed and no request is in flight. */
  readonly onClosed: () => void;
}

/** A request whose response has not been passed to the client's socket yet. */
interface InFlight {
  /** Null if the proxy has rejected the request itself. */
  readonly exchange: Exchange | null;
  readonly sizeBytes: number;
  outcome: readonly Buffer[] | typeof NO_RESPONSE | typeof CLOSE_CONNECTION | null;
}

/**
 * One client's connection and its own connection to the broker. As in our broker, requests start in order,
 * only Produce requests overlap, and responses leave in order.
 *
 * Backpressure: no request starts while the client has unread responses or too much is in flight, and the
 * client's socket is not read while too much waits to start. Reading goes on below that limit, because
 * unread bytes hide the client's close, and the ledger would count a late response as delivered.
 */
export class ProxyConnection {
  readonly clientPort: number | undefined;
  readonly #dependencies: ProxyConnectionDependencies;
  readonly #connectionId: string;
  readonly #client: Socket;
  readonly #decoder = new FrameDecoder(MAX_REQUEST_BYTES);
  readonly #connecting = new AbortController();
  readonly #inFlight: InFlight[] = [];
  /** The requests whose `onSent` callbacks have not run yet. */
  readonly #unfinished = new Set<Exchange>();
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #upstream: Upstream | null = null;
  #inFlightBytes = 0;
  #isPreparing = false;
  /** Whether further requests are discarded. The connection closes after those that it has. */
  #isEnding = false;
  #isUpstreamClosed = false;
  #isClientClosed = false;
  #linger: Timer | null = null;

  constructor(dependencies: ProxyConnectionDependencies, connectionId: string) {
    this.#dependencies = dependencies;
    this.#connectionId = connectionId;
    this.#client = dependencies.client;
    this.clientPort = dependencies.client.remotePort;
  }

  get isConnected(): boolean {
    return !this.#client.destroyed;
  }

  start(): void {
    const client = this.#client;
    client.on("data", (chunk: Buffer) => this.#onData(chunk));
    client.on("drain", () => this.#advance());
    // As in Kafka, a half-close means that the client is gone.
    client.on("end", () => client.destroy());
    client.on("close", () => this.#onClientClose());
    this.#dependencies.connect(this.#connecting.signal).then(
      (socket) => this.#onConnected(socket),
      (error: unknown) => {
        if (!this.#connecting.signal.aborted) this.#warn("the broker is unreachable", error);
        this.#onUpstreamClose();
      },
    );
  }

  /** Closes both sides at once. The requests in flight count as dropped when this returns. */
  destroy(): void {
    this.#stopReading();
    this.#connecting.abort();
    this.#upstream?.destroy();
    this.#client.destroy();
    for (const exchange of this.#unfinished) {
      exchange.fire("close");
      this.#markSent(exchange);
    }
  }

  #onConnected(socket: Socket): void {
    this.#upstream = new Upstream(socket, {
      onInvalid: (error) => this.#warn("the broker sent an invalid frame", error),
      onClose: () => this.#onUpstreamClose(),
    });
    this.#advance();
  }

  #onData(chunk: Buffer): void {
    if (this.#isEnding) return;
    try {
      for (const frame of this.#decoder.push(chunk)) {
        this.#waiting.push(frame);
        this.#waitingBytes += frame.length;
      }
    } catch (error) {
      this.#warn("the client sent an invalid frame", error);
      this.#isEnding = true;
    }
    this.#advance();
  }

  /** Sends the finished responses, starts the requests that may start, and closes if nothing remains. */
  #advance(): void {
    do this.#sendFinished();
    while (this.#maybeStartNext());
    const isFull =
      this.#waiting.length >= MAX_WAITING_REQUESTS || this.#waitingBytes >= MAX_WAITING_BYTES;
    if (isFull) this.#client.pause();
    else this.#client.resume();
    if (!this.#isEnding || this.#waiting.length > 0) return;
    if (this.#inFlight.length === 0) this.#end();
    // No client will read the response to a long poll.
    else if (this.#isClientClosed && this.#inFlight[0]?.exchange?.api === APIS.fetch) this.#end();
  }

  #maybeStartNext(): boolean {
    const upstream = this.#upstream;
    const frame = this.#waiting[0];
    if (upstream === null || frame === undefined || !this.#mayStart(frame)) return false;
    this.#waiting.shift();
    this.#waitingBytes -= frame.length;
    try {
      this.#start(upstream, frame);
    } catch (error) {
      this.#warn("the client sent an invalid request", error);
      this.#stopReading();
    }
    return true;
  }

  #mayStart(frame: Buffer): boolean {
    if (this.#isPreparing || this.#client.writableNeedDrain) return false;
    const last = this.#inFlight.at(-1);
    if (last === undefined) return true;
    return (
      last.exchange?.api === APIS.produce &&
      frame.length >= 2 &&
      frame.readInt16BE(0) === APIS.produce.key &&
      this.#inFlight.length < MAX_IN_FLIGHT_REQUESTS &&
      this.#inFlightBytes < MAX_IN_FLIGHT_BYTES
    );
  }

  #start(upstream: Upstream, frame: Buffer): void {
    const header = decodeRequestHeader(frame);
    const { apiKey, apiVersion, correlationId } = header;
    const api = relayedApi(apiKey, apiVersion);
    if (api === undefined && apiKey === APIS.apiVersions.key) {
      const outcome = unsupportedApiVersions(correlationId);
      this.#inFlight.push({ exchange: null, sizeBytes: 0, outcome });
      return;
    }
    if (api === undefined) {
      const message = `The proxy does not relay version ${apiVersion} of API key ${apiKey}`;
      const fields = { problem: "unsupported-version", apiKey, apiVersion };
      this.#warn("the client sent an invalid request", message, fields);
      this.#stopReading();
      return;
    }
    const exchange = new Exchange(
      { upstream, connectionId: this.#connectionId },
      api,
      header,
      frame,
    );
    const request: InFlight = { exchange, sizeBytes: frame.length, outcome: null };
    this.#inFlight.push(request);
    this.#inFlightBytes += frame.length;
    this.#unfinished.add(exchange);
    if (this.#isClientClosed) exchange.fire("close");
    void this.#serve(request, exchange);
  }

  async #serve(request: InFlight, exchange: Exchange): Promise<void> {
    const { handler } = this.#dependencies;
    let outcome: InFlight["outcome"] = CLOSE_CONNECTION;
    try {
      const preparing = handler.prepare(exchange);
      if (preparing !== undefined) {
        this.#isPreparing = true;
        await preparing;
        this.#isPreparing = false;
        queueMicrotask(() => this.#advance());
      }
      const result = await handler.serve(exchange, this);
      outcome = typeof result === "symbol" ? result : exchange.encode(result);
    } catch (error) {
      this.#warn(`the ${exchange.api.name} response cannot be relayed`, error);
      // The broker's later responses may belong to other requests.
      this.#upstream?.destroy();
      await Promise.resolve();
    }
    if (request.outcome === null) request.outcome = outcome;
    else this.#markSent(exchange);
    if (outcome === CLOSE_CONNECTION) this.#stopReading();
    this.#advance();
  }

  #sendFinished(): void {
    const client = this.#client;
    for (let next = this.#inFlight[0]; next?.outcome; next = this.#inFlight[0]) {
      const { exchange, sizeBytes, outcome } = next;
      this.#inFlight.shift();
      this.#inFlightBytes -= sizeBytes;
      if (typeof outcome !== "symbol" && client.writable) {
        exchange?.fire("sending");
        writeChunks(client, outcome, () => this.#markSent(exchange));
      } else {
        this.#markSent(exchange);
      }
      if (outcome === CLOSE_CONNECTION) this.#endClient();
    }
  }

  #markSent(exchange: Exchange | null): void {
    if (exchange !== null && this.#unfinished.delete(exchange)) exchange.fire("sent");
  }

  /** The requests that the client has sent still go to the broker, as on a direct connection. */
  #onClientClose(): void {
    this.#isClientClosed = true;
    this.#isEnding = true;
    for (const exchange of this.#unfinished) exchange.fire("close");
    this.#lingerUpstream();
    this.#advance();
  }

  /** Disconnects from a broker that does not respond, but keeps waiting while a fault delays a request. */
  #lingerUpstream(): void {
    this.#linger?.cancel();
    this.#linger = this.#dependencies.clock.after(LINGER_MS, () => {
      if (this.#upstream?.isBusy === true) this.destroy();
      else this.#lingerUpstream();
    });
  }

  /**
   * The client still gets the responses that the broker has sent. One that a fault delays
   * counts as not yet sent, and is lost: otherwise a broker could not crash between a request's effect and its response.
   */
  #onUpstreamClose(): void {
    this.#isUpstreamClosed = true;
    this.#stopReading();
    // The responses that arrived just before the close have their outcome by then.
    this.#dependencies.clock.afterPoll(() => {
      for (const request of this.#inFlight) {
        request.outcome ??= CLOSE_CONNECTION;
        request.exchange?.fire("close");
      }
      this.#advance();
    });
  }

  #stopReading(): void {
    this.#isEnding = true;
    this.#waiting = [];
    this.#waitingBytes = 0;
  }

  #end(): void {
    this.#endClient();
    if (this.#upstream === null) this.#connecting.abort();
    else if (!this.#isUpstreamClosed) this.#upstream.end();
    if (!this.#isClientClosed || !this.#isUpstreamClosed || this.#inFlight.length > 0) return;
    this.#linger?.cancel();
    this.#dependencies.onClosed();
  }

  /** Half-closes after the responses. Closing with unread input would reset the connection and lose them. */
  #endClient(): void {
    if (!this.#client.writable) return;
    this.#client.end();
    this.#linger = this.#dependencies.clock.after(LINGER_MS, () => this.#client.destroy());
  }

  #warn(reason: string, error: unknown, fields = {}): void {
    const detail = error instanceof Error ? error.message : String(error);
    this.#dependencies.logger.warn(
      { connectionId: this.#connectionId, ...fields },
      `Closing a connection through the proxy because ${reason}: ${detail}`,
    );
  }
}
