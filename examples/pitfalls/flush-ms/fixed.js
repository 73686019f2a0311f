import { createOrdersTopic, kafka, orders, send } from "../shop.js";

await createOrdersTopic({ "flush.messages": "1" });

const producer = kafka.producer();
await producer.connect();

for await (const order of orders(Infinity)) {
  await send(producer, { topic: "orders", messages: [order] });
}
await producer.disconnect();
