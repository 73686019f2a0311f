import type { Clock } from "../../../base/clock.ts";
import { type ErrorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import { SHARE_GROUP_STATE_TOPIC } from "../../../protocol/topic-names.ts";
import { findPartition } from "../../metadata/image-queries.ts";
import { type MetadataImage, NO_LEADER } from "../../metadata/image.ts";
import type {
  SharePartitionKey,
  SharePersister,
  ShareState,
  ShareStateSummary,
} from "../contract.ts";
import type { Retries } from "../retries.ts";
import { shareStatePartitionOf } from "../partitioning.ts";
import { NO_STATE, type StateRequest } from "./requests.ts";

export interface PersisterDependencies {
  readonly clock: Pick<Clock, "nowMs">;
  readonly retries: Retries;
  readonly image: () => MetadataImage;
  /** Creates __share_group_state, and resolves once it is in the image. Rejects with KafkaError. */
  readonly createTopic: () => Promise<void>;
  /** Sends a request to a broker, which may be this one. See `ServeStateRequest`. */
  readonly send: (nodeId: number, request: StateRequest) => Promise<ShareState>;
}

const RETRIABLE: ReadonlySet<ErrorName> = new Set([
  "COORDINATOR_LOAD_IN_PROGRESS",
  "COORDINATOR_NOT_AVAILABLE",
  "NETWORK_EXCEPTION",
  "NOT_COORDINATOR",
  "REQUEST_TIMED_OUT",
]);

/** Min time between two attempts to create the topic, each of which logs its failure. */
const CREATION_INTERVAL_MS = 1_000;

/** The SharePersister that sends each call to its share coordinator (Kafka's PersisterStateManager). */
export class CoordinatorPersister implements SharePersister {
  readonly #dependencies: PersisterDependencies;
  /** The latest attempt to create the topic, which concurrent calls share. */
  #creation: { readonly done: Promise<void>; expiryMs: number } | null = null;

  constructor(dependencies: PersisterDependencies) {
    this.#dependencies = dependencies;
  }

  async initialize(
    key: SharePartitionKey,
    state: Pick<ShareStateSummary, "stateEpoch" | "startOffset">,
    signal?: AbortSignal,
  ): Promise<void> {
    await this.#call({ kind: "initialize", key, state: { ...NO_STATE, ...state } }, signal);
  }

  read(key: SharePartitionKey, leaderEpoch: number): Promise<ShareState> {
    return this.#call({ kind: "read", key, state: { ...NO_STATE, leaderEpoch } });
  }

  async write(key: SharePartitionKey, change: ShareState): Promise<void> {
    await this.#call({ kind: "write", key, state: change });
  }

  readSummary(key: SharePartitionKey): Promise<ShareStateSummary> {
    // A tool that only looks must not create the topic.
    const hasTopic = this.#dependencies.image().topicsByName.has(SHARE_GROUP_STATE_TOPIC);
    if (!hasTopic) return Promise.resolve(NO_STATE);
    return this.#call({ kind: "readSummary", key, state: NO_STATE });
  }

  async delete(key: SharePartitionKey, signal?: AbortSignal): Promise<void> {
    await this.#call({ kind: "delete", key, state: NO_STATE }, signal);
  }

  #call(request: StateRequest, signal?: AbortSignal): Promise<ShareState> {
    const { retries, image } = this.#dependencies;
    const isRetriable = (error: ErrorName): boolean =>
      RETRIABLE.has(error) ||
      // The coordinator may not know a new partition yet.
      (error === "UNKNOWN_TOPIC_OR_PARTITION" && findPartition(image(), request.key) !== undefined);
    return retries.run(
      () => this.#attempt(request, signal),
      ({ errorName }) => signal?.aborted !== true && isRetriable(errorName),
    );
  }

  async #attempt(request: StateRequest, signal?: AbortSignal): Promise<ShareState> {
    const { image, send } = this.#dependencies;
    if (!image().topicsByName.has(SHARE_GROUP_STATE_TOPIC)) await this.#createTopic();
    const partitions = image().topicsByName.get(SHARE_GROUP_STATE_TOPIC)?.partitions;
    const leader =
      partitions?.[shareStatePartitionOf(request.key, partitions.length)]?.leader ?? NO_LEADER;
    if (leader === NO_LEADER) throw new KafkaError("COORDINATOR_NOT_AVAILABLE");
    if (signal?.aborted === true) throw new KafkaError("NOT_COORDINATOR");
    return await send(leader, request);
  }

  #createTopic(): Promise<void> {
    const { clock, createTopic } = this.#dependencies;
    if (this.#creation !== null && clock.nowMs() < this.#creation.expiryMs)
      return this.#creation.done;
    const creation = {
      expiryMs: Infinity,
      done: createTopic()
        .catch((cause: unknown) => {
          if (!(cause instanceof KafkaError)) throw cause;
          throw new KafkaError("COORDINATOR_NOT_AVAILABLE", cause.message, { cause });
        })
        .finally(() => {
          creation.expiryMs = clock.nowMs() + CREATION_INTERVAL_MS;
        }),
    };
    this.#creation = creation;
    return creation.done;
  }
}
