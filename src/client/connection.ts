import { once } from "node:events";
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import type { Api } from "../protocol/apis.ts";
import { codecFor } from "../protocol/codec/codec.ts";
import { FrameDecoder } from "../protocol/frame.ts";
import { decodeResponseHeader, encodeRequestFrame } from "../protocol/header.ts";
import type { Encodable, Infer, Message } from "../protocol/codec/schema.ts";
import { authenticate, type SaslLogin } from "./sasl.ts";

const CLOSED = "the broker closed the connection";
/** Brokers reject more frequent re-authentications. */
const MIN_REAUTHENTICATION_MS = 1_000;
const MAX_FRAME_BYTES = 256 * 1024 * 1024;

/** How a client secures its connections. With neither property, they are PLAINTEXT. */
export interface ConnectionSecurity {
  readonly tls?: Pick<
    ConnectionOptions,
    "ca" | "cert" | "key" | "rejectUnauthorized" | "checkServerIdentity"
  >;
  readonly sasl?: SaslLogin;
}

/**
 * A minimal Kafka protocol client: one connection to a broker, with one request in
 * flight at a time.
 */
export class TcpClient {
  readonly #socket: Socket;
  readonly #clientId: string;
  readonly #decoder = new FrameDecoder(MAX_FRAME_BYTES);
  #waiting: { resolve(frame: Buffer): void; reject(error: Error): void } | null = null;
  #nextCorrelationId = 0;
  /** The SASL login, and when to authenticate with it again. */
  #session: { readonly login: SaslLogin; readonly renewalMs: number } | null = null;

  private constructor(socket: Socket, clientId: string) {
    this.#clientId = clientId;
    this.#socket = socket;
    socket.on("data", (chunk) => {
      try {
        for (const frame of this.#decoder.push(chunk)) this.#waiting?.resolve(frame);
      } catch (cause) {
        this.#waiting?.reject(new Error("the response is not in the Kafka protocol", { cause }));
        socket.destroy();
      }
    });
    // Socket errors such as ECONNRESET are followed by "close", which rejects the pending request.
    socket.on("error", () => undefined);
    socket.on("close", () => {
      this.#waiting?.reject(new Error(CLOSED));
    });
  }

  static async open(port: number, localAddress = "127.0.0.1"): Promise<TcpClient> {
    const socket = connect({ port, host: "127.0.0.1", localAddress, noDelay: true });
    await once(socket, "connect");
    return new TcpClient(socket, "test");
  }

  /** Connects to any address. When `signal` aborts, the connection closes and a request in flight rejects. */
  static async connect(options: {
    readonly host: string;
    readonly port: number;
    readonly clientId: string;
    readonly signal: AbortSignal;
    readonly security?: ConnectionSecurity | undefined;
  }): Promise<TcpClient> {
    const { host, port, clientId, signal, security: { tls, sasl } = {} } = options;
    const socket = connect({ host, port, signal, noDelay: true });
    await once(socket, "connect");
    const secure =
      tls && connectTls({ socket, host, servername: isIP(host) === 0 ? host : "", ...tls });
    const client = new TcpClient(secure ?? socket, clientId);
    if (secure) await once(secure, "secureConnect", { signal });
    if (sasl) await client.#authenticate(sasl);
    return client;
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  async request<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ): Promise<Infer<Res>> {
    if (this.#session !== null && performance.now() >= this.#session.renewalMs) {
      await this.#authenticate(this.#session.login);
    }
    if (this.#socket.destroyed) throw new Error(CLOSED);
    const client = { correlationId: this.#nextCorrelationId++, clientId: this.#clientId };
    const frame = await new Promise<Buffer>((resolve, reject) => {
      this.#waiting = { resolve, reject };
      this.#socket.write(Buffer.concat(encodeRequestFrame(api, version, client, body)));
    });
    const { bodyOffset } = decodeResponseHeader(frame, api, version);
    return codecFor(api.response, version).decode(frame, bodyOffset);
  }

  close(): void {
    this.#socket.destroy();
  }

  async #authenticate(login: SaslLogin): Promise<void> {
    this.#session = null;
    try {
      const lifetimeMs = await authenticate(
        (api, version, body) => this.request(api, version, body),
        login,
      );
      this.#session = {
        login,
        renewalMs: performance.now() + Math.max(MIN_REAUTHENTICATION_MS, lifetimeMs / 2),
      };
    } catch (error) {
      this.close();
      throw error;
    }
  }
}
