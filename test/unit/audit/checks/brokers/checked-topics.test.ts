import { expect, test } from "vitest";
import { Script } from "../support/script.ts";

const UNCHECKED = { verdict: "inconclusive", doubts: [{ code: "nothing-checked" }] };

test("an audit is inconclusive if every write was rejected", async () => {
  const script = new Script({ isCompacted: true });
  script.send(["a"], { result: "INVALID_RECORD" });
  expect(await script.audit()).toMatchObject({
    verdict: "inconclusive",
    doubts: [{ code: "failed-writes" }],
  });
});

test("an audit is inconclusive if all records were in a deleted topic", async () => {
  const script = new Script();
  script.send(["a"]);
  script.fetch(0, 0);
  script.createTopic();
  expect(await script.audit()).toMatchObject(UNCHECKED);
});

test("each named topic needs a record that was checked", async () => {
  const script = new Script();
  script.send(["a"]);
  expect((await script.audit({ topics: ["orders"] })).verdict).toBe("passed");
  const report = await script.audit({ topics: ["orders", "invoices"] });
  expect(report).toMatchObject(UNCHECKED);
  expect(report.doubts[0]?.reason).toMatch(/^No record of invoices was checked/);
});

test("the traffic and the losses of other topics do not count", async () => {
  const script = new Script();
  script.send(["a"], { acks: 1 });
  script.fetch(0, 0);
  script.elect(2, { keep: 0 });
  expect(await script.audit({ topics: ["orders"] })).toEqual(await script.audit());
  expect(await script.audit({ topics: ["invoices"] })).toMatchObject({
    ...UNCHECKED,
    findings: [],
    totals: { clientIds: [], sent: 0, delivered: 0 },
  });
});
