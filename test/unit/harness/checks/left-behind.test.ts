import { describe, expect, test } from "vitest";
import {
  type LikelyFinding,
  LikelyFindings,
} from "../../../../src/harness/checks/likely-findings.ts";
import type { AuditOptions } from "../../../../src/harness/checks/types.ts";
import { ScriptedRun } from "./support/scripted-run.ts";

const FAILED_CALL = {
  kind: "dependency-call",
  endpoint: "payments",
  protocol: "http",
  operation: "POST",
  inputs: [],
  clientPort: 40_001,
  startMs: 0,
  status: "503",
  fault: "error",
  effect: "none",
} as const;

/** A pipeline on one partition whose recovery timeout is 30 seconds. It delivers all input but that in `held`. */
class Pipeline extends ScriptedRun {
  readonly held = new Set<number>();
  readonly likely: (LikelyFinding | null)[] = [];
  readonly #findings: LikelyFindings | undefined;

  constructor(options: AuditOptions = {}) {
    super();
    this.#findings = new LikelyFindings(this.liveness, options, (each) => {
      this.likely.push(each);
    });
    this.sendSteadily("Fetch");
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
  lose(name = "application-crash", meanwhile = (): void => undefined): void {
    this.append({ kind: "step-begin", names: [name] });
    this.held.add(this.liveness.deliveries.ids.length);
    this.accept(0);
    meanwhile();
    this.wait("recovery", this.work);
  }

  /** Returns the seconds that the drain takes. */
  drain(): number {
    expect(this.wait("end").state).toBe("overdue");
    return this.waitedMs / 1_000;
  }
}

describe("left-behind", () => {
  function drainAfter(then: (run: Pipeline) => void): number {
    const run = new Pipeline();
    run.lose();
    run.workFor(20);
    then(run);
    return run.drain();
  }

  test("the time in which the application has worked counts toward the timeout", () => {
    expect(drainAfter(() => undefined)).toBe(11);
    expect(drainAfter((run) => run.workFor(20))).toBe(4);
  });

  test.for<[string, (run: Pipeline) => void]>([
    [
      "a start",
      (run) => {
        run.restart();
        run.send("Fetch");
      },
    ],
    [
      "an outage",
      (run) => {
        run.tick(5);
        run.work();
      },
    ],
    ["another input that is left behind", (run) => run.lose("dependency-error")],
    ["a failed call, which may have been a retry,", (run) => run.append(FAILED_CALL)],
    ["an input that no recovery has followed", (run) => run.accept(0)],
  ])("%s gives it the whole timeout again", ([, then]) => {
    expect(drainAfter(then)).toBe(31);
  });

  test("so does the arrival of one of them", () => {
    const run = new Pipeline();
    run.lose();
    run.lose();
    run.workFor(20);
    run.held.delete(1);
    run.work();
    expect(run.drain()).toBe(31);
  });

  test("the arrival of one gives the others the timeout again, even after it has run out", () => {
    const run = new Pipeline();
    run.lose();
    run.lose();
    run.wait({ goal: "left-behind" }, run.work);
    run.held.delete(1);
    run.work();
    expect(run.drain()).toBe(31);
  });

  test("a wait for them does not settle the input that has come since the recovery began", () => {
    const run = new Pipeline();
    run.lose();
    run.held.clear();
    run.wait({ goal: "left-behind" }, run.work);
    run.append({ kind: "input", id: "9", partition: 0, variant: "empty" });
    expect(run.liveness.deliveries.irregular.all).toMatchObject([{ firstUnsettled: 2 }]);
  });

  test("a group that lags gets the whole timeout", () => {
    const run = new Pipeline();
    run.lose();
    run.workFor(40);
    run.lags.set("billing", { pending: 1, committed: 1 });
    run.tick();
    run.wait("end");
    expect(run.waitedMs).toBeGreaterThan(30_000);
  });

  test("a wait between two faults ends when they arrive", () => {
    const run = new Pipeline();
    run.lose();
    const status = run.wait({ goal: "left-behind" }, (second) => {
      if (second === 25) run.held.clear();
      run.work();
    });
    expect([status.state, run.waitedMs]).toEqual(["recovered", 25_000]);
  });

  test("after such a wait has run out, faults may follow, and the drain does not wait again", () => {
    const run = new Pipeline();
    run.lose();
    expect(run.wait({ goal: "left-behind" }, run.work).state).toBe("overdue");
    expect([run.waitedMs, run.liveness.hasRecovered]).toEqual([31_000, true]);
    run.restart();
    run.send("Fetch");
    expect(run.drain()).toBe(4);
    expect(run.finish()).toMatchObject({ stalls: [], doubts: [], hasRecoveryEnded: true });
  });
});

describe("a likely finding", () => {
  test("names the scenario once, and is taken back if the input arrives", () => {
    const run = new Pipeline();
    run.lose();
    run.workFor(2);
    expect(run.likely).toEqual([]);
    run.lose("dependency-error");
    run.workFor(10);
    run.held.clear();
    run.work();
    expect(run.likely).toEqual([{ kind: "missing", count: 1, steps: ["application-crash"] }, null]);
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

  test("is no record that may be dropped for its size", () => {
    const run = new Pipeline();
    run.lose("record-too-large", () => run.send("Produce", { errors: ["MESSAGE_TOO_LARGE"] }));
    run.workFor(10);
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
