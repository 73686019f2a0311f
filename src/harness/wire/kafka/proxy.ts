import { X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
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
  readonly #options: ProxyOptions;
  readonly #client: ClusterClient;
  readonly #watcher: MetadataWatcher;
  readonly #shared: ListenerDependencies;
  /** `ready` resolves when the listener has its address. */
  readonly #listeners = new Map<number, { listener: Listener; ready: Promise<void> }>();
  #isClosed = false;

  private constructor(options: ProxyOptions) {
    const { bootstrapServers, security, host, logger, tls } = options;
    const { watchesAllTopics = false, pollIntervalMs = DEFAULT_POLL_INTERVAL_MS } = options;
    const clock = new SystemClock();
    const onBrokers = (reporterId: number, brokers: readonly UpstreamBroker[]): Promise<void> =>
      this.#onBrokers(reporterId, brokers);
    this.#options = options;
    this.#client = new ClusterClient({
      bootstrapServers,
      security,
      clientId: SUPERVISOR_CLIENT_ID,
      timeoutMs: REQUEST_TIMEOUT_MS,
    });
    this.#watcher = new MetadataWatcher(
      {
        clock,
        logger,
        senderTo: (address) => this.#client.senderTo(address),
        brokers: () => this.#all().flatMap(({ isOpen, upstream }) => (isOpen ? upstream : [])),
        onBrokers,
        onSample: () => {
          for (const { listener } of this.#listeners.values()) listener.recordMetadata();
        },
      },
      { bootstrapServers, watchesAllTopics, pollIntervalMs },
    );
    this.#shared = {
      clock,
      logger: new RateLimitedLogger({ clock, logger }),
      host,
      security,
      secureContext: tls && createSecureContext(tls),
      clientAuthority: tls?.ca === undefined ? undefined : new X509Certificate(tls.ca),
      watcher: this.#watcher,
      protocolTypes: new Map(),
      onBrokers,
      addressOf: (nodeId) => this.#addressOf(nodeId),
    };
  }

  /**
   * Resolves when each broker that the bootstrap servers list has a listener. Rejects with ClusterError if
   * none of them responds, and with the system's error if a port cannot be bound.
   */
  static async start(options: ProxyOptions): Promise<KafkaProxy> {
    const proxy = new KafkaProxy(options);
    try {
      if (options.bootstrapServers.length > 0) {
        const { brokers } = await proxy.#client.metadata([]);
        for (const broker of brokers.toSorted((a, b) => a.nodeId - b.nodeId)) {
          await proxy.addBroker(broker);
        }
      }
    } catch (error) {
      await proxy.close();
      throw error;
    }
    proxy.#watcher.start();
    return proxy;
  }

  /** The listeners of all brokers that have been seen, by node id. A broker that leaves keeps its listener. */
  get listeners(): readonly ProxyListener[] {
    return this.#all().toSorted((a, b) => a.nodeId - b.nodeId);
  }

  listener(nodeId: number): ProxyListener | undefined {
    return this.#listeners.get(nodeId)?.listener;
  }

  /** Sets a broker's address, which may be a new one, before the cluster advertises it. */
  async addBroker(broker: UpstreamBroker): Promise<ProxyListener> {
    const listener = await this.#listenerOf(broker);
    listener.moveTo(broker);
    return listener;
  }

  /**
   * Samples the metadata of every broker whose listener is open, and writes the changes to the ledgers.
   * `topics` are followed from now on, even if no client uses them. Never rejects.
   */
  refresh(topics: readonly string[] = []): Promise<void> {
    return this.#watcher.refresh(topics);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#watcher.close();
    this.#client.close();
    await Promise.all(this.#all().map((listener) => listener.close()));
  }

  async #onBrokers(reporterId: number, brokers: readonly UpstreamBroker[]): Promise<void> {
    for (const broker of brokers) (await this.#listenerOf(broker)).onReport(reporterId, broker);
  }

  async #listenerOf(broker: UpstreamBroker): Promise<Listener> {
    let entry = this.#listeners.get(broker.nodeId);
    if (entry === undefined) {
      if (this.#isClosed) throw new Error("The proxy has been closed.");
      const listener = new Listener(this.#shared, broker);
      // `onBroker` may look for the listener, so it runs after the listener has been added.
      entry = { listener, ready: Promise.resolve().then(() => this.#setUp(listener)) };
      this.#listeners.set(broker.nodeId, entry);
    }
    await entry.ready;
    return entry.listener;
  }

  async #setUp(listener: Listener): Promise<void> {
    try {
      const options = await this.#options.onBroker(listener.upstream, listener);
      const { port, advertisedAddress, interceptor } = options;
      listener.advertisedAddress = advertisedAddress;
      if (this.#isClosed || listener.isOpen) return;
      if (interceptor === undefined) await listener.reserve(port);
      else await listener.open(interceptor, { port });
    } catch (error) {
      this.#listeners.delete(listener.nodeId);
      throw error;
    }
  }

  #addressOf(nodeId: number): Address {
    const listener = must(this.listener(nodeId), "a broker that a response names has a listener");
    return listener.advertisedAddress ?? listener.address;
  }

  #all(): Listener[] {
    return Array.from(this.#listeners.values(), ({ listener }) => listener);
  }
}
