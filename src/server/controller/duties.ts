import { afterForPeer, type Clock, type Timer } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { ActiveController } from "./active-controller.ts";
import { fixMinInsyncReplicas } from "./alter-configs.ts";
import { type BrokerIncarnation, fenceIncarnation, forgetDead } from "./broker-fencing.ts";
import type { BrokerSessions } from "./broker-sessions.ts";
import { bootstrapCluster } from "./broker-registration.ts";
import { balanceLeaders, electWhereLeaderless } from "./leader-balance.ts";
import type { ControllerResult } from "./controller.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";
import { type AskLogEnds, BestLogElections } from "./best-log-elections.ts";

export interface ControllerDutiesDependencies {
  readonly controller: ActiveController;
  readonly sessions: BrokerSessions;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly topicConfigs: TopicConfigs;
  /** Returns the current election config. Called on every run, so dynamic changes take effect. */
  readonly settings: () => BalanceSettings;
  /** Requests log ends from a broker for best-log elections. Null in a single-node cluster. */
  readonly askLogEnds: AskLogEnds | null;
}

/** The config of the controller's periodic leader elections. */
export interface BalanceSettings {
  /** The value of auto.leader.rebalance.enable. */
  readonly isBalanced: boolean;
  readonly balanceIntervalMs: number;
  /** The value of unclean.leader.election.interval.ms. */
  readonly electionIntervalMs: number;
  /**
   * The value of holdfast.recovery.wait.ms: how long a best-log election waits for all candidates.
   * Infinity means no limit.
   */
  readonly recoveryWaitMs: number;
}

/** Interval between two runs of the periodic tasks. */
const MAX_WAIT_MS = 500;

/**
 * The active controller's background work: fencing brokers whose sessions expired, preferred leader
 * elections, and elections for leaderless partitions.
 */
export class ControllerDuties {
  readonly #dependencies: ControllerDutiesDependencies;
  readonly #nodeId: number;
  #timer: Timer | null = null;
  #lastBalanceMs = 0;
  #lastElectionMs = 0;
  /**
   * The metadata offset at which a dead broker was last fenced. Null once all other brokers have
   * sent a heartbeat past it, which proves that they survived.
   */
  #deathOffset: number | null = null;
  readonly #bestLogs: BestLogElections | null;

  constructor(dependencies: ControllerDutiesDependencies, options: { readonly nodeId: number }) {
    this.#dependencies = dependencies;
    this.#nodeId = options.nodeId;
    const { askLogEnds, settings } = dependencies;
    const waitMs = (): number => settings().recoveryWaitMs;
    this.#bestLogs =
      askLogEnds === null ? null : new BestLogElections({ ...dependencies, askLogEnds, waitMs });
  }

  /**
   * Starts the tasks when this node becomes the active controller. Bootstraps a new cluster and
   * gives every live broker a fresh session.
   */
  begin(): void {
    const { controller, sessions, clock, topicConfigs, askLogEnds } = this.#dependencies;
    this.#run(bootstrapCluster);
    // Skip this in a single-node cluster. No other leader can disagree there, and the static value
    // should stay changeable until more nodes join.
    if (askLogEnds !== null) this.#run((image) => fixMinInsyncReplicas(image, topicConfigs));
    if (controller.image !== null) sessions.reset(controller.image, clock.nowMs());
    // The previous controller may have fenced a dead broker just before the failover, so assume
    // that it did.
    this.#deathOffset = controller.image?.offset ?? null;
    this.#electWhereLeaderless();
    this.#bestLogs?.reset();
    this.#lastBalanceMs = clock.nowMs();
    this.#lastElectionMs = clock.nowMs();
    this.#arm();
  }

  /** Stops the tasks when this node is no longer the active controller. Idempotent. */
  end(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /**
   * Fences a broker whose process is known to have exited, without waiting for its session to
   * expire (rule `fast-failure-detection`).
   */
  brokerGone(incarnation: BrokerIncarnation): void {
    this.#fence(incarnation, "its process is gone");
  }

  #arm(): void {
    const { clock } = this.#dependencies;
    this.#timer = afterForPeer(clock, MAX_WAIT_MS, () => {
      this.#endSessions();
      this.#forgetDead();
      this.#balance();
      this.#bestLogs?.look();
      if (this.#timer !== null) this.#arm();
    });
  }

  #endSessions(): void {
    const { sessions, clock } = this.#dependencies;
    for (const incarnation of sessions.expired(clock.nowMs())) {
      // Never fence this node's own broker: it is evidently alive, even if it was too busy to send
      // heartbeats.
      if (incarnation.brokerId === this.#nodeId) continue;
      this.#fence(incarnation, "its session has ended");
    }
  }

  #forgetDead(): void {
    const { controller, sessions, topicConfigs } = this.#dependencies;
    const { image } = controller;
    if (image === null || this.#deathOffset === null) return;
    if (!sessions.haveAllApplied(image, this.#deathOffset)) return;
    const count = this.#run((current) => forgetDead(current, topicConfigs));
    // If the append failed, the next run retries.
    if (count !== null) this.#deathOffset = null;
  }

  /**
   * Runs the elections for leaderless partitions and the preferred leader elections, each when its
   * interval has passed.
   */
  #balance(): void {
    const { clock, settings, topicConfigs } = this.#dependencies;
    const nowMs = clock.nowMs();
    const { isBalanced, balanceIntervalMs, electionIntervalMs } = settings();
    if (nowMs - this.#lastElectionMs >= electionIntervalMs) {
      this.#lastElectionMs = nowMs;
      this.#electWhereLeaderless();
    }
    if (!isBalanced || nowMs - this.#lastBalanceMs < balanceIntervalMs) return;
    // If partitions remain, continue in the next run.
    const look = this.#run((image) => balanceLeaders(image, topicConfigs));
    if (look?.hasMore !== true) this.#lastBalanceMs = nowMs;
  }

  #electWhereLeaderless(): void {
    const { topicConfigs } = this.#dependencies;
    while (this.#run((image) => electWhereLeaderless(image, topicConfigs))?.hasMore === true);
  }

  #fence(incarnation: BrokerIncarnation, why: string): void {
    const { controller, sessions, logger, topicConfigs } = this.#dependencies;
    const isFenced = this.#run((image) => fenceIncarnation(image, incarnation, topicConfigs));
    // The append failed. The next run retries.
    if (isFenced === null) return;
    sessions.end(incarnation);
    if (!isFenced) return;
    this.#deathOffset = controller.image?.offset ?? null;
    logger.warn({ ...incarnation }, `fenced a broker: ${why}`);
  }

  /**
   * Runs a controller operation and returns its response, or null if this node is no longer the
   * active controller or the append failed.
   */
  #run<A>(decide: (image: MetadataImage) => ControllerResult<A>): A | null {
    try {
      return this.#dependencies.controller.run(decide).answer;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return null;
    }
  }
}
