import { describe, expect, test } from "vitest";
import { Script } from "../support/script.ts";

const NO_FSYNC = { flushMessages: null };

/** Returns the fault, cause and config changes of the only `lost` finding. */
async function diagnosis(script: Script) {
  const lost = (await script.audit()).findings.filter(({ kind }) => kind === "lost");
  expect(lost).toHaveLength(1);
  const { fault, cause, fix } = lost[0]!;
  return {
    fault: fault?.description,
    cause,
    fix: fix.configs.map(({ name, value }) => `${name}=${value}`),
  };
}

describe("lost", () => {
  test("reports an unreplicated tail with its offsets, keys, fault, cause and fix", async () => {
    const script = new Script();
    script.send(["a", "b"], { acks: 1 });
    script.send(["c", "d"], { acks: 1 });
    script.send(["e"], { acks: 1 });
    script.fault("pause", [3]);
    script.fault("kill", [1]);
    script.elect(2, { keep: 2 });
    script.send(["f"], { acks: 1 });
    const report = await script.audit();
    expect(report.ok).toBe(false);
    expect(report.findings).toMatchObject([
      {
        kind: "lost",
        severity: "error",
        message: "3 acknowledged records are missing from orders-0.",
        count: 3,
        offsets: [{ first: 2, last: 4 }],
        clientId: "app",
        sampleKeys: ["c", "d", "e"],
        fault: { kind: "kill", nodeIds: [1] },
        cause:
          "With acks=1 the leader does not wait for its followers. Node 1 acknowledged these " +
          "records, but node 2 became the leader before it had replicated them.",
        fix: { configs: [{ scope: "producer", name: "acks", value: "all" }] },
      },
    ]);
  });

  test("gives each fault a finding of its own", async () => {
    const script = new Script();
    for (const leader of [1, 2]) {
      script.send([`kept-${leader}`], { acks: 1 });
      script.send([`lost-${leader}`], { acks: 1 });
      script.fault("kill", [leader]);
      script.elect(leader + 1, { keep: leader });
    }
    const { findings } = await script.audit();
    expect(findings.map(({ fault, sampleKeys }) => [fault?.description, sampleKeys])).toEqual([
      ["kill 1", ["lost-1"]],
      ["kill 2", ["lost-2"]],
    ]);
  });

  test("attributes each record to its own power loss if several destroy the same offsets", async () => {
    const script = new Script(NO_FSYNC);
    const lossesMs = [["a", "b", "c"], ["d"], ["e", "f"]].map((keys) => {
      for (const key of keys) script.send([key]);
      script.fault("power-off", [1, 2, 3]);
      const lossMs = script.nowMs;
      script.wait(1000);
      script.elect(1, { keep: 0 });
      return lossMs;
    });
    const { findings } = await script.audit();
    expect(findings).toMatchObject([
      { count: 3, offsets: [{ first: 0, last: 2 }], fault: { startMs: lossesMs[0] } },
      { count: 1, offsets: [{ first: 0, last: 0 }], fault: { startMs: lossesMs[1] } },
      { count: 2, offsets: [{ first: 0, last: 1 }], fault: { startMs: lossesMs[2] } },
    ]);
  });

  test("blames the first of two power losses if nothing was written between them", async () => {
    const script = new Script(NO_FSYNC);
    script.send(["a"]);
    script.fault("power-off", [1, 2, 3]);
    script.wait(1000);
    script.elect(1, { keep: 0 });
    script.fault("power-off", [3, 2, 1]);
    script.elect(1);
    expect((await diagnosis(script)).fault).toBe("power-off 1,2,3");
  });

  test("blames a crash for its unreplicated tail if a power loss then takes the rest", async () => {
    const script = new Script(NO_FSYNC);
    for (const key of ["a", "b", "c"]) script.send([key], { acks: 1 });
    script.fault("kill", [1]);
    script.elect(2, { keep: 1 });
    script.send(["d"], { acks: 1 });
    script.fault("power-off", [1, 2, 3]);
    script.elect(2, { keep: 0 });
    const { findings } = await script.audit();
    expect(findings.map(({ fault, sampleKeys }) => [fault?.kind, sampleKeys])).toEqual([
      ["power-off", ["a", "d"]],
      ["kill", ["b", "c"]],
    ]);
  });

  test("does not take the acknowledgement of an idempotent retry for a truncation", async () => {
    const script = new Script(NO_FSYNC);
    script.send(["a"], { sequence: 0, result: "no-response", isStored: true });
    script.send(["b"], { acks: 1, clientId: "other" });
    script.fetch(0, 1);
    script.fault("kill", [1]);
    script.elect(2);
    script.send(["a"], { sequence: 0, ackAt: 0 });
    script.fault("power-off", [1, 2, 3]);
    script.elect(2, { keep: 0 });
    const { findings } = await script.audit();
    expect(findings.map(({ fault }) => fault?.kind)).toEqual(Array(3).fill("power-off"));
  });

  test.each([
    [NO_FSYNC, "Without flush.messages"],
    [{ flushMessages: null, flushMs: 1000 }, "within about 1000 ms"],
    [{ flushMessages: 100 }, "up to 99 acknowledged records"],
  ])("blames a power loss of all replicas on the flush policy %j", async (config, policy) => {
    const script = new Script(config);
    script.send(["a"]);
    script.fault("kill", [1]);
    script.elect(2);
    script.fault("power-off", [1, 2, 3]);
    script.elect(3, { keep: 0 });
    const { fault, cause, fix } = await diagnosis(script);
    expect([fault, fix]).toEqual(["power-off 1,2,3", ["flush.messages=1"]]);
    expect(cause).toContain(policy);
  });

  test("does not blame a power loss that came after the offset was written again", async () => {
    const script = new Script(NO_FSYNC);
    script.send(["a"], { acks: 1 });
    script.fault("kill", [1]);
    script.elect(2, { keep: 0 });
    script.send(["b"], { acks: 1 });
    script.fault("power-off", [1, 2, 3]);
    expect(await diagnosis(script)).toMatchObject({ fault: "kill 1", fix: ["acks=all"] });
  });

  test("blames min.insync.replicas=1 when the only in-sync replica loses power", async () => {
    const script = new Script({ minInsyncReplicas: 1, ...NO_FSYNC });
    script.shrinkIsr([1]);
    script.send(["a"]);
    script.fault("power-off", [1]);
    script.elect(1, { keep: 0 });
    const { cause, fix } = await diagnosis(script);
    expect(cause).toContain("only in-sync replica, and min.insync.replicas=1");
    expect(fix).toEqual(["min.insync.replicas=2"]);
  });

  test("blames the replication factor when the only disk is lost", async () => {
    const script = new Script({ minInsyncReplicas: 1 }, [1]);
    script.send(["a"]);
    script.fault("wipe-disk", [1]);
    script.elect(1, { keep: 0 });
    const { findings } = await script.audit();
    expect(findings[0]!.cause).toContain("only replica");
    expect(findings[0]!.fix.text).toMatch(/min.insync.replicas=2.* replication factor of 3/);
  });

  test("blames an unclean election", async () => {
    const script = new Script({ isUncleanElectionEnabled: true, minInsyncReplicas: 1 });
    script.fault("isolate", [2]);
    script.shrinkIsr([1]);
    script.send(["a"]);
    script.fault("kill", [1]);
    script.elect(2, { keep: 0, isUnclean: true });
    expect(await diagnosis(script)).toMatchObject({
      fault: "kill 1",
      fix: ["unclean.leader.election.enable=false", "min.insync.replicas=2"],
    });
  });

  test.each([
    ["durable", "leader lease"],
    ["kafka", "until it reconnects"],
  ] as const)("blames a deposed leader in the %s profile", async (profile, limit) => {
    const script = new Script();
    script.profile = profile;
    script.fault("isolate", [1], { durationMs: 5000 });
    script.elect(2);
    script.send(["a"], { acks: 1, nodeId: 1, ackAt: 0 });
    script.send(["b"], { acks: 1 });
    const { fault, cause, fix } = await diagnosis(script);
    expect([fault, fix]).toEqual(["isolate 1", ["acks=all"]]);
    expect(cause).toContain("had been replaced as the leader by node 2");
    expect(cause).toContain(limit);
  });

  test("does not blame the configuration for a loss that it should have prevented", async () => {
    const script = new Script();
    script.send(["a"]);
    script.fault("power-off", [1, 2, 3]);
    script.elect(2, { keep: 0 });
    const { cause, fix } = await diagnosis(script);
    expect(cause).toContain("no combination");
    expect(fix).toEqual([]);
  });

  test("reports a record that was acknowledged as the duplicate of another", async () => {
    const script = new Script();
    script.fault("drop-response", [], { id: 4 });
    script.send(["a"], { sequence: 0, result: "no-response", isStored: true, faultId: 4 });
    script.send(["b"], { sequence: 0, ackAt: 0 });
    const { fault, cause } = await diagnosis(script);
    expect(fault).toBe("drop-response");
    expect(cause).toContain("sequence numbers of an earlier batch");
  });

  test.each([
    ["kafkajs", "Wait for each send"],
    ["kgo", "Upgrade"],
  ])("advises %s, which has reused a sequence number: %s", async (clientId, advice) => {
    const script = new Script();
    script.send(["a"], { clientId, sequence: 0, result: "no-response", isStored: true });
    script.send(["b"], { clientId, sequence: 0, ackAt: 0 });
    const { findings } = await script.audit();
    expect(findings.find(({ kind }) => kind === "lost")?.fix.text).toContain(advice);
  });

  test("reports records that a broker received under acks=0 and did not store", async () => {
    const script = new Script();
    script.send(["a", "b"], { acks: 0, result: "no-response" });
    script.send(["c"], { acks: 0, result: "no-response", isStored: true });
    script.send(["d"], { acks: 0 });
    expect(await script.findings()).toEqual(["error lost orders-0 2"]);
  });

  test("reports a record whose offset an equal record has taken", async () => {
    const script = new Script();
    for (let count = 0; count < 50; count += 1) script.send(["same"], { acks: 1 });
    script.fault("kill", [1]);
    script.elect(2, { keep: 48 });
    script.send(["same", "same", "same"], { acks: 1 });
    expect(await script.findings()).toEqual(["error lost orders-0 2 at 48-49"]);
  });

  test("reports the records of a committed transaction that are gone or aborted", async () => {
    const script = new Script(NO_FSYNC);
    script.send(["a"], { isTransactional: true });
    script.endTransaction("committed", "aborted");
    script.send(["b"], { isTransactional: true });
    script.endTransaction("committed");
    script.fault("power-off", [1, 2, 3]);
    script.elect(2, { keep: 2 });
    const { findings } = await script.audit();
    expect(findings.map(({ sampleKeys, cause }) => [sampleKeys, cause.slice(0, 15)])).toEqual([
      [["a"], "The coordinator"],
      [["b"], "All in-sync rep"],
    ]);
  });

  test("reports a loss in a compacted topic where the log shows it", async () => {
    const script = new Script({ isCompacted: true });
    script.send(["a", "b", "c"], { acks: 1 });
    script.elect(2, { keep: 1 });
    script.send([{ key: Buffer.from("a"), value: Buffer.from("new") }], { acks: 1 });
    script.compactAway(0);
    expect(await script.findings()).toEqual(["error lost orders-0 2 at 1-2"]);
  });

  test.each<[string, (script: Script) => void]>([
    ["retention", (script) => script.trim(2)],
    ["topic re-creation", (script) => script.createTopic()],
    [
      "DeleteRecords, even if the log start offset moves back",
      (script) => {
        script.deleteRecords(2);
        script.elect(2, { keep: 0, isUnclean: true });
      },
    ],
  ])("does not report the records removed by %s", async (_name, remove) => {
    const script = new Script();
    script.send(["a", "b"]);
    script.fetch(0, 1);
    remove(script);
    script.send(["c"]);
    expect(await script.findings()).toEqual([]);
  });

  test("does not report the records of an aborted or unfinished transaction", async () => {
    const script = new Script();
    script.send(["a"], { isTransactional: true });
    script.endTransaction("aborted");
    script.send(["b"], { isTransactional: true });
    script.initTransactions();
    script.endTransaction("committed", "aborted");
    script.send(["c"], { isTransactional: true });
    script.fetch(0, 4);
    script.elect(2, { keep: 3 });
    expect(await script.findings()).toEqual([]);
  });

  test("does not report a lost retry if the log has the copy of an earlier attempt", async () => {
    const script = new Script();
    script.send(["a"], { acks: 1, result: "no-response", isStored: true });
    script.send(["a"], { acks: 1, connection: "second" });
    script.elect(2, { keep: 1 });
    expect(await script.findings()).toEqual([]);
  });

  /** A power loss destroys the acknowledged record "a", which the application then writes again. */
  function writeAgain(uniqueCount: number, between: (script: Script) => void) {
    const script = new Script({ minInsyncReplicas: 1, ...NO_FSYNC });
    script.sendUnique(uniqueCount, { partition: 1 });
    script.shrinkIsr([1]);
    script.send(["a"]);
    script.fault("power-off", [1]);
    script.elect(1, { keep: 0 });
    between(script);
    script.send(["other", "a"], { connection: "second" });
    return script.findings();
  }

  test.for([
    [1, 0],
    [30, 0],
    [30, 600_000],
  ] as const)(
    "reports a record that a replay has written again, after %i unique records and %i ms",
    async ([uniqueCount, delayMs]) => {
      const findings = await writeAgain(uniqueCount, (script) => {
        script.wait(delayMs);
        script.fault("application-crash");
      });
      expect(findings).toEqual(["error lost orders-0 1 at 0"]);
    },
  );

  test("does not report a record that was written again after its response may have been lost", async () => {
    expect(await writeAgain(30, (script) => script.wait(100))).toEqual([]);
  });

  test("does not report an acknowledgement that the producer ignored", async () => {
    const script = new Script();
    script.send(["a"], { acks: 1, failedSibling: "b" });
    script.elect(2, { keep: 0 });
    script.send(["b", "a"], { acks: 1 });
    expect(await script.findings()).toEqual([]);
  });

  test("does not report a request that a paused leader acknowledged after its retry", async () => {
    const script = new Script();
    script.sendUnique(30, { acks: 1 });
    script.fault("pause", [1], { durationMs: 5000 });
    script.elect(2);
    script.send(["other", "a"], { acks: 1 });
    script.wait(5000);
    script.send(["a"], { acks: 1, nodeId: 1, ackAt: 30 });
    expect(await script.findings()).toEqual([]);
  });
});
