import { expect, test } from "holdfast-kafka/test";
import { connectProducer } from "./helpers.js";

test("a new controller replaces a leader that was the active controller", async ({ cluster }) => {
  const controller = await cluster.controller();
  const others = cluster.nodes.filter((node) => node !== controller);
  await cluster.createTopic("orders", { replicas: [controller, ...others] });
  await using producer = await connectProducer(cluster, { idempotent: true });

  await producer.send({ topic: "orders", messages: [{ key: "a", value: "before" }] });
  await controller.kill();
  await producer.send({ topic: "orders", messages: [{ key: "a", value: "after" }] });

  expect(others).toContain(await cluster.controller());
  expect(await cluster.readTopic("orders")).toMatchObject([
    { value: "before" },
    { value: "after" },
  ]);
});
