import { describe, expect, test } from "vitest";
import { problemOfEntry } from "../../../../../src/audit/checks/results/risk.ts";
import { combine, withoutRisks, withRisks } from "../../../../../src/audit/report/combine.ts";
import type { RunReport } from "../../../../../src/audit/report/model/reporter.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { formatSummary } from "../../../../../src/audit/report/summary/summary.ts";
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
      sinkTopic: "orders",
      earlyCommitCount: 0,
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
      earlyCommitCount: 0,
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
  function committed({ isTransactional = false, isKilled = false } = {}): Script {
    const script = new Script();
    script.send(["101", "102", "103"], { clientId: FEED_CLIENT_ID });
    script.join();
    script.fetch(0, 2);
    script.commit(3, { isTransactional });
    if (isTransactional) script.endTransaction("committed");
    if (isKilled) script.fault("application-crash");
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

  test("is a doubt if the last inputs never arrive, unless a kill has hit", async () => {
    const report = await holding().stopAndAudit({}, committed());
    expect(outcomeOf(report)).toBe(DOUBT);
    expect(report.doubts[0]?.reason).toContain("had committed 2 records of orders");
    expect(outcomeOf(await holding().stopAndAudit({}, committed({ isKilled: true })))).toBe(
      "passed",
    );
  });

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

  test("is none for the first stage of a pipeline", async () => {
    const run = holding();
    run.send("Produce", { topic: "orders" });
    measureLag(run);
    expect(outcomeOf(await run.stopAndAudit({}, committed()))).toBe("passed");
  });

  test.for([
    ["invoices", "passed"],
    [null, DOUBT],
  ] as const)("in a transaction, with the sink topic %s, has %s", async ([sinkTopic, outcome]) => {
    const script = committed({ isTransactional: true });
    script.traffics.push({ timeMs: script.nowMs, topic: "orders", sinkTopic, earlyCommitCount: 2 });
    expect(outcomeOf(await script.audit())).toBe(outcome);
  });

  test("is tested by the kill of another job, and a shard leaves it to the merge", async () => {
    const spared = withoutRisks(await holding().stopAndAudit({}, committed()));
    const killed = await started().audit({}, committed({ isKilled: true }));
    expect(outcomeOf(withRisks(combine([spared, spared])))).toBe(DOUBT);
    expect(outcomeOf(withRisks(combine([spared, killed])))).toBe("passed");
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
    run.append({ kind: "other-server", address: "127.0.0.1:9091", dependency });
    return run;
  }

  test.for([
    ["STORE_URL", "Pass --dependency STORE_URL. "],
    [
      "server9091=127.0.0.1:9091",
      "Pass --dependency server9091=127.0.0.1:9091, and put {server9091} in",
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
    ["localhost:909", "inconclusive server-without-fault"],
  ] as const)("with %s allowed has %s", async ([address, outcome]) => {
    const allow = [`server-without-fault:${address}`];
    expect(outcomeOf(await calling(true).audit({ allow }))).toBe(outcome);
  });
});

test.for([
  ["acks-below-al", 'unknown risk "acks-below-al"; the choices are acks-below-all,'],
  ["lost", 'unknown risk "lost"'],
  ["acks-below-all:", 'expected a topic or an address after "acks-below-all:"'],
] as const)("%s is no entry of allow", ([entry, problem]) => {
  expect(problemOfEntry(entry)).toContain(problem);
});
