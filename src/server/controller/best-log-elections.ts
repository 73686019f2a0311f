import { must } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { TopicIdPartition, LogEnds } from "../../replica/partition/log-ends.ts";
import type { ActiveController } from "./active-controller.ts";
import {
  type AwaitedPartition,
  type BestLog,
  bestLogOptions,
  chooseBestLeader,
  electBestLog,
  type ReportedLogEnd,
  partitionsAwaitingBestLog,
} from "./best-log.ts";
import { partitionRules } from "./partition-change.ts";
import { type MetadataImage, NO_LEADER } from "../metadata/image.ts";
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
   * Returns holdfast.recovery.wait.ms: how long a topic that allows unclean elections waits for all
   * candidates. Infinity means no limit.
   */
  readonly waitMs: () => number;
}

interface PendingElection {
  readonly sinceMs: number;
  /** The partition's leader epoch. Logs can have grown if it changes, so the reports are void. */
  readonly leaderEpoch: number;
  /** The log ends reported so far, by broker id. */
  readonly logEnds: Map<number, ReportedLogEnd>;
}

/** The leaderless partitions of one version of the image's topics. */
interface OfflinePartitions {
  readonly topics: unknown;
  /** The partitions that need a best-log election. */
  readonly awaited: readonly AwaitedPartition[];
  /** The partitions that wait for a member of their ISR or ELR instead. */
  readonly eligible: readonly AwaitedPartition[];
}

/** An offline partition, and the brokers whose replicas it is waiting for. */
interface Wait extends AwaitedPartition {
  readonly brokerIds: readonly number[];
}

/** Max partitions in one request for log ends. */
const MAX_PARTITIONS_PER_REQUEST = 10_000;
/** How long a partition is offline before the first warning. Restarts usually take less. */
const WARN_AFTER_MS = 5_000;
/** Interval between repetitions of an unchanged warning. */
const WARN_INTERVAL_MS = 60_000;
/** Max partitions listed in one log line. */
const MAX_LOGGED_PARTITIONS = 20;

const ELECTED = "Elected the replica with the most complete log because the ISR and ELR are empty";

/**
 * Recovers partitions whose ISR and ELR are both empty. It asks the last known ELR members for
 * their log ends and elects the replica with the most complete log, once all have responded (rule
 * `best-log-election`). Only a topic that allows unclean elections stops waiting, after
 * holdfast.recovery.wait.ms. It also logs which replicas the offline partitions are waiting for.
 */
export class BestLogElections {
  readonly #dependencies: BestLogElectionsDependencies;
  /** Elections in progress, keyed by topic id and partition index. */
  #pending = new Map<string, PendingElection>();
  #cache: OfflinePartitions | null = null;
  /** When each offline partition was first seen without a leader, keyed like `#pending`. */
  #offlineSinceMs = new Map<string, number>();
  /** When the warning for each set of awaited brokers was last logged. */
  #warnedMs = new Map<string, number>();
  readonly #brokersInFlight = new Set<number>();

  constructor(dependencies: BestLogElectionsDependencies) {
    this.#dependencies = dependencies;
  }

  /** Discards all state. Called when this node becomes the active controller. */
  reset(): void {
    this.#pending.clear();
    this.#cache = null;
    this.#offlineSinceMs.clear();
    this.#warnedMs.clear();
  }

  /**
   * Returns the available replica with the most complete log, for an unclean election that an
   * operator has requested. Returns null if no replica has reported its log end.
   */
  bestAvailable(image: MetadataImage, each: AwaitedPartition): number | null {
    const pending = this.#pending.get(keyOf(each));
    if (pending === undefined) return null;
    const options = { copyCount: 1, isUnclean: true };
    const best = chooseBestLeader(image, each.partition, pending.logEnds, options);
    return best.kind === "elect" ? best.brokerId : null;
  }

  /**
   * Elects a leader wherever all candidates have responded or the wait has expired, and requests
   * the log ends that are still missing.
   */
  poll(): void {
    const { controller, clock } = this.#dependencies;
    const { image } = controller;
    if (image === null) return;
    const { awaited, eligible } = this.#offlineOf(image);
    const nowMs = clock.nowMs();
    // Drop the state of partitions that have a leader again: their logs can grow, so a later
    // election must start over.
    this.#pending = new Map(
      awaited.map((each) => [keyOf(each), this.#pendingOf(each, nowMs)] as const),
    );
    const waits = this.#elect(image, awaited, nowMs);
    this.#warn([...waits, ...eligible.map(waitForEligible)], nowMs);
    for (const broker of activeBrokers(image)) {
      const requested = awaited
        .filter((each) => this.#needsLogEnd(each, broker))
        .slice(0, MAX_PARTITIONS_PER_REQUEST);
      if (requested.length > 0 && !this.#brokersInFlight.has(broker.brokerId))
        void this.#requestLogEnds(broker, requested);
    }
  }

  #offlineOf(image: MetadataImage): OfflinePartitions {
    if (this.#cache?.topics !== image.topicsById) {
      this.#cache = {
        topics: image.topicsById,
        awaited: partitionsAwaitingBestLog(image),
        eligible: partitionsAwaitingEligible(image),
      };
    }
    return this.#cache;
  }

  #pendingOf(each: AwaitedPartition, nowMs: number): PendingElection {
    const known = this.#pending.get(keyOf(each));
    const { leaderEpoch } = each.partition;
    if (known?.leaderEpoch === leaderEpoch) return known;
    return { sinceMs: known?.sinceMs ?? nowMs, leaderEpoch, logEnds: new Map() };
  }

  #needsLogEnd(each: AwaitedPartition, { brokerId, brokerEpoch }: ActiveBroker): boolean {
    if (!each.partition.lastKnownElr.includes(brokerId)) return false;
    const pending = this.#pending.get(keyOf(each));
    // No entry means that this poll has just elected a leader.
    if (pending === undefined) return false;
    const known = pending.logEnds.get(brokerId);
    // An offline log can come back without a restart of its broker.
    return known?.brokerEpoch !== brokerEpoch || known.isOffline;
  }

  async #requestLogEnds(broker: ActiveBroker, awaited: readonly AwaitedPartition[]): Promise<void> {
    const { fetchLogEnds, logger } = this.#dependencies;
    const { brokerId } = broker;
    const requested = awaited.map(({ topic: { topicId }, partition: { partitionIndex } }) => ({
      topicId,
      partitionIndex,
    }));
    // A late response must not count toward an election that has started over since.
    const elections = this.#pending;
    this.#brokersInFlight.add(brokerId);
    try {
      const { brokerEpoch, ends } = await fetchLogEnds(broker, requested);
      for (const { topicId, partitionIndex, ...end } of ends) {
        const pending = elections.get(`${topicId}-${partitionIndex}`);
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
    // If the response added nothing that is final, leave the retry to the next poll: a controller
    // that asks itself again immediately would never yield to the event loop.
    if (awaited.some((each) => !this.#needsLogEnd(each, broker))) this.poll();
  }

  /** Elects a leader wherever possible, and returns the partitions that have to wait. */
  #elect(image: MetadataImage, awaited: readonly AwaitedPartition[], nowMs: number): Wait[] {
    const { controller, topicConfigs, logger, waitMs } = this.#dependencies;
    const rulesOf = partitionRules(image, topicConfigs);
    const waits: Wait[] = [];
    const elected: string[] = [];
    for (const { topic, partition } of awaited) {
      const key = keyOf({ topic, partition });
      const pending = this.#pending.get(key);
      if (pending === undefined) continue;
      const { logEnds, sinceMs } = pending;
      const isDeadlinePassed = nowMs - sinceMs >= waitMs();
      const { partitionIndex, partitionEpoch } = partition;
      const options = bestLogOptions(partition, rulesOf(topic), isDeadlinePassed);
      const best = chooseBestLeader(image, partition, logEnds, options);
      if (best.kind === "wait") {
        waits.push({ topic, partition, brokerIds: best.awaited });
        continue;
      }
      const command = { topicId: topic.topicId, partitionIndex, partitionEpoch };
      try {
        const { response } = controller.run((current) =>
          electBestLog(current, { ...command, logEnds, isDeadlinePassed }, topicConfigs),
        );
        if (response !== null) continue;
        this.#pending.delete(key);
      } catch (error) {
        if (error instanceof KafkaError) break;
        throw error;
      }
      elected.push(`${topic.name}-${partitionIndex}`);
      logElection(logger, { topic, partition }, best, logEnds);
    }
    logElections(logger, elected);
    return waits;
  }

  /** Logs one warning for each set of brokers that offline partitions are waiting for. */
  #warn(waits: readonly Wait[], nowMs: number): void {
    const offlineSinceMs = new Map<string, number>();
    const groups = new Map<string, Wait[]>();
    for (const wait of waits) {
      const sinceMs = this.#offlineSinceMs.get(keyOf(wait)) ?? nowMs;
      offlineSinceMs.set(keyOf(wait), sinceMs);
      if (nowMs - sinceMs < WARN_AFTER_MS) continue;
      const brokers = wait.brokerIds.toSorted((a, b) => a - b).join(", ");
      const group = groups.get(brokers) ?? [];
      groups.set(brokers, group);
      group.push(wait);
    }
    this.#offlineSinceMs = offlineSinceMs;
    this.#warnedMs = new Map(
      [...this.#warnedMs].filter(([key, ms]) => groups.has(key) && nowMs - ms < WARN_INTERVAL_MS),
    );
    for (const [brokers, group] of groups) {
      if (this.#warnedMs.has(brokers)) continue;
      this.#warnedMs.set(brokers, nowMs);
      logWait(this.#dependencies.logger, brokers, group);
    }
  }
}

/** Logs the log ends that decided an election, as a warning if it may have lost records. */
function logElection(
  logger: Logger,
  { topic, partition: { partitionIndex } }: AwaitedPartition,
  best: BestLog,
  logEnds: PendingElection["logEnds"],
): void {
  const fields = { topic: topic.name, partitionIndex, ...best, logEnds: [...logEnds] };
  const mayLoseData = best.kind !== "elect" || best.mayLoseData;
  if (mayLoseData) logger.warn(fields, `${ELECTED}; acknowledged records may have been lost`);
  else logger.debug(fields, ELECTED);
}

function logElections(logger: Logger, partitions: readonly string[]): void {
  if (partitions.length === 0) return;
  const examples = partitions.slice(0, MAX_LOGGED_PARTITIONS);
  logger.info({ partitions: examples, partitionCount: partitions.length }, ELECTED);
}

function logWait(logger: Logger, brokers: string, group: readonly Wait[]): void {
  const { topic, partition, brokerIds } = must(group[0], "a group must have a partition");
  const { partitionIndex } = partition;
  const partitions = group
    .slice(0, MAX_LOGGED_PARTITIONS)
    .map((each) => `${each.topic.name}-${each.partition.partitionIndex}`);
  const others = group.length > 1 ? ` (and ${group.length - 1} more)` : "";
  logger.warn(
    {
      topic: topic.name,
      partitionIndex,
      awaitedReplicas: brokerIds,
      partitions,
      partitionCount: group.length,
    },
    `Partition ${topic.name}-${partitionIndex}${others} is offline, waiting for replicas that may ` +
      `have committed records that no other replica has: ${brokers}. Bring those brokers and their ` +
      "logs back. To elect another replica and risk losing the records, run " +
      "kafka-leader-election.sh --bootstrap-server HOST:PORT --election-type unclean " +
      `--topic ${topic.name} --partition ${partitionIndex}`,
  );
}

/** Lists the replicated partitions that have no leader although their ISR or ELR has a member. */
function partitionsAwaitingEligible(image: MetadataImage): AwaitedPartition[] {
  return [...image.topicsById.values()].flatMap((topic) =>
    topic.partitions
      .filter(({ leader, replicas }) => leader === NO_LEADER && replicas.length > 1)
      .filter(({ isr, eligibleLeaderReplicas }) => isr.length + eligibleLeaderReplicas.length > 0)
      .map((partition) => ({ topic, partition })),
  );
}

function waitForEligible({ topic, partition }: AwaitedPartition): Wait {
  return { topic, partition, brokerIds: [...partition.isr, ...partition.eligibleLeaderReplicas] };
}

function keyOf({ topic, partition }: AwaitedPartition): string {
  return `${topic.topicId}-${partition.partitionIndex}`;
}
