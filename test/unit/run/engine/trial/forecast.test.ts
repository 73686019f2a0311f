import { expect, test } from "vitest";
import {
  Forecast,
  type ForecastDependencies,
} from "../../../../../src/run/engine/trial/forecast.ts";
import type { Scenario } from "../../../../../src/faults/model/types.ts";

const scenarioOf = (estimatedMs: Scenario["estimatedMs"]): Scenario => ({
  apis: [],
  needs: [],
  estimatedMs,
  play: () => Promise.resolve(),
});
const scenarios = new Map([
  ["crash", scenarioOf(20_000)],
  ["outage", scenarioOf((outageMs) => outageMs)],
]);

/** A crash has taken `firstMs`. A second one has just begun at the time 100,000, and an outage follows. */
function forecastOf({ firstMs = 20_000, isSuspect = false, durationMs = 0, bails = false } = {}) {
  const awaited = { inputs: [1], timeoutMs: 90_000 };
  const dependencies: ForecastDependencies = {
    steps: {
      ended: [{ name: "crash", startMs: 0, endMs: firstMs }],
      running: { names: ["crash"], startMs: 100_000 },
    },
    faults: { upcoming: ["outage"], endMs: durationMs },
    likely: { current: isSuspect ? { kind: "missing", count: 1, steps: [], awaited } : null },
    liveness: { wait: null, goalName: "recovery", expiredWaitCount: 0 },
  };
  return new Forecast(dependencies, { scenarios, outageMs: 35_000, durationMs, bails });
}

test.for([
  ["a typical application", {}, 55_000],
  ["a slow application, whose outage takes no longer", { firstMs: 60_000 }, 75_000],
  ["a likely finding", { isSuspect: true }, 145_000],
  ["a likely finding that ends the run", { isSuspect: true, bails: true }, 90_000],
  ["a duration", { durationMs: 600_000 }, 500_000],
  ["no time limit", { durationMs: Infinity }, null],
] as const)("estimates the time left with %s", ([, options, remainingMs]) => {
  expect(forecastOf(options).remainingMsAt(100_000)).toBe(remainingMs);
});

test("counts the steps, unless the run has a duration", () => {
  expect(forecastOf()).toMatchObject({ step: { name: "crash", number: 2 }, stepCount: 3 });
  expect(forecastOf({ durationMs: 600_000 }).stepCount).toBeNull();
});
