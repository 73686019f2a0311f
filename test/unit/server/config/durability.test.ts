import { expect, test } from "vitest";
import { resolveConfig } from "../../../../src/server/config/config.ts";
import { describeDurability, durabilityOf } from "../../../../src/server/config/durability.ts";

const OFF = "acks do not wait for fsync (log.flush.interval.messages is not set)";

test.each([
  [{}, `acks=all requires 1 in-sync replica; ${OFF}`],
  [
    { "log.flush.interval.messages": 1 },
    "acks=all requires 1 in-sync replica; every ack waits for fsync (log.flush.interval.messages=1)",
  ],
  [
    { "log.flush.interval.messages": 1, "log.flush.interval.ms": 5 },
    "acks=all requires 1 in-sync replica; every ack waits for fsync (log.flush.interval.messages=1); " +
      "log.flush.interval.ms=5 has no effect, because log.flush.interval.messages=1 fsyncs every write",
  ],
  [
    { "log.flush.interval.messages": 100 },
    "acks=all requires 1 in-sync replica; up to 99 acknowledged records per partition may not be fsynced yet " +
      "(log.flush.interval.messages=100)",
  ],
  [
    { "log.flush.interval.ms": 1000 },
    `acks=all requires 1 in-sync replica; ${OFF}; ` +
      "log.flush.interval.ms=1000 fsyncs an acknowledged record within about 1000 ms",
  ],
  [
    { "log.flush.scheduler.interval.ms": 2000 },
    `acks=all requires 1 in-sync replica; ${OFF}; ` +
      "log.flush.interval.ms=2000 fsyncs an acknowledged record within about 2000 ms",
  ],
  [
    { "holdfast.profile": "durable", "min.insync.replicas": 1, "log.flush.interval.ms": 1000 },
    "acks=all requires 1 in-sync replica; acks do not wait for fsync " +
      "(log.flush.interval.ms replaces the durable profile's log.flush.interval.messages=1); " +
      "log.flush.interval.ms=1000 fsyncs an acknowledged record within about 1000 ms",
  ],
  [
    { "holdfast.profile": "kafka", "log.flush.interval.ms": 1000 },
    `acks=all requires 1 in-sync replica; ${OFF}; ` +
      "log.flush.interval.ms=1000 has no effect unless log.flush.scheduler.interval.ms is set, as on Kafka",
  ],
  [
    {
      "holdfast.profile": "kafka",
      "log.flush.interval.ms": 1000,
      "log.flush.scheduler.interval.ms": 5000,
    },
    `acks=all requires 1 in-sync replica; ${OFF}; ` +
      "log.flush.interval.ms=1000 with log.flush.scheduler.interval.ms=5000 fsyncs an acknowledged record within about 5000 ms, " +
      "once the broker has run for log.initial.task.delay.ms",
  ],
  [
    { "min.insync.replicas": 2 },
    `acks=all requires 2 in-sync replicas (or all replicas, if a topic has fewer); ${OFF}`,
  ],
  [
    { "holdfast.disk.page.cache": "process" },
    `acks=all requires 1 in-sync replica; ${OFF}; kill -9 loses unsynced writes, like a power loss ` +
      "(holdfast.disk.page.cache=process)",
  ],
])("describes the durability of %j", (values, expected) => {
  expect(lineOf(values).split("; failure handling")[0]).toBe(`Durability: ${expected}`);
});

const HOLDFAST_HANDLING =
  "failure handling is Holdfast's, which keeps some records that Kafka would lose " +
  "(for Kafka's, use the kafka profile or set holdfast.failure.handling=kafka on every node)";
const KAFKA_HANDLING = "failure handling is Kafka's (holdfast.failure.handling=kafka)";

test.each([
  [{}, HOLDFAST_HANDLING],
  [{ "holdfast.profile": "durable" }, HOLDFAST_HANDLING],
  [{ "holdfast.profile": "kafka" }, KAFKA_HANDLING],
  [{ "holdfast.profile": "kafka", "holdfast.failure.handling": "holdfast" }, HOLDFAST_HANDLING],
])("names the failure handling of %j", (values, expected) => {
  expect(lineOf(values).split("; ").at(-1)).toBe(expected);
});

test("names only the failure handling for a node that is not a broker", () => {
  const controller = {
    "process.roles": "controller",
    listeners: "CONTROLLER://:9093",
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": "1@localhost:9093",
  };
  expect(lineOf(controller)).toBe(`Durability: ${HOLDFAST_HANDLING}`);
});

function lineOf(values: Readonly<Record<string, string | number | undefined>>): string {
  const settings = Object.entries({ "node.id": 1, ...values });
  const { config } = resolveConfig(
    settings.map(([key, value]) => ({ key, value: String(value), where: "test" })),
  );
  return describeDurability(durabilityOf(config));
}
