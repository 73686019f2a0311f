import { addressText } from "../../base/address.ts";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { RpcAddress, RpcStream, RpcStreamListener } from "../../base/rpc.ts";

/** How often a broker is tested while none of its requests needs a current result. */
const TEST_INTERVAL_MS = 3_000;

export interface BrokerAddress {
  readonly brokerId: number;
  readonly address: RpcAddress;
}

export interface ReachabilityDependencies {
  readonly clock: Pick<Clock, "nowMs">;
  readonly logger: Logger;
  /** Opens a stream that the broker rejects if it is reached. */
  readonly open: (address: RpcAddress, listener: RpcStreamListener) => RpcStream;
}

/** A test is `inconclusive` if it has failed, but the fault may be the controller's. */
type TestResult = "reachable" | "unreachable" | "inconclusive";

/**
 * Tracks which brokers the controller can connect to (rule `two-way-reachability`). Each probe is a
 * new connection, because a firewall may spare established ones.
 */
export class Reachability {
  readonly #dependencies: ReachabilityDependencies;
  /** The last test of each broker, by broker id. */
  readonly #tests = new Map<number, { readonly result: TestResult; readonly atMs: number }>();
  /** The probes in flight, by address. Concurrent tests share them. */
  readonly #probes = new Map<string, Promise<boolean>>();
  readonly #streams = new Set<RpcStream>();

  constructor(dependencies: ReachabilityDependencies) {
    this.#dependencies = dependencies;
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
   * Tests a broker. It becomes unreachable if its probe fails and most of `others` reply afterwards,
   * and it stays unreachable until it replies.
   */
  async test(
    { brokerId, address }: BrokerAddress,
    others: readonly BrokerAddress[],
  ): Promise<void> {
    const { clock, logger } = this.#dependencies;
    const atMs = clock.nowMs();
    if (await this.#probe(address)) {
      this.#tests.set(brokerId, { result: "reachable", atMs });
      return;
    }
    const last = this.#tests.get(brokerId);
    if (last?.result === "unreachable") return;
    const replies = await Promise.all(others.map((other) => this.#probe(other.address)));
    // A concurrent test has finished first.
    if (this.#tests.get(brokerId) !== last) return;
    const isAtFault = replies.filter(Boolean).length > others.length / 2;
    this.#tests.set(brokerId, { result: isAtFault ? "unreachable" : "inconclusive", atMs });
    if (!isAtFault) return;
    logger.warn(
      { brokerId, address },
      `Cannot connect to broker ${brokerId} at ${addressText(address)}; rejecting its requests, so that it is fenced. Check that the address is correct and that no firewall blocks it.`,
    );
  }

  /** Forgets all results. */
  clear(): void {
    this.#tests.clear();
  }

  /** Aborts the probes in flight, whose tests then never finish. */
  close(): void {
    for (const stream of this.#streams) stream.destroy();
  }

  /** Resolves to whether a node replies at the address. */
  #probe(address: RpcAddress): Promise<boolean> {
    const key = addressText(address);
    const probe =
      this.#probes.get(key) ??
      new Promise<boolean>((resolve) => {
        const stream = this.#dependencies.open(address, {
          onMessage: () => undefined,
          onEnd: ({ kind }) => {
            this.#streams.delete(stream);
            this.#probes.delete(key);
            resolve(kind === "rejected");
          },
        });
        this.#streams.add(stream);
      });
    this.#probes.set(key, probe);
    return probe;
  }
}
