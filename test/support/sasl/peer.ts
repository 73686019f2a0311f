import { connect } from "node:net";
import { type Api, APIS } from "../../../src/protocol/apis.ts";
import { codecFor } from "../../../src/protocol/codec/codec.ts";
import type { Encodable, Infer, Message } from "../../../src/protocol/codec/schema.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import { FrameDecoder } from "../../../src/protocol/frame.ts";
import { decodeResponseHeader, encodeRequestFrame } from "../../../src/protocol/header.ts";
import { frame } from "../../unit/server/support/memory-connection.ts";
import { plainMessage, scramFinal, scramFirst, type ScramOptions } from "./credentials.ts";

/**
 * A client that sends any message in any state. Each method writes at once, so calls that are not
 * awaited are pipelined. Most resolve with the outcome as text: an error name, or "closed".
 */
export class SaslPeer {
  /** The broker's last token. */
  challenge = "";
  sessionLifetimeMs = 0;
  isClosed = false;
  readonly #write: (bytes: Buffer) => void;
  readonly #decoder = new FrameDecoder(1024 * 1024);
  readonly #waiting: ((response: Buffer | null) => void)[] = [];
  #isRaw = false;

  constructor(write: (bytes: Buffer) => void) {
    this.#write = write;
  }

  /** Runs `use` on a new TCP connection. */
  static async over<T>(port: number, use: (peer: SaslPeer) => Promise<T>): Promise<T> {
    const socket = connect({ host: "127.0.0.1", port, noDelay: true });
    const peer = new SaslPeer((bytes) => void socket.write(bytes));
    socket.on("data", (chunk) => peer.onData(chunk));
    socket.on("error", () => peer.onClose()).on("close", () => peer.onClose());
    return use(peer).finally(() => socket.destroy());
  }

  onData(chunk: Buffer): void {
    for (const response of this.#decoder.push(chunk)) this.#waiting.shift()!(response);
  }

  onClose(): void {
    this.isClosed = true;
    for (const resolve of this.#waiting.splice(0)) resolve(null);
  }

  /** Sends bytes. Resolves with the next frame, or with null if the connection closes. */
  send(bytes: Buffer): Promise<Buffer | null> {
    if (this.isClosed) return Promise.resolve(null);
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#write(bytes);
    });
  }

  async call<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ): Promise<Infer<Res> | null> {
    const client = { correlationId: 1, clientId: "peer" };
    const response = await this.send(Buffer.concat(encodeRequestFrame(api, version, client, body)));
    if (response === null) return null;
    const { bodyOffset } = decodeResponseHeader(response, api, version);
    return codecFor(api.response, version).decodePrefix(response, bodyOffset);
  }

  async apiVersions(): Promise<string> {
    return outcomeOf(await this.call(APIS.apiVersions, 0, {}));
  }

  async handshake(mechanism: string, version = 1): Promise<string> {
    this.#isRaw = version === 0;
    return outcomeOf(await this.call(APIS.saslHandshake, version, { mechanism }));
  }

  /** Sends a token, by default in the framing that the last handshake has selected. */
  async token(token: string | Buffer, isRaw = this.#isRaw): Promise<string> {
    if (isRaw) {
      const challenge = await this.send(frame(token));
      this.challenge = String(challenge);
      return challenge === null ? "closed" : "NONE";
    }
    const response = await this.call(APIS.saslAuthenticate, 2, { authBytes: Buffer.from(token) });
    this.challenge = String(response?.authBytes);
    this.sessionLifetimeMs = Number(response?.sessionLifetimeMs);
    return outcomeOf(response);
  }

  /** Sends a handshake and the first token. */
  async begin(mechanism: string, token: string, version = 1): Promise<string> {
    await this.handshake(mechanism, version);
    return this.token(token);
  }

  plain(user: string, password?: string): Promise<string> {
    return this.begin("PLAIN", plainMessage(user, password));
  }

  async scram(mechanism: string, user: string, options: ScramOptions = {}, version = 1) {
    const first = await this.begin(mechanism, scramFirst(user), version);
    return first === "NONE"
      ? this.token(scramFinal(mechanism, user, this.challenge, options))
      : first;
  }

  /** Resolves with the salt of a user's SCRAM-SHA-512 credential as text, which is empty if the user has none. */
  async saltOf(user: string): Promise<string> {
    await this.begin("SCRAM-SHA-512", scramFirst(user));
    return Buffer.from(/,s=([^,]+)/.exec(this.challenge)?.[1] ?? "", "base64").toString("latin1");
  }

  /** Sends a request that needs authentication. */
  async probe(topics: readonly { name: string }[] = []): Promise<"served" | "closed"> {
    const request = {
      topics,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    };
    return (await this.call(APIS.metadata, 1, request)) === null ? "closed" : "served";
  }

  /** Like `probe`, with the only API whose requests may overlap. */
  async produce(): Promise<"served" | "closed"> {
    const request = { transactionalId: null, acks: 1, timeoutMs: 1, topicData: [] };
    return (await this.call(APIS.produce, 7, request)) === null ? "closed" : "served";
  }
}

export function outcomeOf(
  response: { errorCode: number; errorMessage?: string | null } | null,
): string {
  if (response === null) return "closed";
  const name = errorName(response.errorCode);
  return (response.errorMessage ?? "") === "" ? name : `${name}: ${response.errorMessage}`;
}
