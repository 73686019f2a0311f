import { must } from "../../../../src/base/assert.ts";
import { ZERO_UUID } from "../../../../src/base/ids.ts";
import { randomBelow } from "../../../../src/base/random.ts";
import { type Api, APIS } from "../../../../src/protocol/apis.ts";
import type { Encodable, Infer, Message } from "../../../../src/protocol/codec/schema.ts";
import { errorName } from "../../../../src/protocol/errors/kafka-error.ts";
import { TOPIC_RESOURCE } from "../../../../src/server/metadata/image.ts";
import { ConnectionLostError, SimClient } from "../../../../src/sim/clients/client.ts";
import { type ClientWorld, ClusterClient } from "../../../../src/sim/clients/cluster-client.ts";
import type { AdminHistory, ExpectedTopic } from "./admin-history.ts";

export interface AdminWorld extends ClientWorld {
  readonly adminHistory: AdminHistory;
  readonly isOver: () => boolean;
}

const TIMEOUT_MS = 5_000;
/**
 * Max live topics per client. More would slow down every node and leave less of the run for faults.
 */
const MAX_TOPICS = 8;
const SET = 0;

/** The outcome of an admin request, as far as the client can tell. */
type Outcome = "done" | "rejected" | "unknown";

/**
 * Errors that mean the change was definitely not applied. TOPIC_ALREADY_EXISTS is not among them:
 * the same request may have created the topic, because brokers, like Kafka's, forward it again when
 * the controller's response is lost.
 */
const DEFINITE_ERRORS = new Set([
  "INVALID_REPLICATION_FACTOR",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "INVALID_PARTITIONS",
]);

/**
 * A client that creates, alters and deletes its own topics through random brokers, and records the
 * outcomes in the history.
 */
export class AdminClient {
  readonly #world: AdminWorld;
  readonly #name: string;
  readonly #client: ClusterClient;
  /** The broker that the last request went to. */
  #broker: SimClient | null = null;
  #topicCount = 0;

  constructor(world: AdminWorld, name: string) {
    this.#world = world;
    this.#name = name;
    this.#client = new ClusterClient(world, name);
  }

  async run(): Promise<void> {
    const { random, sleep, isOver } = this.#world;
    while (!isOver()) {
      await this.#tryOne();
      await sleep(20 + randomBelow(random, 500));
    }
    this.#client.close();
  }

  /** Tries to create a new topic until it succeeds. Returns false if the deadline passes first. */
  async createTopicBefore(deadlineMs: number): Promise<boolean> {
    while (this.#world.clock.nowMs < deadlineMs) {
      const expected = this.#newTopic();
      const outcome = await this.#attempt("create", expected, () => this.#create(expected));
      if (outcome === "done") return true;
      await this.#world.sleep(200);
    }
    return false;
  }

  /** Fetches the metadata of all topics from the broker at `port`. Throws ConnectionLostError. */
  async fetchMetadata(port: number) {
    const client = await SimClient.connect(this.#world.net, port, this.#name);
    const request = { topics: null, includeTopicAuthorizedOperations: false };
    const response = await client.request(
      APIS.metadata,
      client.version(APIS.metadata, 12),
      request,
    );
    client.close();
    return response;
  }

  async #tryOne(): Promise<void> {
    const { random, adminHistory } = this.#world;
    const mine = adminHistory.topics.filter(
      ({ name, mayExist }) => mayExist && name.startsWith(`${this.#name}-`),
    );
    const expected = mine[randomBelow(random, Math.max(1, mine.length))];
    const draw = randomBelow(random, 100);
    if (expected === undefined || (draw < 30 && mine.length < MAX_TOPICS)) {
      const created = this.#topicToCreate();
      await this.#attempt("create", created, () => this.#create(created));
    } else if (draw < 55) await this.#attempt("alter", expected, () => this.#alterConfig(expected));
    else if (draw < 65)
      await this.#attempt("grow", expected, () => this.#createPartitions(expected));
    else if (draw < 85) await this.#attempt("delete", expected, () => this.#delete(expected));
    else if (draw < 92) await this.#attempt("elect", expected, () => this.#elect(expected));
    else await this.#attempt("producer id", null, () => this.#producerId());
  }

  /**
   * Picks the topic to create: usually a new name, sometimes a deleted one (invariant
   * `deleted-topic-stays-deleted`).
   */
  #topicToCreate(): ExpectedTopic {
    const { random, adminHistory } = this.#world;
    const gone = adminHistory.topics.filter(
      ({ name, mayExist }) => !mayExist && name.startsWith(`${this.#name}-`),
    );
    const again = gone[randomBelow(random, Math.max(1, gone.length))];
    return again !== undefined && randomBelow(random, 3) === 0 ? again : this.#newTopic();
  }

  #newTopic(): ExpectedTopic {
    this.#topicCount += 1;
    return this.#world.adminHistory.newTopic(`${this.#name}-${this.#topicCount}`);
  }

  /** Runs one change and records its outcome. If the response is lost, the outcome is unknown. */
  async #attempt(
    what: string,
    expected: ExpectedTopic | null,
    change: () => Promise<Outcome>,
  ): Promise<Outcome> {
    const { adminHistory, clock } = this.#world;
    let outcome: Outcome = "unknown";
    expected?.events.push(`${Math.round(clock.nowMs)} ms ${what}`);
    try {
      outcome = await change();
      expected?.events.push(`${Math.round(clock.nowMs)} ms ${outcome}`);
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      expected?.events.push(`${Math.round(clock.nowMs)} ms connection lost`);
    }
    if (outcome === "unknown") {
      adminHistory.unknownCount += 1;
      // Sometimes switch brokers: another one may be able to reach the controller.
      if (randomBelow(this.#world.random, 2) === 0) this.#broker = null;
    }
    if (outcome === "rejected") adminHistory.rejectedCount += 1;
    return outcome;
  }

  async #create(expected: ExpectedTopic): Promise<Outcome> {
    const { random, bootstrapPorts, adminHistory } = this.#world;
    const numPartitions = 1 + randomBelow(random, 2);
    const replicationFactor = Math.min(bootstrapPorts.length, randomBelow(random, 4) === 0 ? 1 : 3);
    const broker = await this.#pickBroker();
    const wasGone = !expected.mayExist;
    const { pendingChanges } = expected;
    const wasOpen = pendingChanges.create;
    expected.mayExist = true;
    expected.topicId = null;
    expected.partitionCounts.add(numPartitions);
    pendingChanges.create = true;
    const { topics } = await this.#request(broker, APIS.createTopics, 7, {
      topics: [
        { name: expected.name, numPartitions, replicationFactor, assignments: [], configs: [] },
      ],
      timeoutMs: TIMEOUT_MS,
      validateOnly: false,
    });
    const result = must(topics[0], "the response has the requested topic");
    const outcome = this.#outcomeOf(result.errorCode);
    if (outcome !== "unknown") pendingChanges.create = wasOpen;
    if (outcome === "done") {
      expected.mayBeGone = pendingChanges.delete;
      if (!wasOpen && !pendingChanges.delete) expected.topicId = result.topicId;
      if (!wasOpen) expected.partitionCounts = new Set([numPartitions]);
      expected.retentions = new Set([null, ...pendingChanges.retentions]);
      adminHistory.onAcked(expected);
    } else if (outcome === "rejected" && wasGone && !wasOpen) {
      expected.mayExist = false;
      expected.partitionCounts.clear();
    }
    return outcome;
  }

  async #delete(expected: ExpectedTopic): Promise<Outcome> {
    const { adminHistory } = this.#world;
    const broker = await this.#pickBroker();
    const { pendingChanges } = expected;
    const wasOpen = pendingChanges.delete;
    expected.mayBeGone = true;
    pendingChanges.delete = true;
    const { responses } = await this.#request(broker, APIS.deleteTopics, 6, {
      topics: [{ name: expected.name, topicId: ZERO_UUID }],
      timeoutMs: TIMEOUT_MS,
    });
    const result = must(responses[0], "the response has the requested topic");
    const name = errorName(result.errorCode);
    // An earlier attempt whose response was lost may have deleted the topic.
    if (name === "UNKNOWN_TOPIC_OR_PARTITION") return "unknown";
    const outcome = this.#outcomeOf(result.errorCode);
    if (outcome !== "unknown") pendingChanges.delete = wasOpen;
    if (outcome !== "done") return outcome;
    expected.mayExist = pendingChanges.create;
    adminHistory.deletedIds.add(result.topicId);
    if (!pendingChanges.create) expected.partitionCounts = new Set();
    expected.retentions = new Set([null, ...pendingChanges.retentions]);
    expected.topicId = null;
    adminHistory.onAcked(expected);
    return outcome;
  }

  async #createPartitions(expected: ExpectedTopic): Promise<Outcome> {
    const count = Math.max(...expected.partitionCounts, 1) + 1;
    if (count > 3) return "rejected";
    const broker = await this.#pickBroker();
    expected.partitionCounts.add(count);
    const { results } = await this.#request(broker, APIS.createPartitions, 3, {
      topics: [{ name: expected.name, count, assignments: null }],
      timeoutMs: TIMEOUT_MS,
      validateOnly: false,
    });
    const outcome = this.#outcomeOf(
      must(results[0], "the response has the requested topic").errorCode,
    );
    if (outcome !== "done") return outcome;
    if (!expected.pendingChanges.create) expected.partitionCounts = new Set([count]);
    expected.mayBeGone = expected.pendingChanges.delete;
    this.#world.adminHistory.onAcked(expected);
    return outcome;
  }

  async #alterConfig(expected: ExpectedTopic): Promise<Outcome> {
    const value = String(1_000_000 + randomBelow(this.#world.random, 1_000_000));
    const broker = await this.#pickBroker();
    const { pendingChanges } = expected;
    expected.retentions.add(value);
    pendingChanges.retentions.add(value);
    const config = { name: "retention.ms", configOperation: SET, value };
    const { responses } = await this.#request(broker, APIS.incrementalAlterConfigs, 1, {
      resources: [{ resourceType: TOPIC_RESOURCE, resourceName: expected.name, configs: [config] }],
      validateOnly: false,
    });
    const outcome = this.#outcomeOf(
      must(responses[0], "the response has the requested resource").errorCode,
    );
    if (outcome !== "unknown") pendingChanges.retentions.delete(value);
    if (outcome !== "done") return outcome;
    expected.retentions = new Set([value, ...pendingChanges.retentions]);
    // A create request with an unknown outcome may still recreate the topic without the override.
    if (pendingChanges.create) expected.retentions.add(null);
    expected.mayBeGone = pendingChanges.delete;
    this.#world.adminHistory.onAcked(expected);
    return outcome;
  }

  /** Requests a preferred leader election for partition 0, which may be a no-op. */
  async #elect({ name }: ExpectedTopic): Promise<Outcome> {
    const broker = await this.#pickBroker();
    const { errorCode } = await this.#request(broker, APIS.electLeaders, 2, {
      electionType: 0,
      topicPartitions: [{ topic: name, partitions: [0] }],
      timeoutMs: TIMEOUT_MS,
    });
    return this.#outcomeOf(errorCode);
  }

  async #producerId(): Promise<Outcome> {
    const broker = await this.#pickBroker();
    const response = await this.#request(broker, APIS.initProducerId, 4, {
      transactionalId: null,
      transactionTimeoutMs: 60_000,
      producerId: -1,
      producerEpoch: -1,
      enable2Pc: false,
      keepPreparedTxn: false,
    });
    if (response.errorCode === 0) this.#world.adminHistory.onProducerId(response.producerId);
    return this.#outcomeOf(response.errorCode);
  }

  /** Usually keeps the previous broker, as a real client does. Throws ConnectionLostError. */
  async #pickBroker(): Promise<SimClient> {
    if (this.#broker?.isOpen !== true || randomBelow(this.#world.random, 10) === 0) {
      this.#broker = await this.#client.any();
    }
    return this.#broker;
  }

  /** Waits longer than the request's own timeout, so that a live broker can report that it expired. */
  #request<Req extends Message, Res extends Message>(
    broker: SimClient,
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ): Promise<Infer<Res>> {
    return this.#client.request(broker, api, { version, body, timeoutMs: 2 * TIMEOUT_MS });
  }

  /** Maps an error code to the outcome of the change. */
  #outcomeOf(errorCode: number): Outcome {
    this.#world.adminHistory.onErrorCode(errorCode);
    if (errorCode === 0) return "done";
    return DEFINITE_ERRORS.has(errorName(errorCode)) ? "rejected" : "unknown";
  }
}
