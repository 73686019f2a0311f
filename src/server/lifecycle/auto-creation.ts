import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import { QuietLogger } from "../../base/quiet-logger.ts";
import type { ItemError } from "../controller/controller.ts";

/** The part of MetadataManager that automatic topic creation uses. */
export interface TopicMaker {
  ensureTopics(
    names: readonly string[],
    options: { readonly timeoutMs: number },
  ): Promise<ReadonlyMap<string, ItemError>>;
}

/** Timeout for creating a topic. It is long enough to outlast a controller election. */
const CREATION_TIMEOUT_MS = 10_000;

/**
 * Max time that a client's request waits for new topics. Later requests on the same connection wait
 * behind it.
 */
const ANSWER_TIMEOUT_MS = 1_000;

/**
 * Max topics being created at once. Clients do not wait for the creations to finish, so they need a
 * bound.
 */
const MAX_UNDER_WAY = 1_000;

/** The error to return to clients for each topic that is not available, by topic name. */
type Told = ReadonlyMap<string, ErrorName>;

/** Creates missing topics when clients request their metadata (`auto.create.topics.enable`). */
export class AutoCreation {
  readonly #topics: TopicMaker;
  readonly #clock: Clock;
  readonly #logger: QuietLogger;
  /**
   * Creations in progress, by topic name. Each promise resolves within RESPONSE_TIMEOUT_MS, even if
   * the creation takes longer.
   */
  readonly #underWay = new Map<string, Promise<Told>>();

  constructor(dependencies: {
    readonly topics: TopicMaker;
    readonly clock: Clock;
    readonly logger: Logger;
  }) {
    this.#topics = dependencies.topics;
    this.#clock = dependencies.clock;
    this.#logger = new QuietLogger(dependencies);
  }

  /**
   * Creates the topics and resolves with the errors for those that are not available. Waits at most
   * one second from the first request for a topic; after that the creation continues in the
   * background.
   */
  async create(names: readonly string[]): Promise<Told> {
    const missing = names.filter((name) => !this.#underWay.has(name));
    this.#begin(missing.slice(0, MAX_UNDER_WAY - this.#underWay.size));
    const answers = new Set(names.flatMap((name) => this.#underWay.get(name) ?? []));
    return new Map((await Promise.all(answers)).flatMap((told) => [...told]));
  }

  #begin(names: readonly string[]): void {
    if (names.length === 0) return;
    const answer = new Promise<Told>((resolve) => {
      const timer = this.#clock.after(ANSWER_TIMEOUT_MS, () =>
        resolve(new Map(names.map((name) => [name, "LEADER_NOT_AVAILABLE"]))),
      );
      void this.#make(names).then((told) => {
        timer.cancel();
        resolve(told);
      });
    });
    for (const name of names) this.#underWay.set(name, answer);
  }

  async #make(names: readonly string[]): Promise<Told> {
    const errors = await this.#topics.ensureTopics(names, { timeoutMs: CREATION_TIMEOUT_MS });
    for (const name of names) this.#underWay.delete(name);
    return new Map(Array.from(errors, ([name, error]) => [name, this.#toldOf(name, error)]));
  }

  /**
   * Maps a creation error to the error for the client. Only an invalid name is reported as
   * permanent. Any other failure may be temporary, and librdkafka fails a topic's messages
   * immediately on errors other than these.
   */
  #toldOf(topic: string, { name: error, message }: ItemError): ErrorName {
    if (error === "INVALID_TOPIC_EXCEPTION") return error;
    if (error === "REQUEST_TIMED_OUT" || error === "TOPIC_ALREADY_EXISTS") {
      return "LEADER_NOT_AVAILABLE";
    }
    this.#logger.warn({ topic, error }, `cannot create a topic that a client asks for: ${message}`);
    return "UNKNOWN_TOPIC_OR_PARTITION";
  }
}
