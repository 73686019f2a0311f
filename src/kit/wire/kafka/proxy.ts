import type { Address } from "../../../base/address.ts";
import { must } from "../../../base/assert.ts";
import { SystemClock } from "../../../base/clock.ts";
import { RateLimitedLogger } from "../../../base/rate-limited-logger.ts";
import { ClusterClient } from "../../../client/cluster-client.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../intercept/call.ts";
import { Listener, type ListenerDependencies } from "./listener.ts";
import type { ProxyListener, ProxyOptions, UpstreamBroker } from "./types.ts";
import { MetadataWatcher } from "./watcher.ts";

/** The time limit of the proxy's own requests. */
const REQUEST_TIMEOUT_MS = 10_000;
const DEFAULT_POLL_INTERVAL_MS = 250;

/** A proxy in front of a Kafka cluster, with one listener for each broker. */
export class KafkaProxy {
  readonly #client = new ClusterClient({
    clientId: SUPERVISOR_CLIENT_ID,
    timeoutMs: REQUEST_TIMEOUT_MS,
  });
  readonly #watcher: MetadataWatcher;
  readonly #shared: ListenerDependencies;
  readonly #listeners: Listener[] = [];

  /** Call `close` in the end. */
  constructor({ host, logger, pollIntervalMs = DEFAULT_POLL_INTERVAL_MS }: ProxyOptions) {
    const clock = new SystemClock();
    this.#watcher = new MetadataWatcher({
      clock,
      logger,
      senderTo: (address) => this.#client.senderTo(address),
      brokers: () => this.#listeners.flatMap(({ isOpen, upstream }) => (isOpen ? upstream : [])),
      onSample: () => {
        for (const listener of this.#listeners) listener.recordMetadata();
      },
    });
    this.#shared = {
      clock,
      logger: new RateLimitedLogger({ clock, logger }),
      host,
      watcher: this.#watcher,
      protocolTypes: new Map(),
      addressOf: (nodeId) => this.#addressOf(nodeId),
    };
    this.#watcher.pollEvery(pollIntervalMs);
  }

  /** Returns the listener for a broker, which is not open yet. Add each broker before a response can name it. */
  addBroker(broker: UpstreamBroker, port: number): ProxyListener {
    const listener = new Listener(this.#shared, broker, port);
    this.#listeners.push(listener);
    return listener;
  }

  /** Samples the metadata of every broker whose listener is open, and writes the changes to the ledgers. Never rejects. */
  refresh(): Promise<void> {
    return this.#watcher.refresh();
  }

  async close(): Promise<void> {
    this.#watcher.close();
    this.#client.close();
    await Promise.all(this.#listeners.map((listener) => listener.close()));
  }

  #addressOf(nodeId: number): Address {
    const listener = must(
      this.#listeners.find((each) => each.nodeId === nodeId),
      "a broker that a response names has a listener",
    );
    return listener.advertisedAddress ?? listener.address;
  }
}
