import { expect, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { send } from "../kit/kafkajs.ts";
import { WAIT } from "./support.ts";

const FSYNC = { "log.flush.interval.messages": 1 };

test("a value that the user has set is no assumption, even if it equals the default", async () => {
  const topics = {
    bare: {},
    fsynced: { config: { "flush.messages": 1 } },
    replicated: { config: { "min.insync.replicas": 2 } },
  };
  await using cluster = await startCluster({ profile: "durable", topics, ...WAIT });
  for (const topic of Object.keys(topics)) await send(cluster, topic, "a");
  expect((await cluster.audit(WAIT)).assumptions).toMatchObject([
    { code: "min-isr", topics: ["bare", "fsynced"] },
    { code: "fsync", topics: ["bare", "replicated"] },
  ]);

  // The other nodes still have the default.
  await cluster.node(1).restart({ config: FSYNC });
  const { assumptions } = await cluster.audit({ topics: ["replicated"], ...WAIT });
  expect(assumptions.map(({ message }) => message)).toEqual([
    `Assumed for replicated: fsync of every write. Kafka's default is none: try profile: "kafka".`,
  ]);
});

test("a broker config of the whole cluster is no assumption", async () => {
  await using cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    config: FSYNC,
    topics: { bare: {} },
    ...WAIT,
  });
  await send(cluster, "bare", "a");
  expect(await cluster.audit(WAIT)).toMatchObject({ ok: true, assumptions: [] });
});
