// The words for the steps of a run, and their lines in the list that it prints.
import type { CodedStep, StepResult } from "../../checks/verdict/steps.ts";
import { COMBINATIONS, partsOf } from "../../../faults/combinations/table.ts";
import type { FaultName } from "../../../faults/combinations/faults.ts";
import type { StateName } from "../../../faults/combinations/states.ts";
import { IRREGULAR_INPUT_SCENARIOS } from "../../../faults/scenarios/irregular-input.ts";
import type { SCENARIOS } from "../../../faults/scenarios/table.ts";
import { type Line, wrap } from "./layout.ts";
import { formatSeconds } from "../text/values.ts";
import { records } from "../text/grammar.ts";
import type { AuditReport, Step } from "../model/types.ts";
import { titlesOf } from "./verdict.ts";

/** A step's line ends with its time in this column, so that it fits a terminal of 80 columns. */
const ROW_COLUMNS = 79;

/** The mark of each result, and its word in the totals. */
const RESULT_WORDS: Readonly<
  Record<StepResult, { mark: string; style?: Line["style"]; word: string }>
> = {
  passed: { mark: "✓", word: "passed" },
  failed: { mark: "✗", style: "error", word: "failed" },
  known: { mark: "!", style: "warning", word: "with a known finding" },
  undecided: { mark: "?", style: "warning", word: "undecided" },
  missed: { mark: "-", style: "warning", word: "did not hit" },
  skipped: { mark: "-", word: "had nothing to test" },
};

const EARLY_ENDS = {
  bail: "The run stopped early, at its first failure. Leave out --bail to play all steps.",
  interruption: "The run stopped early, because it was interrupted.",
  other: "The run stopped early.",
};

const SCENARIO_TITLES: Readonly<Record<keyof typeof SCENARIOS, string>> = {
  "lost-ack": "A write's acknowledgement is lost",
  "retriable-errors": "Two writes fail, and later ones succeed",
  "leader-move": "The leader moves during a write",
  "unreplicated-tail": "The leader crashes before it replicates",
  "power-loss-all": "All brokers lose power",
  "leader-crash": "The leader crashes",
  "leader-stays-down": "The leader crashes and stays down",
  "leader-stays-down-under-consumer": "Input's leader stays down",
  "below-min-isr": "Too few replicas are in sync",
  "leader-move-under-consumer": "The leader moves during a fetch",
  "leaders-move-together": "All leaders move at once",
  "leaders-move-together-under-consumer": "Input's leaders move",
  "stale-metadata": "Brokers report a former leader",
  "stale-broker-list": "Brokers still list a crashed one",
  throttling: "Requests exceed their quota",
  "isr-shrink-power-loss": "The last in-sync replica loses power",
  "unclean-election": "An out-of-sync replica becomes leader",
  "zombie-leader": "An isolated leader still gets writes",
  "full-disk": "The leader's disk is full",
  "slow-disk": "The leader's disk stalls",
  "coordinator-failover": "The coordinator crashes in a commit",
  "coordinator-stays-down": "The coordinator stays down",
  "coordinator-loading": "A new coordinator is slow to load",
  "transaction-coordinator-loading": "Transactions load slowly",
  "rebalance-storm": "Rebalanced twice in a row",
  "rolling-restart": "The brokers restart one by one",
  "short-outage": "All brokers are down briefly",
  "failover-outage": "All brokers are down for 9 seconds",
  "start-in-outage": "Started while all brokers are down",
  "long-outage": "All brokers are down for long",
  reassignment: "A partition moves to other brokers",
  "added-input-partition": "The input gets another partition",
  "added-output-partition": "The output gets another partition",
  "new-broker-address": "A broker restarts at another address",
  truncation: "Consumed records are truncated",
  retention: "Retention deletes unread input",
  "recreated-topic": "The input topic is created again",
  "expired-producer-id": "The producer id expires",
  "expired-transactional-id": "The transactional id expires",
  "transaction-timeout": "A transaction times out",
  "lock-expiry": "Frozen until its locks expire",
  "expired-sasl-sessions": "All SASL sessions expire",
  "aborted-transaction": "A rebalance aborts a transaction",
  "commit-in-rebalance": "A rebalance rejects a commit",
  "read-rejection": "Fetches are denied",
  "record-too-large": "A write is rejected as too large",
  revocation: "Rebalanced while output is unacknowledged",
  "group-events": "Rebalances and evictions follow each other",
  "partition-return": "A partition leaves and returns",
  "application-crash-before-commit": "Killed before its commit",
  "application-crash-after-early-commit": "Killed at early commit",
  "aborted-input": "Input comes in aborted transactions",
  "repeated-input": "Input is sent twice",
  "repeated-input-restart": "Input is sent again after a restart",
  "unusual-input": "Valid, but unusual input",
  "invalid-input": "Invalid input",
};

/** The title of a combination is that of its fault, followed by that of its state. */
const FAULT_TITLES: Readonly<Record<FaultName, string>> = {
  none: "Left running",
  kill: "Killed",
  sigterm: "Stopped",
  freeze: "Frozen until another takes over",
  handover: "Scaled down and up",
  rebalance: "Rebalanced",
  eviction: "Evicted",
  "coordinator-move": "The coordinator moves",
  "leaders-move": "All leaders move",
  "broker-crash": "A broker crashes",
  "slow-metadata": "Metadata is slow",
  "commit-error": "Commits fail",
  "write-error": "Writes keep failing",
  "write-rejection": "Writes are denied",
  "dependency-error": "All calls fail",
  "dependency-flaky": "Some calls fail",
  "dependency-lost-response": "A call's response is lost",
  "dependency-down": "A dependency is down",
  "dependency-failover": "A database fails over",
  "dependency-read-only": "Old connections stay read-only",
  "dependency-slow": "A dependency is slow",
  "http-401": "Calls get 401",
  "http-429": "Calls get 429",
  "http-500": "Calls take effect, and get 500",
};
const STATE_TITLES: Readonly<Record<StateName, string>> = {
  steady: "",
  waiting: " while output is unacknowledged",
  retrying: " while output is retried",
  starting: " at start-up",
  stopping: " at shutdown",
  backlogged: " with a backlog",
  idle: " while no input comes",
};

const TITLES: ReadonlyMap<string, string> = new Map([
  ...Object.entries(SCENARIO_TITLES),
  ...Array.from(COMBINATIONS, ([name, combination]) => {
    const { state, fault } = partsOf(combination);
    return [name, FAULT_TITLES[fault] + STATE_TITLES[state]] as const;
  }),
  ...Array.from(
    IRREGULAR_INPUT_SCENARIOS.keys(),
    (name) => [name, `One kind of ${name.replace(/-.*/, "")} input`] as const,
  ),
  ["schema-registry-error", "The registry fails at start-up"],
  ["schema-registry-down", "The registry is down at start-up"],
]);

/** Says in a few words what a step does. The title of a single fault, or of the user's own scenario, is its name. */
export function titleOfStep(name: string): string {
  return TITLES.get(name) ?? name;
}

/** Puts a step into words. */
export function describeStep({ findings, absentCount, skipReason, ...step }: CodedStep): Step {
  const blamed = findings.map((finding) => ({ causeCode: finding.cause.code, ...finding }));
  const notes: Record<StepResult, string> = {
    passed: "",
    failed: titlesOf(blamed.filter(({ severity }) => severity === "error")),
    known: `known: ${titlesOf(blamed)}`,
    undecided:
      absentCount > 0
        ? `${records(absentCount)} not there yet`
        : "the wait ended before the application worked again",
    missed: "no request to aim at arrived",
    skipped: skipReason === undefined ? "nothing to test" : `nothing to test: ${skipReason}`,
  };
  return { ...step, title: titleOfStep(step.name), note: notes[step.result] };
}

/** The place of a line in a list of steps. */
export interface RowLayout {
  /** The number of steps, or null if it is not known. */
  readonly count: number | null;
  /** The width of the terminal. It is Infinity for a log, in which a step is always one line. */
  readonly columns: number;
  /** The start of the line, which tells the parts of a run apart. */
  readonly margin: string;
}

/** For example `  ?  1/24  Killed before its commit    application-crash-before-commit   1.3 s  5 records not there yet`. */
export function stepLines(step: Step, layout: RowLayout): Line[] {
  const { mark, style } = RESULT_WORDS[step.result];
  const { number, name, title, note } = step;
  const right = `${name === title ? "" : name} ${formatSeconds(step.durationMs).padStart(7)}`;
  return rowLines({ mark, number, title, right, note }, layout).map((line) => ({ ...line, style }));
}

/** Lays out a line of the list. The parts that do not fit go below the title, so nothing is cut off. */
export function rowLines(
  row: { mark: string; number: number | null; title: string; right: string; note: string },
  { count, columns, margin }: RowLayout,
): Line[] {
  const { mark, number, title, right, note } = row;
  const position = number === null ? "" : `${number}${count === null ? "" : `/${count}`}`;
  const prefix = `${margin}${mark} ${position.padStart(5)}  `;
  const width = Math.min(ROW_COLUMNS, columns - 1) - prefix.length;
  const head = `${title} ${right.padStart(width - title.length - 1)}`.trimEnd();
  const whole = `${head}  ${note}`.trimEnd();
  const below = (text: string): Line[] =>
    text === "" ? [] : wrap(" ".repeat(prefix.length), text, undefined, columns);
  if (prefix.length + whole.length <= columns) return [{ text: prefix + whole }];
  if (prefix.length + head.length <= columns) return [{ text: prefix + head }, ...below(note)];
  return [
    ...wrap(prefix, title, undefined, columns),
    ...below(right.padStart(width)),
    ...below(note),
  ];
}

/** Returns the mark and the word of a result, such as "✓ passed". */
export function labelOfResult(result: StepResult): string {
  const { mark, word } = RESULT_WORDS[result];
  return `${mark} ${word}`;
}

/** Returns the totals, such as "Steps: 21 passed, 2 failed, 19 not played", and the reason for an early end. Every format shows them. */
export function describeStepTotals({
  steps = [],
  earlyEnd,
  verdict,
  coverage,
}: AuditReport): string[] {
  const totals = Object.entries(RESULT_WORDS)
    .flatMap(([result, { word }]) => {
      const { length } = steps.filter((step) => step.result === result);
      return length === 0 ? [] : `${length} ${word}`;
    })
    .concat(earlyEnd ? `${earlyEnd.unplayedSteps.length} not played` : [])
    .join(", ");
  if (totals === "") return [];
  const isUnblamed = verdict === "failed" && steps.every(({ result }) => result !== "failed");
  const leftOutCount = coverage?.leftOutByQuick?.length ?? 0;
  const leftOut = leftOutCount > 0 ? `, ${leftOutCount} left out by the quick set` : "";
  const line = `Steps: ${totals}${leftOut}${isUnblamed ? ". The harm is not blamed on any step." : ""}`;
  return earlyEnd ? [line, EARLY_ENDS[earlyEnd.cause]] : [line];
}
