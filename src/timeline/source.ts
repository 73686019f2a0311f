import type { TopicDurability } from "../intercept/ledger/metadata-changes.ts";
import type { LedgerEvent } from "../intercept/ledger/events.ts";
import type { RunEvent } from "./run-events.ts";

export type { TopicDurability };

/** The brokers that a target consists of. */
export interface TargetInfo {
  readonly kind: "holdfast" | "kafka";
  /** For sentences: "Holdfast" or "Apache Kafka 4.3.1". */
  readonly name: string;
}

/**
 * Everything that an audit analyzes: the ledgers of all nodes up to `endMs`, and a copy of the logs
 * that was taken afterwards. It does not change, so `events` and `batches` may be called repeatedly.
 * They read files synchronously, because the audit has a process of its own.
 *
 * Traffic may continue during an audit. Even so:
 * - A record that was acknowledged or delivered in `events` lies below the `endOffset` of its final
 *   log, unless it is lost.
 * - A record in a final log has a `produce` event, unless it is older than this cluster (a reused data
 *   directory) or the source is incomplete. For that, `produce` events continue after `endMs`, with
 *   the outcome `pending`. No other event does.
 *
 * Behind a proxy, the topics and logs are those that clients have used, and `partitionStates` are samples: their
 * times are late, leader epochs may be missing, and `isUnclean` is always false.
 */
export interface AuditSource {
  /** On Apache Kafka, a proxy has recorded the events, and has only sampled the cluster's metadata. */
  readonly target: TargetInfo;
  /** When the cluster started and when the audit began, on the clock of the events. */
  readonly startMs: number;
  readonly endMs: number;
  readonly profile: "durable" | "kafka";
  readonly nodeIds: readonly number[];
  /** The number of nodes that have run as brokers. */
  readonly brokerCount: number;
  /** The min ISR and fsync configs with which the user has always started every node, such as `min.insync.replicas=2`. */
  readonly userConfigs?: readonly string[] | undefined;
  /** Every topic that has existed, oldest first, except the brokers' internal topics. */
  readonly topics: readonly RecordedTopic[];
  /** The states of the partitions of `topics`, oldest first, starting with each one's first. */
  readonly partitionStates: readonly PartitionState[];
  readonly offsetsTopic: OffsetsTopic;
  /** Oldest first. */
  readonly faults: readonly RecordedFault[];
  /** The traffics of a test that have been compared with their sinks, oldest first. */
  readonly traffics: readonly RecordedTraffic[];
  /**
   * The logs of the topics that still exist. A partition that is missing here belongs to a deleted
   * topic, or could not be read, which `incomplete` then reports. Its records are not lost.
   */
  readonly finalLogs: readonly FinalLog[];
  /** Whether the timeline ends before its audit, as after a kill of the run. It then has no final logs. */
  readonly isCutShort?: boolean | undefined;
  /** Whether `topics` has only those that clients have used, or that the audit is about. */
  readonly hasOnlySomeTopics?: boolean | undefined;
  /** Whether `finalLogs` lacks a log that could not be read. */
  readonly hasMissingLogs?: boolean | undefined;
  /** Why events or logs are missing, as sentences for the user. Read it after a pass over `events`. */
  readonly incomplete: readonly string[];
  /**
   * Whether events are missing, so that the absence of a retry or a fetch proves nothing. Read it after
   * a pass over `events`.
   */
  readonly hasMissingEvents: boolean;
  /** The events of all nodes, ordered by time. */
  events(): Iterable<LedgerEvent>;
  /** The events that a run has recorded, ordered by time. Empty for an audit outside a run. */
  runEvents(): Iterable<RunEvent>;
}

/** One incarnation of a topic. */
export interface RecordedTopic {
  readonly topicId: string;
  readonly name: string;
  readonly createdMs: number;
  readonly deletedMs: number | null;
  /** The configs that the topic has had, oldest first. Empty if the proxy could not read them. */
  readonly configs: readonly (TopicDurability & { readonly timeMs: number })[];
}

/** The history of `__consumer_offsets`. Its lists are oldest first, and empty if it does not exist. */
export interface OffsetsTopic {
  readonly configs: RecordedTopic["configs"];
  readonly partitionStates: readonly PartitionState[];
}

/** The replicas, leader and ISR of a partition from `timeMs` on, when the first node learned of them. */
export interface PartitionState {
  readonly timeMs: number;
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly replicas: readonly number[];
  /** Null while the partition is offline. */
  readonly leader: number | null;
  readonly leaderEpoch: number;
  readonly isr: readonly number[];
  /** Whether this change elected a leader from outside the ISR and the eligible leader replicas. */
  readonly isUnclean: boolean;
}

/** An injected fault, and the time for which it was in force. */
export interface RecordedFault {
  /** The id of a request fault or disk fault. Null for any other. */
  readonly id: number | null;
  /**
   * A `FaultKind`. A request fault or disk fault is listed only if it had a hit, and starts with the first. A request
   * fault that ends a node also adds a `kill` or `power-off`.
   */
  readonly kind: string;
  /** For example "Node 2 lost power". */
  readonly description: string;
  /** The named scenario that injected it, if any. */
  readonly scenario: string | null;
  readonly nodeIds: readonly number[];
  readonly startMs: number;
  /** Null if it was still in force at the audit. */
  readonly endMs: number | null;
  /** The configs that a `configure-topic` fault has set. Null removes a config. */
  readonly change?: {
    readonly topic: string;
    readonly config: Readonly<Record<string, string | null>>;
  };
}

/** A test's stream of sends with unique ids, which has stopped and counted them at `timeMs`. */
export interface RecordedTraffic {
  readonly timeMs: number;
  readonly topic: string;
  /** The topic in which it has counted, or null if its sink is a function. */
  readonly sinkTopic: string | null;
  /** When it began. A traffic that counts again replaces its earlier record. */
  readonly startMs?: number;
  /** Its topic, its sink, and each other topic that was sent one of its ids. */
  readonly topics?: readonly string[];
  /** The number of records that each id must have in its sink, or 1 if that varies. */
  readonly rowCount?: number;
  readonly lacks?: readonly RecordedLack[];
}

/** The ids that a traffic's groups had committed past, and that its sink has lacked in a reading that began at `timeMs`. */
export interface RecordedLack {
  readonly timeMs: number;
  readonly ids: readonly string[];
  /** Set if a consumer's connection had just closed, and the ids have arrived since: its partitions, such as "orders-0". */
  readonly killedOn?: readonly string[] | undefined;
}

/** The committed records of a partition, as its leader served them. */
export interface FinalLog {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  /**
   * Retention or DeleteRecords has removed the records below this offset. In a topic that has ever
   * been compacted, any offset from here to `endOffset` may be absent too.
   */
  readonly logStartOffset: number;
  /** The high watermark. */
  readonly endOffset: number;
  /** The transactions without a marker below `endOffset`, oldest first. */
  readonly openTransactions: readonly OpenTransaction[];
  /** The batches in offset order. The first may begin below `logStartOffset`. */
  batches(): Iterable<FinalBatch>;
}

/** A transaction that holds back the last stable offset of a partition. */
export interface OpenTransaction {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly firstOffset: number;
}

/** A batch of a final log. */
export interface FinalBatch {
  /** One valid record batch, possibly compressed or a marker. Copy whatever is kept. */
  readonly batch: Buffer;
  /** The state of the batch's transaction. Null for a marker and for a non-transactional batch. */
  readonly transaction: "committed" | "aborted" | "open" | null;
}
