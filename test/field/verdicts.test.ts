// Applications for which a plausible run gives the wrong verdict, and correct ones that it must not fail.
import { resolve } from "node:path";
import { describe, expect, test } from "vitest";
import { run, type RunOptions } from "../../src/index.ts";
import { freePorts } from "../support/ports.ts";
import { PYTHON } from "../support/python.ts";

const SEED = Number(process.env["HOLDFAST_SEED"] ?? 1);
const PIPELINE = { feed: "topic:orders", expect: ["topic:invoices"] };
const PRODUCER = { service: true, accepted: "stdout:accepted (\\S+)", expect: ["topic:orders"] };

/** Runs an application of apps.py. `summary` has what a failed assertion needs to show. */
async function runApp(words: string, options: RunOptions = {}) {
  const command = [PYTHON, resolve("test/field/verdicts/apps.py"), ...words.split(" ")];
  const report = await run({
    command,
    seed: SEED,
    jobs: 1,
    topics: { orders: { partitions: 3 } },
    ...options,
  });
  const errors = report.findings.filter(({ severity }) => severity === "error");
  const reasons = [
    ...report.doubts.map(({ reason }) => reason),
    ...errors.map(({ message }) => message),
  ];
  return {
    ...report,
    summary: `${report.verdict}: ${reasons.join(" ")}`.trim(),
    kinds: errors.map(({ kind }) => kind),
  };
}

describe.concurrent("the verdict", { timeout: 20 * 60_000 }, () => {
  test("is inconclusive for a batch job that ends before the faults have hit", async () => {
    expect((await runApp("batch_job")).summary).toMatch(/^inconclusive: These faults never hit/);
  });

  test("is failed for that job with --repeat", async () => {
    expect((await runApp("batch_job", { repeat: true })).kinds).toContain("lost");
  });

  test("is no pass for a failing suite, whether it ends or is cut off", async () => {
    const faults = ["lost-ack"];
    expect(await runApp("failing_suite", { faults })).toMatchObject({
      run: { exitCode: 1 },
      doubts: [{ code: "run-broke", reason: "The command exited with code 1." }],
    });
    expect((await runApp("failing_suite", { faults, commandTimeoutMs: 0 })).summary).toMatch(
      /^inconclusive: The command was cut off/,
    );
  });

  test("is passed for a job under endless lost acknowledgements, which must not starve it", async () => {
    const { summary, totals } = await runApp("paced_job", {
      faults: ["lost-ack"],
      durationMs: Infinity,
    });
    expect([summary, totals.stored]).toEqual(["passed:", 60]);
  });

  test("is passed for a job with a fixed address", async () => {
    const [basePort] = await freePorts(1);
    const { summary, totals } = await runApp(`paced_job localhost:${basePort}`, {
      nodes: 1,
      faults: ["none"],
      basePort,
    });
    expect([summary, totals.stored]).toEqual(["passed:", 60]);
  });

  test("is inconclusive for a share consumer", async () => {
    expect((await runApp("share_consumer", { faults: ["lost-ack"] })).summary).toMatch(
      /^inconclusive: .*share groups/,
    );
  });

  test("is failed for a pipeline with acks=1 that writes less often than its feed", async () => {
    const options = { ...PIPELINE, outageMs: 5_000, recoveryTimeoutMs: 30_000 };
    const { kinds } = await runApp("pipeline 1 0.5", options);
    expect(kinds).toContain("missing");
  });

  test.for<[string, string, RunOptions]>([
    ["a steady producer", "steady_producer", PRODUCER],
    [
      "a steady producer under the kafka profile",
      "steady_producer",
      { ...PRODUCER, profile: "kafka", config: { "min.insync.replicas": 2 } },
    ],
    ["a bursty producer", "steady_producer 200 6", PRODUCER],
    ["a slow consumer", "pipeline all 1", PIPELINE],
    ["a pipeline with two instances", "pipeline", { ...PIPELINE, instances: 2 }],
  ])("is passed end to end for %s", async ([, words, options]) => {
    const { summary, scope } = await runApp(words, options);
    expect([summary, scope]).toEqual(["passed:", "end-to-end"]);
  });
});
