import { readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { toHaveNoDataLoss } from "../../../src/runners/matchers.ts";
import { edited } from "../../support/edited-example.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { codeBlocksOf } from "../../support/markdown.ts";
import { PYTHON } from "../../support/python.ts";
import { run } from "../run/support.ts";
import { EARLIEST, senderTo, startWorker } from "./share-workers.ts";

expect.extend({ toHaveNoDataLoss });

const SLOW = { timeout: 60_000 };
let cluster: Cluster;

beforeAll(async () => {
  const config = { "group.share.min.record.lock.duration.ms": 1000 };
  cluster = await startCluster({ nodes: 1, profile: "durable", config });
});
afterAll(() => cluster.close());

async function startQueue(
  name: string,
  style: string,
  config: Record<string, string | number>,
  on = cluster,
) {
  await on.createTopic(name, { partitions: 1 });
  await on.configureGroup(name, config);
  return { send: await senderTo(on, name), ...startWorker(on, name, style) };
}

/** Resolves with the message of the matcher, or with null if it passes. */
async function complaintAbout(name: string, style: string, config = {}): Promise<string | null> {
  const { send, sink } = await startQueue(name, style, { ...EARLIEST, ...config });
  const traffic = cluster.keepSending(name, send, { sink });
  await traffic.waitForAcks(30);
  await expect.poll(sink, SLOW).not.toHaveLength(0);
  return expect(traffic)
    .toHaveNoDataLoss({ timeoutMs: 5_000 })
    .then(() => null, String);
}

test("a worker that retries in place passes", async () => {
  expect(await complaintAbout("retries", "retry")).toBeNull();
});

test("a worker that releases a record loses it at the limit", async () => {
  expect(await complaintAbout("releases", "release")).toMatch(
    /Each was delivered 5 times within [\d,]+ ms.*had released them.*Fix: Retry a failed call in place.*"dlq\."/s,
  );
});

test("implicit acknowledgement accepts a record whose write has failed", async () => {
  expect(await complaintAbout("implicit", "implicit")).toMatch(
    /The worker then accepted them without their output/,
  );
});

test.for([
  ["copied", true, []],
  ["bare", false, ["dropped-at-limit"]],
] as const)("a dead letter that is %s", async ([, copies, codes]) => {
  // An audit of only some topics does not read the dead letters.
  await using own = await startCluster({ nodes: 1, profile: "durable" });
  await own.createTopic("dlq.jobs", { config: { "errors.deadletterqueue.group.enable": true } });
  const config = {
    ...EARLIEST,
    "errors.deadletterqueue.topic.name": "dlq.jobs",
    "errors.deadletterqueue.copy.record.enable": String(copies),
  };
  const { send } = await startQueue("jobs", "release", config, own);
  await send("1");
  await expect.poll(() => own.readTopic("dlq.jobs"), SLOW).toHaveLength(1);
  expect((await own.audit()).doubts.map(({ code }) => code)).toEqual(codes);
});

test("a job that outlasts its lock is repeated, unless the lock is longer", async () => {
  const startWith = async (name: string, lockMs: number) => {
    const limits = { "share.record.lock.duration.ms": lockMs, "share.delivery.count.limit": 2 };
    const { send, sink } = await startQueue(name, "slow", { ...EARLIEST, ...limits });
    await send("1");
    await send("2");
    await expect.poll(() => new Set(sink()).size, SLOW).toBe(2);
    return { sink, audit: () => cluster.audit({ topics: [name] }) };
  };
  const short = await startWith("short-lock", 1_000);
  await expect.poll(() => short.sink().length, SLOW).toBeGreaterThan(2);
  const long = await startWith("long-lock", 30_000);
  expect([long.sink(), (await long.audit()).verdict]).toEqual([["1", "2"], "passed"]);
});

test.for([
  ["read_uncommitted", "Set share.isolation.level=read_committed on the group."],
  ["read_committed", undefined],
])("an aborted record under %s", async ([level = "", fix]) => {
  const { send, sink } = await startQueue(level, "retry", {
    ...EARLIEST,
    "share.isolation.level": level,
  });
  const producer = kafkaClient(...cluster.brokers).producer({
    transactionalId: level,
    idempotent: true,
  });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic: level, messages: [{ value: "aborted" }] });
  await transaction.abort().finally(() => producer.disconnect());
  await send("1");
  await expect.poll(sink, SLOW).toContain("1");
  const { findings } = await cluster.audit({ topics: [level] });
  expect(findings[0]?.fix.text.slice(0, fix?.length)).toBe(fix);
});

test("the manual shows the example's files", () => {
  const blocks = codeBlocksOf("docs/testing/queues.md");
  const file = (name: string) => readFileSync(`examples/queue-worker/${name}`, "utf8");
  expect(file("worker.py")).toContain(blocks[0]!.text);
  expect(file("holdfast.yaml").trim()).toBe(blocks[1]!.text.trim());
});

const FIXED = { "        return AcknowledgeType.RELEASE  # The bug\n": "" };

test.for([
  ["loses the orders that it releases", {}, EARLIEST, ["write-rejection"], ["exhausted"]],
  ["passes without its bug", FIXED, EARLIEST, ["write-rejection", "recreated-topic"], []],
  ["skips orders if its group starts at the end", FIXED, {}, ["recreated-topic"], ["reset-to-end"]],
] as const)(
  "the manual's worker %s",
  { timeout: 180_000 },
  async ([, edits, config, faults, causes]) => {
    const source = edited(readFileSync("examples/queue-worker/worker.py", "utf8"), edits);
    const { verdict, findings } = await run({
      command: [PYTHON, "-c", source],
      topics: { orders: { partitions: 3 }, invoices: { partitions: 3 } },
      groups: { billing: { config } },
      feed: "topic:orders",
      expect: ["topic:invoices"],
      faults,
      ...(causes.length > 0 && { recoveryTimeoutMs: 10_000 }),
    });
    const errors = findings.filter(({ severity }) => severity === "error");
    // The client fails some sends itself, so no request shows the error that has preceded their release.
    const codes = errors.map(({ causeCode }) => causeCode.replace(/(?<=^exhausted)-.*/, ""));
    expect([verdict, [...new Set(codes)]]).toEqual([
      causes.length > 0 ? "failed" : "passed",
      causes,
    ]);
  },
);
