import type { Clock } from "../../../base/clock.ts";
import type { Logger } from "../../../base/logger.ts";
import type { TopicConfigs } from "../../metadata/topic-configs.ts";
import type { ActiveController } from "../core/active-controller.ts";
import type { BrokerHeartbeatManager } from "./heartbeat-manager.ts";
import { type BrokerIncarnation, fenceDeadBroker } from "./operations.ts";

/**
 * A broker that has no control stream to the active controller. The broker epoch is from its last
 * request, or from its registration.
 */
export interface DisconnectedBroker extends BrokerIncarnation {
  /**
   * Whether the stream was closed abruptly from the broker's side (`reset`), broke in another way
   * (`lost`), was closed cleanly (`ended`), or was never opened to this controller (`absent`).
   */
  readonly how: "reset" | "lost" | "ended" | "absent";
}

export interface BrokerFencerDependencies {
  readonly controller: Pick<ActiveController, "image" | "tryRun">;
  readonly heartbeatManager: BrokerHeartbeatManager;
  readonly clock: Pick<Clock, "nowMs">;
  readonly logger: Logger;
  readonly topicConfigs: TopicConfigs;
}

/**
 * Fences dead brokers, which elects new leaders for their partitions. A broker counts as dead if it
 * fails a probe of the FailureDetector, or if its session expires. The fencer appends no records
 * unless this node is the active controller.
 */
export class BrokerFencer {
  readonly #dependencies: BrokerFencerDependencies;
  readonly #nodeId: number;

  constructor(dependencies: BrokerFencerDependencies, { nodeId }: { readonly nodeId: number }) {
    this.#dependencies = dependencies;
    this.#nodeId = nodeId;
  }

  /** Called when this node becomes the active controller. Gives every live broker a fresh session. */
  activate(): void {
    const { controller, heartbeatManager, clock } = this.#dependencies;
    if (controller.image !== null) heartbeatManager.reset(controller.image, clock.nowMs());
  }

  /**
   * Fences a broker that has exited or has given up its lease, without waiting for its session to
   * expire (rule `fast-failure-detection`).
   */
  fenceDisconnectedBroker(broker: DisconnectedBroker): void {
    if (this.#dependencies.topicConfigs.switches.awaitsSessionExpiry) return;
    this.#fence(broker, "it is disconnected and cannot be reached");
  }

  /** Fences the brokers that have sent no heartbeat for `broker.session.timeout.ms`. */
  fenceExpiredBrokers(): void {
    const { heartbeatManager, clock } = this.#dependencies;
    for (const broker of heartbeatManager.expiredSessions(clock.nowMs())) {
      // Never fence this node's own broker: it is evidently alive, even if it was too busy to send
      // heartbeats.
      if (broker.brokerId === this.#nodeId) continue;
      this.#fence(broker, "its session has expired");
    }
  }

  #fence(broker: BrokerIncarnation, reason: string): void {
    const { controller, heartbeatManager, logger, topicConfigs } = this.#dependencies;
    const isFenced = controller.tryRun((image) => fenceDeadBroker(image, broker, topicConfigs));
    // If the append failed, keep the session, so that its expiry leads to another attempt.
    if (isFenced === null) return;
    heartbeatManager.endSession(broker);
    if (isFenced) logger.warn({ ...broker }, `Fenced a broker because ${reason}`);
  }
}
