import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import { RateLimitedLogger } from "../../base/rate-limited-logger.ts";
import type { ApiError } from "../controller/core/controller.ts";
import type { Access } from "../security/acl/access.ts";

/** The part of MetadataManager that automatic topic creation uses. */
export interface TopicCreator {
  ensureTopics(
    names: readonly string[],
    options: { readonly timeoutMs: number },
    access: Access,
  ): Promise<ReadonlyMap<string, ApiError>>;
}

/** Timeout for creating a topic. It is long enough to outlast a controller election. */
const CREATION_TIMEOUT_MS = 10_000;

/**
 * Max time that a client's request waits for new topics. Later requests on the same connection wait
 * behind it.
 */
const RESPONSE_TIMEOUT_MS = 1_000;

/**
 * Max topics being created at once. Clients do not wait for the creations to finish, so they need a
 * bound.
 */
const MAX_IN_FLIGHT = 1_000;

/** The error to return to clients for each topic that is not available, by topic name. */
type TopicErrors = ReadonlyMap<string, ErrorName>;

/** Creates missing topics when clients request their metadata (`auto.create.topics.enable`). */
export class AutoTopicCreation {
  readonly #topics: TopicCreator;
  readonly #clock: Clock;
  readonly #logger: RateLimitedLogger;
  readonly #autoCreatesInBackground: boolean;
  /**
   * Creations in progress, by topic name. Each promise resolves within RESPONSE_TIMEOUT_MS, even if
   * the creation takes longer.
   */
  readonly #inFlight = new Map<string, Promise<TopicErrors>>();

  constructor(dependencies: {
    readonly topics: TopicCreator;
    readonly clock: Clock;
    readonly logger: Logger;
    /** Whether a request never waits for its topics, as on Kafka. Default: false. */
    readonly autoCreatesInBackground?: boolean;
  }) {
    this.#topics = dependencies.topics;
    this.#clock = dependencies.clock;
    this.#logger = new RateLimitedLogger(dependencies);
    this.#autoCreatesInBackground = dependencies.autoCreatesInBackground ?? false;
  }

  /**
   * Creates the topics and resolves with the errors for those that are not available. Waits at most
   * one second from the first request for a topic; after that the creation continues in the
   * background. With `autoCreatesInBackground`, it does not wait, and every topic gets an error.
   */
  async create(names: readonly string[], access: Access): Promise<TopicErrors> {
    const missing = names.filter((name) => !this.#inFlight.has(name));
    this.#begin(missing.slice(0, MAX_IN_FLIGHT - this.#inFlight.size), access);
    if (this.#autoCreatesInBackground) {
      return new Map(names.map((name) => [name, "UNKNOWN_TOPIC_OR_PARTITION"]));
    }
    const results = new Set(names.flatMap((name) => this.#inFlight.get(name) ?? []));
    return new Map((await Promise.all(results)).flatMap((topicErrors) => [...topicErrors]));
  }

  #begin(names: readonly string[], access: Access): void {
    if (names.length === 0) return;
    const result = new Promise<TopicErrors>((resolve) => {
      const timer = this.#clock.after(RESPONSE_TIMEOUT_MS, () =>
        resolve(new Map(names.map((name) => [name, "LEADER_NOT_AVAILABLE"]))),
      );
      void this.#createTopics(names, access).then((topicErrors) => {
        timer.cancel();
        resolve(topicErrors);
      });
    });
    for (const name of names) this.#inFlight.set(name, result);
  }

  async #createTopics(names: readonly string[], access: Access): Promise<TopicErrors> {
    const errors = await this.#topics.ensureTopics(
      names,
      { timeoutMs: CREATION_TIMEOUT_MS },
      access,
    );
    for (const name of names) this.#inFlight.delete(name);
    return new Map(
      Array.from(errors, ([name, error]) => [name, this.#errorForClient(name, error)]),
    );
  }

  /**
   * Maps a creation error to the error for the client. Only an invalid name is reported as
   * permanent. Any other failure may be temporary, and librdkafka fails a topic's messages
   * immediately on errors other than these.
   */
  #errorForClient(topic: string, { name: error, message }: ApiError): ErrorName {
    if (error === "INVALID_TOPIC_EXCEPTION") return error;
    if (error === "REQUEST_TIMED_OUT" || error === "TOPIC_ALREADY_EXISTS") {
      return "LEADER_NOT_AVAILABLE";
    }
    this.#logger.warn({ topic, error }, `Failed to auto-create a topic: ${message}`);
    return "UNKNOWN_TOPIC_OR_PARTITION";
  }
}
