import { describe, expect, test } from "vitest";
import { Script } from "../support/script.ts";

const LOST_ACK = { result: "no-response", isStored: true } as const;
const REJECTED = { result: "NOT_ENOUGH_REPLICAS" } as const;

describe("duplicated", () => {
  test("reports the second copy after a lost acknowledgement", async () => {
    const script = new Script();
    script.fault("drop-response", [], { id: 1 });
    script.send(["a", "b"], { faultId: 1, ...LOST_ACK });
    script.send(["a", "b"], { connection: "second", compression: "gzip" });
    const report = await script.audit();
    expect(report.ok).toBe(true);
    expect(report.findings).toMatchObject([
      {
        kind: "duplicated",
        severity: "warning",
        message: "2 records in orders-0 are duplicates that a retry stored.",
        offsets: [{ first: 2, last: 3 }],
        sampleKeys: ["a", "b"],
        fault: { kind: "drop-response" },
        fix: { configs: [{ name: "enable.idempotence", value: "true" }] },
      },
    ]);
    expect((await script.audit({ failOn: ["duplicated"] })).ok).toBe(false);
  });

  test("reports every copy of a record that was retried many times", async () => {
    const script = new Script();
    for (let retry = 0; retry < 50; retry += 1) script.send(["a"], LOST_ACK);
    script.send(["a"]);
    expect(await script.findings()).toEqual(["warning duplicated orders-0 50 at 1-50"]);
  });

  test("reports a partition that was resent because another one failed", async () => {
    const script = new Script();
    script.send(["a"], { failedSibling: "b" });
    script.send(["a"]);
    script.send(["b"], { partition: 1 });
    expect(await script.findings()).toEqual(["warning duplicated orders-0 1 at 1"]);
  });

  test("advises a key when an idempotent producer repartitions a retry", async () => {
    const script = new Script();
    const keyless = { key: null, value: Buffer.from("a") };
    script.send([keyless], { sequence: 0, partition: 1, ...LOST_ACK });
    script.send([keyless], { sequence: 0 });
    expect((await script.audit()).findings).toMatchObject([
      {
        partition: 0,
        sampleKeys: [],
        cause: expect.stringContaining("The retry went to another partition") as string,
        fix: { text: expect.stringContaining("a key or a partition") as string },
      },
    ]);
  });

  test("reports a repeat after a response that a crash may have dropped, if payloads are unique", async () => {
    const repeatAroundCrash = (uniqueCount: number) => {
      const script = new Script();
      script.sendUnique(uniqueCount, { partition: 1 });
      script.send(["a"]);
      script.fault("kill", [1]);
      script.elect(2);
      script.send(["a"]);
      return script.findings();
    };
    expect(await repeatAroundCrash(30)).toEqual(["warning duplicated orders-0 1 at 1"]);
    expect(await repeatAroundCrash(1)).toEqual([]);
  });

  test("reports a unique record among heartbeats", async () => {
    const script = new Script();
    script.sendUnique(20, { partition: 1 });
    for (let count = 0; count < 3; count += 1) script.send(["heartbeat"], { partition: 1 });
    script.send(["a"], LOST_ACK);
    script.send(["a"]);
    expect(await script.findings()).toEqual(["warning duplicated orders-0 1 at 1"]);
  });

  test("does not report a retry that the broker recognized", async () => {
    const script = new Script();
    script.send(["a"], { sequence: 0, ...LOST_ACK });
    script.send(["a"], { sequence: 0, ackAt: 0 });
    expect(await script.audit()).toMatchObject({ findings: [], totals: { sent: 2, stored: 1 } });
  });

  test("does not report a record that an aborted transaction had too", async () => {
    const script = new Script();
    script.send(["a"], { isTransactional: true, ...LOST_ACK });
    script.endTransaction("aborted");
    script.send(["a"], { isTransactional: true });
    script.endTransaction("committed");
    expect(await script.findings()).toEqual([]);
  });

  test("tells records apart by their headers", async () => {
    const script = new Script();
    const withId = (id: string) => ({
      key: null,
      value: null,
      headers: [{ key: "id", value: Buffer.from(id) }],
    });
    script.send([withId("1")], LOST_ACK);
    script.send([withId("2")]);
    expect(await script.findings()).toEqual([]);
  });
});

describe("equal payloads", () => {
  test.each<[string, (script: Script) => void]>([
    ["in one batch", (script) => script.send(["a", "a"], LOST_ACK)],
    [
      "before and after a retry",
      (script) => {
        script.send(["a"]);
        script.send(["a"], LOST_ACK);
        script.send(["a"]);
      },
    ],
    [
      "in pipelined requests",
      (script) => {
        script.send(["a"], { latencyMs: 50, ...LOST_ACK });
        script.send(["a"], { latencyMs: 50, ...LOST_ACK });
      },
    ],
    [
      "from two clients",
      (script) => {
        script.send(["a"], LOST_ACK);
        script.send(["a"], { clientId: "other" });
      },
    ],
    [
      "from a restarted idempotent producer",
      (script) => {
        script.sendUnique(30);
        script.send(["a"], { sequence: 0 });
        script.fault("kill", [3]);
        script.send(["a"], { sequence: 0, producerId: 8 });
      },
    ],
    [
      "that are sent during the audit while a node is down",
      (script) => {
        script.sendUnique(30);
        script.fault("kill", [3]);
        for (const key of ["a", "b", "a"])
          script.send([key], { result: "pending", isStored: true });
      },
    ],
    [
      "in pairs, of which one looks like a retry",
      (script) => {
        for (const key of ["a", "a", "b", "b"]) script.send([key]);
        script.send(["c"], LOST_ACK);
        script.send(["c"]);
      },
    ],
  ])("%s give a warning and no finding", async (_name, sendEqual) => {
    const script = new Script();
    sendEqual(script);
    const { findings, warnings } = await script.audit();
    expect(findings).toEqual([]);
    expect(warnings.map(({ code }) => code)).toContain("equal-records");
  });
});

describe("abandoned", () => {
  test("blames the fault that closed the connection for each request in flight on it", async () => {
    const script = new Script();
    script.fault("drop-response", [], { id: 1 });
    script.send(["a"], { faultId: 1, ...LOST_ACK });
    script.send(["b"], { result: "no-response" });
    script.send(["c"], { connection: "second" });
    expect((await script.audit()).findings).toMatchObject([
      { kind: "abandoned", sampleKeys: ["b"], fault: { kind: "drop-response" } },
    ]);
  });

  test("names the error of the preceding batch that has left a gap in the sequence", async () => {
    const script = new Script();
    script.send(["a"], { sequence: 0 });
    script.send(["b"], { sequence: 1, result: "MESSAGE_TOO_LARGE" });
    script.send(["c"], { sequence: 2, result: "OUT_OF_ORDER_SEQUENCE_NUMBER" });
    script.send(["d"], { sequence: 1 });
    const [{ count, cause } = {}] = (await script.audit()).findings;
    expect([count, cause]).toEqual([2, expect.stringContaining("failed with MESSAGE_TOO_LARGE")]);
  });

  test.each([
    [1, "NOT_ENOUGH_REPLICAS", "did not retry it", 2],
    [3, "NOT_ENOUGH_REPLICAS", "ran out of retries", 2],
    [1, "no-response", "got no response", 2],
    [1, "MESSAGE_TOO_LARGE", "producers do not retry", 0],
  ] as const)(
    "reports %d attempts that end in %s",
    async (attempts, result, cause, configCount) => {
      const script = new Script();
      for (let count = 0; count < attempts; count += 1) script.send(["a", "b"], { result });
      script.send(["c"]);
      const { findings } = await script.audit();
      expect(findings).toMatchObject([
        { kind: "abandoned", count: 2, offsets: [], sampleKeys: ["a", "b"] },
      ]);
      expect(findings[0]!.cause).toContain(cause);
      expect(findings[0]!.fix.configs).toHaveLength(configCount);
    },
  );

  test.each<[string, (script: Script) => void]>([
    ["is sent again to another partition", (script) => script.send(["a"], { partition: 1 })],
    ["is being retried", (script) => script.send(["a"], { result: "pending" })],
    [
      "belongs to a producer that is still running",
      (script) => script.send(["c"], { result: "pending" }),
    ],
    ["may have been stored and then removed by retention", (script) => script.trim(1)],
    [
      "may have been retried in a missing part of the ledger",
      (script) => script.incomplete.push("Cut short."),
    ],
    ["was for a topic that has been deleted", (script) => script.createTopic()],
  ])("does not report a record that %s", async (_name, goOn) => {
    const script = new Script();
    script.send(["a"], { result: "no-response" });
    script.send(["b"], { connection: "second" });
    goOn(script);
    expect(await script.findings()).toEqual([]);
  });

  test.each([
    ["drop-request", true],
    ["blackhole", true],
    ["drop-response", false],
  ] as const)(
    "after retention, knows whether %s kept a record from the log",
    async (kind, isKnown) => {
      const script = new Script();
      script.fault(kind, [], { id: 4 });
      script.send(["a"], { result: "no-response", faultId: 4 });
      script.send(["b"], { connection: "second" });
      script.trim(1);
      expect(await script.findings()).toEqual(
        isKnown ? [expect.stringContaining("abandoned")] : [],
      );
    },
  );

  test("does not report a record that was stored, was transactional, or was the last", async () => {
    const script = new Script();
    script.send(["a"], LOST_ACK);
    script.send(["b"], { isTransactional: true, ...REJECTED });
    script.send(["c"]);
    script.send(["d"], REJECTED);
    script.send(["e"], { clientId: "other" });
    expect(await script.findings()).toEqual([]);
  });
});

describe("reordered", () => {
  test("reports a retry that a later batch has overtaken", async () => {
    const script = new Script();
    script.fault("error", [], { id: 1 });
    script.send(["a", "b"], { faultId: 1, ...REJECTED });
    script.send(["c"]);
    script.send(["a", "b"]);
    script.send(["d"]);
    expect((await script.audit()).findings).toMatchObject([
      {
        kind: "reordered",
        offsets: [{ first: 1, last: 2 }],
        sampleKeys: ["a", "b"],
        fault: { kind: "error" },
      },
    ]);
  });

  test("reports an overtaken retry that was stored although it failed too", async () => {
    const script = new Script();
    script.send(["a"], REJECTED);
    script.send(["b"]);
    script.send(["a"], { result: "REQUEST_TIMED_OUT", isStored: true });
    expect(await script.findings()).toEqual(["warning reordered orders-0 1 at 1"]);
  });

  test("reports two retries that changed places on a new connection", async () => {
    const script = new Script();
    for (const key of ["a", "b"]) script.send([key], { result: "no-response" });
    for (const key of ["b", "a"]) script.send([key], { connection: "second" });
    expect(await script.findings()).toEqual(["warning reordered orders-0 1 at 1"]);
  });

  test("does not report retries that keep their order", async () => {
    const script = new Script();
    script.send(["first"]);
    for (const key of ["a", "b", "c"]) script.send([key], REJECTED);
    script.send(["a", "b"]);
    script.send(["c"]);
    expect(await script.findings()).toEqual([]);
  });

  test.each([
    ["reports a retry behind a batch on a new connection", false],
    ["does not report that if a paused node may have swallowed the batch's first attempt", true],
  ])("%s", async (_name, isPaused) => {
    const script = new Script();
    if (isPaused) script.fault("pause", [2]);
    script.send(["b"], REJECTED);
    for (const key of ["a", "b"]) script.send([key], { connection: "second" });
    expect(await script.findings()).toEqual(isPaused ? [] : ["warning reordered orders-0 1 at 1"]);
  });

  test("trusts the sequence numbers if an earlier batch's first attempt never arrived", async () => {
    const script = new Script();
    script.send(["b"], { sequence: 1, result: "no-response" });
    script.send(["a"], { sequence: 0, connection: "second" });
    script.send(["b"], { sequence: 1, connection: "second" });
    expect(await script.findings()).toEqual([]);
  });

  test("reports an idempotent retry whose sequence number a later batch has taken", async () => {
    const script = new Script();
    script.send(["a"], { sequence: 0, ...REJECTED });
    script.send(["b"], { sequence: 0 });
    script.send(["a"], { sequence: 1 });
    expect(await script.findings()).toEqual(["warning reordered orders-0 1 at 1"]);
  });

  test("does not report a batch of another producer with the same client id", async () => {
    const script = new Script();
    script.send(["a"], REJECTED);
    script.send(["b"], { connection: "another producer" });
    script.send(["a"]);
    expect(await script.findings()).toEqual([]);
  });

  test("reports only the duplicate if the first copy is in order", async () => {
    const script = new Script();
    script.send(["a"], { result: "REQUEST_TIMED_OUT", isStored: true });
    script.send(["b"]);
    script.send(["a"]);
    expect(await script.findings()).toEqual(["warning duplicated orders-0 1 at 2"]);
  });
});

describe("a duplicate in another partition, after a request without a response,", () => {
  const causesOf = async (isRestarted: boolean, producerId: number) => {
    const script = new Script();
    script.send(["a"], { sequence: 0, producerId: 1, result: "no-response", isStored: true });
    const exit = { kind: "process-exit", process: "application", timeMs: script.wait(10) } as const;
    script.send(["a"], { sequence: 0, producerId, partition: 1, connection: "second" });
    const { findings } = await script.audit({ runEvents: isRestarted ? [exit] : [] });
    return findings.map(({ cause }) => cause);
  };

  test.each([
    ["is a retry if the same producer sent it", false, 1, "went to another partition"],
    ["is no retry if a restarted process sent it", true, 2, "The process ended"],
    ["is not blamed on the partition if the producer is new", false, 2, "another producer id"],
  ])("%s", async (_name, isRestarted, producerId, words) => {
    expect(await causesOf(isRestarted, producerId)).toEqual([expect.stringContaining(words)]);
  });
});
