import { describe, expect, test } from "vitest";
import type { Deliveries } from "../../../../../src/audit/checks/inputs/deliveries.ts";
import { Evidence } from "../../../../../src/audit/checks/evidence/evidence.ts";
import { doubtDeletedTopics } from "../../../../../src/audit/checks/brokers/deleted-topics.ts";
import type { FaultKind } from "../../../../../src/faults/model/faults.ts";
import { filterTopics } from "../../../../../src/timeline/topic-filter.ts";
import { Script, type SendOptions } from "../support/script.ts";

const record = (key: string | null, value: string | null) => ({
  key: key === null ? null : Buffer.from(key),
  value: value === null ? null : Buffer.from(value),
});
const FIRST = record("a", "1");
const SECOND = record("a", "2");
const TOMBSTONE = record("a", null);

type Steps = (script: Script) => void;

describe("a gap in a compacted log", () => {
  test.each<[string, Steps]>([
    ["no later record", () => {}],
    [
      "a later record only in another partition",
      (script) => script.send([SECOND], { partition: 1 }),
    ],
    [
      "a later record that was rejected",
      (script) => script.send([SECOND], { result: "NOT_ENOUGH_REPLICAS" }),
    ],
    [
      "later records that were aborted",
      (script) => {
        script.send([SECOND, TOMBSTONE], { isTransactional: true });
        script.endTransaction("aborted");
      },
    ],
    [
      "a tombstone that was rejected",
      (script) => script.send([TOMBSTONE], { result: "NOT_ENOUGH_REPLICAS" }),
    ],
    [
      "a tombstone that was aborted and removed",
      (script) => {
        script.send([TOMBSTONE], { isTransactional: true });
        script.endTransaction("aborted");
        script.compactAway(2);
      },
    ],
  ])("is a loss if the key has %s", async (_name, steps) => {
    const script = new Script({ isCompacted: true });
    script.send([FIRST], { acks: 1 });
    script.elect(2, { keep: 0 });
    script.send([record("b", "1"), record("b", "2")]);
    script.compactAway(0);
    steps(script);
    expect(await script.findings()).toEqual(["error lost orders-0 1 at 0"]);
    expect(JSON.stringify(await script.audit())).toContain("nor a later record with its key");
  });

  test.each(["holdfast", "kafka"] as const)(
    "is a loss if the later record is lost too, on %s",
    async (target) => {
      const script = Object.assign(new Script({ isCompacted: true }), { target });
      script.send([FIRST, SECOND], { acks: 1 });
      script.elect(2, { keep: 0 });
      for (const value of "123") script.send([record("b", value)]);
      script.compactAway(0, 1);
      expect(await script.findings()).toEqual(["error lost orders-0 2 at 0-1"]);
    },
  );

  test("is the loss of a tombstone if the key still has its value", async () => {
    const script = new Script({ isCompacted: true });
    script.send([FIRST, TOMBSTONE], { acks: 1 });
    script.elect(2, { keep: 1 });
    script.send([record("b", "1"), record("b", "2")]);
    script.compactAway(1);
    expect(await script.findings()).toEqual(["error lost orders-0 1 at 1"]);
  });

  const unanswered = { result: "no-response", isStored: true } as const;
  test.each<[string, Steps, number[]]>([
    ["a later record", (script) => script.send([SECOND]), [0]],
    ["a later record without a response", (script) => script.send([SECOND], unanswered), [0]],
    ["a write during the audit", (script) => script.send([SECOND], { result: "pending" }), [0]],
    ["a removed tombstone", (script) => script.send([SECOND, TOMBSTONE]), [0, 1, 2]],
    [
      "a removed tombstone without a response",
      (script) => script.send([TOMBSTONE], unanswered),
      [0, 1],
    ],
    [
      "a removed tombstone whose producer was replaced, perhaps after its commit",
      (script) => {
        script.send([TOMBSTONE], { isTransactional: true });
        script.endTransaction("committed");
        Object.assign(script.events.at(-1)!, { isAcknowledged: false });
        script.initTransactions();
      },
      [0, 1],
    ],
    ["a tombstone that was removed during the copy", (script) => script.send([TOMBSTONE]), [1]],
    ["the lack of a key", (script) => script.send([record(null, "1")]), [1]],
    ["a missing event", (script) => script.incomplete.push("The ledger is full."), [0]],
  ])("is explained by %s", async (_name, steps, removed) => {
    const script = new Script({ isCompacted: true });
    script.send([FIRST]);
    steps(script);
    script.send(["b"]);
    script.compactAway(...removed);
    expect(await script.findings()).toEqual([]);
  });
});

describe("offsets below the log start offset", () => {
  test.each<[string, Steps]>([
    ["retention", (script) => script.trim(3)],
    ["DeleteRecords", (script) => script.deleteRecords(3)],
  ])("are a doubt if they were acknowledged twice before %s", async (_name, remove) => {
    const script = new Script();
    script.send(["a", "b", "c"], { acks: 1 });
    script.elect(2, { keep: 1 });
    script.send(["d", "e", "f"]);
    remove(script);
    const { verdict, doubts } = await script.audit();
    expect([verdict, doubts[0]?.code]).toEqual(["inconclusive", "loss-removed"]);
    expect(doubts[0]?.reason).toContain("orders-0 acknowledged two writes at offset 1");
  });

  test("are no doubt after an idempotent retry, or if their records were deleted first", async () => {
    const script = new Script();
    script.send(["a"], { sequence: 0 });
    script.send(["a"], { sequence: 0, ackAt: 0 });
    script.deleteRecords(1);
    script.elect(2, { keep: 0, isUnclean: true });
    script.send(["b", "c"]);
    expect((await script.audit()).verdict).toBe("passed");
  });
});

describe.each(["NOT_ENOUGH_REPLICAS", "no-response"] as const)(
  "a write to a compacted log that ends with %s",
  (result) => {
    function findingsAfter(steps: Steps): Promise<string[]> {
      const script = new Script({ isCompacted: true });
      script.send([record("a", "0")]);
      script.send([FIRST], { result });
      steps(script);
      script.send(["other key"]);
      return script.findings();
    }

    test.each<[string, Steps, number]>([
      ["only an earlier record", () => {}, 1],
      [
        "a later record only in another partition",
        (script) => script.send([SECOND], { partition: 1 }),
        1,
      ],
      ["a later record that failed too", (script) => script.send([SECOND], { result }), 2],
      ["a tombstone that failed too", (script) => script.send([TOMBSTONE], { result }), 2],
      [
        "a later record that was aborted",
        (script) => {
          script.send([SECOND], { isTransactional: true });
          script.endTransaction("aborted");
        },
        1,
      ],
    ])("is abandoned if its key has %s", async (_name, steps, count) => {
      expect(await findingsAfter(steps)).toEqual([`warning abandoned orders-0 ${count}`]);
    });

    const unanswered = { result: "no-response", isStored: true } as const;
    test.each<[string, Steps]>([
      ["a later record", (script) => script.send([SECOND])],
      ["a later record without a response", (script) => script.send([SECOND], unanswered)],
      [
        "a removed tombstone without a response",
        (script) => {
          script.send([TOMBSTONE], unanswered);
          script.compactAway(0, 1);
        },
      ],
    ])("is not abandoned if its key has %s", async (_name, steps) => {
      expect(await findingsAfter(steps)).toEqual([]);
    });
  },
);

describe("a deleted topic", () => {
  /** Audits a topic that was deleted after the steps, and whose successor has a record. */
  async function auditAfter(steps: Steps, script = new Script()) {
    steps(script);
    script.wait(1_000);
    script.createTopic();
    script.send(["later"]);
    return script.audit({ allow: ["acks-below-all"] });
  }
  const writeThen =
    (kind: FaultKind, options: SendOptions = {}): Steps =>
    (script) => {
      script.send(["a"], options);
      script.fault(kind, [1]);
    };

  test.each<[string, Steps]>([
    ["a power loss", writeThen("power-off")],
    ["a kill", writeThen("kill")],
    ["an unclean election", writeThen("elect-unclean")],
    ["a leader's move under acks=1", writeThen("move-leader", { acks: 1 })],
    [
      "a write with acks=1 to an isolated leader",
      (script) => {
        script.fault("isolate", [1]);
        script.send(["a"], { acks: 1 });
      },
    ],
    [
      "a power loss, and DeleteRecords for only a part of its records",
      (script) => {
        script.send(["first"]);
        writeThen("power-off")(script);
        script.deleteRecords(1);
      },
    ],
  ])("is a doubt after %s", async (_name, steps) => {
    const { verdict, doubts } = await auditAfter(steps);
    expect([verdict, ...doubts.map(({ code }) => code)]).toEqual([
      "inconclusive",
      "deleted-after-fault",
    ]);
    expect(doubts[0]?.reason).toContain("Topic orders was deleted after a fault");
  });

  test.each<[string, Steps]>([
    ["no fault", (script) => script.send(["a"])],
    ["a fault that loses no record", writeThen("rebalance", { acks: 1 })],
    ["a leader's move under acks=all", writeThen("move-leader")],
    [
      "a power loss before its first write",
      (script) => {
        script.fault("power-off", [1, 2, 3]);
        script.wait(1_000);
        script.send(["a"]);
      },
    ],
    [
      "a power loss that only aborted records have met",
      (script) => {
        writeThen("power-off", { isTransactional: true })(script);
        script.endTransaction("aborted");
      },
    ],
    [
      "a power loss, and DeleteRecords for all its records",
      (script) => {
        writeThen("power-off")(script);
        script.deleteRecords(1);
      },
    ],
  ])("is no doubt after %s", async (_name, steps) => {
    expect(await auditAfter(steps)).toMatchObject({ verdict: "passed", doubts: [] });
  });

  test("is no doubt if the fault follows the deletion", async () => {
    const script = new Script();
    await auditAfter(() => script.send(["a"]), script);
    script.fault("power-off", [1, 2, 3]);
    expect((await script.audit()).verdict).toBe("passed");
  });

  test("is no doubt if the audit leaves it out", async () => {
    const script = new Script();
    await auditAfter(writeThen("power-off"), script);
    const evidence = new Evidence(filterTopics(script.source(), ["invoices"]));
    expect(doubtDeletedTopics(evidence)).toEqual([]);
  });

  test("is no doubt if a step has removed the feed's records with it", () => {
    const script = new Script();
    writeThen("power-off")(script);
    const removal = { kind: "inputs-removed", timeMs: script.wait(1_000) } as const;
    script.createTopic();
    const evidence = new Evidence({ ...script.source(), runEvents: () => [removal] });
    const doubtsWithFeed = (topic: string) =>
      doubtDeletedTopics(evidence, { deliveries: { source: { topic } as Deliveries["source"] } });
    expect(doubtsWithFeed("orders")).toEqual([]);
    expect(doubtsWithFeed("payments")).toHaveLength(1);
  });
});
