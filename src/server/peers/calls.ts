import type { Clock } from "../../base/clock.ts";
import type { RpcStream } from "../../base/rpc.ts";
import { codecFor } from "../../protocol/codec/codec.ts";
import type { Encodable, Infer, Message } from "../../protocol/codec/schema.ts";
import { ProtocolError } from "../../protocol/errors/kafka-error.ts";
import { ProtobufError } from "../../rpc/protobuf.ts";
import { type Call, Calls } from "./calls.generated.ts";

/** The key and the schemas of one kind of call. */
export interface CallApi<Req extends Message, Res extends Message> {
  readonly key: number;
  readonly request: Req;
  readonly response: Res;
}

/**
 * Sends a request to one other broker. It always settles. It rejects with NETWORK_EXCEPTION or
 * REQUEST_TIMED_OUT if there is no response, and may then have been executed.
 */
export type SendCall = <Req extends Message, Res extends Message>(
  api: CallApi<Req, Res>,
  apiVersion: number,
  request: Encodable<Req>,
  topicIds?: readonly Buffer[],
) => Promise<Infer<Res>>;

/** A gRPC service through which one broker calls the methods of another broker's `Peer`. */
export interface CallService<Peer> {
  readonly method: string;
  /**
   * How long a request waits for its response. The peer's own timeouts are shorter, and keepalive
   * pings detect an unreachable peer sooner.
   */
  readonly timeoutMs: number;
  /** Returns the peer that sends its requests with `send`. */
  remote(send: SendCall): Peer;
  /** Starts a request and returns its encoded response. Throws ProtocolError if it is malformed. */
  execute(local: Peer, call: Call): Promise<Buffer>;
}

/** Max requests in flight on one stream. */
export const MAX_CALLS = 10_000;
/** A message is sent without waiting for the end of the tick once its bodies reach this size. */
const MAX_BATCH_BYTES = 64 * 1024;

/** Sends the calls of one event loop tick as one gRPC message, in order. */
export class CallBatcher {
  readonly #clock: Pick<Clock, "afterPoll">;
  readonly #stream: RpcStream;
  #calls: Call[] = [];
  #bodyBytes = 0;

  constructor(clock: Pick<Clock, "afterPoll">, stream: RpcStream) {
    this.#clock = clock;
    this.#stream = stream;
  }

  add(call: Call): void {
    if (this.#calls.length === 0) this.#clock.afterPoll(() => this.#flush());
    this.#calls.push(call);
    this.#bodyBytes += call.body.length;
    if (this.#bodyBytes >= MAX_BATCH_BYTES) this.#flush();
  }

  #flush(): void {
    if (this.#calls.length === 0) return;
    this.#stream.send(Calls.encode({ calls: this.#calls }));
    this.#calls = [];
    this.#bodyBytes = 0;
  }
}

/** Decodes a request, passes it to `handle`, and encodes the response. */
export function respond<Req extends Message, Res extends Message>(
  api: CallApi<Req, Res>,
  { apiVersion, body }: Call,
  handle: (request: Infer<Req>) => Promise<Encodable<Res>>,
): Promise<Buffer> {
  const request = codecFor(api.request, apiVersion).decode(body);
  return handle(request).then((response) => codecFor(api.response, apiVersion).encode(response));
}

/** Returns the error for a request that its service does not have. */
export function unsupportedCall({ apiKey, apiVersion }: Call): ProtocolError {
  return new ProtocolError("malformed", `Unsupported API ${apiKey} v${apiVersion}`);
}

/** Whether the error means that a message, or the body of one of its calls, cannot be decoded. */
export function isMalformed(error: unknown): error is ProtobufError | ProtocolError {
  return error instanceof ProtobufError || error instanceof ProtocolError;
}
