import { type Clock, schedulePeerTimeout, type Timer } from "../../base/clock.ts";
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
import {
  type ControlResponse,
  type ControlRequest,
  decodeControlRequest,
  encodeControlResponse,
} from "./control-codec.ts";
import { type BrokerAddress, PROBE_SERVICE, Reachability } from "./reachability.ts";

/**
 * Describes a broker that is gone: it has no control stream and has failed a probe (rule `fast-failure-detection`).
 */
export interface LostSession {
  readonly brokerId: number;
  /** The broker epoch from its last request, or from its registration. */
  readonly brokerEpoch: number;
  /**
   * Whether the stream was closed abruptly from the broker's side (`reset`), broke in another way
   * (`lost`), was closed cleanly (`ended`), or was never opened to this controller (`absent`).
   */
  readonly how: "reset" | "lost" | "ended" | "absent";
}

/** A broker that is registered and unfenced when this node becomes the active controller. */
export interface ExpectedBroker {
  readonly brokerId: number;
  readonly brokerEpoch: number;
  readonly address: RpcAddress;
}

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
  /** Returns the address at which to probe a broker. Default: the one that it advertises. */
  readonly addressOf?: (brokerId: number, advertised: RpcAddress) => RpcAddress;
  /** Returns the unfenced brokers, with their advertised addresses. */
  readonly activeBrokers: () => readonly BrokerAddress[];
  /** Whether a broker is served even if it accepts no connections, as in Kafka. Default: false. */
  readonly ignoresReachability?: boolean;
  /** Executes a request on the controller. Rejects with KafkaError or ProtocolError. */
  readonly serve: (request: ControllerRequest, from: Hello) => Promise<ControllerResponse>;
  readonly onSessionLost: (session: LostSession) => void;
}

interface Session {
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
/** How long a new active controller waits for brokers to connect before it probes them. */
const EXPECTED_WITHIN_MS = 200;
/**
 * The delay between the two probes. Requiring two refused connections rules out a transient failure
 * and still detects a crash within 300 ms.
 */
const SECOND_PROBE_MS = 100;
/**
 * How long a broker whose stream was reset has to reconnect or to reply to the probe. Safety does
 * not depend on it: it only spares a live broker the loss of its leaderships.
 */
const REPLY_TIMEOUT_MS = 500;

/**
 * The controller's side of the control streams. It serves broker requests, and reports a broker
 * whose stream has ended and which fails a probe. It does not serve a broker that accepts no
 * connections.
 */
export class ControlServer {
  /** The stream handler to register under CONTROL_SERVICE. */
  readonly service: RpcService = (opening) => this.#admit(opening);
  /** The stream handler to register under INDIRECT_PROBE_SERVICE. */
  readonly probeService: RpcService = (opening) => this.#reachability.service(opening);
  readonly #dependencies: ControlServerDependencies;
  readonly #options: ControlServerOptions;
  /** The most recent session of each node, by node id. */
  readonly #sessions = new Map<number, Session>();
  readonly #probes = new Map<number, Probe>();
  readonly #reachability: Reachability;
  #expecting: Timer | null = null;
  #lastRejection = "";
  #isClosed = false;

  constructor(dependencies: ControlServerDependencies, options: ControlServerOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#reachability = new Reachability({
      ...dependencies,
      hello: options.hello,
      addressOf: (brokerId, advertised) => this.#addressOf(brokerId, advertised),
    });
  }

  /**
   * Called when this node becomes the active controller. Probes the given brokers unless they
   * connect shortly, because one may have crashed together with the previous controller.
   * `resetLeaderId` is that controller, if its Raft stream to this node was reset.
   */
  expect(brokers: readonly ExpectedBroker[], resetLeaderId: number | null = null): void {
    this.#expecting?.cancel();
    // Since these probes began, another controller may have renewed the brokers' leases.
    for (const probe of this.#probes.values()) probe.cancel();
    this.#probes.clear();
    this.#reachability.clear();
    this.#expecting = this.#dependencies.clock.after(EXPECTED_WITHIN_MS, () => {
      for (const { brokerId, brokerEpoch, address } of brokers) {
        if (this.#sessions.has(brokerId) || this.#probes.has(brokerId)) continue;
        const how = brokerId === resetLeaderId ? "reset" : "absent";
        this.#probe(address, { brokerId, brokerEpoch, how });
      }
    });
  }

  /** Ends all streams and probes. Responses that complete later are dropped. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#expecting?.cancel();
    this.#reachability.close();
    for (const { stream } of this.#sessions.values()) stream.end();
    for (const probe of this.#probes.values()) probe.cancel();
    this.#sessions.clear();
    this.#probes.clear();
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
      onStream: (stream) => this.#openSession(hello, stream),
    };
  }

  #openSession(hello: Hello, stream: RpcStream) {
    const { nodeId, brokerEpoch } = hello;
    const resetCountsFromMs =
      this.#dependencies.clock.nowMs() + (this.#sessions.has(nodeId) ? 2 * PING_MS : 0);
    const session: Session = { hello, stream, brokerEpoch, requestCount: 0, resetCountsFromMs };
    // The node is evidently alive, so cancel any probe and replace its old stream.
    this.#probes.get(nodeId)?.cancel();
    this.#probes.delete(nodeId);
    this.#sessions.get(nodeId)?.stream.destroy();
    this.#sessions.set(nodeId, session);
    return {
      onMessage: (bytes: Buffer) => this.#onMessage(session, bytes),
      onEnd: (end: RpcEnd) => this.#onEnd(session, end),
    };
  }

  #onMessage(session: Session, bytes: Buffer): void {
    let request: ControlRequest;
    try {
      request = decodeControlRequest(bytes);
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      this.#closeSession(session, `malformed request: ${error.message}`);
      return;
    }
    if (session.requestCount === MAX_REQUESTS) {
      this.#closeSession(session, `more than ${MAX_REQUESTS} requests in flight`);
      return;
    }
    if (session.stream.queuedBytes > MAX_QUEUED_BYTES) {
      this.#closeSession(session, "the node does not read its responses");
      return;
    }
    if (request.brokerEpoch !== null) session.brokerEpoch = request.brokerEpoch;
    session.requestCount += 1;
    void this.#outcomeOf(request, session).then((outcome) => {
      session.requestCount -= 1;
      const { correlationId } = request;
      session.stream.send(encodeControlResponse({ correlationId, outcome }));
    });
  }

  async #outcomeOf(
    { apiKey, apiVersion, body }: ControlRequest,
    session: Session,
  ): Promise<ControlResponse["outcome"]> {
    const { serve, leader, ignoresReachability = false } = this.#options;
    try {
      const request = { apiKey, apiVersion, body };
      const test = ignoresReachability ? null : this.#startTest(session, request);
      if (test !== null) {
        await test;
        this.#checkReachable(session);
      }
      const response = await serve(request, session.hello);
      return { kind: "success", response: response };
    } catch (error) {
      return { kind: "error", ...this.#errorOf(error), leader: leader() };
    }
  }

  /**
   * Starts a test of whether the broker accepts connections, if one is needed (rule
   * `two-way-reachability`). Returns the test if the request must wait for it, and otherwise null.
   */
  #startTest({ hello, brokerEpoch }: Session, request: ControllerRequest): Promise<void> | null {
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
  #checkReachable(session: Session): void {
    const { nodeId } = session.hello;
    const isConnected = this.#sessions.get(nodeId) === session;
    if (isConnected && this.#reachability.resultOf(nodeId) !== "unreachable") return;
    throw new KafkaError(
      "NOT_CONTROLLER",
      `The controller cannot connect to broker ${nodeId}. Check that its address is correct and that no firewall blocks it.`,
    );
  }

  #addressOf(brokerId: number, advertised: RpcAddress): RpcAddress {
    return this.#options.addressOf?.(brokerId, advertised) ?? advertised;
  }

  #errorOf(error: unknown): { readonly error: ErrorName; readonly message: string } {
    if (error instanceof KafkaError) return { error: error.errorName, message: error.message };
    if (error instanceof ProtocolError) return { error: "INVALID_REQUEST", message: error.message };
    this.#dependencies.logger.error(
      { error },
      "Unexpected error while handling a request from another node",
    );
    return { error: "UNKNOWN_SERVER_ERROR", message: "Unexpected error on the controller" };
  }

  /** Closes the stream of a node that violated the protocol. */
  #closeSession(session: Session, message: string): void {
    const { nodeId } = session.hello;
    this.#dependencies.logger.warn(
      { nodeId },
      `Closing the control stream of node ${nodeId}: ${message}`,
    );
    session.stream.destroy();
    if (this.#sessions.get(nodeId) === session) this.#sessions.delete(nodeId);
  }

  #onEnd(session: Session, { kind }: RpcEnd): void {
    const { hello, brokerEpoch } = session;
    const { nodeId, address } = hello;
    if (this.#sessions.get(nodeId) !== session) return;
    this.#sessions.delete(nodeId);
    if (this.#isClosed || brokerEpoch === null || address === null) return;
    const isReset =
      kind === "reset" && this.#dependencies.clock.nowMs() >= session.resetCountsFromMs;
    const how = isReset || kind === "ended" ? kind : "lost";
    this.#probe(address, { brokerId: nodeId, brokerEpoch, how });
  }

  #probe(advertised: RpcAddress, session: LostSession): void {
    const address = this.#addressOf(session.brokerId, advertised);
    const opening = encodeHello(this.#options.hello());
    const target = { address, opening, isReset: session.how === "reset" };
    const probe = new Probe(this.#dependencies, target, (isGone) => {
      this.#probes.delete(session.brokerId);
      if (isGone) this.#options.onSessionLost(session);
    });
    this.#probes.set(session.brokerId, probe);
  }
}

/** Whether the request is a heartbeat that asks for controlled shutdown, which only gives up leaderships. */
function wantsShutDown({ apiKey, apiVersion, body }: ControllerRequest): boolean {
  const { key, minVersion, maxVersion, request } = CONTROLLER_APIS.brokerHeartbeat;
  if (apiKey !== key || apiVersion < minVersion || apiVersion > maxVersion) return false;
  return codecFor(request, apiVersion).decode(body).wantShutDown;
}

interface ProbeTarget {
  readonly address: RpcAddress;
  readonly opening: Buffer;
  /** Whether the broker's stream was reset. */
  readonly isReset: boolean;
}

/**
 * Checks whether a broker is gone by connecting to its address twice. It is gone if both connections
 * are refused. After a reset it is also gone if it does not reply, because a container's address
 * vanishes with its process. That is safe, since a live broker gives up its lease with its stream.
 */
class Probe {
  readonly #dependencies: ControlServerDependencies;
  readonly #target: ProbeTarget;
  readonly #onResult: (isGone: boolean) => void;
  readonly #deadline: Timer | null = null;
  #stream: RpcStream | null = null;
  #timer: Timer | null = null;

  constructor(
    dependencies: ControlServerDependencies,
    target: ProbeTarget,
    onResult: (isGone: boolean) => void,
  ) {
    const { clock } = dependencies;
    this.#dependencies = dependencies;
    this.#target = target;
    this.#onResult = onResult;
    if (target.isReset) {
      this.#deadline = schedulePeerTimeout(clock, REPLY_TIMEOUT_MS, () => this.#finish(true));
    }
    this.#attempt(() => {
      this.#timer = clock.after(SECOND_PROBE_MS, () => this.#attempt(() => this.#finish(true)));
    });
  }

  cancel(): void {
    this.#stream?.destroy();
    this.#timer?.cancel();
    this.#deadline?.cancel();
  }

  #finish(isGone: boolean): void {
    this.cancel();
    this.#onResult(isGone);
  }

  #attempt(onFailed: () => void): void {
    const { address, opening, isReset } = this.#target;
    this.#stream = this.#dependencies.rpc.open(address, PROBE_SERVICE, opening, {
      onMessage: () => undefined,
      onEnd: ({ kind }) => {
        if (kind === "refused" || (isReset && kind === "lost")) onFailed();
        else this.#finish(false);
      },
    });
  }
}
