import { describe, expect, test } from "vitest";
import { Coverage } from "../../../../../src/audit/checks/applications/coverage.ts";
import type {
  FaultsChosenEvent,
  RunFact,
  StepOutcome,
} from "../../../../../src/timeline/run-events.ts";

/** An id is the name of a step and, after a space, its aim. */
const stepOf = (id: string) => ({ id, name: id.split(" ")[0]! });
const planned = (id: string): RunFact => ({ kind: "step-planned", ...stepOf(id) });
const ended = (id: string, outcome: StepOutcome): RunFact => ({
  kind: "step-end",
  name: stepOf(id).name,
  steps: [stepOf(id)],
  outcome,
});
const played = (id: string, outcome: StepOutcome) => [planned(id), ended(id, outcome)];

function check(choice: Partial<FaultsChosenEvent>, ...facts: (RunFact | RunFact[])[]) {
  const coverage = new Coverage();
  const chosen = {
    kind: "faults-chosen",
    named: [],
    fromSets: [],
    skipped: [],
    ...choice,
  } as const;
  for (const fact of [chosen, ...facts.flat()]) coverage.read({ ...fact, timeMs: 0 });
  return { ...coverage.result, doubts: coverage.doubts() };
}

test("stated-scope: a process is spared if faults have ended only others", () => {
  const start = (process: string): RunFact => ({ kind: "process-start", process });
  const exit = (process: string, ownCode?: number): RunFact => ({
    kind: "process-exit",
    process,
    ownCode,
  });
  const facts: RunFact[] = [
    ...["api", "worker#1", "worker#2", "job"].map(start),
    { kind: "process-start", process: "load", isDriver: true },
    ...[exit("job", 0), exit("api", 1), start("api")],
  ];
  const end: RunFact[] = [{ kind: "phase", phase: "stopping" }, exit("api")];
  expect(check({}, facts, exit("worker#2"), end).sparedProcesses).toEqual(["api"]);
  expect(check({}, facts, end).sparedProcesses).toBeUndefined();
});

describe("stated-scope", () => {
  test("a run without faults has no doubt", () => {
    expect(check({})).toEqual({ hit: [], missed: [], untested: [], skipped: [], doubts: [] });
  });

  test("a named scenario that had nothing to test is no hit", () => {
    expect(
      check({ named: ["below-min-isr"] }, played("below-min-isr", "nothing-to-test")),
    ).toMatchObject({
      hit: [],
      doubts: [{ code: "fault-missed", names: ["below-min-isr"], idle: ["below-min-isr"] }],
    });
  });

  test("it is enough that a named scenario has something to test for one writer", () => {
    const facts = [played("below-min-isr a", "nothing-to-test"), played("below-min-isr b", "hit")];
    expect(check({ named: ["below-min-isr"] }, ...facts).doubts).toEqual([]);
  });

  test("a scenario of a set that had nothing to test is listed as untested, and is no doubt", () => {
    const choice = { fromSets: ["lost-ack", "leader-move", "rebalance-storm"], skipped: ["x"] };
    expect(
      check(choice, played("lost-ack", "hit"), played("leader-move", "nothing-to-test")),
    ).toEqual({
      hit: ["lost-ack"],
      missed: [],
      untested: ["leader-move", "rebalance-storm"],
      skipped: ["x"],
      doubts: [],
    });
  });

  test("a set of which nothing has hit cannot pass", () => {
    expect(
      check({ fromSets: ["leader-move"] }, played("leader-move", "nothing-to-test")).doubts,
    ).toEqual([{ code: "no-fault-hit" }]);
  });

  test.for([
    ["met no request", played("lost-ack b", "missed")],
    ["never began", [planned("lost-ack b")]],
  ] as const)("a planned step that %s is a doubt, however often another has hit", ([, facts]) => {
    const hits = [...played("lost-ack a", "hit"), ended("lost-ack a", "hit")];
    expect(check({ fromSets: ["lost-ack"] }, hits, [...facts]).doubts).toEqual([
      { code: "fault-missed", names: ["lost-ack"], idle: [] },
    ]);
  });

  test("a named scenario must hit even if the application sends none of its requests", () => {
    expect(check({ named: ["rebalance-storm"] }).missed).toEqual(["rebalance-storm"]);
  });

  test("a hit in a later round makes up for a miss", () => {
    const facts = [...played("lost-ack", "missed"), ended("lost-ack", "hit")];
    expect(check({ named: ["lost-ack"] }, facts).doubts).toEqual([]);
  });
});

test("a step that is withdrawn from the plan need not hit, and is listed as not tested", () => {
  const coverage = new Coverage();
  const facts: RunFact[] = [
    { kind: "faults-chosen", named: [], fromSets: ["lost-ack", "throttling"], skipped: [] },
    ...played("throttling", "hit"),
    ...played("lost-ack", "missed"),
    { kind: "step-withdrawn", ...stepOf("lost-ack") },
  ];
  for (const fact of facts) coverage.read({ ...fact, timeMs: 1 });
  expect([coverage.doubts(), coverage.result.untested]).toEqual([[], ["lost-ack"]]);
});

describe("with --last-failed", () => {
  const early = "application-crash-after-early-commit";
  const choice = { named: [early, early], isLastFailed: true };
  const idle = played(`${early} 1`, "nothing-to-test");
  const sinkRead = (...arrived: number[]): RunFact => ({
    kind: "sink-read",
    sink: "out",
    arrived,
    arrivalCount: 1,
    error: null,
  });

  test("a step whose state the fix has removed is listed as untested, and is no doubt", () => {
    const both = { ...choice, named: ["lost-ack", early] };
    expect(check(both, played("lost-ack", "hit"), idle)).toMatchObject({
      hit: ["lost-ack"],
      untested: [early],
      doubts: [],
    });
  });

  test("a run in which no step hits passes only if the application has output afterwards", () => {
    expect(check(choice, idle, sinkRead(0)).doubts).toEqual([]);
    expect(check(choice, sinkRead(0), idle, sinkRead()).doubts).toEqual([{ code: "no-fault-hit" }]);
  });

  test.for<[string, RunFact[]]>([
    ["saw no request to aim at", played(`${early} 2`, "missed")],
    ["was never played", [planned(`${early} 2`)]],
  ])("a step that %s is still a doubt", ([, facts]) => {
    expect(check(choice, idle, facts, sinkRead(0)).doubts).toMatchObject([
      { code: "fault-missed" },
    ]);
  });
});

test("a scenario that --bail has kept the run from reaching is not listed as untested", () => {
  const choice = { fromSets: ["leader-move", "lost-ack", "invalid-input"] };
  const steps = [played("leader-move", "nothing-to-test"), played("lost-ack", "hit")];
  const { untested } = check(choice, ...steps, { kind: "obstacle", code: "bailed" });
  expect(untested).toEqual(["leader-move"]);
});
