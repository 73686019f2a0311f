import { expect, test } from "vitest";
import { Script } from "./support/script.ts";

// Each script is a correct application that resembles a faulty one.

test("heartbeats among unique records are not duplicates, even while a node is down", async () => {
  const script = new Script();
  script.fault("kill", [3], { durationMs: 10_000 });
  for (let count = 0; count < 3; count += 1) {
    script.send(["heartbeat"]);
    script.sendUnique(10, { partition: 1 });
  }
  expect(await script.findings()).toEqual([]);
});

test("a transaction that is repeated in another order has no reordered record", async () => {
  const script = new Script();
  script.send(["a"], { isTransactional: true, result: "NOT_ENOUGH_REPLICAS" });
  script.endTransaction("aborted");
  for (const key of ["b", "a"]) script.send([key], { isTransactional: true });
  script.endTransaction("committed");
  expect(await script.findings()).toEqual([]);
});

test("an aborted transaction is not lost if the ledger lacks its abort", async () => {
  const script = new Script();
  script.send(["a"], { isTransactional: true });
  script.endTransaction("aborted");
  script.events.pop();
  script.incomplete.push("The ledger of node 2 is truncated.");
  script.send(["b"], { isTransactional: true });
  script.endTransaction("committed");
  expect(await script.findings()).toEqual([]);
});

test("a transaction that an idle producer begins during the audit is not hanging", async () => {
  const script = new Script();
  script.initTransactions(10_000);
  script.send(["a"], { isTransactional: true });
  script.endTransaction("committed");
  script.wait(60_000);
  script.send(["b"], { isTransactional: true, result: "pending", isStored: true });
  expect(await script.findings()).toEqual([]);
});

test("a record is not abandoned while its retry may be waiting for its partition", async () => {
  const script = new Script();
  script.send(["a"], { result: "NOT_ENOUGH_REPLICAS" });
  script.send(["b"], { partition: 1 });
  expect(await script.findings()).toEqual([]);
  script.wait(120_000);
  expect(await script.findings()).toEqual(["warning abandoned orders-0 1"]);
});

test.each(["NOT_ENOUGH_REPLICAS", "INVALID_RECORD"] as const)(
  "a last write that failed with %s is no finding, but is inconclusive until it is stored",
  async (result) => {
    const script = new Script();
    script.send(["a"]);
    script.send(["b"], { result });
    expect(await script.audit()).toMatchObject({
      verdict: "inconclusive",
      findings: [],
      doubts: [{ reason: "1 record failed and had not been sent again when the audit began." }],
    });
    script.send(["b"]);
    expect(await script.audit()).toMatchObject({ verdict: "passed" });
  },
);

test("an offset reset is not a skip if the admin client shares the consumer's id", async () => {
  const script = new Script();
  script.sendUnique(10);
  script.join();
  script.fetch(0, 2);
  script.commit(3);
  script.commit(10, { memberId: "" });
  expect(await script.findings()).toEqual([]);
});

test("an offset reset is not counted with the seek right before it", async () => {
  const script = new Script();
  script.sendUnique(10);
  script.join();
  script.fetch(0, 2);
  script.commit(3);
  script.commit(5);
  script.commit(10, { clientId: "admin", memberId: "" });
  expect(await script.findings()).toEqual(["error skipped orders-0 2 at 3-4"]);
});

test.each([
  ["has them again", 10],
  ["never had them", 4],
])("records that retention deleted are no finding if the next leader %s", async (_name, keep) => {
  const script = new Script();
  script.sendUnique(10);
  script.join();
  script.fetch(0, 2);
  script.commit(3);
  // The consumer's position is out of range, so it looks up the log start offset.
  script.events.push({
    kind: "list-offsets",
    partitions: [
      { target: "earliest", offset: 10, topic: "orders", topicId: "id-0", partition: 0 },
    ],
    timeMs: script.wait(10),
    nodeId: 1,
    connectionId: "1/reader",
    clientId: "reader",
  });
  script.commit(10);
  script.elect(2, { keep, isUnclean: true });
  expect(await script.findings()).toEqual([]);
});
