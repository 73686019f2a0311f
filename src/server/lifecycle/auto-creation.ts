import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import { QuietLogger } from "../../base/quiet-logger.ts";
import type { ItemError } from "../controller/controller.ts";

/** MetadataManager, as far as topics are made by asking for them. */
export interface TopicMaker {
  ensureTopics(
    names: readonly string[],
    options: { readonly timeoutMs: number },
  ): Promise<ReadonlyMap<string, ItemError>>;
}

/** Longer than an election of the controllers takes. */
const CREATION_TIMEOUT_MS = 10_000;

/** So long a client waits for new topics, and with it all that it has asked behind them. */
const ANSWER_TIMEOUT_MS = 1_000;

/** Topics that are being made at a time: nobody need wait for them. */
const MAX_UNDER_WAY = 1_000;

/** What clients are told of topics that are not there. */
type Told = ReadonlyMap<string, ErrorName>;

/** Makes the topics that clients ask for and that are missing (`auto.create.topics.enable`). */
export class AutoCreation {
  readonly #topics: TopicMaker;
  readonly #clock: Clock;
  readonly #logger: QuietLogger;
  /** By name. The answer is there within a second, the topic may take longer. */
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
   * Resolves when the topics are led here, with what clients are told of those that are not; a second after
   * they were first asked for at the latest. They are made all the same.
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
   * Only a name that can never be is refused for good. Whatever else there is may pass, and librdkafka gives up
   * the messages of a topic at once for any error but these.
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
