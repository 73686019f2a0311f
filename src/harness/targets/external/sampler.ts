import { SystemClock } from "../../../base/clock.ts";
import type { ClusterClient } from "../../../client/cluster-client.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorName } from "../../../protocol/errors/kafka-error.ts";
import type { MetadataResponse } from "../../../protocol/messages/03-metadata.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../../protocol/topic-names.ts";
import type { CoordinatorView, NodeView, PartitionView } from "../../../server/process/parent.ts";
import type { Subjects } from "../nodes/node.ts";

/** The supervisor's waits poll every few milliseconds, which a shared cluster must not see. */
const MAX_AGE_MS = 500;
/** Max topics, and max coordinator keys, in a view. The least recently named ones are dropped. */
const [MAX_TOPICS, MAX_KEYS] = [1_000, 20];
/** By the key type of FindCoordinator. */
const COORDINATOR_TOPICS = [GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC];

const clock = new SystemClock();

/**
 * The one view that all nodes of an external cluster share. It has only the topics and coordinators that have been
 * named, because the cluster may have very many, and the user may lack the right to describe the internal topics.
 */
export class MetadataSampler {
  readonly #client: ClusterClient;
  readonly #topics = new Set<string>();
  readonly #groups = new Set<string>();
  readonly #transactionalIds = new Set<string>();
  #latest: { readonly view: Promise<NodeView | null>; expiresMs: number } | null = null;
  #sampleCount = 0;

  constructor(client: ClusterClient) {
    this.#client = client;
  }

  /** Includes these topics and coordinators in all later views. */
  watch({ topics = [], groups = [], transactionalIds = [] }: Subjects): void {
    const areNew = [
      addAll(this.#topics, topics, MAX_TOPICS),
      addAll(this.#groups, groups, MAX_KEYS),
      addAll(this.#transactionalIds, transactionalIds, MAX_KEYS),
    ];
    if (areNew.includes(true)) this.#latest = null;
  }

  /** Resolves with a recent view, or with null if no broker responds. */
  view(): Promise<NodeView | null> {
    if (this.#latest === null || clock.nowMs() > this.#latest.expiresMs) {
      const view = this.#sample()
        .catch(() => null)
        .finally(() => (latest.expiresMs = clock.nowMs() + MAX_AGE_MS));
      const latest = { view, expiresMs: Infinity };
      this.#latest = latest;
    }
    return this.#latest.view;
  }

  async #sample(): Promise<NodeView> {
    const offset = (this.#sampleCount += 1);
    const keys = [[...this.#groups], [...this.#transactionalIds]];
    const internal = COORDINATOR_TOPICS.filter((_, keyType) => keys[keyType]?.length !== 0);
    const { brokers, topics } = await this.#client.metadata([
      ...new Set([...this.#topics, ...internal]),
    ]);
    // FindCoordinator would create an internal topic that does not exist.
    const exists = (name: string | undefined): boolean =>
      topics.some(
        (each) => each.name === name && errorName(each.errorCode) !== "UNKNOWN_TOPIC_OR_PARTITION",
      );
    const coordinators = keys.flatMap((names, keyType) =>
      exists(COORDINATOR_TOPICS[keyType])
        ? names.map((key) => this.#findCoordinator(key, keyType))
        : [],
    );
    return {
      offset,
      controllerId: null,
      isJoiningQuorum: false,
      brokers: brokers.map(({ nodeId }) => ({ id: nodeId, epoch: 0 })),
      partitions: topics.filter(({ name }) => this.#topics.has(name ?? "")).flatMap(partitionsOf),
      coordinators: (await Promise.all(coordinators)).flat(),
      failedChecks: [],
    };
  }

  async #findCoordinator(key: string, keyType: number): Promise<CoordinatorView[]> {
    const { errorCode, nodeId } = await this.#client.withAnyBroker((send) =>
      send(APIS.findCoordinator, 3, { key, keyType, coordinatorKeys: [] }),
    );
    if (errorCode !== 0) return [];
    return [{ key: keyType === 0 ? { group: key } : { transactionalId: key }, nodeId }];
  }
}

/** Returns whether a value was new. */
function addAll(set: Set<string>, values: readonly string[], maxSize: number): boolean {
  // A request that names its topic by an unknown id has an empty name.
  const names = values.filter((value) => value !== "");
  const hasNew = names.some((name) => !set.has(name));
  for (const name of names) {
    set.delete(name);
    set.add(name);
  }
  for (const oldest of set) if (set.size > maxSize) set.delete(oldest);
  return hasNew;
}

function partitionsOf({ name, partitions }: MetadataResponse["topics"][number]): PartitionView[] {
  return partitions
    .map(({ partitionIndex, leaderId, replicaNodes, isrNodes }) => ({
      topic: name ?? "",
      partition: partitionIndex,
      leader: leaderId < 0 ? null : leaderId,
      replicas: replicaNodes,
      isr: isrNodes,
      elr: [],
    }))
    .sort((a, b) => a.partition - b.partition);
}
