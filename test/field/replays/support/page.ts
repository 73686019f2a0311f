// Generates docs/studies/kafka-replays.md from the results.
import { join } from "node:path";
import { describeReplay, type Replay, showsHarm } from "../../support/replay.ts";
import { markdownTable, readJson } from "../../support/study.ts";
import { allSubjects, readResult, REPLAYS_FOLDER, type Result, type Subject } from "./subjects.ts";

export const REPLAYS_PAGE = join(REPLAYS_FOLDER, "../../../docs/studies/kafka-replays.md");

export interface Row extends Pick<Subject, "name" | "group" | "link">, Omit<Result, "plan"> {
  readonly explanation?: string | undefined;
}

const INTRODUCTION = `# The same plans on Holdfast and on Apache Kafka

Each [pitfall](../testing/ways-to-lose-data.md) and each [reported bug](reported-bugs.md) has a [plan](../testing/plans.md) that triggers it.
That plan was played on Holdfast and with \`--target kafka\`. A plan can depend on timing, so one that showed no harm was played again,
and the tables have the last run. For a reported bug, the *truth* (kcat and the application's output) must confirm a failure.
The times include the start of the cluster and, for a missing record or a stall, the recovery timeout. Several runs shared two cores.

This page is generated from \`test/field/replays/results\` by \`npm run study:replays -- page\`. To repeat the runs, delete those
results and run \`npm run study:replays\`.`;

/** Returns the page for the committed results. */
export function currentReplaysPage(): string {
  const explanations = readJson(join(REPLAYS_FOLDER, "explanations.json")) as Record<
    string,
    string
  >;
  return replaysPage(
    allSubjects().map((each) => ({
      ...each,
      ...readResult(each),
      explanation: explanations[each.name],
    })),
  );
}

export function replaysPage(rows: readonly Row[]): string {
  const tableOf = (group: Row["group"]): string =>
    markdownTable(
      ["Name", "Holdfast", "Apache Kafka", "Same verdict", "Explanation"],
      rows.filter((row) => row.group === group).map((row) => cellsOf(row)),
    );
  const tables = ["## Pitfalls", tableOf("pitfall"), "## Reported bugs", tableOf("reported bug")];
  return `${[INTRODUCTION, summaryOf(rows), ...tables].join("\n\n")}\n`;
}

/** Returns null unless the plan has run on both targets. */
function agrees({ holdfast, kafka }: Row): boolean | null {
  if (holdfast === undefined || kafka === undefined || kafka.runCount === 0) return null;
  return holdfast.verdict === kafka.verdict && showsHarm(holdfast) === showsHarm(kafka);
}

function summaryOf(rows: readonly Row[]): string {
  const compared = rows.filter((row) => agrees(row) !== null);
  if (compared.length === 0) return "No plan has been played on both targets yet.";
  const same = compared.filter((row) => agrees(row)).length;
  const skipped = rows.filter(({ kafka }) => kafka?.runCount === 0).length;
  const medianOf = (target: "holdfast" | "kafka"): number =>
    compared.map((row) => row[target]!.seconds).toSorted((a, b) => a - b)[
      Math.floor(compared.length / 2)
    ]!;
  return [
    `Of ${rows.length} plans, ${compared.length} have run on both targets, and Apache Kafka cannot run ${skipped}.`,
    `**${same} of ${compared.length} (${Math.floor((100 * same) / compared.length)} %) have the same verdict.**`,
    `The median time to a verdict is ${medianOf("holdfast")} s on Holdfast and ${medianOf("kafka")} s on Apache Kafka.`,
  ].join("\n");
}

function cellsOf(row: Row): string[] {
  const textOf = (result: Replay | undefined): string =>
    result === undefined ? "not replayed yet" : describeReplay(result);
  const isSame = agrees(row);
  return [
    `[${row.name}](${row.link})`,
    textOf(row.holdfast),
    textOf(row.kafka),
    { true: "Yes", false: "**No**", null: "" }[`${isSame}`],
    row.explanation ?? (isSame === false ? "Not explained yet." : ""),
  ];
}
