import { describe, expect, test } from "vitest";
import { SCENARIOS } from "../../../../src/faults/scenarios/table.ts";
import { playScenario } from "../../../../src/faults/play.ts";
import type { ApplicationControl } from "../../../../src/faults/model/application.ts";
import type { ScenarioAim } from "../../../../src/faults/model/types.ts";
import { FakeTarget } from "../fake-target.ts";

/** Plays a scenario at a write, and returns the target's calls. */
async function callsOf(name: keyof typeof SCENARIOS, aim: ScenarioAim = {}): Promise<string[]> {
  const target = new FakeTarget(["Produce"]);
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

describe.for([
  ["leader-stays-down", "Produce", "leader-crash"],
  ["leader-stays-down-under-consumer", "Fetch", "leader-crash"],
  ["coordinator-stays-down", "OffsetCommit", "coordinator-failover"],
] as const)("%s", ([name, api, crash]) => {
  const OFFLINE = [{ topic: "unreplicated", partition: 0, leader: null, isr: [2] }];

  /** Plays the scenario in a run or, without `control`, in a test. */
  async function play(target: FakeTarget, control?: Partial<ApplicationControl>, aim = {}) {
    const session = await target.open({ scenario: name, apis: [api] });
    const waitUntilServed = () => Promise.resolve(target.calls.push("wait for the client") > 0);
    const skips: string[] = [];
    await playScenario(SCENARIOS[name], aim, {
      session,
      application: control ? { ...target.application, waitUntilServed, ...control } : null,
      log: (sentence, isSkipped) => void skips.push(...(isSkipped ? [sentence] : [])),
      onPlayedAs: (other) => void skips.push(other),
    });
    return { calls: target.calls.filter((call) => /kill|move|client/.test(call)), skips };
  }

  test.for([
    [undefined, 90_000],
    [200_000, 200_000],
  ])("in a test with timeoutMs %s, gives the client %i ms", async ([timeoutMs, expected]) => {
    expect(await play(new FakeTarget([api]), undefined, { timeoutMs })).toEqual({
      calls: ['{"kind":"kill","nodes":[2]}', `wait ${expected} ms for the client`],
      skips: [],
    });
  });

  test("in a test, rejects if the client never turns to the successor", async () => {
    const target = Object.assign(new FakeTarget([api]), { failsOver: false });
    await expect(play(target)).rejects.toMatchObject({
      code: "TIMEOUT",
      message: expect.stringContaining(
        `No ${api} request reached the successor while node 2`,
      ) as string,
    });
  });

  test("in a test, waits for the client although another partition is offline", async () => {
    const target = Object.assign(new FakeTarget([api]), { partitions: OFFLINE });
    expect((await play(target)).skips).toEqual([]);
    expect(target.calls).toContain("wait 90000 ms for the client");
  });

  test.for([
    ["a run", {}],
    ["a test", undefined],
  ] as const)("in %s, does not blame a client that may need an offline partition", async (row) => {
    const target = Object.assign(new FakeTarget([api]), { partitions: OFFLINE, failsOver: false });
    const { calls, skips } = await play(target, row[1]);
    expect(calls).not.toContain("wait for the client");
    expect(skips).toEqual([expect.stringContaining("unreplicated-0"), crash]);
  });

  test("has tested no failover if there is no successor", async () => {
    const target = Object.assign(new FakeTarget([api]), { successor: null });
    expect((await play(target, {})).skips).toEqual([expect.stringContaining("successor"), crash]);
  });

  test.for([
    [1, ['{"kind":"kill","nodes":[2]}']],
    [
      2,
      [
        '{"kind":"move-leader","topic":"orders","partition":0,"to":1}',
        '{"kind":"kill","nodes":[1]}',
      ],
    ],
  ] as const)("spares node %i if it has the only bootstrap address", async ([node, faults]) => {
    expect(await play(new FakeTarget([api, api, api]), { soleBootstrapNode: node })).toEqual({
      calls: [...faults, "wait for the client"],
      skips: [],
    });
  });

  test("has tested nothing if no request follows the move from the bootstrap node", async () => {
    const { calls, skips } = await play(new FakeTarget([api]), { soleBootstrapNode: 2 });
    expect(calls).toEqual([expect.stringContaining("move-leader")]);
    expect(skips[0]).toContain(`No ${api} request reached node 1`);
  });
});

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
