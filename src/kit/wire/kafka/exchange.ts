import { type CallContext, type CallResult, CLOSE_CONNECTION } from "../../../intercept/call.ts";
import { type Api, APIS } from "../../../protocol/apis.ts";
import { codecFor } from "../../../protocol/codec/codec.ts";
import type { Message } from "../../../protocol/codec/schema.ts";
import { Writer } from "../../../protocol/codec/writer.ts";
import { ProtocolError } from "../../../protocol/errors/kafka-error.ts";
import {
  type DecodedRequestHeader,
  decodeResponseHeader,
  encodeResponseFrame,
} from "../../../protocol/header.ts";
import type { Struct } from "../../../protocol/requests/layout.ts";
import { UNSUPPORTED_VERSION } from "./api-versions.ts";
import { framed, type Upstream } from "./upstream.ts";

/** Only fetch sessions use the principal, and the broker checks those. */
const UNKNOWN_PRINCIPAL = { name: "" };

/** A decoded message and its frame, which has no size prefix. */
interface Decoded {
  readonly frame: Buffer;
  readonly bodyOffset: number;
  readonly apiVersion: number;
  readonly body: Struct;
}

/**
 * One request of a client and its response. A message that nothing has replaced is relayed byte for byte. A
 * replaced one keeps its header and its unknown tagged fields.
 */
export class Exchange implements CallContext {
  readonly api: Api;
  readonly apiVersion: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  readonly connectionId: string;
  readonly principal = UNKNOWN_PRINCIPAL;
  readonly #upstream: Upstream;
  readonly #request: Decoded;
  #response: Decoded | null = null;
  /** The callbacks of each hook, or null once it has fired. */
  readonly #hooks: Record<"close" | "sending" | "sent", (() => void)[] | null> = {
    close: [],
    sending: [],
    sent: [],
  };

  /** Throws ProtocolError if the request is malformed. */
  constructor(
    { upstream, connectionId }: { readonly upstream: Upstream; readonly connectionId: string },
    api: Api,
    { apiVersion, correlationId, clientId, bodyOffset }: DecodedRequestHeader,
    frame: Buffer,
  ) {
    this.api = api;
    this.apiVersion = apiVersion;
    this.correlationId = correlationId;
    this.clientId = clientId;
    this.connectionId = connectionId;
    this.#upstream = upstream;
    const body = codecFor(api.request, apiVersion).decodePrefix(frame, bodyOffset);
    this.#request = { frame, bodyOffset, apiVersion, body };
  }

  get request(): Struct {
    return this.#request.body;
  }

  /** Sends the request, or a changed copy, before it first awaits. Throws ProtocolError for a bad response. */
  async forward(request: Struct): Promise<Struct | typeof CLOSE_CONNECTION> {
    const { api } = this;
    const frame = await this.#upstream.request(partsOf(this.#request, api.request, request));
    if (frame === null) return CLOSE_CONNECTION;
    const { correlationId, bodyOffset } = decodeResponseHeader(frame, api, this.apiVersion);
    if (correlationId !== this.correlationId) {
      const message = `The response has correlation id ${correlationId} instead of ${this.correlationId}`;
      throw new ProtocolError("malformed", message);
    }
    // A broker rejects a version of ApiVersions that it does not know in version 0 (KIP-511).
    const isRejected =
      api === APIS.apiVersions &&
      frame.length >= bodyOffset + 2 &&
      frame.readInt16BE(bodyOffset) === UNSUPPORTED_VERSION;
    const apiVersion = isRejected ? 0 : this.apiVersion;
    const body = codecFor(api.response, apiVersion).decodePrefix(frame, bodyOffset);
    this.#response = { frame, bodyOffset, apiVersion, body };
    return body;
  }

  /** Returns the frame for the client, with its size prefix. */
  encode(response: Exclude<CallResult, symbol>): Buffer[] {
    return this.#response === null
      ? encodeResponseFrame(this.api, this.apiVersion, this.correlationId, response)
      : framed(partsOf(this.#response, this.api.response, response));
  }

  onClose(callback: () => void): void {
    this.#on("close", callback);
  }

  onSending(callback: () => void): void {
    this.#on("sending", callback);
  }

  onSent(callback: () => void): void {
    this.#on("sent", callback);
  }

  /** Runs the callbacks of a hook, the first time that it is called for it. */
  fire(hook: "close" | "sending" | "sent"): void {
    const callbacks = this.#hooks[hook] ?? [];
    this.#hooks[hook] = null;
    for (const callback of callbacks) callback();
  }

  #on(hook: "close" | "sending" | "sent", callback: () => void): void {
    const callbacks = this.#hooks[hook];
    if (callbacks === null) callback();
    else callbacks.push(callback);
  }
}

function partsOf(original: Decoded, message: Message, body: Struct): Buffer[] {
  if (body === original.body) return [original.frame];
  const writer = new Writer();
  codecFor(message, original.apiVersion).encodeTo(writer, body);
  return [original.frame.subarray(0, original.bodyOffset), ...writer.finish()];
}
