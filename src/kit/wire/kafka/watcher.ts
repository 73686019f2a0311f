import type { Address } from "../../../base/address.ts";
import type { Clock, Timer } from "../../../base/clock.ts";
import { ZERO_UUID } from "../../../base/ids.ts";
import { ignore } from "../../../base/ignore.ts";
import type { Logger } from "../../../base/logger.ts";
import type { SendRequest } from "../../../client/send-request.ts";
import { within } from "../../../client/wait.ts";
import type { ShareRules, ShareRulesLookup } from "../../../intercept/call.ts";
import type { TopicKey } from "../../../intercept/ledger/partitions.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorName } from "../../../protocol/errors/kafka-error.ts";
import type { MetadataResponse } from "../../../protocol/messages/03-metadata.ts";
import { GROUP_METADATA_TOPIC, isInternalTopic } from "../../../protocol/topic-names.ts";
import { describeDurability } from "./durability.ts";
import { describeShareRules } from "./share-rules.ts";
import { type ReportedTopic, TopicView } from "./topic-view.ts";
import type { UpstreamBroker } from "./types.ts";

/** The max time that a client's request, or a refresh, waits for a broker's metadata. */
const MAX_WAIT_MS = 3_000;
/** The time between two polls of the topic configs. */
const CONFIG_INTERVAL_MS = 5_000;
/** How long clients do not wait for a broker again after it has failed to describe their topics. */
const LOOKUP_BACKOFF_MS = 1_000;
/** How long the configs of a share group count as current. */
const SHARE_RULES_MS = 1_000;
/** Earlier versions cannot turn off the auto-creation of topics. */
const METADATA_VERSIONS = { first: 4, last: 12 };

export interface WatcherDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly senderTo: (address: Address) => SendRequest;
  /** The brokers to sample, which are those whose listeners are open. */
  readonly brokers: () => readonly UpstreamBroker[];
  /** Called after the view may have changed. */
  readonly onSample: () => void;
}

/**
 * Keeps a TopicView current. It sends the cluster only Metadata requests without auto-creation, and
 * DescribeConfigs.
 */
export class MetadataWatcher {
  readonly view = new TopicView();
  readonly #dependencies: WatcherDependencies;
  /** The brokers with a poll in flight. They get no other poll, so that none pile up on a paused broker. */
  readonly #polling = new Set<number>();
  /** The end of the backoff of each failed lookup, by broker and topics. */
  readonly #backoffs = new Map<string, number>();
  /** The lookups in flight, by broker and topics, each with the one that waits to follow it. */
  readonly #lookups = new Map<string, { readonly done: Promise<void>; next?: Promise<void> }>();
  /** By share group, its configs as last read, and the latest attempt to read them. */
  readonly #shareRules = new Map<
    string,
    { rules?: ShareRules; dueMs: number; read?: Promise<void> }
  >();
  #pollCount = 0;
  #configsDueMs = 0;
  #timer: Timer | null = null;

  constructor(dependencies: WatcherDependencies) {
    this.#dependencies = dependencies;
  }

  pollEvery(intervalMs: number): void {
    this.#timer = this.#dependencies.clock.after(intervalMs, () => {
      this.pollEvery(intervalMs);
      this.#pollNext();
    });
  }

  close(): void {
    this.#timer?.cancel();
  }

  /** Samples all brokers now. Skips a broker that does not respond. */
  async refresh(): Promise<void> {
    const samples = this.#dependencies
      .brokers()
      .map((broker) => this.#tryWithin(this.#sample(broker, null, true)));
    await Promise.all(samples);
  }

  /**
   * Samples the topics that a client uses, as its broker knows them. Never rejects. Each concurrent request
   * would open a connection, so the calls that arrive during an equal lookup share one that starts after it.
   */
  lookUp(broker: UpstreamBroker, keys: readonly TopicKey[]): Promise<void> {
    const lookup = String([broker.nodeId, keys.map(({ name, topicId }) => [name, topicId])]);
    const inFlight = this.#lookups.get(lookup);
    if (inFlight !== undefined) {
      inFlight.next ??= inFlight.done.then(() => this.lookUp(broker, keys));
      return inFlight.next;
    }
    const done = this.#lookUpNow(lookup, broker, keys).finally(() => this.#lookups.delete(lookup));
    this.#lookups.set(lookup, { done });
    return done;
  }

  async #lookUpNow(
    lookup: string,
    broker: UpstreamBroker,
    keys: readonly TopicKey[],
  ): Promise<void> {
    const { clock } = this.#dependencies;
    for (const [each, endMs] of this.#backoffs)
      if (endMs <= clock.nowMs()) this.#backoffs.delete(each);
    if (this.#backoffs.has(lookup)) return;
    // Kafka ignores the names in a request that also has ids.
    const named = keys.map((key) => ({ name: this.view.find(key)?.name ?? key.name, key }));
    const names = named.flatMap(({ name }) => (name ? { name } : []));
    const ids = named.flatMap(({ name, key }) => (name ? [] : key));
    const responses = await Promise.all(
      [names, ids]
        .filter(({ length }) => length > 0)
        .map((each) => this.#tryWithin(this.#sample(broker, each, false))),
    );
    if (responses.includes(undefined)) {
      this.#backoffs.set(lookup, clock.nowMs() + LOOKUP_BACKOFF_MS);
    }
  }

  readonly shareRulesOf: ShareRulesLookup = (group) => this.#shareRules.get(group)?.rules;

  /** Reads a share group's configs unless they are current. After a failure, the earlier ones stay. Never rejects. */
  lookUpShareRules(broker: UpstreamBroker, group: string): Promise<void> | undefined {
    const { clock, senderTo } = this.#dependencies;
    const entry = this.#shareRules.getOrInsert(group, { dueMs: 0 });
    if (clock.nowMs() < entry.dueMs) return entry.rules ? undefined : entry.read;
    entry.dueMs = clock.nowMs() + SHARE_RULES_MS;
    entry.read = this.#tryWithin(describeShareRules(senderTo(broker), group)).then((rules) => {
      if (rules !== undefined) entry.rules = rules;
    });
    return entry.read;
  }

  /** Learns from topics in a client's Metadata response, if they have ids and therefore leader epochs. */
  learn(reporterId: number, topics: readonly ReportedTopic[]): void {
    for (const topic of topics) {
      if (topic.topicId !== ZERO_UUID) this.#apply(reporterId, topic);
    }
    this.#dependencies.onSample();
  }

  /** Returns a broker's current metadata of all topics. */
  snapshot(broker: UpstreamBroker): Promise<MetadataResponse> {
    return this.#request(broker, null);
  }

  #pollNext(): void {
    const { brokers, clock } = this.#dependencies;
    const candidates = brokers().filter(({ nodeId }) => !this.#polling.has(nodeId));
    const broker = candidates[this.#pollCount++ % candidates.length];
    if (broker === undefined) return;
    const areConfigsDue = clock.nowMs() >= this.#configsDueMs;
    if (areConfigsDue) this.#configsDueMs = clock.nowMs() + CONFIG_INTERVAL_MS;
    this.#polling.add(broker.nodeId);
    void this.#sample(broker, null, areConfigsDue)
      .catch(ignore)
      .finally(() => this.#polling.delete(broker.nodeId));
  }

  /** Requests topics, or all for null, and applies the response. */
  async #sample(
    broker: UpstreamBroker,
    keys: readonly TopicKey[] | null,
    readsAllConfigs: boolean,
  ): Promise<MetadataResponse> {
    const { senderTo, onSample } = this.#dependencies;
    // A topic that appears while the request is in flight is missing from the response, but not deleted.
    const expected = this.view.topics.filter(({ reporters }) => reporters.has(broker.nodeId));
    const response = await this.#request(broker, keys);
    const existing = response.topics.filter((topic) => topic.errorCode === 0 && isRecorded(topic));
    const isNew = (topic: ReportedTopic): boolean => this.view.find(keyOf(topic)) === undefined;
    const described = existing.filter((topic) => readsAllConfigs || isNew(topic));
    // A topic enters the view together with its config, and a known topic does not wait for that.
    for (const topic of existing) if (!isNew(topic)) this.#apply(broker.nodeId, topic);
    const errors = new Map(response.topics.map((each) => [each.name, errorName(each.errorCode)]));
    for (const topic of expected) {
      const error = errors.get(topic.name) ?? (keys === null ? "UNKNOWN_TOPIC_OR_PARTITION" : null);
      if (error === "UNKNOWN_TOPIC_OR_PARTITION") this.view.remove(broker.nodeId, topic);
    }
    onSample();
    const names = described.map(({ name }) => name ?? "");
    const configs = await describeDurability(senderTo(broker), broker.nodeId, names).catch(ignore);
    for (const topic of existing) if (isNew(topic)) this.#apply(broker.nodeId, topic);
    for (const [name, config] of configs ?? []) this.view.setConfig(name, config);
    onSample();
    return response;
  }

  #apply(reporterId: number, topic: ReportedTopic): void {
    if (topic.errorCode !== 0 || topic.name === null || !isRecorded(topic)) return;
    this.view.update(reporterId, topic);
  }

  #request(broker: Address, keys: readonly TopicKey[] | null): Promise<MetadataResponse> {
    return this.#dependencies.senderTo(broker)(APIS.metadata, METADATA_VERSIONS, {
      topics: keys?.map(({ name, topicId }) => ({ name: name ? name : null, topicId })) ?? null,
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    });
  }

  /** Resolves with undefined if a sample fails or is slow. A slow one is still applied when it arrives. */
  #tryWithin<T>(sample: Promise<T>): Promise<T | undefined> {
    const { clock, logger } = this.#dependencies;
    return within(MAX_WAIT_MS, sample, clock).catch((error: unknown) => {
      logger.debug({ error }, "Failed to read a broker's metadata");
      return undefined;
    });
  }
}

/** Returns the key by which the view finds a topic of a Metadata response. */
export function keyOf({ name, topicId }: ReportedTopic): TopicKey {
  return { name: name ?? undefined, topicId };
}

/** The only internal topic in the ledger is `__consumer_offsets`. */
export function isRecorded({ name }: { readonly name?: string | null | undefined }): boolean {
  return name === GROUP_METADATA_TOPIC || !isInternalTopic(name ?? "");
}
