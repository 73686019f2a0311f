import { addressText } from "../../base/address.ts";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import {
  callOnce,
  LOOKUP_TIMED_OUT,
  PROBE_SERVICE,
  type Rpc,
  type RpcAddress,
  RpcError,
  type RpcService,
  type RpcStream,
} from "../../base/rpc.ts";
import { checkHello, encodeHello, type Hello } from "../../rpc/hello.ts";
import { ProtobufError } from "../../rpc/protobuf.ts";
import { unaryService } from "../../rpc/unary-service.ts";
import { ProbeRequest, ProbeResponse } from "./control.generated.ts";

/** The gRPC method with which the controller asks one broker to probe another (control.proto). */
export const INDIRECT_PROBE_SERVICE = "holdfast.Reachability/Probe";

/** How often a broker is tested while none of its requests needs a current result. */
const TEST_INTERVAL_MS = 3_000;

/** How many attempts a probe makes while the lookup of the broker's host name has not ended. */
export const MAX_LOOKUP_ATTEMPTS = 10;

/** A broker and the address that it advertises. */
export interface BrokerAddress {
  readonly brokerId: number;
  readonly address: RpcAddress;
}

export interface ReachabilityDependencies {
  readonly rpc: Pick<Rpc, "open">;
  readonly clock: Pick<Clock, "nowMs">;
  readonly logger: Logger;
  /** Returns this node's current handshake. */
  readonly hello: () => Hello;
  /** Returns the address at which this node connects to a broker. */
  readonly addressOf: (brokerId: number, advertised: RpcAddress) => RpcAddress;
}

/** A test is `inconclusive` if the controller's probe has failed, but most brokers do not confirm it. */
type TestResult = "reachable" | "unreachable" | "inconclusive";

/** The handshake of a broker that has an address. */
type TestedBroker = Hello & { readonly address: RpcAddress };

/**
 * Tracks which brokers accept connections (rule `two-way-reachability`). If the controller cannot
 * connect to a broker, it asks the other brokers to try, like the indirect probes of the SWIM
 * protocol. Each probe is a new connection, because a firewall may spare established ones.
 */
export class Reachability {
  /** The stream handler to register under INDIRECT_PROBE_SERVICE. */
  readonly service: RpcService;
  readonly #dependencies: ReachabilityDependencies;
  /** The last test of each broker, by broker id. */
  readonly #tests = new Map<number, { readonly result: TestResult; readonly atMs: number }>();
  /** The tests in flight, by broker id. Concurrent requests share them. */
  readonly #inFlight = new Map<number, Promise<void>>();
  readonly #streams = new Set<RpcStream>();
  readonly #indirectProbes = new Set<AbortController>();

  constructor(dependencies: ReachabilityDependencies) {
    this.#dependencies = dependencies;
    this.service = unaryService(dependencies.hello, (request) => this.#serveProbe(request));
  }

  /** Returns the result of the broker's last test. An untested broker counts as reachable. */
  resultOf(brokerId: number): TestResult {
    return this.#tests.get(brokerId)?.result ?? "reachable";
  }

  isTestDue(brokerId: number): boolean {
    const atMs = this.#tests.get(brokerId)?.atMs ?? -Infinity;
    return this.#dependencies.clock.nowMs() - atMs >= TEST_INTERVAL_MS;
  }

  /**
   * Tests a broker. It becomes unreachable if this node and most of `others` fail to connect to it,
   * and it stays so while no node succeeds.
   */
  test(broker: TestedBroker, others: readonly BrokerAddress[]): Promise<void> {
    const { nodeId } = broker;
    const test =
      this.#inFlight.get(nodeId) ??
      this.#runTest(broker, others).finally(() => this.#inFlight.delete(nodeId));
    this.#inFlight.set(nodeId, test);
    return test;
  }

  /** Forgets all results. */
  clear(): void {
    this.#tests.clear();
  }

  /** Aborts the probes in flight, whose tests may then never finish. */
  close(): void {
    for (const stream of this.#streams) stream.destroy();
    for (const probe of this.#indirectProbes) probe.abort();
  }

  async #runTest(broker: TestedBroker, others: readonly BrokerAddress[]): Promise<void> {
    const { clock, logger, addressOf } = this.#dependencies;
    const { nodeId: brokerId } = broker;
    const address = addressOf(brokerId, broker.address);
    const atMs = clock.nowMs();
    if (await this.#probe(address)) {
      this.#tests.set(brokerId, { result: "reachable", atMs });
      return;
    }
    const wasUnreachable = this.resultOf(brokerId) === "unreachable";
    // An unreachable broker retries many times per second. Spare the other brokers that load.
    if (wasUnreachable && !this.isTestDue(brokerId)) return;
    const replies = await Promise.all(others.map((other) => this.#probeThrough(other, broker)));
    const isConfirmed = replies.filter((reply) => reply === false).length > others.length / 2;
    const isUnreachable = isConfirmed || (wasUnreachable && !replies.includes(true));
    this.#tests.set(brokerId, { result: isUnreachable ? "unreachable" : "inconclusive", atMs });
    if (!isUnreachable || wasUnreachable) return;
    logger.warn(
      { brokerId, address },
      `Cannot connect to broker ${brokerId} at ${addressText(address)}, and neither can most other brokers; ` +
        "rejecting its requests, so that it is fenced. Check that the address is correct and that no firewall blocks it.",
    );
  }

  /** Resolves to whether a node replies at the address. */
  #probe(address: RpcAddress, attempt = 1): Promise<boolean> {
    const { rpc, hello } = this.#dependencies;
    return new Promise((resolve) => {
      const stream = rpc.open(address, PROBE_SERVICE, encodeHello(hello()), {
        onMessage: () => undefined,
        onEnd: (end) => {
          this.#streams.delete(stream);
          const isUndecided = end === LOOKUP_TIMED_OUT && attempt < MAX_LOOKUP_ATTEMPTS;
          resolve(isUndecided ? this.#probe(address, attempt + 1) : end.kind === "rejected");
        },
      });
      this.#streams.add(stream);
    });
  }

  /** Resolves to whether `broker` replies to `other`, or to null if `other` does not respond. */
  async #probeThrough(other: BrokerAddress, broker: Hello): Promise<boolean | null> {
    const { rpc, hello, addressOf } = this.#dependencies;
    const probe = new AbortController();
    this.#indirectProbes.add(probe);
    try {
      const response = await callOnce(rpc, addressOf(other.brokerId, other.address), {
        service: INDIRECT_PROBE_SERVICE,
        opening: encodeHello(hello()),
        message: ProbeRequest.encode({ hello: encodeHello(broker) }),
        signal: probe.signal,
      });
      return ProbeResponse.decode(response).hasReplied;
    } catch (error) {
      if (error instanceof RpcError || error instanceof ProtobufError) return null;
      throw error;
    } finally {
      this.#indirectProbes.delete(probe);
    }
  }

  async #serveProbe(request: Buffer): Promise<Buffer> {
    const { hello, addressOf } = this.#dependencies;
    const target = checkHello(ProbeRequest.decode(request).hello, hello());
    if (target.kind === "rejected") throw new ProtobufError(target.message);
    const { nodeId, address } = target.hello;
    const hasReplied = address !== null && (await this.#probe(addressOf(nodeId, address)));
    return ProbeResponse.encode({ hasReplied });
  }
}
