import type { TargetInfo } from "../../../faults/model/fault-target.ts";
import type { ClusterProfile } from "../../control/api/types.ts";
import type { ClusterSecurity } from "../security/cluster-security.ts";
import type { DataDirectory } from "./data-directory.ts";
import type { NodeListeners } from "./node.ts";
import type { PortReservations } from "./ports.ts";

/** The resources that the supervisor's process lends to a backend. */
export interface BackendContext {
  readonly directory: DataDirectory;
  readonly ports: PortReservations;
  /** The address on which applications are accepted. */
  readonly host: string;
  /** Aborts with a CLOSED error when the cluster starts to close. */
  readonly signal: AbortSignal;
  /** Reports slow work before the start, such as a download, in a sentence for the user. */
  readonly onProgress: (sentence: string) => void;
}

/** The part of a cluster that depends on its target. Opening one takes no time from the start timeout. */
export interface Backend {
  /** Its `kind` decides which operations the supervisor accepts (`TARGET_CAPABILITIES`). */
  readonly info: TargetInfo;
  readonly profile: ClusterProfile;
  /** The users and certificates that the supervisor manages, if any. */
  readonly security: ClusterSecurity | null;
  /** The default time limit for the cluster to become healthy, and for each later start of a node. */
  readonly startTimeoutMs: number;
  /** Creates the nodes and starts them, without waiting until they serve. */
  start(listeners: NodeListeners): Promise<void>;
  /** Brings the metadata in the ledger up to date before an audit. */
  refreshLedger?(): Promise<void>;
  /** Frees what the backend holds. `start` has settled, if it was called, and all processes have exited. */
  close?(): Promise<void>;
}
