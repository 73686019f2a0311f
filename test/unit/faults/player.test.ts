import { describe, expect, test } from "vitest";
import { ClusterError } from "../../../src/client/errors.ts";
import { BUILT_IN_SCENARIOS } from "../../../src/faults/scenarios/built-in.ts";
import { SCENARIOS } from "../../../src/faults/scenarios/table.ts";
import { CLUSTER_FAULTS } from "../../../src/faults/table.ts";
import type { PlanStep } from "../../../src/faults/model/plan.ts";
import { playScenario } from "../../../src/faults/play.ts";
import { PlanPlayer } from "../../../src/faults/player.ts";
import type { TriggerApi } from "../../../src/faults/model/fault-target.ts";
import type { Scenario, ScenarioResult } from "../../../src/faults/model/types.ts";
import { FakeTarget } from "./fake-target.ts";

function setUp(requests: readonly TriggerApi[], own: Readonly<Record<string, Scenario>> = {}) {
  const target = new FakeTarget(requests);
  const results: ScenarioResult[] = [];
  const player = new PlanPlayer({
    target,
    scenarios: new Map([...BUILT_IN_SCENARIOS, ...Object.entries(own)]),
    application: target.application,
    onNext: () => undefined,
    onResult: (result) => results.push(result),
  });
  const play = (...steps: PlanStep[]) => player.play(steps, () => target.calls.push("armed"));
  return { target, results, player, play };
}

describe("a fault step", () => {
  test("hits the receiver after the chosen occurrence has taken effect", async () => {
    const { target, results, play } = setUp(["Produce", "Fetch", "Produce", "Produce"]);
    await play({
      trigger: { operation: "Produce", occurrence: 2, at: "after" },
      fault: { kind: "kill", nodes: ["receiver"] },
      until: "failover",
    });
    expect(target.calls).toEqual([
      "open null",
      "armed",
      "release 0",
      "delay-response 2",
      '{"kind":"kill","nodes":[2]}',
      "release all",
      "wait for a failover",
      "close",
    ]);
    expect(results).toEqual([
      {
        name: "kill",
        metTraffic: true,
        steps: [
          "Injected kill (nodes: 2) after the Produce request for orders-0 at node 2.",
          "Node 3 became the leader of orders-0.",
        ],
      },
    ]);
  });

  test("passes over a request whose sender has nothing to expire", async () => {
    const { target, results, play } = setUp(["JoinGroup", "JoinGroup"]);
    await play({ trigger: { operation: "JoinGroup" }, fault: { kind: "expire-member" } });
    expect(target.calls.slice(2, 5)).toEqual(["expire-member 0", "release 0", "expire-member 1"]);
    expect(results).toMatchObject([{ metTraffic: true }]);
  });

  test("does not count as injected if no sender has anything to expire", async () => {
    const { results, play } = setUp(["Produce"]);
    await play({ trigger: { operation: "Produce" }, fault: { kind: "expire-transaction" } });
    expect(results).toMatchObject([
      { metTraffic: false, steps: [expect.stringMatching(/^Skipped/)] },
    ]);
  });

  test("with keep shares its session and its held request with the next step", async () => {
    const { target, play } = setUp(["Produce"]);
    await play(
      {
        trigger: { operation: "Produce" },
        fault: { kind: "stop", nodes: ["followers"] },
        keep: true,
      },
      { fault: { kind: "power-off", nodes: ["receiver"] } },
      { fault: { kind: "application-crash" } },
    );
    expect(target.calls.join(" | ")).toBe(
      'open null | armed | {"kind":"stop","nodes":[1,3]} | {"kind":"power-off","nodes":[2]} | close | ' +
        "open null | SIGSTOP | application-crash of worker#1 | SIGKILL | release all | expire 0 and abort | " +
        "resume | end of the fault | close",
    );
  });

  test("awaits its conditions in order, and continues after one that does not hold", async () => {
    const { target, results, play } = setUp([]);
    const until = [{ topics: ["typo"] }, { topics: ["orders"], isr: [2] }];
    await play(
      { fault: { kind: "isolate", node: 1 }, until, keep: true },
      { fault: { kind: "heal" } },
    );
    expect(target.calls.slice(3, -1)).toEqual([
      "release all",
      "wait for typo",
      "wait for orders",
      '{"kind":"heal"}',
    ]);
    expect(results[0]!.steps).toEqual([
      "Injected isolate (nodes: 1).",
      "The wait ended before its condition held. There is no such topic.",
      "Injected heal.",
    ]);
  });

  test("applies a request action to the trigger's request", async () => {
    const { target, play } = setUp(["Produce", "OffsetCommit"]);
    await play({ trigger: { operation: "OffsetCommit" }, fault: { kind: "drop-response" } });
    expect(target.calls).toContain("drop-response 1");
  });

  test("injects nothing, also in its kept successors, if its request does not arrive", async () => {
    const { target, results, play } = setUp(["Produce"]);
    await play(
      {
        trigger: { operation: "EndTxn" },
        fault: { kind: "isolate", node: "receiver" },
        keep: true,
      },
      { fault: { kind: "kill", nodes: ["all"] } },
    );
    expect(target.calls).toEqual(["open null", "armed", "close"]);
    expect(results).toEqual([{ name: "isolate+kill", metTraffic: false, steps: [] }]);
  });
});

describe("a fault that is relative to its request", () => {
  test.for([
    ["Produce", "move-leader", '{"kind":"move-leader","topic":"orders","partition":0}'],
    ["OffsetCommit", "move-coordinator", '{"kind":"move-coordinator","group":"billing"}'],
    ["Heartbeat", "rebalance", '{"kind":"rebalance","group":"billing"}'],
  ] as const)("at %s completes %s", async ([api, kind, injected]) => {
    const { target, play } = setUp([api]);
    await play({ trigger: { operation: api }, fault: { kind } });
    expect(target.calls).toContain(injected);
  });

  test("is skipped if the request names nothing to move", async () => {
    const { results, play } = setUp(["InitProducerId"]);
    await play({ trigger: { operation: "InitProducerId" }, fault: { kind: "move-coordinator" } });
    expect(results).toMatchObject([
      { metTraffic: false, steps: [expect.stringContaining("Skipped move-coordinator")] },
    ]);
  });

  test.for([
    ["move-coordinator", "TIMEOUT", false],
    ["rebalance", "INVALID_STATE", false],
    ["rebalance", "TIMEOUT", true],
  ] as const)("%s that fails with %s counts as injected: %s", async ([kind, code, metTraffic]) => {
    const { target, results, play } = setUp(["Heartbeat"]);
    target.injectError = new ClusterError(code, "It failed.");
    await play({ trigger: { operation: "Heartbeat" }, fault: { kind } });
    expect(results).toMatchObject([
      { metTraffic, steps: [`Could not complete ${kind}: It failed.`] },
    ]);
  });
});

describe("a step with during", () => {
  const restart = { fault: { kind: "application-restart" } } as const;
  const drop = { kind: "drop-request" } as const;

  test.for([
    ["recovery", "SIGTERM"],
    ["shutdown", "SIGTERM"],
    ["startup", "resume"],
  ] as const)("%s holds its requests just before %s", async ([during, call]) => {
    const { target, play } = setUp(["Fetch", "Metadata"]);
    await play(
      { ...restart, trigger: { operation: "Fetch" } },
      { trigger: { operation: "Metadata", during, timeoutMs: 0 }, fault: drop },
    );
    const order = target.calls.filter((each) => /^(overlap|SIGTERM|resume)/.test(each));
    expect(order[order.indexOf(call) - 1]).toBe("overlap for Metadata");
  });

  test("gets the request after its predecessor's, and reports its own result", async () => {
    const { target, results, player, play } = setUp(["Produce", "Produce"]);
    const steps = [
      { trigger: { operation: "Produce" }, fault: { kind: "drop-response" } },
      { trigger: { operation: "Produce", during: "recovery" }, fault: drop },
    ] as const;
    await play(...steps);
    expect(target.calls).toEqual(expect.arrayContaining(["drop-response 0", "drop-request 1"]));
    expect(results).toMatchObject([
      { name: "drop-response", metTraffic: true },
      { name: "drop-request", metTraffic: true },
    ]);
    expect(player.played).toEqual(steps);
  });

  test("injects nothing if its predecessor's request does not arrive", async () => {
    const { target, results, play } = setUp(["Metadata"]);
    await play(
      { scenario: "lost-ack" },
      { trigger: { operation: "Metadata", during: "recovery" }, fault: drop },
    );
    expect(target.calls).not.toContain("overlap for Metadata");
    expect(results.map(({ metTraffic }) => metTraffic)).toEqual([false, false]);
  });
});

describe("PlanPlayer", () => {
  test.for([
    { kind: "kill", nodes: [1, 4] },
    { kind: "move-leader", to: 4 },
    { kind: "reassign", topic: "orders", partition: 0, replicas: [4, 1] },
  ] as const)("rejects an unknown node in $kind", async (fault) => {
    const { player } = setUp([]);
    await expect(player.check([{ fault }])).rejects.toThrow(
      "Unknown node 4 in the plan. The nodes are 1, 2, 3.",
    );
  });

  test("rejects a fault on the application that overlaps with a scenario on the application", async () => {
    const { player } = setUp([]);
    const trigger = { operation: "JoinGroup", during: "recovery" } as const;
    const fault = { kind: "application-crash" } as const;
    const freeze = { scenario: "application-freeze" };
    await player.check([{ scenario: "lost-ack" }, { trigger, fault }, freeze, { fault }]);
    await expect(player.check([freeze, { trigger, fault }])).rejects.toThrow(
      "application-crash in step 2 of the plan cannot overlap with application-freeze",
    );
    const kept = { trigger, fault: { kind: "heal" }, keep: true } as const;
    await expect(player.check([freeze, kept, { fault }])).rejects.toThrow("in step 3");
  });

  test("closes every session after a scenario has failed, and keeps only the steps that began", async () => {
    const broken: Scenario = {
      apis: ["Produce"],
      needs: [],
      play: () => Promise.reject(new Error("typo")),
    };
    const { target, player, play } = setUp(["Produce", "Produce"], { broken });
    await expect(play({ scenario: "broken" }, { scenario: "lost-ack" })).rejects.toThrow("typo");
    expect(target.calls).toEqual(["open broken", "armed", "close", "open lost-ack", "close"]);
    expect(player.played).toEqual([{ scenario: "broken" }]);
  });

  test("lets the application start if there are no steps", async () => {
    const { target, play } = setUp([]);
    await play();
    expect(target.calls).toEqual(["armed"]);
  });

  test("rejects an unknown scenario, and one that needs what the target cannot do", async () => {
    const { target, player } = setUp([]);
    target.available = ["requests"];
    await player.check([{ scenario: "lost-ack" }, { scenario: "application-crash" }]);
    await expect(player.check([{ scenario: "typo" }])).rejects.toThrow('Unknown scenario "typo"');
    await expect(player.check([{ scenario: "power-loss-all" }])).rejects.toThrow(
      'power-loss-all needs the capability "power"',
    );
    await expect(player.check([{ fault: { kind: "heal" } }])).rejects.toThrow(
      'heal needs the capability "network"',
    );
  });
});

test.for(Object.entries(SCENARIOS))(
  "%s declares everything that it needs",
  async ([name, scenario]) => {
    const target = new FakeTarget([...scenario.apis, ...scenario.apis]);
    const session = await target.open({ scenario: name, apis: scenario.apis });
    const used = new Set<string>();
    const use = (capability: string): Promise<void> => Promise.resolve(void used.add(capability));
    const hit = (): Promise<boolean> => use("application").then(() => true);
    const context = { session, application: null, log: () => undefined };
    const observed: Scenario = {
      ...scenario,
      play: (run, request) =>
        scenario.play(
          {
            ...run,
            allowTraffic: () => Promise.resolve(),
            inject: ({ kind }) => use(CLUSTER_FAULTS[kind].needs),
            failRequest: (_, { action }) =>
              use(
                action === "kill" || action === "power-off"
                  ? CLUSTER_FAULTS[action].needs
                  : "requests",
              ),
            timeOutTransaction: () => use("admin").then(() => true),
            timeOutSession: () => use("admin").then(() => true),
            expectWriteError: (_error, inject) => hit().then(inject),
            allowTrafficUntilDiskFails: () => use("disks"),
            failRequestsFor: async (_, faults) => (faults.length > 0 ? use("requests") : undefined),
            lagMetadata: () => use("requests"),
            moveLeaders: () => use("admin"),
            crashApplication: hit,
            restartApplication: hit,
            freezeApplication: () => use("admin").then(hit),
          },
          request,
        ),
    };
    expect((await playScenario(observed, {}, context)) || used.has("application")).toBe(true);
    expect(scenario.needs).toEqual(expect.arrayContaining([...used]));
  },
);
