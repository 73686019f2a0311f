import { expect, test } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import { RunViews } from "../../../../../src/audit/checks/trial/views.ts";
import { ObservedTraffic } from "../../../../../src/audit/checks/processes/process-traffic.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import {
  FaultPhase,
  type FaultPhaseDependencies,
} from "../../../../../src/run/engine/phases/faults.ts";
import { Rounds } from "../../../../../src/run/engine/strategies/rounds.ts";
import type { Point } from "../../../../../src/run/engine/strategies/strategy.ts";
import type { Finding } from "../../../../../src/index.ts";
import { ScriptedRun } from "../../../audit/checks/support/scripted-run.ts";
import { FakeTarget } from "../../../faults/fake-target.ts";

/** Plays each point against the next of `targets`. */
async function phaseAfter(
  points: Point[],
  planned: readonly Point[],
  targets: FakeTarget[],
  application: object | null = null,
) {
  const config = configOf({ command: ["app"], service: true });
  const strategy = Object.assign(new Rounds(new RunViews(), { names: [], seed: 1 }, config), {
    planned: () => planned,
    next: () => points.splice(0, 1),
  });
  const dependencies = {
    strategy,
    target: { open: () => targets.shift()!.open({ scenario: "lost-ack", apis: ["Produce"] }) },
    application,
    timeline: { append: ignore },
    state: { nowMs: 0, traffic: new ObservedTraffic(), until: () => Promise.resolve(true) },
    recovery: { liveness: { hasRecovered: true, starts: { connectMs: 0 } }, waitFor: () => true },
    waitForCheck: () => true,
    onNext: ignore,
    onResult: ignore,
  } as unknown as FaultPhaseDependencies;
  const faults = new FaultPhase(dependencies, { ...config, durationMs: 0 });
  await faults.play(new AbortController().signal);
  return faults;
}

async function savedPlanAfter(points: Point[], planned: readonly Point[], targets: FakeTarget[]) {
  return (await phaseAfter(points, planned, targets)).played;
}

/** Plays one point once for each of `topics`, of which only "orders" gets a write. Returns the topics in the saved plan. */
async function savedTopicsAfter(topics: readonly string[], isPlanned: boolean) {
  const points = topics.map((topic): Point => ({
    id: "lost-ack",
    steps: [{ scenario: "lost-ack", topic }],
  }));
  const targets = topics.map((topic) => new FakeTarget(topic === "orders" ? ["Produce"] : []));
  const saved = await savedPlanAfter(points, isPlanned ? points.slice(0, 1) : [], targets);
  return saved.map((step) => ("scenario" in step ? step.topic : null));
}

test.for<[string, string[], boolean, string[]]>([
  ["lacks a miss whose second try has hit", ["idle", "orders"], true, ["orders"]],
  ["lacks a miss that is not planned", ["idle"], false, []],
  ["has a miss that has made the run inconclusive", ["idle"], true, ["idle"]],
])("the plan for a replay %s", async ([, topics, isPlanned, saved]) => {
  expect(await savedTopicsAfter(topics, isPlanned)).toEqual(saved);
});

test("the plan for a replay repeats the harm of a step that has not reached its state", async () => {
  const points = [{ id: "revocation", steps: [{ scenario: "revocation", seed: 7 }] }];
  const saved = await savedPlanAfter(points, [], [new FakeTarget(["Heartbeat"])]);
  expect(saved).toMatchObject([{ scenario: "rebalance-storm", seed: 7 }]);
});

test.for([
  ["states the size that its backlog had", "backlog", [{ scenario: "backlog", inputCount: 3 }]],
  ["is left out if its fault has missed and need not hit", "backlogged/commit-error", []],
] as const)("a failed step %s", async ([, scenario, expected]) => {
  const points = [{ id: scenario, steps: [{ scenario }] }];
  const feed = { topic: null, pileUp: () => Promise.resolve([1, 2, 3]), haveArrived: () => true };
  const faults = await phaseAfter(points, [], [new FakeTarget(["OffsetCommit", "Fetch"])], {
    feed,
  });
  const error = { startMs: 0, endMs: 0, fault: null, trace: { steps: [] } } as unknown as Finding;
  expect(faults.stepsBehind([error])).toMatchObject(expected);
});

test.for([
  [15_000, 90_000],
  [300_000, 300_000],
])("a recovery timeout of %i ms gives the steps %i ms", ([recoveryTimeoutMs, stepTimeoutMs]) => {
  const { liveness } = new ScriptedRun({ recoveryTimeoutMs: recoveryTimeoutMs! });
  expect(liveness).toMatchObject({ timeoutMs: recoveryTimeoutMs, stepTimeoutMs });
});
