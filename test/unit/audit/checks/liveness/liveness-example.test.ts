// Plays the worked timeline of src/audit/checks/liveness/README.md. Change both together.
import { expect, test } from "vitest";
import { ScriptedRun } from "../support/scripted-run.ts";

const DROPPED_INPUT = 2;

/** Plays the timeline up to the application's stop. The dropped input arrives at `arrivalMs`. */
function play(arrivalMs = Infinity) {
  const run = new ScriptedRun({}, 0);
  const waits: string[] = [];
  const deadlinesMs = new Set<number>();
  const wait = (goal: "recovery" | "catch-up" | "end", onSecond?: (second: number) => void) => {
    const { state } = run.wait(goal, (second) => {
      deadlinesMs.add(run.liveness.wait!.deadlineMs);
      onSecond?.(second);
    });
    waits.push(`${goal}: ${state} at ${run.nowMs / 1_000} s`);
  };
  run.lags.set("billing", { pending: 0, committed: 3 });
  run.accept(0, 1);
  run.deliver();
  run.append({ kind: "step-begin", names: ["write-rejection"] });
  run.accept(0);
  wait("recovery", (second) => {
    if (second === 1) run.accept(0, 1);
    if (second === 5) run.deliver((_, input) => input === 3);
    if (second === 8) run.deliver((_, input) => input === 4);
  });
  wait("catch-up", () => {
    run.accept(0, 1);
    run.deliver((_, input) => input !== DROPPED_INPUT || run.nowMs >= arrivalMs);
  });
  wait("end");
  return { run, waits, deadlinesMs };
}

test("an input that never arrives times out once, and is no stall", () => {
  const { run, waits, deadlinesMs } = play();
  expect([...deadlinesMs]).toEqual([90_000, 91_000, 95_000, 98_000]);
  expect(waits).toEqual([
    "recovery: recovered at 8 s",
    "catch-up: overdue at 99 s",
    "end: recovered at 99 s",
  ]);
  expect(run.finish()).toMatchObject({ timedOutInputs: [DROPPED_INPUT], stalls: [], doubts: [] });
});

test("an input that arrives within the timeout leaves nothing to report", () => {
  const { run, waits } = play(60_000);
  expect(waits).toContain("catch-up: recovered at 60 s");
  expect(run.finish()).toMatchObject({ timedOutInputs: [], stalls: [], doubts: [] });
});

test("an input that arrives only at the application's stop is a stall", () => {
  const { run } = play();
  run.deliver();
  expect(run.finish().stalls).toMatchObject([{ inputs: [DROPPED_INPUT], lateCount: 1 }]);
});
