import { describe, expect, test } from "vitest";
import { parseDuration, parseFaults } from "../../../src/cli/run/command.ts";
import { planOf } from "../../../src/scenarios/rounds.ts";

function burstsOf(faults: string, seed: number, count: number) {
  const plan = planOf(parseFaults(faults), seed);
  return Array.from({ length: count }, () => plan.next()).flatMap((step) =>
    step.done === true ? [] : step.value,
  );
}

const namesIn = (bursts: ReturnType<typeof burstsOf>) =>
  bursts.map(({ scenarios }) => scenarios.map(({ name }) => name));

describe("the fault plan", () => {
  test("is the same for the same seed, and differs for another", () => {
    expect(burstsOf("all", 7, 50)).toEqual(burstsOf("all", 7, 50));
    expect(namesIn(burstsOf("all", 7, 50))).not.toEqual(namesIn(burstsOf("all", 8, 50)));
  });

  test.for([1, 2, 3])("begins with three scenarios without a gap for seed %i", (seed) => {
    expect(namesIn(burstsOf("default", seed, 2))).toEqual([
      ["lost-ack", "retriable-errors", "unreplicated-tail"],
      ["power-loss-all"],
    ]);
  });

  test("has every scenario once in each round", () => {
    const names = namesIn(burstsOf("kill,partition,lost-ack", 1, 12)).flat();
    const first = ["unreplicated-tail", "leader-crash", "zombie-leader", "lost-ack"];
    expect(names.slice(0, 4)).toEqual(first);
    for (const start of [4, 8])
      expect(new Set(names.slice(start, start + 4))).toEqual(new Set(first));
  });

  test("is empty for none", () => {
    expect(burstsOf("none", 1, 1)).toEqual([]);
  });
});

describe("the options of holdfast run", () => {
  test("--faults expands short names and drops repetitions", () => {
    expect(parseFaults("app-kill, power-off,power-loss-all")).toEqual([
      "application-crash",
      "power-loss-all",
      "isr-shrink-power-loss",
    ]);
    expect(() => parseFaults("kill,constructor")).toThrow('Unknown fault "constructor"');
  });

  test.for<[string, number]>([
    ["25", 25_000],
    ["1.5s", 1_500],
    ["200ms", 200],
    ["5m", 300_000],
    ["unlimited", Infinity],
  ])("--duration %s is %d ms", ([text, durationMs]) => {
    expect(parseDuration(text)).toBe(durationMs);
  });

  test.for(["0", "-1s", "soon", ""])("--duration rejects %j", (text) => {
    expect(() => parseDuration(text)).toThrow("Expected a time");
  });
});
