import { InvariantError } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import {
  PING_MS,
  type Rpc,
  type RpcAddress,
  type RpcAdmission,
  type RpcEnd,
  type RpcOpening,
  type RpcService,
  type RpcStream,
} from "../../base/rpc.ts";
import { CONTROLLER_APIS } from "../../protocol/apis.ts";
import { codecFor } from "../../protocol/codec/codec.ts";
import { type ErrorName, KafkaError, ProtocolError } from "../../protocol/errors/kafka-error.ts";
import { encodeHello, type Hello, checkHello } from "../../rpc/hello.ts";
import { ProtobufError } from "../../rpc/protobuf.ts";
import type { LeaderAndEpoch } from "../../raft/raft-client.ts";
import type { ControllerResponse, ControllerRequest } from "../controller/apis.ts";
import type { FailureDetector } from "../controller/fencing/failure-detector.ts";
import {
  type ControlResponse,
  type ControlRequest,
  decodeControlRequest,
  encodeControlResponse,
} from "./control-codec.ts";
import { type BrokerAddress, Reachability } from "./reachability.ts";

export interface ControlServerDependencies {
  readonly rpc: Pick<Rpc, "open">;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface ControlServerOptions {
  /** Returns this node's current handshake. */
  readonly hello: () => Hello;
  /**
   * Returns the current quorum leader, which error responses include so that the broker can
   * redirect.
   */
  readonly leader: () => LeaderAndEpoch;
  /** Returns the address at which to test a broker. Default: the one that it advertises. */
  readonly addressOf?: (brokerId: number, advertised: RpcAddress) => RpcAddress;
  /** Returns the unfenced brokers, with their advertised addresses. */
  readonly activeBrokers: () => readonly BrokerAddress[];
  /** Whether a broker is served even if it accepts no connections, as in Kafka. Default: false. */
  readonly ignoresReachability?: boolean;
  /** Executes a request on the controller. Rejects with KafkaError or ProtocolError. */
  readonly serve: (request: ControllerRequest, from: Hello) => Promise<ControllerResponse>;
  readonly failureDetector: FailureDetector;
}

/** One node's control stream, and its state. */
interface Connection {
  readonly hello: Hello;
  readonly stream: RpcStream;
  /** The most recent broker epoch that the broker sent. */
  brokerEpoch: number | null;
  /** The number of requests in flight. */
  requestCount: number;
  /**
   * The time from which a reset shows that the broker has no lease. A stream that replaces another
   * may be a delayed, abandoned attempt, and the broker may still rely on the replaced one until its
   * ping times out.
   */
  readonly resetCountsFromMs: number;
}

/** Max in-flight requests per stream; more than a well-behaved client ever sends. */
const MAX_REQUESTS = 2_000;
/** Max bytes of responses queued for a node that keeps sending requests without reading. */
const MAX_QUEUED_BYTES = 64 * 1024 * 1024;

/**
 * The controller's side of the control streams. It serves broker requests, unless the broker accepts
 * no connections. When a broker's stream ends, it has the FailureDetector probe that broker.
 */
export class ControlServer {
  /** The stream handler to register under CONTROL_SERVICE. */
  readonly service: RpcService = (opening) => this.#admit(opening);
  /** The stream handler to register under INDIRECT_PROBE_SERVICE. */
  readonly probeService: RpcService = (opening) => this.#reachability.service(opening);
  readonly #dependencies: ControlServerDependencies;
  readonly #options: ControlServerOptions;
  /** The most recent connection of each node, by node id. */
  readonly #connections = new Map<number, Connection>();
  readonly #reachability: Reachability;
  #lastRejection = "";
  #isClosed = false;

  constructor(dependencies: ControlServerDependencies, options: ControlServerOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#reachability = new Reachability({
      ...dependencies,
      hello: options.hello,
      addressOf: (brokerId, advertised) => options.addressOf?.(brokerId, advertised) ?? advertised,
    });
  }

  hasStreamFrom(nodeId: number): boolean {
    return this.#connections.has(nodeId);
  }

  /** Forgets which brokers accept connections. Called when this node becomes the active controller. */
  forgetReachability(): void {
    this.#reachability.clear();
  }

  /** Ends all streams. Responses that complete later are dropped. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#reachability.close();
    for (const { stream } of this.#connections.values()) stream.end();
    this.#connections.clear();
  }

  #admit({ bytes, remote }: RpcOpening): RpcAdmission {
    if (this.#isClosed) return { kind: "rejected", message: "The node is shutting down" };
    const self = this.#options.hello();
    const result = checkHello(bytes, self);
    if (result.kind === "rejected") {
      const { message } = result;
      if (message !== this.#lastRejection) {
        this.#lastRejection = message;
        this.#dependencies.logger.warn({ remote }, `Rejected a control stream: ${message}`);
      }
      return { kind: "rejected", message };
    }
    const { hello } = result;
    return {
      kind: "admitted",
      response: encodeHello(self),
      onStream: (stream) => this.#acceptStream(hello, stream),
    };
  }

  #acceptStream(hello: Hello, stream: RpcStream) {
    const { nodeId, brokerEpoch } = hello;
    const resetCountsFromMs =
      this.#dependencies.clock.nowMs() + (this.#connections.has(nodeId) ? 2 * PING_MS : 0);
    const connection: Connection = {
      hello,
      stream,
      brokerEpoch,
      requestCount: 0,
      resetCountsFromMs,
    };
    // The node is evidently alive, so cancel any probe and replace its old stream.
    this.#options.failureDetector.cancelProbe(nodeId);
    this.#connections.get(nodeId)?.stream.destroy();
    this.#connections.set(nodeId, connection);
    return {
      onMessage: (bytes: Buffer) => this.#onMessage(connection, bytes),
      onEnd: (end: RpcEnd) => this.#onStreamEnd(connection, end),
    };
  }

  #onMessage(connection: Connection, bytes: Buffer): void {
    let request: ControlRequest;
    try {
      request = decodeControlRequest(bytes);
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      this.#closeStream(connection, `malformed request: ${error.message}`);
      return;
    }
    if (connection.requestCount === MAX_REQUESTS) {
      this.#closeStream(connection, `more than ${MAX_REQUESTS} requests in flight`);
      return;
    }
    if (connection.stream.queuedBytes > MAX_QUEUED_BYTES) {
      this.#closeStream(connection, "the node does not read its responses");
      return;
    }
    if (request.brokerEpoch !== null) connection.brokerEpoch = request.brokerEpoch;
    connection.requestCount += 1;
    void this.#outcomeOf(request, connection).then((outcome) => {
      connection.requestCount -= 1;
      const { correlationId } = request;
      connection.stream.send(encodeControlResponse({ correlationId, outcome }));
    });
  }

  async #outcomeOf(
    { apiKey, apiVersion, body }: ControlRequest,
    connection: Connection,
  ): Promise<ControlResponse["outcome"]> {
    const { serve, leader, ignoresReachability = false } = this.#options;
    try {
      const request = { apiKey, apiVersion, body };
      const test = ignoresReachability ? null : this.#startTest(connection, request);
      if (test !== null) {
        await test;
        this.#checkReachable(connection);
      }
      const response = await serve(request, connection.hello);
      return { kind: "success", response: response };
    } catch (error) {
      return { kind: "error", ...this.#errorOf(error), leader: leader() };
    }
  }

  /**
   * Starts a test of whether the broker accepts connections, if one is needed (rule
   * `two-way-reachability`). Returns the test if the request must wait for it, and otherwise null.
   */
  #startTest({ hello, brokerEpoch }: Connection, request: ControllerRequest): Promise<void> | null {
    const { nodeId: brokerId, address } = hello;
    if (brokerEpoch === null || address === null) return null;
    const active = this.#options.activeBrokers();
    const selfId = this.#options.hello().nodeId;
    const others = active.filter((each) => each.brokerId !== brokerId && each.brokerId !== selfId);
    const last = this.#reachability.resultOf(brokerId);
    // An old success is not enough to unfence a broker, or to let it remove its successors from an ISR.
    const isCritical =
      request.apiKey === CONTROLLER_APIS.alterPartition.key ||
      !active.some((each) => each.brokerId === brokerId);
    const mustWait =
      last === "unreachable" || (last === "reachable" && isCritical && others.length > 0);
    if (!mustWait && !this.#reachability.isTestDue(brokerId)) return null;
    const test = this.#reachability.test({ ...hello, address }, others);
    return mustWait && !wantsShutDown(request) ? test : null;
  }

  /**
   * Throws a retriable KafkaError if the broker has failed its test or disconnected during it. Its
   * followers cannot replicate from it, so its lease and its session must expire.
   */
  #checkReachable(connection: Connection): void {
    const { nodeId } = connection.hello;
    const isConnected = this.#connections.get(nodeId) === connection;
    if (isConnected && this.#reachability.resultOf(nodeId) !== "unreachable") return;
    throw new KafkaError(
      "NOT_CONTROLLER",
      `The controller cannot connect to broker ${nodeId}. Check that its address is correct and that no firewall blocks it.`,
    );
  }

  #errorOf(error: unknown): { readonly error: ErrorName; readonly message: string } {
    if (error instanceof InvariantError) throw error;
    if (error instanceof KafkaError) return { error: error.errorName, message: error.message };
    if (error instanceof ProtocolError) return { error: "INVALID_REQUEST", message: error.message };
    this.#dependencies.logger.error(
      { error },
      "Unexpected error while handling a request from another node",
    );
    return { error: "UNKNOWN_SERVER_ERROR", message: "Unexpected error on the controller" };
  }

  /** Closes the stream of a node that violated the protocol. */
  #closeStream(connection: Connection, message: string): void {
    const { nodeId } = connection.hello;
    this.#dependencies.logger.warn(
      { nodeId },
      `Closing the control stream of node ${nodeId}: ${message}`,
    );
    connection.stream.destroy();
    if (this.#connections.get(nodeId) === connection) this.#connections.delete(nodeId);
  }

  #onStreamEnd(connection: Connection, { kind }: RpcEnd): void {
    const { hello, brokerEpoch } = connection;
    const { nodeId, address } = hello;
    if (this.#connections.get(nodeId) !== connection) return;
    this.#connections.delete(nodeId);
    if (this.#isClosed || brokerEpoch === null || address === null) return;
    const isReset =
      kind === "reset" && this.#dependencies.clock.nowMs() >= connection.resetCountsFromMs;
    const how = isReset || kind === "ended" ? kind : "lost";
    this.#options.failureDetector.probe({ brokerId: nodeId, brokerEpoch, how }, address);
  }
}

/** Whether the request is a heartbeat that asks for controlled shutdown, which only gives up leaderships. */
function wantsShutDown({ apiKey, apiVersion, body }: ControllerRequest): boolean {
  const { key, minVersion, maxVersion, request } = CONTROLLER_APIS.brokerHeartbeat;
  if (apiKey !== key || apiVersion < minVersion || apiVersion > maxVersion) return false;
  return codecFor(request, apiVersion).decode(body).wantShutDown;
}
