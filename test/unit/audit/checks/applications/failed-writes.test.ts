import { describe, expect, test } from "vitest";
import { Script } from "../support/script.ts";

const REJECTED = { result: "NOT_ENOUGH_REPLICAS" } as const;

describe.each([
  ["the only writes", [], []],
  ["the last writes", ["before"], []],
  ["followed by another write", ["before"], ["after"]],
])("two rejected records that are %s", (_name, before, after) => {
  test.each([
    [undefined, "inconclusive"],
    [0, "failed"],
    [1, "failed"],
    [2, "passed"],
    [3, "inconclusive"],
    [{ atMost: 1 }, "failed"],
    [{ atMost: 2 }, "passed"],
    [{ atMost: 3 }, "passed"],
  ])("with failedWrites %j are %s", async (failedWrites, verdict) => {
    const script = new Script();
    for (const key of before) script.send([key]);
    for (const key of ["retried", "retried", "other"]) script.send([key], REJECTED);
    for (const key of after) script.send([key]);
    expect(await script.audit({ failedWrites, topics: ["orders"] })).toMatchObject({ verdict });
  });
});

test("an expected failure does not excuse the loss of an acknowledged record", async () => {
  const script = new Script();
  script.send(["a"], { acks: 1 });
  script.elect(2, { keep: 0 });
  script.send(["b"], REJECTED);
  expect(await script.findings({ failedWrites: 1 })).toEqual([
    "error lost orders-0 1 at 0",
    "warning abandoned orders-0 1",
  ]);
});

test("a record that a retry has stored is no failed write", async () => {
  const script = new Script();
  script.send(["a"], REJECTED);
  script.send(["a"]);
  expect(await script.audit({ failedWrites: 0 })).toMatchObject({ verdict: "passed" });
  expect((await script.audit({ failedWrites: 1 })).doubts).toMatchObject([
    { reason: "0 records failed and were never stored, but the test expects 1." },
  ]);
});

test("an upper bound allows for a failed write that was stored", async () => {
  const script = new Script();
  script.send(["in flight"], { result: "REQUEST_TIMED_OUT", isStored: true });
  script.send(["rejected"], REJECTED);
  expect(await script.audit({ failedWrites: 2 })).toMatchObject({ verdict: "inconclusive" });
  expect(await script.audit({ failedWrites: { atMost: 2 } })).toMatchObject({ verdict: "passed" });
});

test("equal records that hide the number of failed writes are inconclusive", async () => {
  const script = new Script();
  script.send(["a"]);
  script.send(["a"], REJECTED);
  expect((await script.audit({ failedWrites: 0 })).doubts).toMatchObject([
    { code: "ambiguous-retries" },
  ]);
});

describe("a failed write in a transaction", () => {
  function failOneOfTwo(script = new Script()): Script {
    script.send(["stored"], { isTransactional: true, partition: 1 });
    script.send(["failed"], { isTransactional: true, ...REJECTED });
    return script;
  }

  test("is abandoned if the transaction commits without it", async () => {
    const script = failOneOfTwo();
    script.endTransaction("committed");
    const { verdict, findings } = await script.audit();
    expect(verdict).toBe("inconclusive");
    expect(findings).toMatchObject([{ kind: "abandoned", partition: 0, count: 1 }]);
    expect(findings[0]?.cause).toMatch(/^The Produce request with these records failed/);
  });

  test("is abandoned even if an aborted transaction has stored the record before", async () => {
    const script = new Script();
    script.send(["failed"], { isTransactional: true });
    script.endTransaction("aborted");
    failOneOfTwo(script).endTransaction("committed");
    expect(await script.findings()).toEqual(["warning abandoned orders-0 1"]);
  });

  test("is no finding if a retry stores it before the commit", async () => {
    const script = failOneOfTwo();
    script.send(["failed"], { isTransactional: true });
    script.endTransaction("committed");
    expect(await script.audit()).toMatchObject({ verdict: "passed", findings: [] });
  });

  test("is no finding if the transaction aborts, and the next one commits", async () => {
    const script = failOneOfTwo();
    script.endTransaction("aborted");
    script.send(["next"], { isTransactional: true });
    script.endTransaction("committed");
    expect(await script.audit()).toMatchObject({ verdict: "passed", findings: [] });
  });
});
