// Grades one run of a variant, and compares two grades. README.md defines the outcomes.
import { groupFindings } from "../../../src/audit/report/summary/verdict.ts";
import type { RunOptions, Verdict } from "../../../src/index.ts";
import type { Variant } from "./cases.ts";
import type { CheckedRun } from "./truth-reporter.ts";
import { type Harm, hasHarm, type Truth } from "./truth.ts";

/** The outcomes, each with its rank. A higher rank is better. */
const RANKS = {
  found: 2,
  passed: 2,
  missed: 1,
  inconclusive: 1,
  "other failure": 1,
  "false failure": 0,
  "false pass": 0,
};
export type Outcome = keyof typeof RANKS;

/** The harms that a guarantee rules out, besides missing input and a stall. */
const PROMISES: Readonly<Record<string, readonly Harm[]>> = {
  "exactly-once": ["duplicated", "aborted"],
  idempotent: ["duplicated"],
  ordered: ["reordered"],
  "skips-invalid": ["blocked"],
};

export interface Grade {
  readonly outcome: Outcome;
  readonly verdict: Verdict;
  /** The report's errors, as "KIND CAUSE", including the causes that the summary does not show. */
  readonly errors: readonly string[];
  /** Whether each cause that the summary shows for an error is one of the variant's. Null unless the mistake was found. */
  readonly hasRightCause: boolean | null;
  /** Whether the report counts what the truth does. Null if they cannot be compared. */
  readonly hasTrueCounts: boolean | null;
  readonly truth: Truth;
  /** Present if the run had `--bail`, and so ended at its first failure. */
  readonly bail?: true;
}

export interface Result extends Grade {
  readonly seconds: number;
  /** The CPU time of Holdfast, its brokers and the application, without the database. */
  readonly cpuSeconds: number;
  /** The steps in their order, as "NAME RESULT SECONDS". Some recorded results lack them. */
  readonly steps?: readonly string[] | undefined;
  /** The commit of the build that was scored. */
  readonly commit: string;
}

/** Grades a run. Throws if it was interrupted or has no truth, because such a run says nothing. */
export function gradeOf(
  variant: Variant,
  run: CheckedRun,
  { guarantee = [], bail = false }: Pick<RunOptions, "guarantee" | "bail">,
): Grade {
  const { report, truth } = run;
  if (report.run.isInterrupted) throw new Error("The run was interrupted.");
  if (truth === null || truth.accepted === 0)
    throw new Error("The truth could not be read, or has no input. See run.log.");
  const ruledOut: Harm[] = [
    "missing",
    "stalled",
    ...guarantee.flatMap((each) => PROMISES[each] ?? []),
  ];
  const isHarmed = ruledOut.some((harm) => hasHarm(truth, harm) && !isKnown(harm, run));
  const outcome = outcomeOf(variant, run, isHarmed);
  const errors = report.findings.filter(({ severity }) => severity === "error");
  // A run that bails may leave out the last wait, without which the truth takes input in flight for missing.
  const hasBailed = bail && report.verdict !== "passed";
  const isComparable =
    variant.truth.countsDiffer === undefined && report.scope !== "aggregate" && !hasBailed;
  return {
    outcome,
    verdict: report.verdict,
    errors: [...new Set(errors.map(({ kind, causeCode }) => `${kind} ${causeCode}`))].toSorted(),
    hasRightCause:
      variant.verdict === "failed" && outcome === "found"
        ? groupFindings(errors).every(({ findings: [shown] }) =>
            variant.causeCodes.includes(shown.causeCode),
          )
        : null,
    hasTrueCounts: isComparable ? hasTrueCounts(run, truth, variant.truth.outputs) : null,
    truth,
    ...(bail && { bail }),
  };
}

/** Whether `--bail` may have ended the run before the step that provokes the variant's own mistake. */
export function needsWholePlan({ bail, outcome }: Grade): boolean {
  return bail === true && (outcome === "other failure" || outcome === "inconclusive");
}

export function isRight(outcome: Outcome): boolean {
  return outcome === "found" || outcome === "passed";
}

/** Returns what is wrong with a grade's verdict or cause, if anything is. */
export function flawOf(variant: Variant, { outcome, hasRightCause }: Grade): string | undefined {
  const right = variant.verdict === "passed" ? "The application is correct." : variant.cause;
  if (!isRight(outcome)) return `${outcome}: ${right}`;
  return hasRightCause === false ? `wrong cause: ${right}` : undefined;
}

/**
 * Returns how a grade is worse than the recorded one, or null. Without a record, the outcome and the counts must be right.
 * In the core, the cause must always be.
 */
export function regressionOf(
  recorded: Grade | undefined,
  now: Grade,
  isCore = false,
): string | null {
  if (isCore && now.hasRightCause === false) return `the cause is wrong: ${now.errors.join(", ")}`;
  if (recorded === undefined) {
    if (!isRight(now.outcome)) return `${now.outcome}, and no result is recorded`;
    return now.hasTrueCounts === false ? "the counts do not equal the truth" : null;
  }
  if (RANKS[now.outcome] < RANKS[recorded.outcome])
    return `${now.outcome}, was ${recorded.outcome}`;
  if (hasLostCause(recorded, now)) return `the cause is no longer right: ${now.errors.join(", ")}`;
  if (recorded.hasTrueCounts === true && now.hasTrueCounts === false)
    return "the counts no longer equal the truth";
  return null;
}

/** A run with `--bail` shows the cause of its first failure only, so a whole run is not held to its grade. */
function hasLostCause(recorded: Grade, now: Grade): boolean {
  const isComparable = recorded.bail !== true || now.bail === true;
  return isComparable && recorded.hasRightCause === true && now.hasRightCause === false;
}

/** Whether known findings account for every record that the truth has with this harm. */
function isKnown(harm: Harm, { report, truth }: CheckedRun): boolean {
  if (truth === null || harm === "blocked") return false;
  const kind = harm === "aborted" ? "aborted-read" : harm;
  const known = report.findings.filter((each) => each.severity === "known" && each.kind === kind);
  if (harm === "stalled") return known.length > 0;
  return totalOf(known) >= (truth[harm] ?? 0);
}

function outcomeOf(
  variant: Variant,
  { report, confirmed }: CheckedRun,
  isHarmed: boolean,
): Outcome {
  if (report.verdict === "inconclusive") return "inconclusive";
  if (report.verdict === "passed") {
    if (isHarmed) return "false pass";
    return variant.verdict === "passed" ? "passed" : "missed";
  }
  if (variant.verdict === "passed" || confirmed.length === 0) return "false failure";
  return variant.harm.some((harm) => confirmed.includes(harm)) ? "found" : "other failure";
}

function hasTrueCounts(
  { report: { totals, findings } }: CheckedRun,
  truth: Truth,
  outputs: readonly string[],
): boolean {
  const { accepted, arrived = 0, alternatives = [], absent } = totals;
  if (absent === undefined) return false;
  const inSinks = arrived + totalOf(alternatives);
  // The inputs of a stall, also of a known one, may have arrived later, and the truth does not tell them from lost ones.
  const inStalls = absent.stalled + absent.known;
  const losses = findings.filter(({ kind }) => kind === "missing");
  // The report also counts the duplicates in other topics, such as a changelog, which the truth does not read.
  const duplicates = findings.filter(
    ({ kind, topic }) =>
      kind === "duplicated" && (topic === null || outputs.includes(`topic:${topic}`)),
  );
  return (
    accepted === truth.accepted &&
    inSinks <= truth.arrived &&
    truth.arrived <= inSinks + inStalls &&
    // The truth dates the last wait a little earlier than the report.
    Math.max(absent.missing, totalOf(losses)) <= truth.missing + truth.unchecked &&
    truth.missing <= absent.missing + inStalls + absent.undecided &&
    totalOf(duplicates) === truth.duplicated
  );
}

function totalOf(items: readonly { readonly count: number }[]): number {
  return items.reduce((sum, { count }) => sum + count, 0);
}
