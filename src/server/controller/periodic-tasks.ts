import { schedulePeerTimeout, type Clock, type Timer } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { RaftClient } from "../../raft/raft-client.ts";
import type { ActiveController } from "./core/active-controller.ts";
import { publishControllerMinIsr } from "./alter-configs.ts";
import type { BrokerFencer } from "./fencing/broker-fencer.ts";
import type { BrokerHeartbeatManager } from "./fencing/heartbeat-manager.ts";
import { bootstrapCluster } from "./broker-registration.ts";
import {
  balanceLeaders,
  electLeaderlessPartitions,
  MAX_ELECTIONS_PER_RUN,
  replaceStaleLeader,
} from "./leader-balance.ts";
import { type MetadataImage, SHARE_VERSION_FEATURE } from "../metadata/image.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";
import type { LeaderlessPartition } from "./best-log.ts";
import { type FetchLogEnds, BestLogElections } from "./best-log-elections.ts";
import { adoptShareVersion } from "./update-features.ts";

export interface PeriodicTasksDependencies {
  readonly controller: ActiveController;
  readonly raft: Pick<RaftClient, "quorum">;
  readonly heartbeatManager: BrokerHeartbeatManager;
  readonly fencer: BrokerFencer;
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

/** Max interval between two runs of the periodic tasks. */
const MAX_INTERVAL_MS = 500;
/** Kafka's controller checks for expired sessions this many times per session timeout. */
const CHECKS_PER_SESSION = 8;

/**
 * The active controller's background work: fencing brokers whose sessions expired, replacing leaders
 * with stale metadata, preferred leader elections, elections for leaderless partitions, and enabling
 * share groups after an upgrade.
 */
export class PeriodicTasks {
  readonly #dependencies: PeriodicTasksDependencies;
  readonly #nodeId: number;
  readonly #bootstrapTransactionVersion: number;
  readonly #bootstrapRecords: readonly Buffer[];
  #timer: Timer | null = null;
  #lastBalanceMs = 0;
  #lastElectionMs = 0;
  #lastFeatureMessage: string | null = null;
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
    const { controller, fencer, clock, topicConfigs, fetchLogEnds } = this.#dependencies;
    controller.tryRun((image) =>
      bootstrapCluster(image, this.#bootstrapTransactionVersion, this.#bootstrapRecords),
    );
    // Skip this in a single-node cluster. No other leader can disagree there, and the static value
    // should stay changeable until more nodes join.
    if (fetchLogEnds !== null)
      controller.tryRun((image) => publishControllerMinIsr(image, topicConfigs));
    fencer.activate();
    // As in Kafka, unclean elections wait for unclean.leader.election.interval.ms.
    this.#electWhereLeaderless("clean");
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

  /** See `BestLogElections.bestAvailable`. */
  bestAvailable(image: MetadataImage, partition: LeaderlessPartition): number | null {
    return this.#bestLogs?.bestAvailable(image, partition) ?? null;
  }

  /** See `BestLogElections.awaitLogEnds`. */
  async awaitLogEnds(
    isSelected: (offline: LeaderlessPartition) => boolean,
    maxWaitMs: number,
  ): Promise<void> {
    await this.#bestLogs?.awaitLogEnds(isSelected, maxWaitMs);
  }

  #schedule(): void {
    const { clock, fencer, heartbeatManager } = this.#dependencies;
    const kafkaIntervalMs = Math.ceil(heartbeatManager.sessionTimeoutMs / CHECKS_PER_SESSION);
    this.#timer = schedulePeerTimeout(clock, Math.min(MAX_INTERVAL_MS, kafkaIntervalMs), () => {
      fencer.fenceExpiredBrokers();
      this.#replaceStaleLeaders();
      this.#balance();
      this.#maybeAdoptShareVersion();
      this.#bestLogs?.poll();
      if (this.#timer !== null) this.#schedule();
    });
  }

  #maybeAdoptShareVersion(): void {
    const { controller, raft, logger } = this.#dependencies;
    if (controller.image?.features.has(SHARE_VERSION_FEATURE) !== false) return;
    const cluster = { nodeId: this.#nodeId, quorum: raft.quorum };
    const message = controller.tryRun((image) => adoptShareVersion(image, cluster));
    if (message !== null && message !== this.#lastFeatureMessage) logger.info({}, message);
    this.#lastFeatureMessage = message;
  }

  #replaceStaleLeaders(): void {
    const { controller, heartbeatManager, logger, topicConfigs } = this.#dependencies;
    if (topicConfigs.switches.keepsStaleLeaders) return;
    for (const stale of heartbeatManager.staleBrokers()) {
      const partitionCount = controller.tryRun((image) =>
        replaceStaleLeader(image, stale, topicConfigs),
      );
      if (partitionCount === null || partitionCount === 0) continue;
      const { brokerId } = stale;
      logger.warn(
        { brokerId, partitionCount },
        `Moved leaderships away from broker ${brokerId} because it has fallen behind the metadata log. ` +
          "Check whether its disk is full or slow.",
      );
    }
  }

  /**
   * Runs the elections for leaderless partitions and the preferred leader elections, each when its
   * interval has passed.
   */
  #balance(): void {
    const { controller, clock, config, topicConfigs } = this.#dependencies;
    const nowMs = clock.nowMs();
    const { isAutoRebalanceEnabled, balanceIntervalMs, electionIntervalMs } = config();
    if (nowMs - this.#lastElectionMs >= electionIntervalMs) {
      this.#lastElectionMs = nowMs;
      this.#electWhereLeaderless("online");
    }
    if (!isAutoRebalanceEnabled || nowMs - this.#lastBalanceMs < balanceIntervalMs) return;
    // If partitions remain, continue in the next run.
    const result = controller.tryRun((image) => balanceLeaders(image, topicConfigs));
    if (result?.hasMore !== true) this.#lastBalanceMs = nowMs;
  }

  #electWhereLeaderless(kind: "online" | "clean"): void {
    const { controller, topicConfigs } = this.#dependencies;
    const elect = (image: MetadataImage) =>
      electLeaderlessPartitions(image, topicConfigs, MAX_ELECTIONS_PER_RUN, kind);
    while (controller.tryRun(elect)?.hasMore === true);
  }
}
