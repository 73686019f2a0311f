import { must } from "../../../base/assert.ts";
import { ZERO_UUID } from "../../../base/ids.ts";
import { type Random, randomBelow } from "../../../base/random.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorName } from "../../../protocol/errors/kafka-error.ts";
import { TOPIC_RESOURCE } from "../../../server/metadata/image.ts";
import { ConnectionLostError, SimClient } from "../../clients/client.ts";
import type { SimNet } from "../../runtime/net.ts";
import type { AdminHistory, ExpectedTopic } from "./admin-history.ts";

export interface AdminWorld {
  readonly net: SimNet;
  readonly random: Random;
  readonly history: AdminHistory;
  /** The client ports of the brokers. */
  readonly ports: readonly number[];
  readonly brokerCount: number;
  readonly sleep: (ms: number) => Promise<void>;
  readonly isOver: () => boolean;
  readonly nowMs: () => number;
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
  #client: SimClient | null = null;
  #topicCount = 0;

  constructor(world: AdminWorld, name: string) {
    this.#world = world;
    this.#name = name;
  }

  async run(): Promise<void> {
    const { random, sleep, isOver } = this.#world;
    while (!isOver()) {
      await this.#tryOne();
      await sleep(20 + randomBelow(random, 500));
    }
    this.#client?.close();
  }

  /** Tries to create a new topic until it succeeds. Returns false if the deadline passes first. */
  async createTopicBefore(deadlineMs: number): Promise<boolean> {
    while (this.#world.nowMs() < deadlineMs) {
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
    const { random, history } = this.#world;
    const mine = history.topics.filter(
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
    const { random, history } = this.#world;
    const gone = history.topics.filter(
      ({ name, mayExist }) => !mayExist && name.startsWith(`${this.#name}-`),
    );
    const again = gone[randomBelow(random, Math.max(1, gone.length))];
    return again !== undefined && randomBelow(random, 3) === 0 ? again : this.#newTopic();
  }

  #newTopic(): ExpectedTopic {
    this.#topicCount += 1;
    return this.#world.history.newTopic(`${this.#name}-${this.#topicCount}`);
  }

  /** Runs one change and records its outcome. If the response is lost, the outcome is unknown. */
  async #attempt(
    what: string,
    expected: ExpectedTopic | null,
    change: () => Promise<Outcome>,
  ): Promise<Outcome> {
    const { history, nowMs } = this.#world;
    let outcome: Outcome = "unknown";
    expected?.events.push(`${Math.round(nowMs())} ms ${what}`);
    try {
      outcome = await change();
      expected?.events.push(`${Math.round(nowMs())} ms ${outcome}`);
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      expected?.events.push(`${Math.round(nowMs())} ms connection lost`);
      this.#client?.close();
      this.#client = null;
    }
    if (outcome === "unknown") {
      history.unknownCount += 1;
      // Sometimes switch brokers: another one may be able to reach the controller.
      if (randomBelow(this.#world.random, 2) === 0) this.#client = null;
    }
    if (outcome === "rejected") history.rejectedCount += 1;
    return outcome;
  }

  async #create(expected: ExpectedTopic): Promise<Outcome> {
    const { random, brokerCount, history } = this.#world;
    const numPartitions = 1 + randomBelow(random, 2);
    const replicationFactor = Math.min(brokerCount, randomBelow(random, 4) === 0 ? 1 : 3);
    const client = await this.#connected();
    const wasGone = !expected.mayExist;
    const { pendingChanges } = expected;
    const wasOpen = pendingChanges.create;
    expected.mayExist = true;
    expected.topicId = null;
    expected.partitionCounts.add(numPartitions);
    pendingChanges.create = true;
    const { topics } = await this.#withTimeout(
      client.request(APIS.createTopics, client.version(APIS.createTopics, 7), {
        topics: [
          { name: expected.name, numPartitions, replicationFactor, assignments: [], configs: [] },
        ],
        timeoutMs: TIMEOUT_MS,
        validateOnly: false,
      }),
    );
    const result = must(topics[0], "the response has the requested topic");
    const outcome = this.#outcomeOf(result.errorCode);
    if (outcome !== "unknown") pendingChanges.create = wasOpen;
    if (outcome === "done") {
      expected.mayBeGone = pendingChanges.delete;
      if (!wasOpen && !pendingChanges.delete) expected.topicId = result.topicId;
      if (!wasOpen) expected.partitionCounts = new Set([numPartitions]);
      expected.retentions = new Set([null, ...pendingChanges.retentions]);
      history.onAcked(expected);
    } else if (outcome === "rejected" && wasGone && !wasOpen) {
      expected.mayExist = false;
      expected.partitionCounts.clear();
    }
    return outcome;
  }

  async #delete(expected: ExpectedTopic): Promise<Outcome> {
    const { history } = this.#world;
    const client = await this.#connected();
    const { pendingChanges } = expected;
    const wasOpen = pendingChanges.delete;
    expected.mayBeGone = true;
    pendingChanges.delete = true;
    const { responses } = await this.#withTimeout(
      client.request(APIS.deleteTopics, client.version(APIS.deleteTopics, 6), {
        topics: [{ name: expected.name, topicId: ZERO_UUID }],
        timeoutMs: TIMEOUT_MS,
      }),
    );
    const result = must(responses[0], "the response has the requested topic");
    const name = errorName(result.errorCode);
    // An earlier attempt whose response was lost may have deleted the topic.
    if (name === "UNKNOWN_TOPIC_OR_PARTITION") return "unknown";
    const outcome = this.#outcomeOf(result.errorCode);
    if (outcome !== "unknown") pendingChanges.delete = wasOpen;
    if (outcome !== "done") return outcome;
    expected.mayExist = pendingChanges.create;
    history.deletedIds.add(result.topicId);
    if (!pendingChanges.create) expected.partitionCounts = new Set();
    expected.retentions = new Set([null, ...pendingChanges.retentions]);
    expected.topicId = null;
    history.onAcked(expected);
    return outcome;
  }

  async #createPartitions(expected: ExpectedTopic): Promise<Outcome> {
    const count = Math.max(...expected.partitionCounts, 1) + 1;
    if (count > 3) return "rejected";
    const client = await this.#connected();
    expected.partitionCounts.add(count);
    const { results } = await this.#withTimeout(
      client.request(APIS.createPartitions, client.version(APIS.createPartitions, 3), {
        topics: [{ name: expected.name, count, assignments: null }],
        timeoutMs: TIMEOUT_MS,
        validateOnly: false,
      }),
    );
    const outcome = this.#outcomeOf(
      must(results[0], "the response has the requested topic").errorCode,
    );
    if (outcome !== "done") return outcome;
    if (!expected.pendingChanges.create) expected.partitionCounts = new Set([count]);
    expected.mayBeGone = expected.pendingChanges.delete;
    this.#world.history.onAcked(expected);
    return outcome;
  }

  async #alterConfig(expected: ExpectedTopic): Promise<Outcome> {
    const value = String(1_000_000 + randomBelow(this.#world.random, 1_000_000));
    const client = await this.#connected();
    const { pendingChanges } = expected;
    expected.retentions.add(value);
    pendingChanges.retentions.add(value);
    const config = { name: "retention.ms", configOperation: SET, value };
    const { responses } = await this.#withTimeout(
      client.request(
        APIS.incrementalAlterConfigs,
        client.version(APIS.incrementalAlterConfigs, 1),
        {
          resources: [
            { resourceType: TOPIC_RESOURCE, resourceName: expected.name, configs: [config] },
          ],
          validateOnly: false,
        },
      ),
    );
    const outcome = this.#outcomeOf(
      must(responses[0], "the response has the requested resource").errorCode,
    );
    if (outcome !== "unknown") pendingChanges.retentions.delete(value);
    if (outcome !== "done") return outcome;
    expected.retentions = new Set([value, ...pendingChanges.retentions]);
    // A create request with an unknown outcome may still recreate the topic without the override.
    if (pendingChanges.create) expected.retentions.add(null);
    expected.mayBeGone = pendingChanges.delete;
    this.#world.history.onAcked(expected);
    return outcome;
  }

  /** Requests a preferred leader election for partition 0, which may be a no-op. */
  async #elect({ name }: ExpectedTopic): Promise<Outcome> {
    const client = await this.#connected();
    const { errorCode } = await this.#withTimeout(
      client.request(APIS.electLeaders, client.version(APIS.electLeaders, 2), {
        electionType: 0,
        topicPartitions: [{ topic: name, partitions: [0] }],
        timeoutMs: TIMEOUT_MS,
      }),
    );
    return this.#outcomeOf(errorCode);
  }

  async #producerId(): Promise<Outcome> {
    const client = await this.#connected();
    const response = await this.#withTimeout(
      client.request(APIS.initProducerId, client.version(APIS.initProducerId, 4), {
        transactionalId: null,
        transactionTimeoutMs: 60_000,
        producerId: -1,
        producerEpoch: -1,
        enable2Pc: false,
        keepPreparedTxn: false,
      }),
    );
    if (response.errorCode === 0) this.#world.history.onProducerId(response.producerId);
    return this.#outcomeOf(response.errorCode);
  }

  async #connected(): Promise<SimClient> {
    const { net, random, ports } = this.#world;
    if (this.#client?.isOpen === true && randomBelow(random, 10) > 0) return this.#client;
    this.#client?.close();
    const port = must(ports[randomBelow(random, ports.length)], "the cluster has a broker");
    const connecting = SimClient.connect(net, port, this.#name);
    try {
      this.#client = await this.#withTimeout(connecting);
    } catch (error) {
      // Close the connection if it is established after the timeout.
      void connecting.then(
        (client) => client.close(),
        () => undefined,
      );
      throw error;
    }
    return this.#client;
  }

  /**
   * Rejects with ConnectionLostError if the promise takes too long, for example because the broker
   * is paused.
   */
  async #withTimeout<T>(promise: Promise<T>): Promise<T> {
    const late = this.#world.sleep(2 * TIMEOUT_MS).then(() => {
      throw new ConnectionLostError("The request timed out");
    });
    late.catch(() => undefined);
    return Promise.race([promise, late]);
  }

  /** Maps an error code to the outcome of the change. */
  #outcomeOf(errorCode: number): Outcome {
    this.#world.history.onErrorCode(errorCode);
    if (errorCode === 0) return "done";
    return DEFINITE_ERRORS.has(errorName(errorCode)) ? "rejected" : "unknown";
  }
}
