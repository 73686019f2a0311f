// The result of one measurement, and the table of the results.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Verdict } from "../../../../src/index.ts";
import type {
  ExplorationDetails,
  PointState,
} from "../../../../src/harness/report/exploration/types.ts";
import { type Case, loadCase, namesIn, type Twin } from "./cases.ts";
import type { Harm } from "./truth.ts";

/** A failed point, or the failure without faults, and whether it shows the reported bug. */
export interface Candidate {
  readonly point: string;
  /** The time from the start of the exploration to the failure. */
  readonly seconds: number;
  /** The harms that the run's report and its truth agree on. */
  readonly harms: readonly Harm[];
  /** `unchecked`: the measurement ended before the fixed twin had run the point, or its truth is unknown. */
  state: "found" | "twin-fails-too" | "unconfirmed" | "unchecked";
  /** The fixed twin's last run of the same steps. */
  twin?: { readonly verdict: Verdict; readonly wasHit: boolean; readonly log: string };
}

/** The result of exploring one twin. */
export interface Result {
  readonly name: string;
  readonly twin: Twin;
  /** Null if the bug was not found, and for a fixed twin. */
  readonly found: {
    readonly point: string;
    readonly seconds: number;
    /** Null, like `replays`, if the failure was not shrunk from this point. */
    readonly stepCount: number | null;
    readonly replays: { readonly count: number; readonly failed: number } | null;
  } | null;
  readonly firstFailureSeconds: number | null;
  readonly seconds: number;
  readonly verdict: Verdict;
  readonly end: ExplorationDetails["end"];
  readonly runCount: number;
  readonly points: Readonly<Partial<Record<PointState, number>>>;
  readonly candidates: readonly Candidate[];
  /** The failed runs whose errors the truth does not confirm. */
  readonly unconfirmed: readonly { readonly log: string; readonly harms: readonly Harm[] }[];
  /** It leaves out the times at which the fixed twin ran beside the exploration. */
  readonly peakRssMiB: number;
}

export function writeResult(directory: string, result: Result): void {
  const text = `${JSON.stringify(result, null, 2)}\n`;
  writeFileSync(join(directory, `${result.name}.${result.twin}.json`), text);
}

/** Returns the reasons why a result fails the measurement. A bug may be missed only if it has never been found. */
export function problemsOf(
  result: Result,
  { origin, missed }: Pick<Case, "origin" | "missed">,
): string[] {
  const problems = result.unconfirmed.map(
    ({ log, harms }) => `The truth does not confirm the finding "${harms.join(", ")}". See ${log}.`,
  );
  if (result.twin === "buggy" && missed !== true && result.found === null)
    problems.push(`The bug was not found. ${reasonForMiss(result)}`);
  if (origin === undefined && result.verdict === "failed")
    problems.push("A correct application has failed.");
  if (result.end === "broke") problems.push("The application broke without any fault.");
  return problems;
}

/** Returns the Markdown table that compares the results of the buggy twins in two directories. */
export function tableOf(firstDirectory: string, finalDirectory: string): string {
  const rows = namesIn("cases")
    .map((name) => loadCase(name))
    .toSorted((a, b) => Number(b.origin === "handed") - Number(a.origin === "handed"))
    .map(({ name, title, reports }) => {
      const [first, final] = [readResult(firstDirectory, name), readResult(finalDirectory, name)];
      const bug = `[${title}](${reports![0]})`;
      return [bug, summaryOf(first), summaryOf(final), ...detailsOf(final ?? first)];
    });
  const head = [
    "Reported bug",
    "First",
    "Final",
    "Point, or reason for the miss",
    "Steps",
    "Failed replays",
  ];
  return [head, head.map(() => "---"), ...rows]
    .map((cells) => `| ${cells.join(" | ")} |`)
    .join("\n");
}

function readResult(directory: string, name: string): Result | null {
  const file = join(directory, `${name}.buggy.json`);
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Result) : null;
}

function summaryOf(result: Result | null): string {
  if (result === null) return "Not measured";
  return result.found === null
    ? `Missed in ${result.seconds} s`
    : `Found after ${result.found.seconds} s`;
}

function detailsOf(result: Result | null): string[] {
  if (result === null) return ["", "", ""];
  if (result.found === null) return [reasonForMiss(result), "", ""];
  const { point, stepCount, replays } = result.found;
  return [
    point,
    String(stepCount ?? ""),
    replays?.count ? `${replays.failed} of ${replays.count}` : "",
  ];
}

function reasonForMiss({ candidates, points, end }: Result): string {
  const total = Object.values(points).reduce((sum, count) => sum + count, 0);
  const tried = `Tried ${total - (points.untried ?? 0)} of ${total} points (end: ${end}).`;
  const states = [...new Set(candidates.map(({ state }) => state))];
  const counts = states.map(
    (state) => `${candidates.filter((each) => each.state === state).length} ${state}`,
  );
  return `${tried} ${counts.length === 0 ? "None failed." : `Failures: ${counts.join(", ")}.`}`;
}
