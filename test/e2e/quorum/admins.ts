import { setTimeout as pause } from "node:timers/promises";
import kafkajs, { type Admin } from "kafkajs";
import type { Cluster } from "../../../src/index.ts";
import { type Api, APIS } from "../../../src/protocol/apis.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import type { Encodable, Infer, Message } from "../../../src/protocol/codec/schema.ts";
import { portOf } from "../../support/clusters.ts";
import type { Connection } from "../../../src/client/connection.ts";
import { connectTo } from "../../support/connect.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";

/** The outcome of a metadata change as the client sees it. */
export type Outcome =
  | { readonly kind: "done"; readonly topicId: string | null }
  | { readonly kind: "rejected"; readonly error: string }
  /** No conclusive response arrived, so the change may or may not have been applied. */
  | { readonly kind: "unknown"; readonly error: string };

/** An admin client that changes topics and fails over to another node when one is down. */
export interface TopicAdmin {
  create(topic: string, numPartitions: number): Promise<Outcome>;
  setRetention(topic: string, retentionMs: string): Promise<Outcome>;
  remove(topic: string): Promise<Outcome>;
  close(): Promise<void>;
}

const { KafkaJSAggregateError, KafkaJSProtocolError } = kafkajs;

const ALREADY_EXISTS = "TOPIC_ALREADY_EXISTS";
const TOPIC_RESOURCE = 2;
const SET = 0;
const TIMEOUT_MS = 30_000;
/** Time after which a change is reported as unknown. A healthy cluster responds much sooner. */
const DEADLINE_MS = 180_000;
const BACKOFF_MS = 20;

/**
 * Few kafkajs retries; KafkaJsAdmin does the rest itself. A retried delete whose first response was
 * lost gets UNKNOWN_TOPIC_OR_PARTITION. kafkajs treats that as retriable, and a kill during its
 * retries would hide that error from us.
 */
const KAFKAJS_RETRY = { initialRetryTime: 50, maxRetryTime: 200, retries: 3 };

/** A TopicAdmin based on kafkajs. It contacts the first bootstrap node first. */
export class KafkaJsAdmin implements TopicAdmin {
  readonly #admin: Admin;

  private constructor(admin: Admin) {
    this.#admin = admin;
  }

  static async open(bootstrap: readonly string[]): Promise<KafkaJsAdmin> {
    const admin = kafkaClient(...bootstrap).admin({ retry: KAFKAJS_RETRY });
    await admin.connect();
    return new KafkaJsAdmin(admin);
  }

  create(topic: string, numPartitions: number): Promise<Outcome> {
    return this.#outcomeOf(async () => {
      const topics = [{ topic, numPartitions, replicationFactor: 1 }];
      const isNew = await this.#admin.createTopics({ waitForLeaders: false, topics });
      // kafkajs returns false when the topic exists, as after a retry whose first response was
      // lost.
      if (!isNew) throw new Error(ALREADY_EXISTS);
    });
  }

  setRetention(topic: string, retentionMs: string): Promise<Outcome> {
    return this.#outcomeOf(() =>
      this.#admin.alterConfigs({
        validateOnly: false,
        resources: [
          {
            type: kafkajs.ConfigResourceTypes.TOPIC,
            name: topic,
            configEntries: [{ name: "retention.ms", value: retentionMs }],
          },
        ],
      }),
    );
  }

  remove(topic: string): Promise<Outcome> {
    return this.#outcomeOf(() =>
      this.#admin.deleteTopics({ topics: [topic], timeout: TIMEOUT_MS }),
    );
  }

  async close(): Promise<void> {
    await this.#admin.disconnect();
  }

  async #outcomeOf(change: () => Promise<unknown>): Promise<Outcome> {
    const deadlineMs = performance.now() + DEADLINE_MS;
    for (;;) {
      try {
        await change();
        return { kind: "done", topicId: null };
      } catch (failure) {
        const error = kafkaErrorOf(failure);
        if (error !== null && !RETRIED.has(error)) return { kind: "rejected", error };
        if (performance.now() > deadlineMs) return { kind: "unknown", error: String(failure) };
      }
      // kafkajs retries retriable errors itself, but not lost connections.
      await pause(BACKOFF_MS);
    }
  }
}

/**
 * Returns the name of the Kafka error that a broker responded with, or null if there was no
 * response.
 */
function kafkaErrorOf(failure: unknown): string | null {
  if (!(failure instanceof Error)) return null;
  if (failure.message === ALREADY_EXISTS) return ALREADY_EXISTS;
  if (failure instanceof KafkaJSProtocolError) return failure.type;
  const inner = failure instanceof KafkaJSAggregateError ? failure.errors[0] : failure.cause;
  return kafkaErrorOf(inner);
}

/**
 * A TopicAdmin that sends recent request versions directly, trying one node after another until one
 * responds.
 */
export class WireAdmin implements TopicAdmin {
  readonly #ports: readonly number[];
  #next: number;
  #client: Connection | null = null;

  constructor(cluster: Cluster, first: number) {
    this.#ports = cluster.nodes.map(portOf);
    this.#next = first;
  }

  create(topic: string, numPartitions: number): Promise<Outcome> {
    return this.#request(
      APIS.createTopics,
      7,
      {
        topics: [
          { name: topic, numPartitions, replicationFactor: 1, assignments: [], configs: [] },
        ],
        timeoutMs: TIMEOUT_MS,
        validateOnly: false,
      },
      ({ topics: [result] }) => result,
    );
  }

  setRetention(topic: string, retentionMs: string): Promise<Outcome> {
    const configs = [{ name: "retention.ms", configOperation: SET, value: retentionMs }];
    return this.#request(
      APIS.incrementalAlterConfigs,
      1,
      {
        resources: [{ resourceType: TOPIC_RESOURCE, resourceName: topic, configs }],
        validateOnly: false,
      },
      ({ responses: [result] }) => result,
    );
  }

  remove(topic: string): Promise<Outcome> {
    return this.#request(
      APIS.deleteTopics,
      5,
      { topics: [], topicNames: [topic], timeoutMs: TIMEOUT_MS },
      ({ responses: [result] }) => result,
    );
  }

  close(): Promise<void> {
    this.#client?.close();
    return Promise.resolve();
  }

  async #request<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
    pick: (response: Infer<Res>) => { errorCode: number; topicId?: string } | undefined,
  ): Promise<Outcome> {
    const deadlineMs = performance.now() + DEADLINE_MS;
    for (;;) {
      let error: string;
      try {
        this.#client ??= await connectTo(this.#ports[this.#next % this.#ports.length]!);
        const result = pick(await this.#client.request(api, version, body))!;
        error = errorName(result.errorCode);
        if (error === "NONE") return { kind: "done", topicId: result.topicId ?? null };
        if (!RETRIED.has(error)) return { kind: "rejected", error };
      } catch (failure) {
        error = String(failure);
        this.#client?.close();
        this.#client = null;
        this.#next += 1;
      }
      if (performance.now() > deadlineMs) return { kind: "unknown", error };
      await pause(BACKOFF_MS);
    }
  }
}

/** Errors after which the outcome is unknown or a retry may succeed. */
const RETRIED: ReadonlySet<string> = new Set([
  "NOT_CONTROLLER",
  "REQUEST_TIMED_OUT",
  "NETWORK_EXCEPTION",
]);
