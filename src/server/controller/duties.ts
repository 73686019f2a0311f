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
  /** As they are set at each look. */
  readonly settings: () => BalanceSettings;
  /** null: this node is the whole cluster. */
  readonly askLogEnds: AskLogEnds | null;
}

export interface BalanceSettings {
  /** auto.leader.rebalance.enable. */
  readonly isBalanced: boolean;
  readonly balanceIntervalMs: number;
  /** unclean.leader.election.interval.ms. */
  readonly electionIntervalMs: number;
  /** holdfast.recovery.wait.ms; Infinity: for ever. */
  readonly recoveryWaitMs: number;
}

/** A late look costs no more than that. */
const MAX_WAIT_MS = 500;

/** What the active controller does of its own accord: nobody asks for it. */
export class ControllerDuties {
  readonly #dependencies: ControllerDutiesDependencies;
  readonly #nodeId: number;
  #timer: Timer | null = null;
  #lastBalanceMs = 0;
  #lastElectionMs = 0;
  /** Where the metadata ended when a broker was last found dead; null: who died with it was found, too. */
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

  /** This node has become the active controller: the cluster begins, or goes on with full sessions. */
  begin(): void {
    const { controller, sessions, clock, topicConfigs, askLogEnds } = this.#dependencies;
    this.#run(bootstrapCluster);
    // Alone nobody leads by another value, and the properties of a node that is to have company later still count.
    if (askLogEnds !== null) this.#run((image) => fixMinInsyncReplicas(image, topicConfigs));
    if (controller.image !== null) sessions.reset(controller.image, clock.nowMs());
    // What the controller before had found and not settled is not known here.
    this.#deathOffset = controller.image?.offset ?? null;
    this.#electWhereLeaderless();
    this.#bestLogs?.reset();
    this.#lastBalanceMs = clock.nowMs();
    this.#lastElectionMs = clock.nowMs();
    this.#arm();
  }

  /** Another node is the active controller, or none. Idempotent. */
  end(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** R16: this incarnation's process is known to be gone, and is not waited for. */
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
      // This process lives, whatever it was too busy for.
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
    // Not appended: the next look tries again.
    if (count !== null) this.#deathOffset = null;
  }

  /** Preferred leaders, and what may be elected by now, each in its interval. */
  #balance(): void {
    const { clock, settings, topicConfigs } = this.#dependencies;
    const nowMs = clock.nowMs();
    const { isBalanced, balanceIntervalMs, electionIntervalMs } = settings();
    if (nowMs - this.#lastElectionMs >= electionIntervalMs) {
      this.#lastElectionMs = nowMs;
      this.#electWhereLeaderless();
    }
    if (!isBalanced || nowMs - this.#lastBalanceMs < balanceIntervalMs) return;
    // With more to do the next look goes on.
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
    // Not appended: the next look tries again.
    if (isFenced === null) return;
    sessions.end(incarnation);
    if (!isFenced) return;
    this.#deathOffset = controller.image?.offset ?? null;
    logger.warn({ ...incarnation }, `fenced a broker: ${why}`);
  }

  /** null: this node does not lead any more, or its log takes nothing. */
  #run<A>(decide: (image: MetadataImage) => ControllerResult<A>): A | null {
    try {
      return this.#dependencies.controller.run(decide).answer;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return null;
    }
  }
}
