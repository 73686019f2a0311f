import { CLASSES, releaseOf } from "../../kafka/classes.ts";
import { readCounts } from "../../kafka/counts.ts";
import { FAILURES, PASSES, SKIPS, UNRELIABLE, WORDING_TESTS } from "../../kafka/expected.ts";
import { versionOf } from "../../kafka/install.ts";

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
  // A test that has failed in the recorded run stays not passed, even if expected.ts now lists it.
  const unexpected = classes.flatMap(({ unexpected = [] }) => unexpected);
  const unreliableTests = Object.values(UNRELIABLE).flatMap(({ tests }) => tests);
  const groupOf = (outcomes: object, methods: readonly string[], text: string): Row => ({
    text,
    count: Object.keys(outcomes).reduce(
      (sum, key) => sum + rowOf([key, text]).count,
      unexpected.filter((test) => isAmong(methods, test)).length,
    ),
  });
  const failed = [
    groupOf(
      FAILURES,
      WORDING_TESTS,
      "The test needs Kafka's internals or a feature that Holdfast lacks, or it meets a known difference.",
    ),
    ...unexpected
      .filter((test) => !isAmong([...WORDING_TESTS, ...unreliableTests], test))
      .map((test) => ({ count: 1, text: `\`${test}\` failed, and the cause is unknown.` })),
  ];
  const unreliable = [
    groupOf(
      UNRELIABLE,
      unreliableTests,
      "The result depends on a race, or on the machine's load or network.",
    ),
  ];
  const skipped = Object.entries(SKIPS).map(rowOf);
  const previousCount = CLASSES.filter((className) => releaseOf(className) === "previous").length;

  return `## Apache Kafka's own tests

\`npm run test:kafka\` runs ${classes.length} chosen classes of Kafka's integration tests, unchanged, on Holdfast with the \`kafka\` profile.
**${totalOf(passed)} of ${totalOf([...passed, ...failed, ...unreliable])} tests pass**, and another ${totalOf(skipped)} are skipped or start no node. Each variant of a test counts as one.
These counts are from the latest recorded run of each class. The total includes ${totalOf(unreliable)} unreliable tests, which count as not passed.
${classes.length - previousCount} of the classes are from Kafka ${versionOf("current")}. The other ${previousCount}, mainly those of the Java clients, Streams and MirrorMaker, are from ${versionOf("previous")}.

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

/** Whether a test is one of the methods, or a variant of one. */
function isAmong(methods: readonly string[], test: string): boolean {
  return methods.includes(test.replace(/\[.*/, ""));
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
