import { resolve } from "node:path";
import { describe, expect } from "vitest";
import type { Plan, RunOptions } from "../../../src/index.ts";
import { textWith } from "../../support/cli.ts";
import { kindsOf, PIPELINE_WORDS, run, test } from "./support.ts";

const SERVICE = {
  nodes: 1,
  config: { "group.initial.rebalance.delay.ms": 0 },
  feed: "topic:orders",
} satisfies RunOptions;

function shipperWith(bug: string): RunOptions {
  return {
    ...SERVICE,
    command: [process.execPath, resolve("test/e2e/run/sample-shipper.mjs"), bug],
    topics: { orders: { partitions: 1 }, "orders-retry": { partitions: 1 } },
    expect: ["webhook:CARRIER_URL"],
    recoveryTimeoutMs: 10_000,
  };
}

/** Returns a plan of short steps. The application recovers after each. */
function planOf(names: readonly string[], durationMs: number): Plan {
  return { version: 1, steps: names.map((scenario) => ({ scenario, durationMs, pauseMs: 0 })) };
}

describe.concurrent("a fault in a state", () => {
  test("a correct pipeline passes while it is stopping, backlogged and idle", async () => {
    const names = ["stopping/write-error", "backlogged/sigterm", "idle/sigterm"];
    const report = await run({
      ...SERVICE,
      command: PIPELINE_WORDS,
      topics: { orders: { partitions: 2 } },
      expect: ["topic:invoices"],
      plan: planOf(names, 1_000),
    });
    expect(report).toMatchObject({ verdict: "passed", doubts: [], coverage: { hit: names } });
    expect(report.run.scenarios.flatMap(({ steps }) => steps)).toEqual(
      expect.arrayContaining([
        "The writes to invoices failed with NOT_ENOUGH_REPLICAS.",
        textWith(/^\d+ inputs piled up/),
        "The feed was silent for 1000 ms.",
      ]),
    );
  });

  test.for<[string, string[], string[]]>([
    ["passes if it forgets a revoked partition", [], []],
    ["loses records if it keeps a revoked partition's offset", ["--keeps-offset"], ["missing"]],
  ])("partition-return: a consumer with queues %s", async ([, args, kinds]) => {
    const report = await run({
      ...SERVICE,
      command: [process.execPath, resolve("test/e2e/run/sample-queues.mjs"), ...args],
      topics: { orders: { partitions: 2 } },
      expect: ["topic:invoices"],
      faults: ["partition-return"],
      recoveryTimeoutMs: 10_000,
    });
    expect(report).toMatchObject({ doubts: [], coverage: { hit: ["partition-return"] } });
    expect(report.run.scenarios[0]?.steps).toEqual(
      expect.arrayContaining([textWith(/got orders-\d, and left/), textWith(/were queued/)]),
    );
    expect(kindsOf(report).filter((kind) => kind !== "duplicated")).toEqual(kinds);
  });

  test("partition-return builds a queue although the output cannot be held", async ({ folder }) => {
    const sample = resolve("test/e2e/run/sample-queues.mjs");
    const report = await run({
      ...SERVICE,
      command: [process.execPath, sample, "--keeps-offset", `--file=${folder}/out,20`],
      topics: { orders: { partitions: 2 } },
      expect: [`file:${folder}/out`],
      faults: ["partition-return"],
      recoveryTimeoutMs: 10_000,
    });
    expect(kindsOf(report)).toContain("missing");
  });

  test.for<[string, RunOptions]>([
    ["group-events", {}],
    ["application-freeze", { instances: 2 }],
  ])("%s is blamed for a consumer that stops when it is evicted", async ([name, options]) => {
    const report = await run({
      ...SERVICE,
      ...options,
      command: [
        process.execPath,
        resolve("test/e2e/run/sample-queues.mjs"),
        "--stops-when-evicted",
      ],
      topics: { orders: { partitions: 2 } },
      expect: ["topic:invoices"],
      faults: [name, "lost-ack"],
      bail: true,
      recoveryTimeoutMs: 10_000,
    });
    expect(report.steps).toMatchObject([{ name, result: "failed" }]);
    expect(report.findings[0]).toMatchObject({
      kind: "stalled",
      cause: textWith(/The last error .* UNKNOWN_MEMBER_ID/),
    });
  });

  test("an unchecked write to a retry topic loses a record only when the error path fails too", async () => {
    const faults = ["retrying/none"];
    const report = await run({ ...shipperWith("--unchecked-retry-topic"), faults });
    const errorPath = "Any write to orders-retry fails during this step.";
    expect(report.run.scenarios.map(({ steps }) => steps.includes(errorPath))).toEqual([
      false,
      true,
    ]);
    expect(report).toMatchObject({ verdict: "failed", doubts: [] });
    // Each of the two steps has failed the calls for one input.
    expect(report.findings.filter(({ severity }) => severity === "error")).toMatchObject([
      { kind: "missing", count: 1, fault: { scenario: "retrying/none" } },
    ]);
  });

  test("a failed login loses records only if the outage meets a start", async () => {
    const names = ["dependency-down", "steady/sigterm", "starting/dependency-down"];
    const report = await run({ ...shipperWith("--late-login"), plan: planOf(names, 3_000) });
    expect(report).toMatchObject({ verdict: "failed", doubts: [], coverage: { hit: names } });
    expect(kindsOf(report).filter((kind) => kind !== "duplicated")).toEqual(["missing"]);
    const missing = report.findings.filter(({ kind }) => kind === "missing");
    expect(new Set(missing.map(({ fault }) => fault?.scenario))).toEqual(
      new Set(["starting/dependency-down"]),
    );
  });
});
