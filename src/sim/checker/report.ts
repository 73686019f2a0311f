import type { DataOperation } from "./operation.ts";

/**
 * The anomaly types, in report order. Most names are those of Jepsen's Kafka workload; G0, G1a and
 * G1c are Adya's. See docs/internals/simulator.md.
 */
export const ERROR_TYPES = [
  "inconsistent-offsets",
  "duplicate",
  "lost-write",
  "unseen",
  "no-phantom-records",
  "records-unaltered",
  "unique-producer-ids",
  "G1a",
  "precommitted-read",
  "int-poll-skip",
  "poll-skip",
  "int-nonmonotonic-poll",
  "nonmonotonic-poll",
  "int-nonmonotonic-send",
  "nonmonotonic-send",
  "int-send-skip",
  "G0",
  "G0-process",
  "G0-realtime",
  "G1c",
  "G1c-process",
  "G1c-realtime",
] as const;

export type ErrorType = (typeof ERROR_TYPES)[number];

interface Common {
  readonly isTolerated: boolean;
  /**
   * The operations that prove the anomaly, in the order in which its description refers to them.
   */
  readonly operations: readonly DataOperation[];
}

/** An offset at which different values were observed. */
export interface OffsetCase extends Common {
  readonly type: "inconsistent-offsets";
  readonly key: string;
  readonly offset: number;
  /** The conflicting values, at most `MAX_SHOWN`. */
  readonly values: readonly string[];
}

/** An anomaly that concerns a single value, such as a lost or duplicated record. */
export interface ValueCase extends Common {
  readonly type:
    | "duplicate"
    | "lost-write"
    | "unseen"
    | "no-phantom-records"
    | "records-unaltered"
    | "G1a"
    | "precommitted-read";
  readonly key: string;
  readonly value: string;
  /**
   * The offsets at which the value was polled or acknowledged, at most `MAX_SHOWN`. Empty if none
   * is known.
   */
  readonly offsets: readonly number[];
}

/** Two processes were given the same producer id and epoch. */
export interface ProducerCase extends Common {
  readonly type: "unique-producer-ids";
  readonly producerId: number;
  readonly producerEpoch: number;
}

/**
 * Two records that a client polled or sent consecutively, but that are not consecutive in the log.
 */
export interface OrderCase extends Common {
  readonly type:
    | "int-poll-skip"
    | "poll-skip"
    | "int-nonmonotonic-poll"
    | "nonmonotonic-poll"
    | "int-nonmonotonic-send"
    | "nonmonotonic-send"
    | "int-send-skip";
  readonly key: string;
  readonly from: number;
  readonly to: number;
  /** The values between the two offsets, at most `MAX_SHOWN`. */
  readonly skipped: readonly string[];
}

export interface DataStep {
  readonly kind: "ww" | "wr";
  readonly key: string;
  /** The value that the first operation wrote. */
  readonly value: string;
  /** The value that the second operation wrote next or, for `wr`, polled. */
  readonly nextValue: string;
}

/**
 * An edge of a dependency cycle. `realtime`: the first operation ended before the second began.
 * `process`: the same, within one client.
 */
export type CycleStep = DataStep | { readonly kind: "process" | "realtime" };

/** A dependency cycle: each operation precedes the next, and the last precedes the first. */
export interface CycleCase extends Common {
  readonly type: "G0" | "G0-process" | "G0-realtime" | "G1c" | "G1c-process" | "G1c-realtime";
  /** `steps[i]` leads from `operations[i]` to the next one. */
  readonly steps: readonly CycleStep[];
}

/** One occurrence of an anomaly in a history. */
export type Case = OffsetCase | ValueCase | ProducerCase | OrderCase | CycleCase;

/** The result of checking a history. */
export interface Report {
  /** Whether every case found is tolerated. */
  readonly isValid: boolean;
  /** The anomalies found, grouped by type in the order of `ERROR_TYPES`. */
  readonly cases: ReadonlyMap<ErrorType, readonly Case[]>;
}

/**
 * Max number of values or offsets listed in one case. It keeps the size of a report linear in the
 * size of the history.
 */
export const MAX_SHOWN = 8;

/** Formats a case as one human-readable line. */
export function describeCase(each: Case): string {
  const label = each.isTolerated ? `${each.type} (tolerated)` : each.type;
  return `${label}: ${detailsOf(each)}; ${each.operations.map(nameOf).join(", ")}`;
}

function detailsOf(each: Case): string {
  if ("steps" in each) return each.steps.map(stepText).join(", ");
  if ("producerId" in each) return `producer id ${each.producerId}, epoch ${each.producerEpoch}`;
  if ("values" in each) return `${each.key}@${each.offset} is ${each.values.join(" and ")}`;
  if ("value" in each) return `${each.key}@${each.offsets.join(",")} ${each.value}`;
  return `${each.key} from ${each.from} to ${each.to} [${each.skipped.join(" ")}]`;
}

function stepText(step: CycleStep): string {
  if (!("key" in step)) return step.kind;
  return `${step.kind} ${step.key} ${step.value}>${step.nextValue}`;
}

function nameOf({ process, kind, outcome, startedMs, endedMs }: DataOperation): string {
  return `${process} ${kind} ${outcome} ${startedMs}..${endedMs}`;
}
