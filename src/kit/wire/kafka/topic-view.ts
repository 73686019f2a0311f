import { isDeepStrictEqual } from "node:util";
import { type Uuid, ZERO_UUID } from "../../../base/ids.ts";
import type {
  ChangedPartition,
  MetadataFeed,
  TopicDurability,
} from "../../../intercept/ledger/metadata-changes.ts";
import type { TopicKey, Topics } from "../../../intercept/ledger/partitions.ts";
import type { MetadataResponse } from "../../../protocol/messages/03-metadata.ts";

export type ReportedTopic = MetadataResponse["topics"][number];

/** One incarnation of a topic. */
export interface ViewedTopic {
  readonly topicId: Uuid;
  readonly name: string;
  config: TopicDurability | null;
  /** `partitionEpoch` is the view's version at the partition's last change. */
  readonly partitions: Map<number, ChangedPartition>;
  /** The view's version at the last change of the config or of any partition. */
  version: number;
  /** The brokers that have listed the topic. Any other may just not know it yet. */
  readonly reporters: Set<number>;
}

/**
 * The topics as the proxy has sampled them from the Metadata responses of all brokers. Brokers lag by
 * different amounts, so a report counts only if it is newer than what is known.
 */
export class TopicView implements Topics {
  readonly #byName = new Map<string, ViewedTopic>();
  readonly #byId = new Map<Uuid, ViewedTopic>();
  /** The view's version at the deletion of each topic. */
  readonly #deleted = new Map<Uuid, number>();
  /** Counts the changes. It stands in for the offset of the metadata log. */
  #version = 0;

  get topics(): readonly ViewedTopic[] {
    return [...this.#byName.values()];
  }

  topicByName(name: string): ViewedTopic | undefined {
    return this.#byName.get(name);
  }

  topicById(topicId: Uuid): ViewedTopic | undefined {
    return this.#byId.get(topicId);
  }

  find({ name, topicId = ZERO_UUID }: TopicKey): ViewedTopic | undefined {
    return topicId === ZERO_UUID ? this.#byName.get(name ?? "") : this.#byId.get(topicId);
  }

  /** Applies the report of a topic that exists, from the broker `reporterId`. */
  update(reporterId: number, reported: ReportedTopic): void {
    const { name, topicId } = reported;
    if (name === null) return;
    if (this.#deleted.has(topicId)) return;
    const topic = this.#byId.get(topicId) ?? this.#create(name, topicId);
    topic.reporters.add(reporterId);
    for (const each of reported.partitions) {
      const state = {
        partition: each.partitionIndex,
        partitionEpoch: this.#version + 1,
        replicas: each.replicaNodes,
        leader: each.leaderId < 0 ? null : each.leaderId,
        leaderEpoch: each.leaderEpoch,
        isr: each.isrNodes,
        isRecovering: false,
      };
      if (!isNewer(state, topic.partitions.get(state.partition), reporterId)) continue;
      topic.partitions.set(state.partition, state);
      topic.version = ++this.#version;
    }
  }

  /** Applies a broker's report that a topic does not exist. */
  remove(reporterId: number, topic: ViewedTopic): void {
    if (topic.reporters.has(reporterId) && this.#byId.has(topic.topicId)) this.#delete(topic);
  }

  setConfig(name: string, config: TopicDurability): void {
    const topic = this.#byName.get(name);
    if (topic === undefined || isDeepStrictEqual(config, topic.config)) return;
    topic.config = config;
    topic.version = ++this.#version;
  }

  /** Returns a feed for one ledger. Its first change lists all topics of the view. */
  newFeed(): MetadataFeed {
    let recorded = -1;
    return (timeMs) => {
      const since = recorded;
      if (since === this.#version) return null;
      recorded = this.#version;
      const topics = this.topics
        .filter(({ version }) => version > since)
        .map(({ topicId, name, config, partitions }) => {
          const changed = [...partitions.values()].filter((each) => each.partitionEpoch > since);
          return { topicId, name, config, partitions: changed };
        });
      const deletedTopicIds = [...this.#deleted].flatMap(([id, at]) => (at > since ? id : []));
      return { timeMs, offset: recorded, isFull: since === -1, topics, deletedTopicIds };
    };
  }

  #create(name: string, topicId: Uuid): ViewedTopic {
    const replaced = this.#byName.get(name);
    if (replaced !== undefined) this.#delete(replaced);
    const version = ++this.#version;
    const topic: ViewedTopic = {
      topicId,
      name,
      config: null,
      partitions: new Map(),
      version,
      reporters: new Set(),
    };
    this.#byName.set(name, topic);
    this.#byId.set(topicId, topic);
    return topic;
  }

  #delete({ name, topicId }: ViewedTopic): void {
    this.#byName.delete(name);
    this.#byId.delete(topicId);
    this.#deleted.set(topicId, ++this.#version);
  }
}

/**
 * Whether a broker's report supersedes the known state. Metadata has no partition epoch, so within a leader
 * epoch only the leader's own reports are in order.
 */
function isNewer(
  state: ChangedPartition,
  known: ChangedPartition | undefined,
  reporterId: number,
): boolean {
  if (known === undefined) return true;
  if (state.leaderEpoch !== known.leaderEpoch) return state.leaderEpoch > known.leaderEpoch;
  if (isDeepStrictEqual({ ...state, partitionEpoch: known.partitionEpoch }, known)) return false;
  return known.leader === null || known.leader === reporterId;
}
