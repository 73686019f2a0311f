import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import {
  type LikelyFinding,
  LikelyFindings,
} from "../../../../../src/audit/checks/trial/likely-findings.ts";
import { type CodedStep, Steps } from "../../../../../src/audit/checks/verdict/steps.ts";
import { RunViews } from "../../../../../src/audit/checks/trial/views.ts";
import { auditCluster } from "../../../../../src/audit/report/audit.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import type { StepOutcome } from "../../../../../src/timeline/run-events.ts";
import { FIXTURE_DIRECTORY, unpack } from "../../../../timelines/fixture.ts";
import { PipelineRun } from "../support/pipeline-run.ts";
import { ScriptedRun } from "../support/scripted-run.ts";

interface StepOptions {
  /** Whether its first input does not arrive. */
  readonly holds?: boolean;
  readonly outcome?: StepOutcome;
  readonly onSecond?: () => void;
}

/** A pipeline on one partition. It delivers all input but that in `held`. */
class Pipeline extends ScriptedRun {
  readonly held = new Set<number>();

  constructor() {
    super();
    this.sendSteadily("Fetch");
    this.work();
  }

  readonly work = (): void => {
    this.accept(0);
    this.deliver((_, input) => !this.held.has(input));
  };

  workFor(seconds: number): void {
    for (let second = 0; second < seconds; second += 1) {
      this.tick();
      this.work();
    }
  }

  /** Plays a step whose faults take two seconds. */
  play(
    name: string,
    { holds = false, outcome = "hit", onSecond = this.work }: StepOptions = {},
  ): void {
    this.append({ kind: "step-begin", names: [name] });
    if (holds) this.held.add(this.liveness.deliveries.ids.length);
    this.workFor(2);
    this.append({ kind: "step-end", name, steps: [{ id: `${name} at DB #1`, name }], outcome });
    this.wait("recovery", onSecond);
  }

  /** Reads the events so far, and returns the results that a reporter would have got. */
  read() {
    const views = new RunViews();
    const live = [] as CodedStep[];
    const steps = new Steps(views.liveness, (step) => void live.push(step));
    for (const event of this.events) for (const reader of [views, steps]) reader.read(event);
    return { steps, live };
  }
}

const NO_FINDINGS = { findings: [], absent: [], byInput: new Map() };

describe("a step", () => {
  test("keeps the reason why it had nothing to test", () => {
    const run = new Pipeline();
    const name = "leader-move";
    const skipReason = "It has one replica.";
    run.append({ kind: "step-begin", names: [name] });
    run.append({ kind: "step-end", name, steps: [], outcome: "nothing-to-test", skipReason });
    run.wait("recovery", run.work);
    expect(run.read().live).toMatchObject([{ result: "skipped", skipReason }]);
  });

  test("lasts until the application works again", () => {
    const run = new Pipeline();
    run.play("lost-ack");
    expect(run.read().live).toMatchObject([
      { number: 1, aim: "at DB", result: "passed", durationMs: 2_000 + run.waitedMs },
    ]);
  });

  test.for([
    ["missed", "missed"],
    ["nothing-to-test", "skipped"],
  ] as const)("that has ended as %s has not passed", ([outcome, result]) => {
    const run = new Pipeline();
    run.play("lost-ack", { outcome });
    expect(run.read().live).toMatchObject([{ result }]);
  });

  test("passes if its records trail the later ones by a moment", () => {
    const run = new Pipeline();
    run.play("lost-ack", { holds: true });
    expect(run.read().live).toEqual([]);
    run.held.clear();
    run.workFor(1);
    expect(run.read().live).toMatchObject([{ result: "passed" }]);
  });

  test("has no result while its records keep arriving", () => {
    const run = new Pipeline();
    for (let input = 1; input <= 3; input += 1) run.held.add(input);
    run.accept(0);
    run.play("backlog");
    for (const input of run.held) {
      run.workFor(2);
      run.held.delete(input);
      run.work();
    }
    expect(run.read().live).toMatchObject([{ result: "passed" }]);
  });

  test("is undecided while its records are absent, and passes in the end only if they have arrived", () => {
    const run = new Pipeline();
    run.play("application-crash", { holds: true });
    run.play("lost-ack");
    const { steps, live } = run.read();
    const resultsOf = (absent: readonly number[]) =>
      steps
        .results({ ...NO_FINDINGS, verdict: "inconclusive", absent })
        .map(({ result }) => result);
    expect(live).toMatchObject([{ result: "undecided", absentCount: 1 }, { result: "passed" }]);
    expect(resultsOf([...run.held])).toEqual(["undecided", "passed"]);
    expect(resultsOf([])).toEqual(["passed", "passed"]);
  });

  test("is not blamed for a loss in a later step that was cancelled", async () => {
    const run = new PipelineRun();
    run.write(run.feed(0));
    run.endBaseline();
    run.append({ kind: "step-begin", names: ["lost-ack"] });
    run.tick();
    run.write(run.feed(0));
    run.append({ kind: "step-end", name: "lost-ack", steps: [], outcome: "hit" });
    run.tick();
    run.append({ kind: "step-begin", names: ["throttling"] });
    run.tick();
    run.feed(0);
    expect(await run.audit()).toMatchObject({
      steps: [{ name: "lost-ack", result: "passed" }],
      findings: [{ kind: "missing", steps: [] }],
    });
  });

  test("is undecided if the application has stalled after it", () => {
    const run = new Pipeline();
    run.play("lost-ack", { onSecond: () => run.accept(0) });
    expect(run.read().live).toMatchObject([{ result: "undecided" }]);
  });

  test("is undecided if a run that had failed did not wait for its failover", () => {
    const run = new Pipeline();
    run.play("application-crash", { holds: true });
    run.wait("catch-up", run.work);
    const name = "leader-stays-down";
    run.append({ kind: "step-begin", names: [name] });
    run.append({
      kind: "wait-begin",
      goal: "failover",
      downNode: 1,
      downMs: 0,
      api: "Produce",
      topic: "invoices",
      partition: 0,
      groups: [],
      transactionalIds: [],
    });
    run.append({ kind: "wait-end", isCalledOff: true });
    run.append({ kind: "step-end", name, steps: [], outcome: "hit" });
    run.wait("recovery", run.work);
    run.play("lost-ack");
    expect(run.read().live.slice(1)).toMatchObject([{ result: "undecided" }, { result: "passed" }]);
  });

  test("is undecided if the run was interrupted before the application had recovered", () => {
    const run = new Pipeline();
    run.append({ kind: "step-begin", names: ["lost-ack", "leader-move"] });
    run.append({ kind: "interruption", signal: "SIGINT", isRegularEnd: false });
    run.append({ kind: "step-end", name: "lost-ack", steps: [], outcome: "hit" });
    run.append({ kind: "phase", phase: "stopping" });
    expect(run.read().live).toMatchObject([{ name: "lost-ack", result: "undecided" }]);
  });
});

describe("the steps of a saved run", () => {
  const sourceOf = (name: string) => unpack(readFileSync(`${FIXTURE_DIRECTORY}/${name}.br`)).source;

  test.for([
    // This service loses a second record at its last stop, which is no step.
    ["commit-before-write", ["failed: 1 accepted record missing"]],
    [
      "reported-librdkafka-reset-during-validation",
      ["passed: ", "failed: 9 accepted records missing"],
    ],
  ] as const)("have the findings that are blamed on them: %s", async ([name, expected]) => {
    const { steps = [] } = await auditCluster(sourceOf(name));
    expect(steps.map(({ result, note }) => `${result}: ${note}`)).toEqual(expected);
  });

  test("leave no record behind if the run has no sink", () => {
    const views = new RunViews();
    const live = [] as CodedStep[];
    const steps = new Steps(views.liveness, (step) => void live.push(step));
    for (const event of sourceOf("unchecked-output").runEvents())
      for (const reader of [views, steps]) reader.read(event);
    expect(live).toMatchObject([{ result: "passed" }]);
  });

  test("have the cause and the fix of a likely finding before any wait has run out", async () => {
    const source = sourceOf("commit-before-write");
    const views = new RunViews();
    const found = [] as (LikelyFinding | null)[];
    const likely = new LikelyFindings(views, {}, (each) => void found.push(each));
    const events = [...source.runEvents()];
    const count = events.findIndex((event) => {
      for (const reader of [views, likely]) reader.read(event);
      return found.length > 0;
    });
    const adviceOf = ({ findings }: AuditReport) =>
      findings.flatMap(({ kind, cause, fix }) => (kind === "missing" ? [[cause, fix.text]] : []));
    const soFar = { ...source, runEvents: () => events.slice(0, count + 1) };
    const early = adviceOf(
      await auditCluster(soFar, { presumedMissing: found[0]!.awaited!.inputs }),
    );
    expect(adviceOf(await auditCluster(source))).toContainEqual(early[0]);
  });
});
