import { describe, expect, test } from "vitest";
import { SCENARIOS } from "../../../src/scenarios/built-in.ts";
import { roundsOf, selectScenarios } from "../../../src/scenarios/rounds.ts";

const scenarios = new Map(Object.entries(SCENARIOS));

function stepsOf(faults: string, seed: number, count: number) {
  const rounds = roundsOf(selectScenarios(faults.split(","), scenarios), scenarios, seed);
  return Array.from({ length: count }, () => rounds.next()).flatMap((step) =>
    step.done === true ? [] : step.value,
  );
}

const namesIn = (steps: ReturnType<typeof stepsOf>) => steps.map(({ scenario }) => scenario);

describe("the rounds of scenarios", () => {
  test("are the same for the same seed, and differ for another", () => {
    expect(stepsOf("all", 7, 50)).toEqual(stepsOf("all", 7, 50));
    expect(namesIn(stepsOf("all", 7, 50))).not.toEqual(namesIn(stepsOf("all", 8, 50)));
  });

  test.for([1, 2, 3])("begin with three scenarios without a gap for seed %i", (seed) => {
    expect(
      stepsOf("default", seed, 4).map(({ scenario, pauseMs }) => [scenario, pauseMs !== undefined]),
    ).toEqual([
      ["lost-ack", false],
      ["retriable-errors", false],
      ["unreplicated-tail", true],
      ["power-loss-all", true],
    ]);
  });

  test("have every scenario once in each round", () => {
    const first = ["unreplicated-tail", "leader-crash", "zombie-leader", "lost-ack"];
    const names = namesIn(stepsOf(first.join(), 1, 12));
    expect(names.slice(0, 4)).toEqual(first);
    for (const start of [4, 8])
      expect(new Set(names.slice(start, start + 4))).toEqual(new Set(first));
  });

  test("are empty for none", () => {
    expect(stepsOf("none", 1, 1)).toEqual([]);
  });
});

test("selectScenarios expands sets, drops repetitions and rejects an unknown name", () => {
  const selected = selectScenarios(["leader-crash", "default"], scenarios);
  expect(selected).toEqual([
    "leader-crash",
    "lost-ack",
    "retriable-errors",
    "unreplicated-tail",
    "power-loss-all",
    "coordinator-failover",
  ]);
  expect(() => selectScenarios(["constructor"], scenarios)).toThrow(
    'Unknown scenario "constructor"',
  );
});
