import { must } from "../../base/assert.ts";
import type { Connection } from "../../base/net.ts";
import { type Api, APIS } from "../../protocol/apis.ts";
import { codecFor } from "../../protocol/codec/codec.ts";
import { FrameDecoder } from "../../protocol/frame.ts";
import { decodeResponseHeader, encodeRequestFrame } from "../../protocol/header.ts";
import type { Encodable, Infer, Message } from "../../protocol/codec/schema.ts";
import { InterruptedWriteError, type SimNet } from "../runtime/net.ts";

const MAX_FRAME_BYTES = 64 * 1024 * 1024;

/** The connection failed or was closed. Requests in flight may or may not have taken effect. */
export class ConnectionLostError extends Error {
  override readonly name = "ConnectionLostError";
}

interface PendingRequest {
  readonly correlationId: number;
  readonly settle: (frame: Buffer | null) => void;
}

/** One Kafka protocol connection from a simulated client to a broker. */
export class SimClient {
  readonly #connection: Connection;
  readonly #clientId: string;
  readonly #whenClosed: () => void;
  readonly #decoder = new FrameDecoder(MAX_FRAME_BYTES);
  /** Requests that await a response, in the order in which they were sent. */
  #waiting: PendingRequest[] = [];
  #nextCorrelationId = 0;
  #isOpen = true;
  #hasLostResponse = false;
  #versions = new Map<number, { readonly min: number; readonly max: number }>();

  private constructor(connection: Connection, clientId: string, whenClosed: () => void) {
    this.#connection = connection;
    this.#clientId = clientId;
    this.#whenClosed = whenClosed;
    connection.listen({
      onData: (chunk) => this.#onData(chunk),
      onDrain: () => undefined,
      onEnd: () => this.#connection.end(),
      onClose: (error) => {
        this.#hasLostResponse = error instanceof InterruptedWriteError;
        this.#onClose();
      },
    });
  }

  /** Connects and sends ApiVersions. Throws ConnectionLostError. */
  static async connect(
    net: SimNet,
    port: number,
    clientId: string,
    whenClosed: () => void = () => undefined,
  ): Promise<SimClient> {
    let connection;
    try {
      connection = await net.connect(port);
    } catch (error) {
      throw new ConnectionLostError("refused", { cause: error });
    }
    const client = new SimClient(connection, clientId, whenClosed);
    const response = await client.request(APIS.apiVersions, 3, {
      clientSoftwareName: "holdfast-sim",
      clientSoftwareVersion: "1",
    });
    for (const { apiKey, minVersion, maxVersion } of response.apiKeys) {
      client.#versions.set(apiKey, { min: minVersion, max: maxVersion });
    }
    return client;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Whether the broker died while a response was on its way. Only the simulator can know this. */
  get hasLostResponse(): boolean {
    return this.#hasLostResponse;
  }

  /** Returns the API version closest to `wanted` that both sides support. */
  version(api: Api, wanted: number): number {
    const served = must(this.#versions.get(api.key), `the broker must support ${api.name}`);
    const min = Math.max(served.min, api.minVersion);
    return Math.min(Math.max(wanted, min), served.max, api.maxVersion);
  }

  /** Sends a request and resolves with its response. Rejects with ConnectionLostError. */
  request<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ): Promise<Infer<Res>> {
    if (!this.#isOpen) return Promise.reject(new ConnectionLostError("closed"));
    const correlationId = this.#nextCorrelationId++;
    const client = { correlationId, clientId: this.#clientId };
    this.#connection.write(encodeRequestFrame(api, version, client, body));
    return new Promise((resolve, reject) => {
      const settle = (frame: Buffer | null): void => {
        if (frame === null) {
          reject(new ConnectionLostError("lost"));
          return;
        }
        const { bodyOffset } = decodeResponseHeader(frame, api, version);
        resolve(codecFor(api.response, version).decode(frame, bodyOffset));
      };
      this.#waiting.push({ correlationId, settle });
    });
  }

  /**
   * Sends a request that has no response, such as Produce with acks=0. Throws ConnectionLostError.
   */
  sendOneWay<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ): void {
    if (!this.#isOpen) throw new ConnectionLostError("closed");
    const client = { correlationId: this.#nextCorrelationId++, clientId: this.#clientId };
    this.#connection.write(encodeRequestFrame(api, version, client, body));
  }

  close(): void {
    this.#connection.destroy();
    this.#onClose();
  }

  #onData(chunk: Buffer): void {
    for (const frame of this.#decoder.push(chunk)) {
      const next = must(this.#waiting.shift(), "a response must match a pending request");
      // The broker must respond in request order, whichever request finishes first.
      if (frame.readInt32BE(0) !== next.correlationId) {
        throw new Error(
          `Received correlation id ${frame.readInt32BE(0)}, expected ${next.correlationId}`,
        );
      }
      next.settle(frame);
    }
  }

  #onClose(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#whenClosed();
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { settle } of waiting) settle(null);
  }
}
