import { type Clock, schedulePeerTimeout, type Timer } from "../../../base/clock.ts";
import { PROBE_SERVICE, type Rpc, type RpcAddress, type RpcStream } from "../../../base/rpc.ts";
import { encodeHello, type Hello } from "../../../rpc/hello.ts";
import type { ActiveBroker } from "../../metadata/image-queries.ts";
import type { BrokerFencer, DisconnectedBroker } from "./broker-fencer.ts";

export interface FailureDetectorDependencies {
  readonly rpc: Pick<Rpc, "open">;
  readonly clock: Clock;
}

export interface FailureDetectorOptions {
  /** Returns this node's current handshake. */
  readonly hello: () => Hello;
  /** Returns the address at which this node connects to a broker. */
  readonly addressOf: (brokerId: number, advertised: RpcAddress) => RpcAddress;
  /** Whether the broker has a control stream open to this node. */
  readonly hasControlStream: (brokerId: number) => boolean;
  /** Whether the broker has a Raft stream open to this node. */
  readonly hasRaftStream: (brokerId: number) => boolean;
  /** Returns the fencer, or null during startup: the peer listener opens before the metadata log. */
  readonly fencer: () => Pick<BrokerFencer, "fenceDisconnectedBroker"> | null;
}

/** How long a new active controller waits for brokers to connect before it probes them. */
const EXPECTED_WITHIN_MS = 200;
/**
 * The delay between the two connection attempts of a probe. Requiring two refused connections rules
 * out a transient failure and still detects a crash within 300 ms.
 */
const SECOND_ATTEMPT_MS = 100;
/**
 * How long a broker whose stream was reset has to reconnect or to reply to the probe. Safety does
 * not depend on it: it only spares a live broker the loss of its leaderships.
 */
const REPLY_TIMEOUT_MS = 500;

/**
 * Detects a crashed broker long before its session expires (rule `fast-failure-detection`). It
 * probes each broker that has no control stream to the active controller, and has the broker fenced
 * if the probe fails. Kafka has no counterpart, and always waits for the session to expire.
 */
export class FailureDetector {
  readonly #dependencies: FailureDetectorDependencies;
  readonly #options: FailureDetectorOptions;
  /** The probes in flight, by broker id. */
  readonly #probes = new Map<number, Probe>();
  /** The timer of `expectBrokers`. */
  #timer: Timer | null = null;

  constructor(dependencies: FailureDetectorDependencies, options: FailureDetectorOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /** Probes a broker that has no control stream, and has it fenced if its process is gone. */
  probe(broker: DisconnectedBroker, advertised: RpcAddress): void {
    const { hello, addressOf, hasRaftStream, fencer } = this.#options;
    const { brokerId } = broker;
    const isReset = broker.how === "reset";
    const address = addressOf(brokerId, advertised);
    const target = { address, opening: encodeHello(hello()), isReset };
    const probe = new Probe(this.#dependencies, target, (isGone) => {
      this.#probes.delete(brokerId);
      // A firewall refuses connections too, and the broker behind it may still hold its lease.
      const mayHoldLease = !isReset && hasRaftStream(brokerId);
      if (isGone && !mayHoldLease) fencer()?.fenceDisconnectedBroker(broker);
    });
    this.#probes.set(brokerId, probe);
  }

  /** Called when a broker opens a control stream, which shows that it is alive. */
  cancelProbe(brokerId: number): void {
    this.#probes.get(brokerId)?.cancel();
    this.#probes.delete(brokerId);
  }

  /**
   * Called when this node becomes the active controller. Probes the given brokers unless they
   * connect shortly, because one may have crashed with the previous controller, or have been that
   * controller. `resetLeaderId` is the previous controller, if its Raft stream to this node was reset.
   */
  expectBrokers(brokers: readonly ActiveBroker[], resetLeaderId: number | null): void {
    // Since the current probes began, another controller may have renewed the brokers' leases.
    this.cancelAll();
    this.#timer = this.#dependencies.clock.after(EXPECTED_WITHIN_MS, () => {
      for (const { brokerId, brokerEpoch, address } of brokers) {
        if (this.#options.hasControlStream(brokerId) || this.#probes.has(brokerId)) continue;
        const how = brokerId === resetLeaderId ? "reset" : "absent";
        this.probe({ brokerId, brokerEpoch, how }, address);
      }
    });
  }

  /** Cancels the probes in flight, and those that `expectBrokers` has scheduled. */
  cancelAll(): void {
    this.#timer?.cancel();
    for (const probe of this.#probes.values()) probe.cancel();
    this.#probes.clear();
  }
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
  readonly #dependencies: FailureDetectorDependencies;
  readonly #target: ProbeTarget;
  readonly #onResult: (isGone: boolean) => void;
  readonly #deadline: Timer | null = null;
  #stream: RpcStream | null = null;
  #timer: Timer | null = null;

  constructor(
    dependencies: FailureDetectorDependencies,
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
      this.#timer = clock.after(SECOND_ATTEMPT_MS, () => this.#attempt(() => this.#finish(true)));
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
