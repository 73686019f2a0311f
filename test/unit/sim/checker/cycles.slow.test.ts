import { beforeEach, describe, expect, test } from "vitest";
import type { DataOperation } from "../../../../src/sim/checker/operation.ts";
import type { CycleCase, CycleStep, ErrorType } from "../../../../src/sim/checker/report.ts";
import { HistoryBuilder, polls, sends } from "./support/history-builder.ts";

let history = new HistoryBuilder();
beforeEach(() => {
  history = new HistoryBuilder();
});

/** Timing that makes operations concurrent, so that there are no real-time edges between them. */
const CONCURRENT = { startedMs: 0, endedMs: 1_000 } as const;

const CYCLES: readonly ErrorType[] = [
  "G0",
  "G0-process",
  "G0-realtime",
  "G1c",
  "G1c-process",
  "G1c-realtime",
];

function cycles(): CycleCase[] {
  const { cases } = history.check();
  return CYCLES.flatMap((type) => (cases.get(type) ?? []) as CycleCase[]);
}

/** Asserts that there is exactly one cycle, and returns it rotated to start at `first`. */
function theCycle(first: DataOperation) {
  const found = cycles();
  expect(found).toHaveLength(1);
  const { type, isTolerated, operations, steps } = found[0]!;
  const begin = operations.indexOf(first);
  expect(begin).toBeGreaterThanOrEqual(0);
  const rotate = <T>(all: readonly T[]): T[] => [...all.slice(begin), ...all.slice(0, begin)];
  return { type, isTolerated, operations: rotate(operations), steps: rotate(steps).map(text) };
}

function text(step: CycleStep): string {
  return "key" in step ? `${step.kind} ${step.key}:${step.value}>${step.nextValue}` : step.kind;
}

/** Polls the given records, which confirms their offsets. */
function pollAll(...texts: [string, string][]): void {
  history.poll(
    "all",
    texts.flatMap(([key, words]) => polls(key, words)),
    {
      startedMs: 0,
      endedMs: 1_000,
    },
  );
}

describe("G0", () => {
  test("tolerates two transactions that write two keys in opposite orders", () => {
    const one = history.txn("p", [...sends("k", "a@0"), ...sends("l", "b@1")], CONCURRENT);
    const two = history.txn("q", [...sends("k", "c@1"), ...sends("l", "d@0")], CONCURRENT);
    pollAll(["k", "a@0 c@1"], ["l", "d@0 b@1"]);
    expect(theCycle(one)).toEqual({
      type: "G0",
      isTolerated: true,
      operations: [one, two],
      steps: ["ww k:a>c", "ww l:d>b"],
    });
    expect(history.types()).toEqual(["(G0)"]);
  });

  test("reports G0-process when a process's later write precedes its earlier one through another transaction", () => {
    const one = history.send("p", sends("k", "a@1"), { startedMs: 0, endedMs: 10 });
    const two = history.send("p", sends("l", "b@0"), { startedMs: 20, endedMs: 1_000 });
    const other = history.txn("q", [...sends("k", "c@0"), ...sends("l", "d@1")], CONCURRENT);
    pollAll(["k", "c@0 a@1"], ["l", "b@0 d@1"]);
    expect(theCycle(one)).toEqual({
      type: "G0-process",
      isTolerated: true,
      operations: [one, two, other],
      steps: ["process", "ww l:b>d", "ww k:c>a"],
    });
  });

  test("reports G0-realtime when a write is stored after one that began after its ack", () => {
    const one = history.send("p", sends("k", "a@1"), { startedMs: 0, endedMs: 10 });
    const two = history.send("q", sends("k", "b@0"), { startedMs: 20, endedMs: 30 });
    pollAll(["k", "b@0 a@1"]);
    expect(theCycle(two)).toEqual({
      type: "G0-realtime",
      isTolerated: true,
      operations: [two, one],
      steps: ["ww k:b>a", "realtime"],
    });
  });

  test("adds no real-time edge if one operation ends as the other begins, or is indeterminate", () => {
    history.send("p", sends("k", "a@1"), { startedMs: 0, endedMs: 10 });
    history.send("q", sends("k", "b@0"), { startedMs: 10, endedMs: 30 });
    history.send("p", sends("l", "a"), { startedMs: 0, endedMs: 10, outcome: "info" });
    history.send("q", sends("l", "b@0"), { startedMs: 20, endedMs: 30 });
    pollAll(["k", "b@0 a@1"], ["l", "b@0 a@1"]);
    expect(history.types()).toEqual([]);
  });

  test("adds no edge for a value whose writer is ambiguous", () => {
    history.txn("p", [...sends("k", "a"), ...sends("l", "b@1")], {
      ...CONCURRENT,
      outcome: "info",
    });
    history.txn("r", [...sends("k", "a")], { ...CONCURRENT, outcome: "info" });
    history.txn("q", [...sends("k", "c@1"), ...sends("l", "d@0")], CONCURRENT);
    pollAll(["k", "a@0 c@1"], ["l", "d@0 b@1"]);
    expect(cycles()).toEqual([]);
  });

  test("orders the writes on both sides of a value whose writer is ambiguous", () => {
    const one = history.txn("p", [...sends("k", "a@0"), ...sends("l", "b@1")], CONCURRENT);
    const two = history.txn("q", [...sends("k", "c@2"), ...sends("l", "d@0")], CONCURRENT);
    history.send("r", sends("k", "x"), { ...CONCURRENT, outcome: "info" });
    history.send("s", sends("k", "x"), { ...CONCURRENT, outcome: "info" });
    pollAll(["k", "a@0 x@1 c@2"], ["l", "d@0 b@1"]);
    expect(theCycle(one)).toMatchObject({
      operations: [one, two],
      steps: ["ww k:a>c", "ww l:d>b"],
    });
  });
});

describe("G1c", () => {
  test("reports two transactions that each polled the other's write", () => {
    const one = history.txn("p", [...sends("k", "a@0"), ...polls("l", "b@0")], CONCURRENT);
    const two = history.txn("q", [...sends("l", "b@0"), ...polls("k", "a@0")], CONCURRENT);
    expect(theCycle(one)).toEqual({
      type: "G1c",
      isTolerated: false,
      operations: [one, two],
      steps: ["wr k:a>a", "wr l:b>b"],
    });
    expect(history.types()).toEqual(["G1c"]);
  });

  test("considers every record of a poll, not only the first", () => {
    history.txn("r", sends("k", "x@0"), CONCURRENT);
    const one = history.txn("p", [...sends("k", "a@1"), ...polls("l", "b@0")], CONCURRENT);
    history.txn("q", [...sends("l", "b@0"), ...polls("k", "x@0 a@1")], CONCURRENT);
    expect(theCycle(one)).toMatchObject({ type: "G1c", steps: ["wr k:a>a", "wr l:b>b"] });
  });

  test("is tolerated if the cycle has a read_uncommitted edge", () => {
    const isolation = "read_uncommitted";
    const one = history.txn("p", [...sends("k", "a@0"), ...polls("l", "b@0")], {
      ...CONCURRENT,
      isolation,
    });
    history.txn("q", [...sends("l", "b@0"), ...polls("k", "a@0")], CONCURRENT);
    expect(theCycle(one)).toMatchObject({ type: "G1c", isTolerated: true });
  });

  test("is tolerated if the cycle has a write-write edge", () => {
    const one = history.txn("p", [...sends("k", "a@0"), ...sends("l", "b@1")], CONCURRENT);
    const two = history.txn("q", [...polls("k", "a@0"), ...sends("l", "c@0")], CONCURRENT);
    pollAll(["k", "a@0"], ["l", "c@0 b@1"]);
    expect(theCycle(one)).toEqual({
      type: "G1c",
      isTolerated: true,
      operations: [one, two],
      steps: ["wr k:a>a", "ww l:c>b"],
    });
  });

  test("reports G1c-process when a process polls a record that depends on its own later write", () => {
    const read = history.poll("p", polls("k", "a@0"), { startedMs: 0, endedMs: 10 });
    const wrote = history.send("p", sends("l", "b@0"), { startedMs: 20, endedMs: 1_000 });
    const other = history.txn("q", [...polls("l", "b@0"), ...sends("k", "a@0")], CONCURRENT);
    expect(theCycle(read)).toEqual({
      type: "G1c-process",
      isTolerated: false,
      operations: [read, wrote, other],
      steps: ["process", "wr l:b>b", "wr k:a>a"],
    });
  });

  test("reports G1c-realtime when a record is polled before it is sent", () => {
    const read = history.poll("c", polls("k", "a@0"), { startedMs: 0, endedMs: 10 });
    const wrote = history.send("p", sends("k", "a@0"), { startedMs: 20, endedMs: 30 });
    expect(theCycle(read)).toEqual({
      type: "G1c-realtime",
      isTolerated: false,
      operations: [read, wrote],
      steps: ["realtime", "wr k:a>a"],
    });
  });

  test("collapses real-time order across unrelated operations into one step", () => {
    const read = history.poll("c", polls("k", "a@0"), { startedMs: 0, endedMs: 10 });
    history.send("r", sends("m", "x@0"), { startedMs: 20, endedMs: 30 });
    history.send("r", sends("m", "y@1"), { startedMs: 40, endedMs: 50 });
    const wrote = history.send("p", sends("l", "b@0"), { startedMs: 60, endedMs: 1_000 });
    const other = history.txn("q", [...polls("l", "b@0"), ...sends("k", "a@0")], CONCURRENT);
    pollAll(["m", "x@0 y@1"]);
    expect(theCycle(read)).toEqual({
      type: "G1c-realtime",
      isTolerated: false,
      operations: [read, wrote, other],
      steps: ["realtime", "wr l:b>b", "wr k:a>a"],
    });
  });

  test("tolerates G1c-process and G1c-realtime if the cycle has a write-write edge", () => {
    const one = history.send("p", sends("k", "a@1"), { startedMs: 0, endedMs: 10 });
    const two = history.send("p", sends("l", "b@0"), { startedMs: 20, endedMs: 1_000 });
    history.txn("q", [...polls("l", "b@0"), ...sends("k", "c@0")], CONCURRENT);
    pollAll(["k", "c@0 a@1"]);
    const steps = ["process", "wr l:b>b", "ww k:c>a"];
    expect(theCycle(one)).toMatchObject({ type: "G1c-process", isTolerated: true, steps });
    history.operations[1] = { ...two, process: "r" };
    steps[0] = "realtime";
    expect(theCycle(one)).toMatchObject({ type: "G1c-realtime", isTolerated: true, steps });
  });

  test("accepts a chain of transactions that each poll earlier writes", () => {
    history.txn("p", sends("k", "a@0"), CONCURRENT);
    history.txn("q", [...polls("k", "a@0"), ...sends("l", "b@0")], CONCURRENT);
    history.txn("r", [...polls("l", "b@0"), ...polls("k", "a@0")], CONCURRENT);
    expect(history.types()).toEqual([]);
  });

  test("leaves failed transactions out of cycles", () => {
    history.txn("p", [...sends("k", "a@0"), ...polls("l", "b@0")], CONCURRENT);
    history.txn("q", [...sends("l", "b"), ...polls("k", "a@0")], {
      ...CONCURRENT,
      outcome: "fail",
    });
    expect(cycles()).toEqual([]);
    expect(history.types()).toEqual(["G1a"]);
  });

  test("reports each kind of cycle once, under its most severe name", () => {
    const one = history.txn("p", [...sends("k", "a@0"), ...polls("l", "b@0")], CONCURRENT);
    const two = history.txn("q", [...sends("l", "b@0"), ...polls("k", "a@0")], CONCURRENT);
    history.txn("p", [...sends("m", "c@0"), ...sends("n", "d@1")], CONCURRENT);
    history.txn("q", [...sends("m", "e@1"), ...sends("n", "f@0")], CONCURRENT);
    pollAll(["m", "c@0 e@1"], ["n", "f@0 d@1"]);
    expect(cycles().map(({ type }) => type)).toEqual(["G0", "G1c"]);
    expect(new Set(cycles()[1]!.operations)).toEqual(new Set([one, two]));
  });
});

test("finds a cycle of 20,000 operations without overflowing the stack", () => {
  const count = 20_000;
  for (let index = 0; index < count; index += 1) {
    const next = (index + 1) % count;
    history.txn(
      `p${index % 50}`,
      [...sends(`k${index}`, `v${index}@0`), ...polls(`k${next}`, `v${next}@0`)],
      CONCURRENT,
    );
  }
  const found = cycles();
  expect(found.map(({ type }) => type)).toEqual(["G1c"]);
  expect(found[0]!.operations).toHaveLength(count);
});
