import type { Uuid } from "../../base/ids.ts";
import type { Message } from "../core/messages.ts";
import type { ReplicaKey } from "../core/voters.ts";

/** Any message between replicas of the metadata log: Raft itself, or quorum formation. */
export type RaftMessage = Message | FormationMessage;

/**
 * A message of the protocol that bootstraps a new quorum (rule `quorum-bootstrap`). Members of an
 * existing quorum respond to its requests too. Messages may be lost, delayed, duplicated or
 * reordered.
 */
export type FormationMessage = AskPromise | Promised | AskFormed | Formed;

/**
 * The founder's request to another configured voter to promise that it will join the founder's new
 * cluster.
 */
export interface AskPromise {
  readonly kind: "askPromise";
  readonly clusterId: string;
  /** The configured voter ids in ascending order. The recipient's configuration must match. */
  readonly voterIds: readonly number[];
}

/**
 * The response to AskPromise: the sender has no cluster, and has durably promised to join only that
 * of `founder`.
 */
export interface Promised {
  readonly kind: "promised";
  readonly clusterId: string;
  /** The replica that holds the promise. It may be a previous disk of the requesting node. */
  readonly founder: ReplicaKey;
}

/** A query from a node without a cluster, asking whether one has been formed. */
export interface AskFormed {
  readonly kind: "askFormed";
  readonly clusterId: string;
}

/** Announces that the cluster exists, with its voters as far as the sender knows. */
export interface Formed {
  readonly kind: "formed";
  readonly clusterId: string;
  readonly quorumId: Uuid;
  readonly voters: readonly ReplicaKey[];
}

export interface RaftTransportListener {
  /** Receives a message. `from` holds the node id and directory id from the sender's handshake. */
  onMessage(from: ReplicaKey, message: RaftMessage): void;
  /**
   * Reports that the node seems to be down: it refuses connections, or has not reconnected (rule
   * `fast-failure-detection`).
   */
  onUnreachable(nodeId: number): void;
}

/**
 * Best-effort messaging between replicas. Messages may be lost, delayed, duplicated or reordered,
 * and senders retry when needed. `send` never calls the listener synchronously.
 */
export interface RaftTransport {
  /** Ids of the nodes discovered through controller.quorum.bootstrap.servers. */
  readonly discoveredIds: readonly number[];
  /**
   * Sends a message without blocking or throwing. It is dropped if the node is not connected or its
   * queue is full.
   */
  send(to: number, message: RaftMessage): void;
  /** Replaces the listener. Messages that arrive while there is none are dropped. */
  setListener(listener: RaftTransportListener | null): void;
  /** Stops sending and delivering messages. Idempotent. */
  close(): Promise<void>;
}
