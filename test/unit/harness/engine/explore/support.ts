// A model of a pipeline and of its runs, on a scripted clock. It lets the search be tested without a cluster.
import type { Finding } from "../../../../../src/harness/report/types.ts";
import type { ExplorationReport } from "../../../../../src/harness/report/exploration/types.ts";
import type { Reporter, RunReport } from "../../../../../src/harness/report/reporter.ts";
import { targetOf } from "../../../../../src/harness/engine/config.ts";
import { exploreConfigOf } from "../../../../../src/harness/engine/explore/config.ts";
import { Exploration } from "../../../../../src/harness/engine/explore/exploration.ts";
import type { ExploreOptions } from "../../../../../src/harness/engine/explore/options.ts";
import { reportOf } from "../../../../../src/harness/engine/explore/report.ts";
import { initialState, type State } from "../../../../../src/harness/engine/explore/state.ts";
import type { RunOptions } from "../../../../../src/harness/engine/options.ts";
import type { Guide } from "../../../../../src/harness/engine/phases/guide.ts";
import { Traffic } from "../../../../../src/harness/checks/traffic.ts";
import { Reporters } from "../../../../../src/harness/engine/reporters.ts";
import type { GuidedRun } from "../../../../../src/harness/engine/run.ts";
import { TARGET_CAPABILITIES } from "../../../../../src/harness/faults/faults.ts";
import { parsePlan } from "../../../../../src/harness/faults/plan-schema.ts";
import type { PlanStep } from "../../../../../src/harness/faults/plan.ts";
import { splitAtPauses } from "../../../../../src/harness/faults/player.ts";

const STEADY = ["Produce", "Fetch", "OffsetCommit", "Heartbeat"];
const AT_START = ["Metadata", "FindCoordinator", "JoinGroup", "InitProducerId"];
const PROVOKED: Readonly<Record<string, readonly string[]>> = {
  "move-leader": ["Metadata"],
  "move-coordinator": ["FindCoordinator"],
  rebalance: ["JoinGroup"],
  "application-restart": AT_START,
  "leader-crash": ["Metadata", "OffsetForLeaderEpoch"],
};

export interface Model {
  /** Returns the harm that the last of these steps does, each of which is named as by `nameOf`. */
  readonly harm?: (history: readonly string[]) => Partial<Finding> | null;
  /** Whether the application exits with an error at this step. */
  readonly crashes?: (step: string) => boolean;
  /** Whether a step finds no request. */
  readonly misses?: (step: string) => boolean;
  /** Whether a scenario has nothing to test. */
  readonly skips?: (step: string) => boolean;
  /** Whether the application starts, given the number of its copies that are running and of all runs so far. */
  readonly starts?: (runningCount: number, runCount: number) => boolean;
}

/** For example "Produce drop-response", "OffsetCommit NOT_COORDINATOR" or "leader-crash". */
export function nameOf(step: PlanStep): string {
  if ("scenario" in step) return step.scenario;
  return `${step.trigger?.operation} ${"error" in step.fault ? step.fault.error : step.fault.kind}`;
}

export interface Explored {
  readonly report: ExplorationReport;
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
    ...{
      command: ["app"],
      expect: ["topic:invoices"],
      report: "out",
      jobs: 1,
      depth: 1,
      budgetMs: Infinity,
    },
    ...description,
    ...options,
  });
  const state = saved ?? initialState(config.fingerprint, config.settings, config.run);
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
  const run = (each: RunOptions, guide?: Guide) => world.run(each, guide);
  const exploration = new Exploration({ run, directory, reporters, clock }, config, state);
  await exploration.run();
  return {
    report: reportOf(state, "out", exploration.notices),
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

  async run(options: RunOptions, guide?: Guide): Promise<GuidedRun> {
    const { plan, reporters = [] } = options;
    const target = targetOf(options);
    const [history, traffic, findings] = [[] as string[], new Traffic(), [] as Finding[]];
    const emit = (notify: (reporter: Reporter) => void): void => reporters.forEach(notify);
    const send = (apis: readonly string[]): void => this.#send(apis, traffic, guide);
    const bursts = [...splitAtPauses(parsePlan("plan", plan).steps)];
    const next = () => bursts.shift() ?? guide?.nextSteps() ?? null;
    let burst = next();
    this.runs.push(history);
    this.#runningCount += 1;
    await Promise.resolve();
    const hasStarted = this.#model.starts?.(this.#runningCount, this.runs.length) ?? true;
    if (hasStarted) send([...AT_START, "ListOffsets", ...STEADY, ...STEADY]);
    findings.push(...this.#harmOf(history));
    for (
      ;
      hasStarted && burst !== null;
      burst = findings.some(({ kind }) => kind !== "duplicated") ? null : next()
    ) {
      parsePlan("point", { version: 1, steps: burst });
      emit((each) => each.onNextSteps?.([]));
      for (const step of burst) {
        const name = nameOf(step);
        const metTraffic = this.#model.misses?.(name) !== true;
        emit((each) =>
          each.onStepEnd?.({
            name,
            metTraffic,
            steps: [name],
            isSkipped: this.#model.skips?.(name) || undefined,
          }),
        );
        if (!metTraffic) continue;
        history.push(name);
        findings.push(...this.#harmOf(history));
        if (this.#model.crashes?.(name) === true) guide?.onCrash();
        send(PROVOKED[name.split(" ").at(-1)!] ?? []);
      }
      this.timeMs += 3_000;
      await Promise.resolve();
    }
    emit((each) => each.onPhase?.("stopping"));
    send(["LeaveGroup"]);
    this.#runningCount -= 1;
    return {
      report: { ...reportWith(findings, hasStarted, history), target },
      traffic,
      capabilities: TARGET_CAPABILITIES[target.kind],
    };
  }

  #harmOf(history: readonly string[]): Finding[] {
    const harm = this.#model.harm?.(history) ?? null;
    const times = { startMs: this.timeMs, endMs: this.timeMs };
    const fix = { text: "Retry.", configs: [] };
    return harm === null
      ? []
      : [
          {
            kind: "missing",
            severity: "error",
            count: 1,
            fault: null,
            fix,
            ...times,
            ...harm,
          } as Finding,
        ];
  }

  #send(apis: readonly string[], traffic: Traffic, guide: Guide | undefined): void {
    for (const api of apis) {
      const request = {
        ...{ api, apiVersion: 9, clientId: "app", correlationId: 1, fault: null, errors: null },
        timestampMs: this.timeMs,
        topics: [{ topic: api === "Produce" ? "invoices" : "orders", partitions: [0] }],
        groups: ["billing"],
        transactionalIds: [],
        sender: { port: 1, acks: api === "Produce" ? -1 : null, timeoutMs: 30_000 },
      };
      traffic.read({
        kind: "request",
        process: "application",
        request,
        timeMs: request.timestampMs,
      });
      guide?.onRequest(request);
      this.timeMs += 10;
    }
  }
}

function reportWith(
  findings: readonly Finding[],
  hasStarted: boolean,
  history: readonly string[],
): RunReport {
  const failures = hasStarted ? [] : ["The command exited with code 1."];
  return {
    verdict: findings.length > 0 ? "failed" : hasStarted ? "passed" : "inconclusive",
    scope: "end-to-end",
    findings,
    doubts: failures.map((reason) => ({ reason, remedy: "Remove that cause." })),
    run: {
      command: ["app"],
      exitCode: failures.length,
      isInterrupted: false,
      failures,
      scenarios: [{ steps: history }],
    },
  } as unknown as RunReport;
}
