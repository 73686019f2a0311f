import type { Message } from "../core/messages.ts";
import type { ReplicaKey } from "../core/voters.ts";
import type { FormationMessage } from "./formation-messages.ts";

/** Any message between replicas of the metadata log: Raft itself, or quorum formation. */
export type RaftMessage = Message | FormationMessage;

export interface RaftTransportListener {
  /** Receives a message. `from` holds the node id and directory id from the sender's handshake. */
  onMessage(from: ReplicaKey, message: RaftMessage): void;
  /**
   * Reports that a connection to the node was refused, so its process is down (rule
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
