import { createOrdersTopic, kafka, orders, send } from "../shop.js";

await createOrdersTopic({ "min.insync.replicas": "1", "unclean.leader.election.enable": "false" });

const producer = kafka.producer();
await producer.connect();

for await (const order of orders()) {
  await send(producer, { topic: "orders", messages: [order] });
}
await producer.disconnect();
