import { describe, expect, test } from "vitest";
import {
  type LikelyFinding,
  LikelyFindings,
} from "../../../../../src/audit/checks/trial/likely-findings.ts";
import type { AuditOptions } from "../../../../../src/audit/checks/results/types.ts";
import { Script } from "../support/script.ts";
import { ScriptedRun } from "../support/scripted-run.ts";

/** A pipeline on one partition. It delivers all input but that in `held`. */
class Pipeline extends ScriptedRun {
  readonly held = new Set<number>();
  readonly likely: (LikelyFinding | null)[] = [];
  readonly #findings: LikelyFindings | undefined;

  constructor(options: AuditOptions = {}) {
    super();
    this.#findings = new LikelyFindings(this.views, options, (each) => {
      this.likely.push(each);
    });
    this.sendSteadily("Fetch");
    this.lags.set("billing", { pending: 0, committed: 0 });
    this.work();
  }

  override append(...[fact]: Parameters<ScriptedRun["append"]>): void {
    super.append(fact);
    if (#findings in this) this.#findings?.read(this.events.at(-1)!);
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

  /** Plays a scenario that leaves one input behind. */
  lose(name = "application-crash"): void {
    this.append({ kind: "step-begin", names: [name] });
    this.held.add(this.liveness.deliveries.ids.length);
    this.accept(0);
    this.wait("recovery", this.work);
  }
}

describe("a likely finding", () => {
  test("is not announced if it may be known", () => {
    const run = new Pipeline();
    const known = [{ principle: "output-first", after: ["sigkill"], reason: "known" }];
    run.append({ ...run.events.find((each) => each.kind === "run-begin")!, known });
    run.lose();
    run.workFor(12);
    expect(run.likely).toEqual([]);
  });

  test("names the scenario once, and is taken back if the input arrives", () => {
    const run = new Pipeline();
    run.lose();
    run.workFor(2);
    expect(run.likely).toEqual([]);
    run.lose("dependency-error");
    run.workFor(10);
    run.held.clear();
    run.work();
    expect(run.likely).toMatchObject([
      { kind: "missing", count: 1, steps: ["application-crash"], awaited: { inputs: [1] } },
      null,
    ]);
  });

  test("is no input with an unknown offset that may be among a group's uncommitted records", () => {
    const run = new Pipeline();
    run.lags.set("billing", { pending: 1, committed: 0 });
    run.lose("invalid-input");
    run.workFor(30);
    expect(run.likely).toEqual([]);
    run.lags.set("billing", { pending: 0, committed: 1 });
    run.workFor(1);
    expect(run.likely).toMatchObject([{ kind: "missing", count: 1 }]);
  });

  test("does not rest on a lag that was measured before the step", () => {
    const run = new Pipeline();
    run.workFor(1);
    run.lags.clear();
    run.lose();
    run.workFor(30);
    expect(run.likely).toEqual([]);
  });

  test("comes later once such an input has arrived late", () => {
    const run = new Pipeline();
    run.lose();
    run.workFor(10);
    run.held.clear();
    run.work();
    run.lose();
    run.workFor(19);
    expect(run.likely).toHaveLength(2);
    run.workFor(1);
    expect(run.likely).toHaveLength(3);
  });

  test("is no output that a failed read has found", () => {
    const run = new Pipeline({ guarantee: ["exactly-once"] });
    run.accept(0);
    run.deliver(() => true, { error: "Cannot connect." });
    run.work();
    expect(run.likely).toEqual([]);
  });

  test.for<[AuditOptions["failOn"], string[]]>([
    [[], []],
    [["duplicated"], ["duplicated"]],
  ])("is a duplicate only if that fails the run: %j", ([failOn, kinds]) => {
    const run = new Pipeline({ failOn });
    run.deliver(() => true, { repeatCount: 2 });
    expect(run.likely.map((each) => each?.kind)).toEqual(kinds);
  });

  test.for([
    ["exactly-once", []],
    ["idempotent", ["duplicated"]],
  ] as const)(
    "is the second output of a repeated input only if idempotent: %s",
    ([name, kinds]) => {
      const run = new Pipeline({ guarantee: [name] });
      run.append({ kind: "input-repeat", input: 0 });
      run.deliver(() => true, { repeatCount: 1 });
      expect(run.likely.map((each) => each?.kind)).toEqual(kinds);
    },
  );

  test("is an aborted input that arrives under exactly-once", () => {
    const run = new Pipeline({ guarantee: ["exactly-once"] });
    run.append({ kind: "input", id: "1", partition: 0, variant: "aborted" });
    run.append({ kind: "sink-read", sink: "sink", arrived: [1], arrivalCount: 2, error: null });
    expect(run.likely).toEqual([{ kind: "aborted-read", count: 1, steps: [] }]);
  });
});

describe("an interrupted run", () => {
  /** Returns the reasons of the doubts after Ctrl-C at a likely loss. */
  async function reasonsAfterCtrlC(atStop: (run: Pipeline) => void): Promise<string[]> {
    const run = new Pipeline();
    run.lose();
    run.workFor(4);
    run.append({ kind: "interruption", signal: "SIGINT", isRegularEnd: false });
    atStop(run);
    const { verdict, doubts } = await new Script().audit({ runEvents: run.events });
    expect(verdict).toBe("inconclusive");
    return doubts.flatMap(({ code, reason }) => (code === "interrupted" ? reason : []));
  }

  test("keeps its likely loss", async () => {
    expect(await reasonsAfterCtrlC((run) => run.work())).toEqual([
      expect.stringMatching(/^Likely finding: 1 accepted record missing after application-crash\./),
      "The run was interrupted by SIGINT.",
    ]);
  });

  test("has no likely loss if the application writes the records when it is stopped", async () => {
    expect(await reasonsAfterCtrlC((run) => run.deliver())).toEqual([
      "The run was interrupted by SIGINT.",
    ]);
  });
});
