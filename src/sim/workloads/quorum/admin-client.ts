import { must } from "../../../base/assert.ts";
import { ZERO_UUID } from "../../../base/ids.ts";
import { type Random, randomBelow } from "../../../base/random.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorName } from "../../../protocol/errors/kafka-error.ts";
import { TOPIC_RESOURCE } from "../../../server/metadata/image.ts";
import { ConnectionLostError, SimClient } from "../../clients/client.ts";
import type { SimNet } from "../../runtime/net.ts";
import type { AdminHistory, TopicFacts } from "./admin-history.ts";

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
type Answer = "done" | "refused" | "unknown";

/**
 * Errors that mean the change was definitely not applied. TOPIC_ALREADY_EXISTS is not among them:
 * the same request may have created the topic, because brokers, like Kafka's, forward it again when
 * the controller's response is lost.
 */
const REFUSALS = new Set([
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
  async createAtLast(deadlineMs: number): Promise<boolean> {
    while (this.#world.nowMs() < deadlineMs) {
      const facts = this.#newTopic();
      const answer = await this.#answered("create", facts, () => this.#create(facts));
      if (answer === "done") return true;
      await this.#world.sleep(200);
    }
    return false;
  }

  /** Fetches the metadata of all topics from the broker at `port`. Throws ConnectionLostError. */
  async served(port: number) {
    const client = await SimClient.connect(this.#world.net, port, this.#name);
    const request = { topics: null, includeTopicAuthorizedOperations: false };
    const answer = await client.request(APIS.metadata, client.version(APIS.metadata, 12), request);
    client.close();
    return answer;
  }

  async #tryOne(): Promise<void> {
    const { random, history } = this.#world;
    const mine = history.topics.filter(
      ({ name, mayExist }) => mayExist && name.startsWith(`${this.#name}-`),
    );
    const facts = mine[randomBelow(random, Math.max(1, mine.length))];
    const draw = randomBelow(random, 100);
    if (facts === undefined || (draw < 30 && mine.length < MAX_TOPICS)) {
      const created = this.#topicToCreate();
      await this.#answered("create", created, () => this.#create(created));
    } else if (draw < 55) await this.#answered("alter", facts, () => this.#alterConfig(facts));
    else if (draw < 65) await this.#answered("grow", facts, () => this.#createPartitions(facts));
    else if (draw < 85) await this.#answered("delete", facts, () => this.#delete(facts));
    else if (draw < 92) await this.#answered("elect", facts, () => this.#elect(facts));
    else await this.#answered("producer id", null, () => this.#producerId());
  }

  /**
   * Picks the topic to create: usually a new name, sometimes a deleted one (invariant
   * `deleted-topic-stays-deleted`).
   */
  #topicToCreate(): TopicFacts {
    const { random, history } = this.#world;
    const gone = history.topics.filter(
      ({ name, mayExist }) => !mayExist && name.startsWith(`${this.#name}-`),
    );
    const again = gone[randomBelow(random, Math.max(1, gone.length))];
    return again !== undefined && randomBelow(random, 3) === 0 ? again : this.#newTopic();
  }

  #newTopic(): TopicFacts {
    this.#topicCount += 1;
    return this.#world.history.newTopic(`${this.#name}-${this.#topicCount}`);
  }

  /** Runs one change and records its outcome. If the response is lost, the outcome is unknown. */
  async #answered(
    what: string,
    facts: TopicFacts | null,
    change: () => Promise<Answer>,
  ): Promise<Answer> {
    const { history, nowMs } = this.#world;
    let answer: Answer = "unknown";
    facts?.events.push(`${Math.round(nowMs())} ms ${what}`);
    try {
      answer = await change();
      facts?.events.push(`${Math.round(nowMs())} ms ${answer}`);
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      facts?.events.push(`${Math.round(nowMs())} ms lost`);
      this.#client?.close();
      this.#client = null;
    }
    if (answer === "unknown") {
      history.unknownCount += 1;
      // Sometimes switch brokers: another one may be able to reach the controller.
      if (randomBelow(this.#world.random, 2) === 0) this.#client = null;
    }
    if (answer === "refused") history.refusedCount += 1;
    return answer;
  }

  async #create(facts: TopicFacts): Promise<Answer> {
    const { random, brokerCount, history } = this.#world;
    const numPartitions = 1 + randomBelow(random, 2);
    const replicationFactor = Math.min(brokerCount, randomBelow(random, 4) === 0 ? 1 : 3);
    const client = await this.#connected();
    const wasGone = !facts.mayExist;
    const { openChanges } = facts;
    const wasOpen = openChanges.create;
    facts.mayExist = true;
    facts.topicId = null;
    facts.partitionCounts.add(numPartitions);
    openChanges.create = true;
    const { topics } = await this.#within(
      client.request(APIS.createTopics, client.version(APIS.createTopics, 7), {
        topics: [
          { name: facts.name, numPartitions, replicationFactor, assignments: [], configs: [] },
        ],
        timeoutMs: TIMEOUT_MS,
        validateOnly: false,
      }),
    );
    const result = must(topics[0], "one topic was asked for");
    const answer = this.#answerOf(result.errorCode);
    if (answer !== "unknown") openChanges.create = wasOpen;
    if (answer === "done") {
      facts.mayBeGone = openChanges.delete;
      if (!wasOpen && !openChanges.delete) facts.topicId = result.topicId;
      if (!wasOpen) facts.partitionCounts = new Set([numPartitions]);
      facts.retentions = new Set([null, ...openChanges.retentions]);
      history.onAnswer(facts);
    } else if (answer === "refused" && wasGone && !wasOpen) {
      facts.mayExist = false;
      facts.partitionCounts.clear();
    }
    return answer;
  }

  async #delete(facts: TopicFacts): Promise<Answer> {
    const { history } = this.#world;
    const client = await this.#connected();
    const { openChanges } = facts;
    const wasOpen = openChanges.delete;
    facts.mayBeGone = true;
    openChanges.delete = true;
    const { responses } = await this.#within(
      client.request(APIS.deleteTopics, client.version(APIS.deleteTopics, 6), {
        topics: [{ name: facts.name, topicId: ZERO_UUID }],
        timeoutMs: TIMEOUT_MS,
      }),
    );
    const result = must(responses[0], "one topic was named");
    const name = errorName(result.errorCode);
    // An earlier attempt whose response was lost may have deleted the topic.
    if (name === "UNKNOWN_TOPIC_OR_PARTITION") return "unknown";
    const answer = this.#answerOf(result.errorCode);
    if (answer !== "unknown") openChanges.delete = wasOpen;
    if (answer !== "done") return answer;
    facts.mayExist = openChanges.create;
    history.deletedIds.add(result.topicId);
    if (!openChanges.create) facts.partitionCounts = new Set();
    facts.retentions = new Set([null, ...openChanges.retentions]);
    facts.topicId = null;
    history.onAnswer(facts);
    return answer;
  }

  async #createPartitions(facts: TopicFacts): Promise<Answer> {
    const count = Math.max(...facts.partitionCounts, 1) + 1;
    if (count > 3) return "refused";
    const client = await this.#connected();
    facts.partitionCounts.add(count);
    const { results } = await this.#within(
      client.request(APIS.createPartitions, client.version(APIS.createPartitions, 3), {
        topics: [{ name: facts.name, count, assignments: null }],
        timeoutMs: TIMEOUT_MS,
        validateOnly: false,
      }),
    );
    const answer = this.#answerOf(must(results[0], "one topic was named").errorCode);
    if (answer !== "done") return answer;
    if (!facts.openChanges.create) facts.partitionCounts = new Set([count]);
    facts.mayBeGone = facts.openChanges.delete;
    this.#world.history.onAnswer(facts);
    return answer;
  }

  async #alterConfig(facts: TopicFacts): Promise<Answer> {
    const value = String(1_000_000 + randomBelow(this.#world.random, 1_000_000));
    const client = await this.#connected();
    const { openChanges } = facts;
    facts.retentions.add(value);
    openChanges.retentions.add(value);
    const config = { name: "retention.ms", configOperation: SET, value };
    const { responses } = await this.#within(
      client.request(
        APIS.incrementalAlterConfigs,
        client.version(APIS.incrementalAlterConfigs, 1),
        {
          resources: [
            { resourceType: TOPIC_RESOURCE, resourceName: facts.name, configs: [config] },
          ],
          validateOnly: false,
        },
      ),
    );
    const answer = this.#answerOf(must(responses[0], "one resource was named").errorCode);
    if (answer !== "unknown") openChanges.retentions.delete(value);
    if (answer !== "done") return answer;
    facts.retentions = new Set([value, ...openChanges.retentions]);
    // A create request with an unknown outcome may still recreate the topic without the override.
    if (openChanges.create) facts.retentions.add(null);
    facts.mayBeGone = openChanges.delete;
    this.#world.history.onAnswer(facts);
    return answer;
  }

  /** Requests a preferred leader election for partition 0, which may be a no-op. */
  async #elect({ name }: TopicFacts): Promise<Answer> {
    const client = await this.#connected();
    const { errorCode } = await this.#within(
      client.request(APIS.electLeaders, client.version(APIS.electLeaders, 2), {
        electionType: 0,
        topicPartitions: [{ topic: name, partitions: [0] }],
        timeoutMs: TIMEOUT_MS,
      }),
    );
    return this.#answerOf(errorCode);
  }

  async #producerId(): Promise<Answer> {
    const client = await this.#connected();
    const answer = await this.#within(
      client.request(APIS.initProducerId, client.version(APIS.initProducerId, 4), {
        transactionalId: null,
        transactionTimeoutMs: 60_000,
        producerId: -1,
        producerEpoch: -1,
        enable2Pc: false,
        keepPreparedTxn: false,
      }),
    );
    if (answer.errorCode === 0) this.#world.history.onProducerId(answer.producerId);
    return this.#answerOf(answer.errorCode);
  }

  async #connected(): Promise<SimClient> {
    const { net, random, ports } = this.#world;
    if (this.#client?.isOpen === true && randomBelow(random, 10) > 0) return this.#client;
    this.#client?.close();
    const port = must(ports[randomBelow(random, ports.length)], "there are brokers");
    const connecting = SimClient.connect(net, port, this.#name);
    try {
      this.#client = await this.#within(connecting);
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
  async #within<T>(promise: Promise<T>): Promise<T> {
    const late = this.#world.sleep(2 * TIMEOUT_MS).then(() => {
      throw new ConnectionLostError("no answer in time");
    });
    late.catch(() => undefined);
    return Promise.race([promise, late]);
  }

  /** Maps an error code to the outcome of the change. */
  #answerOf(errorCode: number): Answer {
    this.#world.history.onErrorCode(errorCode);
    if (errorCode === 0) return "done";
    return REFUSALS.has(errorName(errorCode)) ? "refused" : "unknown";
  }
}
