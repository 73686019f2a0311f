import type { Clock } from "../../base/clock.ts";
import type { RpcService, RpcStream, RpcStreamListener } from "../../base/rpc.ts";
import { type Api, APIS } from "../../protocol/apis.ts";
import { codecFor } from "../../protocol/codec/codec.ts";
import type { Encodable, Infer, Message } from "../../protocol/codec/schema.ts";
import { ProtocolError } from "../../protocol/errors/kafka-error.ts";
import { checkHello, encodeHello, type Hello } from "../../rpc/hello.ts";
import { uuidField } from "../../rpc/protobuf.ts";
import type { TransactionPeer } from "../transaction/contract.ts";
import { CallBatcher, isMalformed, MAX_CALLS } from "./transaction-calls.ts";
import { type TransactionCall, TransactionCalls } from "./transactions.generated.ts";

export interface TransactionServerDependencies {
  readonly clock: Pick<Clock, "afterPoll">;
  /** Returns this node's current handshake. */
  readonly hello: () => Hello;
  /** This broker's own transaction coordinator and partitions. */
  readonly local: TransactionPeer;
}

/** Max bytes of responses queued for a broker that keeps sending requests without reading. */
const MAX_QUEUED_BYTES = 16 * 1024 * 1024;

/**
 * Serves the transaction requests of other brokers, in the order in which each broker sent them.
 *
 * A broker's new stream aborts its previous one. Otherwise a marker could be read from the old stream
 * after its retry has succeeded on the new one, and end the producer's next transaction: under the
 * classic protocol both have the same epoch.
 */
export class TransactionServer {
  readonly #dependencies: TransactionServerDependencies;
  /** The current stream of each broker, by node id. */
  readonly #streams = new Map<number, RpcStream>();

  constructor(dependencies: TransactionServerDependencies) {
    this.#dependencies = dependencies;
  }

  /** The stream handler to register under TRANSACTIONS_SERVICE. */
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
    const start = (call: TransactionCall): void => {
      inFlightCount += 1;
      void this.#execute(call).then((body) => {
        inFlightCount -= 1;
        responses.add({ ...call, body, topicIds: [] });
      }, onError);
    };
    return {
      onMessage: (message) => {
        try {
          const { calls } = TransactionCalls.decode(message);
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

  /** Starts a request and returns its encoded response. Throws ProtocolError if it is malformed. */
  #execute(call: TransactionCall): Promise<Buffer> {
    const { local } = this.#dependencies;
    // Earlier versions of AddPartitionsToTxn are those of clients, and have other fields.
    if (call.apiKey === APIS.addPartitionsToTxn.key && call.apiVersion >= 4) {
      const topicIds = call.topicIds.map((bytes) => uuidField(bytes, "topic_ids"));
      return respond(APIS.addPartitionsToTxn, call, (request) =>
        local.addPartitionsToTxn(request, topicIds),
      );
    }
    if (call.apiKey === APIS.writeTxnMarkers.key) {
      return respond(APIS.writeTxnMarkers, call, (request) => local.writeTxnMarkers(request));
    }
    throw new ProtocolError("malformed", `Unsupported API ${call.apiKey} v${call.apiVersion}`);
  }
}

function respond<Req extends Message, Res extends Message>(
  api: Api<Req, Res>,
  { apiVersion, body }: TransactionCall,
  handle: (request: Infer<Req>) => Promise<Encodable<Res>>,
): Promise<Buffer> {
  const request = codecFor(api.request, apiVersion).decode(body);
  return handle(request).then((response) => codecFor(api.response, apiVersion).encode(response));
}
