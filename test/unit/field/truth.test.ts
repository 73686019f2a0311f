import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { LineStore } from "../../field/support/line-store.ts";
import {
  type Observed,
  type StoredRecord,
  truthOf,
  type TruthSources,
} from "../../field/support/truth.ts";

const FIRST = "10000000000001";
const SECOND = "10000000000002";
const THIRD = "10000000000003";

function at(timeMs: number, ...values: (string | null)[]): StoredRecord[] {
  return values.map((value) => ({ key: FIRST, value, timeMs, partition: 0 }));
}

/** Returns the records with their offsets in partition 0. */
function logOf(...parts: StoredRecord[][]): StoredRecord[] {
  return parts.flat().map((record, offset) => Object.assign(record, { offset }));
}

/** The first step is at 0 s, the last wait at 20 s, and the end at 30 s. */
const RUN = {
  commits: [],
  shareGroups: [],
  firstStepMs: 0,
  lastWaitMs: 20_000,
  endMs: 30_000,
  faults: [],
};

function truth(
  inputs: StoredRecord[],
  output: StoredRecord[],
  sources: Partial<TruthSources> = {},
  commits: Observed["commits"] = [],
) {
  const observed = { ...RUN, inputs, outputs: [output], commits };
  return truthOf({ inputs: "topic:in", outputs: ["topic:out"], ...sources }, observed);
}

describe("the truth about an application's own ids", () => {
  const own = { inputs: "stdout:accepted (\\S+)" };

  test("counts the missing, duplicated and reordered ids among the accepted ones", () => {
    const output = at(29_000, "a-2 a-2", '{"id":"a-1"}', "a-2", "b-1", "a-30");
    expect(truth(at(29_000, "a-1", "a-2", "a-3", "b-1"), output, own)).toMatchObject({
      accepted: 4,
      missing: 1,
      duplicated: 1,
      reordered: 1,
      isStalled: false,
    });
  });

  test("shows a stall of a producer that accepts ids but stores none", () => {
    expect(truth([...at(0, "a-1"), ...at(29_000, "a-2")], at(0, "a-1"), own).isStalled).toBe(true);
  });
});

describe("the truth about a feed", () => {
  test("requires the first inputs of a consumer that starts at the beginning", () => {
    expect(truth(at(-1, FIRST, SECOND, THIRD), at(0, SECOND))).toMatchObject({
      accepted: 3,
      arrived: 1,
      beforeStart: 0,
      missing: 2,
    });
  });

  test("lets a consumer that starts at the end skip only the input before its start and the first step", () => {
    const latest = { mayStartAtEnd: true };
    const expected = { accepted: 3, beforeStart: 1, missing: 1 };
    expect(truth(at(-1, FIRST, SECOND, THIRD), at(0, SECOND), latest)).toMatchObject(expected);
    const inputs = [...at(-1, FIRST), ...at(0, SECOND, THIRD)];
    expect(truth(inputs, at(0, THIRD), latest)).toMatchObject(expected);
  });

  test.for([
    ["stands at that record", [{ 0: 1 }], { pending: 2, missing: 0, isStalled: false }],
    ["has passed that record", [{ 0: 2 }], { pending: 0, missing: 2, isStalled: true }],
    ["has passed the input", [{ 0: 4 }], { pending: 0, missing: 2 }],
    ["commits nothing", [], { pending: 0, missing: 2 }],
  ] as const)(
    "counts the input behind an invalid record if the group %s",
    ([, commits, counts]) => {
      const inputs = logOf(at(0, FIRST, null, SECOND, THIRD));
      expect(truth(inputs, at(0, FIRST), {}, commits)).toMatchObject({ accepted: 3, ...counts });
    },
  );

  test("lets the input of another partition wait for an invalid record, but none that was passed", () => {
    const other = [SECOND, THIRD].map((value, offset) => ({
      ...at(0, value)[0]!,
      partition: 1,
      offset,
    }));
    const inputs = [...logOf(at(0, FIRST, null)), ...other];
    expect(truth(inputs, at(0, FIRST), {}, [{ 0: 1, 1: 1 }])).toMatchObject({
      pending: 1,
      missing: 1,
    });
  });

  test.for([
    ["is not committed", FIRST, [{ 0: 1 }], { pending: 2, unchecked: 0, missing: 0 }],
    ["has no proof", FIRST, [], { pending: 0, unchecked: 2, missing: 0 }],
    ["was overtaken", `${FIRST} ${THIRD}`, [{ 0: 3 }], { pending: 0, unchecked: 0, missing: 1 }],
  ] as const)("counts the input of the last wait that %s", ([, output, commits, counts]) => {
    const inputs = logOf(at(0, FIRST), at(20_000, SECOND, THIRD));
    expect(truth(inputs, at(21_000, output), {}, commits)).toMatchObject(counts);
  });

  test.for([
    ["has not finished it", { 0: { startOffset: 1, lag: 2 } }, { pending: 2, missing: 0 }],
    ["starts behind it", { 0: { startOffset: 2, lag: 2 } }, { pending: 1, missing: 1 }],
    ["has finished a part of it", { 0: { startOffset: 0, lag: 1 } }, { pending: 1, missing: 1 }],
    ["has no lag", { 0: { startOffset: 0, lag: 0 } }, { pending: 0, missing: 2 }],
    ["has an unknown lag", { 0: { startOffset: 1, lag: null } }, { pending: 2, missing: 0 }],
    ["has not begun its partition", { 1: { startOffset: 9, lag: 0 } }, { pending: 2, missing: 0 }],
  ] as const)("counts the input of the last wait if a share group %s", ([, group, counts]) => {
    const fourth = "10000000000004";
    const inputs = logOf(at(0, FIRST), at(20_000, SECOND, THIRD, fourth));
    const observed = { ...RUN, inputs, outputs: [at(21_000, FIRST, fourth)], shareGroups: [group] };
    expect(truthOf({ inputs: "topic:in", outputs: ["topic:out"] }, observed)).toMatchObject(counts);
  });

  test("requires the input from before the last wait, even if it is not committed", () => {
    const inputs = logOf(at(0, FIRST), at(19_999, SECOND));
    expect(truth(inputs, at(0, FIRST), {}, [{ 0: 1 }])).toMatchObject({ pending: 0, missing: 1 });
  });

  test("does not count an id in the key of another input's value", () => {
    expect(truth(at(0, FIRST, SECOND), at(0, SECOND, SECOND))).toMatchObject({
      missing: 1,
      duplicated: 1,
    });
  });

  test("shows the outputs whose input is in no committed record", () => {
    expect(truth(at(0, FIRST), at(0, FIRST)).aborted).toBeUndefined();
    expect(truth(at(0, FIRST), at(0, FIRST, SECOND)).aborted).toBe(1);
  });

  test("shows a stall only if input is pending and no new id has arrived", () => {
    const isStalled = (output: StoredRecord[]) => truth(at(0, FIRST, SECOND), output).isStalled;
    expect(isStalled([...at(0, FIRST), ...at(29_000, FIRST)])).toBe(true);
    expect(isStalled(at(31_000, FIRST, SECOND))).toBe(true);
    expect(isStalled(at(10_000, FIRST))).toBe(false);
    expect(isStalled(at(0, FIRST, SECOND))).toBe(false);
    expect(isStalled(at(0, SECOND))).toBe(false);
  });

  test("shows a stall of one partition while another goes on", () => {
    const other = { key: null, value: SECOND, timeMs: 28_000, partition: 1 };
    expect(truth([...at(0, FIRST), other], at(29_000, SECOND)).isStalled).toBe(true);
  });

  test("compares the last count with the inputs that have a value", () => {
    const counted = (last: string) =>
      truth(at(0, FIRST, null, SECOND), at(0, "2", last), { form: "count" });
    expect(counted("1")).toMatchObject({ missing: 1, duplicated: 0 });
    expect(counted("3")).toMatchObject({ missing: 0, duplicated: 1 });
  });

  test.for([
    ["the latest input", `a|${SECOND}`, 1, 0],
    ["an earlier input", `a|${FIRST}`, 1, 1],
    ["an earlier input with a newer timestamp", `a|${FIRST}`, 3, 0],
    ["an aborted input", `a|${THIRD}`, 1, 0],
    ["an aborted input with a lower id", `a|${Number(FIRST) - 1}`, 1, 0],
    ["no input", "", 1, 1],
  ] as const)("checks a key whose row has %s", ([, row, firstMs, missing]) => {
    const inputs = [...at(firstMs, FIRST), ...at(2, SECOND)];
    const keyed = inputs.map((each) => Object.assign(each, { key: "a" }));
    expect(truth(keyed, at(0, row), { form: "latest" })).toMatchObject({ accepted: 1, missing });
  });

  test("decodes Avro, but no record with another schema id", () => {
    const [first, second, unknown] = ["0182", "0184", "0986"].map((middle) =>
      Buffer.from(`00000000${middle}8095e789c604`, "hex").toString("latin1"),
    );
    expect(truth(at(0, first!, unknown!, second!), at(0, second!), { form: "avro" })).toMatchObject(
      { accepted: 2, missing: 1 },
    );
  });
});

describe("a pause that has ended", () => {
  function isStalled(
    inputs: StoredRecord[],
    output: StoredRecord[],
    { faults = [] as Observed["faults"], source = "topic:in" } = {},
  ): boolean {
    const observed = {
      ...RUN,
      inputs,
      outputs: [output],
      lastWaitMs: 100_000,
      endMs: 100_000,
      faults,
    };
    return truthOf({ inputs: source, outputs: ["topic:out"] }, observed).isStalled;
  }

  test("was a stall if one partition has waited for 90 s, also while another went on", () => {
    const other = { key: null, value: SECOND, timeMs: 45_000, partition: 1 };
    const output = [other, ...at(90_000, FIRST)];
    expect(isStalled([...at(0, FIRST), other], output)).toBe(true);
    const faults = [{ startMs: 90_000, endMs: 91_000 }];
    expect(isStalled([...at(0, FIRST), other], output, { faults })).toBe(true);
  });

  test("was no stall if it is an outage and a breaker's 60 s", () => {
    const faults = [{ startMs: 0, endMs: 35_000 }];
    expect(isStalled(at(0, FIRST), at(99_000, FIRST), { faults })).toBe(false);
  });

  test("was no stall if it is a start, or a restart that is as slow", () => {
    const inputs = [...at(-80_000, FIRST), ...at(0, SECOND)];
    const output = [...at(-1_000, FIRST), ...at(82_000, SECOND)];
    const after = (kind: string) => ({ faults: [{ kind, startMs: 0, endMs: 1_000 }] });
    expect(isStalled(inputs, output, after("application-crash"))).toBe(false);
    expect(isStalled(inputs, output, after("kill"))).toBe(true);
  });

  test("was no stall if the partition went on, or had only input that was lost", () => {
    const inputs = at(0, FIRST, SECOND);
    expect(isStalled(inputs, [...at(45_000, SECOND), ...at(90_000, FIRST)])).toBe(false);
    expect(isStalled([...at(0, FIRST), ...at(90_000, SECOND)], at(90_000, SECOND))).toBe(false);
  });

  test("was no stall at an invalid record, unless the application had got past that", () => {
    expect(isStalled(at(0, null, FIRST), at(90_000, FIRST))).toBe(false);
    const output = [...at(1_000, FIRST), ...at(90_000, SECOND)];
    expect(isStalled(at(0, null, FIRST, SECOND), output)).toBe(true);
  });

  test.for([
    ["after the end", 102_000],
    ["shortly before the end", 99_000],
  ] as const)("was no stall at an invalid record whose successor is seen %s", ([, seenMs]) => {
    const other = { key: null, value: SECOND, timeMs: 0, partition: 1 };
    const output = [...at(seenMs, FIRST), ...at(102_000, SECOND)];
    expect(isStalled([...at(0, null, FIRST), other], output)).toBe(false);
  });

  test.for([
    ["briefly", 95_000, 99_000],
    ["long before the end", 0, 70_000],
    ["long after it had stalled", 40_000, 99_000],
  ] as const)(
    "is no excuse for another partition if an invalid record blocked %s",
    ([, fromMs, toMs]) => {
      const other = { key: null, value: SECOND, timeMs: 0, partition: 1 };
      expect(isStalled([...at(fromMs, null, FIRST), other], at(toMs, FIRST))).toBe(true);
    },
  );

  test("was a stall of a producer that has accepted nothing", () => {
    const records = [...at(0, "a-1"), ...at(90_000, "b-1")];
    expect(isStalled(records, records, { source: "stdout:(.+)" })).toBe(true);
  });
});

test.each(["file:", "exec:cat "])("a line of %s has the time of its first sample", async (kind) => {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-lines-"));
  const now = vi.spyOn(Date, "now");
  onTestFinished(() => {
    now.mockRestore();
    rmSync(folder, { recursive: true });
  });
  const store = new LineStore(kind + join(folder, "out"));
  for (const timeMs of [1, 2, 3]) {
    now.mockReturnValue(timeMs);
    await store.sample();
    appendFileSync(join(folder, "out"), `after ${timeMs}\n`);
  }
  now.mockReturnValue(4);
  expect(store.read().map(({ timeMs }) => timeMs)).toEqual([2, 3, 4]);
});
