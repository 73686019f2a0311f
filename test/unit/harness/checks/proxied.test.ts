import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { FEED_CLIENT_ID } from "../../../../src/harness/timeline/run-events.ts";
import { auditCluster } from "../../../../src/harness/report/audit.ts";
import { hideForeignRecords } from "../../../../src/harness/checks/evidence/foreign-records.ts";
import { openTimeline } from "../../../../src/harness/timeline/saved.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { batchBaseOffset, batchRecordCount } from "../../../../src/protocol/records/batch.ts";
import { delivered } from "./support/delivered.ts";
import { Script } from "./support/script.ts";
import { eventsOfRun } from "./support/scripted-run.ts";
import { record } from "../timeline/support.ts";

const FED = { clientId: FEED_CLIENT_ID };
const FOREIGN = { isForeign: true };
const FOREIGN_TRANSACTION = { isForeign: true, isTransactional: true, producerId: 99 };
const STRICT = { guarantee: ["exactly-once", "ordered"], failOn: ["abandoned"] } as const;

function on(target: Script["target"], ...config: ConstructorParameters<typeof Script>): Script {
  return Object.assign(new Script(...config), { target });
}

/** A shared topic with three records from before the run. */
function staging(): Script {
  const script = on("external");
  script.send(["old-1", "old-2", "old-3"], FOREIGN);
  script.runStartOffset = 3;
  return script;
}

/** Makes every sample late, and hides unclean elections. */
function sampleLate(script: Script, lagMs: number): void {
  script.sample = ({ partitionStates }) => ({
    partitionStates: partitionStates.map((state) => ({
      ...state,
      timeMs: state.timeMs + lagMs,
      isUnclean: false,
    })),
  });
}

describe("a sampled history", () => {
  test("explains the loss of an unreplicated tail, although the new leader is seen late", async () => {
    const script = on("kafka");
    script.send(["a"], { acks: 1 });
    script.send(["b", "c"], { acks: 1 });
    script.fault("kill", [1]);
    script.elect(2, { keep: 1 });
    script.sample = ({ partitionStates }) => ({
      partitionStates: partitionStates.map((state) => ({
        ...state,
        timeMs: state.timeMs + state.leaderEpoch * 20_000,
      })),
    });
    const { findings, target } = await script.audit();
    expect(target.kind).toBe("kafka");
    expect(findings).toMatchObject([{ kind: "lost", count: 2, fault: { kind: "kill" } }]);
    expect(findings[0]?.cause).toContain("node 2 was seen as the leader");
    expect(findings[0]?.fix.text).toContain("acks=all");
    expect(findings[0]?.trace.steps.at(-1)?.text).toMatch(/^The proxy learned that node 2/);
  });

  test("says that the cause of a loss under acks=all is not known, and does not blame Holdfast", async () => {
    const script = on("external");
    script.send(["a"]);
    script.elect(2, { keep: 0, isUnclean: true });
    sampleLate(script, 0);
    const { findings } = await script.audit();
    expect(findings).toMatchObject([{ kind: "lost", fault: null }]);
    expect(findings[0]?.cause).toMatch(/^The cause is not known/);
    expect(JSON.stringify(findings)).not.toContain("Holdfast");
  });

  test("does not take an idempotent retry to a new leader for a loss", async () => {
    const script = on("kafka");
    script.send(["a"], { sequence: 0, result: "no-response", isStored: true });
    script.elect(2);
    script.send(["a"], { sequence: 0, ackAt: 0 });
    sampleLate(script, 5000);
    expect(await script.audit(STRICT)).toMatchObject({ verdict: "passed", findings: [] });
  });

  test.each([
    { leader: null, expected: [] },
    { leader: 2, expected: ["error lost orders-0 1 at 0"] },
  ])(
    "compares the acknowledging node with the epoch's leader $leader",
    async ({ leader, expected }) => {
      const script = on("kafka");
      script.send(["a"]);
      script.sample = ({ partitionStates }) => ({
        partitionStates: partitionStates.map((state) => ({ ...state, leader })),
      });
      expect(await script.findings()).toEqual(expected);
    },
  );

  test("finds a skipped record although the first sample is later than the commit", async () => {
    const script = on("kafka");
    script.send(["a"]);
    script.send(["b"]);
    script.join();
    script.fetch(0, 0);
    script.commit(2);
    sampleLate(script, 5000);
    expect(await script.findings()).toEqual(["error skipped orders-0 1 at 1"]);
  });

  test("does not take a late first sample for a partition that was added", async () => {
    const script = on("kafka");
    script.send(["a"]);
    script.join();
    script.lookUpLatest();
    script.commit(1);
    sampleLate(script, 5000);
    expect(await script.findings()).toEqual(["warning skipped orders-0 1 at 0"]);
  });

  test.each([
    ["compaction has removed it", (script: Script) => script.compactAway(1), []],
    ["it is lost", (script: Script) => script.elect(2, { keep: 1 }), ["lost"]],
  ])("judges an absent record without the topic's configs, if %s", async (_, remove, kinds) => {
    const script = on("external", { isCompacted: true, minInsyncReplicas: 1 });
    script.send(["a"]);
    script.send(["b"], { acks: 1 });
    remove(script);
    script.send(["c"]);
    script.sample = ({ topics }) => ({
      topics: topics.map((topic) => ({ ...topic, configs: [] })),
    });
    const { findings, warnings } = await script.audit();
    expect(findings.map(({ kind }) => kind)).toEqual(kinds);
    expect(warnings.map(({ code }) => code)).toEqual([
      ...(kinds.length === 0 ? ["records-removed"] : []),
      "configs-unreadable",
      "acks-below-all",
      "no-idempotence",
    ]);
  });
});

describe("requests without a response", () => {
  test.each([
    { target: "kafka", isStored: true, expected: [] },
    { target: "external", isStored: true, expected: [] },
    { target: "external", isStored: false, expected: ["error lost orders-0 1"] },
  ] as const)(
    "looks for an acks=0 batch without an offset in the log ($target, stored: $isStored)",
    async ({ target, isStored, expected }) => {
      const script = on(target);
      script.send(["a"], { acks: 0, result: "no-response", isStored });
      expect(await script.findings()).toEqual(expected);
    },
  );

  test("counts an unanswered commit only once the coordinator has returned its offset", async () => {
    const script = staging();
    script.send(["a"], FED);
    script.send(["b"], FED);
    script.join();
    script.fetch(3, 3);
    script.commit(5, { isAcknowledged: false });
    expect(await script.findings()).toEqual([]);
    script.fetchCommitted(5);
    expect(await script.findings()).toEqual(["error skipped orders-0 1 at 4"]);
  });
});

describe("other clients' records", () => {
  test.each([
    { isStored: false, expected: [] },
    { isStored: true, expected: ["error duplicated orders-0 1 at 26"] },
  ])(
    "are no copies of a retried record (first attempt stored: $isStored)",
    async ({ isStored, expected }) => {
      const script = staging();
      script.sendUnique(20);
      script.send(["a"], { result: "no-response", isStored });
      script.send(["a"], FOREIGN);
      script.send(["a"], { ...FOREIGN, sequence: 0, producerId: 99 });
      script.send(["a"], { connection: "second" });
      expect(await script.findings(STRICT)).toEqual(expected);
    },
  );

  test("do not hide a loss, even with equal content at the same offset", async () => {
    const script = staging();
    script.send(["a"], { acks: 1 });
    script.elect(2, { keep: 3 });
    script.send(["a"], FOREIGN);
    script.sample = () => ({ partitionStates: [] });
    expect(await script.findings()).toEqual(["error lost orders-0 1 at 3"]);
  });

  test("and old records do not hide an abandoned write", async () => {
    const script = staging();
    script.trim(2);
    script.send(["a"], { result: "REQUEST_TIMED_OUT" });
    script.send(["a"], FOREIGN);
    script.send(["b"]);
    expect(await script.findings()).toEqual(["warning abandoned orders-0 1"]);
  });

  test.each([
    { last: 5, expected: [] },
    { last: 3, expected: ["error skipped orders-0 1 at 5"] },
  ])("are not skipped (fetched up to $last)", async ({ last, expected }) => {
    const script = staging();
    script.send(["a"], FED);
    script.send(["x"], FOREIGN);
    script.send(["b"], FED);
    script.send(["y"], FOREIGN);
    script.join();
    script.fetch(1, last);
    script.commit(7);
    expect(await script.findings()).toEqual(expected);
    expect((await script.audit()).totals.stored).toBe(0);
  });

  test.each([
    { options: FOREIGN_TRANSACTION, expected: [] },
    { options: { isTransactional: true }, expected: ["error aborted-read orders-0 1 at 4"] },
  ])("are no aborted read (foreign: $options.isForeign)", async ({ options, expected }) => {
    const script = staging();
    script.send(["a"]);
    script.send(["x"], options);
    script.endTransaction("aborted");
    script.fetch(3, 4, { isReadCommitted: false });
    expect(await script.findings(STRICT)).toEqual(expected);
  });

  test.each([
    { options: FOREIGN, expected: [] },
    { options: FED, expected: ["error read-then-lost orders-0 1 at 4"] },
  ])("are not read and then lost (foreign: $options.isForeign)", async ({ options, expected }) => {
    const script = staging();
    script.send(["a"]);
    script.send(["x"], options);
    script.fetch(3, 4);
    script.elect(2, { keep: 4 });
    expect(await script.findings()).toEqual(expected);
  });

  test("give no pass if the application has read nothing else", async () => {
    const script = staging();
    script.join();
    script.fetch(0, 0);
    script.commit(3);
    const { verdict, findings, doubts } = await script.audit();
    expect({ verdict, findings }).toEqual({ verdict: "inconclusive", findings: [] });
    expect(doubts[0]?.remedy).toContain("--feed");
  });

  test("are not in the saved evidence, which gives the same report", async () => {
    const script = staging();
    script.send(["own"], { acks: 0 });
    script.send(["secret"], FOREIGN);
    script.send(["gone"], { acks: 1 });
    script.elect(2, { keep: 5 });
    const copied = script.source();
    const records = [{ key: null, value: Buffer.from("secret") }];
    const finalLogs = copied.finalLogs.map((log) => ({
      ...log,
      // Without compression, the content would be visible in a file.
      batches: () =>
        Array.from(log.batches(), (each) =>
          batchBaseOffset(each.batch) === 4 && batchRecordCount(each.batch) === 1
            ? {
                ...each,
                batch: buildBatch({ records, baseOffset: 4, leaderEpoch: 0, timestampMs: 0 }),
              }
            : each,
        ),
    }));
    const source = await hideForeignRecords({ ...copied, finalLogs });
    const { directory, end } = record(source);
    expect(end()).toBeNull();
    const saved = readdirSync(directory)
      .map((name) => readFileSync(join(directory, name), "latin1"))
      .join();
    expect(saved).toContain("value of own");
    expect(saved).not.toContain("secret");
    const report = await auditCluster(openTimeline(directory).source);
    expect(report).toEqual(await auditCluster(source));
    expect(report).toMatchObject({
      target: { kind: "external" },
      findings: [{ kind: "lost", count: 1 }],
    });
  });
});

describe("other members of the group", () => {
  /** The feed has written three ids at offsets 3 to 5, and the application has committed the first. */
  function consuming(): Script {
    const script = staging();
    for (const id of ["101", "102", "103"]) script.send([id], FED);
    script.join();
    script.fetch(3, 3);
    script.commit(4);
    return script;
  }

  function arrived(indexes: number[], { isStalled = false, offsets = [] as number[] } = {}) {
    return delivered(indexes, {
      input: { ids: ["101", "102", "103"] },
      sink: offsets.length === 0 ? {} : { topic: "orders", offsets },
      runEvents: eventsOfRun({ isStalled }),
    });
  }

  test.each([
    { isForeign: true, expected: [] },
    { isForeign: false, expected: ["error skipped orders-0 1 at 4"] },
  ])(
    "move the group without a skip (foreign commit: $isForeign)",
    async ({ isForeign, expected }) => {
      const script = consuming();
      if (!isForeign) script.commit(5);
      script.join({ generationId: 3 });
      script.fetchCommitted(5);
      script.fetch(5, 5);
      script.commit(6);
      expect(await script.findings()).toEqual(expected);
      expect((await script.audit(arrived([0, 2]))).verdict).toBe(
        isForeign ? "inconclusive" : "failed",
      );
      if (isForeign) expect((await script.audit(arrived([0, 1, 2]))).verdict).toBe("passed");
    },
  );

  test.each([
    { partitions: [1], verdict: "inconclusive" },
    { partitions: [], verdict: "inconclusive" },
    { partitions: [0, 1], verdict: "failed" },
  ])(
    "cause no stall (the application has partitions $partitions)",
    async ({ partitions, verdict }) => {
      const script = consuming();
      script.join({ generationId: 2, partitions });
      const report = await script.audit(arrived([0], { isStalled: true }));
      expect(report).toMatchObject({ verdict, totals: { accepted: 3, arrived: 1 } });
      if (verdict === "inconclusive") expect(report.doubts[0]?.reason).toContain('group "billing"');
    },
  );

  test.each([
    { options: FOREIGN_TRANSACTION, verdict: "inconclusive" },
    { options: FOREIGN, verdict: "failed" },
  ])("and their open transactions make no id missing ($verdict)", async ({ options, verdict }) => {
    const script = staging();
    script.send(["101"], FED);
    script.send(["x"], options);
    script.send(["102", "103"], FED);
    script.wait(1_000_000);
    expect((await script.audit(arrived([0]))).verdict).toBe(verdict);
  });

  test.each([
    { options: FOREIGN, expected: [] },
    { options: {}, expected: ["error duplicated orders-0 1 at 5"] },
  ])(
    "write no duplicate to a sink (foreign: $options.isForeign)",
    async ({ options, expected }) => {
      const script = staging();
      script.send(["101"]);
      script.send(["102"], options);
      script.send(["102", "103"]);
      const run = arrived([0, 1, 1, 2], { offsets: [3, 4, 5, 6] });
      expect(await script.findings({ ...STRICT, ...run })).toEqual(expected);
    },
  );

  test.each([
    { options: FOREIGN, verdict: "inconclusive" },
    { options: {}, verdict: "passed" },
  ])(
    "cannot deliver an id in place of the application ($verdict)",
    async ({ options, verdict }) => {
      const script = staging();
      script.send(["101"]);
      script.send(["102"], options);
      script.send(["103"]);
      const report = await script.audit(arrived([0, 1, 2], { offsets: [3, 4, 5] }));
      expect(report).toMatchObject({ verdict, findings: [] });
    },
  );
});
