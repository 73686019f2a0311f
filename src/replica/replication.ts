import { KafkaError } from "../protocol/errors/kafka-error.ts";
import type { AlterIsr } from "./partition/isr-changes.ts";
import type { BrokerIncarnations } from "./partition/isr-state.ts";
import type { LeaderStreams } from "./stream/replication-ports.ts";

/**
 * The cluster-facing services that replicas use: replication streams, ISR changes, broker
 * registrations and the leader lease.
 */
export interface Replication {
  readonly streams: Pick<LeaderStreams, "follow" | "unfollow">;
  readonly alterIsr: AlterIsr;
  readonly brokers: BrokerIncarnations;
  /**
   * Whether this broker's leader lease is valid. Checked before every ack if another replica could
   * be elected (rule `leader-lease`).
   */
  readonly holdsLease: () => boolean;
  /** Returns the current value of replica.lag.time.max.ms. */
  readonly lagMaxMs: () => number;
}

/** The Replication of a single-node cluster, which has no followers and needs no lease. */
export const SINGLE_NODE: Replication = {
  streams: { follow: () => undefined, unfollow: () => undefined },
  alterIsr: () => Promise.reject(new KafkaError("NOT_CONTROLLER")),
  brokers: { brokerEpoch: () => null, isActive: () => false },
  holdsLease: () => true,
  lagMaxMs: () => Infinity,
};
