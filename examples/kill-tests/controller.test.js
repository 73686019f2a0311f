import { expect, test } from "vitest";
import { connectProducer, startTestCluster, valuesIn } from "./helpers.js";

test("a new controller replaces a leader that was also the active controller", async () => {
  const cluster = await startTestCluster();
  const controller = await cluster.controller();
  const others = [1, 2, 3].filter((id) => id !== controller.id);
  await cluster.createTopic("orders", { replicas: [controller.id, ...others] });
  const producer = await connectProducer(cluster, { idempotent: true });

  await producer.send({ topic: "orders", messages: [{ key: "a", value: "before" }] });
  await controller.kill();
  await producer.send({ topic: "orders", messages: [{ key: "a", value: "after" }] });

  expect(others).toContain((await cluster.controller()).id);
  expect(await valuesIn(cluster, "orders")).toEqual(["before", "after"]);
});
