import type { Cause, Fix } from "../../checks/results/cause.ts";
import type {
  AuditTotals,
  ClientUse,
  CodedAssumption,
  JudgedIds,
  Timeline,
  Verdict,
} from "../../checks/results/types.ts";
import type { CodedFinding } from "../../checks/findings/findings.ts";
import type { FaultCoverage } from "../../checks/applications/coverage.ts";
import type { DependencyScope } from "../../checks/applications/dependency-use.ts";
import type { CodedDoubt } from "../../checks/findings/doubt.ts";
import type { StackFrame } from "../../checks/processes/stack-frames.ts";
import type { StepFacts } from "../../checks/verdict/steps.ts";
import type { EarlyEnd } from "../../../timeline/run-events.ts";
import type { CodedRisk } from "../../checks/results/risk.ts";
import type { CodedWarning } from "../../checks/results/warning.ts";
import type { TargetInfo } from "../../../faults/model/fault-target.ts";

// The result of an audit. It is plain JSON: `cluster.audit()` returns it, and report.json contains it.
// docs/reference/stability.md lists the fields that are stable.

/** The verdict on an application, from what the brokers saw and what their logs hold in the end. */
export interface AuditReport {
  /** `failed` if a finding is an error, or else `inconclusive` if there is a doubt. */
  readonly verdict: Verdict;
  /** Whether the verdict is `passed`. */
  readonly ok: boolean;
  /**
   * `end-to-end` if accepted ids were compared with a sink, and else `aggregate` if the command of the option `check` has
   * read the output. `brokers` covers only what reached a broker.
   */
  readonly scope: "end-to-end" | "aggregate" | "brokers";
  /** The reasons why the audit cannot pass even without an error, such as an unreadable ledger. */
  readonly doubts: readonly Doubt[];
  /** The risks that the user has not allowed. They are in `doubts` too, unless there is an error or another trial has tested them. */
  readonly risks?: readonly Doubt[] | undefined;
  /** The risks that the option `allow` has matched, each as its code and subject, such as `acks-below-all:metrics`. */
  readonly allowed?: readonly string[] | undefined;
  /** The risks that a kill of a run has tested, in the same form. */
  readonly tested?: readonly string[] | undefined;
  /**
   * Only for the traffic that has asked for the audit.
   * @internal
   */
  readonly trafficIds?: JudgedIds | undefined;
  /** The faults that have hit, and those that have not. Only the audit of a run has it. */
  readonly coverage?: FaultCoverage | undefined;
  /** The steps that the run has played, in order and part by part. An exploration has its points instead. */
  readonly steps?: readonly Step[] | undefined;
  /** Set if the run has stopped early, with the steps that it has not played. */
  readonly earlyEnd?: EarlyEnd | undefined;
  /** The servers besides Kafka that were and were not broken. Absent if the run knows of none. */
  readonly dependencies?: DependencyScope | undefined;
  /** Errors first. */
  readonly findings: readonly Finding[];
  /** Whatever else is worth knowing. Warnings do not change the verdict. */
  readonly warnings: readonly Warning[];
  /** The defaults of Holdfast on which the result rests. Empty with the `kafka` profile and on Apache Kafka. */
  readonly assumptions: readonly Assumption[];
  /** The application's client libraries. */
  readonly clients?: readonly ClientUse[] | undefined;
  /** The brokers on which the application ran. */
  readonly target: TargetInfo;
  /** The broker profile of the cluster. It has a meaning only if the target is Holdfast. */
  readonly profile: "durable" | "kafka";
  readonly totals: AuditTotals;
  /** A report of several trials has only their faults here. The report of each trial has the rest. */
  readonly timeline: Timeline;
}

/** A step of a run, with its time and its result. */
export interface Step extends StepFacts {
  /** Says in a few words what it does, such as "Killed before its commit". */
  readonly title: string;
  /** The reason for its result, such as "5 accepted records missing". Empty if it has passed. */
  readonly note: string;
}

/** Records of one partition and one client that suffered the same harm for the same reason. */
export interface Finding extends Omit<CodedFinding, "cause"> {
  /** One sentence that says what happened. */
  readonly message: string;
  /** The code of `cause`, such as `unreplicated-tail`. */
  readonly causeCode: Cause["code"];
  /** Why the fault had this effect, in terms of the configuration. */
  readonly cause: string;
  readonly fix: Advice;
  /** The history of one of the records. */
  readonly trace: Trace;
  /** The start of the timeline of its trial, in ms since the epoch. A report counts the times that it shows from there. */
  readonly originMs: number;
  /** The application's warnings and errors from the time of that record, the most relevant first. */
  readonly quotes?: readonly Quote[] | undefined;
}

/** A message from the application's output. */
export interface Quote {
  /** In ms since the epoch. */
  readonly timeMs: number;
  /** The start of the timeline of its trial. */
  readonly originMs: number;
  readonly process: string;
  /** Its first line and its exception, in at most 400 characters, with secrets hidden. Escape it for display. */
  readonly text: string;
  /** How many messages of that time differ from it only in their numbers, including itself. */
  readonly count: number;
  /** The innermost frame of its stack trace that is outside a library. */
  readonly frame?: StackFrame | undefined;
}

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
  /** A sentence. Escape it for display. */
  readonly text: string;
  /** Set if the cause follows from this step. A shortened trace keeps it. */
  readonly isDecisive?: true | undefined;
}
export const TRACE_STEP_KINDS = [
  "accepted",
  "attempt",
  "response",
  "fault",
  "election",
  "fetch",
  "call",
  "commit",
  "exit",
  "rebalance",
  "stall",
  "check",
] as const;

/** A change that prevents a finding or a warning. */
export interface Advice extends Fix {
  /** The change as an imperative sentence. */
  readonly text: string;
  /**
   * The configs to set, by their names in the client's library, or by Kafka's if that is not known. Empty if
   * only the application's code can change.
   */
  readonly configs: readonly {
    readonly scope: "producer" | "consumer" | "topic" | "group";
    readonly name: string;
    readonly value: string;
  }[];
}

/** A reason why neither a pass nor harm is shown. */
export interface Doubt {
  /**
   * The code of a check's doubt, or of a risk. `run-broke` means that the run could not be carried out: without an error, it then
   * exits with 1. A doubt about the points of an exploration, or about a shard, may have no code.
   */
  readonly code?: CodedDoubt["code"] | CodedRisk["code"] | undefined;
  /** A sentence. */
  readonly reason: string;
  /** The option or change that settles it, as a sentence. */
  readonly remedy: string;
  /** For a risk, the entries of the option `allow` that name it or one of its topics. */
  readonly entries?: readonly string[] | undefined;
  /** The application's last warnings and errors. One doubt of an inconclusive or broken run has them. */
  readonly quotes?: readonly Quote[] | undefined;
}

/** Something that is worth knowing, such as a config that could lose records, or records that could not be checked. */
export interface Warning {
  /** `run` is about the run itself, such as the restart of a process. docs/testing/findings.md lists the others. */
  readonly code: CodedWarning["code"] | "run";
  readonly message: string;
  /** A warning about clients has their topics, their ids and, if one is due, a fix. */
  readonly topics?: readonly string[] | undefined;
  readonly clientIds?: readonly string[] | undefined;
  readonly fix?: Advice | undefined;
  /** For `redelivery`, the number of records. */
  readonly count?: number | undefined;
}

/** A default of Holdfast on which a result rests. A value that the user has set is no assumption. */
export interface Assumption extends CodedAssumption {
  /** The message without its advice, which the pytest and JUnit packages give in their own terms. Older saved runs lack it. */
  readonly statement?: string | undefined;
  /** What was assumed, what Kafka does, and how to test without it. */
  readonly message: string;
}

/** One of several trials behind a report. It is a saved run, with a report of its own. */
export interface SavedTrial {
  /** For example "Part 2" or "Failure 1". */
  readonly name: string;
  /** Its errors. The `findings` of the whole report have them too. */
  readonly findings: readonly Finding[];
  /** Relative to the directory of the whole report, such as `parts/2` or `failures/1`. */
  readonly directory: string;
  /** The shell command line that repeats it. Absent if the run was not saved. */
  readonly replay?: string | undefined;
  /** The one that repeats it on Apache Kafka, if it has failed on Holdfast under faults that Kafka can do. */
  readonly replayOnKafka?: string | undefined;
}
