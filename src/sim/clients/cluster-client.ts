import { must } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import { type Random, randomBelow } from "../../base/random.ts";
import { type Api, APIS } from "../../protocol/apis.ts";
import type { Encodable, Infer, Message } from "../../protocol/codec/schema.ts";
import { errorName, type ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { MetadataImage } from "../../server/metadata/image.ts";
import type { SimClock } from "../runtime/clock.ts";
import type { SimNet } from "../runtime/net.ts";
import type { CheckResult } from "../runtime/check-result.ts";
import { ConnectionLostError, SimClient } from "./client.ts";
import type { HistoryRecorder } from "./recorder.ts";

/** Configuration shared by all clients of a workload. */
export interface ClientConfig {
  /** Like request.timeout.ms. Also limits how long a connection attempt may take. */
  readonly requestTimeoutMs: number;
  /** Like retry.backoff.ms. */
  readonly retryBackoffMs: number;
  /**
   * Whether every Produce and Fetch request uses a random API version, and every Fetch random size
   * limits, wait time and isolation level. Otherwise both use version 13 and fixed limits.
   */
  readonly variesRequests: boolean;
  /** Like isolation.level. `variesRequests` never lowers it. */
  readonly isolation: "read_committed" | "read_uncommitted";
  /**
   * Whether clients look up leaders in the committed metadata log instead of sending Metadata requests.
   * They then never wait for a broker that is paused or has stale metadata.
   */
  readonly readsCommittedMetadata: boolean;
  /** By API name: the only errors that a response may carry. Null allows every error that a client handles. */
  readonly expectedErrors: Readonly<Record<string, readonly ErrorName[]>> | null;
}

export const DEFAULT_CLIENT_CONFIG: ClientConfig = {
  // Java's clients wait for 30 s. A shorter timeout makes more retries happen in a run.
  requestTimeoutMs: 5_000,
  retryBackoffMs: 100,
  variesRequests: false,
  isolation: "read_uncommitted",
  readsCommittedMetadata: false,
  expectedErrors: null,
};

/**
 * The environment of a simulated client: its network, clock and config, and where it records
 * operations and findings.
 */
export interface ClientWorld {
  readonly net: SimNet;
  readonly clock: SimClock;
  readonly random: Random;
  readonly config: ClientConfig;
  readonly result: CheckResult;
  readonly history: HistoryRecorder;
  /** Whether the workload's config and faults allow the loss of acknowledged records. */
  readonly mayLose: boolean;
  /** The brokers' ports, like bootstrap.servers. */
  readonly bootstrapPorts: readonly number[];
  readonly sleep: (ms: number) => Promise<void>;
  /** The metadata that the controller quorum has committed; see `readsCommittedMetadata`. */
  readonly committedMetadata: () => MetadataImage;
  /** By broker id: the port that clients connect to. */
  readonly portOf: (brokerId: number) => number;
  /**
   * The expected topic id for each name, in workloads that recreate topics. A topic with another id
   * is ignored.
   */
  readonly topicIds?: ReadonlyMap<string, Uuid>;
}

/** A topic as a client is configured to use it. */
export interface ClientTopic {
  readonly name: string;
  readonly partitionCount: number;
}

/** A topic whose id is known. */
export interface ResolvedTopic extends ClientTopic {
  readonly topicId: Uuid;
}

export interface TopicPartition {
  readonly topic: string;
  readonly partitionIndex: number;
  /** The partition's name in the history, such as `orders-0`. */
  readonly key: string;
}

/** Lists all partitions of the topics, in order. */
export function partitionsOf(topics: readonly ClientTopic[]): TopicPartition[] {
  return topics.flatMap(({ name, partitionCount }) =>
    Array.from({ length: partitionCount }, (_, partitionIndex) => ({
      topic: name,
      partitionIndex,
      key: `${name}-${partitionIndex}`,
    })),
  );
}

/** Reports a finding if the workload lists its expected errors and this one is not among them. */
export function checkErrorCode({ config, result }: ClientWorld, api: Api, errorCode: number): void {
  if (errorCode === 0 || config.expectedErrors === null) return;
  const error = errorName(errorCode);
  if (config.expectedErrors[api.name]?.includes(error) === true) return;
  result.report("unexpected-error", `${api.name} failed with the unexpected error ${error}`);
}

export interface KnownLeader {
  /** The leader's broker id, or -1 if the partition has no leader. */
  readonly leaderId: number;
  readonly leaderEpoch: number;
}

export interface KnownTopic {
  readonly topicId: Uuid;
  readonly leaders: readonly KnownLeader[];
}

/**
 * The network layer of a simulated client: one lazily opened connection per broker, and a cache of
 * partition leaders.
 */
export class ClusterClient {
  readonly #world: ClientWorld;
  readonly #name: string;
  readonly #checksLeaderEpochs: boolean;
  readonly #ports = new Map<number, number>();
  readonly #connections = new Map<number, Promise<SimClient>>();
  readonly #topics = new Map<string, KnownTopic>();
  #refreshing: Promise<void> | null = null;
  /** With `readsCommittedMetadata`: topics that are looked up again when their leader is next needed. */
  readonly #staleTopics = new Set<string>();

  /** Without `checksLeaderEpochs`, stale metadata replaces newer metadata, as before KIP-320. */
  constructor(world: ClientWorld, name: string, { checksLeaderEpochs = true } = {}) {
    this.#world = world;
    this.#name = name;
    this.#checksLeaderEpochs = checksLeaderEpochs;
  }

  topic(name: string): KnownTopic | undefined {
    return this.#topics.get(name);
  }

  leaderOf(topic: string, partitionIndex: number): KnownLeader | null {
    if (this.#staleTopics.delete(topic)) this.#readCommitted(topic);
    const leader = this.#topics.get(topic)?.leaders[partitionIndex];
    return leader === undefined || !this.#ports.has(leader.leaderId) ? null : leader;
  }

  /**
   * Applies a leader hint from a response (KIP-951). Returns false, and ignores the hint, unless
   * its epoch is newer than the cached one.
   */
  applyLeaderHint(topic: string, partitionIndex: number, leader: KnownLeader): boolean {
    const known = this.#topics.get(topic);
    const before = known?.leaders[partitionIndex];
    if (known === undefined || before === undefined) return false;
    if (leader.leaderId < 0 || leader.leaderEpoch <= before.leaderEpoch) return false;
    const leaders = known.leaders.with(partitionIndex, leader);
    this.#topics.set(topic, { ...known, leaders });
    return true;
  }

  /** Returns the connection to a broker, opening it if necessary. Throws ConnectionLostError. */
  broker(brokerId: number): Promise<SimClient> {
    return this.connection(must(this.#ports.get(brokerId), "the broker's port must be known"));
  }

  /** Like `broker`, for the broker that listens on `port`. */
  connection(port: number): Promise<SimClient> {
    const present = this.#connections.get(port);
    if (present !== undefined) return present;
    const forget = (): void => {
      if (this.#connections.get(port) === connecting) this.#connections.delete(port);
    };
    const connecting: Promise<SimClient> = this.#connect(port, forget);
    this.#connections.set(port, connecting);
    connecting.catch(forget);
    return connecting;
  }

  /** Returns a connection to a random bootstrap broker. Throws ConnectionLostError. */
  any(): Promise<SimClient> {
    const { random, bootstrapPorts } = this.#world;
    const port = bootstrapPorts[randomBelow(random, bootstrapPorts.length)];
    return this.connection(must(port, "there must be a bootstrap broker"));
  }

  /**
   * Sends a request, and closes the connection if the response times out. Throws
   * ConnectionLostError.
   */
  async request<Req extends Message, Res extends Message>(
    client: SimClient,
    api: Api<Req, Res>,
    call: {
      readonly version: number;
      readonly body: Encodable<Req>;
      readonly timeoutMs?: number;
    },
  ): Promise<Infer<Res>> {
    const { version, body, timeoutMs = this.#world.config.requestTimeoutMs } = call;
    const timer = this.#world.clock.schedule("io", timeoutMs, () => client.close());
    try {
      return await client.request(api, client.version(api, version), body);
    } finally {
      timer.cancel();
    }
  }

  /**
   * Refreshes the leaders of these topics, retrying until a broker responds. Concurrent calls share
   * one refresh.
   */
  refresh(topics: readonly string[]): Promise<void> {
    if (this.#world.config.readsCommittedMetadata) {
      for (const topic of topics) this.#staleTopics.add(topic);
      return Promise.resolve();
    }
    this.#refreshing ??= this.#refresh(topics).finally(() => (this.#refreshing = null));
    return this.#refreshing;
  }

  close(): void {
    for (const connecting of this.#connections.values()) {
      connecting.then(
        (client) => client.close(),
        () => undefined,
      );
    }
    this.#connections.clear();
  }

  async #refresh(names: readonly string[]): Promise<void> {
    for (;;) {
      try {
        const topics = names.map((name) => ({ name }));
        const body = {
          topics,
          allowAutoTopicCreation: false,
          includeTopicAuthorizedOperations: false,
        };
        const client = await this.any();
        const response = await this.request(client, APIS.metadata, { version: 12, body });
        for (const { nodeId, port } of response.brokers) this.#ports.set(nodeId, port);
        for (const { name, topicId, errorCode, partitions } of response.topics) {
          checkErrorCode(this.#world, APIS.metadata, errorCode);
          if (errorCode !== 0 || name === null) continue;
          const leaders = partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex);
          this.#updateLeaders(name, { topicId, leaders });
        }
        return;
      } catch (error) {
        if (!(error instanceof ConnectionLostError)) throw error;
        await this.#world.sleep(this.#world.config.retryBackoffMs);
      }
    }
  }

  #readCommitted(name: string): void {
    const { brokers, topicsByName } = this.#world.committedMetadata();
    for (const brokerId of brokers.keys()) this.#ports.set(brokerId, this.#world.portOf(brokerId));
    const topic = topicsByName.get(name);
    if (topic === undefined) return;
    const leaders = topic.partitions.map(({ leader: leaderId, leaderEpoch }) => ({
      leaderId,
      leaderEpoch,
    }));
    this.#updateLeaders(name, { topicId: topic.topicId, leaders });
  }

  /**
   * Updates the cached leaders of a topic. With `checksLeaderEpochs`, stale metadata from a lagging
   * broker never replaces a newer leader epoch.
   */
  #updateLeaders(name: string, { topicId, leaders }: KnownTopic): void {
    const before = this.#topics.get(name);
    // Ignore a recreated topic, because the history would confuse it with the original.
    if (topicId !== (this.#world.topicIds?.get(name) ?? topicId)) return;
    const newest = leaders.map(({ leaderId, leaderEpoch }, index) => {
      const known = before?.topicId === topicId ? before.leaders[index] : undefined;
      return this.#checksLeaderEpochs && known !== undefined && known.leaderEpoch > leaderEpoch
        ? known
        : { leaderId, leaderEpoch };
    });
    this.#topics.set(name, { topicId, leaders: newest });
  }

  async #connect(port: number, onClose: () => void): Promise<SimClient> {
    const { net, clock, config } = this.#world;
    const connecting = SimClient.connect(net, port, this.#name, onClose);
    return await new Promise((resolve, reject) => {
      const timer = clock.schedule("io", config.requestTimeoutMs, () => {
        reject(new ConnectionLostError("connection attempt timed out"));
        // Close the connection if it is established after the timeout.
        connecting.then(
          (client) => client.close(),
          () => undefined,
        );
      });
      connecting.then(resolve, reject).finally(() => timer.cancel());
    });
  }
}

/** Chooses one item at random. The list must not be empty. */
export function pick<T>(random: Random, items: readonly T[]): T {
  return must(items[randomBelow(random, items.length)], "the list must not be empty");
}
