import { assert, must } from "../base/assert.ts";
import { ignore } from "../base/ignore.ts";
import { ClusterError, errorBodyOf } from "../client/errors.ts";
import { sleep } from "../client/wait.ts";
import { withRulesIn } from "./cancellation.ts";
import type { ApplicationControl } from "./model/application.ts";
import { playCombination } from "./play-combination.ts";
import { playDependencyStep } from "./dependency-steps.ts";
import { nodesOf, playFaultSteps } from "./fault-steps.ts";
import type { Capability } from "./model/faults.ts";
import { Overlap } from "./overlap.ts";
import {
  type DependencyStep,
  type FaultStep,
  isFaultStep,
  type PlannedFault,
  type PlannedNode,
  type PlanStep,
  type ScenarioStep,
} from "./model/plan.ts";
import { playScenario } from "./play.ts";
import { crashProgram } from "./program-crash.ts";
import { type Scenarios, unknownScenario } from "./selection.ts";
import type { StepContext } from "./step-context.ts";
import { capabilitiesFor, isApplicationFault } from "./table.ts";
import { needsOf, stepNameOf } from "./target-limits.ts";
import type { Target, TriggerApi } from "./model/fault-target.ts";
import type { ScenarioResult, Strength } from "./model/types.ts";

/** How long a scenario waits for a request. Clients commit offsets automatically every 5 seconds. */
const REQUEST_WAIT_MS = 6_000;

export interface PlayerDependencies {
  readonly target: Target;
  readonly scenarios: Scenarios;
  /** Null if the caller cannot inject faults into the application. */
  readonly application: ApplicationControl | null;
  /** Called with the names of the scenarios and faults that follow next, without a gap. */
  readonly onNext: (names: readonly string[]) => void;
  /** Called when one of them has ended, in the order of the plan. */
  readonly onResult: (result: ScenarioResult) => void;
}

/** The steps that share a session: one scenario, or faults that stay in force together. */
interface StepGroup {
  readonly name: string;
  readonly scenario: string | null;
  readonly steps: readonly PlanStep[];
  /** The APIs whose requests are held from the start. */
  readonly apis: readonly TriggerApi[];
  /** The steps that follow it in the plan, and begin while it plays. */
  readonly overlapping?: readonly FaultStep[];
  /** Resolves with whether every request that it aims at has arrived. */
  play(context: StepContext): Promise<boolean>;
}

/** Plays the steps of a plan against a target. */
export class PlanPlayer {
  /** The steps that have begun. As a plan, they repeat this run. */
  readonly played: PlanStep[] = [];
  /** For each step that had nothing to test but has disturbed the application, a step that does as much. */
  readonly substitutes = new Map<PlanStep, PlanStep>();
  /** For each step whose strength has followed from the application, a step that states it. */
  readonly withStrength = new Map<PlanStep, PlanStep>();
  readonly #dependencies: PlayerDependencies;
  readonly #stopped = new AbortController();

  constructor(dependencies: PlayerDependencies) {
    this.#dependencies = dependencies;
  }

  /** Whether `stop` has been called or a step has failed. The steps that still wait are cancelled then. */
  get isStopped(): boolean {
    return this.#stopped.signal.aborted;
  }

  /**
   * Rejects with INVALID_ARGUMENT if a step names an unknown scenario or node, needs what the target cannot do, or
   * cannot overlap with the scenario before it.
   */
  async check(steps: readonly PlanStep[]): Promise<void> {
    const { target, scenarios, application } = this.#dependencies;
    const capabilities = new Set<Capability>(await target.capabilities());
    if (application !== null) capabilities.add("application");
    for (const step of steps) {
      const name = "scenario" in step ? step.scenario : step.fault.kind;
      const needs = "scenario" in step ? scenarios.get(name)?.needs : capabilitiesFor(step.fault);
      if (needs === undefined) throw unknownScenario(name, "the plan", scenarios);
      const missing = needs.find((each) => !capabilities.has(each));
      if (missing === undefined) continue;
      throw new ClusterError(
        "INVALID_ARGUMENT",
        `${name} needs the capability "${missing}", but the target has only ${[...capabilities].join(", ")}. Leave it out of the faults.`,
      );
    }
    checkOverlaps(steps, scenarios);
    await checkNodeIds(target, steps);
  }

  /**
   * Plays steps that have passed `check`. Calls `onArmed` once the first
   * step is certain to see the next request, which is when to start the application. Resolves at the end
   * of the steps or after `stop`, when the cluster is healthy. Rejects if a step fails.
   */
  async play(steps: Iterable<PlanStep>, onArmed: () => void): Promise<void> {
    const { signal } = this.#stopped;
    let isArmed = false;
    const arm = (): void => {
      if (!isArmed) onArmed();
      isArmed = true;
    };
    try {
      for (const sequence of splitAtPauses(steps)) {
        if (signal.aborted) return;
        const groups = this.#groupsOf(sequence);
        this.#dependencies.onNext(
          groups.flatMap(({ name, overlapping }) =>
            overlapping === undefined ? name : [name, nameOf(overlapping)],
          ),
        );
        // All sessions queue up now, so that each takes over the requests that its predecessor holds.
        const outcomes = await Promise.allSettled(groups.map((group) => this.#play(group, arm)));
        for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
        await sleep(sequence.at(-1)?.pauseMs ?? 0, signal);
      }
    } finally {
      arm();
    }
  }

  /** Starts no further step, and resolves when the one in progress has restored the cluster. */
  stop(): Promise<void> {
    this.#stopped.abort();
    return this.#dependencies.target.cancel();
  }

  async #play(group: StepGroup, onOpen: () => void): Promise<void> {
    const { target } = this.#dependencies;
    using rules = new DisposableStack();
    const application = withRulesIn(rules, this.#dependencies.application);
    const session = await target.open({ scenario: group.scenario, apis: group.apis });
    onOpen();
    if (!this.isStopped) this.played.push(...group.steps, ...(group.overlapping ?? []));
    const context = { session, application };
    if (group.overlapping !== undefined) await this.#playBoth(group, group.overlapping, context);
    else {
      const play = (log: StepContext["log"]) => group.play({ ...context, log });
      await this.#report(group.name, [], play).finally(() => session.close());
    }
  }

  async #playBoth(
    group: StepGroup,
    second: readonly FaultStep[],
    { session, application }: Pick<StepContext, "session" | "application">,
  ): Promise<void> {
    const { target } = this.#dependencies;
    const sentences: string[] = [];
    const overlap = new Overlap(
      {
        target,
        application,
        log: (sentence) => void sentences.push(sentence),
        onFailure: () => this.#abort(),
      },
      second,
    );
    const { beforePhase } = overlap;
    try {
      await this.#report(group.name, [], async (log) => {
        const metTraffic = await group.play({ session, application, log, beforePhase });
        // A scenario may cause its fault by other means than the steps that announce a phase.
        if (metTraffic) await beforePhase("recovery");
        return metTraffic;
      });
    } finally {
      await this.#report(nameOf(second), sentences, () => overlap.finishAfter(session)).finally(
        () => overlap.close(),
      );
    }
  }

  /** Reports the result of `play`, whose log continues `steps`. A failure stops the plan. */
  async #report(
    name: string,
    steps: string[],
    play: (log: StepContext["log"]) => Promise<boolean>,
  ): Promise<void> {
    // If it fails, some of its faults may have been injected, so it does not count as unused.
    let metTraffic = true;
    // A step may go on logging while it restores the application, but the reason for a skip must come last.
    const skipReasons: string[] = [];
    try {
      metTraffic = await play((sentence, isSkipped) => {
        (isSkipped === true ? skipReasons : steps).push(sentence);
      });
    } catch (error) {
      if (errorBodyOf(error).cancellation === "unused") metTraffic = steps.length > 0;
      this.#abort();
      throw error;
    } finally {
      steps.push(...skipReasons);
      const skip = skipReasons.length > 0 && { isSkipped: true as const };
      this.#dependencies.onResult({ name, metTraffic, steps, ...skip });
    }
  }

  /** The sessions behind the current one are cancelled at once, but close only after it. */
  #abort(): void {
    void this.stop().catch(ignore);
  }

  #groupsOf(sequence: readonly PlanStep[]): StepGroup[] {
    const groups: StepGroup[] = [];
    const kept: FaultStep[] = [];
    for (const step of sequence) {
      if ("scenario" in step) groups.push(this.#scenarioGroup(step));
      else if (!isFaultStep(step)) groups.push(dependencyGroup(step));
      else if (step.keep === true) kept.push(step);
      else {
        const steps = [...kept.splice(0), step];
        const previous = steps[0]?.trigger?.during === undefined ? undefined : groups.pop();
        assert(previous?.overlapping === undefined, "only two steps overlap");
        groups.push(
          previous === undefined ? faultGroup(steps) : { ...previous, overlapping: steps },
        );
      }
    }
    return groups;
  }

  #scenarioGroup(step: ScenarioStep): StepGroup {
    const scenario = must(
      this.#dependencies.scenarios.get(step.scenario),
      "the scenario must exist",
    );
    const timeoutMs = step.timeoutMs ?? REQUEST_WAIT_MS;
    const onPlayedAs = (name: string, strength?: Strength): void => {
      const other = must(this.#dependencies.scenarios.get(name), "the scenario must exist");
      const { topic, endpoint, operation, ...unaimed } = step;
      const aim = "state" in other && other.state.isPerOutput && { topic, endpoint, operation };
      this.substitutes.set(step, { ...unaimed, ...aim, ...strength, scenario: name });
    };
    const onStrength = (strength: Strength): void =>
      void this.withStrength.set(step, { ...step, ...strength });
    return {
      name: step.scenario,
      scenario: step.scenario,
      steps: [step],
      apis: (step.process ?? step.endpoint) === undefined ? scenario.apis : [],
      play(context) {
        if (step.process !== undefined) return crashProgram(step.process, context);
        const own = { ...context, onPlayedAs, onStrength };
        return "state" in scenario
          ? playCombination(scenario, { ...step, timeoutMs }, own)
          : playScenario(scenario, { ...step, timeoutMs }, own);
      },
    };
  }
}

function faultGroup(steps: readonly FaultStep[]): StepGroup {
  const operation = steps[0]?.trigger?.operation;
  return {
    name: nameOf(steps),
    scenario: null,
    steps,
    apis: operation === undefined ? [] : [operation],
    play: (context) => playFaultSteps(steps, context),
  };
}

function dependencyGroup(step: DependencyStep): StepGroup {
  return {
    name: step.fault.kind,
    scenario: null,
    steps: [step],
    apis: [],
    play: (context) => playDependencyStep(step, context),
  };
}

function nameOf(steps: readonly FaultStep[]): string {
  return steps.map(({ fault }) => fault.kind).join("+");
}

/**
 * Throws INVALID_ARGUMENT if a fault on the application overlaps with a scenario that controls the application. Both
 * would signal and resume the same process. `problemOf` cannot check this, because it does not know the scenarios.
 */
function checkOverlaps(steps: readonly PlanStep[], scenarios: Scenarios): void {
  let overlapped: string | null = null;
  for (const [index, step] of steps.entries()) {
    const previous = steps[index - 1];
    if (previous === undefined || !isFaultStep(step)) continue;
    if (!isFaultStep(previous)) {
      const controlsApplication = needsOf(previous, scenarios).includes("application");
      overlapped =
        controlsApplication && step.trigger?.during !== undefined ? stepNameOf(previous) : null;
    } else if (previous.keep !== true) overlapped = null;
    if (overlapped === null || !isApplicationFault(step.fault)) continue;
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `${step.fault.kind} in step ${index + 1} of the plan cannot overlap with ${overlapped}, which also controls the application. Use one step with a state instead, such as retrying/sigterm.`,
    );
  }
}

/** Returns the nodes that a fault hits, and those to which it moves something. */
function allNodesOf(fault: PlannedFault): readonly PlannedNode[] {
  if ("replicas" in fault) return fault.replicas;
  return "to" in fault && fault.to !== undefined ? [...nodesOf(fault), fault.to] : nodesOf(fault);
}

/** Rejects with INVALID_ARGUMENT if a fault names a node id that the target does not have. */
async function checkNodeIds(target: Target, steps: readonly PlanStep[]): Promise<void> {
  const named = steps
    .flatMap((step) => (isFaultStep(step) ? allNodesOf(step.fault) : []))
    .filter((node) => typeof node === "number");
  if (named.length === 0) return;
  const session = await target.open({ scenario: null, apis: [] });
  const ids = await session.nodeIds().finally(() => session.close());
  const unknown = named.find((id) => !ids.includes(id));
  if (unknown === undefined) return;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `Unknown node ${unknown} in the plan. The nodes are ${ids.join(", ")}.`,
  );
}

/** Splits the steps after each one that has a pause. */
export function* splitAtPauses(steps: Iterable<PlanStep>): Generator<readonly PlanStep[]> {
  const sequence: PlanStep[] = [];
  for (const step of steps) {
    sequence.push(step);
    if (step.pauseMs !== undefined) yield sequence.splice(0);
  }
  if (sequence.length > 0) yield sequence;
}
