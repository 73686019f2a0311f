import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import avro from "avsc";

const Order = avro.Type.forSchema({
  type: "record",
  name: "Order",
  fields: [
    { name: "orderId", type: "string" },
    { name: "customer", type: "string" },
  ],
});

/** Starts a service that responds to each posted order first, and then writes it as Avro. */
export async function startOrderService(producer) {
  let writes = Promise.resolve(); // A queue, because the idempotent producer needs one send at a time.
  const server = createServer(async (request, response) => {
    const order = await json(request);
    const messages = [{ key: order.customer, value: Order.toBuffer(order) }];
    response.writeHead(202).end();
    writes = writes.then(() => producer.send({ topic: "orders", messages })).catch(console.error);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${server.address().port}/orders`;
  return { url, close: () => server.close() };
}
