import { CATALOGUE } from "../../src/run/outcomes/catalogue.ts";
import type { Row } from "../../src/run/outcomes/rows.ts";
import { wrapped } from "./markdown.ts";

const APIS = Object.keys(CATALOGUE);

const INTRODUCTION = `# Outcomes of a request

<!-- Generated from src/run/outcomes. Run its tests with UPDATE=1 after a change. -->

What Apache Kafka 4, and the network before it, can do to a valid request. [\`holdfast explore\`](../testing/explore.md) tries
each outcome on each kind of request that an application sends.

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
      "| Outcome | What happens | Requests | Source |",
      "| --- | --- | --- | --- |",
      ...linesOf(rows.filter((row) => row.likelihood === likelihood)),
      "",
    ].join("\n"),
  );
  return [INTRODUCTION, ...sections].join("\n");
}

/** Renders one line for all rows that differ only in their API and its requirements. */
function linesOf(rows: readonly ApiRow[]): string[] {
  const lineOf = ({ name, isFatal, description, source }: Row, requests = "") =>
    `| \`${name}\`${isFatal === true ? " (fatal)" : ""} | ${description.replaceAll(/__\w+/g, "`$&`")} | ${requests} | ${source} |`;
  const lines = rows.map((row) => {
    const alike = rows.filter((other) => lineOf(other) === lineOf(row));
    return lineOf(row, requestsOf(alike));
  });
  return [...new Set(lines)];
}

/** Lists the APIs of some rows. If that is nearly all of them, it lists the exceptions instead. */
function requestsOf(rows: readonly ApiRow[]): string {
  const labelsOf = ({ requirements = [] }: Row) =>
    requirements.map(({ label }) => label).join(", ");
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
