import { byLikelihood, CATALOGUE } from "../../src/run/outcomes/catalogue.ts";
import type { Row } from "../../src/run/outcomes/rows.ts";

const INTRODUCTION = `# Outcomes of a request

<!-- Generated from src/run/outcomes. Run its tests with UPDATE=1 after a change. -->

What Apache Kafka 4, and the network before it, can do to a valid request. [\`holdfast explore\`](../testing/explore.md) tries
each outcome on each kind of request that an application sends.

- **Routine** outcomes happen in any restart or failover, **occasional** ones in an overloaded or degraded cluster, and
  **rare** ones after a mistake of an operator or a defect of a broker.
- Clients do not retry a **fatal** one. An application may then exit with an error, but must not lose data.
- The **source** is the method of Kafka that returns the error, or the event that has this effect.

Errors that a record, a config or a defect of the client causes, such as \`MESSAGE_TOO_LARGE\`, are left out. Errors that
state a fact about the broker's state, such as \`OFFSET_OUT_OF_RANGE\` and \`UNKNOWN_PRODUCER_ID\`, are never injected: a broker
returns them when a fault has made them true.
`;

/** Returns the text of docs/reference/outcomes.md. */
export function outcomesPage(): string {
  const sections = Object.entries(CATALOGUE).map(([api, rows]) =>
    [
      `## ${api}\n`,
      "| Outcome | What happens | Only for | Likelihood | Source |",
      "| --- | --- | --- | --- | --- |",
      ...byLikelihood(rows).map(lineOf),
      "",
    ].join("\n"),
  );
  return [INTRODUCTION, ...sections].join("\n");
}

function lineOf({
  name,
  description,
  requirements = [],
  likelihood,
  isFatal,
  source,
}: Row): string {
  const labels = requirements.map(({ label }) => label).join(", ");
  const text = description.replaceAll(/__\w+/g, "`$&`");
  return `| \`${name}\` | ${text} | ${labels} | ${likelihood}${isFatal === true ? ", fatal" : ""} | ${source} |`;
}
