import { describe, expect, test } from "vitest";
import type { Guarantee } from "../../../../../src/audit/checks/results/types.ts";
import { FEED_CLIENT_ID, type RunEvent } from "../../../../../src/timeline/run-events.ts";
import { delivered, IDS } from "../support/delivered.ts";
import { Script } from "../support/script.ts";
import { eventsOfRun, ScriptedRun } from "../support/scripted-run.ts";

const FED = { clientId: FEED_CLIENT_ID };

async function linesOf(script: Script, runEvents: RunEvent[], guarantee: Guarantee) {
  const { findings } = await script.audit({ runEvents, guarantee: [guarantee] });
  return findings.map(({ severity, causeCode }) => `${severity} ${causeCode}`);
}

describe("aborted input", () => {
  test.for<[Guarantee, number[], string[], boolean?]>([
    ["exactly-once", [0, 1, 2, 3], ["error aborted-not-dropped"], true],
    ["exactly-once", [1, 2, 3], [], true],
    ["at-least-once", [0, 1, 2, 3], [], true],
    ["exactly-once", [0, 1, 2, 3], ["error read-uncommitted"]],
    ["exactly-once", [1, 2, 3], ["warning read-uncommitted"]],
    ["at-least-once", [0, 1, 2, 3], []],
    ["ordered", [1, 2, 0, 3], []],
  ])(
    "under %s, the outputs %j of which 0 was aborted give %j (case %#)",
    async ([guarantee, arrived, lines, isReadCommitted = false]) => {
      const script = afterAbortedInput(isReadCommitted);
      expect(await linesOf(script, eventsWithAbortedInput(arrived), guarantee)).toEqual(lines);
    },
  );

  test("an aborted input counts although retention has removed it", async () => {
    const script = afterAbortedInput(true);
    script.trim(2);
    expect(await linesOf(script, eventsWithAbortedInput([0, 1, 2, 3]), "exactly-once")).toEqual([
      "error aborted-not-dropped",
    ]);
  });

  function afterAbortedInput(isReadCommitted: boolean): Script {
    const script = new Script();
    script.send(IDS.slice(0, 1), { ...FED, isTransactional: true });
    script.endTransaction("aborted");
    script.send(IDS.slice(1), FED);
    script.fetch(0, 4, { isReadCommitted });
    return script;
  }

  function eventsWithAbortedInput(arrived: number[]): RunEvent[] {
    return delivered(arrived, { input: { isTopic: true } }).runEvents.map((event) =>
      event.kind === "input" && event.id === IDS[0]
        ? { ...event, offset: 0, variant: "aborted" }
        : event,
    );
  }
});

describe("repeated input", () => {
  test.for<[Guarantee, number[], string[]]>([
    ["idempotent", [0, 1, 1, 2, 3], ["error repeated-in-input"]],
    ["idempotent", [0, 1, 2, 2, 3], ["error repeated-unexplained"]],
    ["idempotent", [0, 1, 2, 3], []],
    ["exactly-once", [0, 1, 1, 2, 3], []],
  ])(
    "under %s, the outputs %j of which 1 was sent twice give %j",
    async ([guarantee, arrived, lines]) => {
      const repeat = { kind: "input-repeat", input: 1, timeMs: 1_100 } as const;
      const { runEvents } = delivered(arrived, { runEvents: [...eventsOfRun(), repeat] });
      expect(await linesOf(new Script(), runEvents, guarantee)).toEqual(lines);
    },
  );
});

describe("a backlog", () => {
  const MEMBER = { group: "billing", pollIntervalMs: 5_000 };
  const EVICTED = "No fault hit it: it was too busy to poll or to send heartbeats in time.";

  function join(run: ScriptedRun): void {
    for (const api of ["JoinGroup", "SyncGroup"]) run.send(api, MEMBER);
    run.tick();
  }

  function crash(run: ScriptedRun, ownCode = 1): void {
    for (const text of ["CommitFailedError: too late", "    at onError (app.js)", "Bye"])
      run.append({ kind: "output", process: "application", stream: "stderr", text });
    exit(run, ownCode);
  }

  function exit(run: ScriptedRun, ownCode: number): void {
    run.append({ kind: "process-exit", process: "application", ownCode });
    run.append({ kind: "process-start", process: "application" });
  }

  function leaveAfter(seconds: number, run: ScriptedRun): void {
    run.tick(seconds);
    run.send("LeaveGroup");
  }

  /** Plays steps in which `act` happens, after which the process joins its group again. */
  async function causesOf(names: string[], act: (run: ScriptedRun) => void) {
    const run = new ScriptedRun();
    join(run);
    run.append({ kind: "step-begin", names });
    act(run);
    join(run);
    run.wait("end");
    const { findings } = await new Script().audit(
      delivered([0, 1, 2, 3], { runEvents: run.events }),
    );
    return findings.map(({ severity, cause, quotes }) =>
      `${severity}: ${cause} ${quotes?.[0]?.text ?? ""}`.trim(),
    );
  }

  test("an exit is a warning with its error", async () => {
    expect(await causesOf(["backlog"], crash)).toEqual([
      "warning: No fault hit it: it only had more input than usual. CommitFailedError: too late",
    ]);
  });

  test("one with code 0 is, if it follows an error", async () => {
    expect(await causesOf(["backlog"], (run) => crash(run, 0))).toHaveLength(1);
    expect(await causesOf(["backlog"], (run) => exit(run, 0))).toEqual([]);
    expect(await causesOf(["backlog"], (run) => exit(run, 1))).toHaveLength(1);
  });

  test("one with code 0 is not, if it follows only a remark", async () => {
    const retire = (run: ScriptedRun): void => {
      const text = "INFO Skipping a duplicate";
      run.append({ kind: "output", process: "application", stream: "stdout", text });
      exit(run, 0);
    };
    expect(await causesOf(["backlog"], retire)).toEqual([]);
  });

  test.for([[["lost-ack"]], [["backlog", "kill"]]])("an exit during %j is not", async ([names]) => {
    expect(await causesOf(names!, crash)).toEqual([]);
  });

  test("so is an eviction, by the coordinator or by the client", async () => {
    const remove = (run: ScriptedRun) => run.send("Heartbeat", { errors: ["UNKNOWN_MEMBER_ID"] });
    expect(await causesOf(["backlog"], remove)).toEqual([`warning: ${EVICTED}`]);
    expect(await causesOf(["backlog"], (run) => leaveAfter(5, run))).toEqual([
      `warning: ${EVICTED}`,
    ]);
  });

  test("a member that leaves at a shutdown, or within its poll interval, was not evicted", async () => {
    const shutDown = (run: ScriptedRun): void => {
      leaveAfter(5, run);
      run.restart();
    };
    expect(await causesOf(["backlog"], shutDown)).toEqual([]);
    expect(await causesOf(["backlog"], (run) => leaveAfter(1, run))).toEqual([]);
  });
});
