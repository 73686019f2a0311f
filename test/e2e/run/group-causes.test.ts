import { resolve } from "node:path";
import { expect } from "vitest";
import type { RunOptions } from "../../../src/index.ts";
import { run, test } from "./support.ts";

async function errorsOf(
  groups: [string, string],
  report: string,
  options: Partial<RunOptions> = {},
) {
  const { verdict, findings, warnings } = await run({
    command: [process.execPath, resolve("test/e2e/run/sample-groups.mjs")],
    env: { ORDERS_GROUP: groups[0], REFUNDS_GROUP: groups[1] },
    topics: { orders: { partitions: 3 }, refunds: { partitions: 3 } },
    feed: "topic:orders",
    expect: ["topic:invoices"],
    faults: ["application-restart"],
    recoveryTimeoutMs: 20_000,
    report,
    ...options,
  });
  expect(JSON.stringify(warnings)).not.toContain("stopped committing");
  const errors = findings
    .filter(({ severity }) => severity === "error")
    .map(({ kind, causeCode, fix }) => `${kind} ${causeCode} ${fix.changes.join()}`);
  return { verdict, errors: [...new Set(errors)] };
}

test("a new group id at each start is one mistake", async ({ folder }) => {
  expect(await errorsOf(["random", "refunds"], folder)).toEqual({
    verdict: "failed",
    errors: ["missing new-group stable-group"],
  });
});

test("without a sink, the records between the two groups are skipped", async ({ folder }) => {
  expect(await errorsOf(["random", "refunds"], folder, { expect: undefined })).toEqual({
    verdict: "failed",
    errors: ["skipped new-group stable-group"],
  });
});

test("one group with two subscriptions leaves partitions unread", async ({ folder }) => {
  expect(await errorsOf(["shop", "shop"], folder, { bail: true })).toEqual({
    verdict: "failed",
    errors: ["stalled owner-not-subscribed group-per-subscription"],
  });
});

test("a fixed group id for each subscription passes", async ({ folder }) => {
  expect(await errorsOf(["orders", "refunds"], folder)).toEqual({ verdict: "passed", errors: [] });
});
