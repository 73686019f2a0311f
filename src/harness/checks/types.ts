import type { FaultKind } from "../faults/faults.ts";
import type { TargetInfo } from "../faults/target.ts";
import type { FaultCoverage } from "./coverage.ts";

// The result of an audit. It is plain JSON: `cluster.audit()` returns it, and report.json contains it.

/**
 * The kinds of finding, in the order in which a report lists them. Each has the words of its title: what it
 * counts and what happened to those records, as in "12 acknowledged records lost".
 */
export const FINDING_TITLES = {
  missing: { noun: "accepted record", fate: "missing" },
  stalled: { noun: "record", fate: "pending in a stalled application" },
  lost: { noun: "acknowledged record", fate: "lost" },
  "read-then-lost": { noun: "record", fate: "lost after delivery to a consumer" },
  skipped: { noun: "record", fate: "skipped by a consumer group" },
  abandoned: { noun: "record", fate: "abandoned by a producer" },
  duplicated: { noun: "record", fate: "duplicated" },
  reordered: { noun: "record", fate: "stored out of order" },
  "aborted-read": { noun: "aborted record", fate: "delivered to a consumer" },
  "hanging-transaction": { noun: "record", fate: "in a hanging transaction" },
};

/** The kind of a finding, such as a lost record. docs/testing/findings.md defines each kind. */
export type FindingKind = keyof typeof FINDING_TITLES;

// The keys of an object literal are the ones that its type lists.
export const FINDING_KINDS = Object.keys(FINDING_TITLES) as readonly FindingKind[];

/**
 * What an application promises. Every record arrives `at-least-once`; `exactly-once` makes duplicates and
 * reads of aborted records fail the audit, and `ordered` makes reordering within a partition fail it.
 */
export type Guarantee = (typeof GUARANTEES)[number];
export const GUARANTEES = ["at-least-once", "exactly-once", "ordered"] as const;

/** A reason why neither a pass nor harm is shown. */
export interface Doubt {
  /** A sentence. */
  readonly reason: string;
  /** The option or change that settles it, as a sentence. */
  readonly remedy: string;
}

/** The options of an audit. */
export interface AuditOptions {
  /** The kinds of finding that are errors although they are warnings by default. */
  readonly failOn?: readonly FindingKind[] | undefined;
  /** Default: `["at-least-once"]`. */
  readonly guarantee?: readonly Guarantee[] | undefined;
}

/**
 * The result of an audit. `failed`: there is evidence of harm. `passed`: every check that was asked for
 * could be made, and held. `inconclusive`: neither is shown.
 */
export type Verdict = (typeof VERDICTS)[number];
export const VERDICTS = ["passed", "failed", "inconclusive"] as const;

/** The verdict on an application, from what the brokers saw and what their logs hold in the end. */
export interface AuditReport {
  /** `failed` if a finding is an error, or else `inconclusive` if there is a doubt. */
  readonly verdict: Verdict;
  /** Whether the verdict is `passed`. */
  readonly ok: boolean;
  /** `end-to-end` if accepted ids were compared with a sink. `brokers` covers only what reached a broker. */
  readonly scope: "end-to-end" | "brokers";
  /** The reasons why the audit cannot pass even without an error, such as an unreadable ledger. */
  readonly doubts: readonly Doubt[];
  /** The faults that have hit, and those that have not. Only the audit of a run has it. */
  readonly coverage?: FaultCoverage | undefined;
  /** Errors first. */
  readonly findings: readonly Finding[];
  readonly risks: readonly Risk[];
  /** Reasons to trust the verdict less, such as that no fault met any traffic. */
  readonly caveats: readonly string[];
  /** The problems that this audit cannot detect, as sentences. */
  readonly blindSpots: readonly string[];
  /** The brokers on which the application ran. */
  readonly target: TargetInfo;
  /** The broker profile of the cluster. It has a meaning only if the target is Holdfast. */
  readonly profile: "durable" | "kafka";
  readonly totals: AuditTotals;
  readonly timeline: Timeline;
}

/** Counts of the application's traffic. All but `clientIds` are numbers of records. */
export interface AuditTotals {
  /** The client ids that produced, fetched or committed. */
  readonly clientIds: readonly string[];
  /** Received by a broker, including retries. */
  readonly sent: number;
  /** Acknowledged, or received under acks=0. */
  readonly acknowledged: number;
  /** In the logs at the time of the audit. */
  readonly stored: number;
  /** Delivered to consumers, including redeliveries. */
  readonly delivered: number;
  /** The ids that the application has accepted, if the scope is `end-to-end`. */
  readonly accepted?: number | undefined;
  /** The accepted ids that are in a sink. */
  readonly arrived?: number | undefined;
}

/** Records of one partition and one client that met the same fate for the same reason. */
export interface Finding {
  readonly kind: FindingKind;
  readonly severity: "error" | "warning";
  /** One sentence that says what happened. */
  readonly message: string;
  /** Null, like `partition`, for a stall and for records that were in no partition or went to another kind of sink. */
  readonly topic: string | null;
  readonly partition: number | null;
  /** The number of records. It can be 0 only for `stalled`. */
  readonly count: number;
  /** Their offsets, in ascending order. Empty for records that never had one. */
  readonly offsets: readonly OffsetRange[];
  /** The producer or consumer, or null if it is not certain. */
  readonly clientId: string | null;
  /** The consumer group, if the finding is about one. */
  readonly group: string | null;
  /** The keys of the first few records, as UTF-8 text. A client chose them: escape them for display. */
  readonly sampleKeys: readonly string[];
  /** When the first and the last record were sent, fetched or committed, in ms since the epoch. */
  readonly startMs: number;
  readonly endMs: number;
  /** The injected fault that caused it, or null if none did. */
  readonly fault: FaultEvent | null;
  /** Why that fault had this effect, in terms of the configuration. */
  readonly cause: string;
  readonly fix: Advice;
  /** The history of one of the records. */
  readonly trace: Trace;
  /** The first few accepted ids, for a finding that was made end to end. */
  readonly sampleIds?: readonly string[] | undefined;
  /** For `missing`, the furthest point that the records reached. */
  readonly lastSeen?: LastSeen | undefined;
  /** For `missing`, the kind of another finding that counts these records too, such as `lost`. */
  readonly sameRecordsAs?: FindingKind | undefined;
}

/** The points on a record's way through a topic, in their order. */
export type LastSeen = (typeof LAST_SEEN)[number];
export const LAST_SEEN = [
  "never-sent",
  "rejected",
  "acknowledged",
  "stored",
  "fetched",
  "committed",
] as const;

/** The history of one record. Its length is bounded, and it has no record values. */
export interface Trace {
  /** Names the record, such as "id 4711" or "the record at offset 7 of orders-0". */
  readonly record: string;
  /** Oldest first. */
  readonly steps: readonly TraceStep[];
  /** The final state of the record, as sentences. */
  readonly outcome: string;
}

/** An event in a trace. */
export interface TraceStep {
  readonly kind: (typeof TRACE_STEP_KINDS)[number];
  /** In ms since the epoch. */
  readonly timeMs: number;
  /** A sentence, or for `output` a line that the application has written. Escape it for display. */
  readonly text: string;
}
export const TRACE_STEP_KINDS = [
  "accepted",
  "attempt",
  "response",
  "fault",
  "election",
  "fetch",
  "commit",
  "stall",
  "output",
] as const;

/** The offsets from `first` to `last`, both included. */
export interface OffsetRange {
  readonly first: number;
  readonly last: number;
}

/** A change that prevents a finding or removes a risk. */
export interface Advice {
  /** The change as an imperative sentence. */
  readonly text: string;
  /**
   * The configs to set, by their names in the client's library, or by Kafka's if that is not known. Empty if
   * only the application's code can change.
   */
  readonly configs: readonly {
    readonly scope: "producer" | "consumer" | "topic";
    readonly name: string;
    readonly value: string;
  }[];
}

/** A configuration or behaviour that could lose or duplicate records. It never fails an audit. */
export interface Risk {
  readonly kind:
    | "acks-below-all"
    | "no-idempotence"
    | "single-replica"
    | "min-isr-1"
    | "no-fsync"
    | "unclean-election"
    | "redelivery";
  readonly message: string;
  readonly topics: readonly string[];
  readonly clientIds: readonly string[];
  readonly fix: Advice;
}

/** The history of the cluster. All times are in ms since the epoch. */
export interface Timeline {
  readonly startMs: number;
  readonly endMs: number;
  readonly nodeIds: readonly number[];
  readonly faults: readonly FaultEvent[];
  /** The changes of leader and ISR of the partitions that the application used, oldest first. */
  readonly partitionChanges: readonly PartitionChange[];
  /** The width of one element of `acknowledged`. It grows so that there are at most 1,000 elements. */
  readonly bucketMs: number;
  /** The number of records acknowledged in each interval from `startMs` on. */
  readonly acknowledged: readonly number[];
}

/** An injected fault, and the time for which it was in force. */
export interface FaultEvent {
  /** The operation or request fault action, such as "power-off", "isolate" or "drop-response". */
  readonly kind: FaultKind;
  /** For example "Node 2 lost power". */
  readonly description: string;
  /** The named scenario that injected it, if any. */
  readonly scenario: string | null;
  readonly nodeIds: readonly number[];
  readonly startMs: number;
  /** Null if it was still in force at the audit. */
  readonly endMs: number | null;
}

/** The leader and ISR of a partition from `timeMs` on. */
export interface PartitionChange {
  readonly timeMs: number;
  readonly topic: string;
  readonly partition: number;
  /** Null while the partition is offline. */
  readonly leader: number | null;
  readonly leaderEpoch: number;
  readonly isr: readonly number[];
  /** Whether the leader was elected from outside the ISR and the eligible leader replicas. */
  readonly isUnclean: boolean;
}

/** The directory in which an audit saves its evidence. */
export interface EvidenceDestination {
  /** An existing directory without other evidence. */
  readonly directory: string;
  /** Ties the files to their run, so that those of two runs cannot be mixed. */
  readonly runId: string;
  /** The max total size of the files. */
  readonly maxBytes: number;
}
