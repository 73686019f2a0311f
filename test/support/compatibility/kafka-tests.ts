import { readCounts } from "../../kafka/counts.ts";
import { FAILURES, PASSES, SKIPS, UNRELIABLE } from "../../kafka/expected.ts";
import { KAFKA_VERSION } from "../../kafka/install.ts";

interface Row {
  readonly count: number;
  readonly text: string;
}

/** Renders the counts that `npm run test:kafka -- --record` has saved. */
export function kafkaTestsSection(): string {
  const classes = Object.values(readCounts());
  const rowOf = ([key, text]: [string, string]): Row => ({
    text,
    count: classes.reduce((sum, { outcomes }) => sum + (outcomes[key] ?? 0), 0),
  });
  const passed = Object.entries(PASSES).map(rowOf);
  const groupOf = (outcomes: object, text: string): Row => ({
    text,
    count: Object.keys(outcomes).reduce((sum, key) => sum + rowOf([key, text]).count, 0),
  });
  const failed = [
    groupOf(
      FAILURES,
      "The test needs Kafka's internals or a feature that Holdfast lacks, or it meets a known difference.",
    ),
    ...classes.flatMap(({ unexpected = [] }) => unexpected).map(unexpectedRowOf),
  ];
  const unreliable = [
    groupOf(UNRELIABLE, "The result depends on a race, or on the machine's load or network."),
  ];
  const skipped = Object.entries(SKIPS).map(rowOf);

  return `## Apache Kafka's own tests

\`npm run test:kafka\` runs ${classes.length} chosen classes of Kafka ${KAFKA_VERSION}'s integration tests, unchanged, on Holdfast with the \`kafka\` profile.
**${totalOf(passed)} of ${totalOf([...passed, ...failed, ...unreliable])} tests pass**, and another ${totalOf(skipped)} are skipped or start no node. Each variant of a test counts as one.
These counts are from one whole run. The total includes ${totalOf(unreliable)} unreliable tests, which were skipped and count as not passed.

**These tests show nothing about crashes.** All nodes share one process, and always stop cleanly.

| Result | Tests | Explanation |
| --- | ---: | --- |
${linesOf("Passed", passed)}
${linesOf("Failed", failed)}
${linesOf("Unreliable", unreliable)}
${linesOf("Not counted", skipped)}

An adapter puts Holdfast's nodes in the place of Kafka's, and bends some tests. For example, a test that looks inside a broker for a config
or an ACL shows only that it was stored, not that it was applied. In the repository, \`test/kafka/README.md\` lists all such changes and
the classes that are left out. \`test/kafka/expected.ts\` names each expected failure and each unreliable test, with its reason.`;
}

/** Returns the row of a failure that the recorded run did not expect. It has a cause if expected.ts now lists the test as unreliable. */
function unexpectedRowOf(test: string): Row {
  const method = test.replace(/\[.*/, "");
  const listed = Object.values(UNRELIABLE).find(({ tests }) => tests.includes(method));
  const cause =
    listed === undefined
      ? "failed, and the cause is unknown."
      : `is unreliable too, but this run did not skip it. ${listed.reason}`;
  return { count: 1, text: `\`${test}\` ${cause}` };
}

function totalOf(rows: readonly Row[]): string {
  return rows.reduce((sum, { count }) => sum + count, 0).toLocaleString("en-US");
}

function linesOf(result: string, rows: readonly Row[]): string {
  return rows
    .filter(({ count }) => count > 0)
    .map(({ count, text }) => `| ${result} | ${count.toLocaleString("en-US")} | ${text} |`)
    .join("\n");
}
