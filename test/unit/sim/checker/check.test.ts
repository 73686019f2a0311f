import { beforeEach, describe, expect, test } from "vitest";
import type { Operation } from "../../../../src/sim/checker/operation.ts";
import { ERROR_TYPES, MAX_SHOWN, describeCase } from "../../../../src/sim/checker/report.ts";
import type { Case, ErrorType } from "../../../../src/sim/checker/report.ts";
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
  test("reports two polls that disagree about an offset", () => {
    history.send("p", sends("k", "a@0"));
    history.send("q", sends("k", "b"), { outcome: "info" });
    const one = history.poll("c", polls("k", "a@0"));
    const two = history.poll("d", polls("k", "b@0"));
    const fields = { key: "k", offset: 0, values: ["a", "b"] };
    expectCase(expectOnly("inconsistent-offsets"), fields, [one, two]);
    expect(history.check().isValid).toBe(false);
  });

  test("reports an ack and a poll that disagree about an offset", () => {
    const ack = history.send("p", sends("k", "a@0 b@1"));
    const read = history.poll("c", polls("k", "b@0 a@1"));
    const cases = history.check().cases.get("inconsistent-offsets")!;
    expect(cases.map((each) => "values" in each && each.values)).toEqual([
      ["b", "a"],
      ["a", "b"],
    ]);
    expectCase(cases[0]!, { offset: 0 }, [read, ack]);
  });

  test("reports many values at one offset as one case of bounded size", () => {
    for (let index = 0; index < 20; index += 1) history.send("p", sends("k", `v${index}@0`));
    const cases = history.check().cases.get("inconsistent-offsets")!;
    expect(cases).toHaveLength(1);
    expect(cases[0]!.operations).toHaveLength(MAX_SHOWN);
  });

  test("accepts the same offset in two keys", () => {
    history.send("p", [...sends("k", "a@0"), ...sends("l", "b@0")]);
    history.poll("c", [...polls("k", "a@0"), ...polls("l", "b@0")]);
    expectClean();
  });

  test("ignores the offset of an indeterminate send that was never polled", () => {
    history.send("p", sends("k", "a@0"), { outcome: "info" });
    history.send("q", sends("k", "b@0"));
    history.poll("c", polls("k", "b@0"));
    expectClean();
  });

  test("ignores the offset of an indeterminate send of which another copy was polled", () => {
    history.send("p", sends("k", "a@1"), { outcome: "info", idempotent: false });
    history.send("q", sends("k", "b@1"));
    history.poll("c", polls("k", "a@0 b@1"));
    expectClean();
  });

  test("ignores the offsets of an aborted transaction", () => {
    history.txn("p", sends("k", "a@0"), { outcome: "fail" });
    history.send("q", sends("k", "b@0"));
    history.poll("c", polls("k", "b@0"));
    expectClean();
  });
});

describe("duplicate", () => {
  test("reports one value at two offsets", () => {
    history.send("p", sends("k", "a@0"));
    const read = history.poll("c", polls("k", "a@0 a@1"));
    expectCase(expectOnly("duplicate"), { key: "k", value: "a", offsets: [0, 1] }, [read]);
  });

  test("reports a value that is acknowledged at one offset and polled at another", () => {
    const ack = history.send("p", sends("k", "a@0"), { outcome: "info" });
    const read = history.poll("c", polls("k", "a@2"));
    expectCase(expectOnly("duplicate"), { offsets: [2, 0] }, [read, ack]);
  });

  test("reports many copies as one case of bounded size", () => {
    history.send("p", sends("k", "a"));
    const everywhere = Array.from({ length: 20 }, (_, offset) => `a@${offset}`).join(" ");
    history.poll("c", polls("k", everywhere));
    history.poll("d", polls("k", everywhere));
    expect(expectOnly("duplicate")).toHaveProperty("offsets.length", MAX_SHOWN);
  });

  test("is tolerated if the producer is not idempotent", () => {
    history.send("p", sends("k", "a@0"), { idempotent: false });
    history.poll("c", polls("k", "a@0 a@1"));
    expect(history.types()).toEqual(["(duplicate)"]);
    expect(history.check().isValid).toBe(true);
  });

  test("accepts an idempotent retry of an indeterminate send that is stored once", () => {
    history.send("p", sends("k", "a"), { outcome: "info" });
    history.send("p", sends("k", "b@1"));
    history.send("p", sends("k", "a@0"));
    history.poll("c", polls("k", "a@0 b@1"));
    expectClean();
  });

  test("accepts the same value in two keys", () => {
    history.send("p", [...sends("k", "a@0"), ...sends("l", "a@7")]);
    history.poll("c", [...polls("k", "a@0"), ...polls("l", "a@7")]);
    expectClean();
  });
});

describe("lost-write and unseen", () => {
  test("reports an acknowledged record that consumers have skipped", () => {
    const lost = history.send("p", sends("k", "a@0"));
    history.send("p", sends("k", "b@1"));
    const read = history.poll("c", polls("k", "b@1"));
    const { cases } = history.check();
    expect([...cases.keys()]).toEqual(["lost-write", "unseen"]);
    expectCase(cases.get("lost-write")![0]!, { key: "k", value: "a", offsets: [0] }, [lost, read]);
    expectCase(cases.get("unseen")![0]!, { key: "k", value: "a" }, [lost]);
  });

  test("reports a missing write of an indeterminate transaction whose other write was polled", () => {
    const half = history.txn("p", [...sends("k", "a@0"), ...sends("l", "b@0")], {
      outcome: "info",
    });
    history.send("q", sends("k", "c@1"));
    const read = history.poll("c", [...polls("k", "c@1"), ...polls("l", "b@0")]);
    expectCase(expectOnly("lost-write"), { key: "k", value: "a" }, [half, read]);
  });

  test("reports an acknowledged record whose offset holds another value", () => {
    history.send("p", sends("k", "a@0"));
    history.send("q", sends("k", "b"), { outcome: "info" });
    history.poll("c", polls("k", "b@0"));
    expect(history.types()).toEqual(["inconsistent-offsets", "lost-write", "unseen"]);
  });

  test("reports an acknowledged record above all polled offsets as unseen, not lost", () => {
    history.send("p", sends("k", "a@0"));
    const late = history.send("p", sends("k", "b@1"));
    history.poll("c", polls("k", "a@0"));
    expectCase(expectOnly("unseen"), { key: "k", value: "b", offsets: [1] }, [late]);
  });

  test("reports an acknowledged record without a known offset as unseen", () => {
    const silent = history.send("p", sends("k", "a"));
    history.send("p", sends("k", "b@1"));
    history.poll("c", polls("k", "b@1"));
    expectCase(expectOnly("unseen"), { value: "a", offsets: [] }, [silent]);
  });

  test("accepts a record returned by a later poll, whatever that poll's outcome", () => {
    history.send("p", sends("k", "a@0 b@1 c@2"));
    history.poll("c", polls("k", "c@2"));
    history.poll("d", polls("k", "a@0 b@1"), { outcome: "info" });
    expectClean();
  });

  test("accepts a missing indeterminate send below a polled record", () => {
    history.send("p", sends("k", "a@0"), { outcome: "info" });
    history.send("q", sends("k", "b@1"));
    history.poll("c", polls("k", "b@1"));
    expectClean();
  });

  test("accepts that only part of an indeterminate non-transactional send is stored", () => {
    history.send("p", [...sends("k", "a@0"), ...sends("l", "b@0")], { outcome: "info" });
    history.send("q", sends("k", "c@1"));
    history.poll("c", [...polls("k", "c@1"), ...polls("l", "b@0")]);
    expectClean();
  });

  test("does not infer a commit from a polled value that another operation may have written", () => {
    history.txn("p", [...sends("k", "a@0"), ...sends("l", "b@0")], { outcome: "info" });
    history.send("p", sends("l", "b@0"), { outcome: "info" });
    history.send("q", sends("k", "c@1"));
    history.poll("c", [...polls("k", "c@1"), ...polls("l", "b@0")]);
    expectClean();
  });

  test("does not infer a commit from a read_uncommitted poll", () => {
    history.txn("p", [...sends("k", "a@0"), ...sends("l", "b@0")], { outcome: "info" });
    history.send("q", sends("k", "c@1"));
    history.poll("c", [...polls("k", "c@1"), ...polls("l", "b@0")], {
      isolation: "read_uncommitted",
    });
    expectClean();
  });

  test("accepts records deleted by retention", () => {
    history.send("p", sends("k", "a@0 b@1 c@2"));
    history.send("p", sends("k", "z"));
    history.poll("c", polls("k", "c@2"));
    expectClean({ keys: new Map([["k", { logStartOffset: 2 }]]) });
    expect(history.types({ keys: new Map([["k", { logStartOffset: 1 }]]) })).toContain(
      "lost-write",
    );
  });

  test("accepts records that compaction may have removed", () => {
    const keyed = (value: string, offset: number, recordKey: string) =>
      sends("k", `${value}@${offset}`).map((send) => ({ ...send, recordKey }));
    const all = [...keyed("a", 0, "x"), ...keyed("b", 1, "y"), ...keyed("c", 2, "x")];
    history.send("p", all, { startedMs: 0 });
    // The poll may end before the send that it observes is acknowledged.
    history.poll("c", polls("k", "b@1 c@2"), { startedMs: 1, endedMs: 2 });
    expectClean({ keys: new Map([["k", { isCompacted: true }]]) });
    expect(history.types()).toEqual(["lost-write", "unseen"]);
  });

  test("reports a compacted record that only an aborted record supersedes", () => {
    const keyed = (text: string) => sends("k", text).map((send) => ({ ...send, recordKey: "x" }));
    const lost = history.send("p", keyed("a@0"));
    history.txn("q", keyed("b@1"), { outcome: "fail" });
    history.send("p", sends("k", "c@2"));
    history.poll("c", polls("k", "c@2"));
    const { cases } = history.check({ keys: new Map([["k", { isCompacted: true }]]) });
    expectCase(cases.get("lost-write")![0]!, { value: "a" }, [lost, history.operations[3]!]);
  });

  test("does not count a record that is polled before it is acknowledged", () => {
    history.send("p", sends("k", "a@0"), { startedMs: 1, endedMs: 50 });
    history.poll("c", polls("k", "a@0"), { startedMs: 2, endedMs: 3 });
    expectClean();
  });

  test("are tolerated if the caller allows data loss", () => {
    history.send("p", sends("k", "a@0 b@1"));
    history.poll("c", polls("k", "b@1"));
    const report = history.check({ alsoTolerated: ["lost-write", "unseen"] });
    expect(report.isValid).toBe(true);
    expect([...report.cases.keys()]).toEqual(["lost-write", "unseen"]);
  });
});

describe("no-phantom-records and G1a", () => {
  test("reports a polled record that was never sent to that key", () => {
    history.send("p", sends("k", "a@0"));
    const read = history.poll("c", [...polls("k", "a@0"), ...polls("l", "a@0")]);
    expectCase(expectOnly("no-phantom-records"), { key: "l", value: "a", offsets: [0] }, [read]);
  });

  test("reports a polled record of an aborted transaction", () => {
    const aborted = history.txn("p", sends("k", "a@0"), { outcome: "fail" });
    const read = history.poll("c", polls("k", "a@0"));
    expectCase(expectOnly("G1a"), { key: "k", value: "a" }, [aborted, read]);
  });

  test("reports a polled record of a rejected send, even if the polling transaction aborts", () => {
    const rejected = history.send("p", sends("k", "a"), { outcome: "fail" });
    const read = history.txn("c", polls("k", "a@0"), { outcome: "fail" });
    expectCase(expectOnly("G1a"), { value: "a" }, [rejected, read]);
  });

  test("tolerates aborted records under read_uncommitted, but not rejected ones", () => {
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

  test("reports no skip for a consumer that misses an aborted record which another one polled", () => {
    history.txn("p", sends("k", "b"), { outcome: "fail" });
    history.send("q", sends("k", "a@0 c@2"));
    history.poll("c", polls("k", "a@0 b@1 c@2"));
    history.poll("d", polls("k", "a@0 c@2"));
    expect(history.types()).toEqual(["G1a"]);
  });

  test("accepts a rejected send that succeeds on retry", () => {
    history.send("p", sends("k", "a"), { outcome: "fail" });
    history.send("p", sends("k", "a@0"));
    history.poll("c", polls("k", "a@0"));
    expectClean();
  });

  test("accepts a polled record of an indeterminate transaction", () => {
    history.txn("p", sends("k", "a@0"), { outcome: "info" });
    history.poll("c", polls("k", "a@0"));
    expectClean();
  });
});

describe("precommitted-read", () => {
  test("reports a transaction that polls its own send", () => {
    const early = history.txn("p", [...sends("k", "a@0"), ...polls("k", "a@0")]);
    expectCase(expectOnly("precommitted-read"), { key: "k", value: "a" }, [early]);
  });

  test("is tolerated under read_uncommitted", () => {
    history.txn("p", [...sends("k", "a@0"), ...polls("k", "a@0")], {
      isolation: "read_uncommitted",
    });
    expect(history.types()).toEqual(["(precommitted-read)"]);
  });

  test("accepts a poll in the next transaction of the same process", () => {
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

  test("reports int-poll-skip when one operation skips records", () => {
    const read = history.txn("c", [...polls("k", "a@0"), ...polls("k", "d@3")]);
    const fields = { key: "k", from: 0, to: 3, skipped: ["b", "c"] };
    expectCase(expectOnly("int-poll-skip"), fields, [read]);
  });

  test("reports poll-skip when a record is skipped between two operations", () => {
    const one = history.poll("c", polls("k", "a@0"));
    const two = history.poll("c", polls("k", "c@2 d@3"));
    expectCase(expectOnly("poll-skip"), { key: "k", from: 0, to: 2, skipped: ["b"] }, [one, two]);
  });

  test("reports int-nonmonotonic-poll when one operation rewinds or repeats a record", () => {
    const back = history.poll("c", polls("k", "b@1 a@0"));
    expectCase(expectOnly("int-nonmonotonic-poll"), { from: 1, to: 0, skipped: [] }, [back]);
    history.poll("d", polls("k", "b@1 b@1"));
    expect(history.check().cases.get("int-nonmonotonic-poll")).toHaveLength(2);
  });

  test("reports nonmonotonic-poll when the next operation rewinds or repeats a record", () => {
    const one = history.poll("c", polls("k", "a@0 b@1"));
    const two = history.poll("c", polls("k", "b@1 c@2"));
    expectCase(expectOnly("nonmonotonic-poll"), { from: 1, to: 1, skipped: [] }, [one, two]);
  });

  test("tolerates a subscriber's skips and rewinds between operations, but not within one", () => {
    history.subscribe("c", ["k"]);
    history.poll("c", polls("k", "a@0"));
    history.poll("c", polls("k", "c@2"));
    history.poll("c", polls("k", "b@1 d@3"));
    expect(history.types()).toEqual(["int-poll-skip", "(poll-skip)", "(nonmonotonic-poll)"]);
  });

  test("does not tolerate a subscriber's skip if rebalances are logged", () => {
    history.subscribe("c", ["k"]);
    history.poll("c", polls("k", "a@0"));
    history.poll("c", polls("k", "c@2"));
    expect(history.types({ rebalancesAreLogged: true })).toEqual(["poll-skip"]);
  });

  test("does not tolerate a skip after an assignment replaces the subscription", () => {
    history.subscribe("c", ["k"]);
    history.assign("c", ["k"]);
    history.poll("c", polls("k", "a@0"));
    history.poll("c", polls("k", "c@2"));
    expect(history.types()).toEqual(["poll-skip"]);
  });

  test("keeps the position of a key that stays assigned, also across a failed assignment", () => {
    history.poll("c", polls("k", "a@0"));
    history.assign("c", ["k", "l"]);
    history.assign("c", ["l"], { outcome: "fail" });
    history.poll("c", polls("k", "c@2"));
    expect(history.types()).toEqual(["poll-skip"]);
  });

  test("reports a skip from the last successful poll after a failed transaction", () => {
    history.poll("c", polls("k", "a@0"));
    history.txn("c", polls("k", "b@1"), { outcome: "fail" });
    const one = history.operations.at(-2)!;
    const two = history.poll("c", polls("k", "d@3"));
    expectCase(expectOnly("poll-skip"), { from: 0, to: 3, skipped: ["b", "c"] }, [one, two]);
  });

  test("accepts gaps left by control records and aborted transactions", () => {
    history.txn("p", sends("k", "x@4 y@5"), { outcome: "fail" });
    history.txn("q", sends("k", "z@6"), { outcome: "info" });
    history.send("p", sends("k", "e@9"));
    history.poll("c", polls("k", "d@3 e@9"));
    history.poll("c", polls("k", ""));
    expectClean();
  });

  test("accepts skipping records that only read_uncommitted consumers see", () => {
    history.txn("p", sends("k", "x"), { outcome: "fail" });
    history.txn("p", sends("k", "y"), { outcome: "info" });
    history.send("p", sends("k", "e@9"));
    history.poll("u", polls("k", "d@3 x@4 y@5 e@9"), { isolation: "read_uncommitted" });
    history.poll("c", polls("k", "d@3 e@9"));
    expect(history.types()).toEqual(["(G1a)"]);
  });

  test("reports skipping an indeterminate send that any consumer has polled", () => {
    history.send("p", sends("k", "x"), { outcome: "info" });
    history.poll("u", polls("k", "x@4"), { isolation: "read_uncommitted" });
    history.send("p", sends("k", "e@5"));
    history.poll("c", polls("k", "d@3 e@5"));
    expect(history.types()).toEqual(["int-poll-skip"]);
  });

  test("accepts skipping records that retention may have deleted", () => {
    history.poll("c", polls("k", "a@0 d@3"));
    expectClean({ keys: new Map([["k", { logStartOffset: 3 }]]) });
    expect(history.types({ keys: new Map([["k", { logStartOffset: 2 }]]) })).not.toEqual([]);
  });

  test("accepts a jump across a rebalance, within or between operations", () => {
    history.subscribe("c", ["k"]);
    history.poll("c", polls("k", "a@0"));
    history.poll("c", polls("k", "c@2 a@0"), { rebalancedKeys: ["k"] });
    history.poll("c", polls("k", "b@1"));
    history.poll("c", [], { rebalancedKeys: ["k"] });
    history.poll("c", polls("k", "d@3"));
    expectClean({ rebalancesAreLogged: true });
  });

  test("accepts a rewind after a crash, a seek or a new assignment", () => {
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

  test("accepts both rewinding and continuing after a failed transaction", () => {
    for (const [client, next] of [
      ["continues", "c@2"],
      ["rewinds", "b@1"],
    ] as const) {
      history.poll(client, polls("k", "a@0"));
      history.txn(client, polls("k", "b@1"), { outcome: "fail" });
      history.poll(client, polls("k", next));
    }
    history.txn("fails first", polls("k", "a@0"), { outcome: "info" });
    history.poll("fails first", polls("k", "a@0"));
    expectClean();
  });
});

describe("send order", () => {
  test("reports int-nonmonotonic-send when the sends of one operation are reordered", () => {
    const sent = history.txn("p", sends("k", "a@1 b@0"));
    history.poll("c", polls("k", "b@0 a@1"));
    expectCase(expectOnly("int-nonmonotonic-send"), { key: "k", from: 1, to: 0 }, [sent]);
  });

  test("reports nonmonotonic-send when two operations of a process are reordered", () => {
    const one = history.send("p", sends("k", "a"), { outcome: "info", endedMs: 500 });
    const two = history.send("p", sends("k", "b@3"));
    history.poll("c", polls("k", "b@3 a@4"));
    expectCase(expectOnly("nonmonotonic-send"), { key: "k", from: 4, to: 3 }, [one, two]);
  });

  test("tolerates reordering if the producer is not idempotent", () => {
    history.send("p", sends("k", "a@1 b@0"), { idempotent: false });
    history.send("p", sends("l", "c"), { idempotent: false, outcome: "info" });
    history.send("p", sends("l", "d@0"));
    history.poll("c", [...polls("k", "b@0 a@1"), ...polls("l", "d@0 c@1")]);
    expect(history.types()).toEqual(["(int-nonmonotonic-send)", "(nonmonotonic-send)"]);
  });

  test("tolerates int-send-skip: another producer's record between two of a transaction", () => {
    const sent = history.txn("p", sends("k", "a@0 c@2"), { startedMs: 1, endedMs: 99 });
    history.send("q", sends("k", "b@1"));
    history.poll("c", polls("k", "a@0 b@1 c@2"), { startedMs: 100, endedMs: 101 });
    const { cases } = history.check();
    expectCase(cases.get("int-send-skip")![0]!, { from: 0, to: 2, skipped: ["b"] }, [sent], true);
    // The other send is after one write of the transaction and before the next: a write cycle,
    // which is also tolerated.
    expect(history.types()).toEqual(["(int-send-skip)", "(G0)"]);
  });

  test("reports no int-send-skip for a transaction's own duplicated record", () => {
    history.txn("p", sends("k", "a@0 b@1 c@2"));
    history.poll("c", polls("k", "a@0 b@1 c@2 b@5"));
    expect(history.types()).toEqual(["duplicate"]);
  });

  test("accepts concurrent sends that are acknowledged out of order", () => {
    history.send("p", sends("k", "a@0"), { startedMs: 1, endedMs: 9 });
    history.send("p", sends("k", "b@1"), { startedMs: 2, endedMs: 5 });
    history.poll("c", polls("k", "a@0 b@1"));
    expectClean();
  });

  test("accepts a crashed client's last send arriving after its successor's send", () => {
    history.send("p", sends("k", "a"), { outcome: "info" });
    history.crash("p");
    history.send("p", sends("k", "b@0"));
    history.poll("c", polls("k", "b@0 a@1"));
    expectClean();
  });

  test("accepts gaps left by control records, and any order across keys", () => {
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

  test("describes each case in one line", () => {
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

  test("describes the real-time edge of a cycle", () => {
    history.poll("c", polls("k", "a@0"));
    history.send("p", sends("k", "a@0"));
    const lines = [...history.check().cases.values()].flat().map(describeCase);
    expect(lines).toEqual(["G1c-realtime: wr k a>a, realtime; p send ok 20..25, c poll ok 10..15"]);
  });

  test("lists types in the order of ERROR_TYPES", () => {
    history.send("p", sends("k", "a@0 b@1"));
    history.poll("c", polls("k", "b@1 b@0"));
    const types = [...history.check().cases.keys()];
    expect(types).toEqual(ERROR_TYPES.filter((type) => types.includes(type)));
    expect(types.length).toBeGreaterThan(3);
  });

  test("throws on a negative offset", () => {
    history.send("p", sends("k", "a@-1"));
    expect(() => history.check()).toThrow("non-negative integer");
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
