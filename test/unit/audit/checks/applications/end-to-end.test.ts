import { describe, expect, test } from "vitest";
import { FEED_CLIENT_ID, type RunEvent } from "../../../../../src/timeline/run-events.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { conclusionOf } from "../../../../../src/audit/report/summary/verdict.ts";
import { delivered, IDS } from "../support/delivered.ts";
import { Script } from "../support/script.ts";
import { eventsOfRun, ScriptedRun } from "../support/scripted-run.ts";

const FED = { clientId: FEED_CLIENT_ID };

function linesOf({ findings }: AuditReport): string[] {
  return findings.map(({ severity, kind, lastSeen, count, sampleIds = [] }) =>
    [severity, kind, lastSeen, count, ...sampleIds].filter((each) => each !== undefined).join(" "),
  );
}

/** The feed has written all ids. The group has fetched three, and committed two. */
function pipeline(): Script {
  const script = new Script();
  script.send(IDS, FED);
  script.join();
  script.fetch(0, 2);
  script.commit(2);
  return script;
}

test.for<[string, number[] | null, boolean]>([
  ["has no fix if the sinks show no duplicate", [0, 1, 2, 3], false],
  ["has a fix if they show one", [0, 1, 2, 2, 3], true],
  ["has a fix without sinks", null, true],
])("the warning of a redelivery %s", async ([, arrived, hasFix]) => {
  const script = pipeline();
  script.fetch(2, 3);
  const { warnings } = await script.audit(arrived === null ? {} : delivered(arrived));
  const redeliveries = warnings.filter(({ code }) => code === "redelivery");
  expect(redeliveries.map(({ fix }) => fix !== undefined)).toEqual([hasFix]);
});

describe("a record that is too large", () => {
  const LOW = { "max.message.bytes": "78" };
  const UNDO = { "max.message.bytes": null };

  /** The write of 102 fails, during or after the time in which a topic's configs are changed. */
  function rejected(result: "MESSAGE_TOO_LARGE" | "INVALID_RECORD", isDuring: boolean): Script {
    const script = new Script();
    script.send(["101"]);
    script.configure(LOW);
    if (isDuring) script.send(["102"], { result });
    script.configure(UNDO);
    if (!isDuring) script.send(["102"], { result });
    script.send(["103", "104"]);
    return script;
  }

  test("is missing, and leaves a run without a sink in doubt", async () => {
    const script = rejected("MESSAGE_TOO_LARGE", true);
    expect((await script.audit(delivered([0, 2, 3]))).findings).toMatchObject([
      { kind: "missing", severity: "error", causeCode: "dropped-too-large", sampleIds: ["102"] },
    ]);
    expect((await script.audit()).verdict).toBe("inconclusive");
  });

  test.for([
    ["a record that is too large for the real limit", "MESSAGE_TOO_LARGE", false],
    ["another error", "INVALID_RECORD", true],
  ] as const)("is not the cause of %s", async ([, error, isDuring]) => {
    const { findings } = await rejected(error, isDuring).audit(delivered([0, 2, 3]));
    expect(findings[0]?.causeCode).toBe("dropped-after-error");
  });

  test.for([
    ["between two faults", UNDO, LOW, "orders"],
    ["during a fault on another topic", LOW, UNDO, "invoices"],
    ["during a fault on another config", { "flush.ms": "5" }, { "flush.ms": null }, "orders"],
  ] as const)("is not the cause of a rejection %s", async ([, before, after, topic]) => {
    const script = new Script();
    script.send(["101"]);
    script.configure(before, topic);
    script.send(["102"], { result: "MESSAGE_TOO_LARGE" });
    script.configure(after, topic);
    script.send(["103", "104"]);
    const { findings } = await script.audit(delivered([0, 2, 3]));
    expect(findings[0]?.causeCode).toBe("dropped-after-error");
  });
});

describe("missing", () => {
  test("passes if every id has arrived, and leaves the feed out of totals and warnings", async () => {
    const report = await pipeline().audit(delivered([0, 1, 2, 3]));
    expect(report).toMatchObject({
      verdict: "passed",
      scope: "end-to-end",
      findings: [],
      warnings: [],
    });
    expect(report.totals).toMatchObject({
      clientIds: ["reader"],
      sent: 0,
      acknowledged: 0,
      stored: 0,
      delivered: 3,
      accepted: 4,
      arrived: 4,
      outputsPerInput: [],
      sinksWithoutPattern: [expect.any(String)],
    });
  });

  test("tells stored, fetched and committed inputs apart", async () => {
    const report = await pipeline().audit(delivered([0]));
    expect(linesOf(report)).toEqual([
      "error missing fetched 1 102",
      "error missing fetched 1 103",
      "error missing topic 1 104",
    ]);
  });

  test.each([
    [true, [{ name: "Consumer.Offsets.Initial" }]],
    [false, []],
  ])(
    "advises an offset reset policy if the consumer started at the end: %s",
    async (isLate, configs) => {
      const script = new Script();
      script.connect("reader", "sarama");
      script.send(IDS, FED);
      script.join();
      if (isLate) script.lookUpLatest();
      expect((await script.audit(delivered([3]))).findings[0]!.fix.configs).toMatchObject(configs);
    },
  );

  test("blames an unbroken series of unsent records on the fault at its start", async () => {
    const script = new Script();
    script.send(["101"]);
    script.fault("kill", [1]);
    const acceptedMs = [1002, script.nowMs, script.wait(15_000), script.wait(15_000)];
    script.fault("pause");
    const { findings } = await script.audit(delivered([0], { input: { acceptedMs } }));
    expect(findings).toMatchObject([{ count: 3, fault: { kind: "kill" } }]);
  });

  test.for([
    [5_000, "exited-after-commit", "application-crash"],
    [20_000, "committed-without-fault", undefined],
  ] as const)(
    "with a kill at %d ms, a record that a later one passed at 4 s is %s",
    async ([killMs, code, kind]) => {
      const script = pipeline();
      script.wait(killMs - script.nowMs);
      script.fault("application-crash");
      const read = {
        kind: "sink-read",
        sink: "",
        arrived: [2],
        arrivalCount: 1,
        error: null,
        timeMs: 4_000,
      } as const;
      const { findings } = await script.audit(
        delivered([0, 2, 3], { runEvents: [...eventsOfRun(), read] }),
      );
      expect(findings.map(({ causeCode, fault }) => [causeCode, fault?.kind])).toEqual([
        [code, kind],
      ]);
    },
  );

  test("tells unsent, rejected and acknowledged records apart, and counts each once in the headline", async () => {
    const script = new Script();
    script.send(["101"]);
    script.send(["102"], { result: "MESSAGE_TOO_LARGE" });
    script.send(["103", "without an id"], { acks: 1 });
    script.fault("kill", [1]);
    script.elect(2, { keep: 1 });
    script.send(["1040", "x104"]);
    const report = await script.audit(delivered([0]));
    expect(linesOf(report)).toEqual([
      "error missing accepted 1 104",
      "error missing write 1 102",
      "error missing topic 1 103",
      "error lost 2",
      "error abandoned 1 102",
    ]);
    expect(conclusionOf(report).headline).toBe(
      "3 accepted records missing, 1 more acknowledged record lost",
    );
    expect(report.findings[2]).toMatchObject({
      fault: { kind: "kill" },
      fix: report.findings[3]!.fix,
    });
  });

  test("blames a shutdown, and not the discarding of the write that it has not waited for", async () => {
    const script = new Script();
    const scenario = "application-restart";
    script.send(["101", "102"]);
    script.fault("application-restart", [], { scenario, durationMs: 3_000 });
    script.wait(100);
    script.fault("drop-request", [1], { id: 1, durationMs: 0, scenario });
    script.send(["103"], { result: "no-response", faultId: 1 });
    script.send(["without an id"], { connection: "second" });
    const { findings } = await script.audit(delivered([0, 1]));
    expect(findings.filter(({ kind }) => kind === "missing")).toMatchObject([
      { fault: { kind: scenario }, causeCode: "exited-after-acceptance" },
      { fault: { kind: scenario }, causeCode: "exited-after-acceptance" },
    ]);
  });

  test("finds a record that a request without a response has stored", async () => {
    const script = new Script();
    script.send(["104"], { result: "no-response", isStored: true });
    expect(linesOf(await script.audit(delivered([0, 1, 2])))).toEqual([
      "error missing topic 1 104",
    ]);
  });

  test("does not claim that an id was never sent if the records show no id at all", async () => {
    const script = new Script();
    script.sendUnique(3);
    const { findings } = await script.audit(delivered([0, 1, 2]));
    expect(findings[0]!.cause).toContain("not known");
  });

  test("reports an input that the cluster lost as lost", async () => {
    const script = new Script({ minInsyncReplicas: 1 });
    script.send(IDS, FED);
    script.fault("kill", [1]);
    script.elect(2, { keep: 3, isUnclean: true });
    const report = await script.audit(delivered([0, 1, 2]));
    expect(linesOf(report)).toEqual(["error lost 1 104"]);
    expect(report.findings[0]!.clientId).toBeNull();
  });

  test.each([
    ["a sink cannot be read", { sink: { error: "The query failed." } }, "The query failed."],
    [
      "the recovery was cut short",
      { runEvents: eventsOfRun().slice(0, -1) },
      "3 accepted records had not arrived",
    ],
  ])("is inconclusive if %s", async (_, changes, reason) => {
    const report = await pipeline().audit(delivered([0], changes));
    expect(report).toMatchObject({ verdict: "inconclusive", ok: false, findings: [] });
    expect(report.doubts[0]!.reason).toContain(reason);
  });

  test("lists a sink once that could never be read", async () => {
    const { doubts } = await pipeline().audit(
      delivered([], { sink: { error: "The query failed." } }),
    );
    expect(doubts.map(({ reason }) => reason)).toEqual(["The query failed."]);
  });

  test("an abandoned write is a doubt without a sink, and harmless if it was not accepted", async () => {
    const script = new Script();
    script.send(["100"], { result: "MESSAGE_TOO_LARGE" });
    script.send(IDS);
    expect((await script.audit()).verdict).toBe("inconclusive");
    expect(await script.audit(delivered([0, 1, 2, 3]))).toMatchObject({ ok: true, findings: [] });
  });
});

describe("stalled", () => {
  test.for([
    [10_000, "shortened the wait from 90 s to 10 s"],
    [120_000, undefined],
    [null, undefined],
  ] as const)(
    "mentions a recovery timeout of %s ms only if it is below the default",
    async ([recoveryTimeoutMs, remark]) => {
      const runEvents = eventsOfRun({ isStalled: true, recoveryTimeoutMs });
      const report = await pipeline().audit(
        delivered([1], { input: { isTopic: true }, runEvents }),
      );
      const { message } = report.findings.find(({ kind }) => kind === "stalled")!;
      expect(/shortened[^.]+/.exec(message)?.[0]).toBe(remark);
    },
  );

  test("takes the ids that are still pending, and names the process, its request and the fault", async () => {
    const script = pipeline();
    script.fault("move-coordinator");
    const report = await script.audit(
      delivered([1], { input: { isTopic: true }, runEvents: eventsOfRun({ isStalled: true }) }),
    );
    expect(linesOf(report)).toEqual(["error missing fetched 1 101", "error stalled 2 103 104"]);
    const { message, cause, fault } = report.findings[1]!;
    expect(message).toContain('"worker#2" made no progress for 91 s');
    expect(cause).toContain("Heartbeat, which failed with NOT_COORDINATOR");
    expect(fault?.kind).toBe("move-coordinator");
  });

  test.for([
    ["starting/slow-metadata", "delay-response"],
    ["lost-ack", "application-restart"],
  ] as const)("after a restart and a delay in %s names %s", async ([scenario, kind]) => {
    const script = pipeline();
    script.fault("application-restart", [], { scenario: "starting/slow-metadata" });
    script.wait(20_000);
    script.fault("delay-response", [], { scenario });
    const { findings } = await script.audit(
      delivered([1], { input: { isTopic: true }, runEvents: eventsOfRun({ isStalled: true }) }),
    );
    expect(findings.find((each) => each.kind === "stalled")?.fault?.kind).toBe(kind);
  });

  const rejectCommit = (run: ScriptedRun, process = "application") =>
    run.send("OffsetCommit", { process, errors: ["UNKNOWN_MEMBER_ID"] });
  const failCall = (run: ScriptedRun, process = "application") => {
    const call = { endpoint: "db", protocol: "postgresql", operation: "INSERT" } as const;
    const result = { status: "40P01", fault: "error", effect: "none" } as const;
    const times = { clientPort: 7, startMs: run.nowMs };
    run.append({ kind: "dependency-call", ...call, ...result, ...times, inputs: [] });
    run.append({ kind: "call-owner", clientPort: 7, process });
  };

  test.for<[string, (run: ScriptedRun) => unknown, RegExp]>([
    [
      "a broker",
      rejectCommit,
      /2.0 s before the stall: its OffsetCommit request failed with UNKNOWN_MEMBER_ID/,
    ],
    [
      "a dependency, after a broker",
      (run) => {
        rejectCommit(run);
        run.tick();
        failCall(run);
      },
      /its INSERT call to db failed with deadlock \(40P01\)\.$/,
    ],
    [
      "none, after a restart",
      (run) => {
        rejectCommit(run);
        run.restart();
      },
      /no failure/,
    ],
    [
      "none, if another instance got it",
      (run) => {
        rejectCommit(run, "other");
        failCall(run, "other");
      },
      /no failure/,
    ],
  ])("names the last error that its instance got: %s", async ([, fail, expected]) => {
    const run = new ScriptedRun({}, 1_100);
    run.send("Fetch", { group: "billing" });
    run.lags.set("billing", { pending: 2, committed: 2 });
    run.accept(0, 0);
    run.deliver();
    fail(run);
    run.tick();
    run.send("JoinGroup", { errors: ["MEMBER_ID_REQUIRED"] });
    run.send("Heartbeat");
    run.wait("recovery", (second) => second === 1 && run.accept(0, 0));
    const { findings } = await pipeline().audit(
      delivered([0, 1], { input: { isTopic: true }, runEvents: run.events }),
    );
    const { cause } = findings.find(({ kind }) => kind === "stalled")!;
    expect(cause).toMatch(expected);
    expect(cause.includes("no failure")).not.toBe(cause.includes("The last error"));
  });

  test("does not say that its absent records have arrived", async () => {
    const run = new ScriptedRun({}, 1_100);
    run.send("Fetch", { group: "billing" });
    run.lags.set("billing", { pending: 2, committed: 2 });
    run.accept(0, 0);
    run.deliver();
    run.wait("recovery", (second) => second === 1 && run.accept(0, 0));
    run.deliver((_, input) => input === 2);
    run.wait("end");
    const { findings } = await pipeline().audit(
      delivered([0, 1, 2], { input: { isTopic: true }, runEvents: run.events }),
    );
    expect(findings.find(({ kind }) => kind === "stalled")?.message).toMatch(
      /with 2 records outstanding.* Of the 2 records outstanding at the timeout, 1 arrived only after/,
    );
  });

  test("counts no record as pending that has arrived since a dead node came back", async () => {
    const run = new ScriptedRun({}, 1_100);
    const request = {
      api: "Fetch",
      topic: "orders",
      partition: 0,
      downMs: run.nowMs,
    };
    run.accept(0);
    run.wait({ goal: "failover", downNode: 2, groups: [], transactionalIds: [], ...request });
    run.wait("end", () => run.deliver());
    const report = await pipeline().audit(delivered([0, 1, 2, 3], { runEvents: run.events }));
    expect(conclusionOf(report).headline).toBe("application stalled");
    expect(report.findings[0]!.message).toContain("with work outstanding");
  });

  test.for<[string, number[], string[]]>([
    ["takes the ids that wait there", [0, 1, 3], ["error stalled 1 103"]],
    ["leaves those that it has committed past", [0, 2, 3], ["error missing fetched 1 102"]],
  ])("of a group behind an HTTP feed %s", async ([, arrived, lines]) => {
    const run = new ScriptedRun({ source: { name: "http://shop", topic: null } }, 1_100);
    run.send("Fetch", { process: "forwarder", group: "billing" });
    // Another group lags too, and is measured first.
    run.lags.set("metrics", { pending: 1, committed: 0 });
    run.lags.set("billing", { pending: 2, committed: 2 });
    run.accept(0, 0, 0, 0);
    run.wait("end", () => run.deliver((_, input) => arrived.includes(input)));
    const script = new Script();
    script.send(IDS);
    script.join();
    script.fetch(0, 2);
    script.commit(2);
    const report = await script.audit(delivered(arrived, { runEvents: run.events }));
    expect(linesOf(report)).toEqual(lines);
  });

  test("has the run's own count if there is no sink", async () => {
    const report = await pipeline().audit({
      runEvents: eventsOfRun({ isStalled: true, hasSink: false }),
    });
    expect([report.scope, linesOf(report)]).toEqual(["brokers", ["error stalled 99"]]);
  });
});

describe("guarantees", () => {
  test.each([
    ["at-least-once", ["warning duplicated 1 101"]],
    ["exactly-once", ["error duplicated 1 101"]],
    ["ordered", ["error reordered 1 102", "warning duplicated 1 101"]],
  ] as const)(
    "%s sets the severities, and a first arrival decides the order",
    async (guarantee, lines) => {
      const report = await new Script().audit({
        guarantee: [guarantee],
        ...delivered([0, 2, 0, 1, 3]),
      });
      expect(linesOf(report)).toEqual(lines);
    },
  );

  test("compares only ids that share a partition on both sides", async () => {
    const changes = { input: { partitions: [0, 0, 0, 1] }, sink: { partitions: [0, 1, 0, 0] } };
    const report = await new Script().audit({
      guarantee: ["ordered"],
      ...delivered([3, 2, 0, 1], changes),
    });
    expect(report).toMatchObject({ verdict: "passed", findings: [] });
  });

  test.each([
    { when: "after", delayMs: 1, lines: [] },
    { when: "before", delayMs: -50, lines: ["error reordered 1 101"] },
  ])("orders a record that was accepted $when its retry", async ({ delayMs, lines }) => {
    const script = new Script();
    script.wait(100);
    script.send(["102"], { sequence: 0, result: "REQUEST_TIMED_OUT", isStored: true });
    script.send(["101"], { sequence: 1 });
    script.send(["102"], { sequence: 0, ackAt: 0 });
    const acceptedMs = [0, 1].map((each) => script.nowMs + delayMs + each);
    const input = { ids: ["101", "102"], acceptedMs };
    const report = await script.audit({
      guarantee: ["ordered"],
      ...delivered([1, 0], { input, sink: { topic: "orders", offsets: [0, 1] } }),
    });
    expect(linesOf(report)).toEqual(lines);
  });

  test("is inconclusive if order is promised and the sink has none", async () => {
    const changes = { sink: { partitions: [-1, -1, -1, -1] } };
    const report = await new Script().audit({
      guarantee: ["ordered"],
      ...delivered([3, 2, 1, 0], changes),
    });
    expect(report).toMatchObject({ verdict: "inconclusive", findings: [] });
  });

  test("a duplicate in the sink replaces the one at the brokers, and one that the sink removed is a warning", async () => {
    const script = new Script();
    script.send(["101"], { result: "no-response", isStored: true });
    script.send(IDS, { connection: "second" });
    const guarantee = ["exactly-once"] as const;
    const sink = { topic: "orders", offsets: [0, 1, 2, 3, 4] };
    const report = await script.audit({ guarantee, ...delivered([0, 0, 1, 2, 3], { sink }) });
    expect(linesOf(report)).toEqual(["error duplicated 1 101"]);
    expect(report.findings[0]!.cause).toContain("Without idempotence");
    expect(linesOf(await script.audit({ guarantee, ...delivered([0, 1, 2, 3]) }))).toEqual([
      "warning duplicated 1",
    ]);
  });
});

describe("traces", () => {
  test("follow an input to the crash after its commit, and quote no record value", async () => {
    const script = pipeline();
    script.fault("application-crash");
    const line = { timeMs: script.nowMs + 1, process: "worker", stream: "stderr" as const };
    const runEvents: RunEvent[] = [
      ...eventsOfRun(),
      { kind: "output", ...line, text: "Cannot store value of 102" },
    ];
    const { findings } = await script.audit(delivered([0, 2, 3], { runEvents }));
    const { record, steps, outcome } = findings[0]!.trace;
    expect(record).toBe("id 102");
    expect(steps.map(({ text }) => text)).toEqual([
      "It was accepted (stdin).",
      "The feed sent it to orders-0 on node 1, with acks=all.",
      "Node 1 acknowledged it at offset 1.",
      'Client "reader" fetched it from orders-0 on node 1.',
      'Group "billing" committed offset 2 of orders-0, past this record.',
      'Process "app" ended.',
      "application-crash (for 0.5 s).",
    ]);
    expect(findings[0]!.quotes).toMatchObject([{ text: "Cannot store [record value]" }]);
    expect(outcome).toBe("orders-0 has it at offset 1. It did not arrive in file:out.");
  });

  test("quote nothing that the application wrote after it had resumed past the record", async () => {
    const script = pipeline();
    script.fault("application-crash");
    const line = { kind: "output", process: "worker", stream: "stderr" } as const;
    const runEvents: RunEvent[] = [
      ...eventsOfRun(),
      { ...line, timeMs: script.nowMs, text: "before" },
      { ...line, timeMs: script.nowMs + 1_000, text: "after" },
    ];
    const { findings } = await script.audit(delivered([0, 2, 3], { runEvents }));
    expect(findings[0]!.quotes).toMatchObject([{ text: "before" }]);
  });

  test("say that a write was held, and give no duration for its discarding", async () => {
    const script = new Script();
    script.send(["104"], { result: "no-response", faultId: 1, latencyMs: 7_000 });
    script.wait(7_000);
    script.fault("drop-request", [1], { id: 1, durationMs: 20 });
    const { steps } = (await script.audit(delivered([0, 1, 2]))).findings[0]!.trace;
    const texts = steps.map(({ text }) => text);
    expect(texts.join(" ")).toContain("Holdfast held it for 7.0 s.");
    expect(texts).toContain("drop-request 1.");
  });

  test("follow a lost record without a run, and not the record that took its offset", async () => {
    const script = new Script();
    script.send(["a"], { result: "NOT_LEADER_OR_FOLLOWER", acks: 1 });
    script.send(["a"], { acks: 1 });
    script.fault("kill", [1]);
    script.elect(2, { keep: 0 });
    script.send(["b"]);
    script.fetch(0, 0);
    const { record, steps, outcome } = (await script.audit()).findings[0]!.trace;
    expect(record).toBe('the record with key "a" at offset 0 of orders-0');
    expect(steps.map(({ kind }) => kind)).toEqual([
      "attempt",
      "response",
      "attempt",
      "response",
      "fault",
      "election",
    ]);
    expect(outcome).toContain("the log has another record at offset 0.");
  });

  test("stay short for a record with many attempts", async () => {
    const script = new Script();
    for (let count = 0; count < 100; count += 1)
      script.send(["104"], { result: "NOT_ENOUGH_REPLICAS" });
    const { trace } = (await script.audit(delivered([0, 1, 2]))).findings[0]!;
    expect(trace.steps).toHaveLength(25);
    expect(trace.outcome).toContain("leaves out 88 of its attempts");
  });
});

test("a run of which a part was not carried out cannot pass", async () => {
  const obstacle = {
    kind: "obstacle",
    code: "tool-failed",
    tool: "docker",
    error: "No image.",
  } as const;
  const runEvents = [...eventsOfRun({ hasSink: false }), { ...obstacle, timeMs: 1_100 }];
  expect(await pipeline().audit({ runEvents })).toMatchObject({
    verdict: "inconclusive",
    doubts: [{ reason: "No image." }],
  });
});
