import type { RpcAddress } from "../../base/rpc.ts";
import { DEFAULT_TIMING, type RaftTiming } from "../../raft/core/state.ts";
import type { BrokerConfig } from "./keys.ts";
import type { ListenerConfig } from "./listeners.ts";
import {
  bootstrapOf,
  isBroker,
  isController,
  isSingleNodeCluster,
  peerListenerOf,
  type VoterAddress,
  votersOf,
} from "./quorum.ts";

/** The addresses, roles and quorum timeouts of a node in a multi-node cluster. */
export interface PeerOptions {
  readonly nodeId: number;
  readonly isBroker: boolean;
  readonly isController: boolean;
  /** `holdfast.cluster.id`. If null, the id must already be stored in the log directories. */
  readonly clusterId: string | null;
  /** The listener for all traffic between nodes. */
  readonly listener: ListenerConfig;
  /**
   * The voters from `controller.quorum.voters`, possibly including this node. Empty if the quorum
   * is discovered through the bootstrap servers.
   */
  readonly voters: readonly VoterAddress[];
  readonly bootstrap: readonly RpcAddress[];
  readonly timing: RaftTiming;
  readonly fetchMaxBytes: number;
  readonly autoJoin: boolean;
}

/**
 * Derives the peer options from the config. Returns null for a single-node cluster, which opens no
 * peer listener.
 */
export function peerOptionsOf(config: BrokerConfig): PeerOptions | null {
  const hostName = config.hostName;
  if (isSingleNodeCluster(config, hostName)) return null;
  return {
    nodeId: config["node.id"],
    isBroker: isBroker(config),
    isController: isController(config),
    clusterId: config["holdfast.cluster.id"],
    listener: peerListenerOf(config, hostName),
    voters: votersOf(config),
    bootstrap: bootstrapOf(config),
    timing: {
      ...DEFAULT_TIMING,
      electionTimeoutMs: config["controller.quorum.election.timeout.ms"],
      electionBackoffMaxMs: config["controller.quorum.election.backoff.max.ms"],
      fetchTimeoutMs: config["controller.quorum.fetch.timeout.ms"],
      requestTimeoutMs: config["controller.quorum.request.timeout.ms"],
    },
    fetchMaxBytes: config["controller.quorum.fetch.max.bytes"],
    autoJoin: config["controller.quorum.auto.join.enable"],
  };
}
