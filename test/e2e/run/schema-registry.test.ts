import { resolve } from "node:path";
import { expect } from "vitest";
import type { RunOptions } from "../../../src/index.ts";
import { run, test } from "./support.ts";

function consumerThat(...args: readonly string[]): RunOptions {
  return {
    nodes: 1,
    config: { "group.initial.rebalance.delay.ms": 0 },
    command: [process.execPath, resolve("test/e2e/run/sample-deserializer.mjs"), ...args],
    feed: "topic:orders",
    expect: [String.raw`stdout:done (\d+)`],
    faults: ["schema-registry-error"],
  };
}

test.concurrent("a consumer that skips the records whose schema it cannot fetch loses them", async () => {
  const report = await run({ ...consumerThat("skip"), recoveryTimeoutMs: 10_000 });
  expect(report).toMatchObject({ verdict: "failed", doubts: [] });
  // Each partition has a finding.
  for (const finding of report.findings) {
    expect(finding).toMatchObject({
      kind: "missing",
      causeCode: "committed-after-error",
      fault: { kind: "dependency-error", scenario: "schema-registry-error" },
      fix: { changes: ["retry-schema-lookup"] },
    });
  }
  expect(report.findings[0]?.trace.steps.map(({ text }) => text)).toContain(
    "POST at the schema registry failed with 503.",
  );
});

test.concurrent("a consumer that retries passes, and gets the registry as a placeholder", async () => {
  expect(await run(consumerThat("retry", "{schema-registry}"))).toMatchObject({
    verdict: "passed",
    coverage: { hit: ["schema-registry-error"] },
    dependencies: { broken: ["the schema registry"] },
  });
});
