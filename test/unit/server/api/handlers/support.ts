import type { Offload } from "../../../../../src/base/offload.ts";
import { ANONYMOUS } from "../../../../../src/server/security/principal.ts";
import { codecFor, joined } from "../../../../../src/protocol/codec/codec.ts";
import { FRAME_SIZE_BYTES } from "../../../../../src/protocol/frame.ts";
import { decodeResponseHeader } from "../../../../../src/protocol/header.ts";
import type { Encodable, Infer, Message } from "../../../../../src/protocol/codec/schema.ts";
import type { RequestContext, TypedApiHandler } from "../../../../../src/server/api/api-handler.ts";
import { UNRESTRICTED } from "../../../../../src/server/security/acl/access.ts";

/** A request context whose connection the test can close. */
export class FakeContext implements RequestContext {
  principal = ANONYMOUS;
  sasl = null;
  access = UNRESTRICTED;
  readonly apiVersion: number;
  readonly correlationId = 1;
  readonly clientId: string | null;
  readonly clientHost = "127.0.0.1";
  connectionId = "1";
  readonly listenerName = "PLAINTEXT";
  readonly #callbacks: (() => void)[] = [];
  readonly #sentCallbacks: (() => void)[] = [];

  constructor(apiVersion: number, clientId: string | null = "test") {
    this.apiVersion = apiVersion;
    this.clientId = clientId;
  }

  onClose(callback: () => void): void {
    this.#callbacks.push(callback);
  }

  onDisconnect(callback: () => void): void {
    this.#callbacks.push(callback);
  }

  close(): void {
    for (const callback of this.#callbacks) callback();
  }

  onSending(): void {
    // Only the ledger uses this hook, and no handler does.
  }

  onSent(callback: () => void): void {
    this.#sentCallbacks.push(callback);
  }

  /** Simulates that the response has been sent. */
  sent(): void {
    for (const callback of this.#sentCallbacks.splice(0)) callback();
  }
}

/**
 * Calls a handler with an encoded request and decodes its response, which checks that both fit the
 * API version. Returns the symbol if the handler returns one.
 */
export async function call<Req extends Message, Res extends Message>(
  handler: TypedApiHandler<Req, Res>,
  context: FakeContext,
  request: Encodable<Req>,
): Promise<Infer<Res> | symbol> {
  const { apiVersion } = context;
  const bytes = codecFor(handler.api.request as Req, apiVersion).encode(request);
  const reply = await handler.respond(bytes, 0, context);
  if (typeof reply === "symbol") return reply;
  const frame = joined(reply).subarray(FRAME_SIZE_BYTES);
  const { bodyOffset } = decodeResponseHeader(frame, handler.api, apiVersion);
  return codecFor(handler.api.response as Res, apiVersion).decode(frame, bodyOffset);
}

/** An Offload for tests that use only uncompressed batches. */
export const NO_OFFLOAD: Offload = {
  decompress: () => Promise.reject(new Error("unexpected decompression")),
  compress: () => Promise.reject(new Error("unexpected compression")),
};

/** A verifier for tests that produce no transactional batches. */
export const NO_VERIFIER = {
  appendVerified: (): never => {
    throw new Error("unexpected transactional batch");
  },
};
