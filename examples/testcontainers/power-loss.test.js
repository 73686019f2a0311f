import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import kafkajs from "kafkajs";
import { GenericContainer, Wait } from "testcontainers";

const { Kafka, logLevel, Partitioners } = kafkajs;

const CONTROL_PORT = 9090;
const CLIENT_PORTS = [9092, 9192, 9292];

/** Starts three nodes in one container. These steps are the same for Testcontainers in any language. */
async function startHoldfast() {
  const token = randomUUID();
  const container = await new GenericContainer("holdfast")
    .withCommand(["cluster"])
    .withEnvironment({ HOLDFAST_CONTROL_TOKEN: token })
    .withExposedPorts(CONTROL_PORT, ...CLIENT_PORTS)
    .withWaitStrategy(Wait.forHttp("/readyz", CONTROL_PORT))
    .start();
  const addressOf = (port) => `${container.getHost()}:${container.getMappedPort(port)}`;

  async function control(operation, input) {
    const response = await fetch(`http://${addressOf(CONTROL_PORT)}/v1/${operation}`, {
      method: "POST",
      headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
      body: JSON.stringify(input),
    });
    const output = await response.json();
    if (!response.ok) throw new Error(output.message);
    return output;
  }

  // Docker has mapped the ports at random. Tell each broker where its clients reach it.
  const brokers = CLIENT_PORTS.map(addressOf);
  await control("advertise", { addresses: { 1: brokers[0], 2: brokers[1], 3: brokers[2] } });
  return { container, brokers, control };
}

await test("an acknowledged record survives a power loss on all nodes", async (t) => {
  const { container, brokers, control } = await startHoldfast();
  t.after(() => container.stop());
  await control("create-topic", { topic: "orders" });

  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  await producer.send({ topic: "orders", acks: -1, messages: [{ value: "order 1" }] });
  await producer.disconnect();

  await control("power-off", { nodes: ["all"] });
  await control("start", { nodes: ["all"] });
  await control("wait-until-healthy", {});

  const { records } = await control("read-topic", { topic: "orders" });
  const values = records.map(({ value }) => value);
  assert.deepEqual(values, ["order 1"]);
});
