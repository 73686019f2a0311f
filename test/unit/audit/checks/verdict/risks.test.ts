import { describe, expect, test } from "vitest";
import { problemOfEntry } from "../../../../../src/audit/checks/results/risk.ts";
import { combine, withoutRisks, withRisks } from "../../../../../src/audit/report/combine.ts";
import { describeRisk } from "../../../../../src/audit/report/findings/risks.ts";
import type { RunReport } from "../../../../../src/audit/report/model/reporter.ts";
import type { AuditReport, Doubt } from "../../../../../src/audit/report/model/types.ts";
import { formatSummary } from "../../../../../src/audit/report/summary/summary.ts";
import { newId } from "../../../../../src/client/record-ids.ts";
import { CONSOLE_CLIENT_ID } from "../../../../../src/intercept/call.ts";
import type { UnsafeTopic } from "../../../../../src/intercept/ledger/events.ts";
import { FEED_CLIENT_ID } from "../../../../../src/timeline/run-events.ts";
import { PipelineRun } from "../support/pipeline-run.ts";
import { Script } from "../support/script.ts";

/** Such as "inconclusive acks-below-all". */
function outcomeOf({ verdict, doubts }: AuditReport): string {
  return [verdict, ...doubts.map(({ code }) => code)].join(" ");
}

function started(sinks?: string[]): PipelineRun {
  const run = new PipelineRun(sinks, {}, { recoveryTimeoutMs: null });
  run.write(run.feed(0), { sink: sinks?.[0] });
  run.endBaseline();
  return run;
}

describe("acks below all", () => {
  function written(options = {}): Script {
    const script = new Script();
    script.send(["a"], { acks: 1, ...options });
    return script;
  }

  test.for([0, 1])("acks=%i is a doubt that gives the fix before the entry", async (acks) => {
    const report = await written({ acks }).audit();
    expect(outcomeOf(report)).toBe("inconclusive acks-below-all");
    expect(report.doubts[0]).toMatchObject({
      reason: expect.stringContaining(`writes to orders with acks=${acks}`) as string,
      remedy: expect.stringMatching(
        /^Set acks=all.* add "acks-below-all:orders" to the option allow\.$/,
      ) as string,
    });
    expect(formatSummary(report)).not.toContain(`warning: With acks=${acks}`);
  });

  test.for([
    [["acks-below-all"], "passed"],
    [["acks-below-all:orders"], "passed"],
    [["acks-below-all:metrics"], "inconclusive acks-below-all"],
    [["acks-below-all:order"], "inconclusive acks-below-all"],
    [["min-isr-1", "min-isr-1:orders"], "inconclusive acks-below-all"],
  ] as const)("with allow %j, the audit has %s", async ([allow, outcome]) => {
    const report = await written().audit({ allow });
    expect(outcomeOf(report)).toBe(outcome);
    expect(formatSummary(report).includes("Allowed, and not tested: acks-below-all:orders.")).toBe(
      report.ok,
    );
  });

  test.for([[[]], [["acks-below-all"]]])("a loss comes first, with allow %j", async ([allow]) => {
    const script = written();
    script.fault("kill", [1]);
    script.elect(2, { keep: 0 });
    expect(outcomeOf(await script.audit({ allow }))).toBe("failed");
  });

  test("the entries for two topics can be pasted into a list", () => {
    const risk = {
      code: "acks-below-all",
      subjects: ["a", "b"],
      clientIds: [],
      acks: [1],
    } as const;
    expect(describeRisk(risk).remedy).toContain('add "acks-below-all:a", "acks-below-all:b" to');
  });

  test("an entry for one topic does not allow another", async () => {
    const script = written();
    const [topic] = script.source().topics;
    const metrics = { topic: "metrics", topicId: "metrics" };
    const copies = script.events.map((event) =>
      "requestId" in event
        ? {
            ...event,
            requestId: 99,
            partitions: event.partitions.map((at) => ({ ...at, ...metrics })),
          }
        : event,
    );
    script.events.push(...(copies as typeof script.events));
    script.sample = ({ topics }) => ({
      topics: [...topics, { ...topic!, name: "metrics", topicId: "metrics" }],
    });
    const report = await script.audit({ allow: ["acks-below-all:metrics"] });
    expect(report.allowed).toEqual(["acks-below-all:metrics"]);
    expect(report.risks).toMatchObject([{ entries: ["acks-below-all:orders"] }]);
  });

  test("is a warning with the same words, also if it is allowed", async () => {
    const [{ reason }] = (await written().audit()).doubts as [Doubt];
    const { warnings } = await written().audit({ allow: ["acks-below-all"] });
    expect(warnings).toContainEqual(
      expect.objectContaining({ code: "acks-below-all", message: reason }),
    );
  });

  test("the console is not the application", async () => {
    expect(outcomeOf(await written({ clientId: CONSOLE_CLIENT_ID }).audit())).toBe("passed");
  });

  test("a run counts the application's producers, and not a driver's", async () => {
    expect(outcomeOf(await started().audit({}, written()))).toBe("passed");
    const run = started();
    run.send("Produce", { acks: 1 });
    expect(outcomeOf(await run.audit({}, written()))).toBe("inconclusive acks-below-all");
  });

  test("a traffic does not count the writes and losses of an earlier test", async () => {
    const script = written();
    script.fault("kill", [1]);
    script.elect(2, { keep: 0 });
    const trafficStartMs = script.wait(1_000);
    script.wait(1);
    script.send(["b"]);
    script.send(["c"], { result: "NOT_ENOUGH_REPLICAS" });
    expect(outcomeOf(await script.audit({ topics: ["orders"] }))).toMatch(/^failed/);
    expect(outcomeOf(await script.audit({ topics: ["orders"], trafficStartMs }))).toBe("passed");
  });
});

describe.for<UnsafeTopic["risk"]>(["single-replica", "min-isr-1"])("a topic with %s", (risk) => {
  function changedBy(clientId: string | null, topic = "orders", isWritten = true): Script {
    const script = new Script({ minInsyncReplicas: 1 }, risk === "min-isr-1" ? [1, 2, 3] : [1]);
    const origin = { timeMs: script.nowMs, nodeId: 1, connectionId: "1" };
    if (clientId !== null)
      script.events.push({ kind: "unsafe-topics", topics: [{ topic, risk }], clientId, ...origin });
    if (isWritten) script.send(["a"]);
    return script;
  }

  test("is a doubt if a client has made it so", async () => {
    expect(outcomeOf(await changedBy("app").audit())).toBe(`inconclusive ${risk}`);
    expect(outcomeOf(await changedBy("app").audit({ allow: [`${risk}:orders`] }))).toBe("passed");
  });

  test.for<[string, () => Script]>([
    ["the kit or the brokers' defaults have made it so", () => changedBy(null)],
    ["the user has made it so in the console", () => changedBy(CONSOLE_CLIENT_ID)],
    ["the feed has created it again", () => changedBy(FEED_CLIENT_ID)],
    ["it has no records", () => changedBy("app", "scratch")],
    [
      "it was deleted, and created again",
      () => {
        const script = changedBy("app", "orders", false);
        script.createTopic({ minInsyncReplicas: 1 }, risk === "min-isr-1" ? [1, 2, 3] : [1]);
        script.send(["a"]);
        return script;
      },
    ],
    [
      "it was corrected before its first write",
      () => {
        const script = new Script();
        script.events.push(changedBy("app").events[0]!);
        script.send(["a"]);
        return script;
      },
    ],
    ["the cluster has one broker", () => Object.assign(changedBy("app"), { brokerCount: 1 })],
  ])("is none if %s", async ([, scriptOf]) => {
    expect(outcomeOf(await scriptOf().audit())).toBe("passed");
  });
});

describe("records that are past their retention when they are appended", () => {
  const HOUR_MS = 3_600_000;
  const DOUBT = "inconclusive expired-on-arrival";

  /** Writes a record for each age, in hours. Null stands for one without a timestamp. */
  function written(ages: (number | null)[], config: object = { retentionMs: HOUR_MS }): Script {
    const script = new Script(config);
    const nowMs = script.wait(100 * HOUR_MS);
    for (const [index, age] of ages.entries()) {
      const timestamp = age === null ? -1 : nowMs - age * HOUR_MS;
      script.send([{ key: null, value: Buffer.from(String(102 + index)), timestamp }]);
    }
    return script;
  }

  test("are a doubt that names a timestamp", async () => {
    const script = written([50, 2]);
    const report = await script.audit();
    expect(outcomeOf(report)).toBe(DOUBT);
    expect(report.doubts[0]?.reason).toMatch(/timestamp older .* \(1970-01-05T02:00/);
    expect(outcomeOf(await script.audit({ allow: ["expired-on-arrival:orders"] }))).toBe("passed");
  });

  test("are named after retention has removed them", async () => {
    const script = written([2]);
    script.trim(1);
    expect(formatSummary(await script.audit())).toContain("timestamp older");
  });

  test.for<[string, () => Script]>([
    ["one of the producer's records is not", () => written([50, 0])],
    ["they have no timestamp", () => written([null])],
    ["the topic deletes nothing by that timestamp", () => written([50], {})],
  ])("are none if %s", async ([, scriptOf]) => {
    expect(outcomeOf(await scriptOf().audit())).toBe("passed");
  });

  test.for([
    [undefined, DOUBT],
    ["old-timestamp", "passed"],
  ] as const)("with the input %s, a run has %s", async ([variant, outcome]) => {
    const run = started();
    run.write([run.feedVariant(variant, 0)]);
    expect(outcomeOf(await run.audit({}, written([2])))).toBe(outcome);
  });
});

describe("a partition that kafkajs may have skipped", () => {
  function written(): Script {
    const script = new Script();
    for (const partition of [0, 1]) script.sendUnique(1, { clientId: "kafkajs", partition });
    script.elect(2);
    return script;
  }

  test("is a doubt that offers keepSending()", async () => {
    const report = await written().audit();
    expect(outcomeOf(report)).toBe("inconclusive kafkajs-skips-partition");
    expect(report.doubts[0]?.remedy).toMatch(/brokers cannot see these fixes.*keepSending/);
  });

  test("is none if a traffic or a feed has counted the records", async () => {
    const script = written();
    script.traffics.push({
      timeMs: script.nowMs,
      topic: "input",
      sinkTopic: null,
      topics: ["input", "orders"],
    });
    expect(outcomeOf(await script.audit())).toBe("passed");
    expect(outcomeOf(await script.audit({ topics: ["orders"] }))).toBe("passed");
    expect(outcomeOf(await started().audit({}, written()))).toBe("passed");
  });

  test("is a doubt again if a leader changes under the writes after the traffic", async () => {
    const script = written();
    script.traffics.push({
      timeMs: script.wait(10),
      topic: "orders",
      sinkTopic: "orders",
      topics: ["orders"],
    });
    script.sendUnique(1, { clientId: "kafkajs" });
    expect(outcomeOf(await script.audit())).toBe("passed");
    script.elect(3);
    expect(outcomeOf(await script.audit())).toBe("inconclusive kafkajs-skips-partition");
  });
});

describe("request faults and disk faults", () => {
  const fault = (hits: number, endMs?: number) =>
    ({ id: 1, kind: "request", rule: {}, hits, endMs }) as const;
  const DOUBT = "inconclusive faults-without-hit";

  test.for([
    ["there is none", [], undefined, "passed"],
    ["none has hit", [fault(0), fault(0, 0)], undefined, DOUBT],
    ["one has hit", [fault(0), fault(1)], undefined, "passed"],
    ["none has hit the named topic", [fault(0, 2_000)], ["orders"], DOUBT],
    ["only an earlier test's has hit", [fault(1, 0), fault(0)], ["orders"], DOUBT],
    ["an earlier test's has not hit", [fault(0, 0)], ["orders"], "passed"],
  ] as const)("if %s", async ([, testFaults, topics, outcome]) => {
    const script = new Script();
    script.send(["a"]);
    expect(outcomeOf(await script.audit({ testFaults, topics }))).toBe(outcome);
  });
});

describe("a commit before the output", () => {
  const DOUBT = "inconclusive committed-without-output";

  /** Returns the ledger of a group that has committed the inputs 101 to 103. */
  function committed({
    isTransactional = false,
    isKilled = false,
    ids = ["101", "102", "103"],
  } = {}): Script {
    const script = new Script();
    script.send(ids, { clientId: FEED_CLIENT_ID });
    script.join();
    script.fetch(0, 2);
    script.commit(3, { isTransactional });
    if (isTransactional) script.endTransaction("committed");
    if (isKilled) script.fault("application-crash");
    return script;
  }

  /** Returns the ledger of a share group whose member "member" has accepted the same inputs. */
  function accepted(ids = ["101", "102", "103"]): Script {
    const script = new Script();
    script.send(ids, { clientId: FEED_CLIENT_ID });
    script.acquire(0, 2);
    script.acknowledge("accept", 0, 2);
    return script;
  }

  function measureLag(run: PipelineRun): void {
    const offsets = [{ topic: "orders", partition: 0, offset: 3 }];
    run.append({
      kind: "group-lag",
      group: "billing",
      startMs: run.nowMs,
      pending: 0,
      committed: 3,
      offsets,
    });
  }

  /** Returns a run whose application holds its last two inputs until the end. */
  function holding(sinks?: string[]): PipelineRun {
    const run = started(sinks);
    run.wait("catch-up");
    run.feed(0, 0);
    run.wait("end");
    return run;
  }

  /** Returns a run whose application writes its last two inputs some seconds after their commit. */
  function flushing({ isRescan = true, isInStep = false, seconds = 3 } = {}): PipelineRun {
    const run = started();
    if (isInStep) run.append({ kind: "step-begin", names: ["leader-crash"] });
    run.wait("catch-up");
    const batch = run.feed(0, 0);
    measureLag(run);
    for (let second = 0; second < seconds; second += 1) {
      run.tick();
      run.append({
        kind: "sink-read",
        sink: "file:out",
        arrived: [],
        arrivalCount: 1,
        isRescan,
        error: null,
      });
    }
    run.write(batch);
    run.wait("end");
    return run;
  }

  test("is a doubt if the last inputs never arrive, also after a kill that has met none", async () => {
    const report = await holding().stopAndAudit({}, committed());
    expect(outcomeOf(report)).toBe(DOUBT);
    expect(report.doubts[0]?.reason).toContain("had committed 2 records of orders");
    expect(outcomeOf(await holding().stopAndAudit({}, committed({ isKilled: true })))).toBe(DOUBT);
  });

  /** Audits a run whose application writes two inputs some seconds after their commit, around a kill of `process`. */
  function killed({
    isFlushedBefore = false,
    process = "application",
    isKill = true,
    isQueue = false,
  } = {}) {
    const [run, script] = [started(), isQueue ? accepted() : committed()];
    if (isQueue) {
      run.send("ShareFetch", { clientId: "worker", memberId: "member" });
      run.send("ShareFetch", { clientId: "worker", memberId: "second", process: "other" });
    } else run.send("Fetch", { clientId: "reader" });
    run.wait("catch-up");
    const batch = run.feed(0, 0);
    measureLag(run);
    const read = { sink: "file:out", arrived: [], arrivalCount: 1, isRescan: true, error: null };
    const poll = (): void => {
      run.tick();
      run.append({ kind: "sink-read", ...read });
    };
    for (let count = 0; count < 3; count += 1) poll();
    run.append({ kind: "kill", process });
    // A read that was in progress at the freeze shows nothing.
    poll();
    if (isFlushedBefore) run.write(batch);
    poll();
    run.append({ kind: "process-exit", process });
    script.wait(run.nowMs - script.nowMs - 20);
    script.fault(isKill ? "application-crash" : "application-restart");
    run.append({ kind: "process-start", process });
    if (!isFlushedBefore) run.write(batch);
    run.wait("end");
    return run.stopAndAudit({}, script);
  }

  test("is none if such an input was absent at a kill, and has arrived since", async () => {
    expect(await killed()).toMatchObject({ ok: true, tested: ["committed-without-output:orders"] });
  });

  test.for([
    ["the output was there at the kill", { isFlushedBefore: true }],
    ["the kill has hit another instance", { process: "other" }],
    ["the exit was a shutdown", { isKill: false }],
  ] as const)("stays a doubt if %s", async ([, options]) => {
    expect(outcomeOf(await killed(options))).toBe(DOUBT);
  });

  test.for([
    ["application", "passed"],
    ["other", DOUBT],
  ] as const)(
    "of two workers with one client id, after a kill of %s, has %s",
    async ([process, outcome]) => {
      expect(outcomeOf(await killed({ isQueue: true, process }))).toBe(outcome);
    },
  );

  test("is a doubt if they arrive late", async () => {
    expect(outcomeOf(await flushing().stopAndAudit({}, committed()))).toBe(DOUBT);
  });

  test.for([
    ["the sink lags only briefly", { seconds: 1 }],
    ["a fault may have delayed the reading", { isInStep: true }],
    ["the output may have been read before its id was accepted", { isRescan: false }],
  ] as const)("is none if %s", async ([, options]) => {
    expect(outcomeOf(await flushing(options).stopAndAudit({}, committed()))).toBe("passed");
  });

  test("is none if the input was written to a topic that is read, as in a pipeline", async () => {
    const script = committed();
    script.send(["102", "103"], { partition: 1 });
    expect(outcomeOf(await flushing().stopAndAudit({}, script))).toBe(DOUBT);
    script.fetch(0, 1, { partition: 1 });
    expect(outcomeOf(await flushing().stopAndAudit({}, script))).toBe("passed");
    // In the input's own topic, that holds until the copy is committed too.
    script.commit(2, { partition: 1 });
    expect(outcomeOf(await flushing().stopAndAudit({}, script))).toBe(DOUBT);
  });

  describe("that a traffic has reported", () => {
    const ids = [newId(), newId(), newId()];

    function reported(script: Script, sinkTopic: string | null, killedOn?: string[]) {
      const lack = { timeMs: script.wait(600), ids: ids.slice(1) };
      const lacks = killedOn ? [lack, { ...lack, killedOn }] : [lack];
      script.traffics.push({ timeMs: script.nowMs, topic: "orders", sinkTopic, lacks });
      return script.audit();
    }

    test.for([
      [undefined, DOUBT],
      [["orders-1"], DOUBT],
      [["orders-0"], "passed"],
    ] as const)("with a kill on %j has %s", async ([killedOn, outcome]) => {
      const report = await reported(committed({ ids }), null, killedOn && [...killedOn]);
      expect(outcomeOf(report)).toBe(outcome);
    });

    test.for([
      ["successor", "passed"],
      ["member", DOUBT],
    ] as const)(
      "with a kill after which the worker %s goes on has %s",
      async ([memberId, outcome]) => {
        const script = accepted(ids);
        const lack = { timeMs: script.wait(600), ids: ids.slice(1) };
        script.sendUnique(1);
        script.acquire(3, 3, 1, { memberId });
        script.acknowledge("accept", 3, 3, memberId);
        const lacks = [lack, { ...lack, killedOn: ["orders-0"] }];
        script.traffics.push({ timeMs: script.nowMs, topic: "orders", sinkTopic: null, lacks });
        expect(outcomeOf(await script.audit())).toBe(outcome);
      },
    );

    test.for([
      ["invoices", "passed"],
      [null, DOUBT],
    ] as const)(
      "in a transaction, with the sink topic %s, has %s",
      async ([sinkTopic, outcome]) => {
        const script = committed({ ids, isTransactional: true });
        expect(outcomeOf(await reported(script, sinkTopic))).toBe(outcome);
      },
    );

    test("is a doubt if only some commits are in a transaction", async () => {
      const script = committed({ ids, isTransactional: true });
      script.commit(3, { group: "other" });
      expect(outcomeOf(await reported(script, "invoices"))).toBe(DOUBT);
    });
  });

  test("is tested by the kill of another job, and a shard leaves it to the merge", async () => {
    const spared = withoutRisks(await holding().stopAndAudit({}, committed()));
    const idle = await started().audit({}, committed({ isKilled: true }));
    expect(outcomeOf(withRisks(combine([spared, idle])))).toBe(DOUBT);
    expect(outcomeOf(withRisks(combine([spared, await killed()])))).toBe("passed");
    const shard = withRisks({
      ...spared,
      run: { shard: { index: 1, count: 2 } } as RunReport["run"],
    });
    expect([shard, withRisks(combine([shard, shard]))].map(outcomeOf)).toEqual(["passed", DOUBT]);
  });
});

describe("a server without a fault", () => {
  function calling(coversServers: boolean | undefined, dependency = "STORE_URL"): PipelineRun {
    const run = started();
    run.append({ kind: "faults-chosen", named: [], fromSets: [], skipped: [], coversServers });
    run.append({
      kind: "other-server",
      address: "127.0.0.1:9091",
      dependency,
      aliases: ["STORE_URL", "store.test"],
    });
    return run;
  }

  test.for([
    [
      "STORE_URL",
      'pass --dependency STORE_URL. To accept the risk instead, add "server-without-fault:STORE_URL"',
    ],
    [
      "server9091=127.0.0.1:9091",
      "pass --dependency server9091=127.0.0.1:9091, and put {server9091} in",
    ],
  ] as const)("is a doubt that names --dependency %s", async ([dependency, remedy]) => {
    const report = await calling(true, dependency).audit();
    expect(outcomeOf(report)).toBe("inconclusive server-without-fault");
    expect(report.doubts[0]?.remedy).toContain(remedy);
  });

  test("is none if the user has named the steps", async () => {
    expect(outcomeOf(await calling(false).audit())).toBe("passed");
  });

  test.for([
    ["127.0.0.1:9091", "passed"],
    ["localhost:9091", "passed"],
    ["STORE_URL", "passed"],
    ["store.test", "passed"],
    ["localhost:909", "inconclusive server-without-fault"],
  ] as const)("with %s allowed has %s", async ([address, outcome]) => {
    const allow = [`server-without-fault:${address}`];
    const report = await calling(true).audit({ allow });
    expect(outcomeOf(report)).toBe(outcome);
    expect(formatSummary(report).includes(`"${allow[0]}" of "allow" matched no`)).toBe(!report.ok);
  });

  test("on a Unix socket has the remedy TCP", async () => {
    const run = calling(true);
    run.append({ kind: "other-server", address: "/run/store.sock" });
    const report = await run.audit({ allow: ["server-without-fault:STORE_URL"] });
    expect(report.doubts).toMatchObject([
      {
        remedy: expect.stringMatching(
          /over TCP.*"server-without-fault:\/run\/store.sock"/,
        ) as string,
      },
    ]);
  });
});

test.for([
  ["acks-below-al", 'unknown risk "acks-below-al"; the choices are acks-below-all,'],
  ["lost", 'unknown risk "lost"'],
  ["acks-below-all:", 'expected one topic after "acks-below-all:"'],
  ["acks-below-all:metrics, min-isr-1", 'but got "metrics, min-isr-1"'],
  ["acks-below-all: metrics", "expected one topic"],
  [
    "server-without-fault:http://localhost:4318",
    "expected one variable, host, HOST:PORT or socket",
  ],
  ["faults-without-hit:orders", 'expected nothing after "faults-without-hit"'],
] as const)("%s is no entry of allow", ([entry, problem]) => {
  expect(problemOfEntry(entry)).toContain(problem);
});

test.for(["COLLECTOR_URL", "db.internal", "db.internal:5432", "[::1]:80", "/run/a.sock"])(
  "%s can name a server in allow",
  (subject) => expect(problemOfEntry(`server-without-fault:${subject}`)).toBeUndefined(),
);
