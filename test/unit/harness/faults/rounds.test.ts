import { describe, expect, test } from "vitest";
import { SCENARIOS } from "../../../../src/harness/faults/scenarios/table.ts";
import { Rounds, selectScenarios } from "../../../../src/harness/faults/rounds.ts";
import type { Situation } from "../../../../src/harness/faults/types.ts";
import { ScriptedState } from "../engine/phases/support.ts";
import { COMMAND } from "./situation.ts";

const scenarios = new Map(Object.entries(SCENARIOS));
const OPTIONS = { isHurried: false, maxPatienceMs: 45_000 };

function setUp(faults: string, seed = 1) {
  const state = new ScriptedState();
  const rounds = new Rounds(
    selectScenarios(faults.split(","), scenarios, COMMAND),
    scenarios,
    state.traffic,
    seed,
  );
  /** Plays the rest of the round, and returns each scenario with its topic. */
  const finishRound = (metTraffic = true): string[] => {
    const played: string[] = [];
    for (let steps; (steps = rounds.next(OPTIONS)).length > 0;) {
      for (const { scenario, topic = "" } of steps.map(({ step }) => step)) {
        played.push(`${scenario} ${topic}`.trim());
        rounds.onResult({ name: scenario, metTraffic, steps: [] });
      }
    }
    return played;
  };
  return { state, rounds, finishRound };
}

describe("a round", () => {
  test("has only the scenarios for a consumer's requests, and grows when it commits", () => {
    const { state, rounds, finishRound } = setUp("default");
    state.send("Fetch");
    state.send("Heartbeat", { group: "billing" });
    expect(finishRound()).toEqual(["leader-crash", "rebalance-storm"]);
    state.send("OffsetCommit", { group: "billing" });
    expect(finishRound()).toEqual(["coordinator-failover"]);
    expect(rounds.planned(false)).toHaveLength(3);
  });

  test("aims at a careless writer too, although a careful one writes first and more", () => {
    const { state, finishRound } = setUp("unreplicated-tail");
    state.sendSteadily("Produce", { topic: "in" });
    state.send("Produce", { topic: "out", acks: 1 });
    expect(finishRound()).toEqual(["unreplicated-tail in", "unreplicated-tail out"]);
  });

  test.for([
    [{}, []],
    [{ minInsyncReplicas: 1 }, []],
    [{ minInsyncReplicas: 1, flushMessages: null }, ["isr-shrink-power-loss rare"]],
    [{ isUncleanElectionEnabled: true }, ["unclean-election rare"]],
    [{ isUncleanElectionEnabled: true, replicationFactor: 1 }, []],
  ] as const)("for a written topic with %j adds %j", ([config, expected]) => {
    const { state, finishRound } = setUp("default");
    const safe = {
      replicationFactor: 3,
      minInsyncReplicas: 2,
      flushMessages: 1,
      isUncleanElectionEnabled: false,
    };
    state.sendSteadily("Produce", { topic: "busy" });
    state.send("Produce", { topic: "rare" });
    finishRound();
    state.traffic.topicConfigs.set("busy", safe).set("rare", { ...safe, ...config });
    expect(finishRound()).toEqual(expected);
  });

  test("begins without a gap up to the first long scenario for a short command", () => {
    const { state, rounds } = setUp("default");
    state.send("Produce");
    const steps = rounds.next({ ...OPTIONS, isHurried: true }).map(({ step }) => step);
    expect(steps.map(({ scenario, pauseMs }) => [scenario, pauseMs !== undefined])).toEqual([
      ["lost-ack", false],
      ["retriable-errors", false],
      ["leader-move", false],
      ["unreplicated-tail", true],
    ]);
  });

  test("writes the length of an outage into its steps, for a replay", () => {
    const { state, rounds } = setUp("long-outage");
    state.send("Produce");
    expect(rounds.next({ ...OPTIONS, outageMs: 700 })).toMatchObject([{ step: { outageMs: 700 } }]);
  });

  test("does not wait again for requests that have ceased, although it has planned for them", () => {
    const { state, rounds, finishRound } = setUp("lost-ack,zombie-leader,coordinator-failover");
    state.send("Produce");
    expect(finishRound(false)).toEqual(["lost-ack orders"]);
    expect(rounds.planned(true).map(({ name }) => name)).toEqual(["lost-ack", "zombie-leader"]);
  });

  test("after the first has every scenario once, in an order that the seed determines", () => {
    const secondRoundOf = (seed: number): string[] => {
      const { state, rounds, finishRound } = setUp("all", seed);
      state.send("Produce");
      const first = finishRound();
      rounds.beginRound();
      const second = finishRound();
      expect(second.toSorted()).toEqual(first.toSorted());
      return second;
    };
    expect(secondRoundOf(7)).toEqual(secondRoundOf(7));
    expect(secondRoundOf(7)).not.toEqual(secondRoundOf(8));
  });
});

describe("selectScenarios", () => {
  const namesOf = (situation: Partial<Situation>, ...faults: string[]) =>
    selectScenarios(faults, scenarios, { ...COMMAND, ...situation }).map(({ name }) => name);

  test.for<[Partial<Situation>, string[]]>([
    [{}, []],
    [{ isService: true }, ["restart"]],
    [
      { isService: true, survivesKill: true, instanceCount: 2 },
      ["restart", "crash", "crash-before-commit", "freeze", "scale"],
    ],
  ])("chooses the application faults for %o", ([situation, expected]) => {
    expect(namesOf(situation, "default").filter((name) => name.startsWith("application-"))).toEqual(
      expected.map((name) => `application-${name}`),
    );
  });

  test("leaves the power loss of all nodes out under the kafka profile, unless it is named", () => {
    expect(namesOf({ profile: "kafka" }, "default")).not.toContain("power-loss-all");
    expect(namesOf({ profile: "kafka" }, "default", "power-loss-all")).toContain("power-loss-all");
  });

  test.for<[string, Partial<Situation>]>([
    ["new-broker-address", { hasFixedAddresses: true }],
    ["reassignment", { brokerCount: 1 }],
    ["truncation", { hasTopicFeed: false }],
    ["expired-sasl-sessions", { hasSasl: false }],
  ])("leaves %s out of all scenarios for %o", ([name, obstacle]) => {
    const fit = { hasTopicFeed: true, hasSasl: true };
    expect(namesOf(fit, "all")).toContain(name);
    expect(namesOf({ ...fit, ...obstacle }, "all")).not.toContain(name);
  });

  test("keeps a service's leader and coordinator down, instead of restarting them at once", () => {
    const names = namesOf({ isService: true }, "default");
    expect(names).toEqual(expect.arrayContaining(["leader-stays-down", "coordinator-stays-down"]));
    for (const name of ["leader-crash", "coordinator-failover", "long-outage"])
      expect(names).not.toContain(name);
  });

  test("rejects an unknown name", () => {
    expect(() => namesOf({}, "constructor")).toThrow('Unknown scenario "constructor"');
  });
});
