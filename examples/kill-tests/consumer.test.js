import { fork } from "node:child_process";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { connectProducer, startTestCluster, valuesIn } from "./helpers.js";

test.for([
  ["before", ["a", "c"]],
  ["after", ["a", "b", "b", "c"]],
])("a killed consumer that commits %s its work ships %j", async ([commit, shipped]) => {
  const cluster = await startTestCluster({ nodes: 1, topics: { orders: {}, shipments: {} } });
  const producer = await connectProducer(cluster);
  await producer.send({ topic: "orders", messages: ["a", "b", "c"].map((value) => ({ value })) });
  function startShipping(variables) {
    const env = { ...process.env, BROKERS: cluster.brokers.join(), COMMIT: commit, ...variables };
    const child = fork(new URL("shipping.js", import.meta.url), { env });
    onTestFinished(() => child.kill());
    return child;
  }

  await once(startShipping({ KILL_AT: "b" }), "exit");
  startShipping();

  await expect.poll(() => valuesIn(cluster, "shipments")).toEqual(shipped);
});
