import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "holdfast-kafka";
import kafkajs from "kafkajs";

await test("a producer that ignores errors drops an order while its ACL is revoked", async (t) => {
  const mayWrite = { user: "shop", operations: ["Write"], topic: "orders" };
  const cluster = await startCluster({
    topics: { orders: {} },
    security: { tls: true, sasl: "scram-sha-512", users: ["shop"], acls: [mayWrite] },
  });
  t.after(() => cluster.close());

  const producer = new kafkajs.Kafka(cluster.clientConfig("kafkajs")).producer();
  await producer.connect();
  // The bug: a failed send is only logged.
  const placeOrder = (key) =>
    producer
      .send({ topic: "orders", messages: [{ key, value: "1 book" }] })
      .catch((error) => console.log(error.message));

  await placeOrder("order-1");
  await cluster.rotateCertificate();
  await cluster.expireSessions();
  await placeOrder("order-2"); // kafkajs reconnects and retries.
  await cluster.revokeAcl(mayWrite);
  await placeOrder("order-3"); // No client retries an authorization error.
  await cluster.grantAcl(mayWrite);
  await placeOrder("order-4");
  await producer.disconnect();

  const { findings } = await cluster.audit();
  assert.deepEqual(
    findings.map(({ kind, sampleKeys, fault }) => [kind, sampleKeys, fault.kind]),
    [["abandoned", ["order-3"], "revoke-acl"]],
  );
});
