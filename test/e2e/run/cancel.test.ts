import { resolve } from "node:path";
import { expect, test } from "vitest";
import type { Scenario } from "../../../src/faults/model/types.ts";
import { SCENARIOS } from "../../../src/faults/scenarios/table.ts";
import { run } from "../../../src/index.ts";

test("an interrupted run injects no further fault of its step, and is not broken", async () => {
  const interrupted = new AbortController();
  const twoFaults: Scenario = {
    ...SCENARIOS["leader-crash"],
    async play(scenario) {
      await scenario.inject({ kind: "skew-clock", nodes: ["all"], ms: 1 });
      interrupted.abort();
      await scenario.inject({ kind: "power-off", nodes: ["all"] });
      scenario.log("All nodes lost power.");
    },
  };
  const report = await run({
    topics: { orders: { partitions: 1 } },
    command: [process.execPath, resolve("test/field/outages/forwarder.mjs")],
    feed: "stdin",
    expect: ["topic:orders"],
    nodes: 1,
    scenarios: { twoFaults },
    faults: ["twoFaults"],
    signal: interrupted.signal,
  });
  expect(report.timeline.faults.map(({ kind }) => kind)).toEqual(["skew-clock"]);
  expect(report.run.scenarios).toMatchObject([{ metTraffic: true, steps: [] }]);
  expect(report.verdict).toBe("inconclusive");
  expect(report.doubts.map(({ code }) => code)).toContain("interrupted");
  expect(report.doubts.map(({ code }) => code)).not.toContain("run-broke");
});
