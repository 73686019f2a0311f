import type { BrokerIncarnations } from "./isr-state.ts";
import type { Partition } from "./partition.ts";

/** The broker services and callbacks that a leader partition uses. */
export interface LeaderContext {
  readonly nodeId: number;
  readonly nowMs: () => number;
  /** The broker registrations, from metadata at least as recent as the partition's own state. */
  readonly brokers: BrokerIncarnations;
  /**
   * Whether the controller has recently confirmed this broker's heartbeat. Checked before every ack
   * (rule `leader-lease`).
   */
  readonly holdsLease: () => boolean;
  /**
   * Called when acks are withheld for lack of a lease. The owner must call `releaseAcks` once the
   * lease is renewed.
   */
  readonly onAcksWithheld: (partition: Partition) => void;
  /** Called when the partition's ISR may need to expand. */
  readonly onIsrMayExpand: (partition: Partition) => void;
}
