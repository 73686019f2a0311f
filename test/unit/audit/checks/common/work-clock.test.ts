import { expect, test } from "vitest";
import { requestTimeoutOf } from "../../../../../src/faults/selection.ts";
import type { StepOutcome } from "../../../../../src/timeline/run-events.ts";
import { ScriptedRun } from "../support/scripted-run.ts";

/** A pipeline that gets an input each second. It writes and commits at these intervals, in seconds. */
function pipeline({ flush = 1, commit = 1 }) {
  const run = new ScriptedRun();
  let second = 0;
  const pass = (seconds: number, isWorking: boolean): void => {
    for (const end = second + seconds; second < end;) {
      second += 1;
      run.tick();
      run.accept(0);
      if (isWorking && second % commit === 0) run.send("OffsetCommit");
      if (!isWorking || second % flush !== 0) continue;
      run.send("Produce");
      run.deliver();
    }
  };
  run.send("Fetch");
  return {
    work: (seconds: number) => pass(seconds, true),
    /** Plays a step, during which the application delivers nothing. */
    step: (seconds: number, outcome: StepOutcome = "hit") => {
      run.append({ kind: "step-begin", names: ["step"] });
      pass(seconds, false);
      run.append({ kind: "step-end", name: "step", steps: [], outcome });
      run.append({ kind: "wait-begin", goal: "recovery" });
      while (run.liveness.wait?.goal.isMet === false) pass(1, true);
      run.append({ kind: "wait-end" });
    },
    timeoutOf: (api: string) => requestTimeoutOf(run.views.traffic, [api]),
  };
}

test("the timeout of a step does not grow with the outages of earlier steps", () => {
  const { work, step, timeoutOf } = pipeline({ commit: 3 });
  work(6);
  for (const seconds of [9, 13, 36, 45]) step(seconds);
  expect([timeoutOf("Produce"), timeoutOf("OffsetCommit")]).toEqual([12_000, 12_000]);
});

test("it covers a commit every 30 seconds, although each gap has steps in it", () => {
  const { work, step, timeoutOf } = pipeline({ commit: 30 });
  for (let count = 0; count < 12; count += 1) {
    work(5);
    step(2);
  }
  expect(timeoutOf("OffsetCommit")).toBeGreaterThan(30_000);
});

test("it covers the flushes of a batcher, and no outage beyond them", () => {
  const { work, step, timeoutOf } = pipeline({ flush: 20 });
  work(20);
  step(35);
  expect(timeoutOf("Produce")).toBe(40_000);
});

test("it learns from a step that has missed", () => {
  const { work, step, timeoutOf } = pipeline({});
  work(6);
  step(12, "missed");
  expect(timeoutOf("Produce")).toBe(26_000);
});
