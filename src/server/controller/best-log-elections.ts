import { must } from "../../base/assert.ts";
import { type Clock, delay } from "../../base/clock.ts";
import { type Logger, MAX_LOGGED_PARTITIONS } from "../../base/logger.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { TopicIdPartition, LogEnds } from "../../replica/partition/log-ends.ts";
import type { ActiveController } from "./core/active-controller.ts";
import {
  type BestLog,
  chooseBestAvailable,
  chooseBestLeader,
  electBestLog,
  needsBestLogElection,
  type LeaderlessPartition,
  leaderlessPartitions,
  type ReportedLogEnd,
  unreportedReplicas,
} from "./best-log.ts";
import { partitionRules } from "./core/partition-change.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { type ActiveBroker, activeBrokers } from "../metadata/image-queries.ts";
import { type OfflinePartition, offlineReason } from "../metadata/offline-reason.ts";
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

/** The election state of one offline partition. */
interface PendingElection {
  /** When the partition was first seen without a leader. */
  readonly offlineSinceMs: number;
  /** When it was first seen with an empty ISR and ELR, or null if they still have a member. */
  readonly recoveringSinceMs: number | null;
  /** The partition's leader epoch. Logs can have grown if it changes, so the reports are void. */
  readonly leaderEpoch: number;
  /** The log ends reported so far, by broker id. */
  readonly logEnds: Map<number, ReportedLogEnd>;
}

/** An offline partition, and the brokers whose replicas it is waiting for. */
interface Wait extends LeaderlessPartition {
  readonly brokerIds: readonly number[];
}

/** Max partitions in one request for log ends. */
const MAX_PARTITIONS_PER_REQUEST = 10_000;
/** How long a partition is offline before the first warning. Restarts usually take less. */
const WARN_AFTER_MS = 5_000;
/** Interval between repetitions of an unchanged warning. */
const WARN_INTERVAL_MS = 60_000;

/** Interval between polls while a forced election waits for log ends. */
const FORCED_POLL_MS = 100;

const ELECTED = "Elected the replica with the most complete log because the ISR and ELR are empty";

/**
 * Recovers offline partitions. It asks their replicas for their log ends. Once the ISR and ELR are
 * empty and no missing response can change the outcome, it elects the most complete log (rule
 * `best-log-election`). Only a topic that allows unclean elections stops waiting, after
 * holdfast.recovery.wait.ms. It also logs which replicas the offline partitions are waiting for.
 */
export class BestLogElections {
  readonly #dependencies: BestLogElectionsDependencies;
  /** One entry per offline partition, keyed by topic id and partition index. */
  #pending = new Map<string, PendingElection>();
  /** The offline partitions of one version of the image's topics. */
  #cache: { readonly topics: unknown; readonly offline: LeaderlessPartition[] } | null = null;
  /** When the warning for each group of offline partitions was last logged. */
  #warnedMs = new Map<string, number>();
  readonly #brokersInFlight = new Set<number>();

  constructor(dependencies: BestLogElectionsDependencies) {
    this.#dependencies = dependencies;
  }

  /** Discards all state. Called when this node becomes the active controller. */
  reset(): void {
    this.#pending.clear();
    this.#cache = null;
    this.#warnedMs.clear();
  }

  /** Runs `chooseBestAvailable` on the log ends that have been reported so far. */
  bestAvailable(image: MetadataImage, offline: LeaderlessPartition): number | null {
    return chooseBestAvailable(image, offline.partition, this.#logEndsOf(offline));
  }

  /**
   * Resolves once every running replica of the selected offline partitions has reported its log end,
   * after `maxWaitMs`, or when this node is no longer the active controller.
   */
  async awaitLogEnds(
    isSelected: (offline: LeaderlessPartition) => boolean,
    maxWaitMs: number,
  ): Promise<void> {
    const { controller, clock } = this.#dependencies;
    const deadlineMs = clock.nowMs() + maxWaitMs;
    for (;;) {
      this.poll();
      const { image } = controller;
      const leftMs = deadlineMs - clock.nowMs();
      if (image === null || leftMs <= 0) return;
      const selected = this.#offlineOf(image).filter(isSelected);
      if (selected.every((each) => this.#haveAllReported(image, each))) return;
      await delay(clock, Math.min(leftMs, FORCED_POLL_MS));
    }
  }

  /**
   * Elects a leader wherever all candidates have responded or the wait has expired, and requests
   * the log ends that are still missing.
   */
  poll(): void {
    const { controller, clock } = this.#dependencies;
    const { image } = controller;
    if (image === null) return;
    const offline = this.#offlineOf(image);
    const nowMs = clock.nowMs();
    // Drop the state of partitions that have a leader again: their logs can grow, so a later
    // election must start over.
    this.#pending = new Map(
      offline.map((each) => [keyOf(each), this.#pendingOf(each, nowMs)] as const),
    );
    const recovering = offline.filter(({ partition }) => needsBestLogElection(partition));
    const waits = this.#elect(image, recovering, nowMs);
    this.#warn(image, [...waits, ...offline.flatMap(waitForEligible)], nowMs);
    for (const broker of activeBrokers(image)) {
      const requested = offline
        .filter((each) => this.#needsLogEnd(each, broker))
        .slice(0, MAX_PARTITIONS_PER_REQUEST);
      if (requested.length > 0 && !this.#brokersInFlight.has(broker.brokerId))
        void this.#requestLogEnds(broker, requested);
    }
  }

  #logEndsOf(offline: LeaderlessPartition): ReadonlyMap<number, ReportedLogEnd> {
    return this.#pending.get(keyOf(offline))?.logEnds ?? new Map();
  }

  #haveAllReported(image: MetadataImage, offline: LeaderlessPartition): boolean {
    return unreportedReplicas(image, offline.partition, this.#logEndsOf(offline)).length === 0;
  }

  #offlineOf(image: MetadataImage): LeaderlessPartition[] {
    if (this.#cache?.topics !== image.topicsById) {
      this.#cache = { topics: image.topicsById, offline: leaderlessPartitions(image) };
    }
    return this.#cache.offline;
  }

  #pendingOf(each: LeaderlessPartition, nowMs: number): PendingElection {
    const known = this.#pending.get(keyOf(each));
    const { leaderEpoch } = each.partition;
    const isRecovering = needsBestLogElection(each.partition);
    return {
      offlineSinceMs: known?.offlineSinceMs ?? nowMs,
      recoveringSinceMs: isRecovering ? (known?.recoveringSinceMs ?? nowMs) : null,
      leaderEpoch,
      logEnds:
        known?.leaderEpoch === leaderEpoch ? known.logEnds : new Map<number, ReportedLogEnd>(),
    };
  }

  #needsLogEnd(each: LeaderlessPartition, { brokerId, brokerEpoch }: ActiveBroker): boolean {
    if (!each.partition.replicas.includes(brokerId)) return false;
    const pending = this.#pending.get(keyOf(each));
    // No entry means that this poll has just elected a leader.
    if (pending === undefined) return false;
    const known = pending.logEnds.get(brokerId);
    // An offline log can come back without a restart of its broker.
    return known?.brokerEpoch !== brokerEpoch || known.isOffline;
  }

  async #requestLogEnds(
    broker: ActiveBroker,
    awaited: readonly LeaderlessPartition[],
  ): Promise<void> {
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
  #elect(image: MetadataImage, awaited: readonly LeaderlessPartition[], nowMs: number): Wait[] {
    const { controller, topicConfigs, logger, waitMs } = this.#dependencies;
    const rulesOf = partitionRules(image, topicConfigs);
    const waits: Wait[] = [];
    const elected: string[] = [];
    for (const { topic, partition } of awaited) {
      const key = keyOf({ topic, partition });
      const pending = this.#pending.get(key);
      if (pending === undefined) continue;
      const { logEnds, recoveringSinceMs } = pending;
      const isDeadlinePassed = nowMs - (recoveringSinceMs ?? nowMs) >= waitMs();
      const { partitionIndex, partitionEpoch } = partition;
      const reports = { logEnds, isDeadlinePassed };
      const best = chooseBestLeader(image, partition, rulesOf(topic), reports);
      if (best.kind === "wait") {
        waits.push({ topic, partition, brokerIds: best.awaited });
        continue;
      }
      const command = { topicId: topic.topicId, partitionIndex, partitionEpoch };
      try {
        const { response } = controller.run((current) =>
          electBestLog(current, { ...command, ...reports }, topicConfigs),
        );
        if (response !== null) continue;
        this.#pending.delete(key);
      } catch (error) {
        if (error instanceof KafkaError) continue;
        throw error;
      }
      elected.push(`${topic.name}-${partitionIndex}`);
      logElection(logger, { topic, partition }, best, logEnds);
    }
    logElections(logger, elected);
    return waits;
  }

  /** Logs one warning for each group of offline partitions with the same cause and remedy. */
  #warn(image: MetadataImage, waits: readonly Wait[], nowMs: number): void {
    const overdue = waits.filter(
      (wait) => nowMs - (this.#pending.get(keyOf(wait))?.offlineSinceMs ?? nowMs) >= WARN_AFTER_MS,
    );
    const described = overdue.map((wait) => ({
      topic: wait.topic.name,
      partitionIndex: wait.partition.partitionIndex,
      awaited: wait.brokerIds.toSorted((a, b) => a - b),
      hasAvailableReplica: this.bestAvailable(image, wait) !== null,
    }));
    const groups = Map.groupBy(described, (each) =>
      [each.hasAvailableReplica, ...each.awaited].join(),
    );
    this.#warnedMs = new Map(
      [...this.#warnedMs].filter(([key, ms]) => groups.has(key) && nowMs - ms < WARN_INTERVAL_MS),
    );
    for (const [key, group] of groups) {
      if (this.#warnedMs.has(key)) continue;
      this.#warnedMs.set(key, nowMs);
      logWait(this.#dependencies.logger, group);
    }
  }
}

/** Logs the log ends that decided an election, as a warning if it may have lost records. */
function logElection(
  logger: Logger,
  { topic, partition: { partitionIndex } }: LeaderlessPartition,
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

function logWait(logger: Logger, group: readonly OfflinePartition[]): void {
  const first = must(group[0], "a group must have a partition");
  const { topic, partitionIndex, awaited } = first;
  const partitions = group
    .slice(0, MAX_LOGGED_PARTITIONS)
    .map((each) => `${each.topic}-${each.partitionIndex}`);
  logger.warn(
    { topic, partitionIndex, awaitedReplicas: awaited, partitions, partitionCount: group.length },
    offlineReason(first, group.length - 1),
  );
}

/**
 * Returns the wait of a replicated partition that gets no best-log election: for the members of its
 * ISR and ELR, or for an operator if it has no candidate at all.
 */
function waitForEligible({ topic, partition }: LeaderlessPartition): Wait[] {
  if (needsBestLogElection(partition) || partition.replicas.length === 1) return [];
  return [{ topic, partition, brokerIds: [...partition.isr, ...partition.eligibleLeaderReplicas] }];
}

function keyOf({ topic, partition }: LeaderlessPartition): string {
  return `${topic.topicId}-${partition.partitionIndex}`;
}
