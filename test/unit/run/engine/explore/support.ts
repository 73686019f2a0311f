// A model of a pipeline and of its runs, on a scripted clock. It lets the search be tested without a cluster.
import type { Doubt, Finding } from "../../../../../src/audit/report/model/types.ts";
import type { RunReport } from "../../../../../src/audit/report/model/reporter.ts";
import type { RunConfig } from "../../../../../src/run/engine/config/config.ts";
import { exploreConfigOf } from "../../../../../src/run/engine/explore/config.ts";
import { Exploration } from "../../../../../src/run/engine/explore/exploration.ts";
import type { ExploreOptions } from "../../../../../src/run/engine/explore/options.ts";
import { reportOf } from "../../../../../src/run/engine/explore/report.ts";
import { initialState, type State } from "../../../../../src/run/engine/explore/state.ts";
import type { RunFact, StepOutcome } from "../../../../../src/timeline/run-events.ts";
import { Reporters } from "../../../../../src/run/engine/trial/reporters.ts";
import type { TrialContext, TrialResult } from "../../../../../src/run/engine/trial/trial.ts";
import { TARGET_CAPABILITIES } from "../../../../../src/faults/model/faults.ts";
import { parsePlan } from "../../../../../src/faults/plan-schema.ts";
import type { PlanStep } from "../../../../../src/faults/model/plan.ts";
import { emptyReportOf } from "../../../../../src/run/engine/jobs/empty-report.ts";
import { auditReport } from "../../../../support/audit-reports.ts";

const STEADY = ["Produce", "Fetch", "OffsetCommit", "Heartbeat"];
const AT_START = ["Metadata", "FindCoordinator", "JoinGroup", "InitProducerId"];
const PROVOKED: Readonly<Record<string, readonly string[]>> = {
  "move-leader": ["Metadata"],
  "move-coordinator": ["FindCoordinator"],
  rebalance: ["JoinGroup"],
  "application-restart": AT_START,
  "leader-crash": ["Metadata", "OffsetForLeaderEpoch"],
};

const RUN_BEGIN: RunFact = {
  kind: "run-begin",
  isService: true,
  securityProtocol: "PLAINTEXT",
  containerAddress: null,
  dependencies: [],
  startTimeoutMs: 60_000,
  recoveryTimeoutMs: null,
  commandTimeoutMs: 60_000,
};

export interface Model {
  /** The calls to dependencies at the start of each run. */
  readonly calls?: readonly RunFact[];
  /** Returns the harm that the last of these steps does, each of which is named as by `nameOf`, while so many copies run. */
  readonly harm?: (
    history: readonly string[],
    runningCount: number,
  ) => Partial<Finding> | Partial<Finding>[] | null;
  /** Returns the servers that a run with these steps has and has not broken. */
  readonly dependencies?: (history: readonly string[]) => RunReport["dependencies"];
  /** Whether a step finds no request. */
  readonly misses?: (step: string) => boolean;
  /** Whether a scenario has nothing to test. */
  readonly skips?: (step: string) => boolean;
  /** The scenario that does as much as those that `skips` selects. */
  readonly playedAs?: string;
  /** Returns the doubts of a run with these steps, given the number of all runs so far. */
  readonly doubts?: (history: readonly string[], runCount: number) => Doubt["code"][];
  /** Whether the application starts, given the number of its copies that are running and of all runs so far. */
  readonly starts?: (runningCount: number, runCount: number) => boolean;
}

/** For example "Produce drop-response", "OffsetCommit NOT_COORDINATOR" or "leader-crash". */
export function nameOf(step: PlanStep): string {
  if ("scenario" in step) return step.scenario;
  return `${step.trigger?.operation} ${"error" in step.fault ? step.fault.error : step.fault.kind}`;
}

export interface Explored {
  readonly report: ReturnType<typeof reportOf>;
  /** The state as it was last saved. */
  readonly state: State;
  /** The steps of each run. */
  readonly runs: readonly (readonly string[])[];
}

export async function exploreModel(
  model: Model,
  options: Partial<ExploreOptions> = {},
  saved?: State,
): Promise<Explored> {
  const description = options.accepted === undefined ? { feed: "topic:orders" } : { service: true };
  const config = exploreConfigOf({
    command: ["app"],
    expect: ["topic:invoices"],
    report: "out",
    jobs: 1,
    depth: 1,
    budgetMs: Infinity,
    ...description,
    ...options,
  });
  const state =
    saved ?? initialState(config.fingerprint, config.settings, emptyReportOf(config.run));
  const world = new World(model);
  let text = "";
  const directory = {
    path: "out",
    save: () => Promise.resolve(void (text = JSON.stringify(state))),
    runPathOf: String,
    keepAsFailure: () => Promise.resolve(),
  };
  const clock = { nowMs: () => world.timeMs, wallMs: () => world.timeMs };
  const reporters = new Reporters(config.reporters);
  const trial = world.trial.bind(world);
  const exploration = new Exploration({ trial, directory, reporters, clock }, config, state);
  await exploration.run();
  return {
    report: reportOf(state, "out", exploration.warnings),
    state: JSON.parse(text) as State,
    runs: world.runs,
  };
}

class World {
  timeMs = 1_000_000;
  readonly runs: string[][] = [];
  readonly #model: Model;
  #runningCount = 0;

  constructor(model: Model) {
    this.#model = model;
  }

  async trial(
    { target }: RunConfig,
    { views, strategy, readers = [] }: TrialContext,
  ): Promise<TrialResult> {
    const history = [] as string[];
    const results = [] as object[];
    const findings = [] as Finding[];
    const append = (fact: RunFact): void => {
      for (const reader of [views, strategy, ...readers])
        reader.read({ ...fact, timeMs: this.timeMs });
    };
    const send = (apis: readonly string[]): void => this.#send(apis, append);
    const next = () => strategy.next(30_000).flatMap(({ steps }) => steps);
    append(RUN_BEGIN);
    let steps = next();
    this.runs.push(history);
    this.#runningCount += 1;
    await Promise.resolve();
    const hasStarted = this.#model.starts?.(this.#runningCount, this.runs.length) ?? true;
    if (hasStarted) send([...AT_START, "ListOffsets", ...STEADY, ...STEADY]);
    for (const call of this.#model.calls ?? []) append(call);
    findings.push(...this.#harmOf(history));
    while (hasStarted && steps.length > 0) {
      parsePlan("point", { version: 1, steps });
      append({ kind: "step-begin", names: [] });
      for (const step of steps) {
        const name = nameOf(step);
        const { playedAs } = this.#model;
        const outcome = this.#outcomeOf(name);
        const isSubstituted = outcome === "nothing-to-test" && playedAs !== undefined;
        if (isSubstituted) strategy.noteSubstitute?.(step, { scenario: playedAs });
        append({ kind: "step-end", name, steps: [], outcome });
        results.push({ name, steps: [name], isSkipped: outcome === "nothing-to-test" });
        if (outcome === "missed") continue;
        history.push(isSubstituted ? playedAs : name);
        findings.push(...this.#harmOf(history));
        send(PROVOKED[name.split(" ").at(-1)!] ?? []);
      }
      this.timeMs += 3_000;
      await Promise.resolve();
      if (findings.some(({ kind }) => kind !== "duplicated")) break;
      append({ kind: "wait-begin", goal: "catch-up" });
      send(["Produce", "Fetch"]);
      append({ kind: "wait-end" });
      steps = next();
    }
    append({ kind: "phase", phase: "stopping" });
    send(["LeaveGroup"]);
    this.#runningCount -= 1;
    const codes = this.#model.doubts?.(history, this.runs.length) ?? [];
    const doubts = codes.map((code) => ({ code, reason: "", remedy: "" }));
    return {
      report: {
        ...reportWith(findings, hasStarted, results),
        ...(doubts.length > 0 && { ok: false, verdict: "inconclusive", doubts }),
        target,
        dependencies: this.#model.dependencies?.(history),
      },
      capabilities: TARGET_CAPABILITIES[target.kind],
    };
  }

  #outcomeOf(step: string): StepOutcome {
    if (this.#model.misses?.(step) === true) return "missed";
    return this.#model.skips?.(step) === true ? "nothing-to-test" : "hit";
  }

  #harmOf(history: readonly string[]): Finding[] {
    const harm = this.#model.harm?.(history, this.#runningCount) ?? [];
    const times = { startMs: this.timeMs, endMs: this.timeMs };
    return [harm].flat().map(
      (each) =>
        ({
          kind: "missing",
          severity: "error",
          count: 1,
          fault: null,
          causeCode: "dropped-without-output",
          ...times,
          ...each,
        }) as Finding,
    );
  }

  #send(apis: readonly string[], append: (fact: RunFact) => void): void {
    for (const api of apis) {
      const request = {
        api,
        apiVersion: 9,
        clientId: "app",
        correlationId: 1,
        fault: null,
        errors: null,
        timestampMs: this.timeMs,
        topics: [{ topic: api === "Produce" ? "invoices" : "orders", partitions: [0] }],
        groups: ["billing"],
        transactionalIds: [],
        sender: { port: 1, acks: api === "Produce" ? -1 : null, timeoutMs: 30_000 },
      };
      for (const errors of [null, []])
        append({ kind: "request", process: "application", request: { ...request, errors } });
      this.timeMs += 10;
    }
  }
}

function reportWith(
  findings: readonly Finding[],
  hasStarted: boolean,
  scenarios: readonly object[],
): RunReport {
  const failures = hasStarted ? [] : ["The command exited with code 1."];
  return {
    ...auditReport({ timeline: { ...auditReport().timeline, faults: [] } }),
    ok: hasStarted && findings.length === 0,
    verdict: findings.length > 0 ? "failed" : hasStarted ? "passed" : "inconclusive",
    scope: "end-to-end",
    findings,
    doubts: failures.map((reason) => ({ code: "run-broke", reason, remedy: "Remove that cause." })),
    run: {
      command: ["app"],
      exitCode: failures.length,
      isInterrupted: false,
      scenarios,
    },
  } as unknown as RunReport;
}
