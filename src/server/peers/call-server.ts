import type { Clock } from "../../base/clock.ts";
import type { RpcService, RpcStream, RpcStreamListener } from "../../base/rpc.ts";
import { checkHello, encodeHello, type Hello } from "../../rpc/hello.ts";
import { CallBatcher, isMalformed, MAX_CALLS } from "./calls.ts";
import { type Call, Calls } from "./calls.generated.ts";

export interface CallServerDependencies {
  readonly clock: Pick<Clock, "afterPoll">;
  /** Returns this node's current handshake. */
  readonly hello: () => Hello;
  /** See `CallService.execute`. */
  readonly execute: (call: Call) => Promise<Buffer>;
}

/** Max bytes of responses queued for a broker that keeps sending requests without reading. */
const MAX_QUEUED_BYTES = 16 * 1024 * 1024;

/**
 * Serves the calls of other brokers, in the order in which each broker sent them.
 *
 * A broker's new stream aborts its previous one. Otherwise a marker could be read from the old stream
 * after its retry has succeeded on the new one, and end the producer's next transaction: under the
 * classic protocol both have the same epoch.
 */
export class CallServer {
  readonly #dependencies: CallServerDependencies;
  /** The current stream of each broker, by node id. */
  readonly #streams = new Map<number, RpcStream>();

  constructor(dependencies: CallServerDependencies) {
    this.#dependencies = dependencies;
  }

  /** The stream handler to register under the service's method. */
  readonly service: RpcService = ({ bytes }) => {
    const self = this.#dependencies.hello();
    const result = checkHello(bytes, self);
    if (result.kind === "rejected") return result;
    return {
      kind: "admitted",
      response: encodeHello(self),
      onStream: (stream) => this.#accept(result.hello.nodeId, stream),
    };
  };

  #accept(nodeId: number, stream: RpcStream): RpcStreamListener {
    this.#streams.get(nodeId)?.destroy();
    this.#streams.set(nodeId, stream);
    const responses = new CallBatcher(this.#dependencies.clock, stream);
    let inFlightCount = 0;
    const drop = (): void => {
      stream.destroy();
      if (this.#streams.get(nodeId) === stream) this.#streams.delete(nodeId);
    };
    const onError = (error: unknown): void => {
      if (!isMalformed(error)) throw error;
      drop();
    };
    const start = (call: Call): void => {
      inFlightCount += 1;
      void this.#dependencies.execute(call).then((body) => {
        inFlightCount -= 1;
        responses.add({ ...call, body, topicIds: [] });
      }, onError);
    };
    return {
      onMessage: (message) => {
        try {
          const { calls } = Calls.decode(message);
          const isOverloaded =
            inFlightCount + calls.length > MAX_CALLS || stream.queuedBytes > MAX_QUEUED_BYTES;
          if (isOverloaded) drop();
          else for (const call of calls) start(call);
        } catch (error) {
          onError(error);
        }
      },
      onEnd: drop,
    };
  }
}
