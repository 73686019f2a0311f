import { expect, test } from "vitest";
import { startTarget } from "../../../src/kit/control/client/start-cluster.ts";
import { send } from "../kit/kafkajs.ts";
import { FAST_START } from "./support.ts";

test.for([
  [{}, 1],
  [{ "log.flush.scheduler.interval.ms": 100 }, 0],
] as const)("flush.ms on Apache Kafka with %j gets %i warnings", async ([config, count]) => {
  const topics = { orders: { config: { "flush.ms": 1000 } } };
  const owned = await startTarget({
    target: "kafka",
    nodes: 1,
    config: { ...FAST_START, ...config },
    topics,
  });
  await using cluster = owned.cluster;
  await send(cluster, "orders", "a");
  const codes = (await cluster.audit()).warnings.map(({ code }) => code);
  expect(codes).not.toContain("configs-unreadable");
  expect(codes.filter((code) => code === "flush-ms-ignored")).toHaveLength(count);
});
