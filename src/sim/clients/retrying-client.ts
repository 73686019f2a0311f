import { randomBelow } from "../../base/random.ts";
import { type Api, APIS } from "../../protocol/apis.ts";
import type { Encodable, Infer, Message } from "../../protocol/codec/schema.ts";
import { errorName, type ErrorName } from "../../protocol/errors/kafka-error.ts";
import { ConnectionLostError, type SimClient } from "./client.ts";
import { type ClientWorld, ClusterClient, pick, type TopicPartition } from "./cluster-client.ts";

/** The broker that must handle a request. */
export type Destination =
  | { readonly kind: "group" | "transaction"; readonly key: string }
  | { readonly kind: "leader"; readonly partition: TopicPartition };

/** A request, with what is needed to send it any number of times. */
export interface Call<Req extends Message, Res extends Message> {
  readonly to: Destination;
  readonly api: Api<Req, Res>;
  readonly version: number;
  readonly body: Encodable<Req>;
  /** Returns the response's error code, which is undefined if the response lacks the entry. */
  readonly errorOf: (response: Infer<Res>) => number | undefined;
  /** The errors, apart from retriable ones, that a correct broker may return. */
  readonly expectedErrors: readonly ErrorName[];
  /** Called when a copy of the request may be executed after `send` has settled. */
  readonly onStray?: () => void;
}

/** A response that is a success, or has an error that a retry would not fix. */
export interface Outcome<Res extends Message> {
  readonly error: ErrorName;
  readonly response: Infer<Res>;
}

/** A request was rejected, or had no definite response in time. An attempt may have taken effect. */
export class RequestFailedError extends Error {
  override readonly name = "RequestFailedError";
}

/** Like delivery.timeout.ms and max.block.ms. */
const MAX_RETRY_MS = 8_000;
/** Upper bounds for the delay of a request. The short ones make it race with the next requests. */
const DELAYS_MS = [5, 20, 100, 500, 3_000];
const KEY_TYPES = { group: 0, transaction: 1 } as const;

/** Retriable errors after which the destination is still the same. */
const BUSY_ERRORS: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "CONCURRENT_TRANSACTIONS",
  "COORDINATOR_LOAD_IN_PROGRESS",
  "UNSTABLE_OFFSET_COMMIT",
]);
/** Retriable errors after which the destination is looked up again. */
const MOVED_ERRORS: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "COORDINATOR_NOT_AVAILABLE",
  "NOT_COORDINATOR",
  "NOT_LEADER_OR_FOLLOWER",
  "LEADER_NOT_AVAILABLE",
  "OFFSET_NOT_AVAILABLE",
  "KAFKA_STORAGE_ERROR",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "UNKNOWN_TOPIC_ID",
  "REQUEST_TIMED_OUT",
  "NETWORK_EXCEPTION",
  "NOT_ENOUGH_REPLICAS",
  "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
]);

/** Sends requests to coordinators and partition leaders, and follows them when they move. */
export class RetryingClient {
  readonly #world: ClientWorld;
  readonly #name: string;
  readonly #client: ClusterClient;
  readonly #coordinatorPorts = new Map<string, number>();
  readonly #delayed: Promise<void>[] = [];

  constructor(world: ClientWorld, name: string) {
    this.#world = world;
    this.#name = name;
    this.#client = new ClusterClient(world, name);
  }

  /** Sends the request until it succeeds. Throws RequestFailedError. */
  async send<Req extends Message, Res extends Message>(call: Call<Req, Res>): Promise<Infer<Res>> {
    const { clock, config, sleep } = this.#world;
    const deadlineMs = clock.nowMs + MAX_RETRY_MS;
    for (let attempt = 1; clock.nowMs < deadlineMs; attempt += 1) {
      const outcome = await this.attempt(call);
      if (outcome?.error === "NONE") return outcome.response;
      if (outcome !== null) throw new RequestFailedError(`${call.api.name}: ${outcome.error}`);
      await sleep(Math.min(attempt, 10) * config.retryBackoffMs);
    }
    throw new RequestFailedError(`${call.api.name} timed out`);
  }

  /** Sends the request once. Returns null after a retriable error, or if there is no response. */
  async attempt<Req extends Message, Res extends Message>(
    call: Call<Req, Res>,
  ): Promise<Outcome<Res> | null> {
    const response = await this.#sendOnce(call);
    const error = response === null ? "NETWORK_EXCEPTION" : this.#errorOf(call, response);
    if (response !== null && !MOVED_ERRORS.has(error))
      return BUSY_ERRORS.has(error) ? null : { error, response };
    await this.#forget(call.to);
    return null;
  }

  /** Delivers the request once, and only checks the response's error code. */
  async sendStray<Req extends Message, Res extends Message>(call: Call<Req, Res>): Promise<void> {
    const response = await this.#sendOnce(call);
    if (response !== null) this.#errorOf(call, response);
  }

  /**
   * Delivers the request once after a random delay, on a connection of its own. A proxy or a
   * retransmission on an abandoned connection has this effect.
   */
  sendLater<Req extends Message, Res extends Message>(call: Call<Req, Res>): void {
    const { random, sleep } = this.#world;
    const delayMs = randomBelow(random, 1_000 * pick(random, DELAYS_MS)) / 1_000;
    const deliver = async (): Promise<void> => {
      const other = new RetryingClient(this.#world, this.#name);
      await Promise.all([other.#connect(call.to), sleep(delayMs)]);
      await other.sendStray(call);
      await other.close();
    };
    call.onStray?.();
    this.#delayed.push(deliver());
  }

  /** The port of the broker that this client takes for the group's coordinator, if it knows one. */
  groupCoordinatorPort(groupId: string): number | undefined {
    return this.#coordinatorPorts.get(`group/${groupId}`);
  }

  /** Closes the connections, and waits until the delayed requests are delivered. */
  async close(): Promise<void> {
    this.#client.close();
    await Promise.all(this.#delayed);
  }

  /** Returns the response, or null if there is none. */
  async #sendOnce<Req extends Message, Res extends Message>(
    call: Call<Req, Res>,
  ): Promise<Infer<Res> | null> {
    const connection = await this.#connect(call.to);
    if (connection === null) return null;
    try {
      return await this.#client.request(connection, call.api, call);
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      call.onStray?.();
      return null;
    }
  }

  /** Returns the response's error, and reports it if it is neither retriable nor expected. */
  #errorOf<Req extends Message, Res extends Message>(
    { api, version, errorOf, expectedErrors }: Call<Req, Res>,
    response: Infer<Res>,
  ): ErrorName {
    const error = errorName(errorOf(response) ?? -1);
    const isRetriable = BUSY_ERRORS.has(error) || MOVED_ERRORS.has(error);
    this.#world.result.check(
      "unexpected-error",
      error === "NONE" || isRetriable || expectedErrors.includes(error),
      () => `${api.name} v${version} of ${this.#name} failed with the unexpected error ${error}`,
    );
    return error;
  }

  /** Returns a connection to the destination, or null if it is unknown or unreachable. */
  async #connect(to: Destination): Promise<SimClient | null> {
    try {
      const port = await (to.kind === "leader"
        ? this.#leaderPort(to.partition)
        : this.#coordinatorPort(to.kind, to.key));
      return port === null ? null : await this.#client.connection(port);
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      return null;
    }
  }

  async #leaderPort({ topic, partitionIndex }: TopicPartition): Promise<number | null> {
    if (this.#client.topic(topic) === undefined) await this.#client.refresh([topic]);
    const leader = this.#client.leaderOf(topic, partitionIndex);
    return leader === null ? null : this.#world.portOf(leader.leaderId);
  }

  async #coordinatorPort(kind: keyof typeof KEY_TYPES, key: string): Promise<number | null> {
    const known = this.#coordinatorPorts.get(`${kind}/${key}`);
    if (known !== undefined) return known;
    const body = { key, keyType: KEY_TYPES[kind], coordinatorKeys: [] };
    const any = await this.#client.any();
    const found = await this.#client.request(any, APIS.findCoordinator, { version: 3, body });
    if (found.errorCode !== 0) return null;
    this.#coordinatorPorts.set(`${kind}/${key}`, found.port);
    return found.port;
  }

  async #forget(to: Destination): Promise<void> {
    if (to.kind === "leader") await this.#client.refresh([to.partition.topic]);
    else this.#coordinatorPorts.delete(`${to.kind}/${to.key}`);
  }
}

/** Runs the task, and returns null if one of its requests fails. */
export async function unlessFailed<T>(task: Promise<T>): Promise<T | null> {
  try {
    return await task;
  } catch (error) {
    if (!(error instanceof RequestFailedError)) throw error;
    return null;
  }
}
