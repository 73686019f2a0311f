import { beforeEach, describe, expect, test } from "vitest";
import type { Operation } from "../../../../src/lab/checker/operation.ts";
import { ERROR_TYPES, MAX_SHOWN, describeCase } from "../../../../src/lab/checker/report.ts";
import type { Case, ErrorType } from "../../../../src/lab/checker/report.ts";
import { HistoryBuilder, polls, sends } from "./support/history-builder.ts";

let history = new HistoryBuilder();
beforeEach(() => {
  history = new HistoryBuilder();
});

/** Asserts that the history has exactly one anomaly, of the given type, and returns it. */
function expectOnly(type: ErrorType, options: Parameters<HistoryBuilder["check"]>[0] = {}): Case {
  const { cases } = history.check(options);
  expect([...cases.keys()]).toEqual([type]);
  expect(cases.get(type)).toHaveLength(1);
  return cases.get(type)![0]!;
}

/** Asserts that the history is not empty and has no anomalies. */
function expectClean(options: Parameters<HistoryBuilder["check"]>[0] = {}): void {
  expect(history.operations.length).toBeGreaterThan(0);
  expect(history.types(options)).toEqual([]);
  expect(history.check(options).isValid).toBe(true);
}

function expectCase(
  found: Case,
  fields: object,
  operations: readonly Operation[],
  isTolerated = false,
) {
  expect(found).toMatchObject({ ...fields, isTolerated });
  expect(found.operations).toHaveLength(operations.length);
  for (const [index, operation] of operations.entries()) {
    expect(found.operations[index]).toBe(operation);
  }
}

describe("inconsistent-offsets", () => {
  test("two polls disagree about an offset", () => {
    history.send("p", sends("k", "a@0"));
    history.send("q", sends("k", "b"), { outcome: "info" });
    const one = history.poll("c", polls("k", "a@0"));
    const two = history.poll("d", polls("k", "b@0"));
    const fields = { key: "k", offset: 0, values: ["a", "b"] };
    expectCase(expectOnly("inconsistent-offsets"), fields, [one, two]);
    expect(history.check().isValid).toBe(false);
  });

  test("an ack and a poll disagree about an offset", () => {
    const ack = history.send("p", sends("k", "a@0 b@1"));
    const read = history.poll("c", polls("k", "b@0 a@1"));
    const cases = history.check().cases.get("inconsistent-offsets")!;
    expect(cases.map((each) => "values" in each && each.values)).toEqual([
      ["b", "a"],
      ["a", "b"],
    ]);
    expectCase(cases[0]!, { offset: 0 }, [read, ack]);
  });

  test("many values at an offset are one case of bounded size", () => {
    for (let index = 0; index < 20; index += 1) history.send("p", sends("k", `v${index}@0`));
    const cases = history.check().cases.get("inconsistent-offsets")!;
    expect(cases).toHaveLength(1);
    expect(cases[0]!.operations).toHaveLength(MAX_SHOWN);
  });

  test("is not: the same offset of two keys", () => {
    history.send("p", [...sends("k", "a@0"), ...sends("l", "b@0")]);
    history.poll("c", [...polls("k", "a@0"), ...polls("l", "b@0")]);
    expectClean();
  });

  test("is not: what an unknown send said, and nobody saw", () => {
    history.send("p", sends("k", "a@0"), { outcome: "info" });
    history.send("q", sends("k", "b@0"));
    history.poll("c", polls("k", "b@0"));
    expectClean();
  });

  test("is not: what an unknown send said, of which another copy was seen", () => {
    history.send("p", sends("k", "a@1"), { outcome: "info", idempotent: false });
    history.send("q", sends("k", "b@1"));
    history.poll("c", polls("k", "a@0 b@1"));
    expectClean();
  });

  test("is not: where an aborted transaction had its records", () => {
    history.txn("p", sends("k", "a@0"), { outcome: "fail" });
    history.send("q", sends("k", "b@0"));
    history.poll("c", polls("k", "b@0"));
    expectClean();
  });
});

describe("duplicate", () => {
  test("one value at two offsets", () => {
    history.send("p", sends("k", "a@0"));
    const read = history.poll("c", polls("k", "a@0 a@1"));
    expectCase(expectOnly("duplicate"), { key: "k", value: "a", offsets: [0, 1] }, [read]);
  });

  test("one that the ack names elsewhere than the poll", () => {
    const ack = history.send("p", sends("k", "a@0"), { outcome: "info" });
    const read = history.poll("c", polls("k", "a@2"));
    expectCase(expectOnly("duplicate"), { offsets: [2, 0] }, [read, ack]);
  });

  test("many are one case of bounded size, and each is found once", () => {
    history.send("p", sends("k", "a"));
    const everywhere = Array.from({ length: 20 }, (_, offset) => `a@${offset}`).join(" ");
    history.poll("c", polls("k", everywhere));
    history.poll("d", polls("k", everywhere));
    expect(expectOnly("duplicate")).toHaveProperty("offsets.length", MAX_SHOWN);
  });

  test("is tolerated where the producer is not idempotent", () => {
    history.send("p", sends("k", "a@0"), { idempotent: false });
    history.poll("c", polls("k", "a@0 a@1"));
    expect(history.types()).toEqual(["(duplicate)"]);
    expect(history.check().isValid).toBe(true);
  });

  test("is not: an unknown send that an idempotent producer repeats, and that is there once", () => {
    history.send("p", sends("k", "a"), { outcome: "info" });
    history.send("p", sends("k", "b@1"));
    history.send("p", sends("k", "a@0"));
    history.poll("c", polls("k", "a@0 b@1"));
    expectClean();
  });

  test("is not: one value in two keys", () => {
    history.send("p", [...sends("k", "a@0"), ...sends("l", "a@7")]);
    history.poll("c", [...polls("k", "a@0"), ...polls("l", "a@7")]);
    expectClean();
  });
});

describe("lost-write and unseen", () => {
  test("an acked record that readers have passed", () => {
    const lost = history.send("p", sends("k", "a@0"));
    history.send("p", sends("k", "b@1"));
    const read = history.poll("c", polls("k", "b@1"));
    const { cases } = history.check();
    expect([...cases.keys()]).toEqual(["lost-write", "unseen"]);
    expectCase(cases.get("lost-write")![0]!, { key: "k", value: "a", offsets: [0] }, [lost, read]);
    expectCase(cases.get("unseen")![0]!, { key: "k", value: "a" }, [lost]);
  });

  test("an unknown transaction of which another write was seen", () => {
    const half = history.txn("p", [...sends("k", "a@0"), ...sends("l", "b@0")], {
      outcome: "info",
    });
    history.send("q", sends("k", "c@1"));
    const read = history.poll("c", [...polls("k", "c@1"), ...polls("l", "b@0")]);
    expectCase(expectOnly("lost-write"), { key: "k", value: "a" }, [half, read]);
  });

  test("an acked record at an offset that shows another", () => {
    history.send("p", sends("k", "a@0"));
    history.send("q", sends("k", "b"), { outcome: "info" });
    history.poll("c", polls("k", "b@0"));
    expect(history.types()).toEqual(["inconsistent-offsets", "lost-write", "unseen"]);
  });

  test("an acked record after all that was read is unseen, and not yet lost", () => {
    history.send("p", sends("k", "a@0"));
    const late = history.send("p", sends("k", "b@1"));
    history.poll("c", polls("k", "a@0"));
    expectCase(expectOnly("unseen"), { key: "k", value: "b", offsets: [1] }, [late]);
  });

  test("one whose offset nobody was told is unseen", () => {
    const silent = history.send("p", sends("k", "a"));
    history.send("p", sends("k", "b@1"));
    history.poll("c", polls("k", "b@1"));
    expectCase(expectOnly("unseen"), { value: "a", offsets: [] }, [silent]);
  });

  test("is not: a record that a later poll covers, of whatever outcome", () => {
    history.send("p", sends("k", "a@0 b@1 c@2"));
    history.poll("c", polls("k", "c@2"));
    history.poll("d", polls("k", "a@0 b@1"), { outcome: "info" });
    expectClean();
  });

  test("is not: an unknown send that nobody saw, before one that was seen", () => {
    history.send("p", sends("k", "a@0"), { outcome: "info" });
    history.send("q", sends("k", "b@1"));
    history.poll("c", polls("k", "b@1"));
    expectClean();
  });

  test("is not: the rest of an unknown send of which a record was seen, outside a transaction", () => {
    history.send("p", [...sends("k", "a@0"), ...sends("l", "b@0")], { outcome: "info" });
    history.send("q", sends("k", "c@1"));
    history.poll("c", [...polls("k", "c@1"), ...polls("l", "b@0")]);
    expectClean();
  });

  test("is not: the rest of an unknown transaction whose seen value may be another's", () => {
    history.txn("p", [...sends("k", "a@0"), ...sends("l", "b@0")], { outcome: "info" });
    history.send("p", sends("l", "b@0"), { outcome: "info" });
    history.send("q", sends("k", "c@1"));
    history.poll("c", [...polls("k", "c@1"), ...polls("l", "b@0")]);
    expectClean();
  });

  test("is not: the rest of an open transaction that was read uncommitted", () => {
    history.txn("p", [...sends("k", "a@0"), ...sends("l", "b@0")], { outcome: "info" });
    history.send("q", sends("k", "c@1"));
    history.poll("c", [...polls("k", "c@1"), ...polls("l", "b@0")], {
      isolation: "read_uncommitted",
    });
    expectClean();
  });

  test("is not: what retention has deleted", () => {
    history.send("p", sends("k", "a@0 b@1 c@2"));
    history.send("p", sends("k", "z"));
    history.poll("c", polls("k", "c@2"));
    expectClean({ keys: new Map([["k", { logStartOffset: 2 }]]) });
    expect(history.types({ keys: new Map([["k", { logStartOffset: 1 }]]) })).toContain(
      "lost-write",
    );
  });

  test("is not: what compaction may have removed", () => {
    const keyed = (value: string, offset: number, recordKey: string) =>
      sends("k", `${value}@${offset}`).map((send) => ({ ...send, recordKey }));
    const all = [...keyed("a", 0, "x"), ...keyed("b", 1, "y"), ...keyed("c", 2, "x")];
    history.send("p", all, { startedMs: 0 });
    // The poll may end before the send that it observes is acknowledged.
    history.poll("c", polls("k", "b@1 c@2"), { startedMs: 1, endedMs: 2 });
    expectClean({ keys: new Map([["k", { isCompacted: true }]]) });
    expect(history.types()).toEqual(["lost-write", "unseen"]);
  });

  test("compaction does not excuse a key's last record, nor one that an aborted one follows", () => {
    const keyed = (text: string) => sends("k", text).map((send) => ({ ...send, recordKey: "x" }));
    const lost = history.send("p", keyed("a@0"));
    history.txn("q", keyed("b@1"), { outcome: "fail" });
    history.send("p", sends("k", "c@2"));
    history.poll("c", polls("k", "c@2"));
    const { cases } = history.check({ keys: new Map([["k", { isCompacted: true }]]) });
    expectCase(cases.get("lost-write")![0]!, { value: "a" }, [lost, history.operations[3]!]);
  });

  test("over time, what is unseen goes to zero", () => {
    history.send("p", sends("k", "a@0 b@1"));
    history.poll("c", polls("k", "a@0"));
    history.send("p", sends("k", "c"), { outcome: "info" });
    history.poll("c", polls("k", "b@1"));
    history.crash("c");
    const { unseenOverTime } = history.check();
    expect(unseenOverTime.map(({ value }) => value)).toEqual([2, 1, 1, 0]);
    expect(unseenOverTime.map(({ atMs }) => atMs)).toEqual([15, 25, 35, 45]);
  });

  test("a poll that is over before the ack leaves nothing unseen", () => {
    history.send("p", sends("k", "a@0"), { startedMs: 1, endedMs: 50 });
    history.poll("c", polls("k", "a@0"), { startedMs: 2, endedMs: 3 });
    expectClean();
    expect(history.check().unseenOverTime.map(({ value }) => value)).toEqual([0, 0]);
  });

  test("is tolerated where a run may lose", () => {
    history.send("p", sends("k", "a@0 b@1"));
    history.poll("c", polls("k", "b@1"));
    const report = history.check({ alsoTolerated: ["lost-write", "unseen"] });
    expect(report.isValid).toBe(true);
    expect([...report.cases.keys()]).toEqual(["lost-write", "unseen"]);
  });
});

describe("C21 and G1a", () => {
  test("a record that nobody sent to this key", () => {
    history.send("p", sends("k", "a@0"));
    const read = history.poll("c", [...polls("k", "a@0"), ...polls("l", "a@0")]);
    expectCase(expectOnly("C21"), { key: "l", value: "a", offsets: [0] }, [read]);
  });

  test("a record of an aborted transaction, polled", () => {
    const aborted = history.txn("p", sends("k", "a@0"), { outcome: "fail" });
    const read = history.poll("c", polls("k", "a@0"));
    expectCase(expectOnly("G1a"), { key: "k", value: "a" }, [aborted, read]);
  });

  test("a refused send, polled, even by a transaction that itself came to nothing", () => {
    const rejected = history.send("p", sends("k", "a"), { outcome: "fail" });
    const read = history.txn("c", polls("k", "a@0"), { outcome: "fail" });
    expectCase(expectOnly("G1a"), { value: "a" }, [rejected, read]);
  });

  test("read_uncommitted may see what is aborted, and not what was refused", () => {
    const isolation = "read_uncommitted";
    const aborted = history.txn("p", sends("k", "a"), { outcome: "fail" });
    const read = history.poll("c", polls("k", "a@0"), { isolation });
    expectCase(expectOnly("G1a"), { value: "a" }, [aborted, read], true);
    history.send("p", sends("l", "b"), { outcome: "fail" });
    history.poll("c", polls("l", "b@0"), { isolation });
    expect(history.types()).toEqual(["G1a"]);
    const committed = history.poll("d", polls("k", "a@0"));
    const cases = history.check().cases.get("G1a")!;
    expectCase(cases[0]!, { value: "a" }, [aborted, committed]);
  });

  test("who is not shown an aborted record that another was shown, jumps over nothing", () => {
    history.txn("p", sends("k", "b"), { outcome: "fail" });
    history.send("q", sends("k", "a@0 c@2"));
    history.poll("c", polls("k", "a@0 b@1 c@2"));
    history.poll("d", polls("k", "a@0 c@2"));
    expect(history.types()).toEqual(["G1a"]);
  });

  test("is not: a refused send that succeeds when it is repeated", () => {
    history.send("p", sends("k", "a"), { outcome: "fail" });
    history.send("p", sends("k", "a@0"));
    history.poll("c", polls("k", "a@0"));
    expectClean();
  });

  test("is not: an unknown transaction, seen", () => {
    history.txn("p", sends("k", "a@0"), { outcome: "info" });
    history.poll("c", polls("k", "a@0"));
    expectClean();
  });
});

describe("precommitted-read", () => {
  test("a transaction that polls what it has sent", () => {
    const early = history.txn("p", [...sends("k", "a@0"), ...polls("k", "a@0")]);
    expectCase(expectOnly("precommitted-read"), { key: "k", value: "a" }, [early]);
  });

  test("is tolerated under read_uncommitted", () => {
    history.txn("p", [...sends("k", "a@0"), ...polls("k", "a@0")], {
      isolation: "read_uncommitted",
    });
    expect(history.types()).toEqual(["(precommitted-read)"]);
  });

  test("is not: its process polls it in the next transaction", () => {
    history.txn("p", [...sends("k", "a@0"), ...polls("k", "")]);
    history.txn("p", [...sends("k", "b@2"), ...polls("k", "a@0")]);
    history.poll("p", polls("k", "b@2"));
    expectClean();
  });
});

describe("poll order", () => {
  beforeEach(() => {
    history.send("p", sends("k", "a@0 b@1 c@2 d@3"));
    history.poll("all", polls("k", "a@0 b@1 c@2 d@3"));
  });

  test("int-poll-skip: one operation jumps over records", () => {
    const read = history.txn("c", [...polls("k", "a@0"), ...polls("k", "d@3")]);
    const fields = { key: "k", from: 0, to: 3, skipped: ["b", "c"] };
    expectCase(expectOnly("int-poll-skip"), fields, [read]);
  });

  test("poll-skip: two operations jump over a record", () => {
    const one = history.poll("c", polls("k", "a@0"));
    const two = history.poll("c", polls("k", "c@2 d@3"));
    expectCase(expectOnly("poll-skip"), { key: "k", from: 0, to: 2, skipped: ["b"] }, [one, two]);
  });

  test("int-nonmonotonic-poll: one operation goes back, or repeats", () => {
    const back = history.poll("c", polls("k", "b@1 a@0"));
    expectCase(expectOnly("int-nonmonotonic-poll"), { from: 1, to: 0, skipped: [] }, [back]);
    history.poll("d", polls("k", "b@1 b@1"));
    expect(history.check().cases.get("int-nonmonotonic-poll")).toHaveLength(2);
  });

  test("nonmonotonic-poll: the next operation goes back, or repeats", () => {
    const one = history.poll("c", polls("k", "a@0 b@1"));
    const two = history.poll("c", polls("k", "b@1 c@2"));
    expectCase(expectOnly("nonmonotonic-poll"), { from: 1, to: 1, skipped: [] }, [one, two]);
  });

  test("with a subscription both are tolerated between operations, never inside", () => {
    history.subscribe("c", ["k"]);
    history.poll("c", polls("k", "a@0"));
    history.poll("c", polls("k", "c@2"));
    history.poll("c", polls("k", "b@1 d@3"));
    expect(history.types()).toEqual(["int-poll-skip", "(poll-skip)", "(nonmonotonic-poll)"]);
  });

  test("where rebalances are logged, a subscription excuses nothing else", () => {
    history.subscribe("c", ["k"]);
    history.poll("c", polls("k", "a@0"));
    history.poll("c", polls("k", "c@2"));
    expect(history.types({ rebalancesAreLogged: true })).toEqual(["poll-skip"]);
  });

  test("an assignment ends what a subscription excuses", () => {
    history.subscribe("c", ["k"]);
    history.assign("c", ["k"]);
    history.poll("c", polls("k", "a@0"));
    history.poll("c", polls("k", "c@2"));
    expect(history.types()).toEqual(["poll-skip"]);
  });

  test("a key that stays assigned goes on; one whose new assignment failed too", () => {
    history.poll("c", polls("k", "a@0"));
    history.assign("c", ["k", "l"]);
    history.assign("c", ["l"], { outcome: "fail" });
    history.poll("c", polls("k", "c@2"));
    expect(history.types()).toEqual(["poll-skip"]);
  });

  test("after a transaction that failed, neither place is that before the last", () => {
    history.poll("c", polls("k", "a@0"));
    history.txn("c", polls("k", "b@1"), { outcome: "fail" });
    const one = history.operations.at(-2)!;
    const two = history.poll("c", polls("k", "d@3"));
    expectCase(expectOnly("poll-skip"), { from: 0, to: 3, skipped: ["b", "c"] }, [one, two]);
  });

  test("is not: gaps of control records and aborted transactions", () => {
    history.txn("p", sends("k", "x@4 y@5"), { outcome: "fail" });
    history.txn("q", sends("k", "z@6"), { outcome: "info" });
    history.send("p", sends("k", "e@9"));
    history.poll("c", polls("k", "d@3 e@9"));
    history.poll("c", polls("k", ""));
    expectClean();
  });

  test("is not: what only readers of uncommitted data see", () => {
    history.txn("p", sends("k", "x"), { outcome: "fail" });
    history.txn("p", sends("k", "y"), { outcome: "info" });
    history.send("p", sends("k", "e@9"));
    history.poll("u", polls("k", "d@3 x@4 y@5 e@9"), { isolation: "read_uncommitted" });
    history.poll("c", polls("k", "d@3 e@9"));
    expect(history.types()).toEqual(["(G1a)"]);
  });

  test("an unknown send that others saw may not be jumped over, by whom ever it was seen", () => {
    history.send("p", sends("k", "x"), { outcome: "info" });
    history.poll("u", polls("k", "x@4"), { isolation: "read_uncommitted" });
    history.send("p", sends("k", "e@5"));
    history.poll("c", polls("k", "d@3 e@5"));
    expect(history.types()).toEqual(["int-poll-skip"]);
  });

  test("is not: records that compaction or retention may have removed", () => {
    history.poll("c", polls("k", "a@0 d@3"));
    expectClean({ keys: new Map([["k", { logStartOffset: 3 }]]) });
    expect(history.types({ keys: new Map([["k", { logStartOffset: 2 }]]) })).not.toEqual([]);
  });

  test("is not: a jump across a rebalance, inside an operation or between two", () => {
    history.subscribe("c", ["k"]);
    history.poll("c", polls("k", "a@0"));
    history.poll("c", polls("k", "c@2 a@0"), { rebalancedKeys: ["k"] });
    history.poll("c", polls("k", "b@1"));
    history.poll("c", [], { rebalancedKeys: ["k"] });
    history.poll("c", polls("k", "d@3"));
    expectClean({ rebalancesAreLogged: true });
  });

  test("is not: a consumer that goes back after a restart, a seek or another assignment", () => {
    history.poll("c", polls("k", "a@0 b@1 c@2"));
    history.crash("c");
    history.poll("c", polls("k", "b@1"));
    history.assign("c", ["k"], { seeks: true });
    history.poll("c", polls("k", "a@0 b@1"));
    history.assign("c", ["l"]);
    history.assign("c", ["k"]);
    history.poll("c", polls("k", "d@3"));
    history.assign("c", ["k"], { outcome: "info" });
    history.poll("c", polls("k", "a@0"));
    expectClean();
  });

  test("is not: a failed transaction after which the client goes back, or goes on", () => {
    for (const [client, next] of [
      ["goes on", "c@2"],
      ["goes back", "b@1"],
    ] as const) {
      history.poll(client, polls("k", "a@0"));
      history.txn(client, polls("k", "b@1"), { outcome: "fail" });
      history.poll(client, polls("k", next));
    }
    history.txn("begins with it", polls("k", "a@0"), { outcome: "info" });
    history.poll("begins with it", polls("k", "a@0"));
    expectClean();
  });
});

describe("send order", () => {
  test("int-nonmonotonic-send: one operation's sends change places", () => {
    const sent = history.txn("p", sends("k", "a@1 b@0"));
    history.poll("c", polls("k", "b@0 a@1"));
    expectCase(expectOnly("int-nonmonotonic-send"), { key: "k", from: 1, to: 0 }, [sent]);
  });

  test("nonmonotonic-send: two operations of a process change places", () => {
    const one = history.send("p", sends("k", "a"), { outcome: "info", endedMs: 500 });
    const two = history.send("p", sends("k", "b@3"));
    history.poll("c", polls("k", "b@3 a@4"));
    expectCase(expectOnly("nonmonotonic-send"), { key: "k", from: 4, to: 3 }, [one, two]);
  });

  test("are tolerated where the producer is not idempotent", () => {
    history.send("p", sends("k", "a@1 b@0"), { idempotent: false });
    history.send("p", sends("l", "c"), { idempotent: false, outcome: "info" });
    history.send("p", sends("l", "d@0"));
    history.poll("c", [...polls("k", "b@0 a@1"), ...polls("l", "d@0 c@1")]);
    expect(history.types()).toEqual(["(int-nonmonotonic-send)", "(nonmonotonic-send)"]);
  });

  test("int-send-skip: another's record is between two of a transaction, and may be", () => {
    const sent = history.txn("p", sends("k", "a@0 c@2"), { startedMs: 1, endedMs: 99 });
    history.send("q", sends("k", "b@1"));
    history.poll("c", polls("k", "a@0 b@1 c@2"), { startedMs: 100, endedMs: 101 });
    const { cases } = history.check();
    expectCase(cases.get("int-send-skip")![0]!, { from: 0, to: 2, skipped: ["b"] }, [sent], true);
    // The other send is after one write of the transaction and before the next: a write cycle,
    // which is also tolerated.
    expect(history.types()).toEqual(["(int-send-skip)", "(G0)"]);
  });

  test("is not: a transaction's own record between two of it, whose place is not certain", () => {
    history.txn("p", sends("k", "a@0 b@1 c@2"));
    history.poll("c", polls("k", "a@0 b@1 c@2 b@5"));
    expect(history.types()).toEqual(["duplicate"]);
  });

  test("is not: sends in flight together, which are acked in another order", () => {
    history.send("p", sends("k", "a@0"), { startedMs: 1, endedMs: 9 });
    history.send("p", sends("k", "b@1"), { startedMs: 2, endedMs: 5 });
    history.poll("c", polls("k", "a@0 b@1"));
    expectClean();
  });

  test("is not: the last send of a client that crashed, behind what the next one sends", () => {
    history.send("p", sends("k", "a"), { outcome: "info" });
    history.crash("p");
    history.send("p", sends("k", "b@0"));
    history.poll("c", polls("k", "b@0 a@1"));
    expectClean();
  });

  test("is not: a gap of control records, or the order of two keys", () => {
    history.txn("p", [...sends("k", "a@5"), ...sends("l", "b@0"), ...sends("k", "c@8")]);
    history.poll("c", [...polls("k", "a@5 c@8"), ...polls("l", "b@0")]);
    expectClean();
  });
});

describe("the report", () => {
  test("does not depend on the order in which processes are listed", () => {
    history.send("p", sends("k", "a@0"));
    history.send("q", sends("k", "b@1"));
    history.poll("c", polls("k", "b@1"));
    const types = history.types();
    history.operations.reverse();
    expect(history.types()).toEqual(types);
  });

  test("says each case in a line", () => {
    history.send("p", sends("k", "a@0 b@1 c@2"));
    history.send("q", sends("k", "x@2"));
    history.txn("r", [...sends("l", "y@0"), ...polls("m", "z@0")]);
    history.txn("s", [...sends("m", "z@0"), ...polls("l", "y@0")]);
    history.poll("c", polls("k", "a@0 c@2"));
    const { cases } = history.check({ alsoTolerated: ["unseen"] });
    const lines = [...cases.values()].flat().map(describeCase);
    expect(lines).toContain(
      "inconsistent-offsets: k@2 is c and x; c poll ok 50..55, q send ok 20..25",
    );
    expect(lines).toContain("lost-write: k@1 b; p send ok 10..15, c poll ok 50..55");
    expect(lines).toContain("unseen (tolerated): k@1 b; p send ok 10..15");
    expect(lines).toContain("int-poll-skip: k from 0 to 2 [b]; c poll ok 50..55");
    expect(lines.join("\n")).toMatch(/^G1c: wr m z>z, wr l y>y; |^G1c: wr l y>y, wr m z>z; /m);
  });

  test("says the order of time in a cycle", () => {
    history.poll("c", polls("k", "a@0"));
    history.send("p", sends("k", "a@0"));
    const lines = [...history.check().cases.values()].flat().map(describeCase);
    expect(lines).toEqual(["G1c-realtime: wr k a>a, realtime; p send ok 20..25, c poll ok 10..15"]);
  });

  test("lists types in the table's order", () => {
    history.send("p", sends("k", "a@0 b@1"));
    history.poll("c", polls("k", "b@1 b@0"));
    const types = [...history.check().cases.keys()];
    expect(types).toEqual(ERROR_TYPES.filter((type) => types.includes(type)));
    expect(types.length).toBeGreaterThan(3);
  });

  test("an offset that is none is the caller's mistake", () => {
    history.send("p", sends("k", "a@-1"));
    expect(() => history.check()).toThrow("an offset");
  });
});

describe("with a final reader", () => {
  const options = { finalReader: "final" };
  beforeEach(() => {
    history.send("p", sends("k", "a@0 b@1"));
  });

  test("accepts a final read that returns every record", () => {
    history.poll("c", polls("k", "a@0 b@1"));
    history.poll("final", polls("k", "a@0 b@1"));
    expectClean(options);
  });

  test("reports a lost tail that another consumer had already polled", () => {
    const poll = history.poll("c", polls("k", "a@0 b@1"));
    history.poll("final", polls("k", "a@0"));
    expectClean();
    expectCase(expectOnly("lost-write", options), { key: "k", value: "b", offsets: [1] }, [poll]);
  });

  test("reports a lost record that was polled but never acknowledged", () => {
    history.send("p", sends("k", "x"), { outcome: "info" });
    const poll = history.poll("c", polls("k", "a@0 b@1 x@2"));
    history.poll("final", polls("k", "a@0 b@1"));
    expectCase(expectOnly("lost-write", options), { value: "x" }, [poll]);
  });

  test("accepts that records below the log start offset are gone", () => {
    history.poll("c", polls("k", "a@0 b@1"));
    history.poll("final", polls("k", "b@1"));
    expectClean({ ...options, keys: new Map([["k", { logStartOffset: 1 }]]) });
  });
});

describe("records-unaltered", () => {
  const poll = (process: string, digest: string) =>
    history.poll(process, [
      { kind: "poll", key: "k", records: [{ offset: 0, value: "a", digest }] },
    ]);

  test("reports a polled record whose digest differs from the one that was sent", () => {
    history.send("p", [{ kind: "send", key: "k", value: "a", offset: 0, digest: "sent" }]);
    poll("c", "sent");
    expectClean();
    const altered = poll("d", "altered");
    expectCase(expectOnly("records-unaltered"), { key: "k", value: "a" }, [altered]);
  });
});

describe("unique-producer-ids", () => {
  const send = (process: string, value: string, producerEpoch: number) =>
    history.send(process, sends("k", value), {
      outcome: "info",
      producer: { producerId: 7, producerEpoch },
    });

  test("reports two processes with the same producer id and epoch, once", () => {
    const first = send("p", "a", 0);
    send("p", "b", 0);
    send("q", "c", 1);
    expectClean();
    const second = send("r", "d", 0);
    send("r", "e", 0);
    const found = expectOnly("unique-producer-ids");
    expectCase(found, { producerId: 7, producerEpoch: 0 }, [first, second]);
    expect(describeCase(found)).toContain("producer id 7, epoch 0");
  });
});
