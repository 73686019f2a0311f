import { createHash } from "node:crypto";
import kafkajs, { type KafkaConfig } from "kafkajs";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  type Cluster,
  type ClusterOptions,
  observeCluster,
  startCluster,
} from "../../../src/index.ts";
import { FAST_FAILOVER } from "./kafkajs.ts";

/** Starts a cluster with the topic `orders`, and returns a function that writes a value there. */
async function start(
  options: ClusterOptions,
  client: Partial<KafkaConfig> = {},
  { idempotent = false } = {},
) {
  const cluster = await startCluster({ profile: "durable", topics: { orders: {} }, ...options });
  const config = { brokers: cluster.brokers, logLevel: kafkajs.logLevel.NOTHING, ...client };
  const producer = new kafkajs.Kafka(config).producer({
    allowAutoTopicCreation: false,
    idempotent,
  });
  // A disconnect waits for the requests in flight, which end with the cluster.
  onTestFinished(() => cluster.close().then(() => producer.disconnect()));
  await producer.connect();
  const write = (value: string | Buffer) =>
    producer.send({ topic: "orders", messages: [{ value }] });
  return { cluster, write };
}

async function observe({ brokers }: Cluster) {
  const observed = await observeCluster({ brokers });
  onTestFinished(() => observed.close());
  return observed;
}

function silenceWarnings(): void {
  const warn = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => warn.mockRestore());
}

function failure(code: string, pattern: RegExp) {
  return { code, message: expect.stringMatching(pattern) as string };
}

describe.for([
  { name: "the kit", open: (cluster: Cluster) => Promise.resolve(cluster) },
  { name: "an observer", open: observe },
])("the traffic of $name", ({ open }) => {
  test("finds a duplicate among JSON and binary records, and ends with close()", async () => {
    const { cluster, write } = await start({ nodes: 1 });
    const subject = await open(cluster);
    await write(Buffer.of(0xff));
    const traffic = subject.keepSending("orders", (orderId) => write(JSON.stringify({ orderId })));
    const rule = { api: "Produce", action: "drop-response", times: 1 } as const;
    await (await cluster.injectRequestFault(rule)).waitForHit();
    await traffic.waitForAcks(5);
    expect(await traffic.stop()).toMatchObject({
      failed: [],
      lost: [],
      duplicated: [expect.any(String)],
    });

    const forgotten = subject.keepSending("orders", async () => {});
    await subject.close();
    await expect(forgotten.waitForAcks(1)).rejects.toMatchObject({ code: "CLOSED" });
  });

  test("tells a loss of everything from hashed ids and from a misspelled topic", async () => {
    silenceWarnings();
    const { cluster, write } = await start({ nodes: 1 });
    const subject = await open(cluster);
    async function sendFive(topic: string, send: (id: string) => Promise<unknown>) {
      const traffic = subject.keepSending(topic, send);
      await traffic.waitForAcks(5);
      return traffic;
    }

    const differing = await sendFive("orders", (id) =>
      write(`a ${id}`).then(() => write(`b ${id}`)),
    );
    await expect(differing.stop()).rejects.toMatchObject(
      failure("INVALID_ARGUMENT", /offset 0 of partition 0: .*'a (.{36})'.* and offset 1 .*'b \1'/),
    );
    const hashing = await sendFive("orders", (id) => write(createHash("md5").update(id).digest()));
    await expect(hashing.stop()).rejects.toMatchObject(
      failure("INVALID_ARGUMENT", /must not be hashed/),
    );
    const dropping = await (await sendFive("orders", async () => {})).stop();
    expect(dropping.lost).toEqual(dropping.acknowledged);
    const misspelled = await sendFive("odrers", write);
    await expect(misspelled.stop()).rejects.toMatchObject(failure("NOT_FOUND", /"odrers"/));

    const traffic = await sendFive("orders", write);
    const { acknowledged } = await traffic.stop();
    await cluster.node(1).wipeDisk();
    await cluster.node(1).start();
    expect((await traffic.stop()).lost).toEqual(acknowledged);
  });

  test("follows the ids through a consumer, and tells its loss from its stall", async () => {
    const topics = { orders: { partitions: 2 }, invoices: {} };
    const { cluster, write } = await start({ nodes: 1, topics });
    const kafka = new kafkajs.Kafka({
      brokers: cluster.brokers,
      logLevel: kafkajs.logLevel.NOTHING,
    });
    const [consumer, producer] = [
      kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 100 }),
      kafka.producer(),
    ];
    onTestFinished(() => consumer.disconnect().then(() => producer.disconnect()));
    await producer.connect();
    await consumer.subscribe({ topic: "orders", fromBeginning: true });
    const dropped = new Set<string>();
    await consumer.run({
      async eachMessage({ message: { value } }) {
        if (!dropped.has(String(value)))
          await producer.send({ topic: "invoices", messages: [{ value }] });
      },
    });
    const subject = await open(cluster);
    async function sendFive(send: (id: string) => Promise<unknown>) {
      const traffic = subject.keepSending("orders", send, { sink: "invoices" });
      await traffic.waitForAcks(5);
      return traffic;
    }

    expect(await (await sendFive(write)).stop()).toMatchObject({ lost: [], duplicated: [] });
    const dropping = await sendFive((id) =>
      write(dropped.size === 0 ? [...dropped.add(id)][0]! : id),
    );
    // Until the consumer has committed past the id, it counts as stalled.
    const lostIn = () => dropping.stop({ timeoutMs: 100 }).then(({ lost }) => lost, String);
    await expect.poll(lostIn, { timeout: 60_000 }).toEqual([...dropped]);

    consumer.pause([{ topic: "orders" }]);
    const stalled = await sendFive(write);
    await expect
      .poll(() => stalled.stop({ timeoutMs: 100 }).catch(String), { timeout: 60_000 })
      .toMatch(/stalled, .*Group billing has a lag of \d+ in orders-\d.*still has a member/);
  });

  test("reads past the limit of readTopic(), and past the end of a page", async () => {
    const { cluster, write } = await start({
      nodes: 1,
      profile: "kafka",
      topics: { orders: { partitions: 2 } },
    });
    const producer = new kafkajs.Kafka({ brokers: cluster.brokers }).producer();
    onTestFinished(() => producer.disconnect());
    await producer.connect();
    const filler = Array.from({ length: 1000 }, () => ({ value: "filler" }));
    const traffic = (await open(cluster)).keepSending("orders", async (id) => {
      await producer.send({ topic: "orders", messages: filler });
      await write(id.padStart(1_000_000));
    });
    await traffic.waitForAcks(70);
    expect(await traffic.stop()).toMatchObject({ failed: [], lost: [], duplicated: [] });
  });

  test("that begins in an outage does not take an older record for its own", async () => {
    silenceWarnings();
    const nodes = [{}, { roles: ["broker" as const] }];
    const { cluster, write } = await start({ nodes, topics: { orders: { replicas: [2] } } });
    const subject = await open(cluster);
    await write("an older record");
    await cluster.node(2).stop();

    const dropping = subject.keepSending("orders", async () => {});
    await dropping.waitForAcks(5);
    await cluster.node(2).start();
    const { acknowledged, lost } = await dropping.stop();
    expect(lost).toEqual(acknowledged);
  });

  test("does not take a topic for new because the only running broker has missed it", async () => {
    silenceWarnings();
    const nodes = [{}, { roles: ["broker" as const] }];
    const { cluster, write } = await start({ nodes, topics: {} });
    const subject = await open(cluster);
    await cluster.isolate(2);
    await cluster.createTopic("orders", { replicas: [1] });
    await write("an older record");
    await cluster.node(1).kill();

    const dropping = subject.keepSending("orders", async () => {});
    await dropping.waitForAcks(5);
    await cluster.heal();
    await cluster.node(1).start();
    const { acknowledged, lost } = await dropping.stop();
    expect(lost).toEqual(acknowledged);
  });
});

test("finds the record that kafkajs drops after it has stored another of the send twice", async () => {
  const { cluster, write } = await start(
    { nodes: 1, topics: { orders: { partitions: 2 } } },
    {},
    { idempotent: true },
  );
  // kafkajs retries a record without a key on the other partition, and then reuses its sequence number on the first.
  const sent: string[] = [];
  async function writeLines(id: string) {
    if (sent.push(id) === 2)
      await cluster.injectRequestFault({ api: "Produce", action: "drop-response", times: 1 });
    for (const line of [1, 2, 3]) await write(`line ${line} of ${id}`);
  }
  const traffic = cluster.keepSending("orders", writeLines, { recordsPerSend: 3 });
  await traffic.waitForAcks(5);
  expect(await traffic.stop()).toMatchObject({ lost: [sent[1]], duplicated: [sent[1]] });
});

test("a wait's error says that the client is stuck on a paused leader that has been replaced", async () => {
  const topics = { orders: { replicas: [1, 2, 3] } };
  const client = { enforceRequestTimeout: false, retry: { retries: 0 } };
  const { cluster, write } = await start({ topics, config: FAST_FAILOVER }, client);
  const own = cluster.keepSending("orders", write);
  const observed = (await observe(cluster)).keepSending("orders", write);
  await Promise.all([own.waitForAcks(5), observed.waitForAcks(5)]);
  await cluster.node(1).pause();
  await cluster.waitForLeaderChange("orders", 0, { from: 1 });

  await expect(own.waitForAcks(5, { timeoutMs: 100 })).rejects.toMatchObject(
    failure(
      "TIMEOUT",
      /Node 1 was paused\. Node 1 is outside the ISR .*no Produce request.*stuck on the old leader, node 1: see "Any/,
    ),
  );
  await expect(observed.waitForAcks(5, { timeoutMs: 100 })).rejects.toMatchObject(
    failure(
      "TIMEOUT",
      /Node 1 is outside the ISR .*Node 1 is unavailable.*stuck on the old leader, node 1: see "Any/,
    ),
  );

  await cluster.configureTopic("orders", { "min.insync.replicas": 3 });
  await expect(observed.waitForAcks(5, { timeoutMs: 100 })).rejects.toMatchObject(
    failure(
      "TIMEOUT",
      /The ISR of orders-0 is below min.insync.replicas=3, so writes with acks=all fail.$/,
    ),
  );
});

test("a wait's error gives the response that a retrying client hides, and stop() the faults that never hit", async () => {
  const { cluster, write } = await start(
    { nodes: 1 },
    { retry: { retries: 1000, maxRetryTime: 50 } },
  );
  const rule = { api: "Produce", action: "error", error: "NOT_ENOUGH_REPLICAS" } as const;
  const fault = await cluster.injectRequestFault(rule);
  const traffic = cluster.keepSending("orders", write);
  const timeOut = () => traffic.waitForAcks(1, { timeoutMs: 200 }).catch(String);
  await expect
    .poll(timeOut, { timeout: 60_000 })
    .toMatch(
      /Active faults: Produce requests .*Its last response had the error NOT_ENOUGH_REPLICAS/,
    );
  await fault.remove();
  await traffic.stop();

  // The hits of an earlier fault are no evidence for the next traffic.
  const next = cluster.keepSending("orders", write);
  await (await cluster.injectRequestFault({ api: "EndTxn", action: "blackhole" })).remove();
  await cluster.node(1).injectDiskFault({ fault: { kind: "error" }, path: "invoices-0/*.log" });
  await next.waitForAcks(1);
  await expect(next.stop()).rejects.toMatchObject(
    failure("INVALID_STATE", /nothing was tested: request fault 2, .*; disk fault 3, /),
  );
});
