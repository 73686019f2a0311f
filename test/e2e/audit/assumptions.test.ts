import { expect, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { WAIT } from "./support.ts";

test("a value that the user has set is no assumption, even if it equals the default", async () => {
  const topics = {
    bare: {},
    fsynced: { config: { "flush.messages": 1 } },
    replicated: { config: { "min.insync.replicas": 2 } },
  };
  await using cluster = await startCluster({ topics, ...WAIT });
  const producer = kafkaClient(...cluster.brokers).producer();
  await producer.connect();
  for (const topic of Object.keys(topics))
    await producer.send({ topic, messages: [{ value: "a" }] });
  await producer.disconnect();
  expect((await cluster.audit(WAIT)).assumptions).toMatchObject([
    { code: "min-isr", topics: ["bare", "fsynced"] },
    { code: "fsync", topics: ["bare", "replicated"] },
  ]);

  await cluster.node(1).restart({ config: { "log.flush.interval.messages": 1 } });
  expect((await cluster.audit(WAIT)).assumptions.map(({ message }) => message)).toEqual([
    `Assumed for bare, fsynced: min.insync.replicas=2. Kafka's default is 1: try profile: "kafka".`,
  ]);
});
