import { expect, test } from "vitest";
import { type CaseResult, problemsOf, type Run } from "../e2e/fidelity/comparison.ts";
import { pageOf } from "../e2e/fidelity/page.ts";
import { type Outcome, recoveryProblemsOf } from "../e2e/fidelity/recovery/comparison.ts";
import { recoverySectionOf } from "../e2e/fidelity/recovery/section.ts";

/** A run with one scenario that has one case. */
function runOf(outcome: Partial<CaseResult> | "skipped"): Run {
  const isSkipped = outcome === "skipped";
  const results: CaseResult[] = isSkipped
    ? []
    : [{ name: "acks=1", onKafka: "loses", acknowledged: 100, lost: 0, assumed: null, ...outcome }];
  return { hasPassed: true, scenarios: [{ group: "in sync", title: "crash", results }] };
}

const LOSES = runOf({ lost: 5 });
const KEEPS = runOf({});
const ASSUMES = runOf({ assumed: "failover" });
const SKIPS = runOf("skipped");

test.each([
  ["losses of different sizes", LOSES, runOf({ lost: 50 }), LOSES],
  ["a durable profile that reports its assumption", LOSES, LOSES, ASSUMES],
  ["different outcomes of a race", runOf({ onKafka: "race", lost: 1 }), KEEPS, ASSUMES],
  ["a case that Kafka cannot run", SKIPS, LOSES, ASSUMES],
])("the comparison accepts %s", (_, apache, profile, safe) => {
  expect(problemsOf({ apache, profile, durable: safe })).toEqual([]);
});

test.each([
  ["Apache Kafka lost 5, but the kafka profile 0", LOSES, KEEPS, LOSES],
  ["Apache Kafka lost 0, but the kafka profile 5", KEEPS, LOSES, KEEPS],
  ["its audit does not say why", LOSES, LOSES, KEEPS],
  ["the durable profile lost nothing", SKIPS, LOSES, KEEPS],
  ["Apache Kafka: the example failed", { ...KEEPS, hasPassed: false, scenarios: [] }, LOSES, LOSES],
])("the comparison and its page report: %s", (problem, apache, profile, safe) => {
  const runs = { apache, profile, durable: safe };
  expect(problemsOf(runs)).toEqual([expect.stringContaining(problem)]);
  expect(pageOf(runs, "2 cores")).toContain(problem);
});

test("the page leaves a case that Kafka has skipped out of the agreement", () => {
  const page = pageOf({ apache: SKIPS, profile: LOSES, durable: ASSUMES }, "2 cores");
  expect(page).toContain("| not measured | **5 of 100** | 0 of 100, assumed `failover` |");
  expect(page).toContain("measured both parts on 2 cores,");
  expect(page).toContain("in 0 of the 0 measured cases");
});

function outcomesOf(...recoveryMs: (number | null)[]): Outcome[] {
  return [{ fault: "pause", library: "kafkajs", role: "producer", recoveryMs }];
}

const ALL = outcomesOf(9200, 31_000);
const SOME = outcomesOf(null, 12_000);
const NONE = outcomesOf(null, null);
const CASE = "A kafkajs producer after the leader's pause";

test.each([
  ["all and all", ALL, ALL],
  ["none and none", NONE, NONE],
  ["all and some", ALL, SOME],
  ["some and all", SOME, ALL],
  ["some and none", SOME, NONE],
  ["none and some", NONE, SOME],
])("the comparison of recovery accepts %s", (_, apache, profile) => {
  expect(recoveryProblemsOf({ apache, profile }, "")).toEqual([]);
});

test.each([
  ["all recovered on Apache Kafka, but none in the kafka profile", ALL, NONE],
  ["none recovered on Apache Kafka, but all in the kafka profile", NONE, ALL],
])(
  "the comparison fails if %s, unless the differences list the case",
  (problem, apache, profile) => {
    const problemsWithRow = (row: string) =>
      recoveryProblemsOf({ apache, profile }, `| Case | Kafka |\n| ${row} | Differs |\n`);
    expect(problemsWithRow(CASE.replace("pause", "kill"))).toEqual([
      expect.stringContaining(`${CASE}: ${problem}`),
    ]);
    expect(problemsWithRow(CASE)).toEqual([]);
  },
);

test("the page says how many clients recover and how fast, and shows a failure", () => {
  expect(recoverySectionOf({ apache: ALL, profile: SOME }, [])).toContain(
    "| Pause | kafkajs producer | all, 9 to 31 s | **some** (1), 12 s |",
  );
  const failed = recoverySectionOf({ apache: ALL, profile: NONE }, [CASE]);
  expect(failed).toContain("| all, 9 to 31 s | **none** |");
  expect(failed).toContain(`in 0 of the 1 cases.**\n\n**Failed:** ${CASE}`);
});
