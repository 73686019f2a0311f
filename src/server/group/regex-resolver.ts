import type { Clock, Timer } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { RateLimitedLogger } from "../../base/rate-limited-logger.ts";
import { TimeSlice } from "../../base/time-slice.ts";
import { type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import { compilePattern, PatternBudget } from "../coordinator/client-patterns.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { RegexResolvedCommand } from "./shard/commands.ts";

/** Max resolutions in progress. A member whose resolution is skipped retries with its next heartbeat. */
const MAX_RESOLUTIONS = 100;
/** The share of the event loop's time that matching may use, however slow the expressions are. */
const MAX_TIME_SHARE = 0.2;
const FIELD = "SubscribedTopicRegex";

export interface RegexResolverDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly image: () => MetadataImage;
  /** Stores a result. It must not reject. */
  readonly store: (command: RegexResolvedCommand) => Promise<{ readonly error: ErrorName | null }>;
}

/** Matches the regular expressions of consumer groups against the topic names, in the background. */
export class RegexResolver {
  readonly #dependencies: RegexResolverDependencies;
  readonly #logger: RateLimitedLogger;
  readonly #compileBudget: PatternBudget;
  /** The resolutions that are matching or being stored, at most one per group, by group id. */
  readonly #inProgress = new Set<string>();
  /** The resolutions that are matching. They run round-robin, so a slow one cannot block others. */
  readonly #queue: Generator<void, RegexResolvedCommand>[] = [];
  /** The time at which the previous slice is back within MAX_TIME_SHARE. */
  #resumeAtMs = -Infinity;
  #pause: Timer | null = null;
  #isClosed = false;

  constructor(dependencies: RegexResolverDependencies) {
    this.#dependencies = dependencies;
    this.#logger = new RateLimitedLogger(dependencies);
    this.#compileBudget = new PatternBudget(dependencies.clock);
  }

  /** Throws KafkaError if a regular expression is invalid, or cannot be checked right now. */
  validate(regex: string): void {
    this.#compileBudget.spend(() => compilePattern(FIELD, regex));
  }

  /**
   * Starts finding the topics that match `regex` and that the subscriber may describe. Does nothing
   * while the resolver is overloaded: the next heartbeat tries again.
   */
  resolve(groupId: string, regex: string, mayDescribe: (topic: string) => boolean): void {
    if (this.#inProgress.has(groupId) || this.#inProgress.size >= MAX_RESOLUTIONS) return;
    let matches: (topic: string) => boolean;
    try {
      matches = this.#compileBudget.spend(() => compilePattern(FIELD, regex));
    } catch (error) {
      if (error instanceof KafkaError) return;
      throw error;
    }
    this.#inProgress.add(groupId);
    this.#queue.push(this.#match(groupId, regex, (topic) => matches(topic) && mayDescribe(topic)));
    if (this.#queue.length === 1) this.#scheduleSlice();
  }

  /** Abandons the resolutions that are still matching. */
  close(): void {
    this.#isClosed = true;
    this.#pause?.cancel();
  }

  *#match(
    groupId: string,
    regex: string,
    isIncluded: (topic: string) => boolean,
  ): Generator<void, RegexResolvedCommand> {
    const { topicsByName, offset } = this.#dependencies.image();
    const topics = new Set<string>();
    for (const name of topicsByName.keys()) {
      if (isIncluded(name)) topics.add(name);
      yield;
    }
    return { kind: "regexResolved", groupId, regex, topics, version: offset };
  }

  /** Stores a result. No request waits for it, so only the log can report a failure. */
  async #store(command: RegexResolvedCommand): Promise<void> {
    const { groupId, topics } = command;
    const { error } = await this.#dependencies.store(command);
    this.#inProgress.delete(groupId);
    if (error === null) return;
    this.#logger.warn(
      { groupId, topicCount: topics.size, errorName: error },
      "Failed to store the topics that a group's regular expression matches; the next heartbeat retries",
    );
  }

  #scheduleSlice(): void {
    if (this.#isClosed) return;
    const { clock } = this.#dependencies;
    const delayMs = this.#resumeAtMs - clock.nowMs();
    if (delayMs > 0) this.#pause = clock.after(delayMs, () => this.#runSlice());
    else clock.afterPoll(() => this.#runSlice());
  }

  /** Runs the first resolution of the queue for one time slice. */
  #runSlice(): void {
    const { clock } = this.#dependencies;
    const resolution = this.#queue.shift();
    if (resolution === undefined || this.#isClosed) return;
    const startMs = clock.nowMs();
    const slice = new TimeSlice(clock);
    let step = resolution.next();
    while (step.done !== true && !slice.isOver) step = resolution.next();
    this.#resumeAtMs = startMs + (clock.nowMs() - startMs) / MAX_TIME_SHARE;
    if (step.done === true) void this.#store(step.value);
    else this.#queue.push(resolution);
    if (this.#queue.length > 0) this.#scheduleSlice();
  }
}
