import { expect, test } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import { LikelyFindings } from "../../../../../src/harness/checks/likely-findings.ts";
import { configOf } from "../../../../../src/run/engine/config.ts";
import {
  FaultPhase,
  type FaultPhaseDependencies,
} from "../../../../../src/run/engine/phases/faults.ts";
import { Recovery } from "../../../../../src/run/engine/phases/recovery.ts";
import { FixedPlan } from "../../../../../src/run/engine/strategies/fixed-plan.ts";
import { scenariosOf } from "../../../../../src/run/engine/strategies/rounds.ts";
import { ScriptedRun } from "../../../harness/checks/support/scripted-run.ts";
import { FakeTarget } from "../../../harness/faults/fake-target.ts";
import { ScriptedState } from "./support.ts";

const OPTIONS = { command: ["app"], feed: "topic:orders", expect: ["topic:invoices"] };
const PLAN = [...Array<string>(20).fill("lost-ack"), "invalid-input"];

/** Plays the plan against a pipeline. Each step delays one input by `delayMs`, and the first `stallCount` stall it. */
async function play({
  plan = PLAN,
  delayMs = 0,
  stallCount = 0,
  restartHelps = true,
  checkPasses = true,
  bail = false,
  principle = "idempotent-output",
}) {
  const known = [{ principle, after: ["kafka"], reason: "known" }];
  const state = new ScriptedState();
  const run = new ScriptedRun({ known });
  const { liveness, nowMs: startMs } = run;
  const { signal } = new AbortController();
  const likely = new LikelyFindings(run.views, {}, ignore);
  const dueMs = new Map<number, number>();
  let stepCount = 0;
  let isStalled = false;
  const append = run.append.bind(run);
  state.append = run.append = (fact) => {
    append(fact);
    likely.read(run.events.at(-1)!);
  };
  state.onTick = () => {
    run.nowMs = state.nowMs;
    run.accept(0);
    run.deliver((_, input) => !isStalled && run.nowMs >= (dueMs.get(input) ?? 0));
  };
  state.tick();
  const recovery = new Recovery(state, liveness, {
    restart: () => Promise.resolve(void (isStalled = !restartHelps)),
    skip: () => Promise.resolve(false),
    clusterProblems: () => Promise.resolve([]),
  });
  const dependencies = {
    state,
    timeline: state,
    recovery,
    likely,
    application: null,
    onResult: ignore,
    strategy: new FixedPlan(
      plan.map((scenario) => ({ scenario, pauseMs: 0 })),
      1_000,
    ),
    target: new FakeTarget([]),
    waitForCheck: () => Promise.resolve(checkPasses),
    onNext([name]: string[]) {
      isStalled = ++stepCount <= stallCount;
      if (name === "lost-ack") dueMs.set(liveness.deliveries.ids.length, run.nowMs + delayMs);
      run.accept(0);
    },
  } as unknown as FaultPhaseDependencies;
  await new FaultPhase(dependencies, {
    ...configOf({ ...OPTIONS, bail }),
    durationMs: 0,
  }).play(signal);
  await recovery.waitFor("end", signal);
  const catchUps = run.events.filter((each) => "goal" in each && each.goal === "catch-up");
  return { stepCount, catchUps, seconds: (state.nowMs - startMs) / 1_000, ...run.finish() };
}

test.for([false, true])(
  "harm-stays: with bail=%s, each step waits for the retry that the previous one has caused",
  async (bail) => {
    const result = await play({ plan: PLAN.slice(0, 3), delayMs: 60_000, bail });
    expect(result).toMatchObject({ stepCount: 3, stalls: [], doubts: [] });
    expect(Math.floor(result.seconds / 60)).toBe(3);
  },
);

test.for([
  ["no input is left behind", {}, 0],
  ["an input is lost", { delayMs: Infinity }, 1],
  ["its loss may be known", { delayMs: Infinity, principle: "acks-all" }, 1],
] as const)("one-wait: later steps do not wait if %s", async ([, options, count]) => {
  const plan = ["lost-ack", "leader-move", "leader-move", "leader-move"];
  const { stepCount, catchUps } = await play({ plan, ...options });
  // The final catch-up follows every plan.
  expect([stepCount, catchUps.length]).toEqual([plan.length, count + 1]);
});

test.for([false, true])(
  "one-wait: lost input costs one timeout, and bail=%s decides whether steps follow",
  async (bail) => {
    const { stepCount, seconds, hasRecoveryEnded } = await play({ delayMs: Infinity, bail });
    expect([stepCount < PLAN.length, Math.floor(seconds / 90), hasRecoveryEnded]).toEqual([
      bail,
      1,
      true,
    ]);
  },
);

test.for([
  ["the steps go on after a restart", { stallCount: 1 }, PLAN.length, 1],
  ["they end if the restart does not help", { stallCount: 1, restartHelps: false }, 1, 1],
  ["they end at the second stall, which gets no timeout", { stallCount: Infinity }, 2, 1],
  [
    "they go on if stalls may be known",
    { stallCount: 4, principle: "keep-working", bail: true },
    PLAN.length,
    4,
  ],
  ["with bail, they end at the first", { stallCount: 1, bail: true }, 1, 1],
] as const)("harm-stays: a stall is reported, and %s", async ([, options, steps, count]) => {
  const { stepCount, stalls, doubts } = await play(options);
  expect([stepCount, stalls.length, doubts]).toEqual([steps, count, []]);
});

test.for(["invalid-input", "application-restart", "write-rejection"])(
  "%s follows only a check that passes",
  async (name) => {
    const plan = ["lost-ack", "lost-ack", name];
    expect((await play({ plan, checkPasses: false })).stepCount).toBe(2);
  },
);

test("a set has its restarts and rebalances first", () => {
  const names = scenariosOf(["default"], configOf(OPTIONS)).map(({ name }) => name);
  const order = [
    "application-crash",
    "revocation",
    "aborted-transaction",
    "backlog",
    "lost-ack",
    "invalid-input",
  ];
  expect(names.filter((name) => order.includes(name))).toEqual(order);
});
