// Takes a model application through the real phases and the real audit, in virtual time.
import { ignore } from "../../../../../src/base/ignore.ts";
import { LikelyFindings } from "../../../../../src/audit/checks/trial/likely-findings.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import { FaultPhase } from "../../../../../src/run/engine/phases/faults.ts";
import { type PhaseDependencies, Phases } from "../../../../../src/run/engine/phases/phases.ts";
import { Recovery } from "../../../../../src/run/engine/phases/recovery.ts";
import { FixedPlan } from "../../../../../src/run/engine/strategies/fixed-plan.ts";
import { stepNameOf } from "../../../../../src/faults/target-limits.ts";
import type { Scenario } from "../../../../../src/faults/model/types.ts";
import type { RunPhase } from "../../../../../src/audit/report/model/reporter.ts";
import { FakeTarget } from "../../../faults/fake-target.ts";
import { type Design, ModelApplication, type Reaction } from "./model-application.ts";
import { ScriptedState } from "./support.ts";

export interface Step {
  /** A `restarting` step restarts the application at its end. */
  readonly stage: NonNullable<Scenario["stage"]>;
  /** Whether the application crashes during the step, and is restarted. The engine cannot foresee that. */
  readonly crashes?: true;
  /** How long the fault keeps the application from writing. */
  readonly outageSeconds: number;
  /** Whether the application also drops an input, just before its reaction. */
  readonly losesInput?: boolean;
  readonly reaction: Reaction;
}

const CONFIG = configOf({ command: ["app"], feed: "topic:orders", expect: ["topic:invoices"] });
const MAX_RUN_MS = 2 * 3_600_000;

/** Plays the steps, and returns the results of the audit with the truth. Rejects if the run hangs or breaks. */
export async function playModel(design: Design, steps: readonly Step[], bails = false) {
  const model = new ModelApplication(design);
  const { run } = model;
  const state = new ScriptedState(run.views.traffic);
  const startMs = run.nowMs;
  state.onTick = () => {
    if (state.nowMs > startMs + MAX_RUN_MS) throw new Error("The run does not end.");
    run.nowMs = state.nowMs;
    model.tick();
  };
  const { signal } = new AbortController();
  const unblock = () => dependencies.recovery.unblock(signal);
  const scenarios = new Map(
    steps.map((step, index) => [`step-${index}`, scenarioOf(step, model, state, unblock)]),
  );
  const config = { ...CONFIG, scenarios, bails, durationMs: 0 };
  const dependencies = dependenciesOf(model, state, config);
  await new Phases(dependencies, config).run(signal);
  dependencies.enter("stopping");
  model.stop();
  const report = await model.topic.ledger.audit({ runEvents: run.events });
  const { verdict, findings, doubts, totals } = report;
  const errors = findings.filter(({ severity }) => severity === "error");
  return {
    verdict,
    doubts,
    errorKinds: [...new Set(errors.map(({ kind }) => kind))].sort(),
    isBlocked: findings.some(({ kind }) => kind === "blocked"),
    messages: errors.map(({ message }) => message),
    missingIds: errors.flatMap(({ kind, sampleIds = [] }) => (kind === "missing" ? sampleIds : [])),
    totals,
    truth: model.truth,
    invalidCount: model.invalidCount,
    lostIds: model.lostIds,
    hasNeededRestart: model.hasNeededRestart,
    /** The steps that `--last-failed` would play. */
    failedSteps: dependencies.faults
      .stepsBehind(errors)
      .map((step) => steps[[...scenarios.keys()].indexOf(stepNameOf(step))]!),
    stepResults: report.steps?.map(({ result }) => result),
    /** The number of waits that have run out. */
    timeoutCount: run.liveness.expiredWaitCount,
    stepCount: dependencies.faults.results.length,
    seconds: (state.nowMs - startMs) / 1_000,
  };
}

function scenarioOf(
  step: Step,
  model: ModelApplication,
  state: ScriptedState,
  unblock: () => Promise<unknown>,
): Scenario {
  return {
    apis: ["Produce"],
    needs: [],
    stage: step.stage,
    async play(run) {
      model.isCutOff = true;
      state.tick(step.outageSeconds);
      model.isCutOff = false;
      if (step.stage === "restarting" || step.crashes) model.restart();
      // A start would end these at once, or leave no process to react.
      if (["leave", "invalid"].includes(step.reaction.kind))
        await state.until(() => !model.isStarting);
      if (step.losesInput === true) model.react({ kind: "lose", sink: null });
      model.react(step.reaction);
      run.log("The fault has ended.");
      if (step.reaction.kind === "invalid") await unblock();
    },
  };
}

function dependenciesOf(model: ModelApplication, state: ScriptedState, config: typeof CONFIG) {
  const { run } = model;
  const { liveness } = model.run;
  const likely = new LikelyFindings(run.views, {}, ignore);
  const append = run.append.bind(run);
  state.append = run.append = (fact) => {
    if (fact.kind === "engine-error") throw new Error(fact.error);
    append(fact);
    likely.read(run.events.at(-1)!);
  };
  const recovery = new Recovery(state, liveness, {
    restart: () => Promise.resolve().then(() => model.restart()),
    skip: ({ input }) =>
      Promise.resolve(liveness.deliveries.irregular.canSkip(input) && model.skip(input)),
    clusterProblems: () => Promise.resolve([]),
  });
  const plan = Array.from(config.scenarios.keys(), (scenario) => ({ scenario, pauseMs: 0 }));
  const faults = new FaultPhase(
    {
      state,
      timeline: state,
      recovery,
      likely,
      application: null,
      strategy: new FixedPlan(plan, config.startTimeoutMs),
      target: new FakeTarget(plan.map(() => "Produce")),
      waitForCheck: () => Promise.resolve(true),
      onNext: ignore,
      onResult: ignore,
    },
    config,
  );
  const application = {
    exited: new Promise(ignore),
    start() {
      model.start(0);
      return null;
    },
    stopRepeating: ignore,
    stopDrivers: ignore,
  };
  const tracker = {
    deliveries: liveness.deliveries,
    startFeed: () => (model.isFed = true),
    stopFeed: () => (model.isFed = false),
  };
  const enter = (phase: RunPhase): void => run.append({ kind: "phase", phase });
  // The phases of a service use no other members of the application and the tracker.
  const parts = { application, tracker, state, faults, recovery };
  return { ...parts, enter, notify: ignore } as unknown as PhaseDependencies;
}
