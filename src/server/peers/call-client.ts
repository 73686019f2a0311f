import type { Clock, Timer } from "../../base/clock.ts";
import type { Rpc, RpcAddress, RpcStream } from "../../base/rpc.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { codecFor } from "../../protocol/codec/codec.ts";
import type { Encodable, Infer, Message } from "../../protocol/codec/schema.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { checkHello, encodeHello, type Hello } from "../../rpc/hello.ts";
import { type CallApi, CallBatcher, type CallService, isMalformed, MAX_CALLS } from "./calls.ts";
import { type Call, Calls } from "./calls.generated.ts";

export interface CallClientDependencies {
  readonly service: Pick<CallService<unknown>, "method" | "timeoutMs">;
  readonly rpc: Pick<Rpc, "open">;
  readonly clock: Pick<Clock, "afterPoll">;
  readonly timers: TimerQueue;
  /** Returns this node's current handshake. */
  readonly hello: () => Hello;
  /** Returns a broker's peer address, or null if it has not registered one. */
  readonly addressOf: (nodeId: number) => RpcAddress | null;
}

interface PendingCall {
  readonly call: Call;
  readonly resolve: (body: Buffer) => void;
  readonly reject: (error: KafkaError) => void;
  readonly timer: Timer;
}

/**
 * Sends the calls of one service to one other broker. The stream is opened by the first request, and again
 * by the first one after it has ended, so a service that is not used has no streams.
 */
export class CallClient {
  readonly #dependencies: CallClientDependencies;
  readonly #nodeId: number;
  /** By correlation id, in the order of the requests. */
  readonly #pending = new Map<number, PendingCall>();
  #nextCorrelationId = 1;
  #stream: RpcStream | null = null;
  /**
   * Null until the peer has accepted the stream. Nothing is sent before, because the peer may accept
   * an abandoned stream after its successor, and would then execute requests out of order.
   */
  #requests: CallBatcher | null = null;
  #isClosed = false;

  constructor(dependencies: CallClientDependencies, nodeId: number) {
    this.#dependencies = dependencies;
    this.#nodeId = nodeId;
  }

  /** Closes the stream. Pending and later requests reject with NETWORK_EXCEPTION. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#disconnect("this node is shutting down");
  }

  /** See `SendCall`. */
  async call<Req extends Message, Res extends Message>(
    api: CallApi<Req, Res>,
    apiVersion: number,
    request: Encodable<Req>,
    topicIds: readonly Buffer[] = [],
  ): Promise<Infer<Res>> {
    const correlationId = this.#nextCorrelationId;
    this.#nextCorrelationId += 1;
    try {
      const body = codecFor(api.request, apiVersion).encode(request);
      const call = { correlationId, apiKey: api.key, apiVersion, body, topicIds };
      const response = await this.#send(call);
      return codecFor(api.response, apiVersion).decode(response);
    } catch (error) {
      throw isMalformed(error) ? this.#networkError(error.message) : error;
    }
  }

  #send(call: Call): Promise<Buffer> {
    if (this.#isClosed) throw this.#networkError("this node is shutting down");
    if (this.#pending.size >= MAX_CALLS) throw this.#networkError("too many requests are pending");
    this.#stream ??= this.#connect();
    const { timeoutMs } = this.#dependencies.service;
    return new Promise((resolve, reject) => {
      const timer = this.#dependencies.timers.after(timeoutMs, () => {
        this.#pending.delete(call.correlationId);
        const message = `Broker ${this.#nodeId} did not respond within ${timeoutMs} ms`;
        reject(new KafkaError("REQUEST_TIMED_OUT", message));
      });
      this.#pending.set(call.correlationId, { call, resolve, reject, timer });
      this.#requests?.add(call);
    });
  }

  #connect(): RpcStream {
    const { rpc, hello, addressOf, service } = this.#dependencies;
    const address = addressOf(this.#nodeId);
    if (address === null) throw this.#networkError("the broker is not registered");
    const stream = rpc.open(address, service.method, encodeHello(hello()), {
      onOpen: (peerHello) => this.#onOpen(stream, peerHello),
      onMessage: (message) => this.#onMessage(message),
      onEnd: ({ message }) => this.#disconnect(message),
    });
    return stream;
  }

  #onOpen(stream: RpcStream, peerHello: Buffer): void {
    const { clock, hello } = this.#dependencies;
    const result = checkHello(peerHello, hello());
    if (result.kind === "rejected") {
      this.#disconnect(result.message);
    } else if (result.hello.nodeId === this.#nodeId) {
      this.#requests = new CallBatcher(clock, stream);
      for (const { call } of this.#pending.values()) this.#requests.add(call);
    } else {
      this.#disconnect(`node ${result.hello.nodeId} is at its address`);
    }
  }

  #onMessage(message: Buffer): void {
    try {
      for (const { correlationId, body } of Calls.decode(message).calls) {
        const pending = this.#pending.get(correlationId);
        this.#pending.delete(correlationId);
        pending?.timer.cancel();
        pending?.resolve(body);
      }
    } catch (error) {
      if (!isMalformed(error)) throw error;
      this.#disconnect(error.message);
    }
  }

  #disconnect(cause: string): void {
    this.#stream?.destroy();
    this.#stream = null;
    this.#requests = null;
    for (const { timer, reject } of this.#pending.values()) {
      timer.cancel();
      reject(this.#networkError(cause));
    }
    this.#pending.clear();
  }

  #networkError(cause: string): KafkaError {
    return new KafkaError(
      "NETWORK_EXCEPTION",
      `Request to broker ${this.#nodeId} failed: ${cause}`,
    );
  }
}
