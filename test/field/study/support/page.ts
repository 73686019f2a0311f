// Generates docs/reference/found.md from the findings and the results.
import { join } from "node:path";
import {
  describeReplay,
  hasSameHarm,
  planTextOf,
  type Replay,
  showsHarm,
} from "../../support/replay.ts";
import { markdownTable } from "../../support/study.ts";
import { type Finding, loadProgram, type Program, programNames, STUDY_FOLDER } from "./programs.ts";
import { type ExplorationResult, readResult, type RunResult } from "./results.ts";

export const FOUND_PAGE = join(STUDY_FOLDER, "../../../docs/reference/found.md");

/** A finding with its program, and the replays of its plan. */
export interface Entry extends Finding {
  readonly program: Program;
  readonly holdfast: Replay | undefined;
  readonly kafka: Replay | undefined;
}

export interface Tries {
  readonly program: Program;
  readonly runs: readonly RunResult[];
  readonly explorations: readonly ExplorationResult[];
}

const INTRODUCTION = `# What Holdfast has found

We installed the newest releases that we could get of 16 programs and frameworks, unpatched. Each has the config that its own documents call
safe, or ours where they leave a default that can lose records.
A try is one default [\`holdfast run\`](../testing/run.md), or ten minutes of [\`holdfast explore\`](../testing/explore.md), in one job.
The list and the protocol in \`test/field/study/README.md\` were fixed before the first run. That file marks the eight programs that we had
tested before, whose results are not blind. Every verdict was compared with a
*truth* that does not use the audit: the topics as kcat reads them, the database's rows, or an HTTP service's own log. It shows stalls only in topics.

\`npm run study:programs -- page\` generates this page from \`test/field/study\`. \`npm run study:programs\` repeats the explorations and
the replays. The default runs below are the study's own; [the score](score.md) has later ones.`;

const BUGS = `## Bugs

A bug is listed only if its plan did harm again in a run of its own, by the truth, and we have found its cause in the source.
On Apache Kafka, a proxy injects a plan's errors. We have filed none of these reports.
Where the table says "also without Holdfast", a reviewer has reproduced the bug with a script that is not in this repository.`;

const FIRST_TRIES = `## First tries

Up to four programs ran at a time on two busy cores, so the runs were slow, and an exploration tried few of its points. One that finds no failure before its
budget ends is inconclusive by design, and is not counted as a wrong verdict. Those of the runs without faults, which came first, are.`;

const FINDERS: Readonly<Record<Finding["foundBy"], string>> = {
  run: "The default run",
  exploration: "The exploration",
  check: "A plan that we wrote after reading the source",
  earlier: "Our earlier tests",
};

const OTHER_CLASSES = {
  holdfast: "Holdfast's mistakes",
  limit: "Documented limits",
  program: "Mistakes in our programs",
} as const;

/** Returns the page for the committed files. */
export function currentFoundPage(): string {
  const programs = programNames().map((name) => loadProgram(name));
  const tries = programs.map((program) => ({
    program,
    runs: readResult(program.name, "run") ?? [],
    explorations: readResult(program.name, "exploration") ?? [],
  }));
  const entries = programs.flatMap((program) =>
    program.findings.map((finding) => ({
      ...finding,
      program,
      holdfast: readResult(program.name, `${finding.id}.holdfast`),
      kafka: readResult(program.name, `${finding.id}.kafka`),
    })),
  );
  return foundPage(tries, entries);
}

export function foundPage(tries: readonly Tries[], entries: readonly Entry[]): string {
  const suspected = entries.filter((each) => each.class === "bug");
  const bugs = suspected.filter(({ holdfast }) => holdfast !== undefined && showsHarm(holdfast));
  const lists = Object.entries(OTHER_CLASSES).map(([name, heading]) =>
    listOf(
      heading,
      entries.filter((each) => each.class === name),
    ),
  );
  const unconfirmed = listOf(
    "Seen, but not confirmed",
    suspected.filter((each) => !bugs.includes(each)),
  );
  const explored = tries.filter(({ explorations }) => explorations.length > 0);
  const parts = [
    INTRODUCTION,
    BUGS,
    countsOf(bugs),
    bugTableOf(bugs),
    FIRST_TRIES,
    `${explored.length} of the ${tries.length} programs have been explored.`,
    triesTableOf(tries),
    ...disagreementsOf(tries),
  ];
  const reports = ["## Bug reports", ...bugs.map((each) => reportOf(each))];
  return `${[...parts, ...lists.flat(), ...unconfirmed, ...reports].join("\n\n")}\n`;
}

function countsOf(bugs: readonly Entry[]): string {
  const fresh = bugs.filter(({ report, notNew }) => report === undefined && notNew === undefined);
  const foundBy = (stage: Finding["foundBy"]): number =>
    bugs.filter((each) => each.foundBy === stage).length;
  return `**We count ${fresh.length} of these ${bugs.length} bugs as new**, because our searches have found no earlier report. A search can miss one.
Of all ${bugs.length}, default runs found ${foundBy("run")} and explorations ${foundBy("exploration")}. For ${foundBy("check")}, we chose the faults after reading the source, and we knew ${foundBy("earlier")} from our earlier tests.`;
}

function bugTableOf(bugs: readonly Entry[]): string {
  const rows = bugs.map((bug) => [
    bug.component ?? "",
    `[${bug.title}](#${bug.program.name}-${bug.id})`,
    FINDERS[bug.foundBy],
    kafkaCellOf(bug),
    noveltyCellOf(bug),
  ]);
  return markdownTable(["In", "Bug", "Found by", "On Apache Kafka", "New"], rows);
}

function kafkaCellOf({ holdfast, kafka, isReproducedWithoutHoldfast = false }: Entry): string {
  if (kafka === undefined || kafka.runCount === 0) return "Not run";
  if (!hasSameHarm(holdfast!, kafka)) return "Not reproduced";
  return isReproducedWithoutHoldfast ? "Reproduced, also without Holdfast" : "Reproduced";
}

function noveltyCellOf({ report, notNew }: Entry): string {
  return report === undefined ? (notNew ?? "**Yes**") : `No: [reported earlier](${report})`;
}

function triesTableOf(tries: readonly Tries[]): string {
  const rows = tries.map(({ program, runs, explorations }) => [
    `${program.title} ${program.version}`,
    runs.map((each) => runTextOf(each)).join("; then ") || "Not run",
    explorations.map((each) => explorationTextOf(each)).join("; then ") || "Not run",
    runs.length === 0
      ? ""
      : program.findings.flatMap(({ wrongVerdict }) => wrongVerdict ?? []).join(", ") || "None",
  ]);
  return markdownTable(["Program", "Run", "Exploration", "Wrong verdicts"], rows);
}

/** The findings are written by hand. This list is not, so no disagreement goes unnoticed. */
function disagreementsOf(tries: readonly Tries[]): string[] {
  const items = tries.flatMap(({ program, runs, explorations }) =>
    [...runs, ...explorations].flatMap(({ disagreements }) =>
      disagreements.map((each) => `- ${program.title}: ${each}`),
    ),
  );
  return items.length === 0
    ? []
    : ["These reports differed from the truth. The lists below explain them.", items.join("\n")];
}

function runTextOf({ verdict, kinds, seconds }: RunResult): string {
  const errors = kinds.length === 0 ? "" : ` (${kinds.map((each) => `\`${each}\``).join(", ")})`;
  return `${verdict}${errors} in ${seconds} s`;
}

function explorationTextOf({ end, points, failures }: ExplorationResult): string {
  if (end === "failed-without-faults" || end === "broke") return end.replaceAll("-", " ");
  const total = Object.values(points).reduce((sum, count) => sum + count, 0);
  const tried = `${total - points.untried} of ${total} points`;
  const doubts = points.inconclusive === 0 ? "" : `, ${points.inconclusive} inconclusive`;
  return `${tried}${doubts}, ${failures.length} ${failures.length === 1 ? "failure" : "failures"}`;
}

function listOf(heading: string, entries: readonly Entry[]): string[] {
  const items = entries.map(
    ({ program, title, seen, cause }) =>
      `- **${program.title}: ${title}.** ${`${seen} ${cause}`.replaceAll(/\s+/g, " ").trim()}`,
  );
  return items.length === 0 ? [] : [`## ${heading}`, items.join("\n")];
}

function reportOf(bug: Entry): string {
  const { id, program, holdfast, kafka } = bug;
  const fields = {
    Version: `${bug.component}, in ${program.title} ${program.version}.`,
    Config: `${program.config} The whole program is in \`test/field/cases/study-${program.name}\`.`,
    Expected: bug.expected,
    Seen: bug.seen,
    Cause: bug.cause,
    "Earlier report": bug.report && `<${bug.report}>`,
    "On Holdfast": `${describeReplay(holdfast!)}.`,
    "On Apache Kafka": kafka && `${describeReplay(kafka).replace(/\.$/, "")}.`,
    "To reproduce": `\`npm run study:programs -- confirm ${program.name} --finding ${id}\` plays this [plan](../testing/plans.md):`,
  };
  const lines = Object.entries(fields).flatMap(([name, text]) =>
    text === undefined ? [] : `- **${name}:** ${text.replaceAll(/\s+/g, " ").trim()}`,
  );
  return [
    `### <a id="${program.name}-${id}"></a>${bug.component}: ${bug.title}`,
    lines.join("\n"),
    `\`\`\`json\n${planTextOf(bug.plan!)}\n\`\`\``,
  ].join("\n\n");
}
