import { describe, expect, test } from "vitest";
import { FatalExits } from "../../../../src/harness/checks/fatal-exits.ts";
import { SinkOutputs } from "../../../../src/harness/checks/outputs.ts";
import type { RunBeginEvent, RunFact } from "../../../../src/harness/timeline/run-events.ts";
import { delivered, type DeliveryChanges } from "./support/delivered.ts";
import { Script } from "./support/script.ts";
import { ScriptedRun } from "./support/scripted-run.ts";

const BEGIN: RunFact = { kind: "step-begin", names: [] };
const HIT = { kind: "step-end", name: "error", steps: [], outcome: "hit" } as const;
const FATAL = { ...HIT, isFatal: true } as const;
const CRASH: RunFact = { kind: "crash" };
const WAIT: RunFact = { kind: "wait-begin", goal: "catch-up" };

/** Whether an id that was accepted at `timeMs` may be missing. The events have the times 1, 2 and so on. */
function isExplained(timeMs: number, facts: RunFact[], run: Partial<RunBeginEvent> = {}): boolean {
  const check = new FatalExits();
  const begin = {
    kind: "run-begin",
    isService: true,
    survivesKill: false,
    ...run,
  } as RunBeginEvent;
  for (const [index, fact] of [begin, ...facts].entries()) check.read({ ...fact, timeMs: index });
  check.read({ kind: "input", id: "", partition: 0, timeMs });
  const sink = new SinkOutputs({ name: "sink", topic: null, isAlternative: false });
  return check.wasInMemory(facts.filter(({ kind }) => kind === "input").length, sink);
}

describe("an exit at a fatal error", () => {
  test("an exit at a fatal error may lose what is in memory, but not input that can be delivered again", () => {
    expect(isExplained(2, [BEGIN, FATAL, CRASH])).toBe(true);
    expect(isExplained(2, [BEGIN, FATAL, CRASH], { survivesKill: true })).toBe(false);
  });

  test("an exit at an invalid line may lose the rest of a pipe, and one at a valid line may not", () => {
    const line = { kind: "input", id: "1", partition: 0 } as const;
    expect(isExplained(2, [BEGIN, { ...line, variant: "truncated" }, CRASH])).toBe(true);
    expect(isExplained(2, [BEGIN, line, CRASH])).toBe(false);
  });

  test("an id that a group has committed past was not only in memory", async () => {
    const script = new Script();
    script.send(["101", "102", "103", "104"]);
    script.join();
    script.fetch(0, 3);
    script.commit(4);
    const run = new ScriptedRun({ survivesKill: false }, 1_100);
    for (const fact of [BEGIN, FATAL, CRASH]) run.append(fact);
    run.wait("end");
    const { findings } = await script.audit(delivered([0, 2, 3], { runEvents: run.events }));
    expect(findings).toMatchObject([{ kind: "missing", severity: "error", lastSeen: "fetched" }]);
  });

  test("the write that has met the error is no error, although the restarted producer goes on", async () => {
    const script = new Script();
    script.send(["101"]);
    script.send(["102"], { result: "TOPIC_AUTHORIZATION_FAILED" });
    script.send(["103", "104"]);
    const run = new ScriptedRun({ survivesKill: false }, 1_100);
    for (const fact of [BEGIN, FATAL, CRASH]) run.append(fact);
    run.wait("end");
    const request = delivered([0, 2, 3], { runEvents: run.events });
    const { findings } = await script.audit(request);
    expect(findings).toMatchObject([
      { kind: "missing", severity: "warning" },
      { kind: "abandoned", severity: "warning" },
    ]);
    expect((await script.audit({ ...request, failOn: ["abandoned"] })).verdict).toBe("failed");
  });

  test.for<[string, RunFact[]]>([
    ["a fatal error that is swallowed", [BEGIN, FATAL]],
    ["an exit at another error", [BEGIN, HIT, CRASH]],
    [
      "an exit at a fatal error that was never injected",
      [BEGIN, { ...FATAL, outcome: "missed" }, CRASH],
    ],
    ["an exit at the next fault", [BEGIN, FATAL, WAIT, BEGIN, HIT, CRASH]],
    ["an exit at a later fatal error", [BEGIN, HIT, WAIT, BEGIN, FATAL, CRASH]],
  ])("%s explains no loss", ([, facts]) => {
    expect(isExplained(2, facts)).toBe(false);
  });

  describe("in the time around the exit,", () => {
    const INPUT: RunFact = { kind: "input", id: "", partition: 0 };
    const arrival = (input: number): RunFact => ({
      kind: "sink-read",
      sink: "sink",
      arrived: [input],
      arrivalCount: 0,
      error: null,
    });

    test("an id that the application had gone past before the fault was lost earlier", () => {
      const facts = [INPUT, INPUT, INPUT, arrival(1), BEGIN, FATAL, CRASH];
      expect([1, 3].map((timeMs) => isExplained(timeMs, facts))).toEqual([false, true]);
    });

    test("an application whose outputs overtake each other may still have such an id", () => {
      const reordered = [INPUT, INPUT, arrival(1), arrival(0)];
      const facts = [...reordered, INPUT, INPUT, arrival(3), BEGIN, FATAL, CRASH];
      expect(isExplained(5, facts)).toBe(true);
    });

    test("a step may hold back an id until the next has the fatal error", () => {
      expect(isExplained(2, [BEGIN, INPUT, INPUT, arrival(1), HIT, BEGIN, FATAL, CRASH])).toBe(
        true,
      );
    });

    test("an id that the application has accepted when it worked again was lost later", () => {
      const facts = [BEGIN, FATAL, INPUT, CRASH, INPUT, arrival(1), INPUT];
      expect([3, 7].map((timeMs) => isExplained(timeMs, facts))).toEqual([true, false]);
      expect(isExplained(7, [...facts, CRASH, INPUT, arrival(3)])).toBe(true);
    });

    test("later input stays required while the application keeps exiting", () => {
      expect(isExplained(4, [BEGIN, FATAL, CRASH, INPUT, CRASH])).toBe(false);
    });
  });

  test("a command may report the error by its exit code, after further faults", () => {
    const exit = { kind: "application-exit", status: "", code: 1, hasStarted: true } as const;
    const facts = [BEGIN, FATAL, WAIT, BEGIN, HIT];
    expect(isExplained(2, [...facts, exit], { isService: false })).toBe(true);
    expect(isExplained(2, [...facts, { ...exit, code: 0 }], { isService: false })).toBe(false);
  });
});

describe("a command that exits with an error", () => {
  function auditOf(facts: RunFact[], arrived: number[], sink: DeliveryChanges["sink"] = {}) {
    const run = new ScriptedRun({ isService: false, survivesKill: false }, 1_100);
    for (const fact of facts) run.append(fact);
    run.append({ kind: "application-exit", status: "", code: 1, hasStarted: true });
    return new Script().audit(delivered(arrived, { runEvents: run.events, sink }));
  }

  test("passes at a single fatal error, and the ids that it had in memory are a warning", async () => {
    expect(await auditOf([BEGIN, FATAL], [])).toMatchObject({
      verdict: "passed",
      findings: [{ kind: "missing", severity: "warning", count: 4 }],
    });
  });

  test("has broken if another point has hit too, or if the error was not fatal", async () => {
    for (const facts of [
      [BEGIN, HIT, BEGIN, FATAL],
      [BEGIN, HIT],
    ])
      expect((await auditOf(facts, [0, 1, 2, 3])).doubts[0]?.code).toBe("run-broke");
  });

  test("keeps a doubt that its exit does not explain", async () => {
    const { doubts } = await auditOf([BEGIN, FATAL], [], { error: "Cannot read file:out." });
    expect(doubts).toMatchObject([{ code: "sink-unreadable" }]);
  });
});
