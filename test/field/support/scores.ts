// The recorded results of the corpus, the order in which it is played, and its page.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { groupBy } from "../../../src/base/group-by.ts";
import { partOf } from "../../support/parts.ts";
import { FIELD_FOLDER, type Variant, variantsOf } from "./cases.ts";
import { isRight, type Outcome, type Result } from "./grade.ts";
import { markdownTable, readJson, writeJson } from "./study.ts";

export const SCORE_PAGE = join(FIELD_FOLDER, "../../docs/studies/score.md");
const LATEST_FILE = join(FIELD_FOLDER, "results/latest.json");
const FIRST_FILE = join(FIELD_FOLDER, "results/first.json");

/** Results by the name of their variant. */
export type Results = Readonly<Record<string, Result>>;

type FirstResult = Pick<Result, "outcome" | "hasRightCause" | "commit"> & {
  readonly isBlind: boolean;
};

export interface Scores {
  readonly latest: Results;
  /** Invariant: an entry never changes. */
  readonly first: Readonly<Record<string, FirstResult>>;
}

const INTRODUCTION = `# The score

How often does \`holdfast run\` reach the right verdict? Each application of the corpus (\`test/field\` in the repository) gets one run with
its description and default options, which is compared with a truth that does not come from Holdfast's audit. The corpus's page defines the
outcomes. \`npm run score\` generates this page.

A first result is _blind_ only if Holdfast had never run on the case before. All other cases were known while Holdfast was built, so they do
not show how it does on a new application. Runs share their machine, so times are rough. CPU seconds include the application's.
A run with \`--bail\` ends at its first failure, so only the cause of that failure is graded. A whole run could be graded better or worse.

The 16 blind cases are not the programs in which their bugs were reported. Each is our own re-enactment of a report, in about 40 to 110
lines of Python, and all use one client, confluent-kafka. An independent round at commit 888a5c38, which the tables do not include,
found 7 of 10 reported bugs, four of them with the right cause. Nine of those ten were re-enactments too.`;

export function readScores(): Scores {
  return { latest: readJson(LATEST_FILE) ?? {}, first: readJson(FIRST_FILE) ?? {} } as Scores;
}

export function writeScores({ latest, first }: Scores): void {
  writeJson(LATEST_FILE, latest);
  writeJson(FIRST_FILE, first);
}

export function withResult(
  { latest, first }: Scores,
  { name, blind }: Variant,
  result: Result,
): Scores {
  const { outcome, hasRightCause, commit } = result;
  return {
    latest: { ...latest, [name]: result },
    first: { ...first, [name]: first[name] ?? { outcome, hasRightCause, commit, isBlind: blind } },
  };
}

/** Returns the variants of a shard such as `2/3`, longest first. One without a result counts as the longest. */
export function queueOf(variants: readonly Variant[], shard: string, recorded: Results): Variant[] {
  const secondsOf = ({ name }: Variant) => recorded[name]?.seconds ?? Number.MAX_SAFE_INTEGER;
  const distinct = new Map(variants.map((each) => [each.name, each]));
  return partOf([...distinct.values()], shard).toSorted((a, b) => secondsOf(b) - secondsOf(a));
}

/** Returns the variants without a result, the quickest first, as far as the results of similar variants tell. */
export function unplayedOf(variants: readonly Variant[], recorded: Results): Variant[] {
  const playedByKind = groupBy(
    variantsOf("all").filter(({ name }) => name in recorded),
    kindOf,
  );
  const expectedSecondsOf = (variant: Variant): number => {
    const similar = playedByKind.get(kindOf(variant)) ?? [];
    const seconds = similar.map(({ name }) => recorded[name]!.seconds);
    return medianOf(seconds) ?? Number.MAX_SAFE_INTEGER;
  };
  return variants
    .filter(({ name }) => !(name in recorded))
    .map((variant) => ({ variant, seconds: expectedSecondsOf(variant) }))
    .toSorted((a, b) => a.seconds - b.seconds)
    .map(({ variant }) => variant);
}

/** Returns a key for variants whose runs take about as long: a consumer and a dependency each add steps, and a JVM restarts slowly. */
function kindOf({ truth, needs, folder, include }: Variant): string {
  const files = [...include, "."].flatMap((each) => readdirSync(join(folder, each)));
  const hasJvm = files.some((file) => /\.(java|properties)$/.test(file));
  return [truth.inputs.startsWith("topic:"), needs.length > 0, hasJvm].join();
}

function medianOf(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)];
}

export function scorePage(variants: readonly Variant[], scores: Scores): string {
  const core = variants.filter((each) => each.core);
  const others = variants.filter((each) => !each.core);
  const sections = [
    INTRODUCTION,
    ...sectionOf("The core", core, scores),
    ...sectionOf("The other cases", others, scores),
    ...unplayedSectionOf(variants, scores.latest),
    ...stepSectionOf(variants, scores.latest),
  ];
  return `${sections.join("\n\n")}\n`;
}

export function summaryOf(variants: readonly Variant[], results: Results): string {
  const scored = variants.filter(({ name }) => name in results);
  const all = scored.flatMap(({ name }) => results[name] ?? []);
  const sum = (of: (result: Result) => number | boolean | null) =>
    all.reduce((total, each) => total + Number(of(each)), 0);
  const count = (...outcomes: Outcome[]) => sum(({ outcome }) => outcomes.includes(outcome));
  const faulty = scored.filter(({ verdict }) => verdict === "failed").length;
  const cells = {
    Scored: `${scored.length} of ${variants.length}`,
    Found: `${count("found")} of ${faulty}`,
    "Right cause": `${sum((each) => each.hasRightCause)} of ${count("found")}`,
    "Correct and passed": `${count("passed")} of ${scored.length - faulty}`,
    Missed: count("missed", "other failure"),
    "Wrong verdict": count("false pass", "false failure", "inconclusive"),
    Seconds: sum((each) => each.seconds),
    "CPU seconds": sum((each) => each.cpuSeconds),
  };
  return markdownTable(Object.keys(cells), [Object.values(cells).map(String)]);
}

export function outcomeCellOf(outcome: Outcome): string {
  return isRight(outcome) ? outcome : `**${outcome}**`;
}

/** Returns the table cell for a cause or for counts. It is empty if they were not graded. */
export function gradeCellOf(isTrue: boolean | null): string {
  if (isTrue === null) return "";
  return isTrue ? "right" : "**wrong**";
}

function sectionOf(
  title: string,
  variants: readonly Variant[],
  { latest, first }: Scores,
): string[] {
  if (variants.length === 0) return [];
  const rows = variants.flatMap(({ name }) => {
    const now = latest[name];
    const then = first[name];
    if (now === undefined || then === undefined) return [];
    const cost = [`${now.seconds}${now.bail ? " with `--bail`" : ""}`, String(now.cpuSeconds)];
    const earliest = `${then.outcome} at ${then.commit}${then.isBlind ? ", blind" : ""}`;
    return [
      [
        name,
        outcomeCellOf(now.outcome),
        gradeCellOf(now.hasRightCause),
        gradeCellOf(now.hasTrueCounts),
        ...cost,
        now.commit,
        earliest,
      ],
    ];
  });
  const head = [
    "Variant",
    "Outcome",
    "Cause",
    "Counts",
    "Seconds",
    "CPU seconds",
    "Commit",
    "First result",
  ];
  return [`## ${title}`, summaryOf(variants, latest), markdownTable(head, rows)];
}

function unplayedSectionOf(variants: readonly Variant[], results: Results): string[] {
  const names = variants.map(({ name }) => name).filter((name) => !(name in results));
  if (names.length === 0) return [];
  return [
    "## Unplayed",
    `${names.length} of ${variants.length} variants remain unplayed, so the tables above say nothing about them:`,
    `${names.join(", ")}.`,
  ];
}

/** One row for each kind of step, the most costly first. */
function stepSectionOf(variants: readonly Variant[], results: Results): string[] {
  const plays = variants.flatMap(({ name: variant }) =>
    (results[variant]?.steps ?? []).map((step) => {
      const [name, result, seconds] = step.split(" ");
      return { variant, name: name!, result, seconds: Number(seconds) };
    }),
  );
  if (plays.length === 0) return [];
  const rows = Array.from(
    groupBy(plays, ({ name }) => name),
    ([name, own]) => {
      const seconds = own.map((each) => each.seconds);
      const count = (...wanted: string[]) => own.filter(({ result }) => wanted.includes(result!));
      const total = seconds.reduce((sum, each) => sum + each);
      const cells = [
        own.length,
        count("failed", "known").length,
        count("missed", "skipped").length,
        medianOf(seconds)!.toFixed(1),
        Math.round(total),
      ];
      return { total, cells: [name, ...cells.map(String)] };
    },
  );
  const head = ["Step", "Played", "Did harm", "Tested nothing", "Median seconds", "Seconds in all"];
  const variantCount = new Set(plays.map(({ variant }) => variant)).size;
  return [
    "## The steps",
    `The steps of ${variantCount} of these runs, with the time until the application worked again. \`test/field/results/latest.json\` lists them by run.`,
    markdownTable(
      head,
      rows.toSorted((a, b) => b.total - a.total).map(({ cells }) => cells),
    ),
  ];
}
