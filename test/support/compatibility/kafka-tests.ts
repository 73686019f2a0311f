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
  const failed = [
    ...Object.entries(FAILURES).map(([key, { reason }]) => rowOf([key, reason])),
    ...classes
      .flatMap(({ unexpected = [] }) => unexpected)
      .map((test) => ({ count: 1, text: `\`${test}\` failed unexpectedly.` })),
  ];
  const unreliable = Object.entries(UNRELIABLE).map(([key, { reason }]) => rowOf([key, reason]));
  const skipped = Object.entries(SKIPS).map(rowOf);

  return `## Apache Kafka's own tests

\`npm run test:kafka\` runs ${classes.length} chosen classes of Kafka ${KAFKA_VERSION}'s integration tests, unchanged, on Holdfast with the \`kafka\` profile.
**${totalOf(passed)} of ${totalOf([...passed, ...failed, ...unreliable])} tests pass**, and another ${totalOf(skipped)} are skipped or start no node. Each variant of a test counts as one.
These counts are from one whole run. The total includes ${totalOf(unreliable)} unreliable tests, which were skipped and count as not passed.
In the repository, \`test/kafka/expected.ts\` names each expected failure, and \`test/kafka/README.md\` says which classes are left out.

**These tests show nothing about crashes.** All nodes share one process, and always stop cleanly.

| Result | Tests | Explanation |
| --- | ---: | --- |
${linesOf("Passed", passed)}
${linesOf("Failed", failed)}
${linesOf("Unreliable", unreliable)}
${linesOf("Not counted", skipped)}

An adapter puts Holdfast's nodes in the place of Kafka's. It bends the tests in these ways:

- A test that looks inside a broker gets the Holdfast node's state. Configs and ACLs are rebuilt from the node's metadata log, so a test
  that reads only those shows that they were stored, not that they were applied.
- JKS stores and JAAS files are translated, and the controller listener is always plaintext. A test's principal builder is imitated with a
  fixed principal for each listener, and one class's permissive authorizer is removed.
- The tests are told that unstable API versions are off. A test that asks for an older \`metadata.version\` gets the current one.
- Stopping the broker of a combined node stops its controller too.
- One time limit replaces the tests' JUnit timeouts. To save time, RSA keys are reused, and Connect does not scan for plug-ins.`;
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
