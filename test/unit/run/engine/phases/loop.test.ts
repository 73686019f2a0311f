import { describe, expect, test } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import { LikelyFindings } from "../../../../../src/audit/checks/trial/likely-findings.ts";
import type { RunFact } from "../../../../../src/timeline/run-events.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import { FaultPhase } from "../../../../../src/run/engine/phases/faults.ts";
import { Recovery } from "../../../../../src/run/engine/phases/recovery.ts";
import { FixedPlan } from "../../../../../src/run/engine/strategies/fixed-plan.ts";
import { type RunChanges, ScriptedRun } from "../../../audit/checks/support/scripted-run.ts";
import { FakeTarget } from "../../../faults/fake-target.ts";
import { ScriptedState } from "./support.ts";

const OPTIONS = { command: ["app"], feed: "topic:orders", expect: ["topic:invoices"] };
const LONG_PLAN = [...Array<string>(20).fill("lost-ack"), "invalid-input"];
const RECOVERY_TIMEOUT_MS = 90_000;

/** How the application responds to the steps. By default, they do it no harm. */
interface Behavior {
  /** How long each `lost-ack` step delays one input. Infinity loses the input. */
  readonly retryDelayMs?: number;
  /** The number of steps, from the first, at which the application stalls. */
  readonly stallingStepCount?: number;
  readonly staysStalledAfterRestart?: boolean;
  /** Whether its partition delivers nothing from the start. */
  readonly startsStalled?: boolean;
}

/** A service that gets an input each second and at each step, and writes it to its sink. */
class ScriptedApplication {
  stepCount = 0;
  readonly #run: ScriptedRun;
  readonly #behavior: Behavior;
  /** The time of the retry of each delayed input, by its number. */
  readonly #retryTimesMs = new Map<number, number>();
  #isStalled: boolean;

  constructor(run: ScriptedRun, behavior: Behavior) {
    this.#run = run;
    this.#behavior = behavior;
    this.#isStalled = behavior.startsStalled === true;
  }

  onSecond(nowMs: number): void {
    this.#run.nowMs = nowMs;
    this.#run.accept(0);
    this.#run.deliver(
      (_partition, input) => !this.#isStalled && nowMs >= (this.#retryTimesMs.get(input) ?? 0),
    );
  }

  onStep(names: readonly string[]): void {
    const { retryDelayMs = 0, stallingStepCount = 0 } = this.#behavior;
    this.stepCount += 1;
    this.#isStalled = this.stepCount <= stallingStepCount;
    const nextInput = this.#run.liveness.deliveries.ids.length;
    if (names.includes("lost-ack"))
      this.#retryTimesMs.set(nextInput, this.#run.nowMs + retryDelayMs);
    this.#run.accept(0);
  }

  restart(): Promise<void> {
    this.#isStalled = this.#behavior.staysStalledAfterRestart === true;
    return Promise.resolve();
  }
}

/** A scripted run that also predicts its findings, which `bail` acts on. */
class PredictingRun extends ScriptedRun {
  readonly #likely = new LikelyFindings(this.views, {}, ignore);

  constructor(changes: RunChanges) {
    super(changes);
    for (const event of this.events) this.#likely.read(event);
  }

  get likely(): LikelyFindings {
    return this.#likely;
  }

  override append(fact: RunFact): void {
    super.append(fact);
    // The base class appends the first events before this class has its fields.
    if (#likely in this) this.#likely.read(this.events.at(-1)!);
  }
}

/** A live state whose facts become the events of a scripted run. */
class RecordedState extends ScriptedState {
  readonly #run: ScriptedRun;

  constructor(run: ScriptedRun, application: ScriptedApplication) {
    super();
    this.#run = run;
    this.onTick = () => application.onSecond(this.nowMs);
  }

  override append(fact: RunFact): void {
    this.#run.append(fact);
  }
}

interface PlayOptions extends Behavior {
  /** The scenario of each step. Default: `LONG_PLAN`. */
  readonly plan?: readonly string[];
  readonly bail?: boolean;
  /** Whether the option `check` passes. Default: true. */
  readonly checkPasses?: boolean;
  /** The principle of the run's `known` entry. The default matches neither a loss nor a stall. */
  readonly knownPrinciple?: string;
}

/** Plays a plan against a scripted application, then waits for the end of the run. */
async function play({
  plan = LONG_PLAN,
  bail = false,
  checkPasses = true,
  knownPrinciple = "idempotent-output",
  ...behavior
}: PlayOptions) {
  const run = new PredictingRun({
    known: [{ principle: knownPrinciple, after: ["kafka"], reason: "known" }],
  });
  const application = new ScriptedApplication(run, behavior);
  const state = new RecordedState(run, application);
  const recovery = new Recovery(state, run.liveness, {
    restart: () => application.restart(),
    skip: () => Promise.resolve(false),
    clusterProblems: () => Promise.resolve([]),
  });
  const steps = plan.map((scenario) => ({ scenario, pauseMs: 0 }));
  const phase = new FaultPhase(
    {
      state,
      timeline: state,
      recovery,
      likely: run.likely,
      strategy: new FixedPlan(steps, 1_000),
      target: new FakeTarget([]),
      application: null,
      waitForCheck: () => Promise.resolve(checkPasses),
      onNext: (names) => application.onStep(names),
      onResult: ignore,
    },
    { ...configOf({ ...OPTIONS, bail }), durationMs: 0 },
  );
  const startMs = state.nowMs;
  const { signal } = new AbortController();
  state.tick();
  await phase.play(signal);
  await recovery.waitFor("end", signal);
  return {
    ...run.finish(),
    stepCount: application.stepCount,
    elapsedMs: state.nowMs - startMs,
    /** The number of waits for all input so far, including the one that follows every plan. */
    catchUpCount: run.events.filter((event) => "goal" in event && event.goal === "catch-up").length,
  };
}

describe("harm-stays: a delayed input", () => {
  test.for([false, true])("arrives before the next step begins, with bail=%s", async (bail) => {
    const plan = ["lost-ack", "lost-ack", "lost-ack"];
    const retryDelayMs = 60_000;
    const { stepCount, stalls, doubts, elapsedMs } = await play({ plan, retryDelayMs, bail });
    expect(stepCount).toBe(3);
    expect(stalls).toEqual([]);
    expect(doubts).toEqual([]);
    expect(elapsedMs).toBeGreaterThanOrEqual(3 * retryDelayMs);
    expect(elapsedMs).toBeLessThan(4 * retryDelayMs);
  });
});

describe("a partition that has never delivered", () => {
  test("stalls before the first step, which is played once a restart has helped", async () => {
    const { stalls, stepCount } = await play({ plan: ["lost-ack"], startsStalled: true });
    expect([stalls, stepCount]).toMatchObject([[{ isRestarted: true }], 1]);
  });

  test("gets no step if a restart does not help", async () => {
    const { stepCount } = await play({ startsStalled: true, staysStalledAfterRestart: true });
    expect(stepCount).toBe(0);
  });
});

describe("one-wait: later steps", () => {
  const plan = ["lost-ack", "leader-move", "leader-move", "leader-move"];

  test("do not wait if no input is left behind", async () => {
    const { stepCount, catchUpCount } = await play({ plan });
    expect(stepCount).toBe(4);
    expect(catchUpCount).toBe(1);
  });

  test("wait only once for a lost input", async () => {
    const { stepCount, catchUpCount } = await play({ plan, retryDelayMs: Infinity });
    expect(stepCount).toBe(4);
    expect(catchUpCount).toBe(2);
  });

  test("wait only once for a lost input that a known entry may match", async () => {
    const { stepCount, catchUpCount } = await play({
      plan,
      retryDelayMs: Infinity,
      knownPrinciple: "acks-all",
    });
    expect(stepCount).toBe(4);
    expect(catchUpCount).toBe(2);
  });
});

describe("one-wait: lost input costs one timeout", () => {
  test("although every step is played", async () => {
    const { stepCount, elapsedMs, hasRecoveryEnded } = await play({ retryDelayMs: Infinity });
    expect(stepCount).toBe(LONG_PLAN.length);
    expect(elapsedMs).toBeGreaterThanOrEqual(RECOVERY_TIMEOUT_MS);
    expect(elapsedMs).toBeLessThan(2 * RECOVERY_TIMEOUT_MS);
    expect(hasRecoveryEnded).toBe(true);
  });

  test("and ends the steps with bail", async () => {
    const { stepCount, elapsedMs, hasRecoveryEnded } = await play({
      retryDelayMs: Infinity,
      bail: true,
    });
    expect(stepCount).toBeLessThan(LONG_PLAN.length);
    expect(elapsedMs).toBeGreaterThanOrEqual(RECOVERY_TIMEOUT_MS);
    expect(elapsedMs).toBeLessThan(2 * RECOVERY_TIMEOUT_MS);
    expect(hasRecoveryEnded).toBe(true);
  });
});

describe("harm-stays: a stall is reported, and the steps", () => {
  test("continue after a restart", async () => {
    const { stepCount, stalls, doubts } = await play({ stallingStepCount: 1 });
    expect(stepCount).toBe(LONG_PLAN.length);
    expect(stalls).toHaveLength(1);
    expect(doubts).toEqual([]);
  });

  test("end if the restart does not help", async () => {
    const { stepCount, stalls, doubts } = await play({
      stallingStepCount: 1,
      staysStalledAfterRestart: true,
    });
    expect(stepCount).toBe(1);
    expect(stalls).toHaveLength(1);
    expect(doubts).toEqual([]);
  });

  test("end at the second stall, which gets no timeout", async () => {
    const { stepCount, stalls, doubts } = await play({ stallingStepCount: Infinity });
    expect(stepCount).toBe(2);
    expect(stalls).toHaveLength(1);
    expect(doubts).toEqual([]);
  });

  test("end at the first stall with bail", async () => {
    const { stepCount, stalls, doubts } = await play({ stallingStepCount: 1, bail: true });
    expect(stepCount).toBe(1);
    expect(stalls).toHaveLength(1);
    expect(doubts).toEqual([]);
  });

  test("continue despite bail if a known entry may match the stalls", async () => {
    const { stepCount, stalls, doubts } = await play({
      stallingStepCount: 4,
      bail: true,
      knownPrinciple: "keep-working",
    });
    expect(stepCount).toBe(LONG_PLAN.length);
    expect(stalls).toHaveLength(4);
    expect(doubts).toEqual([]);
  });
});

describe("a failing check", () => {
  test.for(["invalid-input", "application-restart", "write-rejection"])(
    "ends the steps before %s",
    async (scenario) => {
      const plan = ["lost-ack", "lost-ack", scenario];
      const { stepCount } = await play({ plan, checkPasses: false });
      expect(stepCount).toBe(2);
    },
  );
});
