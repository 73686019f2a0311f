import { createOrdersTopic, kafka, orders, send } from "../shop.js";

await createOrdersTopic({ "flush.ms": "1000" });

const producer = kafka.producer();
await producer.connect();

for await (const order of orders(Infinity)) {
  await send(producer, { topic: "orders", messages: [order] });
}
await producer.disconnect();
