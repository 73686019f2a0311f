import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { TopicIdPartition, LogEnds } from "../../replica/partition/log-ends.ts";
import type { ActiveController } from "./active-controller.ts";
import {
  type AwaitedPartition,
  chooseBestLeader,
  electBestLog,
  type ReportedLogEnd,
  partitionsAwaitingBestLog,
} from "./best-log.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { type ActiveBroker, activeBrokers } from "../metadata/image-queries.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";

/**
 * Requests the last epoch and end offset of some partitions' logs from a broker. Rejects if the
 * broker does not respond.
 */
export type FetchLogEnds = (
  broker: ActiveBroker,
  requested: readonly TopicIdPartition[],
) => Promise<LogEnds>;

export interface BestLogElectionsDependencies {
  readonly controller: ActiveController;
  readonly fetchLogEnds: FetchLogEnds;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly topicConfigs: TopicConfigs;
  /**
   * Returns holdfast.recovery.wait.ms: how long to wait for all candidates to respond. Infinity
   * means no limit.
   */
  readonly waitMs: () => number;
}

interface PendingElection {
  readonly sinceMs: number;
  /** The log ends reported so far, by broker id. */
  readonly logEnds: Map<number, ReportedLogEnd>;
}

/** Max partitions in one request for log ends. */
const MAX_PARTITIONS_PER_REQUEST = 10_000;

/**
 * Recovers partitions whose ISR and ELR are both empty. It asks the last known ELR members for
 * their log ends and elects the replica with the most complete log, once all have responded or
 * holdfast.recovery.wait.ms has passed (rule `best-log-election`).
 */
export class BestLogElections {
  readonly #dependencies: BestLogElectionsDependencies;
  /** Elections in progress, keyed by topic id and partition index. */
  #pending = new Map<string, PendingElection>();
  #cache: { readonly topics: unknown; readonly awaited: readonly AwaitedPartition[] } | null = null;
  readonly #brokersInFlight = new Set<number>();

  constructor(dependencies: BestLogElectionsDependencies) {
    this.#dependencies = dependencies;
  }

  /** Discards all state. Called when this node becomes the active controller. */
  reset(): void {
    this.#pending.clear();
    this.#cache = null;
  }

  /**
   * Elects a leader wherever all candidates have responded or the wait has expired, and requests
   * the log ends that are still missing.
   */
  poll(): void {
    const { controller, clock } = this.#dependencies;
    const { image } = controller;
    if (image === null) return;
    const awaited = this.#awaitedOf(image);
    const nowMs = clock.nowMs();
    // Drop the state of partitions that have a leader again: their logs can grow, so a later
    // election must start over.
    this.#pending = new Map(
      awaited.map(keyOf).map((key) => {
        return [key, this.#pending.get(key) ?? { sinceMs: nowMs, logEnds: new Map() }];
      }),
    );
    this.#elect(image, awaited, nowMs);
    for (const broker of activeBrokers(image)) {
      const requested = awaited
        .filter((each) => this.#needsLogEnd(each, broker))
        .slice(0, MAX_PARTITIONS_PER_REQUEST);
      if (requested.length > 0 && !this.#brokersInFlight.has(broker.brokerId))
        void this.#requestLogEnds(broker, requested);
    }
  }

  #awaitedOf(image: MetadataImage): readonly AwaitedPartition[] {
    if (this.#cache?.topics !== image.topicsById) {
      this.#cache = { topics: image.topicsById, awaited: partitionsAwaitingBestLog(image) };
    }
    return this.#cache.awaited;
  }

  #needsLogEnd(each: AwaitedPartition, { brokerId, brokerEpoch }: ActiveBroker): boolean {
    if (!each.partition.lastKnownElr.includes(brokerId)) return false;
    const pending = this.#pending.get(keyOf(each));
    // No entry means that this poll has just elected a leader.
    return pending !== undefined && pending.logEnds.get(brokerId)?.brokerEpoch !== brokerEpoch;
  }

  async #requestLogEnds(broker: ActiveBroker, awaited: readonly AwaitedPartition[]): Promise<void> {
    const { fetchLogEnds, logger } = this.#dependencies;
    const { brokerId } = broker;
    const requested = awaited.map(({ topic: { topicId }, partition: { partitionIndex } }) => ({
      topicId,
      partitionIndex,
    }));
    this.#brokersInFlight.add(brokerId);
    try {
      const { brokerEpoch, ends } = await fetchLogEnds(broker, requested);
      for (const { topicId, partitionIndex, ...end } of ends) {
        const pending = this.#pending.get(`${topicId}-${partitionIndex}`);
        pending?.logEnds.set(brokerId, { brokerEpoch, ...end });
      }
    } catch (error) {
      // The next poll retries.
      logger.debug(
        { brokerId, error },
        "Failed to fetch log end offsets from a broker; will retry",
      );
      return;
    } finally {
      this.#brokersInFlight.delete(brokerId);
    }
    // A response omits logs that are not open. If it added nothing, leave the retry to the next
    // poll: a controller that asks itself again immediately would never yield to the event loop.
    if (awaited.some((each) => !this.#needsLogEnd(each, broker))) this.poll();
  }

  #elect(image: MetadataImage, awaited: readonly AwaitedPartition[], nowMs: number): void {
    const { controller, topicConfigs, logger, waitMs } = this.#dependencies;
    for (const { topic, partition } of awaited) {
      const key = keyOf({ topic, partition });
      const pending = this.#pending.get(key);
      if (pending === undefined) continue;
      const { logEnds, sinceMs } = pending;
      const isDeadlinePassed = nowMs - sinceMs >= waitMs();
      const { partitionIndex, partitionEpoch } = partition;
      const best = chooseBestLeader(image, partition, logEnds, isDeadlinePassed);
      if (best.kind === "wait") continue;
      const command = { topicId: topic.topicId, partitionIndex, partitionEpoch };
      try {
        const { response } = controller.run((current) =>
          electBestLog(current, { ...command, logEnds, isDeadlinePassed }, topicConfigs),
        );
        if (response !== null) continue;
        this.#pending.delete(key);
      } catch (error) {
        if (error instanceof KafkaError) return;
        throw error;
      }
      const mayLoseData = best.kind !== "elect" || best.mayLoseData;
      const fields = { topic: topic.name, partitionIndex, ...best, logEnds: [...logEnds] };
      const message =
        "Elected the replica with the most complete log because the ISR and ELR are empty";
      if (mayLoseData) logger.warn(fields, `${message}; acknowledged records may have been lost`);
      else logger.info(fields, message);
    }
  }
}

function keyOf({ topic, partition }: AwaitedPartition): string {
  return `${topic.topicId}-${partition.partitionIndex}`;
}
