import type { StartOffset } from "../../timeline/job.ts";
import type { ConnectionSecurity } from "../../../client/socket.ts";
import type { TargetInfo } from "../../faults/target.ts";
import type { Credentials, SecurityInfo } from "../../control/api/security.ts";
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

/** The access to a cluster that Holdfast has not started. */
export interface ExternalAccess {
  /** How applications connect to the proxy. */
  readonly info: SecurityInfo;
  readonly credentials: Credentials;
  /** How the owner's own clients connect to the proxy. It allows only reads. */
  readonly connection: ConnectionSecurity;
  /** Returns the offsets at which the run began. With `relists`, the run begins now. */
  startOffsets(options: { readonly relists: boolean }): Promise<readonly StartOffset[]>;
}

/** The part of a cluster that depends on its target. Opening one takes no time from the start timeout. */
export interface Backend {
  /** Its `kind` decides which operations the supervisor accepts (`TARGET_CAPABILITIES`). */
  readonly info: TargetInfo;
  readonly profile: ClusterProfile;
  /** The users and certificates that the supervisor manages, if any. */
  readonly security: ClusterSecurity | null;
  readonly external?: ExternalAccess;
  /** The default time limit for the cluster to become healthy. */
  readonly startTimeoutMs: number;
  /** Creates the nodes and starts them, without waiting until they serve. More may be added at any later time. */
  start(listeners: NodeListeners): Promise<void>;
  /** Brings the metadata in the ledger up to date before an audit. */
  refreshLedger?(): Promise<void>;
  /** Frees what the backend holds. `start` has settled, if it was called, and all processes have exited. */
  close?(): Promise<void>;
}
