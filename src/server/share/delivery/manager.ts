import type { Logger } from "../../../base/logger.ts";
import type { MemoryBudget } from "../../../base/memory-budget.ts";
import { RateLimitedLogger } from "../../../base/rate-limited-logger.ts";
import type { ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { ReplicaManager } from "../../../replica/manager.ts";
import type { BrokerValues } from "../../config/keys.ts";
import { type ShareGroupConfig, shareGroupConfigOf } from "../../config/share-group-config.ts";
import { switchesOf } from "../../config/switches.ts";
import { groupOverrides, type MetadataImage } from "../../metadata/image.ts";
import { shareVersionOf } from "../../metadata/image-queries.ts";
import type { SharePartitionKey, ShareStateSummary } from "../contract.ts";
import { coordinatorKeyOf } from "../partitioning.ts";
import { DroppedRecords } from "./dropped-records.ts";
import { type SessionRequest, type ShareSession, ShareSessions } from "./sessions.ts";
import { ShareFetch, type ShareFetchOptions } from "./share-fetch.ts";
import {
  type ShareCounters,
  SharePartition,
  type SharePartitionDependencies,
} from "./share-partition.ts";

export interface ShareManagerDependencies extends Pick<
  SharePartitionDependencies,
  "clock" | "timers" | "offload" | "persister" | "writeDeadLetters"
> {
  readonly logger: Logger;
  readonly replicas: Pick<ReplicaManager, "find" | "topicById">;
  readonly memory: MemoryBudget;
  readonly image: () => MetadataImage;
}

/** The `share.version` that enables dead-letter topics. */
const DEAD_LETTER_VERSION = 2;

/**
 * The share sessions of a broker, and the share partitions that they use (Kafka's
 * SharePartitionManager). A share partition is loaded by its first fetch. It is dropped when its
 * group has no session left and a share consumer disconnects, so that an operator's change of its
 * offsets takes effect.
 */
export class SharePartitionManager {
  readonly sessions: ShareSessions;
  readonly counters: ShareCounters = {
    gap: 0,
    accept: 0,
    release: 0,
    reject: 0,
    renew: 0,
    expired: 0,
    deadLettered: 0,
    dropped: 0,
  };
  readonly droppedRecords = new DroppedRecords();
  readonly #dependencies: Omit<ShareManagerDependencies, "logger"> & SharePartitionDependencies;
  readonly #config: BrokerValues;
  /** By `coordinatorKeyOf`. A closed share partition stays until its writes have ended. */
  readonly #partitions = new Map<string, SharePartition>();
  /** The open connections that have opened a session. */
  readonly #connectionIds = new Set<string>();
  #isClosed = false;

  constructor(dependencies: ShareManagerDependencies, config: BrokerValues) {
    this.#config = config;
    this.sessions = new ShareSessions(config["group.share.max.share.sessions"]);
    this.#dependencies = {
      ...dependencies,
      logger: new RateLimitedLogger(dependencies),
      counters: this.counters,
      droppedRecords: this.droppedRecords,
      configOf: (groupId) => this.configOf(groupId),
      isClosed: () => this.#isClosed,
      storesShareStartOffsetLazily: switchesOf(config).storesShareStartOffsetLazily,
    };
  }

  get isEnabled(): boolean {
    return shareVersionOf(this.#dependencies.image()) > 0;
  }

  /** The share partitions that are in use. */
  get partitions(): SharePartition[] {
    return [...this.#partitions.values()].filter(({ failure }) => failure === null);
  }

  /** Reads the stored state of any share partition, for the metric of its lag. Rejects with KafkaError. */
  readSummary(key: SharePartitionKey): Promise<ShareStateSummary> {
    return this.#dependencies.persister.readSummary(key);
  }

  configOf(groupId: string): ShareGroupConfig {
    const image = this.#dependencies.image();
    const config = shareGroupConfigOf(this.#config, groupOverrides(image, groupId));
    const hasDeadLetters = shareVersionOf(image) >= DEAD_LETTER_VERSION;
    return hasDeadLetters ? config : { ...config, deadLetterTopic: null };
  }

  /** See `ShareSessions.begin`. `onDisconnect` registers a callback for the end of the request's connection. */
  beginRequest(
    request: SessionRequest,
    onDisconnect: (callback: () => void) => void,
  ): ShareSession | ErrorName {
    const session = this.sessions.begin(request);
    if (typeof session === "string" || this.#connectionIds.has(session.connectionId))
      return session;
    this.#connectionIds.add(session.connectionId);
    onDisconnect(() => this.#onDisconnect(session.connectionId));
    return session;
  }

  /** Closes a session, and releases the records that its member holds in its partitions. */
  endSession(session: ShareSession): void {
    if (!this.sessions.remove(session)) return;
    const { groupId, memberId } = session;
    for (const partition of session.partitions.values()) {
      this.find({ groupId, ...partition })?.releaseAll(memberId);
    }
  }

  /** Returns a share partition if it is in use. */
  find(key: SharePartitionKey): SharePartition | undefined {
    const partition = this.#partitions.get(coordinatorKeyOf(key));
    return partition?.failure === null ? partition : undefined;
  }

  /** Returns a share partition, which may still be loading, or the error if this broker is not its leader. */
  open({ groupId, topicId, partitionIndex }: SharePartitionKey): SharePartition | ErrorName {
    const key = { groupId, topicId, partitionIndex };
    const previous = this.#partitions.get(coordinatorKeyOf(key));
    if (previous?.failure === null) return previous;
    const { replicas } = this.#dependencies;
    const topic = this.#isClosed ? undefined : replicas.topicById(topicId);
    if (topic === undefined) return "NOT_LEADER_OR_FOLLOWER";
    const replica = replicas.find(topic, partitionIndex, true);
    if (typeof replica === "string") return replica;
    if (replica.notServingError !== null) return replica.notServingError;
    const partition: SharePartition = new SharePartition(this.#dependencies, key, replica, () => {
      void this.#forget(partition);
    });
    this.#partitions.set(coordinatorKeyOf(key), partition);
    partition.start(previous);
    return partition;
  }

  fetch(partitions: readonly SharePartition[], options: ShareFetchOptions): ShareFetch {
    return new ShareFetch(this.#dependencies, partitions, options);
  }

  /** Stops delivering and acknowledging. The writes in flight end when the persister closes. */
  close(): void {
    this.#isClosed = true;
    for (const partition of this.partitions) partition.onEnd();
  }

  #onDisconnect(connectionId: string): void {
    this.#connectionIds.delete(connectionId);
    for (const session of this.sessions.ofConnection(connectionId)) this.endSession(session);
    for (const partition of this.partitions) {
      if (!this.sessions.hasGroup(partition.key.groupId)) partition.onEnd();
    }
  }

  async #forget(partition: SharePartition): Promise<void> {
    await partition.settled();
    const key = coordinatorKeyOf(partition.key);
    if (this.#partitions.get(key) === partition) this.#partitions.delete(key);
  }
}
