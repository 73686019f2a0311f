/**
 * The outcome of an operation, in Jepsen's terms. `ok`: it took effect. `fail`: it did not and
 * never will. `info`: indeterminate.
 */
export type Outcome = "ok" | "fail" | "info";

/**
 * The fields of every operation. Times may come from any monotonic clock that all clients share.
 * Two operations are ordered in real time only if one ends strictly before the other begins.
 */
interface Common {
  /**
   * The client, which has one producer and one consumer. The history must list its operations in
   * the order in which they ended, and those with the same start time in the order in which they
   * were started.
   */
  readonly process: string;
  readonly outcome: Outcome;
  readonly startedMs: number;
  readonly endedMs: number;
}

export interface Send {
  readonly kind: "send";
  /** The partition, e.g. `topic-0`. Jepsen calls a partition a key. */
  readonly key: string;
  /** An identifier of the record that is unique within its partition. */
  readonly value: string;
  /** The offset that the broker returned, if any. */
  readonly offset?: number;
  /** The Kafka record key. Needed only for compacted topics. */
  readonly recordKey?: string;
  /** A digest of the whole record (key, value, headers, timestamp), to compare with what polls return. */
  readonly digest?: string;
}

export interface PolledRecord {
  readonly offset: number;
  readonly value: string;
  /** Computed in the same way as `Send.digest`. Compared only if both are present. */
  readonly digest?: string;
}

export interface Poll {
  readonly kind: "poll";
  readonly key: string;
  /** The records that the poll returned, in order. */
  readonly records: readonly PolledRecord[];
}

interface WithSends {
  /**
   * Whether the producer is idempotent, so that its records must not be duplicated or reordered.
   * Defaults to true.
   */
  readonly idempotent?: boolean;
  /** The producer id and epoch that InitProducerId returned to this process. */
  readonly producer?: { readonly producerId: number; readonly producerEpoch: number };
}

interface WithPolls {
  /** The consumer's isolation level. Defaults to read_committed. */
  readonly isolation?: "read_committed" | "read_uncommitted";
  /** The keys that were assigned to the consumer or revoked from it while the operation ran. */
  readonly rebalancedKeys?: readonly string[];
}

/**
 * A non-transactional send of one or more records, which share an outcome but are not atomic.
 * Record an ack as `info` if it guarantees nothing under the run's faults, e.g. acks=0 or acks=1
 * with leader failover.
 */
export interface SendOperation extends Common, WithSends {
  readonly kind: "send";
  readonly steps: readonly Send[];
}

export interface PollOperation extends Common, WithPolls {
  readonly kind: "poll";
  readonly steps: readonly Poll[];
}

/**
 * A producer transaction: either all of its sends take effect or none does. The outcome `fail`
 * means that it aborted.
 */
export interface TransactionOperation extends Common, WithSends, WithPolls {
  readonly kind: "txn";
  readonly steps: readonly (Send | Poll)[];
}

/** An operation that produces or consumes records. */
export type DataOperation = SendOperation | PollOperation | TransactionOperation;

export interface AssignOperation extends Common {
  /** With `subscribe`, the consumer group decides which of the keys the consumer gets, and when. */
  readonly kind: "assign" | "subscribe";
  /** All keys of the consumer from now on. A key that it already had keeps its position. */
  readonly keys: readonly string[];
  /** Whether the consumer also seeks, so that no key keeps its position. */
  readonly seeks?: boolean;
}

/** A client crash. The client loses all its state, and the process continues with a new client. */
export interface CrashOperation extends Common {
  readonly kind: "crash";
}

export type Operation = DataOperation | AssignOperation | CrashOperation;

export function isDataOperation(operation: Operation): operation is DataOperation {
  const { kind } = operation;
  return kind === "send" || kind === "poll" || kind === "txn";
}

/** The retention and compaction state of a partition, which the history itself does not show. */
export interface KeyRetention {
  /** Records below this offset may have been deleted by retention or DeleteRecords. */
  readonly logStartOffset?: number;
  /**
   * Whether the partition is compacted: a record may be removed once a later one has the same
   * record key.
   */
  readonly isCompacted?: boolean;
}
