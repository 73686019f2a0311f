// The scenarios that change a cluster in use: correct applications pass them, and the exposed mistakes fail.
import { resolve } from "node:path";
import { describe, expect, test } from "vitest";
import { run, type RunOptions } from "../../src/index.ts";
import { PIPELINE_WORDS } from "../e2e/run/support.ts";
import { PYTHON } from "../support/python.ts";

/** Plays scenarios against a pipeline from `orders` to `invoices`: one of verdicts/apps.py, or a command. */
async function play(words: string, scenarios: string[], options: RunOptions = {}) {
  const report = await run({
    command: [PYTHON, resolve("test/field/verdicts/apps.py"), ...words.split(" ")],
    feed: "topic:orders",
    expect: ["topic:invoices"],
    topics: { orders: { partitions: 3 }, invoices: { partitions: 1 } },
    plan: { version: 1, steps: scenarios.map((scenario) => ({ scenario, pauseMs: 200 })) },
    ...options,
  });
  const errors = report.findings.filter(({ severity }) => severity === "error");
  const reasons = [
    ...report.doubts.map(({ reason }) => reason),
    ...errors.map((each) => each.message),
  ];
  return {
    summary: `${report.verdict}: ${reasons.join(" ")}`.trim(),
    findings: report.findings.map(({ severity, kind }) => `${severity} ${kind}`),
    steps: report.run.scenarios.flatMap(({ steps }) => steps).join("\n"),
  };
}

describe("a correct librdkafka pipeline", { timeout: 5 * 60_000 }, () => {
  test("passes changes to topics and addresses, and restarts with its old bootstrap list", async () => {
    const { summary, steps } = await play("pipeline", [
      "reassignment",
      "expired-producer-id",
      "added-input-partition",
      "added-output-partition",
      "new-broker-address",
      "application-scale",
      "reassignment",
    ]);
    expect(summary).toBe("passed:");
    expect(steps).toMatch(
      /was reassigned[^]*The feed wrote to it[^]*invoices-1 was added[^]*It joined/,
    );
  });

  test("passes a truncation of records that it has read", async () => {
    const { summary, findings } = await play("pipeline", ["truncation"]);
    expect(summary).toBe("passed:");
    expect(findings).toContain("warning read-then-lost");
  });

  test("passes scaling, an expired transactional id and two aborts with two instances, exactly once", async () => {
    const { summary, steps } = await play(
      "transactional_pipeline",
      [
        "application-scale",
        "expired-transactional-id",
        "transaction-timeout",
        "aborted-transaction",
      ],
      { instances: 2, guarantee: ["exactly-once"] },
    );
    expect(summary).toBe("passed:");
    expect(steps).toMatch(
      /It joined[^]*"billing-\d" expired[^]*timed out just[^]*had been removed/,
    );
  });

  test("passes a write that is too large, unless it drops the record", async () => {
    const careful = await play("careful_pipeline", ["record-too-large"]);
    expect(careful.summary).toBe("passed:");
    const dropping = await play("pipeline", ["record-too-large"], { recoveryTimeoutMs: 10_000 });
    expect(dropping.findings).toContain("error missing");
  });

  test("passes expired SASL sessions", async () => {
    const { summary } = await play("pipeline", ["expired-sasl-sessions"], {
      nodes: 1,
      security: { sasl: "plain" },
    });
    expect(summary).toBe("passed:");
  });
});

describe("a run fails", { timeout: 5 * 60_000 }, () => {
  const impatient = { recoveryTimeoutMs: 10_000 };

  test("if auto.offset.reset=latest skips the first records of a new partition", async () => {
    const { findings } = await play("pipeline all 0 latest", ["added-input-partition"], impatient);
    expect(findings).toContain("error missing");
  });

  test("if a client without KIP-320 keeps its position after a truncation", async () => {
    const { findings } = await play("", ["truncation"], { command: PIPELINE_WORDS, ...impatient });
    expect(findings).toContain("error missing");
  });
});
