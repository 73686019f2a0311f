import { CATALOGUE } from "../../src/run/outcomes/catalogue.ts";
import { PERSISTENCE_MS, type Row } from "../../src/run/outcomes/rows.ts";
import { wrapped } from "./markdown.ts";

const APIS = Object.keys(CATALOGUE);

const INTRODUCTION = `# Outcomes of a request

<!-- Generated from src/run/outcomes. Run its tests with UPDATE=1 after a change. -->

What Apache Kafka 4, and the network before it, can do to a valid request. [\`holdfast explore\`](../testing/explore.md) tries
each outcome on each kind of request that an application sends.

- The request has no effect, unless its row says otherwise, or the name has \`-after-effect\`.
- A variant with \`-persistent\` repeats for ${PERSISTENCE_MS / 1_000} seconds. One with \`-partial\` holds for one partition, and the others succeed.
  It stands below its outcome, whose description and source it shares.
- **Requests** names the APIs that can have the outcome. A condition in parentheses limits it to certain requests or applications.
- Clients do not retry a **fatal** outcome. An application may then exit with an error, but must not lose data.
- The **source** is the method of Kafka that returns the error, or the event that has this effect.

Errors that a record, a config or a defect of the client causes, such as \`MESSAGE_TOO_LARGE\`, are left out. Errors that
state a fact about the broker's state, such as \`OFFSET_OUT_OF_RANGE\` and \`UNKNOWN_PRODUCER_ID\`, are never injected: a broker
returns them when a fault has made them true.

${wrapped(`"All" stands for these APIs: ${APIS.join(", ")}.`)}
`;

const SECTIONS: readonly (readonly [Row["likelihood"], heading: string, text: string])[] = [
  ["routine", "Routine", "These happen in any restart or failover."],
  ["occasional", "Occasional", "These happen in an overloaded or degraded cluster."],
  ["rare", "Rare", "These happen after a mistake of an operator or a defect of a broker."],
];

/** The sentences of a description that the introduction has for all rows. */
const IMPLIED =
  / (The request (has no effect|takes effect all the same)|This repeats for \d+ seconds|This holds for one partition; the others succeed)\./g;
const VARIANT = /-(persistent|partial)$/;

/** A row of the catalogue, with the API whose table has it. */
interface ApiRow extends Row {
  readonly api: string;
}

/** Returns the text of docs/reference/outcomes.md. */
export function outcomesPage(): string {
  const rows = Object.entries(CATALOGUE)
    .flatMap(([api, ofApi]) => ofApi.map((row) => ({ ...row, api })))
    .toSorted((a, b) => a.name.localeCompare(b.name, "en"));
  const sections = SECTIONS.map(([likelihood, heading, text]) =>
    [
      `## ${heading}\n\n${text}\n`,
      "| Outcome | Requests | What happens | Source |",
      "| --- | --- | --- | --- |",
      ...linesOf(rows.filter((row) => row.likelihood === likelihood)),
      "",
    ].join("\n"),
  );
  return [INTRODUCTION, ...sections].join("\n");
}

/** Renders one line for all rows that differ only in their API and its source, and below it a short one for each variant. */
function linesOf(rows: readonly ApiRow[]): string[] {
  const textOf = (row: Row) => row.description.replaceAll(IMPLIED, "").replaceAll(/__\w+/g, "`$&`");
  const nameOf = (row: Row) => `\`${row.name}\`${row.isFatal === true ? " (fatal)" : ""}`;
  const sourcesOf = (some: readonly Row[]) => [...new Set(some.map(({ source }) => source))];
  const families = Map.groupBy(rows, (row) => `${row.name.replace(VARIANT, "")} ${textOf(row)}`);
  return [...families.values()].flatMap((family) =>
    Array.from(Map.groupBy(family, nameOf), ([name, alike], index) =>
      index === 0
        ? `| ${name} | ${requestsOf(alike)} | ${textOf(family[0])} | ${sourcesOf(family).join(", ")} |`
        : `| ${name} | ${requestsOf(alike)} | | |`,
    ),
  );
}

/** Lists the APIs of some rows. If that is nearly all of them, it lists the exceptions instead. */
function requestsOf(rows: readonly ApiRow[]): string {
  const allOf = ({ requirements = [] }: Row) => requirements.map(({ label }) => label);
  const common = allOf(rows[0]!).filter(
    (label) => rows.length > 2 && rows.every((row) => allOf(row).includes(label)),
  );
  if (common.length > 0) {
    const rest = rows.map((row) => ({
      ...row,
      requirements: (row.requirements ?? []).filter(({ label }) => !common.includes(label)),
    }));
    return `${requestsOf(rest)}. For each: ${common.join(", ")}`;
  }
  const labelsOf = (row: Row) => allOf(row).join(", ");
  const absent = APIS.filter((api) => !rows.some((row) => row.api === api));
  if (absent.length > APIS.length / 4) {
    return rows
      .map((row) => (labelsOf(row) === "" ? row.api : `${row.api} (${labelsOf(row)})`))
      .join(", ");
  }
  const limits = rows
    .filter((row) => labelsOf(row) !== "")
    .map((row) => `${row.api} only with ${labelsOf(row)}`);
  return [absent.length === 0 ? "All" : `All but ${absent.join(", ")}`, ...limits].join("; ");
}
