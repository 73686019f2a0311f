import { expect, test, vi } from "vitest";
import { SCENARIOS } from "../../../../src/faults/scenarios/table.ts";
import { playScenario } from "../../../../src/faults/play.ts";
import type { ScenarioAim } from "../../../../src/faults/model/types.ts";
import { FakeTarget } from "../fake-target.ts";

/** Plays a scenario at a write, and returns the target's calls. */
async function callsOf(
  name: keyof typeof SCENARIOS,
  aim: ScenarioAim = {},
  partitions?: FakeTarget["partitions"],
): Promise<string[]> {
  const target = new FakeTarget(["Produce"]);
  target.partitions = partitions ?? target.partitions;
  const session = await target.open({ scenario: name, apis: ["Produce"] });
  const waitUntilServed = () => Promise.resolve(target.calls.push("wait for the client") > 0);
  const application = { ...target.application, waitUntilServed };
  await playScenario(SCENARIOS[name], aim, { session, application, log: () => undefined });
  return target.calls.slice(1);
}

test("leader-stays-down waits for the client after the failover", async () => {
  expect(await callsOf("leader-stays-down")).toEqual([
    '{"kind":"kill","nodes":[2]}',
    "release all",
    "wait for a failover",
    "wait for the client",
  ]);
});

test("leader-stays-down expects nothing of the client while a partition is offline", async () => {
  const offline = { topic: "unreplicated", partition: 0, leader: null, isr: [2] };
  expect(await callsOf("leader-stays-down", {}, [offline])).not.toContain("wait for the client");
});

test.for([
  ["leader-stays-down", "Produce"],
  ["leader-stays-down-under-consumer", "Fetch"],
  ["coordinator-stays-down", "OffsetCommit"],
] as const)(
  "%s keeps down any node but the one at the only bootstrap address",
  async ([name, api]) => {
    const play = async (soleBootstrapNode: number) => {
      const target = new FakeTarget([api]);
      const session = await target.open({ scenario: name, apis: [api] });
      const waitUntilServed = vi.fn(() => Promise.resolve(true));
      const warn = vi.fn();
      const application = { ...target.application, soleBootstrapNode, waitUntilServed, warn };
      const hasHit = await playScenario(
        SCENARIOS[name],
        {},
        { session, application, log: () => undefined },
      );
      return {
        hasHit,
        waitCount: waitUntilServed.mock.calls.length,
        warnings: warn.mock.calls.flat(),
      };
    };
    expect(await play(1)).toEqual({ hasHit: true, waitCount: 1, warnings: [] });
    expect(await play(2)).toEqual({
      hasHit: true,
      waitCount: 0,
      warnings: [expect.stringContaining("single bootstrap address")],
    });
  },
);

test.for(["leader-stays-down", "leaders-move-together"] as const)(
  "%s hits a consumer that works on a batch for a long time between two fetches",
  async (name) => {
    const target = new FakeTarget(["Fetch", "Fetch"]);
    target.gapMs = 10_000;
    const session = await target.open({ scenario: name, apis: ["Fetch"] });
    const context = { session, application: target.application, log: () => undefined };
    expect(await playScenario(SCENARIOS[name], { timeoutMs: 20_000 }, context)).toBe(true);
  },
);

test.for([
  [undefined, 35_000],
  [700, 700],
])("long-outage with outageMs %s lasts %i ms", async ([outageMs, expected]) => {
  expect(await callsOf("long-outage", { outageMs })).toEqual([
    '{"kind":"kill","nodes":["all"]}',
    `[] for ${expected} ms`,
  ]);
});

test("failover-outage lasts for the session timeout of Kafka's brokers, whatever outageMs is", async () => {
  expect(await callsOf("failover-outage", { outageMs: 700 })).toEqual([
    '{"kind":"kill","nodes":["all"]}',
    "[] for 9000 ms",
  ]);
});
