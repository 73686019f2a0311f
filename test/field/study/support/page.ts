// Generates docs/studies/found.md from the findings and the results.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Result } from "../../support/grade.ts";
import {
  describeReplay,
  hasSameHarm,
  planTextOf,
  type Replay,
  showsHarm,
} from "../../support/replay.ts";
import { gradeCellOf, outcomeCellOf, readScores } from "../../support/scores.ts";
import { markdownTable } from "../../support/study.ts";
import { type Finding, loadProgram, type Program, programNames, STUDY_FOLDER } from "./programs.ts";
import { readResult } from "./results.ts";

export const FOUND_PAGE = join(STUDY_FOLDER, "../../../docs/studies/found.md");
const BUGS_FOLDER = join(STUDY_FOLDER, "../bugs");

/** A finding with its program, and the replays of its plan. */
export interface Entry extends Finding {
  readonly program: Program;
  readonly holdfast: Replay | undefined;
  readonly kafka: Replay | undefined;
}

/** A program's default run, as the score has recorded it. */
export interface Run extends Result {
  readonly program: Program;
}

const INTRODUCTION = `# What Holdfast has found

We installed the newest releases that we could get of 16 programs and frameworks, unpatched. Each has the config that its own documents call
safe, or ours where they leave a default that can lose records. Every verdict was compared with a *truth* that does not use the audit:
the topics as kcat reads them, the database's rows, or an HTTP service's own log.

The list and the protocol are in \`test/field/study\` in the repository. \`npm run study:programs -- page\` generates this page.`;

const RUNS = `## The default runs

Each program got one [\`holdfast run\`](../testing/run.md) with its description and default options, two at a time on two busy cores.
*Found* means that the run failed for real harm, from a bug or a documented limit.
*Missed* means that the run did not provoke the program's reported bugs, so that no harm was done.

These runs are not blind. A first round on 2026-12-30 gave each program a default run and a ten-minute exploration with an earlier build.
It had no false pass and no false failure, but Flink and Spark were inconclusive until they got a longer start timeout. It also showed
14 mistakes in Holdfast's waits, faults and explanations. The default steps were redesigned after that round.

Flink passes with one known finding. At a rejected write its embedded TaskManager exits while its process lives on, so it stalls until
Holdfast restarts it. It loses nothing.`;

const BUGS = `## Bugs

A bug is listed only if its plan did harm again in a run of its own, by the truth, and we have found its cause in the source.
On Apache Kafka, a proxy injects a plan's errors. The plans were played in the first round.`;

const NEW_BUGS = `## New bugs

A bug counts as new if our searches have found no earlier report. A search can miss one. Each has a folder in \`test/field/bugs\`
with a report for its maintainers, and a script that reproduces it on Apache Kafka without Holdfast. We have filed none of these reports.`;

const FINDERS: Readonly<Record<Finding["foundBy"], string>> = {
  run: "A default run",
  exploration: "An exploration",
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
  const { latest } = readScores();
  const runs = programs.map((program) => {
    const result = latest[program.variant.name];
    if (result === undefined)
      throw new Error(
        `${program.title} has no result. Run: npm run score -- ${program.variant.name} --record`,
      );
    return { ...result, program };
  });
  const entries = programs.flatMap((program) =>
    program.findings.map((finding) => ({
      ...finding,
      program,
      holdfast: readResult(program.name, `${finding.id}.holdfast`),
      kafka: readResult(program.name, `${finding.id}.kafka`),
    })),
  );
  return foundPage(runs, entries);
}

export function foundPage(runs: readonly Run[], entries: readonly Entry[]): string {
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
  const parts = [
    [INTRODUCTION, RUNS, runTableOf(runs)],
    [BUGS, ...bugTableOf(bugs, runs)],
    [NEW_BUGS, ...newBugTableOf(bugs)],
    ...lists,
    unconfirmed,
    ["## The bugs in detail", ...bugs.map((each) => reportOf(each))],
  ];
  return `${parts.flat().join("\n\n")}\n`;
}

function runTableOf(runs: readonly Run[]): string {
  const rows = runs.map(({ program, outcome, errors, hasTrueCounts, seconds, commit }) => [
    `${program.title} ${program.version}`,
    outcomeCellOf(outcome),
    errors.map((each) => `\`${each}\``).join(", "),
    gradeCellOf(hasTrueCounts),
    String(seconds),
    commit,
  ]);
  return markdownTable(["Program", "Outcome", "Errors", "Counts", "Seconds", "Commit"], rows);
}

function bugTableOf(bugs: readonly Entry[], runs: readonly Run[]): string[] {
  const found = bugs.filter(({ program, error = "" }) =>
    runs.some((run) => run.program === program && run.errors.includes(error)),
  );
  const rows = bugs.map((bug) => [
    bug.component ?? "",
    `[${bug.title}](#${bug.program.name}-${bug.id})`,
    found.includes(bug) ? "**Found**" : "Missed",
    FINDERS[bug.foundBy],
    kafkaCellOf(bug),
    noveltyCellOf(bug),
  ]);
  return [
    `**The default runs found ${found.length} of these ${bugs.length} bugs unaided.**`,
    markdownTable(["In", "Bug", "Default run", "First found by", "On Apache Kafka", "New"], rows),
  ];
}

function newBugTableOf(bugs: readonly Entry[]): string[] {
  const foldersOf = (some: readonly Entry[]) => some.flatMap((bug) => bug.reproduction ?? []);
  const shown = foldersOf(bugs.filter((bug) => (bug.report ?? bug.notNew) === undefined));
  const known = foldersOf(bugs).filter((name) => !shown.includes(name));
  const folders = readdirSync(BUGS_FOLDER, { withFileTypes: true }).filter(
    (each) => each.isDirectory() && !known.includes(each.name),
  );
  const rows = folders.map(({ name }) => {
    const report = readFileSync(join(BUGS_FOLDER, name, "README.md"), "utf8");
    const [, title, release] = /^# (.+)$[^]*?^- Versions: ([^,]+)/m.exec(report)!;
    return [release!, title!, `\`${name}\``, shown.includes(name) ? "Yes" : "No"];
  });
  return [
    `**Holdfast has shown ${shown.length} of these ${rows.length} bugs**, some only with a plan that we wrote. We found the others by reading the source, and no run of Holdfast has shown them.`,
    markdownTable(["In", "Bug", "Folder", "Shown by Holdfast"], rows),
  ];
}

function kafkaCellOf({ holdfast, kafka }: Entry): string {
  if (kafka === undefined || kafka.runCount === 0) return "Not run";
  return hasSameHarm(holdfast!, kafka) ? "Reproduced" : "Not reproduced";
}

function noveltyCellOf({ report, notNew }: Entry): string {
  return report === undefined ? (notNew ?? "**Yes**") : `No: [reported earlier](${report})`;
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
    "Without Holdfast": bug.reproduction && `\`test/field/bugs/${bug.reproduction}\``,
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
