// The work behind `observeCluster`. src/index.ts imports it lazily, so it runs outside a test runner's sandbox.
import * as z from "zod";
import { type Address, addressText, parseAddress } from "../base/address.ts";
import { must } from "../base/assert.ts";
import { input, oneOf, variants } from "../base/schema-builders.ts";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import { ClusterClient, requestMetadata } from "./cluster-client.ts";
import { pendingIfTransient } from "./committed-reader.ts";
import { ConnectionError } from "./connection-error.ts";
import { ClusterError, messageOf } from "./errors.ts";
import { readGroupsOfTopic, type TopicGroup } from "./groups.ts";
import { readReplicaOffsets } from "./replica-offsets.ts";
import { AuthenticationError } from "./sasl.ts";
import type { ConnectionSecurity } from "./socket.ts";
import { readMinInsyncReplicas } from "./topic-admin.ts";
import {
  describeIsr,
  namesOf,
  type PartitionId,
  type PartitionMetadata,
  partitionProblems,
  type PartitionState,
  unknownPartition,
  unknownTopic,
  type WriteDiagnosis,
} from "./topic-problems.ts";
import {
  type Encoding,
  type Fill,
  type IdPage,
  type Position,
  readIdPage,
  readRecords,
  type TopicRecord,
} from "./topic-read.ts";
import { type BrokerResponse, type LedPartition, TopicSurvey } from "./topic-survey.ts";
import { parse, TLS_SYNONYMS } from "./validate.ts";
import { Deadline, Pending, within } from "./wait.ts";

const REQUEST_TIMEOUT_MS = 5_000;
/** How long a survey waits for the other brokers if one has responded. A paused one would hold it up for a whole request timeout. */
const STRAGGLER_MS = 1_000;

const PASSWORD_MECHANISMS = ["plain", "scram-sha-256", "scram-sha-512"] as const;
const pem = z.custom<string | Buffer>(
  (value) => typeof value === "string" || Buffer.isBuffer(value),
  {
    error: "expected PEM text, as a string or a Buffer",
  },
);
const OPTIONS = input(
  {
    brokers: z.array(z.string().transform(addressOf)).min(1, "expected at least one HOST:PORT"),
    tls: input({
      ca: z.union([pem, z.array(pem)]).optional(),
      cert: pem.optional(),
      key: pem.optional(),
      rejectUnauthorized: z.boolean().optional(),
      acceptsAnyHost: z.boolean().optional(),
    }).optional(),
    sasl: variants(
      "mechanism",
      [...PASSWORD_MECHANISMS, "oauthbearer"],
      [
        input({
          mechanism: oneOf("mechanism", PASSWORD_MECHANISMS),
          username: z.string(),
          password: z.string(),
        }),
        input({
          mechanism: z.literal("oauthbearer"),
          url: z.url(),
          clientId: z.string(),
          clientSecret: z.string(),
          scope: z.string().optional(),
        }),
      ],
    ).optional(),
    timeoutMs: z.int().min(0).optional(),
  },
  TLS_SYNONYMS,
);

/** Reads the state of any Kafka cluster, also while brokers fail. `ObservedCluster` documents the methods. */
export class ClusterObserver {
  readonly #client: ClusterClient;
  readonly #closed = new AbortController();
  /** Every address so far, by its text, with the id of the broker that advertises it. A fenced broker is listed no more, but may still respond. */
  readonly #addresses = new Map<
    string,
    { readonly address: Address; readonly nodeId: number | null }
  >();

  private constructor(bootstrapServers: readonly Address[], security: ConnectionSecurity) {
    const clientId = "holdfast-observer";
    this.#client = new ClusterClient({ clientId, security, timeoutMs: REQUEST_TIMEOUT_MS });
    for (const address of bootstrapServers)
      this.#addresses.set(addressText(address), { address, nodeId: null });
  }

  /** Validates the options of `observeCluster`, and waits until a broker responds at its advertised address. */
  static async open(options: unknown): Promise<ClusterObserver> {
    const { brokers, timeoutMs, ...security } = parse("observeCluster", OPTIONS, options);
    // The schema also allows undefined for an option, which the client treats as absent.
    const observer = new ClusterObserver(brokers, security as ConnectionSecurity);
    try {
      await new Deadline(observer.closed, timeoutMs).until("a broker", () =>
        observer.#requestAll([]),
      );
      return observer;
    } catch (error) {
      observer.close();
      throw error;
    }
  }

  /** Aborts when the observer closes. */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  async leaderOf(id: PartitionId, timeoutMs?: number): Promise<number> {
    const goal = `the leader of ${id.topic}-${id.partition}`;
    const found = await this.#until(goal, id.topic, timeoutMs, (survey) => findLeader(survey, id));
    return found.partition.leader;
  }

  waitForIsr(id: PartitionId, size: number, timeoutMs?: number): Promise<PartitionMetadata> {
    return this.#until(`an ISR of size ${size}`, id.topic, timeoutMs, (survey) => {
      const found = findLeader(survey, id);
      if (found instanceof Pending) return found;
      const { partition } = found;
      return partition.isr.length === size ? partition : new Pending(describeIsr(partition));
    });
  }

  readTopic(topic: string, encoding?: Encoding, timeoutMs?: number): Promise<TopicRecord[]> {
    return readRecords(topic, this.#fillFrom(topic, timeoutMs), encoding);
  }

  readIds(topic: string, from: Position, timeoutMs?: number): Promise<IdPage> {
    return readIdPage(this.#fillFrom(topic, timeoutMs), from);
  }

  async readGroups(topic: string): Promise<TopicGroup[]> {
    const result = await this.#requestAll([]);
    const responses = result instanceof Pending ? [] : result.responses;
    const brokers = responses.flatMap(({ nodeId, send }) =>
      nodeId === null ? [] : { nodeId, send },
    );
    return readGroupsOfTopic(brokers, topic);
  }

  /** Returns the topic's partitions as the brokers that respond have them now, or null if they cannot tell whether it exists. */
  async partitionsOf(topic: string): Promise<PartitionState[] | null> {
    const survey = await this.#survey(topic);
    if (survey instanceof Pending || survey.exists() instanceof Pending) return null;
    const { partitions, brokers } = survey;
    const offsets = await Promise.all(
      brokers.map(({ send }) => readReplicaOffsets(send, partitions).catch(() => [])),
    );
    return partitions.map(({ leader }, index) => {
      const ofLeader = offsets[brokers.findIndex(({ nodeId }) => nodeId === (leader ?? -1))];
      return { leader, logEndOffset: ofLeader?.[index]?.logEndOffset ?? null };
    });
  }

  /** Describes the writes to a topic, whose partitions were in the state `start` before the first write. */
  async diagnose(topic: string, start: readonly PartitionState[]): Promise<WriteDiagnosis> {
    const survey = await this.#surveyExisting(topic).catch(
      (error: unknown) => new Pending(messageOf(error)),
    );
    if (survey instanceof Pending) return { sentences: [survey.reason], oldLeaders: [] };
    const { partitions } = survey;
    const send = survey.brokers[0]?.send;
    const unconfirmed = partitions
      .map((each) => survey.findLeader(each.partition))
      .find((each) => each instanceof Pending);
    const sentences = [
      ...(unconfirmed ? [unconfirmed.reason] : []),
      ...partitionProblems(partitions),
      ...survey.failures,
    ];
    const minIsr = (send && (await readMinInsyncReplicas(send, topic))) ?? 1;
    const rejecting = partitions.filter(({ isr }) => isr.length < minIsr);
    if (rejecting.length > 0) {
      const cause = `The ISR of ${namesOf(rejecting)} is below min.insync.replicas=${minIsr}, so writes with acks=all fail.`;
      return { sentences: [...sentences, cause], oldLeaders: [] };
    }
    const oldLeaders = partitions.flatMap(({ partition, leader }) => {
      const first = start[partition]?.leader ?? null;
      return first === null || leader === null || leader === first ? [] : first;
    });
    return { sentences, oldLeaders };
  }

  close(): void {
    this.#closed.abort(new ClusterError("CLOSED", "The observed cluster has been closed"));
    this.#client.close();
  }

  #fillFrom(topic: string, timeoutMs: number | undefined): Fill {
    return (read) =>
      this.#until(`the records of topic ${topic}`, topic, timeoutMs, (survey) =>
        read.addEach(survey.partitions, ({ partition }) => {
          const found = survey.findLeader(partition);
          if (found instanceof Pending) return found;
          return read.add(this.#client, found.send, found.partition);
        }),
      );
  }

  /** Repeats `attempt`, each time with a new survey of the topic. */
  #until<T>(
    goal: string,
    topic: string,
    timeoutMs: number | undefined,
    attempt: (survey: TopicSurvey) => T | Pending | Promise<T | Pending>,
  ): Promise<T> {
    return new Deadline(this.closed, timeoutMs).until<T>(goal, async () => {
      const survey = await this.#surveyExisting(topic);
      if (survey instanceof Pending) return survey;
      const result = await attempt(survey);
      return result instanceof Pending ? pendingWith(result.reason, survey.failures) : result;
    });
  }

  /** Like `#survey`, but rejects with NOT_FOUND if the topic does not exist. */
  async #surveyExisting(topic: string): Promise<TopicSurvey | Pending> {
    const survey = await this.#survey(topic);
    if (survey instanceof Pending) return survey;
    const exists = survey.exists();
    if (exists === false) throw unknownTopic(topic);
    return exists === true ? survey : pendingWith(exists.reason, survey.failures);
  }

  async #survey(topic: string): Promise<TopicSurvey | Pending> {
    const result = await this.#requestAll([topic]);
    if (result instanceof Pending) return result;
    try {
      return new TopicSurvey(topic, result.responses, result.failures);
    } catch (cause) {
      if (!(cause instanceof KafkaError)) throw cause;
      const message = `Cannot describe topic ${JSON.stringify(topic)}: ${cause.message}`;
      if (cause.retriable) return pendingWith(message, result.failures);
      throw new ClusterError("INVALID_STATE", message, { cause });
    }
  }

  /** Requests metadata from every address, including those that the responses reveal. Pending if no advertised one responds. */
  async #requestAll(topics: readonly string[]) {
    const results = new Map<string, BrokerResponse["metadata"] | Pending>();
    while (results.size < this.#addresses.size) {
      const remaining = [...this.#addresses].filter(([text]) => !results.has(text));
      const round = await this.#requestEach(
        remaining.map(([, { address }]) => address),
        topics,
      );
      for (const [text, result] of round) results.set(text, result);
    }
    this.closed.throwIfAborted();
    const responses: BrokerResponse[] = [];
    const failures: string[] = [];
    for (const [text, { address, nodeId }] of this.#addresses) {
      const result = must(results.get(text), "every address has had a request");
      if (!(result instanceof Pending))
        responses.push({ nodeId, send: this.#client.senderTo(address), metadata: result });
      else if (nodeId === null) failures.push(result.reason);
      else failures.push(`Node ${nodeId} is unavailable. ${result.reason}`);
    }
    if (responses.some(({ nodeId }) => nodeId !== null)) return { responses, failures };
    if (responses.length === 0) return pendingWith("No broker responds.", failures);
    const advertised = new Set(
      responses.flatMap(({ metadata }) => metadata.brokers.map(addressText)),
    );
    return pendingWith(
      `The brokers advertise [${[...advertised].join(", ")}], and none of these addresses responds. ` +
        "Set advertised.listeners to addresses that this process can reach.",
      failures,
    );
  }

  /** Returns the result of a Metadata request to each address, by its text, and remembers the brokers in the responses. */
  async #requestEach(addresses: readonly Address[], topics: readonly string[]) {
    const results = new Map<string, BrokerResponse["metadata"] | Pending>(
      addresses
        .map(addressText)
        .map((text) => [text, new Pending(`The broker at ${text} has not responded in time.`)]),
    );
    const requests = Promise.all(
      addresses.map(async (address) => {
        const request = requestMetadata(this.#client.senderTo(address), topics);
        results.set(addressText(address), await request.catch(pendingUnlessRejected));
      }),
    );
    const responses = () =>
      [...results.values()].flatMap((each) => (each instanceof Pending ? [] : each));
    while ((await within(STRAGGLER_MS, requests)) === undefined) if (responses().length > 0) break;
    for (const { nodeId, host, port } of responses().flatMap(({ brokers }) => brokers))
      this.#addresses.set(addressText({ host, port }), { address: { host, port }, nodeId });
    return new Map(results);
  }
}

function findLeader(survey: TopicSurvey, id: PartitionId): LedPartition | Pending {
  const count = survey.partitions.length;
  if (id.partition >= count) throw unknownPartition(id, count);
  return survey.findLeader(id.partition);
}

function pendingWith(reason: string, failures: readonly string[]): Pending {
  return new Pending([reason, ...failures].join(" "));
}

/** Like Kafka's own clients, gives up if a broker rejects the credentials. */
function pendingUnlessRejected(error: unknown): Pending {
  const cause =
    error instanceof ClusterError && error.cause instanceof ConnectionError && error.cause.cause;
  if (!(cause instanceof AuthenticationError)) return pendingIfTransient(error);
  throw new ClusterError("INVALID_ARGUMENT", messageOf(error), { cause });
}

function addressOf(text: string, context: z.RefinementCtx): Address {
  const address = parseAddress(text);
  if (address === null) context.addIssue(`expected one HOST:PORT, but got ${JSON.stringify(text)}`);
  return address ?? z.NEVER;
}
