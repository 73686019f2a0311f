import { join } from "node:path";
import { describe, expect } from "vitest";
import type { RunOptions } from "../../../src/index.ts";
import { textWith } from "../../support/cli.ts";
import { kindsOf, PIPELINE_WORDS, run, test } from "./support.ts";

function play(options: RunOptions, ...flags: readonly string[]) {
  return run({
    nodes: 1,
    topics: { orders: { partitions: 3 }, invoices: { partitions: 1 } },
    config: { "group.initial.rebalance.delay.ms": 0 },
    command: [...PIPELINE_WORDS, ...flags],
    feed: "topic:orders",
    expect: ["topic:invoices"],
    ...options,
  });
}

describe.concurrent("input that comes differently than usual", () => {
  test("a correct application passes without a finding", async () => {
    const faults = ["aborted-input", "repeated-input", "backlog"];
    // It is not exactly-once, because kafkajs delivers some records of aborted transactions that overlap.
    const report = await play({ faults, guarantee: ["idempotent"] }, "--deduplicate");
    expect(report).toMatchObject({ verdict: "passed", findings: [], coverage: { hit: faults } });
    expect(report.run.scenarios.flatMap(({ steps }) => steps)).toContain(
      "An aborted transaction was larger than the application's fetches of 1048576 bytes.",
    );
  });

  test("an exit under a backlog is a warning that quotes the error", async ({ folder }) => {
    const report = await play({ faults: ["backlog"] }, "--choke-once", join(folder, "choked"));
    expect(report.verdict).toBe("passed");
    expect(report.findings.filter(({ kind }) => kind === "overloaded")).toMatchObject([
      {
        severity: "warning",
        count: 1,
        quotes: [{ text: textWith("RangeError: the batch does not fit") }],
      },
    ]);
  });

  test("aborted input and repeated input fail an application that copies them", async () => {
    const faults = ["aborted-input", "repeated-input"];
    const report = await play(
      { faults, guarantee: ["exactly-once", "idempotent"] },
      "--read-uncommitted",
    );
    expect(kindsOf(report)).toEqual(["duplicated", "aborted-read"]);
    const errors = report.findings.filter(({ severity }) => severity === "error");
    expect(new Set(errors.map(({ causeCode }) => causeCode))).toEqual(
      new Set(["repeated-in-input", "read-uncommitted"]),
    );
  });
});
