import { resolve } from "node:path";
import { expect } from "vitest";
import { run, test } from "./support.ts";

test("a consumer that ignores a 503 loses that id, and one lost response repeats a call", async () => {
  const report = await run({
    nodes: 1,
    config: { "group.initial.rebalance.delay.ms": 0 },
    command: [process.execPath, resolve("test/e2e/run/sample-caller.mjs")],
    feed: "topic:orders",
    expect: ["webhook:PAYMENT_URL"],
    plan: {
      version: 1,
      steps: [
        { scenario: "dependency-lost-response", pauseMs: 0 },
        // Without a duration, one call of each kind fails.
        { scenario: "dependency-flaky", durationMs: 0, pauseMs: 0 },
      ],
    },
    recoveryTimeoutMs: 10_000,
  });
  expect(report).toMatchObject({ verdict: "failed", doubts: [] });
  expect(report.findings).toMatchObject([
    {
      kind: "missing",
      count: 1,
      causeCode: "committed-after-error",
      fault: { scenario: "dependency-flaky" },
    },
    {
      kind: "duplicated",
      count: 1,
      causeCode: "repeated-after-error",
      fault: { kind: "dependency-lost-response" },
    },
  ]);
  expect(report.findings[0]?.cause).toContain(
    "POST call to PAYMENT_URL with these records failed with 503",
  );
});
