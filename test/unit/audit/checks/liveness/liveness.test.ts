import { describe, expect, test } from "vitest";
import { verdictOf } from "../../../../../src/audit/checks/verdict/verdict.ts";
import { LIVENESS_WORDS } from "../../../../../src/audit/report/findings/liveness.ts";
import type { FailoverGoal, RunFact } from "../../../../../src/timeline/run-events.ts";
import { Script } from "../support/script.ts";
import {
  requestFacts,
  type RequestOptions,
  type RunChanges,
  ScriptedRun,
} from "../support/scripted-run.ts";

const RECOVERED = { state: "recovered" };
const HELD = { stalls: [], doubts: [], hasRecoveryEnded: true };
const UNDESCRIBED = { source: null };

/** A pipeline that has worked on three partitions, at the end of a fault. Its recovery timeout is 90 seconds. */
function pipeline(description: RunChanges = {}): ScriptedRun {
  const run = new ScriptedRun(description);
  run.append({ kind: "process-start", process: "application" });
  run.sendSteadily("Fetch");
  run.accept(0, 1, 2);
  run.deliver();
  run.append({ kind: "step-begin", names: ["lost-ack"] });
  return run;
}

/** Feeds each partition, and delivers the pending input of those that pass the filter. */
function work(run: ScriptedRun, filter?: (partition: number, input: number) => boolean): void {
  run.accept(0, 1, 2);
  run.deliver(filter);
}

describe("one-wait: between steps, the wait", () => {
  test("needs input from after the fault, from each partition", () => {
    const run = pipeline();
    run.accept(0, 1, 2);
    const status = run.wait("recovery", (second) =>
      work(run, (partition, input) => input < 6 || partition * 5 < second),
    );
    expect([status, run.waitedMs]).toEqual([RECOVERED, 11_000]);
  });

  test("input that was sent during the fault shows no recovery, however late it is acknowledged", () => {
    const run = pipeline();
    run.lags.set("billing", { pending: 3, committed: 6 });
    const status = run.wait("recovery", (second) => {
      run.acceptAfter(second === 1 ? 5_000 : 0, [0, 1, 2]);
      run.deliver(() => second === 1);
    });
    expect(status.state).toBe("stalled");
  });

  test("a stall names the process that keeps getting an error", () => {
    const run = pipeline();
    run.accept(0);
    run.lags.set("billing", { pending: 1, committed: 3 });
    const fail = (): void => {
      run.send("ListOffsets", { process: "second", errors: ["NOT_LEADER_OR_FOLLOWER"] });
    };
    run.wait("recovery", fail);
    run.wait("end", fail);
    expect(run.finish().stalls).toMatchObject([
      { process: "second", lastRequest: { api: "ListOffsets" } },
    ]);
  });

  test("a stuck partition is a stall although the others deliver, and had nothing pending at first", () => {
    const run = pipeline();
    run.lags.set("billing", { pending: 9, committed: 3 });
    run.wait("recovery", (second) => {
      run.accept(0, 1, ...(second > 10 ? [2] : []));
      run.deliver((partition) => partition < 2, { repeatCount: 2 });
    });
    expect([run.liveness.hasRecovered, run.waitedMs]).toEqual([false, 102_000]);
    run.wait("end");
    expect(run.waitedMs).toBeLessThan(10_000);
    expect(run.finish()).toMatchObject({
      stalls: [{ pending: "inputs", count: 92, topic: "orders", group: "billing" }],
      doubts: [],
    });
  });

  test("a stuck partition is a stall without a group too", () => {
    const run = pipeline();
    expect(run.wait("recovery", () => work(run, (partition) => partition < 2)).state).toBe(
      "stalled",
    );
  });

  test("a partition that gets no input owes nothing", () => {
    const run = pipeline();
    const status = run.wait("recovery", () => {
      run.accept(0);
      run.deliver();
    });
    expect(status).toMatchObject(RECOVERED);
  });

  test("an idle instance owes nothing", () => {
    const run = pipeline();
    run.restart("standby");
    expect([run.wait("recovery", () => work(run)), run.waitedMs]).toEqual([RECOVERED, 1_000]);
  });

  describe.for<[string, (run: ScriptedRun, process: string) => void]>([
    ["its restart", (run, process) => run.restart(process)],
    ["a freeze", (run, process) => run.send("JoinGroup", { process, group: "billing" })],
    [
      "a freeze, with the consumer protocol",
      (run, process) =>
        run.send("ConsumerGroupHeartbeat", { process, errors: ["UNKNOWN_MEMBER_ID"] }),
    ],
  ])("after %s, an instance", ([, rejoin]) => {
    function stateWith(others: readonly string[], next?: (run: ScriptedRun) => void): string {
      const run = new ScriptedRun(UNDESCRIBED);
      for (const process of ["hit", ...others]) {
        run.send("Heartbeat", { process, group: "billing" });
        run.sendSteadily("Fetch", { process });
        run.sendSteadily("Produce", { process });
      }
      run.send("Produce", { process: "hit", errors: null });
      run.tick();
      rejoin(run, "hit");
      next?.(run);
      return run.wait("recovery", () => {
        run.send("Fetch", { process: others[0] ?? "hit" });
        for (const process of others) run.send("Produce", { process });
      }).state;
    }
    const fail = (run: ScriptedRun): void =>
      run.send("Produce", { process: "hit", errors: ["INVALID_PRODUCER_EPOCH"] });

    test("that is idle does not owe the writes for the partitions that it had", () => {
      expect([stateWith(["other"]), stateWith(["other"], fail)]).toEqual([
        "recovered",
        "recovered",
      ]);
    });

    test("owes a write if no other has taken over, or if it has new partitions", () => {
      const fetchAndFail = (run: ScriptedRun): void => {
        run.send("Fetch", { process: "hit" });
        run.tick();
        fail(run);
      };
      expect([stateWith([]), stateWith(["other"], fetchAndFail)]).toEqual(["stalled", "stalled"]);
    });
  });

  test("a connection of a feed is no partition, and may close with its input", () => {
    const run = pipeline({ source: { topic: null } });
    const status = run.wait("recovery", (second) => {
      run.accept(second === 1 ? 2 : 3);
      run.deliver((connection) => connection === 3);
    });
    expect([status, run.waitedMs]).toEqual([RECOVERED, 2_000]);
  });

  test("output that only the stop brings about is no recovery", () => {
    const run = pipeline();
    run.wait("recovery", () => run.accept(0, 1, 2));
    run.wait("end");
    run.deliver();
    expect(run.finish()).toMatchObject({ stalls: [{ pending: "inputs" }], doubts: [] });
  });

  test("a gateway that rejects all input has not recovered because an older id arrives", () => {
    const run = pipeline({ source: { topic: null } });
    run.accept(-1);
    run.append({ kind: "input-error", error: "HTTP 503" });
    expect(run.wait("recovery", () => run.deliver())).toMatchObject({
      doubt: { code: "input-rejected", error: "HTTP 503" },
    });
  });

  test("a gateway that does not connect again because it rejects the feed's token is told so", () => {
    const run = pipeline({ source: { topic: null } });
    run.restart();
    run.append({ kind: "input-error", error: "HTTP 401", httpStatus: 401 });
    const status = run.wait("recovery");
    if (status.state !== "unknown" || status.doubt.code !== "input-rejected")
      throw new Error(`Unexpected status: ${JSON.stringify(status)}`);
    expect(LIVENESS_WORDS["input-rejected"](status.doubt).remedy).toMatch(/setup is not repeated/);
  });

  test("without a sink, an application that fetches again has not recovered while it rejects the feed's token", () => {
    const run = pipeline({ source: { topic: null }, sinks: [] });
    run.restart();
    run.append({ kind: "input-error", error: "HTTP 401", httpStatus: 401 });
    run.wait("recovery", () => run.send("Fetch"));
    run.wait("end");
    expect(run.finish().doubts).toMatchObject([{ code: "input-rejected", error: "HTTP 401" }]);
  });
});

describe("one-wait: the clock", () => {
  /** Restarts a pipeline, which works again after `seconds`. */
  function restart(run: ScriptedRun, seconds: number) {
    run.restart();
    return run.wait("recovery", (second) => {
      if (second >= seconds) run.send("Fetch");
      work(run, () => second >= seconds);
    });
  }

  test("outlasts a circuit breaker that stays open for a minute", () => {
    const run = pipeline();
    expect(run.wait("recovery", (second) => work(run, () => second > 65))).toEqual(RECOVERED);
  });

  test.for([
    [null, 135_000],
    [5_000, 5_000],
  ] as const)(
    "with a session of two minutes and the option %s runs for %i ms",
    ([recoveryTimeoutMs, timeoutMs]) => {
      const run = pipeline({ recoveryTimeoutMs });
      run.send("JoinGroup", { group: "billing", timeoutMs: 120_000 });
      expect(run.liveness.timeoutMs).toBe(timeoutMs);
    },
  );

  test("is paused during a start that the run has caused", () => {
    const run = pipeline();
    run.restart();
    const { state } = run.wait("recovery", (second) => {
      if (second === 40) run.send("Fetch");
      run.accept(0);
    });
    expect([state, run.waitedMs]).toEqual(["stalled", 131_000]);
  });

  test("runs during a crash loop, although each start repeats some output", () => {
    const run = pipeline();
    const { state } = run.wait("recovery", () => {
      run.append({ kind: "process-exit", process: "application", ownCode: 1 });
      run.append({ kind: "process-start", process: "application" });
      run.accept(0);
      run.deliver(() => false, { repeatCount: 1 });
    });
    expect([state, run.waitedMs]).toEqual(["stalled", 92_000]);
  });

  test("shows nothing if the wait is called off", () => {
    const run = pipeline();
    run.accept(0);
    run.append({ kind: "wait-begin", goal: "end" });
    run.append({ kind: "wait-end", isCalledOff: true });
    expect(run.finish()).toMatchObject({ stalls: [], hasRecoveryEnded: false });
  });

  test("running out of time to start is inconclusive", () => {
    const run = pipeline();
    restart(run, Infinity);
    expect(run.waitedMs).toBe(151_000);
    run.wait("end");
    expect(run.finish()).toMatchObject({
      stalls: [],
      doubts: [{ code: "not-started" }],
      hasRecoveryEnded: false,
    });
  });

  test("an application that flushes rarely gets twice the delay that it had without faults", () => {
    const run = new ScriptedRun();
    run.accept(0);
    run.tick(50);
    run.deliver();
    expect(run.liveness.timeoutMs).toBe(100_000);
  });

  test("a slow consumer gets as long as it makes progress", () => {
    const run = pipeline();
    run.accept(...Array.from({ length: 20 }, () => 0));
    const status = run.wait("end", (second) => run.deliver((_, input) => input - 2 <= second / 25));
    expect([status, run.waitedMs]).toEqual([RECOVERED, 500_000]);
  });

  test("a pipeline that replays old input makes progress", () => {
    const run = pipeline();
    run.accept(0);
    run.wait("recovery", (second) =>
      second < 100
        ? run.deliver(() => false, { repeatCount: second % 40 === 0 ? 1 : 0 })
        : work(run),
    );
    expect([run.liveness.lastStatus, run.waitedMs]).toEqual([RECOVERED, 100_000]);
  });

  test.for([
    ["its old input", (second: number) => second - 1, "recovered"],
    ["one input for ever", () => 0, "stalled"],
  ] as const)("a partition that replays %s beside a healthy one", ([, inputAt, state]) => {
    const run = pipeline();
    run.accept(...Array.from({ length: 120 }, () => 0));
    run.deliver();
    run.wait("recovery", (second) => {
      run.accept(0, 1);
      if (second >= 120) run.deliver();
      else run.deliver((partition) => partition === 1, { repeated: [inputAt(second)] });
    });
    expect(run.liveness.lastStatus.state).toBe(state);
  });

  describe("a request timeout of ten minutes", () => {
    const IGNORED = { fault: "blackhole", errors: null } as const;

    function patient(): ScriptedRun {
      const run = pipeline();
      run.send("Produce", { timeoutMs: 600_000 });
      return run;
    }

    test("does not count if no client waits for a response", () => {
      const run = patient();
      run.send("Produce", { fault: "drop-response", errors: null });
      run.send("Produce", { ...IGNORED, acks: 0 });
      run.accept(0);
      expect([run.wait("end").state, run.waitedMs]).toEqual(["overdue", 91_000]);
    });

    test("does not count in a wait that begins after it has expired", () => {
      const run = patient();
      run.send("Produce", IGNORED);
      run.tick(601);
      run.accept(0);
      expect([run.wait("end").state, run.waitedMs]).toEqual(["overdue", 91_000]);
    });

    test.for(["Produce", "Metadata"])("counts in full if a %s request is ignored", (api) => {
      const run = patient();
      run.send(api, IGNORED);
      expect(run.wait("recovery", (second) => work(run, () => second > 100))).toEqual(RECOVERED);
    });

    test("counts for as long as a response was delayed", () => {
      const run = patient();
      const [arrival, response] = requestFacts("Produce", run.nowMs, { fault: "delay-response" });
      run.append(arrival!);
      run.tick(100);
      expect(run.liveness.timeoutMs).toBe(615_000);
      run.append(response!);
      expect(run.liveness.timeoutMs).toBe(90_000);
    });

    test.for([
      ["application", 90_000],
      ["the application", 90_000],
      ["other", 615_000],
    ] as const)("after an exit, for a request of %s, gives %i ms", ([process, timeoutMs]) => {
      const run = patient();
      const facts = requestFacts("Produce", run.nowMs, { ...IGNORED, process });
      run.restart();
      for (const fact of facts) run.append(fact);
      expect(run.liveness.timeoutMs).toBe(timeoutMs);
    });

    test("covers the restart of a process that exits when it has run out", () => {
      const run = patient();
      run.send("Produce", IGNORED);
      const status = run.wait("recovery", (second) => {
        if (second === 600)
          run.append({ kind: "process-exit", process: "application", ownCode: 1 });
        if (second === 602) run.append({ kind: "process-start", process: "application" });
        work(run, () => second > 602);
      });
      expect(status).toEqual(RECOVERED);
    });

    test("counts in full while the node of a request is down", () => {
      const run = patient();
      const request = { api: "Produce", topic: "orders", partition: 0 };
      const goal = { downNode: 2, groups: [], transactionalIds: [], ...request };
      const retry = (second: number) => second === 600 && run.send("Produce");
      expect(run.wait({ goal: "failover", downMs: run.nowMs, ...goal }, retry)).toEqual(RECOVERED);
      expect(run.liveness.timeoutMs).toBe(90_000);
    });
  });
});

describe("while a node stays down", () => {
  const WRITE: FailoverGoal = {
    goal: "failover",
    downNode: 2,
    downMs: 0,
    api: "Produce",
    topic: "invoices",
    partition: 0,
    groups: [],
    transactionalIds: [],
  };
  const COMMIT: FailoverGoal = {
    ...WRITE,
    api: "OffsetCommit",
    groups: ["billing"],
  };

  const NOT_FAILED_OVER = { state: "unknown", doubt: { code: "no-progress", downNode: 2 } };

  test("the wait ends with the first request that its successor serves", () => {
    const run = pipeline();
    expect([
      run.wait(WRITE, () => run.send("Produce", { topic: "invoices" })),
      run.waitedMs,
    ]).toEqual([RECOVERED, 1_000]);
  });

  test.for([
    ["after the crash, but before the wait, counts", 0, RECOVERED],
    ["before the crash does not count", 500, NOT_FAILED_OVER],
  ] as const)("a transaction that has ended %s", ([, downAfterMs, status]) => {
    const run = pipeline();
    const transactionalIds = ["billing-89"];
    const downMs = run.nowMs + downAfterMs;
    run.send("EndTxn", { transactionalIds });
    run.tick();
    const goal = { ...WRITE, api: "EndTxn", transactionalIds, downMs };
    expect(run.wait(goal, () => work(run))).toMatchObject(status);
  });

  test.for([
    ["writes only elsewhere", { topic: "other" }],
    ["writes to the wrong broker", { topic: "invoices", errors: ["NOT_LEADER_OR_FOLLOWER"] }],
  ] as const)("a client that %s has stalled, even if it catches up later", ([, options]) => {
    const run = pipeline();
    run.wait(WRITE, () => {
      run.accept(0);
      run.send("Produce", options);
    });
    run.wait("recovery", () => work(run));
    expect(run.liveness.hasRecovered).toBe(true);
    run.wait("end");
    expect(run.finish()).toMatchObject({
      stalls: [{ pending: "inputs", downNode: 2 }],
      doubts: [],
    });
  });

  test.for([
    [WRITE, { topic: "invoices" }],
    [COMMIT, { group: "billing" }],
  ] as const)("a client's only retry may come before the wait (%#)", ([goal, options]) => {
    const run = pipeline();
    const downMs = run.nowMs;
    run.send(goal.api, options);
    run.tick();
    expect(run.wait({ ...goal, downMs })).toEqual(RECOVERED);
  });

  test.for([
    ["orders-1", { state: "stalled", stalls: [{ pending: "inputs", downNode: 2 }] }],
    ["orders-2", RECOVERED],
  ] as const)(
    "a consumer that is stuck on orders-1 is awaited if the node has led %s",
    ([led, status]) => {
      const run = pipeline();
      const onSecond = (): void => {
        run.send("Produce", { topic: "invoices" });
        work(run, (partition) => partition !== 1);
      };
      expect(run.wait({ ...WRITE, led: [led, "invoices-0"] }, onSecond)).toMatchObject(status);
    },
  );

  test("a commit that the successor rejects does not end the wait", () => {
    const run = pipeline();
    const commit = () =>
      run.send("OffsetCommit", { group: "billing", errors: ["UNKNOWN_MEMBER_ID"] });
    expect(run.wait(COMMIT, commit)).toMatchObject(NOT_FAILED_OVER);
  });

  test("a service that accepts no input until the node is back does not pass", () => {
    const run = pipeline();
    run.wait(WRITE);
    run.wait("recovery", () => work(run));
    run.wait("end");
    expect(run.finish()).toMatchObject({ stalls: [], doubts: [NOT_FAILED_OVER.doubt] });
  });

  test("other output does not show that the client has failed over", () => {
    const run = pipeline();
    expect([run.wait(WRITE, () => work(run)), run.waitedMs]).toMatchObject([
      NOT_FAILED_OVER,
      91_000,
    ]);
  });

  test("a command that still runs, and has not failed over, does not pass", () => {
    const run = new ScriptedRun({ ...UNDESCRIBED, isService: false });
    expect(run.wait(WRITE)).toMatchObject(NOT_FAILED_OVER);
  });

  test("an input that was lost before is not stuck", () => {
    const run = pipeline();
    run.accept(0);
    const status = run.wait(WRITE, () => work(run, (_, input) => input !== 3));
    expect(status).toMatchObject(NOT_FAILED_OVER);
  });

  test.for([
    { delay: 80, state: "unknown" },
    { delay: 100, state: "stalled" },
  ])("an input that comes during the wait and takes $delay s is $state", ({ delay, state }) => {
    const run = pipeline();
    const status = run.wait(WRITE, (second) => {
      if (second === 40) run.accept(0);
      if (second === 40 + delay) run.deliver();
    });
    expect(status.state).toBe(state);
  });

  test("an input is stuck if the application takes no other", () => {
    const run = pipeline();
    run.accept(0);
    expect(run.wait(WRITE).state).toBe("stalled");
  });

  test("a new input is not stuck behind a backlog that shrinks", () => {
    const run = pipeline();
    run.accept(...Array.from({ length: 100 }, () => 0));
    const status = run.wait(WRITE, (second) =>
      work(run, (partition, input) => partition > 0 || input < 3 + second),
    );
    expect(status).toMatchObject(NOT_FAILED_OVER);
  });

  test.for([
    { seconds: 46, expected: { stalls: [] } },
    {
      seconds: Infinity,
      expected: { stalls: [{ pending: "records", group: "billing", downNode: 2 }] },
    },
  ])("a consumer leaves a dead coordinator after $seconds seconds", ({ seconds, expected }) => {
    const run = pipeline();
    run.send("JoinGroup", { group: "billing", timeoutMs: 30_000 });
    run.lags.set("billing", { pending: 156, committed: 3 });
    run.wait(COMMIT, (second) => {
      work(run);
      if (second === seconds) run.send("OffsetCommit", { group: "billing" });
    });
    expect(run.finish()).toMatchObject(expected);
  });

  test("a producer without a sink that never writes to the partition again is in doubt", () => {
    expect(new ScriptedRun(UNDESCRIBED).wait(WRITE)).toMatchObject({
      doubt: { code: "no-progress", downNode: 2 },
    });
  });
});

describe("without a sink", () => {
  function steady(api: string, description: RunChanges = {}): ScriptedRun {
    const run = new ScriptedRun({ ...UNDESCRIBED, ...description });
    run.sendSteadily(api, { timeoutMs: 30_000 });
    return run;
  }

  test("a producer has recovered when a write succeeds", () => {
    const run = steady("Produce");
    const status = run.wait("recovery", (second) =>
      second === 40 ? run.send("Produce") : undefined,
    );
    expect([status, run.waitedMs]).toEqual([RECOVERED, 40_000]);
  });

  test("a producer has stalled if its last write failed and nothing follows", () => {
    const run = steady("Produce");
    run.send("Produce", { errors: null });
    run.wait("recovery");
    run.wait("end");
    expect(run.finish().stalls).toMatchObject([
      { process: "application", pending: "write", lastRequest: { api: "Produce", errors: null } },
    ]);
  });

  test("a producer is only in doubt if it falls silent with nothing known to be pending", () => {
    expect(steady("Produce").wait("recovery")).toMatchObject({ doubt: { code: "no-progress" } });
  });

  test("a command that falls silent may have finished", () => {
    expect(steady("Produce", { isService: false }).wait("recovery")).toMatchObject(RECOVERED);
  });

  test("a consumer has stalled if it has a lag and no longer fetches", () => {
    const run = steady("Fetch");
    run.send("OffsetCommit", { group: "billing" });
    run.lags.set("billing", { pending: 7, committed: 3 });
    expect(run.wait("recovery")).toMatchObject({
      stalls: [{ pending: "records", count: 7, group: "billing" }],
    });
  });

  test("a slow consumer has recovered if it commits, even without a Fetch", () => {
    const run = steady("Fetch");
    expect(
      run.wait("recovery", (committed) => run.lags.set("billing", { pending: 500, committed })),
    ).toEqual(RECOVERED);
  });
});

/** Returns the cause and the message of each finding. */
async function findingsOf({ events }: ScriptedRun): Promise<string[]> {
  const { findings } = await new Script().audit({ runEvents: events });
  return findings.map(({ causeCode, message }) => `${causeCode}: ${message}`);
}

describe("with an alternative sink, new input", () => {
  const sinks = ["sink", "dead"].map((name) => ({
    name,
    topic: null,
    isAlternative: name === "dead",
  }));

  /** Feeds three partitions, and sends the input of those that pass the filter to the alternative sink. */
  function route(run: ScriptedRun, isDiverted: (partition: number) => boolean): void {
    work(run, (partition) => !isDiverted(partition));
    const arrived = [...run.pending.keys()];
    run.pending.clear();
    run.append({ kind: "sink-read", sink: "dead", arrived, arrivalCount: 0, error: null });
  }

  test("that no longer comes through the expected one on some partition is a stall", async () => {
    const run = pipeline({ sinks });
    run.wait("recovery", () => route(run, (partition) => partition === 1));
    expect(await findingsOf(run)).toEqual([
      "input-diverted: For 91 s after a fault, new input of a partition arrived only in --or-expect, and not in --expect.",
    ]);
  });

  test.for([
    ["is a stall", false, { stalls: [{ pending: "expected-output" }] }],
    ["is a block if other input waits", true, { state: "blocked" }],
  ] as const)(
    "that goes there after an invalid one, with a later stage, %s",
    ([, isHeld, status]) => {
      const run = pipeline({ sinks });
      const offsets = [{ topic: "retries", partition: 0, offset: 1 }];
      const lag = { group: "retrier", startMs: run.nowMs, pending: 0, committed: 1, offsets };
      run.append({ kind: "group-lag", ...lag });
      run.acceptAfter(0, [0], "truncated");
      run.accept(0);
      if (isHeld) run.pending.clear();
      expect(run.wait("input", () => route(run, () => true))).toMatchObject(status);
    },
  );

  test("may go there until a circuit breaker closes", () => {
    const run = pipeline({ sinks });
    const status = run.wait("recovery", (second) => route(run, () => second < 60));
    expect([status, run.waitedMs]).toEqual([RECOVERED, 60_000]);
  });

  test("may go there from a partition whose input always has", () => {
    const run = new ScriptedRun({ sinks });
    const feed = (): void => route(run, (partition) => partition === 1);
    feed();
    expect([run.wait("recovery", feed), run.waitedMs]).toEqual([RECOVERED, 1_000]);
  });
});

describe("of two instances, one", () => {
  const first = { process: "worker#1", group: "billing", timeoutMs: 10_000 };
  const second = { ...first, process: "worker#2" };

  /** The second instance acts, and the first does all the work. Returns the run after the wait. */
  function waitAfter(act: (run: ScriptedRun) => void, onSecond?: typeof act): ScriptedRun {
    const run = pipeline();
    for (const member of [first, second]) {
      run.append({ kind: "process-start", process: member.process });
      run.send("JoinGroup", member);
    }
    act(run);
    run.tick();
    run.send("Heartbeat", first);
    run.wait("recovery", () => {
      onSecond?.(run);
      run.send("Heartbeat", first);
      work(run);
    });
    return run;
  }
  const leave = (run: ScriptedRun): void => run.send("LeaveGroup", second);
  const heartbeatWith = (options: RequestOptions) => (run: ScriptedRun) =>
    run.send("ConsumerGroupHeartbeat", { ...second, ...options });
  function missRebalance(run: ScriptedRun): void {
    run.tick();
    run.send("JoinGroup", first);
  }
  function restart(run: ScriptedRun): void {
    run.append({ kind: "process-exit", process: second.process, ownCode: 1 });
    run.append({ kind: "process-start", process: second.process });
  }

  test.for([
    ["has left its group", leave],
    ["has left with a heartbeat (KIP-848)", heartbeatWith({ isLeaving: true })],
    ["has been fenced (KIP-848)", heartbeatWith({ errors: ["FENCED_MEMBER_EPOCH"] })],
    ["has let its session expire", (run: ScriptedRun) => run.tick(10)],
    ["has missed a rebalance", missRebalance],
    ["has not joined since its restart", restart],
  ] as const)("that %s and stays alive has stalled", async ([, act]) => {
    expect(await findingsOf(waitAfter(act))).toEqual([
      'out-of-group: Process "worker#2" stayed out of group "billing" for 91 s, with the cluster healthy.',
    ]);
  });

  test.for<[string, (run: ScriptedRun) => void]>([
    ["joins again", (run) => run.send("JoinGroup", second)],
    ["exits", (run) => run.append({ kind: "process-exit", process: second.process, ownCode: 1 })],
    ["is still in another group", (run) => run.send("Heartbeat", { ...second, group: "connect" })],
  ])("may leave its group if it %s", ([, onSecond]) => {
    const { liveness, waitedMs } = waitAfter(leave, onSecond);
    expect([liveness.lastStatus, waitedMs]).toEqual([RECOVERED, 1_000]);
  });

  test("that has joined a rebalance before the other is still a member", () => {
    const { liveness, waitedMs } = waitAfter((run) => {
      missRebalance(run);
      run.send("SyncGroup", second);
    });
    expect([liveness.lastStatus, waitedMs]).toEqual([RECOVERED, 1_000]);
  });

  test("may stand by once the other has taken its place", () => {
    const run = pipeline();
    for (const member of [second, first]) {
      run.append({ kind: "process-start", process: member.process });
      run.send("JoinGroup", member);
      run.tick();
    }
    leave(run);
    const status = run.wait("recovery", () => {
      run.send("Heartbeat", first);
      work(run);
    });
    expect([status, run.waitedMs]).toEqual([RECOVERED, 1_000]);
  });
});

describe("at the end, an input that has not arrived", () => {
  function withGap(pending: number, description: RunChanges = {}): ScriptedRun {
    const run = pipeline(description);
    run.accept(0);
    run.lags.set("billing", { pending, committed: 3 });
    return run;
  }

  test("is a stall if the group stays behind, even if it reprocesses a record for ever", () => {
    const run = withGap(1);
    run.wait("end", () => run.deliver(() => false, { repeatCount: 1 }));
    expect(run.finish().stalls).toMatchObject([{ pending: "inputs", count: 1, group: "billing" }]);
  });

  test("is left to the check for missing ids if the group has committed past it", () => {
    const run = withGap(0);
    run.wait("end");
    expect(run.finish()).toMatchObject(HELD);
  });

  test.for([
    { when: "before", stalls: [{ inputs: [3] }] },
    { when: "during", stalls: [] },
  ])("that the stop flushes is a stall only if fed before the last wait ($when)", (each) => {
    const run = each.when === "before" ? withGap(1) : pipeline();
    run.wait("catch-up");
    run.accept(0);
    run.wait("end");
    run.deliver();
    expect(run.finish()).toMatchObject({ ...HELD, stalls: each.stalls });
  });

  test("ends the wait although a group follows endless traffic of its own", () => {
    const run = withGap(0);
    run.wait("end", (second) =>
      run.lags.set("heartbeats", { pending: 30, committed: 10 * second }),
    );
    expect(run.waitedMs).toBeLessThan(100_000);
  });

  test("is a stall if the group commits the same offsets back and forth", () => {
    const run = withGap(9);
    run.wait("end", (second) =>
      run.lags.set("billing", { pending: 9 - (second % 2), committed: 3 + (second % 2) }),
    );
    expect(run.finish().stalls).toMatchObject([{ pending: "inputs", group: "billing" }]);
  });

  test.for<[string, RunFact]>([
    [
      "sink-unreadable",
      { kind: "sink-read", sink: "sink", arrived: [], arrivalCount: 3, error: "The query failed." },
    ],
    ["run-broke", { kind: "cluster-health", problems: ["Node 2 is down."] }],
  ])("is only the doubt %s if the application may not be to blame", ([code, fact]) => {
    const run = withGap(1);
    if (fact.kind === "sink-read") run.append(fact);
    run.wait("end");
    run.append(fact);
    expect(run.finish()).toMatchObject({ stalls: [], doubts: [{ code }], hasRecoveryEnded: false });
  });

  test("is no stall if the sink cannot be read in the end", () => {
    const run = withGap(1);
    run.wait("end");
    expect(run.finish({ isReadable: false }).stalls).toEqual([]);
  });

  test.for([
    { arrives: false, stalls: [] },
    { arrives: true, stalls: [{ count: 1 }] },
  ])(
    "harm-stays: gets no second timeout after a stage, and is a stall if a restart delivers it ($arrives)",
    ({ arrives, stalls }) => {
      const run = withGap(0);
      expect(run.wait("catch-up", () => work(run, (_, input) => input !== 3)).state).toBe(
        "overdue",
      );
      run.restart();
      run.deliver(() => arrives);
      run.wait("end");
      expect(run.waitedMs).toBe(0);
      expect(run.finish()).toMatchObject({ ...HELD, stalls });
    },
  );

  test("gets its time although another instance has fallen silent", () => {
    const run = new ScriptedRun({ source: { isFed: false, topic: null } });
    run.sendSteadily("Produce");
    run.wait("recovery");
    run.accept(1);
    run.wait("end", (second) => run.deliver(() => second === 20));
    expect([run.pending.size, run.finish().doubts]).toMatchObject([0, [{ code: "no-progress" }]]);
  });
});

test.for([true, false])(
  "input that waits in a silence is a stall, unless it arrives there: %s",
  (arrives) => {
    const run = pipeline();
    run.accept(0);
    run.wait({ goal: "idle" }, (second) => run.deliver(() => arrives && second > 10));
    run.wait("recovery", () => work(run));
    run.wait("end", () => run.deliver());
    expect(run.finish()).toMatchObject({ stalls: arrives ? [] : [{ count: 1 }], doubts: [] });
  },
);

describe("a run", () => {
  const EXIT = { kind: "application-exit", status: "exited", code: 0, hasStarted: true } as const;
  const INTERRUPTION = { kind: "interruption", signal: "SIGINT", isRegularEnd: false } as const;

  test.for<[string, RunFact[]]>([
    ["application-failed", [{ ...EXIT, code: 42 }]],
    ["engine-failed", [{ kind: "engine-error", error: "No such node." }, EXIT]],
  ])("has broken: %s", ([cause, facts]) => {
    const run = pipeline({ isService: false });
    for (const fact of facts) run.append(fact);
    expect(run.finish()).toMatchObject({
      doubts: [{ code: "run-broke", breakdown: { cause } }],
      hasCommandSucceeded: false,
    });
  });

  test.for([0, 130])("that is interrupted has not broken, at the exit code %d", (code) => {
    const run = pipeline({ isService: false });
    for (const fact of [INTERRUPTION, { ...EXIT, code }]) run.append(fact);
    expect(run.finish()).toMatchObject({
      doubts: [{ code: "interrupted", signal: "SIGINT" }],
      hasCommandSucceeded: false,
    });
  });

  test.for([
    { isService: true, isStopped: true, codes: [] },
    { isService: true, isStopped: false, codes: ["run-broke"] },
    { isService: false, isStopped: true, codes: ["run-broke"] },
  ])("that exits with an error: %o", ({ isService, isStopped, codes }) => {
    const run = pipeline({ isService });
    if (isStopped) run.append({ kind: "phase", phase: "stopping" });
    run.append({ ...EXIT, code: 1 });
    const doubts = run.finish().doubts.map(({ code }) => code);
    expect(doubts.filter((code) => code === "run-broke")).toEqual(codes);
  });

  test.for([
    { isService: false, code: "run-broke" },
    { isService: true, code: "not-started" },
  ])("whose application never connects has the doubt $code", ({ isService, code }) => {
    const run = new ScriptedRun({ isService });
    run.append(EXIT);
    expect(run.finish().doubts).toMatchObject([{ code }]);
  });

  test("of a command holds if it ends by itself, and not if it is cut off", () => {
    const ended = pipeline({ isService: false });
    const cut = pipeline({ isService: false });
    ended.append(EXIT);
    cut.wait("end");
    expect(ended.finish()).toMatchObject({ ...HELD, hasCommandSucceeded: true });
    expect(cut.finish()).toMatchObject({
      doubts: [{ code: "command-cut-off" }],
      hasRecoveryEnded: false,
    });
  });
});

test.for([
  { severity: "error", doubts: ["any"], verdict: "failed" },
  { severity: "warning", doubts: ["any"], verdict: "inconclusive" },
  { severity: "warning", doubts: [], verdict: "passed" },
] as const)(
  "a finding of severity $severity with the doubts $doubts is $verdict",
  ({ severity, doubts, verdict }) => {
    expect(verdictOf({ findings: [{ severity }], doubts })).toBe(verdict);
  },
);
