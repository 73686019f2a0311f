// The interfaces through which the transaction coordinator, the partition leaders and the group
// coordinator cooperate in a transaction. Each of them may be on a different broker.
import type { Uuid } from "../../base/ids.ts";
import type { Encodable } from "../../protocol/codec/schema.ts";
import type {
  AddPartitionsToTxnRequest,
  addPartitionsToTxnResponse,
} from "../../protocol/messages/24-add-partitions-to-txn.ts";
import type {
  WriteTxnMarkersRequest,
  writeTxnMarkersResponse,
} from "../../protocol/messages/27-write-txn-markers.ts";

/** The requests that one broker sends to another during a transaction. */
export interface TransactionPeer {
  /**
   * From a partition leader to the transaction coordinator: verifies that a partition is part of a
   * transaction, or adds it (KIP-890). Uses the fields of version 5, which has only topic names.
   * `topicIds` are the ids of those topics on the partition leader.
   */
  addPartitionsToTxn(
    request: AddPartitionsToTxnRequest,
    topicIds: readonly Uuid[],
  ): Promise<Encodable<typeof addPartitionsToTxnResponse>>;
  /**
   * From the transaction coordinator to a partition leader: appends commit or abort markers. A
   * partition reports success once its marker is acknowledged as with acks=all.
   */
  writeTxnMarkers(
    request: WriteTxnMarkersRequest,
  ): Promise<Encodable<typeof writeTxnMarkersResponse>>;
}

/**
 * Returns the broker with the given node id, which may be the caller itself. A request to it always
 * settles. It rejects with NETWORK_EXCEPTION or REQUEST_TIMED_OUT if there is no response, and may
 * then have been executed.
 */
export type TransactionPeers = (nodeId: number) => TransactionPeer;

/** A producer's write to one partition inside a transaction. */
export interface TransactionalWrite {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly topic: string;
  readonly partitionIndex: number;
  /**
   * Whether the write adds the partition to the transaction (`transaction.version=2`). Otherwise
   * the producer must have added it with AddPartitionsToTxn or AddOffsetsToTxn.
   */
  readonly addsPartition: boolean;
}

/**
 * Throws KafkaError if the verified transaction has ended in the partition since the verification
 * began (Kafka's VerificationGuard). Call it in the same tick as the append.
 */
export type VerificationGuard = () => void;

/**
 * Confirms with the transaction coordinator that a write belongs to an ongoing transaction, so that
 * a late write cannot open a transaction that no marker will end (KIP-890). Rejects with
 * KafkaError. The caller translates the errors that its API version lacks: TRANSACTION_ABORTABLE,
 * CONCURRENT_TRANSACTIONS, NETWORK_EXCEPTION and those of an unavailable coordinator.
 */
export type VerifyWrite = (write: TransactionalWrite) => Promise<VerificationGuard>;

/** The outcome of a transaction, as the coordinator sends it to each of its partitions. */
export interface TransactionMarker {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly coordinatorEpoch: number;
  readonly isCommit: boolean;
  /** The transaction's `transaction.version`, or 0 if the sender did not state it. */
  readonly transactionVersion: number;
}

/**
 * Appends a marker to a partition of __consumer_offsets through the group coordinator, which
 * applies or discards the producer's pending offsets. Resolves when the marker is committed, and
 * rejects with KafkaError.
 */
export type CompleteOffsetTransaction = (
  partitionIndex: number,
  marker: TransactionMarker,
) => Promise<void>;
