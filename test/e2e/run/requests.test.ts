import { join, resolve } from "node:path";
import { expect } from "vitest";
import { run, test } from "./support.ts";

function runShop(folder: string, dropped: number, idAt?: string[]) {
  const carts = "http://127.0.0.1:{port}/carts";
  return run({
    command: [
      process.execPath,
      resolve("test/e2e/run/sample-checkout.mjs"),
      "{port}",
      `${dropped}`,
    ],
    feed: [
      { url: carts, body: "{}", save: { cart: "/id" } },
      { url: `${carts}/{cart}/checkout`, method: "POST", save: { id: "/orderId" } },
    ],
    expect: ["topic:orders"],
    idAt,
    guarantee: ["exactly-once"],
    topics: { orders: { partitions: 1 } },
    nodes: 1,
    faults: ["none"],
    // A run without faults is short, and must get past the dropped order.
    rate: 20,
    recoveryTimeoutMs: 3_000,
    report: join(folder, "report"),
  });
}

test.concurrent.for([
  { dropped: 0, verdict: "passed", findings: [] },
  // Each record has a quantity of 8, and that of order 7 has cart 8.
  { dropped: 8, verdict: "failed", findings: [{ sampleIds: ["8"], lastSeen: "accepted" }] },
])("a feed of requests follows the serial ids of a shop: $verdict", async (each, { folder }) => {
  const report = await runShop(folder, each.dropped, ["/order_id"]);
  expect(report.verdict).toBe(each.verdict);
  expect(report.findings).toMatchObject(each.findings);
});

test("serial ids without a location are a usage error", async ({ folder }) => {
  const running = runShop(folder, 0);
  await expect(running).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  await expect(running).rejects.toThrow('idAt: ["/orderId"]');
});
