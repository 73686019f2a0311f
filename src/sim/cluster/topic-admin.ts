import { must } from "../../base/assert.ts";
import { type Uuid, ZERO_UUID } from "../../base/ids.ts";
import { randomBelow } from "../../base/random.ts";
import { APIS } from "../../protocol/apis.ts";
import { errorName, type ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { ElectLeadersRequest } from "../../protocol/messages/43-elect-leaders.ts";
import { GROUP_RESOURCE, TOPIC_RESOURCE } from "../../server/metadata/image.ts";
import { ConnectionLostError, type SimClient } from "../clients/client.ts";
import {
  checkErrorCode,
  type ClientWorld,
  ClusterClient,
  pick,
} from "../clients/cluster-client.ts";
import type { PlannedTopic } from "./plan.ts";
import type { ClusterWorld, PartitionRef } from "./world.ts";

const ELR_FEATURE = "eligible.leader.replicas.version";
const SAFE_DOWNGRADE = 2;
const TIMEOUT_MS = 4_000;
const PREFERRED = 0;
const SET_CONFIG = 0;

/**
 * An admin client that creates and deletes topics and moves replicas, as Kafka's command-line tools
 * do.
 */
export class TopicAdmin {
  readonly #cluster: ClusterWorld;
  readonly #world: ClientWorld;

  constructor(cluster: ClusterWorld, name: string) {
    this.#cluster = cluster;
    this.#world = cluster.clientWorld(name);
  }

  /** Administrative operations that the fault schedule can mix in with the faults. */
  get changes(): Readonly<Record<string, () => Promise<void>>> {
    return {
      "preferred election": () => this.#elect(null),
      reassignment: () => this.#reassignAny(),
    };
  }

  /**
   * Creates the plan's topics. The first broker is the preferred leader of the first topic's
   * partition 0.
   */
  async createAll(): Promise<void> {
    const { isElrEnabled, topics } = this.#cluster.plan;
    if (!isElrEnabled) await this.downgrade(ELR_FEATURE, 0);
    for (const [index, topic] of topics.entries()) await this.create(topic, index);
  }

  /**
   * Creates a topic whose partition 0 prefers the broker at index `first`. Resolves with the topic
   * id, or with null if the topic already exists, possibly from an earlier attempt whose response
   * was lost.
   */
  async create(topic: PlannedTopic, first: number): Promise<Uuid | null> {
    const { name, partitionCount, replicationFactor, config } = topic;
    const ids = topic.replicas ?? this.#cluster.brokers.map(({ id }) => id);
    const start = topic.replicas === undefined ? first : 0;
    const assignments = Array.from({ length: partitionCount }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds: Array.from({ length: replicationFactor }, (__, replicaIndex) =>
        must(
          ids[(start + partitionIndex + replicaIndex) % ids.length],
          "the index selects a broker",
        ),
      ),
    }));
    const configs = Object.entries(config).map(([key, value]) => ({ name: key, value }));
    // With one broker there is nothing to choose, so the controller's own replica placement is used.
    const wanted =
      ids.length === 1
        ? { name, numPartitions: partitionCount, replicationFactor, assignments: [], configs }
        : { name, numPartitions: -1, replicationFactor: -1, assignments, configs };
    let topicId: Uuid | null = null;
    await this.#untilDone(async (client, connection) => {
      const body = { topics: [wanted], timeoutMs: TIMEOUT_MS };
      const response = await client.request(connection, APIS.createTopics, { version: 7, body });
      const [created] = response.topics;
      checkErrorCode(this.#world, APIS.createTopics, created?.errorCode ?? 0);
      if (created?.errorCode === 0) ({ topicId } = created);
      return isErrorOneOf(created?.errorCode, "NONE", "TOPIC_ALREADY_EXISTS");
    });
    return topicId;
  }

  /** Tries once to raise the topic's partition count to `count`. */
  async grow(name: string, count: number): Promise<void> {
    await this.#tryOnce(async (client, connection) => {
      const topics = [{ name, count, assignments: null }];
      const body = { topics, timeoutMs: TIMEOUT_MS, validateOnly: false };
      await client.request(connection, APIS.createPartitions, { version: 3, body });
    });
  }

  async delete(name: string): Promise<void> {
    await this.#untilDone(async (client, connection) => {
      const body = { topics: [{ name, topicId: ZERO_UUID }], timeoutMs: TIMEOUT_MS };
      const response = await client.request(connection, APIS.deleteTopics, { version: 6, body });
      return isErrorOneOf(response.responses[0]?.errorCode, "NONE", "UNKNOWN_TOPIC_OR_PARTITION");
    });
  }

  /**
   * Reassigns the partition to `replicas` and requests a preferred election, which makes the first
   * replica the leader if it is in sync.
   */
  async moveLeadership(topicPartition: PartitionRef, replicas: readonly number[]): Promise<void> {
    await this.reassign(topicPartition, replicas);
    await this.electPreferred(topicPartition);
  }

  electPreferred({ topic, partitionIndex }: PartitionRef): Promise<void> {
    return this.#elect([{ topic, partitions: [partitionIndex] }]);
  }

  /** Tries to make one of the partition's replicas the leader. */
  makeLeader(topicPartition: PartitionRef, brokerId: number): Promise<void> {
    const { replicas = [] } = this.#cluster.partition(topicPartition) ?? {};
    return this.moveLeadership(topicPartition, [...new Set([brokerId, ...replicas])]);
  }

  /** Tries once to set a config of a topic. */
  async setConfig(topic: string, name: string, value: string): Promise<void> {
    this.#cluster.result.logEvent(`  set ${name}=${value} on ${topic}`);
    const configs = [{ name, configOperation: SET_CONFIG, value }];
    const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: topic, configs }];
    await this.#tryOnce(async (client, connection) => {
      const body = { resources, validateOnly: false };
      await client.request(connection, APIS.incrementalAlterConfigs, { version: 1, body });
    });
  }

  /** Sets configs of a group. */
  async configureGroup(groupId: string, config: Readonly<Record<string, string>>): Promise<void> {
    const configs = Object.entries(config).map(([name, value]) => ({
      name,
      configOperation: SET_CONFIG,
      value,
    }));
    const resources = [{ resourceType: GROUP_RESOURCE, resourceName: groupId, configs }];
    await this.#untilDone(async (client, connection) => {
      const call = { version: 1, body: { resources, validateOnly: false } };
      const { responses } = await client.request(connection, APIS.incrementalAlterConfigs, call);
      return responses[0]?.errorCode === 0;
    });
  }

  /** Tries once to delete all committed records, or those below a random offset of the leader's log. */
  async deleteAnyRecords(partition: PartitionRef): Promise<void> {
    const { random } = this.#world;
    const leader = this.#cluster.partitionLeader(partition);
    const log = leader && this.#cluster.replica(leader, partition)?.log;
    if (!log) return;
    const { topic, partitionIndex } = partition;
    const maxKeptCount = Math.min(
      log.logEndOffset - log.logStartOffset,
      pick(random, [5, Infinity]),
    );
    const within = log.logEndOffset - randomBelow(random, maxKeptCount + 1);
    const offset = randomBelow(random, 4) === 0 ? -1 : within;
    this.#cluster.result.logEvent(`  delete ${topic}-${partitionIndex} below offset ${offset}`);
    const topics = [{ name: topic, partitions: [{ partitionIndex, offset }] }];
    const toLeader = { ...this.#world, bootstrapPorts: [leader.options.clientPort] };
    await this.#tryOnce(async (client, connection) => {
      const body = { topics, timeoutMs: TIMEOUT_MS };
      await client.request(connection, APIS.deleteRecords, { version: 2, body });
    }, toLeader);
  }

  /** Requests that a replica, by default a random one, moves to a random log directory (KIP-113). */
  async moveBetweenDisks(
    { topic, partitionIndex }: PartitionRef = pick(this.#world.random, this.#cluster.partitions),
    { id, options } = pick(this.#world.random, this.#cluster.brokers),
  ): Promise<void> {
    const { random } = this.#world;
    const path = pick(random, [options.logDirectory, ...options.otherDirectories]);
    this.#cluster.result.logEvent(`  move ${topic}-${partitionIndex} on broker ${id} to ${path}`);
    const body = { dirs: [{ path, topics: [{ name: topic, partitions: [partitionIndex] }] }] };
    const toBroker = { ...this.#world, bootstrapPorts: [options.clientPort] };
    await this.#tryOnce(async (client, connection) => {
      await client.request(connection, APIS.alterReplicaLogDirs, { version: 2, body });
    }, toBroker);
  }

  /**
   * Requests a preferred leader election; null means all partitions. Errors are ignored, because
   * they only reflect the cluster's current state.
   */
  async #elect(topicPartitions: ElectLeadersRequest["topicPartitions"]): Promise<void> {
    await this.#tryOnce(async (client, connection) => {
      const body = { electionType: PREFERRED, topicPartitions, timeoutMs: TIMEOUT_MS };
      await client.request(connection, APIS.electLeaders, { version: 2, body });
    });
  }

  /** Reassigns a random partition to two or three random brokers in random order. */
  async #reassignAny(): Promise<void> {
    const { random } = this.#world;
    const topicPartition = pick(random, this.#cluster.partitions);
    const left = this.#cluster.brokers.map(({ id }) => id);
    const count = randomBelow(random, 4) === 0 ? 2 : 3;
    const replicas = Array.from({ length: count }, () => {
      const id = pick(random, left);
      left.splice(left.indexOf(id), 1);
      return id;
    });
    await this.reassign(topicPartition, replicas);
  }

  /** Tries once to reassign the partition. Null cancels the reassignment in progress. */
  async reassign(
    { topic, partitionIndex }: PartitionRef,
    replicas: readonly number[] | null,
  ): Promise<void> {
    const target = replicas?.join() ?? "its old replicas";
    this.#cluster.result.logEvent(`  reassign ${topic}-${partitionIndex} to ${target}`);
    const topics = [
      { name: topic, partitions: [{ partitionIndex, replicas: replicas && [...replicas] }] },
    ];
    await this.#tryOnce(async (client, connection) => {
      const body = { topics, timeoutMs: TIMEOUT_MS };
      await client.request(connection, APIS.alterPartitionReassignments, { version: 1, body });
    });
  }

  /** Lowers the level of a cluster feature. */
  async downgrade(feature: string, maxVersionLevel: number): Promise<void> {
    const update = { feature, maxVersionLevel, allowDowngrade: false, upgradeType: SAFE_DOWNGRADE };
    await this.#untilDone(async (client, connection) => {
      const body = { timeoutMs: TIMEOUT_MS, featureUpdates: [update] };
      const response = await client.request(connection, APIS.updateFeatures, { version: 1, body });
      return response.errorCode === 0;
    });
  }

  async #untilDone(change: Change<boolean>): Promise<void> {
    while ((await this.#tryOnce(change)) !== true)
      await this.#world.sleep(this.#world.config.retryBackoffMs);
  }

  /**
   * Runs the change once on a new connection. Returns null if the connection was lost and the
   * outcome is unknown.
   */
  async #tryOnce<T>(change: Change<T>, world = this.#world): Promise<T | null> {
    const client = new ClusterClient(world, "admin");
    try {
      return await change(client, await client.any());
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      return null;
    } finally {
      client.close();
    }
  }
}

type Change<T> = (client: ClusterClient, connection: SimClient) => Promise<T>;

function isErrorOneOf(errorCode: number | undefined, ...names: readonly ErrorName[]): boolean {
  return names.includes(errorName(errorCode ?? 0));
}
