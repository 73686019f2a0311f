// Generates docs/studies/scenario-matrix.md: `npm run study:matrix -- DIRECTORY`. The directory has the report.json of
// one default run of each faulty application, as NAME.json.
import { readdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import type { FindingKind, RunReport } from "../../src/index.ts";
import { markdownTable, readJson } from "./support/study.ts";

const PAGE = "docs/studies/scenario-matrix.md";

/** The scenarios on the input inject no fault, so their findings name none. */
const INPUT_SCENARIOS: Partial<Record<FindingKind, string>> = {
  "aborted-read": "aborted-input",
  blocked: "invalid-input",
};

const INTRODUCTION = `# Which scenario exposes which mistake

The [default scenarios](../testing/scenarios.md) and their order follow from these tables. Each application is a mutant, a framework with
a lossy config, or a [reported bug](reported-bugs.md), and has had one default \`holdfast run\`. A scenario has _exposed_ it if an error
of that run names the scenario, and has done so _alone_ if no error names another. This is attribution within one run: no scenario was
played by itself, and a mistake that needs no fault, such as \`swallow-exception\`, is credited to the scenario of the moment.

The runs had the earlier, larger default plan, which began with the faults on Kafka. Most were made before it had the scenarios on the
input. Six of its scenarios are now left to [\`explore\`](../testing/explore.md): \`leaders-move-together\`, \`stale-metadata\`, \`throttling\`, \`coordinator-loading\`,
\`transaction-coordinator-loading\` and \`expired-producer-id\`. Some others expose nothing alone here, and stay for other evidence.
The [pitfalls](../testing/ways-to-lose-data.md) need the faults on writes, and \`explore\` has found a reported bug with nothing but a leader
move, \`coordinator-stays-down\` or \`reassignment\`. \`dependency-error-once\` has since become \`dependency-flaky\`.

\`npm run study:matrix -- DIRECTORY\` generates this page from reports that are named after their applications.`;

interface Row {
  readonly name: string;
  readonly played: ReadonlySet<string>;
  readonly exposing: readonly string[];
}

function rowOf(path: string): Row {
  const { findings, run } = readJson(path) as RunReport;
  const exposing = findings.flatMap(({ severity, fault, kind }) =>
    severity === "error" ? (INPUT_SCENARIOS[kind] ?? fault?.scenario ?? []) : [],
  );
  return {
    name: basename(path, ".json"),
    played: new Set(run.scenarios.flatMap(({ name, metTraffic }) => (metTraffic ? name : []))),
    exposing: [...new Set(exposing)].toSorted(),
  };
}

function scenarioTableOf(rows: readonly Row[]): string {
  const counts = [...new Set(rows.flatMap(({ played }) => [...played]))].map((scenario) => {
    const exposed = rows.filter(({ exposing }) => exposing.includes(scenario));
    return {
      scenario,
      played: rows.filter(({ played }) => played.has(scenario)).length,
      exposed: exposed.length,
      alone: exposed.filter(({ exposing }) => exposing.length === 1).length,
    };
  });
  return markdownTable(
    ["Scenario", "Played", "Exposed", "Alone"],
    counts
      .toSorted((a, b) => b.exposed - a.exposed || b.alone - a.alone)
      .map(({ scenario, played, exposed, alone }) => [
        `\`${scenario}\``,
        ...[played, exposed, alone].map(String),
      ]),
  );
}

function applicationTableOf(rows: readonly Row[]): string {
  const cellOf = ({ exposing }: Row): string => {
    const names = exposing.map((name) => `\`${name}\``).join(", ");
    return exposing.length === 1 ? `${names} **alone**` : names || "No error names a scenario.";
  };
  return markdownTable(
    ["Application", "Exposed by"],
    rows.map((row) => [row.name, cellOf(row)]),
  );
}

const [directory] = process.argv.slice(2);
if (directory === undefined) throw new Error("Pass the directory of the reports.");
const files = readdirSync(directory).filter((name) => name.endsWith(".json"));
const rows = files.toSorted().map((name) => rowOf(join(directory, name)));
const sections = [
  INTRODUCTION,
  "## By scenario",
  scenarioTableOf(rows),
  "## By application",
  applicationTableOf(rows),
];
writeFileSync(PAGE, `${sections.join("\n\n")}\n`);
