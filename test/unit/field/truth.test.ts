import { describe, expect, test } from "vitest";
import { type StoredRecord, truthOf, type TruthSources } from "../../field/support/truth.ts";

const [FIRST, SECOND, THIRD] = ["10000000000001", "10000000000002", "10000000000003"];

function at(timeMs: number, ...values: (string | null)[]): StoredRecord[] {
  return values.map((value) => ({ key: FIRST, value, timeMs, partition: 0 }));
}

/** The first step is at 0 s, and the end at 30 s. */
function truth(
  inputs: StoredRecord[],
  output: StoredRecord[],
  sources: Partial<TruthSources> = {},
) {
  const observed = { inputs, outputs: [output], firstStepMs: 0, endMs: 30_000 };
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
  test("leaves out the probes before a consumer has started, but no later input", () => {
    expect(truth(at(-1, FIRST, SECOND, THIRD), at(0, SECOND))).toMatchObject({
      accepted: 2,
      missing: 1,
    });
  });

  test("leaves out the input that waits behind an invalid record, but none that was passed", () => {
    const inputs = at(0, FIRST, null, SECOND, THIRD);
    expect(truth(inputs, at(0, FIRST))).toMatchObject({ accepted: 1, missing: 0 });
    expect(truth(inputs, at(0, FIRST, THIRD))).toMatchObject({ accepted: 3, missing: 1 });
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
