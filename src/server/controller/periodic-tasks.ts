import { schedulePeerTimeout, type Clock, type Timer } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { ActiveController } from "./active-controller.ts";
import { publishMinInsyncReplicas } from "./alter-configs.ts";
import {
  type BrokerIncarnation,
  fenceDeadBroker,
  clearDeadFromLastKnownElr,
} from "./fencing/operations.ts";
import type { BrokerSessions } from "./fencing/heartbeat-manager.ts";
import { bootstrapCluster } from "./broker-registration.ts";
import { balanceLeaders, electLeaderlessPartitions, replaceStaleLeader } from "./leader-balance.ts";
import type { ControllerResult } from "./controller.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";
import type { LeaderlessPartition } from "./best-log.ts";
import { type FetchLogEnds, BestLogElections } from "./best-log-elections.ts";

export interface PeriodicTasksDependencies {
  readonly controller: ActiveController;
  readonly sessions: BrokerSessions;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly topicConfigs: TopicConfigs;
  /** Returns the current election config. Called on every run, so dynamic changes take effect. */
  readonly config: () => ElectionConfig;
  /** Requests log ends from a broker for best-log elections. Null in a single-node cluster. */
  readonly fetchLogEnds: FetchLogEnds | null;
}

/** The config of the controller's periodic leader elections. */
export interface ElectionConfig {
  /** The value of auto.leader.rebalance.enable. */
  readonly isAutoRebalanceEnabled: boolean;
  readonly balanceIntervalMs: number;
  /** The value of unclean.leader.election.interval.ms. */
  readonly electionIntervalMs: number;
  /**
   * The value of holdfast.recovery.wait.ms: how long a best-log election waits for all candidates
   * if the topic allows unclean elections. Infinity means no limit.
   */
  readonly recoveryWaitMs: number;
}

export interface PeriodicTasksOptions {
  readonly nodeId: number;
  /** The value of holdfast.bootstrap.transaction.version. */
  readonly bootstrapTransactionVersion: number;
  /** The SCRAM credential records that this node writes if it creates the cluster. */
  readonly bootstrapRecords?: readonly Buffer[];
}

/** Interval between two runs of the periodic tasks. */
const INTERVAL_MS = 500;

/**
 * The active controller's background work: fencing brokers whose sessions expired, replacing leaders
 * with stale metadata, preferred leader elections, and elections for leaderless partitions.
 */
export class PeriodicTasks {
  readonly #dependencies: PeriodicTasksDependencies;
  readonly #nodeId: number;
  readonly #bootstrapTransactionVersion: number;
  readonly #bootstrapRecords: readonly Buffer[];
  #timer: Timer | null = null;
  #lastBalanceMs = 0;
  #lastElectionMs = 0;
  /**
   * The metadata offset at which a dead broker was last fenced. Null once all other brokers have
   * sent a heartbeat past it, which proves that they survived.
   */
  #lastDeathOffset: number | null = null;
  readonly #bestLogs: BestLogElections | null;

  constructor(dependencies: PeriodicTasksDependencies, options: PeriodicTasksOptions) {
    this.#dependencies = dependencies;
    this.#nodeId = options.nodeId;
    this.#bootstrapTransactionVersion = options.bootstrapTransactionVersion;
    this.#bootstrapRecords = options.bootstrapRecords ?? [];
    const { fetchLogEnds, config } = dependencies;
    const waitMs = (): number => config().recoveryWaitMs;
    this.#bestLogs =
      fetchLogEnds === null
        ? null
        : new BestLogElections({ ...dependencies, fetchLogEnds, waitMs });
  }

  /**
   * Starts the tasks when this node becomes the active controller. Bootstraps a new cluster and
   * gives every live broker a fresh session.
   */
  start(): void {
    const { controller, sessions, clock, topicConfigs, fetchLogEnds } = this.#dependencies;
    this.#run((image) =>
      bootstrapCluster(image, this.#bootstrapTransactionVersion, this.#bootstrapRecords),
    );
    // Skip this in a single-node cluster. No other leader can disagree there, and the static value
    // should stay changeable until more nodes join.
    if (fetchLogEnds !== null) this.#run((image) => publishMinInsyncReplicas(image, topicConfigs));
    if (controller.image !== null) sessions.reset(controller.image, clock.nowMs());
    // The previous controller may have fenced a dead broker just before the failover, so assume
    // that it did.
    this.#lastDeathOffset = controller.image?.offset ?? null;
    this.#electWhereLeaderless();
    this.#bestLogs?.reset();
    this.#lastBalanceMs = clock.nowMs();
    this.#lastElectionMs = clock.nowMs();
    this.#schedule();
  }

  /** Stops the tasks when this node is no longer the active controller. Idempotent. */
  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /**
   * Fences a broker that has exited or has given up its lease, without waiting for its session to
   * expire (rule `fast-failure-detection`). Does nothing with the kafka profile.
   */
  brokerGone(incarnation: BrokerIncarnation): void {
    if (this.#dependencies.topicConfigs.profile === "kafka") return;
    this.#fence(incarnation, "it is disconnected and cannot be reached");
  }

  /** See `BestLogElections.bestAvailable`. */
  bestAvailable(image: MetadataImage, partition: LeaderlessPartition): number | null {
    return this.#bestLogs?.bestAvailable(image, partition) ?? null;
  }

  #schedule(): void {
    const { clock } = this.#dependencies;
    this.#timer = schedulePeerTimeout(clock, INTERVAL_MS, () => {
      this.#expireSessions();
      this.#replaceStaleLeaders();
      this.#maybeClearDeadBrokers();
      this.#balance();
      this.#bestLogs?.poll();
      if (this.#timer !== null) this.#schedule();
    });
  }

  #expireSessions(): void {
    const { sessions, clock } = this.#dependencies;
    for (const incarnation of sessions.expired(clock.nowMs())) {
      // Never fence this node's own broker: it is evidently alive, even if it was too busy to send
      // heartbeats.
      if (incarnation.brokerId === this.#nodeId) continue;
      this.#fence(incarnation, "its session has expired");
    }
  }

  #replaceStaleLeaders(): void {
    const { sessions, logger, topicConfigs } = this.#dependencies;
    if (topicConfigs.profile === "kafka") return;
    for (const stale of sessions.stale()) {
      const partitionCount = this.#run((image) => replaceStaleLeader(image, stale, topicConfigs));
      if (partitionCount === null || partitionCount === 0) continue;
      const { brokerId } = stale;
      logger.warn(
        { brokerId, partitionCount },
        `Moved leaderships away from broker ${brokerId} because it has fallen behind the metadata log. ` +
          "Check whether its disk is full or slow.",
      );
    }
  }

  #maybeClearDeadBrokers(): void {
    const { controller, sessions, topicConfigs } = this.#dependencies;
    const { image } = controller;
    if (image === null || this.#lastDeathOffset === null) return;
    if (!sessions.haveAllApplied(image, this.#lastDeathOffset)) return;
    const count = this.#run((current) => clearDeadFromLastKnownElr(current, topicConfigs));
    // If the append failed, the next run retries.
    if (count !== null) this.#lastDeathOffset = null;
  }

  /**
   * Runs the elections for leaderless partitions and the preferred leader elections, each when its
   * interval has passed.
   */
  #balance(): void {
    const { clock, config, topicConfigs } = this.#dependencies;
    const nowMs = clock.nowMs();
    const { isAutoRebalanceEnabled, balanceIntervalMs, electionIntervalMs } = config();
    if (nowMs - this.#lastElectionMs >= electionIntervalMs) {
      this.#lastElectionMs = nowMs;
      this.#electWhereLeaderless();
    }
    if (!isAutoRebalanceEnabled || nowMs - this.#lastBalanceMs < balanceIntervalMs) return;
    // If partitions remain, continue in the next run.
    const result = this.#run((image) => balanceLeaders(image, topicConfigs));
    if (result?.hasMore !== true) this.#lastBalanceMs = nowMs;
  }

  #electWhereLeaderless(): void {
    const { topicConfigs } = this.#dependencies;
    while (this.#run((image) => electLeaderlessPartitions(image, topicConfigs))?.hasMore === true);
  }

  #fence(incarnation: BrokerIncarnation, reason: string): void {
    const { controller, sessions, logger, topicConfigs } = this.#dependencies;
    const isFenced = this.#run((image) => fenceDeadBroker(image, incarnation, topicConfigs));
    // The append failed. The next run retries.
    if (isFenced === null) return;
    sessions.end(incarnation);
    if (!isFenced) return;
    this.#lastDeathOffset = controller.image?.offset ?? null;
    logger.warn({ ...incarnation }, `Fenced a broker because ${reason}`);
  }

  /**
   * Runs a controller operation and returns its response, or null if this node is no longer the
   * active controller or the append failed.
   */
  #run<A>(decide: (image: MetadataImage) => ControllerResult<A>): A | null {
    try {
      return this.#dependencies.controller.run(decide).response;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return null;
    }
  }
}
