import { describe, expect, test } from "vitest";
import type { Call } from "../../../../../src/audit/checks/processes/calls.ts";
import { ObservedTraffic } from "../../../../../src/audit/checks/processes/process-traffic.ts";
import { FEED_CLIENT_ID, type RunFact } from "../../../../../src/timeline/run-events.ts";
import { delivered, IDS } from "../support/delivered.ts";
import { Script } from "../support/script.ts";

const TCP_CALL = {
  kind: "dependency-call",
  endpoint: "db",
  protocol: "tcp",
  operation: "call",
  inputs: [1],
  clientPort: 1,
} satisfies Partial<Call>;
const SHUTDOWN = { status: "57P01", fault: "down", effect: "none" } as const;

/**
 * Audits a consumer that makes these calls with id 102 while its database is down, and commits all ids 40 ms later.
 * It is killed soon afterwards. Returns the only finding.
 */
async function findingOf(calls: readonly Partial<Call>[], arrived = [0, 2, 3], durationMs = 0) {
  const script = new Script();
  script.send(IDS, { clientId: FEED_CLIENT_ID });
  script.join();
  script.fetch(0, 3);
  script.fault("dependency-down");
  const timeMs = script.nowMs;
  const events = calls.map((call): Call => ({
    kind: "dependency-call",
    endpoint: "db",
    protocol: "postgresql",
    operation: "INSERT",
    inputs: [1],
    clientPort: 1,
    startMs: timeMs,
    timeMs: timeMs + durationMs,
    status: "00000",
    fault: null,
    effect: "applied",
    ...call,
  }));
  script.wait(30);
  script.commit(4);
  script.wait(durationMs + 3_000);
  script.fault("application-crash");
  const { runEvents } = delivered(arrived);
  const { findings } = await script.audit({ runEvents: [...runEvents, ...events] });
  expect(findings).toHaveLength(1);
  return findings[0]!;
}

describe("a missing id", () => {
  test("is blamed on its failed call, and not on a later kill", async () => {
    const { causeCode, fault, fix, trace } = await findingOf([SHUTDOWN]);
    expect([causeCode, fault?.kind, fix.changes]).toEqual([
      "committed-after-error",
      "dependency-down",
      ["retry-or-stop"],
    ]);
    expect(trace.steps.filter(({ isDecisive }) => isDecisive).map(({ kind }) => kind)).toEqual([
      "fetch",
      "call",
      "commit",
    ]);
  });

  test.for<[string, Partial<Call>[]]>([
    ["that was repeated with success", [SHUTDOWN, {}]],
    ["that has found nothing", [{ protocol: "http", operation: "GET", status: "404" }]],
  ])("is not blamed on a call %s", async ([, calls]) => {
    expect((await findingOf(calls)).causeCode).not.toBe("committed-after-error");
  });

  test("that no broker has seen is blamed on the kill that ended its call, and not on an earlier one", async () => {
    const script = new Script();
    script.send(["101", "103", "104"]);
    script.fault("application-crash");
    script.wait(8_000);
    script.fault("application-crash");
    const timeMs = script.nowMs;
    const call: Call = {
      kind: "dependency-call",
      endpoint: "db",
      protocol: "postgresql",
      operation: "INSERT",
      inputs: [1],
      clientPort: 1,
      startMs: timeMs - 7_000,
      timeMs,
      status: null,
      fault: "stall",
      effect: "none",
    };
    const { findings } = await script.audit({
      runEvents: [...delivered([0, 2, 3]).runEvents, call],
    });
    expect(findings).toMatchObject([{ lastSeen: "write", fault: { startMs: timeMs } }]);
  });

  test("is blamed on a rejected connection, which carries no id", async () => {
    const { causeCode, trace } = await findingOf([
      { ...SHUTDOWN, operation: "connect", inputs: [] },
    ]);
    expect(causeCode).toBe("committed-after-error");
    expect(trace.steps.map(({ text }) => text)).toContain(
      "connect at db failed with server shutdown (57P01).",
    );
  });

  test.for([
    [100, true],
    [2_000, false],
  ] as const)(
    "that was committed before a connection failed at %i ms is blamed on that: %s",
    async ([durationMs, isBlamed]) => {
      const rejected = { ...SHUTDOWN, operation: "connect", inputs: [] };
      const { cause } = await findingOf([rejected], [0, 2, 3], durationMs);
      expect(cause.includes("57P01")).toBe(isBlamed);
    },
  );

  test("has a cause that claims no retry", async () => {
    expect((await findingOf([SHUTDOWN])).cause).toContain("(57P01). The group then committed");
  });

  test("shows in its trace that the commit came while its call hung", async () => {
    const hung = { status: null, fault: "stall", effect: "none" } as const;
    const { trace } = await findingOf([hung], [0, 2, 3], 2_000);
    expect(trace.steps.filter(({ kind }) => kind === "call" || kind === "commit")).toMatchObject([
      { text: "INSERT at db began." },
      { kind: "commit" },
      { text: "INSERT at db hung for 2.0 s, and got no response." },
    ]);
  });

  test("is not blamed on another input's call if its own has succeeded", async () => {
    expect((await findingOf([{}, { ...SHUTDOWN, inputs: [2] }])).cause).not.toContain("57P01");
  });

  test.for<[string, Partial<Call>[]]>([
    ["its COMMIT has failed", [{ ...SHUTDOWN, operation: "COMMIT" }]],
    ["no COMMIT has followed", []],
  ])("was in a transaction that never committed if %s", async ([, ending]) => {
    expect(await findingOf([{ effect: "uncommitted" }, ...ending])).toMatchObject({
      lastSeen: "transaction",
      fix: { changes: ["repeat-transaction"] },
    });
  });

  test.for<[string, Partial<Call>[], string]>([
    ["nothing else", [{ operation: "UPDATE" }], "keep-stored"],
    ["a failed write to that database", [{ operation: "UPDATE" }, SHUTDOWN], "retry-or-stop"],
    [
      "an INSERT, as the UPDATE failed",
      [{ ...SHUTDOWN, operation: "UPDATE" }, {}],
      "retry-or-stop",
    ],
  ])("whose stored row got an UPDATE and then %s", async ([, calls, change]) => {
    expect((await findingOf([{}, ...calls])).fix.changes).toEqual([change]);
  });

  test("that meets its own row gets no advice to retry", async () => {
    const { cause, fix } = await findingOf([
      { status: null, fault: "drop-response" },
      { status: "23505", effect: "none" },
    ]);
    expect(cause).toContain("duplicate key (23505)");
    expect(fix.changes).toEqual(["repeatable-work"]);
  });

  test("has met its own row, even if it then looks that row up", async () => {
    const { causeCode } = await findingOf([
      { status: null, fault: "drop-response" },
      { status: "23505", effect: "none" },
      { operation: "SELECT" },
    ]);
    expect(causeCode).toBe("committed-at-second-attempt");
  });

  test.for([
    ["23505", ["repeatable-work"]],
    ["22001", []],
  ] as const)("that fails with %s at once gets no advice to retry", async ([status, changes]) => {
    expect((await findingOf([{ status, effect: "none" }])).fix.changes).toEqual(changes);
  });

  test("has the call that got the fault in the trace, however many came before it", async () => {
    const reads = Array.from({ length: 6 }, () => ({ operation: "SELECT" }));
    const { trace } = await findingOf([...reads, SHUTDOWN, ...reads]);
    const calls = trace.steps.filter(({ kind }) => kind === "call");
    expect(calls.slice(4).map(({ text }) => text)).toEqual([
      "INSERT at db failed with server shutdown (57P01), after 2 more of its calls.",
      "SELECT at db succeeded, after 5 more of its calls.",
    ]);
  });

  test("has its first calls and its last in the trace", async () => {
    const { trace } = await findingOf(Array.from({ length: 10 }, () => SHUTDOWN));
    expect(trace.steps.filter(({ kind }) => kind === "call").map(({ text }) => text)).toEqual([
      ...Array.from({ length: 4 }, () => "INSERT at db failed with server shutdown (57P01)."),
      "INSERT at db failed with server shutdown (57P01), after 5 more of its calls.",
    ]);
  });
});

test("a missing id whose call was held for a shutdown names that shutdown as its fault", async () => {
  const script = new Script();
  const scenario = "stopping/dependency-error";
  script.send(IDS, { clientId: FEED_CLIENT_ID });
  script.join();
  script.fetch(0, 3);
  const startMs = script.nowMs;
  script.fault("application-restart", [], { scenario, durationMs: 1_000 });
  script.wait(700);
  script.commit(4);
  const call: Call = {
    ...TCP_CALL,
    startMs,
    timeMs: startMs + 200,
    status: null,
    fault: "stall",
    effect: "none",
  };

  const { findings } = await script.audit({ runEvents: [...delivered([0, 2, 3]).runEvents, call] });

  expect(findings).toMatchObject([{ causeCode: "committed-after-error", fault: { scenario } }]);
});

describe("a missing id whose client has disconnected from a hung call", () => {
  /** The call hangs from 0 to 12 s. The process gets SIGTERM, or its group rebalances, from 1 to 6 s. A later commit follows a redelivery. */
  async function pairOf(
    meanwhile: "application-restart" | "rebalance",
    { abandonedMs, commitMs, exitMs }: { abandonedMs: number; commitMs: number; exitMs?: number },
    retries: readonly Partial<Call>[] = [],
  ) {
    const script = new Script();
    const scenario = "dependency-hang-pair";
    script.send(IDS, { clientId: FEED_CLIENT_ID });
    script.join();
    script.fetch(0, 3);
    script.fault("dependency-hang", [], { scenario, durationMs: 12_000 });
    const startMs = script.nowMs;
    script.wait(1_000);
    script.fault(meanwhile, [], { scenario, durationMs: 5_000 });
    script.wait(startMs + commitMs - script.nowMs);
    if (commitMs > 6_000) script.fetch(0, 3);
    script.commit(4);
    script.wait(12_000);
    const call: Call = {
      ...TCP_CALL,
      startMs,
      timeMs: startMs + abandonedMs + 10,
      status: null,
      fault: null,
      effect: "applied",
    };
    const hung = { timeMs: startMs + 12_000, abandonedMs: startMs + abandonedMs };
    const calls = [...retries, { ...hung, fault: "stall" } as const];
    const runEvents = [
      ...delivered([0, 2, 3]).runEvents,
      ...(exitMs === undefined
        ? []
        : [{ kind: "process-exit", process: "app", timeMs: startMs + exitMs } as const]),
      ...calls.map((each) => ({ ...call, ...each })),
    ];
    return (await script.audit({ runEvents })).findings[0]!;
  }

  test.for([
    ["committed-after-error", "dependency-hang", "application-restart", 3_000, 3_040],
    ["committed-after-error", "dependency-hang", "rebalance", 3_000, 3_040],
    ["committed-after-error", "dependency-hang", "rebalance", 3_000, 2_000],
    ["exited-after-commit", "application-restart", "application-restart", 6_000, 5_900],
    ["committed-at-second-attempt", "application-restart", "application-restart", 3_000, 8_000],
  ] as const)(
    "is %s by %s, with %s, the disconnect at %i ms and the commit at %i ms",
    async ([code, kind, meanwhile, abandonedMs, commitMs]) => {
      const { causeCode, fault } = await pairOf(meanwhile, { abandonedMs, commitMs });
      expect([causeCode, fault?.kind]).toEqual([code, kind]);
    },
  );

  test.for([
    ["is not blamed on it if the process has exited by itself", 2_000, 3_010, false],
    ["is not blamed on it if the next process has committed", 8_000, 3_010, false],
    ["is blamed on it if the process has committed before its exit", 3_040, 3_100, true],
    ["is blamed on it if the process has exited much later", 2_000, 9_000, true],
  ] as const)("%s", async ([, commitMs, exitMs, isBlamed]) => {
    const { causeCode } = await pairOf("rebalance", { abandonedMs: 3_000, commitMs, exitMs });
    expect(causeCode === "committed-after-error").toBe(isBlamed);
  });

  test("has the time of the disconnect in its trace", async () => {
    const { trace } = await pairOf("rebalance", { abandonedMs: 3_000, commitMs: 3_040 });
    expect(trace.steps.slice(-2)).toMatchObject([
      {
        text: "A call to db took effect, but got no response before the application disconnected.",
      },
      { kind: "commit" },
    ]);
  });

  test("is not blamed on it if a retry has succeeded during the hang", async () => {
    const { causeCode } = await pairOf("rebalance", { abandonedMs: 3_000, commitMs: 3_040 }, [{}]);
    expect(causeCode).not.toBe("committed-after-error");
  });
});

test.for([
  ["applied", "repeated-after-error"],
  ["uncommitted", "repeated-unexplained"],
] as const)("a duplicate after the lost response to an %s call is %s", async ([effect, code]) => {
  const lost = { status: null, fault: "drop-response", effect } as const;
  expect((await findingOf([lost, {}], [0, 1, 1, 2, 3])).causeCode).toBe(code);
});

describe("a duplicate whose calls have all succeeded", () => {
  const HELD = { fault: "stall" } as const;

  /** Each id takes two calls. Id 102 takes `extra` too, after a broker's kill and before a restart. */
  async function duplicateOf(extra: readonly Partial<Call>[], read: (script: Script) => void) {
    const script = new Script();
    script.fault("kill", [1]);
    script.wait(5_000);
    script.send(IDS, { clientId: FEED_CLIENT_ID });
    script.join();
    script.fetch(0, 3);
    const timeMs = script.nowMs;
    const usual = [0, 0, 1, 1, 2, 2, 3, 3].map((input) => ({ inputs: [input] }));
    const events = [...usual, ...extra].map((call): Call => ({
      ...TCP_CALL,
      startMs: timeMs,
      timeMs,
      status: null,
      fault: null,
      effect: "applied",
      ...call,
    }));
    script.fault("application-restart");
    read(script);
    script.commit(4);
    const { runEvents } = delivered([0, 1, 1, 2, 3]);
    return (await script.audit({ runEvents: [...runEvents, ...events] })).findings[0]!;
  }

  test.for<[string, Partial<Call>[]]>([
    ["repeated-after-error", [HELD, {}]],
    ["repeated-unexplained", [{}, {}]],
  ])("is %s if only other records were delivered again", async ([code, extra]) => {
    const { causeCode, fault } = await duplicateOf(extra, (script) => script.fetch(2, 3));
    expect([causeCode, fault]).toEqual([code, null]);
  });

  test.for([
    ["repeated-after-interruption", "the same client", "billing", "reader"],
    ["repeated-after-interruption", "another member", "billing", "other"],
    ["repeated-unexplained", "another group", "shipping", "other"],
    ["repeated-unexplained", "another group with the same client id", "shipping", "reader"],
  ] as const)("is %s if %s has fetched it too", async ([code, , group, clientId]) => {
    const { causeCode } = await duplicateOf([], (script) => {
      script.join({ group, clientId });
      script.fetch(1, 3, { clientId });
    });
    expect(causeCode).toBe(code);
  });

  test("shows in its trace which call was held", async () => {
    const { trace } = await duplicateOf([HELD], () => undefined);
    expect(trace.steps.map(({ text }) => text)).toContain("A call to db was held, and succeeded.");
  });
});

/** An event, a call with that operation and, after a space, its error, or a pause in ms. */
type Entry = RunFact | string | number;

function summaryOf(...script: readonly Entry[]) {
  const traffic = new ObservedTraffic();
  let timeMs = 0;
  for (const each of script) {
    if (typeof each === "number") timeMs += each;
    else if (typeof each !== "string") traffic.read({ ...each, timeMs });
    else {
      const [operation = "", status = "00000"] = each.split(" ");
      traffic.read({
        kind: "dependency-call",
        endpoint: "db",
        protocol: "postgresql",
        operation,
        inputs: [],
        clientPort: 1,
        startMs: timeMs,
        timeMs,
        status,
        fault: null,
        effect: operation === "connect" ? "none" : "applied",
      });
    }
  }
  return traffic.calls.get("db")!;
}

describe("the operations at which faults aim", () => {
  const start = { kind: "process-start", process: "application" } as const;
  const faults = { kind: "phase", phase: "faults" } as const;
  const migration = [start, "CREATE", "CREATE", "INSERT", "INSERT"] as const;

  test.for<[string, Entry[]]>([
    [
      "at the first step",
      [...migration, ...Array.from({ length: 5 }, () => ["SELECT", 500]).flat(), faults],
    ],
    ["after a restart", [...migration, faults, "SELECT", "SELECT", 9_000, ...migration]],
  ])("are not those of a start-up %s", ([, script]) => {
    expect(summaryOf(...script).operations.map(({ name }) => name)).toEqual(["SELECT"]);
  });

  const step = { kind: "step-begin", names: ["dependency-error"] } as const;
  const end = { kind: "step-end", name: "dependency-error", steps: [], outcome: "hit" } as const;
  const tenTimes = (...entries: Entry[]) => Array.from({ length: 10 }, () => entries).flat();

  test.for<[string, boolean, Entry[]]>([
    ["with each input", true, [...tenTimes("WITH", "INSERT", 300), step]],
    ["on a new connection for each input", true, [...tenTimes("connect", "WITH", 300), step]],
    ["only after an error", false, [step, ...tenTimes("INSERT 40P01", 2_000, "WITH")]],
    ["only when it reconnects", false, [step, ...tenTimes("connect", "WITH", "WITH", 2_000)]],
    ["only when it starts", false, [step, ...tenTimes(start, "WITH", "WITH", 2_000)]],
  ])("include a write that the application makes %s: %s", ([, isAimedAt, script]) => {
    const { operations } = summaryOf(faults, ...script, end);
    const steady = operations.filter(({ interval }) => interval.isSteady);
    expect(steady.some(({ name }) => name === "WITH")).toBe(isAimedAt);
  });
});
