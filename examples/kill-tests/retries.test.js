import { expect, test } from "vitest";
import { connectProducer, startTestCluster, valuesIn } from "./helpers.js";

test("a retry stores a second copy, unless the producer is idempotent", async () => {
  const cluster = await startTestCluster({ nodes: 1, topics: { orders: {} } });
  async function sendAndLoseResponse(value, options) {
    const producer = await connectProducer(cluster, options);
    const fault = await cluster.injectRequestFault({
      api: "Produce",
      action: "drop-response",
      times: 1,
    });
    await producer.send({ topic: "orders", messages: [{ value }] });
    expect(await fault.hits()).toBe(1);
  }

  await sendAndLoseResponse("plain", { idempotent: false });
  await sendAndLoseResponse("idempotent", { idempotent: true });
  await expect(sendAndLoseResponse("failed", { retry: { retries: 0 } })).rejects.toThrow();

  expect(await valuesIn(cluster, "orders")).toEqual(["plain", "plain", "idempotent", "failed"]);
});
