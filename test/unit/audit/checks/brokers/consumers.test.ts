import { describe, expect, test } from "vitest";
import { LogIndexes } from "../../../../../src/audit/checks/evidence/log-index.ts";
import type { FaultKind } from "../../../../../src/faults/model/faults.ts";
import { auditCluster } from "../../../../../src/audit/report/audit.ts";
import { Script } from "../support/script.ts";

/** Returns a script with ten records, whose keys are their offsets, and a member of "billing". */
function withTenRecords(config = {}): Script {
  const script = new Script(config);
  script.send(Array.from({ length: 10 }, (_, offset) => `${offset}`));
  script.join();
  return script;
}

function lastFetchOf({ events }: Script) {
  return events.findLast((event) => event.kind === "fetch")!.partitions[0]!;
}

describe("skipped", () => {
  test("warns of a new group that starts at the end of the log", async () => {
    const script = withTenRecords();
    script.lookUpLatest();
    script.send(["late"]);
    script.fetch(10, 10);
    script.commit(11);
    expect((await script.audit()).findings).toMatchObject([
      {
        severity: "warning",
        message: 'Group "billing" committed past 10 records of orders-0 that it never fetched.',
        group: "billing",
        clientId: "reader",
        sampleKeys: ["0", "1", "2", "3", "4"],
        fault: null,
        fix: { configs: [{ name: "auto.offset.reset", value: "earliest" }] },
      },
    ]);
  });

  test("fails a seek after the first commit, although another client read the records", async () => {
    const script = withTenRecords();
    script.fetch(0, 2);
    script.commit(3);
    script.fetch(7, 9);
    script.commit(10);
    script.fetch(0, 9, { clientId: "verifier" });
    expect(await script.findings()).toEqual(["error skipped orders-0 4 at 3-6"]);
  });

  test.for([
    ["accepts a fetch from the middle of a batch that was partial", true, []],
    [
      "fails a fetch from the middle of any other batch",
      undefined,
      ["error skipped orders-0 4 at 3-6"],
    ],
  ] as const)("%s", async ([, hasPartialBatch, findings]) => {
    const script = withTenRecords();
    script.fetch(0, 2);
    script.fetch(7, 7);
    const [before, after] = script.events.flatMap((event) =>
      event.kind === "fetch" ? event.partitions : [],
    );
    Object.assign(before!, { hasPartialBatch });
    Object.assign(after!.batches[0]!, { baseOffset: 3, lastOffset: 9, recordCount: 7 });
    script.commit(10);
    expect(await script.findings()).toEqual(findings);
  });

  const SKIPPED = ["error skipped orders-0 4 at 3-6"];
  const JAVA = { softwareName: "apache-kafka-java", apiVersion: 3 };
  const KAFKA_GO = { softwareName: "", apiVersion: 0 };

  test.for([
    ["fails the Java client", [JAVA], SKIPPED],
    ["fails kafkajs", [{ softwareName: "", apiVersion: 2 }], SKIPPED],
    ["fails an unknown library with a name", [{ softwareName: "other", apiVersion: 3 }], SKIPPED],
    ["accepts kafka-go", [KAFKA_GO], []],
    ["accepts a client id that kafka-go shares", [KAFKA_GO, JAVA], []],
  ] as const)("%s if it continues inside a partial batch", async ([, clients, findings]) => {
    const script = withTenRecords();
    for (const { softwareName, apiVersion } of clients)
      script.connect("reader", softwareName, apiVersion);
    script.fetch(0, 2);
    Object.assign(lastFetchOf(script), { hasPartialBatch: true });
    script.fetch(7, 7);
    Object.assign(lastFetchOf(script).batches[0]!, {
      baseOffset: 3,
      lastOffset: 9,
      recordCount: 7,
    });
    script.commit(10);
    expect(await script.findings()).toEqual(findings);
  });

  // A documented limit: kafka-go may have consumed these records, but a client that discards the batch has skipped them.
  test("fails a commit inside a partial batch until the rest of that batch is fetched", async () => {
    const script = withTenRecords();
    script.fetch(0, 2);
    Object.assign(lastFetchOf(script), { hasPartialBatch: true });
    script.commit(7);
    expect(await script.findings()).toEqual(["error skipped orders-0 4 at 3-6"]);

    script.fetch(7, 7);
    Object.assign(lastFetchOf(script).batches[0]!, {
      baseOffset: 3,
      lastOffset: 9,
      recordCount: 7,
    });
    expect(await script.findings()).toEqual([]);
  });

  test("reports the new records at offsets that the group had read before a truncation", async () => {
    const script = withTenRecords({ isUncleanElectionEnabled: true });
    script.fetch(0, 9);
    script.commit(5);
    script.fault("kill", [1]);
    script.elect(2, { keep: 8, isUnclean: true });
    script.sendUnique(3);
    script.fetch(10, 10);
    script.commit(11);
    const { findings } = await script.audit();
    expect(findings.map(({ kind }) => kind)).toEqual(["lost", "read-then-lost", "skipped"]);
    for (const finding of findings) {
      expect(finding).toMatchObject({
        offsets: [{ first: 8, last: 9 }],
        fault: { kind: "kill" },
        fix: { configs: [{ name: "unclean.leader.election.enable" }] },
      });
    }
    expect(findings[1]!.sampleKeys).toEqual(["8", "9"]);
  });

  test("reports a skip although the last commit follows a marker at the offset of a truncated record", async () => {
    const script = withTenRecords({ isUncleanElectionEnabled: true });
    script.fetch(0, 2);
    script.commit(3);
    script.sendUnique(3);
    script.fetch(10, 12);
    script.commit(13);
    script.elect(2, { keep: 10, isUnclean: true });
    script.sendUnique(1, { isTransactional: true });
    script.endTransaction("committed");
    script.fetch(10, 11);
    script.commit(12);
    expect(await script.findings()).toContain("error skipped orders-0 7 at 3-9");
  });

  test("reports a skip as an error although the group has fetched only a marker before it", async () => {
    const script = new Script();
    script.sendUnique(2, { isTransactional: true });
    script.endTransaction("committed");
    script.deleteRecords(2);
    script.trim(2);
    script.join();
    script.sendUnique(6);
    script.fetch(2, 2);
    script.fetch(7, 8);
    script.commit(9);
    expect(await script.findings()).toEqual(["error skipped orders-0 4 at 3-6"]);
  });

  test("does not take a consumer without membership for an admin if it has fetched only a marker", async () => {
    const script = new Script();
    script.sendUnique(2, { isTransactional: true });
    script.endTransaction("aborted");
    script.sendUnique(4);
    script.fetch(2, 2);
    script.commit(7, { memberId: "" });
    expect(await script.findings()).toEqual(["error skipped orders-0 4 at 3-6"]);
  });

  test.each([
    ["record", 0],
    ["marker", 1],
  ])(
    "reports a skip by a non-member that has fetched only a truncated %s",
    async (_name, offset) => {
      const script = new Script({ isUncleanElectionEnabled: true });
      script.sendUnique(1, { isTransactional: true });
      script.endTransaction("aborted");
      script.fetch(offset, offset);
      script.elect(2, { keep: 0, isUnclean: true });
      script.sendUnique(4);
      script.commit(4, { memberId: "" });
      expect(await script.findings()).toEqual(["warning skipped orders-0 4 at 0-3"]);
    },
  );

  test("blames a truncation if a skipped record has taken the offset of a truncated marker", async () => {
    const script = new Script({ isUncleanElectionEnabled: true });
    script.join();
    script.sendUnique(10, { isTransactional: true });
    script.endTransaction("committed");
    script.fetch(0, 10);
    script.elect(2, { keep: 10, isUnclean: true });
    script.sendUnique(3);
    script.fetch(11, 12);
    script.commit(13);
    const { findings } = await script.audit();
    expect(findings.filter(({ kind }) => kind === "skipped")).toMatchObject([
      { offsets: [{ first: 10, last: 10 }], causeCode: "offsets-reused" },
    ]);
  });

  test.for([
    ["never", "offsets-reused", /unclean\.leader\.election\.enable=false/],
    ["before the truncation", "offsets-reused", /unclean\.leader\.election\.enable=false/],
    ["after the truncation", "reset-to-end", /auto\.offset\.reset=earliest/],
  ] as const)("a skip of reused offsets, with a lookup of the end %s, is %s", async (row) => {
    const [when, causeCode, words] = row;
    const script = withTenRecords({ isUncleanElectionEnabled: true });
    script.fetch(0, 9);
    script.commit(10);
    if (when === "before the truncation") {
      script.lookUpLatest();
      script.fetch(9, 9);
    }
    script.fault("kill", [1]);
    script.elect(2, { keep: 0, isUnclean: true });
    const end = when === "after the truncation" ? 5 : 10;
    script.sendUnique(end);
    if (when === "after the truncation") script.lookUpLatest();
    script.sendUnique(6);
    script.fetch(end, end + 5);
    script.commit(end + 6);
    const skipped = (await script.audit()).findings.filter(({ kind }) => kind === "skipped");
    expect(skipped).toMatchObject([{ count: end, causeCode, fault: { kind: "kill" } }]);
    expect(skipped[0]!.fix.text).toMatch(words);
  });

  test("ignores a commit that follows a truncated marker", async () => {
    const script = withTenRecords({ isUncleanElectionEnabled: true });
    script.sendUnique(2, { isTransactional: true });
    script.endTransaction("committed");
    script.fetch(0, 12);
    script.elect(2, { keep: 10, isUnclean: true });
    script.sendUnique(5);
    script.commit(13);
    const { findings } = await script.audit();
    expect(findings.map(({ kind }) => kind)).toEqual(["lost", "read-then-lost"]);
  });

  test("blames a reset to the end although a marker is the first thing written after it", async () => {
    const script = withTenRecords();
    script.fetch(0, 2);
    script.commit(3);
    script.sendUnique(1, { isTransactional: true });
    script.lookUpLatest();
    script.endTransaction("committed");
    script.sendUnique(1);
    script.fetch(11, 12);
    script.commit(13);
    expect((await script.audit()).findings).toMatchObject([
      { offsets: [{ first: 3, last: 10 }], causeCode: "reset-to-end" },
    ]);
  });

  test("does not blame a truncation if only a marker has taken the offset of a truncated record", async () => {
    const script = withTenRecords({ isUncleanElectionEnabled: true });
    script.fetch(0, 2);
    script.commit(3);
    script.sendUnique(1, { isTransactional: true });
    script.sendUnique(1);
    script.fetch(11, 11);
    script.elect(2, { keep: 11, isUnclean: true });
    script.endTransaction("committed");
    script.sendUnique(1);
    script.fetch(11, 12);
    script.commit(13);
    const { findings } = await script.audit();
    expect(findings.filter(({ kind }) => kind === "skipped")).toMatchObject([
      { offsets: [{ first: 3, last: 10 }], causeCode: "sought-past" },
    ]);
  });

  test.each<[string, (script: Script) => void]>([
    ["a commit that failed", (script) => script.commit(10, { isAcknowledged: false })],
    [
      "an offset reset by an admin client",
      (script) => script.commit(10, { clientId: "admin", memberId: "" }),
    ],
    [
      "a commit in an aborted transaction",
      (script) => {
        script.commit(10, { isTransactional: true });
        script.endTransaction("aborted");
      },
    ],
    [
      "a commit that the group took back",
      (script) => [10, 3].forEach((offset) => script.commit(offset)),
    ],
    [
      "records that another member fetched",
      (script) => {
        script.join({ clientId: "second" });
        script.fetch(3, 9, { clientId: "second" });
        script.commit(10);
      },
    ],
    [
      "records that retention or compaction removed",
      (script) => {
        script.trim(8);
        script.send(["8", "9"].map((key) => ({ key: Buffer.from(key), value: null })));
        script.compactAway(8, 9);
        script.commit(10);
      },
    ],
    [
      "aborted records and markers",
      (script) => {
        script.fetch(3, 9);
        script.send(["a"], { isTransactional: true });
        script.endTransaction("aborted");
        script.commit(12);
      },
    ],
    [
      "a fetch that may be missing from the ledger",
      (script) => {
        script.commit(10);
        script.incomplete.push("Cut short.");
      },
    ],
  ])("does not report %s", async (_name, goOn) => {
    const script = withTenRecords({ isCompacted: true });
    script.fetch(0, 2);
    script.commit(3);
    goOn(script);
    expect(await script.findings()).toEqual([]);
  });

  test("reports a commit in a committed transaction", async () => {
    const script = withTenRecords();
    script.fetch(0, 2);
    script.commit(3);
    script.commit(10, { isTransactional: true, clientId: "app" });
    script.endTransaction("committed");
    expect(await script.findings()).toEqual(["error skipped orders-0 7 at 3-9"]);
  });

  test("credits any client's fetches to a group without members", async () => {
    const script = new Script();
    script.sendUnique(10);
    script.fetch(0, 0, { clientId: "driver" });
    script.fetch(1, 9, { clientId: "worker" });
    script.commit(10, { clientId: "driver", memberId: "" });
    expect(await script.findings()).toEqual([]);
  });
});

describe("a commit that may have been lost", () => {
  const SKIPPED = ["error skipped orders-0 4 at 3-6"];

  function withSkipped(flushMessages: number | null): Script {
    const script = withTenRecords();
    script.offsetsConfig = { flushMessages };
    script.fetch(0, 2);
    script.commit(3);
    script.fetch(7, 9);
    script.commit(10);
    return script;
  }

  test.each<[string, number | null, (script: Script) => void]>([
    ["a power loss without fsync", null, (script) => script.fault("power-off", [1, 2, 3])],
    ["the loss of all disks", 1, (script) => script.fault("wipe-disk", [1, 2, 3])],
    [
      "an unclean election",
      1,
      (script) => {
        script.changeOffsetsPartition({ isr: [1] });
        script.changeOffsetsPartition({ leader: 2, leaderEpoch: 1, isr: [2], isUnclean: true });
      },
    ],
    [
      "a power loss of the only in-sync replica",
      null,
      (script) => {
        script.changeOffsetsPartition({ isr: [1] });
        script.fault("power-off", [1]);
      },
    ],
  ])("proves nothing after %s, until it is repeated", async (_name, flushMessages, breakIt) => {
    const script = withSkipped(flushMessages);
    breakIt(script);
    const { findings, warnings } = await script.audit();
    expect(findings).toEqual([]);
    expect(warnings.map(({ code }) => code)).toContain("commit-maybe-lost");
    script.wait(1000);
    script.commit(10);
    expect(await script.findings()).toEqual(SKIPPED);
  });

  test.each<[string, number | null, FaultKind, number[]]>([
    ["a power loss with fsync", 1, "power-off", [1, 2, 3]],
    ["a power loss of two of three replicas", null, "power-off", [1, 2]],
    ["a kill of all nodes", null, "kill", [1, 2, 3]],
  ])("still counts after %s", async (_name, flushMessages, kind, nodeIds) => {
    const script = withSkipped(flushMessages);
    script.fault(kind, nodeIds);
    expect(await script.findings()).toEqual(SKIPPED);
  });

  test.each([
    ["still counts after the last leader is elected uncleanly with its data", "power-off", SKIPPED],
    ["proves nothing after the last leader is elected uncleanly without its data", "wipe-disk", []],
  ] as const)("%s", async (_name, kind, expected) => {
    const script = withSkipped(1);
    script.fault(kind, [1]);
    script.changeOffsetsPartition({ leader: null, leaderEpoch: 1, isr: [] });
    script.changeOffsetsPartition({ leader: 1, leaderEpoch: 2, isr: [1], isUnclean: true });
    expect(await script.findings()).toEqual(expected);
  });
});

describe("a commit for records that were then lost", () => {
  /** The group has fetched ten records and committed eight. A power loss then destroys them all. */
  function withReusedOffsets(newRecordCount: number): Script {
    const script = withTenRecords({ flushMessages: null });
    script.fetch(0, 9);
    script.commit(8);
    script.fault("power-off", [1, 2, 3]);
    script.elect(2, { keep: 0 });
    script.sendUnique(newRecordCount);
    return script;
  }

  const LOSSES = ["error lost orders-0 10 at 0-9", "error read-then-lost orders-0 10 at 0-9"];

  test.each([5, 12])("does not skip %i new records at their offsets", async (count) => {
    expect(await withReusedOffsets(count).findings()).toEqual(LOSSES);
  });

  test("does not skip them if it is sent after the loss", async () => {
    const script = withReusedOffsets(12);
    script.commit(10);
    expect(await script.findings()).toEqual(LOSSES);
  });

  test("does not hide that the group then jumped to the end of the log", async () => {
    const script = withReusedOffsets(5);
    script.lookUpLatest();
    script.commit(5);
    expect(await script.findings()).toEqual([...LOSSES, "warning skipped orders-0 5 at 0-4"]);
  });
});

describe("aborted-read", () => {
  test.each([
    [false, ["warning aborted-read orders-0 2 at 2-3"]],
    [true, []],
  ])("with read_committed=%s reports %j", async (isReadCommitted, expected) => {
    const script = new Script();
    script.send(["a"], { isTransactional: true });
    script.endTransaction("committed");
    script.send(["b", "c"], { isTransactional: true });
    script.endTransaction("aborted");
    script.fetch(0, 4, { isReadCommitted });
    expect(await script.findings()).toEqual(expected);
    expect((await script.audit({ guarantee: ["exactly-once"] })).ok).toBe(isReadCommitted);
  });
});

describe("hanging-transaction", () => {
  test("is reported once the coordinator has had time to abort it", async () => {
    const script = new Script();
    script.initTransactions(10_000);
    script.send(["a"], { isTransactional: true });
    script.endTransaction("committed");
    script.wait(60_000);
    script.send(["b", "c"], { isTransactional: true });
    script.wait(20_000);
    expect(await script.findings()).toEqual([]);
    script.fault("power-off", [1, 2, 3]);
    script.wait(10_000);
    expect(await script.findings()).toEqual([]);
    script.wait(10_000);
    expect((await script.audit()).findings).toMatchObject([
      {
        kind: "hanging-transaction",
        offsets: [{ first: 2, last: 3 }],
        fault: { kind: "power-off" },
      },
    ]);
  });
});

test("records that are skipped in an added partition are blamed on that, and not on a rebalance", async () => {
  const script = new Script();
  script.join({ partitions: [1] });
  script.fault("add-partitions");
  const addedMs = script.wait(1);
  script.fault("rebalance");
  script.send(["a"]);
  script.join({ partitions: [0, 1] });
  script.lookUpLatest();
  script.commit(1);
  const source = script.source();
  const partitionStates = source.partitionStates.map((state) =>
    state.partition === 0 ? { ...state, timeMs: addedMs } : state,
  );
  const { findings } = await auditCluster({ ...source, partitionStates });
  expect(findings).toMatchObject([{ severity: "error", fault: { kind: "add-partitions" } }]);
  expect(findings[0]?.cause).toContain("Partition orders-0 was added");
});

test("compaction leaves an offset gap, but retention does not", () => {
  const script = withTenRecords({ isCompacted: true });
  script.compactAway(6);
  script.trim(4);
  const log = new LogIndexes(script.source()).all[0]!;
  expect([4, 5, 6, 7, 8].filter((offset) => log.hasGapBefore(offset))).toEqual([7]);
});
