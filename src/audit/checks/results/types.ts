import type { FaultKind } from "../../../faults/model/faults.ts";
import type { Library } from "./cause.ts";
import type { TestFault } from "./risk.ts";

/** The kinds of finding, in the order in which a report lists them. docs/testing/findings.md defines each. */
export const FINDING_KINDS = [
  "missing",
  "wrong-output",
  "stalled",
  "blocked",
  "lost",
  "read-then-lost",
  "skipped",
  "abandoned",
  "duplicated",
  "reordered",
  "aborted-read",
  "hanging-transaction",
  "overloaded",
] as const;
export type FindingKind = (typeof FINDING_KINDS)[number];

/** Only an `error` fails a run. `known` is an error that the option `known` lists. */
export type Severity = (typeof SEVERITIES)[number];
export const SEVERITIES = ["error", "known", "warning"] as const;

/**
 * What an application promises. Every record arrives `at-least-once`; `exactly-once` makes duplicates and
 * reads of aborted records fail the audit, and `ordered` makes reordering within a partition fail it.
 * `idempotent` makes duplicates fail it, also those of an input that was sent twice. With `skips-invalid`, an
 * application fails if it stops at an invalid record.
 */
export type Guarantee = (typeof GUARANTEES)[number];
export const GUARANTEES = [
  "at-least-once",
  "exactly-once",
  "ordered",
  "idempotent",
  "skips-invalid",
] as const;

/** The options of an audit. */
export interface AuditOptions {
  /**
   * Audits only these topics, as a test on a shared cluster should. The audit is inconclusive unless it has checked a
   * record of each. Default: all topics.
   */
  readonly topics?: readonly string[] | undefined;
  /** The kinds of finding that are errors although they are warnings by default. */
  readonly failOn?: readonly FindingKind[] | undefined;
  /** Default: `["at-least-once"]`. */
  readonly guarantee?: readonly Guarantee[] | undefined;
  /**
   * The number of records whose write the test has seen fail for good, as with NOT_ENOUGH_REPLICAS. Retries of a record count
   * once. The audit fails if it finds more, and is inconclusive if it finds fewer. The producers must have finished.
   *
   * Under traffic, a failed write may have been stored, or may never have reached a broker, so the test knows only
   * an upper bound. With `{ atMost: n }`, fewer pass too. Default: any such record makes the audit inconclusive.
   */
  readonly failedWrites?: number | { readonly atMost: number } | undefined;
  /**
   * The risks that you accept, which would otherwise make the audit inconclusive. An entry is a risk's code, such as
   * `acks-below-all`, or a code and a topic, such as `acks-below-all:metrics`. No entry excuses a finding.
   */
  readonly allow?: readonly string[] | undefined;
}

/** The result of comparing the ids that `keepSending()` has sent with the contents of its sink. */
export interface TrafficCount {
  readonly topic: string;
  /** Null if the sink is a function. */
  readonly sinkTopic: string | null;
  /** The sends in the order of their results, without those that may still arrive. */
  readonly sends: readonly {
    readonly id: string;
    readonly timeMs: number;
    /** The position of its first record, if consumers write the sink and the topic has one. */
    readonly partition?: number | undefined;
    readonly offset?: number | undefined;
    /** How many of its records or rows the sink has. */
    readonly arrived: "none" | "some" | "all";
    readonly isDuplicated: boolean;
  }[];
}

/** The topics of a traffic: its own, its sink, and each other one that was sent one of its ids. */
export interface TrafficTopics {
  readonly topics: readonly string[];
  /** Whether a further topic was written during the traffic, and has shown no id. */
  readonly hasWritesWithoutId: boolean;
}

/** The positions of some of a traffic's ids in `AuditRequest.trafficIds`. */
export interface JudgedIds {
  /** Those whose rows may report a failure. */
  readonly harmed: readonly number[];
  /** Those that were in progress when a fault restarted the application. */
  readonly atRestart: readonly number[];
  /** Those that were delivered again or met a failed write, so that they do not show the number of rows. */
  readonly disturbed: readonly number[];
}

/** The options of an audit, and what its caller knows besides the timeline. */
export interface AuditRequest extends AuditOptions {
  /** Set for the audit of a traffic: the topics that it covers besides `topics`, and that need no checked record. */
  readonly otherTopics?: readonly string[] | undefined;
  /** Set for the audit of a traffic: when that began. Earlier writes and findings do not count, and neither do failed writes. */
  readonly trafficStartMs?: number | undefined;
  /** Set if a traffic has counted lost or duplicated ids. Each then gets a finding. */
  readonly trafficCount?: TrafficCount | undefined;
  /** Set if consumers write a traffic's sink: its acknowledged ids, which the audit is to judge. */
  readonly trafficIds?: (TrafficTopics & { readonly ids: readonly string[] }) | undefined;
  /** The faults of the test, of which one must have hit. A run has its coverage instead. */
  readonly testFaults?: readonly TestFault[] | undefined;
  /** Set for an audit of a run so far, which only explains a likely finding: the inputs to treat as missing. */
  readonly presumedMissing?: readonly number[] | undefined;
}

/**
 * The result of an audit. `failed`: there is evidence of harm. `passed`: every check that was asked for
 * could be made, and held. `inconclusive`: neither is shown.
 */
export type Verdict = (typeof VERDICTS)[number];
export const VERDICTS = ["passed", "failed", "inconclusive"] as const;

/**
 * What has become of an accepted input that has not arrived. A run with a `missing` or `stalled` input fails, and one
 * with an `undecided` input cannot pass. docs/reference/verdict.md defines each term.
 */
export type AbsenceTerm = (typeof ABSENCE_TERMS)[number];
export const ABSENCE_TERMS = [
  "pending",
  "unchecked",
  "beforeStart",
  "removed",
  "known",
  "missing",
  "stalled",
  "undecided",
] as const;

/** Counts of the application's traffic. All but `clientIds` are numbers of records. */
export interface AuditTotals {
  /** The client ids that produced, fetched or committed. */
  readonly clientIds: readonly string[];
  /** Received by a broker, including retries. */
  readonly sent: number;
  /** Acknowledged, or received under acks=0. */
  readonly acknowledged: number;
  /** In the logs at the time of the audit. Null if a log could not be read. */
  readonly stored: number | null;
  /** Delivered to consumers, including redeliveries. */
  readonly delivered: number;
  /**
   * The ordinary inputs that the application has accepted, if the scope is `end-to-end`. It is the sum of `arrived`,
   * `alternatives` and `absent`.
   */
  readonly accepted?: number | undefined;
  /** The accepted inputs that have arrived in every sink of the option `expect`, without a stall. */
  readonly arrived?: number | undefined;
  /** The accepted inputs that have arrived in each sink of the option `orExpect` instead. */
  readonly alternatives?: readonly { readonly sink: string; readonly count: number }[] | undefined;
  /** The other accepted inputs. An input that has arrived only after a stall counts as `stalled`. */
  readonly absent?: Readonly<Record<AbsenceTerm, number>> | undefined;
  /** The inputs that a step has made invalid, aborted or unusual. Correct applications drop them, so `accepted` leaves them out. */
  readonly apart?: Readonly<Record<"invalid" | "aborted" | "unusual", number>> | undefined;
  /** The number of different outputs that each input must have, in the sinks for which the baseline has decided that. */
  readonly outputsPerInput?:
    | readonly { readonly sink: string; readonly count: number }[]
    | undefined;
  /** The `unchecked` inputs that a group has committed past, if there are any. */
  readonly committedUnchecked?: number | undefined;
  /** The expected sinks in which any record or line with an id has counted, because `idAt` does not describe each output. */
  readonly sinksWithoutPattern?: readonly string[] | undefined;
}

/** A default of Holdfast that has protected the application's records, and that Apache Kafka lacks. */
export interface CodedAssumption {
  /**
   * `min-isr` is `min.insync.replicas=2`, and `fsync` is `flush.messages=1`. `failover` is the leader lease and the
   * immediate fencing of a crashed broker, which save most records that were sent with acks=0 or 1.
   * `concurrent-transactions` is the coordinator's wait for the previous transaction, which spares the client that error.
   * `flush-interval` is the timer that applies `flush.ms` without `log.flush.scheduler.interval.ms`.
   */
  readonly code: (typeof ASSUMPTION_CODES)[number];
  /** The topics to which the application has written under it. */
  readonly topics: readonly string[];
}
export const ASSUMPTION_CODES = [
  "min-isr",
  "fsync",
  "flush-interval",
  "failover",
  "concurrent-transactions",
] as const;

/** A client library, and one way in which the application uses it. */
export interface ClientUse {
  readonly library: Library;
  /** Its major and minor version, if the client has named them. */
  readonly version?: readonly number[] | undefined;
  readonly role: "producer" | "transactional-producer" | "group-member";
}

/** The offsets from `first` to `last`, both included. */
export interface OffsetRange {
  readonly first: number;
  readonly last: number;
}

/** The history of the cluster. All times are in ms since the epoch. */
export interface Timeline {
  /** When the run started the application or, without a run, when the first traffic or fault came. */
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
