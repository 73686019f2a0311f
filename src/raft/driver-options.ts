import type { DiskError } from "../base/disk.ts";
import type { Uuid } from "../base/ids.ts";
import type { Random } from "../base/random.ts";
import type { RaftTiming } from "./core/state.ts";
import type { Voter } from "./core/voters.ts";
import type { MetadataLogPorts } from "./log/metadata-log.ts";
import type { SnapshotConfig } from "./log/snapshot-manager.ts";
import type { RaftTransport } from "./transport/transport.ts";

export interface RaftDriverPorts extends MetadataLogPorts {
  readonly random: Random;
}

export interface RaftDriverOptions {
  /** The first of the node's log directories, which holds `__cluster_metadata-0`. */
  readonly logDirectory: string;
  readonly nodeId: number;
  readonly directoryId: Uuid;
  /**
   * Called first when a disk operation on the metadata log fails, before any other listener (rule
   * `fsync-failure-is-final`).
   */
  readonly onDiskFailure?: (error: DiskError) => void;
  /** The connection to the rest of the quorum. Omitted in a single-node cluster. */
  readonly peers?: RaftPeers;
  /** The thresholds for taking snapshots. Defaults to Kafka's. */
  readonly snapshots?: SnapshotConfig;
}

/** The configuration that the driver needs when the cluster has other nodes. */
export interface RaftPeers {
  /** The transport to the other replicas. The driver takes ownership and closes it. */
  readonly transport: RaftTransport;
  readonly clusterId: string;
  /** The initial voter set, used until the log has a Voters record. This node need not be in it. */
  readonly voters: readonly Voter[];
  /** Whether this node bootstrapped the cluster (rule `quorum-bootstrap`). Defaults to false. */
  readonly isFounder?: boolean;
  readonly timing: RaftTiming;
  /**
   * Max bytes per fetch response (controller.quorum.fetch.max.bytes). The first batch is sent even
   * if it is larger.
   */
  readonly fetchMaxBytes: number;
}
