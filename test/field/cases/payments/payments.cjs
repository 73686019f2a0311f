// Charges each order exactly once at an HTTP service, which ignores a repeated Idempotency-Key.
const { consume, retry } = require("./shop.cjs");

async function charge(order) {
  const response = await fetch(process.env.SERVICE_URL, {
    method: "POST",
    headers: { "Idempotency-Key": `order-${order.id}` },
    body: JSON.stringify(order),
    signal: AbortSignal.timeout(5000),
  });
  await response.arrayBuffer();
  if (!response.ok) throw new Error(`The service responded with ${response.status}.`);
}

void consume({
  async eachMessage({ message, heartbeat }) {
    const order = JSON.parse(message.value);
    await retry(() => charge(order), { heartbeat });
  },
});
