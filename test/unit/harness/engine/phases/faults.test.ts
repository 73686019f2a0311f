import { expect, test } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import { Traffic } from "../../../../../src/harness/checks/traffic.ts";
import { configOf } from "../../../../../src/harness/engine/config.ts";
import {
  FaultPhase,
  type FaultPhaseDependencies,
} from "../../../../../src/harness/engine/phases/faults.ts";
import { Rounds } from "../../../../../src/harness/engine/strategies/rounds.ts";
import type { Point } from "../../../../../src/harness/engine/strategies/strategy.ts";
import { FakeTarget } from "../../faults/fake-target.ts";

/** Plays one point once for each of `topics`, of which only "orders" gets a write. Returns the topics in the saved plan. */
async function savedTopicsAfter(topics: readonly string[], isPlanned: boolean) {
  const config = configOf({ command: ["app"], service: true });
  const points = topics.map((topic): Point => ({
    id: "lost-ack",
    steps: [{ scenario: "lost-ack", topic }],
  }));
  const planned = isPlanned ? points.slice(0, 1) : [];
  const strategy = Object.assign(new Rounds(new Traffic(), { names: [], seed: 1 }, config), {
    planned: () => planned,
    next: () => points.splice(0, 1),
  });
  const targets = topics.map((topic) => new FakeTarget(topic === "orders" ? ["Produce"] : []));
  const dependencies = {
    strategy,
    target: { open: () => targets.shift()!.open({ scenario: "lost-ack", apis: ["Produce"] }) },
    application: null,
    timeline: { append: ignore },
    state: { traffic: new Traffic(), until: () => Promise.resolve(true) },
    recovery: { liveness: { hasRecovered: true }, waitFor: () => true },
    waitForCheck: () => true,
    onNext: ignore,
    onResult: ignore,
  } as unknown as FaultPhaseDependencies;
  const faults = new FaultPhase(dependencies, { ...config, durationMs: 0 });
  await faults.play(new AbortController().signal);
  return faults.played.map((step) => ("scenario" in step ? step.topic : null));
}

test.for<[string, string[], boolean, string[]]>([
  ["lacks a miss whose second try has hit", ["idle", "orders"], true, ["orders"]],
  ["lacks a miss that is not planned", ["idle"], false, []],
  ["has a miss that has made the run inconclusive", ["idle"], true, ["idle"]],
])("the plan for a replay %s", async ([, topics, isPlanned, saved]) => {
  expect(await savedTopicsAfter(topics, isPlanned)).toEqual(saved);
});
