import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { AskedLog, LogEnds } from "../../replica/partition/log-ends.ts";
import type { ActiveController } from "./active-controller.ts";
import {
  type AwaitedPartition,
  chooseBestLeader,
  electBestLog,
  type LogAnswer,
  partitionsAwaitingBestLog,
} from "./best-log.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { type ActiveBroker, activeBrokers } from "../metadata/image-queries.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";

/**
 * Requests the last epoch and end offset of some partitions' logs from a broker. Rejects if the
 * broker does not respond.
 */
export type AskLogEnds = (broker: ActiveBroker, asked: readonly AskedLog[]) => Promise<LogEnds>;

export interface BestLogElectionsDependencies {
  readonly controller: ActiveController;
  readonly askLogEnds: AskLogEnds;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly topicConfigs: TopicConfigs;
  /**
   * Returns holdfast.recovery.wait.ms: how long to wait for all candidates to respond. Infinity
   * means no limit.
   */
  readonly waitMs: () => number;
}

interface Wait {
  readonly sinceMs: number;
  /** The log ends reported so far, by broker id. */
  readonly answers: Map<number, LogAnswer>;
}

/** Max partitions in one request for log ends. */
const MAX_ASKED = 10_000;

/**
 * Recovers partitions whose ISR and ELR are both empty. It asks the last known ELR members for
 * their log ends and elects the replica with the most complete log, once all have responded or
 * holdfast.recovery.wait.ms has passed (rule `best-log-election`).
 */
export class BestLogElections {
  readonly #dependencies: BestLogElectionsDependencies;
  /** Elections in progress, keyed by topic id and partition index. */
  #waits = new Map<string, Wait>();
  #known: { readonly topics: unknown; readonly awaited: readonly AwaitedPartition[] } | null = null;
  readonly #asking = new Set<number>();

  constructor(dependencies: BestLogElectionsDependencies) {
    this.#dependencies = dependencies;
  }

  /** Discards all state. Called when this node becomes the active controller. */
  reset(): void {
    this.#waits.clear();
    this.#known = null;
  }

  /**
   * Elects a leader wherever all candidates have responded or the wait has expired, and requests
   * the log ends that are still missing.
   */
  look(): void {
    const { controller, clock } = this.#dependencies;
    const { image } = controller;
    if (image === null) return;
    const awaited = this.#awaitedOf(image);
    const nowMs = clock.nowMs();
    // Drop the state of partitions that have a leader again: their logs can grow, so a later
    // election must start over.
    this.#waits = new Map(
      awaited.map(keyOf).map((key) => {
        return [key, this.#waits.get(key) ?? { sinceMs: nowMs, answers: new Map() }];
      }),
    );
    this.#elect(image, awaited, nowMs);
    for (const broker of activeBrokers(image)) {
      const asked = awaited.filter((each) => this.#isUnknown(each, broker)).slice(0, MAX_ASKED);
      if (asked.length > 0 && !this.#asking.has(broker.brokerId)) void this.#ask(broker, asked);
    }
  }

  #awaitedOf(image: MetadataImage): readonly AwaitedPartition[] {
    if (this.#known?.topics !== image.topicsById) {
      this.#known = { topics: image.topicsById, awaited: partitionsAwaitingBestLog(image) };
    }
    return this.#known.awaited;
  }

  #isUnknown(each: AwaitedPartition, { brokerId, brokerEpoch }: ActiveBroker): boolean {
    if (!each.partition.lastKnownElr.includes(brokerId)) return false;
    const wait = this.#waits.get(keyOf(each));
    // No entry means that this poll has just elected a leader.
    return wait !== undefined && wait.answers.get(brokerId)?.brokerEpoch !== brokerEpoch;
  }

  async #ask(broker: ActiveBroker, awaited: readonly AwaitedPartition[]): Promise<void> {
    const { askLogEnds, logger } = this.#dependencies;
    const { brokerId } = broker;
    const asked = awaited.map(({ topic: { topicId }, partition: { partitionIndex } }) => ({
      topicId,
      partitionIndex,
    }));
    this.#asking.add(brokerId);
    try {
      const { brokerEpoch, ends } = await askLogEnds(broker, asked);
      for (const { topicId, partitionIndex, ...end } of ends) {
        const wait = this.#waits.get(`${topicId}-${partitionIndex}`);
        wait?.answers.set(brokerId, { brokerEpoch, ...end });
      }
    } catch (error) {
      // The next poll retries.
      logger.debug({ brokerId, error }, "a broker has not said how far its logs go");
      return;
    } finally {
      this.#asking.delete(brokerId);
    }
    // A response omits logs that are not open. If it added nothing, leave the retry to the next
    // poll: a controller that asks itself again immediately would never yield to the event loop.
    if (awaited.some((each) => !this.#isUnknown(each, broker))) this.look();
  }

  #elect(image: MetadataImage, awaited: readonly AwaitedPartition[], nowMs: number): void {
    const { controller, topicConfigs, logger, waitMs } = this.#dependencies;
    for (const { topic, partition } of awaited) {
      const key = keyOf({ topic, partition });
      const wait = this.#waits.get(key);
      if (wait === undefined) continue;
      const { answers, sinceMs } = wait;
      const isDeadlinePassed = nowMs - sinceMs >= waitMs();
      const { partitionIndex, partitionEpoch } = partition;
      const best = chooseBestLeader(image, partition, answers, isDeadlinePassed);
      if (best.kind === "wait") continue;
      const command = { topicId: topic.topicId, partitionIndex, partitionEpoch };
      try {
        const { answer } = controller.run((current) =>
          electBestLog(current, { ...command, answers, isDeadlinePassed }, topicConfigs),
        );
        if (answer !== null) continue;
        this.#waits.delete(key);
      } catch (error) {
        if (error instanceof KafkaError) return;
        throw error;
      }
      const isExposed = best.kind !== "elect" || best.isExposed;
      const facts = { topic: topic.name, partitionIndex, ...best, answers: [...answers] };
      const message = "elected the greatest log of those that are left (R11)";
      if (isExposed) logger.warn(facts, `${message}; records that were acknowledged may be lost`);
      else logger.info(facts, message);
    }
  }
}

function keyOf({ topic, partition }: AwaitedPartition): string {
  return `${topic.topicId}-${partition.partitionIndex}`;
}
