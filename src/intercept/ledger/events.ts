import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { ACKNOWLEDGE_TYPES } from "../../protocol/messages/79-share-acknowledge.ts";
import type { ShareRules } from "../call.ts";

// What the brokers saw of the application. The test kit's own requests are not recorded.

/** An entry of the ledger, which is a node's record of the clients' requests and their responses. */
export type LedgerEvent =
  | ApiVersionsEvent
  | ProduceEvent
  | ProduceResultEvent
  | FetchEvent
  | ListOffsetsEvent
  | OffsetCommitEvent
  | OffsetFetchEvent
  | SubscriptionEvent
  | AssignmentEvent
  | AcknowledgeEvent
  | ShareConsumerEvent
  | InitProducerIdEvent
  | EndTransactionEvent
  | DeleteRecordsEvent
  | UnsafeTopicsEvent;

/** When and where an event happened, and which client caused it. */
export interface EventOrigin {
  /**
   * In ms since the epoch, with a fraction. All processes of a cluster share one monotonic clock that
   * `skewClock` does not affect, so a cause has an earlier time than its effect on any node.
   */
  readonly timeMs: number;
  readonly nodeId: number;
  /** Unique across nodes and restarts. */
  readonly connectionId: string;
  /** Empty if the client sent none. Different clients may share an id. */
  readonly clientId: string;
}

/** A partition of one incarnation of a topic. A topic that is created again has a new id. */
export interface PartitionRef {
  /** Empty if the request named the topic by an id that the node did not know. */
  readonly topic: string;
  /** Null if the request named the topic by a name that the node did not know. */
  readonly topicId: string | null;
  readonly partition: number;
}

/** An ApiVersions request, with which a client opens a connection. */
export interface ApiVersionsEvent extends EventOrigin {
  readonly kind: "api-versions";
  readonly apiVersion: number;
  /** The client library (KIP-511). Both are empty before version 3. */
  readonly softwareName: string;
  readonly softwareVersion: string;
}

/** The arrival of a Produce request. Exactly one `produce-result` with its `requestId` follows. */
export interface ProduceEvent extends EventOrigin {
  readonly kind: "produce";
  /** Unique across nodes and restarts. On one connection, it grows in the order of arrival. */
  readonly requestId: number;
  /** -1 for acks=all. */
  readonly acks: number;
  readonly transactionalId: string | null;
  readonly partitions: readonly ProducedPartition[];
}

/** The data of a Produce request for one partition. */
export interface ProducedPartition extends PartitionRef {
  /**
   * The bytes as the client sent them: normally one record batch, whose header has the producer id,
   * epoch and sequence. They are not validated, and may be malformed unless they were acknowledged.
   * They share memory with other events, so copy whatever is kept.
   */
  readonly batch: Buffer;
}

/** The end of a Produce request. */
export interface ProduceResultEvent extends EventOrigin {
  readonly kind: "produce-result";
  readonly requestId: number;
  /**
   * - `responded`: the node passed the response to the socket. The client may not have received it.
   * - `accepted`: the node appended all batches of an acks=0 request.
   * - `no-response`: a fault swallowed the request or its response, the connection closed, the node
   *   exited, or an acks=0 request failed. The batches may or may not have been appended.
   * - `pending`: the request was in flight, or had not arrived yet, at `AuditSource.endMs`. The
   *   batches may or may not be in the final logs, and nothing follows from their absence.
   */
  readonly outcome: "responded" | "accepted" | "no-response" | "pending";
  /** The `id` of the request fault that hit this request, if any. */
  readonly faultId: number | null;
  /** For `responded` and `accepted`, one element for each of the request's, in order. Otherwise empty. */
  readonly partitions: readonly PartitionResult[];
}

/** The result of one batch of a Produce request. */
export interface PartitionResult extends PartitionRef {
  /** Null for success. A batch may have been appended despite an error, such as REQUEST_TIMED_OUT. */
  readonly error: ErrorName | null;
  /** The offset of the first record, which for a duplicate sequence is the original's. -1 after an error. */
  readonly baseOffset: number;
  /** -1 if the response does not have it. */
  readonly logStartOffset: number;
}

/**
 * A Fetch response with records that the node passed to the socket, or the records that a ShareFetch has acquired, which uses
 * up a delivery even if the response is lost. Empty responses are not recorded.
 */
export interface FetchEvent extends EventOrigin {
  readonly kind: "fetch";
  readonly isReadCommitted: boolean;
  /** Only the partitions for which the response had a complete batch. */
  readonly partitions: readonly FetchedPartition[];
  /** Set for a ShareFetch. The locks began between `arrivalMs` and the event. */
  readonly share?: ShareRules & ShareMember & { readonly arrivalMs: number };
}

/** A member of a share group (KIP-932). */
export interface ShareMember {
  readonly group: string;
  readonly memberId: string;
}

/** The data of a Fetch response for one partition, or one range of offsets that a ShareFetch has acquired. */
export interface FetchedPartition extends PartitionRef {
  /** The consumer's position. It discards the records of the first batch that lie below. */
  readonly fetchOffset: number;
  readonly logStartOffset: number;
  /** In offset order. They include aborted batches, which a read_committed consumer discards. */
  readonly batches: readonly DeliveredBatch[];
  /** Whether the start of another batch followed them, up to a size limit. */
  readonly hasPartialBatch?: true | undefined;
  /** Set for a ShareFetch: the number of this delivery, from 1. */
  readonly deliveryCount?: number;
}

/**
 * The header of a delivered batch. An offset and a leader epoch identify a record: if the final log
 * has another epoch at that offset, it has another record. Compaction keeps the epoch and the offset
 * range, but changes the CRC and the record count.
 */
export interface DeliveredBatch {
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly recordCount: number;
  readonly leaderEpoch: number;
  readonly crc: number;
  /** -1 without idempotence. */
  readonly producerId: number;
  readonly isTransactional: boolean;
  /** Whether it is a transaction marker, which no application sees. */
  readonly isControl: boolean;
}

/** The offsets that a client looked up, as a consumer does for `auto.offset.reset` or a seek. */
export interface ListOffsetsEvent extends EventOrigin {
  readonly kind: "list-offsets";
  /** Only the lookups that found an offset. */
  readonly partitions: readonly (PartitionRef & {
    readonly target: "earliest" | "latest" | "timestamp";
    readonly offset: number;
  })[];
}

/**
 * An OffsetCommit, TxnOffsetCommit or AlterShareGroupOffsets request. It is recorded with the coordinator's result, before a fault
 * can withhold or change the response: a commit moves the group whether or not the client learns of it.
 */
export interface OffsetCommitEvent extends EventOrigin {
  readonly kind: "offset-commit";
  readonly group: string;
  /** Empty for an admin client, for a consumer that assigns partitions itself, and before KIP-447. */
  readonly memberId: string;
  /** The generation, or the member epoch (KIP-848). -1 if `memberId` is empty. */
  readonly generationId: number;
  /** If not null, the offsets take effect only when this producer's transaction commits. */
  readonly transaction: TransactionalProducer | null;
  readonly partitions: readonly (PartitionRef & {
    /** The offset of the next record to consume. */
    readonly offset: number;
    /** Whether the coordinator accepted it. After an error, the commit may have taken effect even so. */
    readonly isAcknowledged: boolean;
  })[];
}

/** The committed offsets in an OffsetFetch response. They reveal the commits that the ledger lacks. */
export interface OffsetFetchEvent extends EventOrigin {
  readonly kind: "offset-fetch";
  /** Only the partitions that have a committed offset. */
  readonly partitions: readonly (PartitionRef & {
    readonly group: string;
    readonly offset: number;
  })[];
}

/** A consumer has joined a group of the classic protocol, whose leader may assign it any partition. */
export interface SubscriptionEvent extends EventOrigin {
  readonly kind: "subscription";
  readonly memberId: string;
  readonly topics: readonly string[];
}

/**
 * The assignment in a SyncGroup, ConsumerGroupHeartbeat or ShareGroupHeartbeat response. It replaces the
 * member's earlier assignment.
 */
export interface AssignmentEvent extends EventOrigin {
  readonly kind: "assignment";
  readonly group: string;
  readonly memberId: string;
  /** The generation, or the member epoch (KIP-848). */
  readonly generationId: number;
  readonly partitions: readonly PartitionRef[];
  /** Set for a share group. */
  readonly share?: ShareRules | undefined;
}

/**
 * The arrival of acknowledgements, in a ShareAcknowledge or ShareFetch request. They show what the consumer has decided.
 * Their result is not recorded: a later delivery shows that one has not taken effect.
 */
export interface AcknowledgeEvent extends EventOrigin, ShareMember {
  readonly kind: "acknowledge";
  /** One element for each run of offsets with the same type. */
  readonly partitions: readonly (PartitionRef & {
    readonly first: number;
    readonly last: number;
    readonly type: (typeof ACKNOWLEDGE_TYPES)[number];
  })[];
}

/** A share consumer whose deliveries the ledger lacks, because its host could not read the group's configs, or did not record any. */
export interface ShareConsumerEvent extends EventOrigin {
  readonly kind: "share-consumer";
  readonly group: string;
  readonly topics: readonly string[];
}

/** One epoch of a transactional producer. */
export interface TransactionalProducer {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** A successful InitProducerId with a transactional id. It aborts that id's ongoing transaction. */
export interface InitProducerIdEvent extends EventOrigin, TransactionalProducer {
  readonly kind: "init-producer-id";
  readonly transactionTimeoutMs: number;
}

/** An EndTxn request. A transaction that the coordinator aborts for its timeout has no such event. */
export interface EndTransactionEvent extends EventOrigin, TransactionalProducer {
  readonly kind: "end-transaction";
  readonly isCommit: boolean;
  /** False after an error or without a response. The request may have taken effect even so. */
  readonly isAcknowledged: boolean;
  /** When the coordinator accepted it, if it did, even if a fault then withheld the response. */
  readonly effectMs?: number | undefined;
}

/**
 * A DeleteRecords request that the ACLs allowed, whether or not it succeeded. If the log start offset
 * moves back after an unclean election, this event still shows that the application gave these
 * records up.
 */
export interface DeleteRecordsEvent extends EventOrigin {
  readonly kind: "delete-records";
  readonly partitions: readonly (PartitionRef & {
    /** The records below this offset are to be deleted. -1 for a failed request up to the high watermark. */
    readonly offset: number;
  })[];
}

/** A request that has created or changed topics so that a failure of brokers can lose their acknowledged records. */
export interface UnsafeTopicsEvent extends EventOrigin {
  readonly kind: "unsafe-topics";
  readonly topics: readonly UnsafeTopic[];
}

/** A topic that a request has given one replica, `min.insync.replicas=1` or unclean elections. */
export interface UnsafeTopic {
  readonly topic: string;
  readonly risk: "single-replica" | "min-isr-1" | "unclean-election";
}
