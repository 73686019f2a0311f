import { expect } from "vitest";
import { FAST_FAILOVER } from "../kit/kafkajs.ts";
import { PIPELINE_WORDS, run, test } from "./support.ts";

test("with the kafka profile, a topic without configs loses records, but the feed's topic does not", async () => {
  const { verdict, findings } = await run({
    profile: "kafka",
    // The power loss also destroys the group's commits. Copying the redelivered input again would restore the lost output.
    command: [...PIPELINE_WORDS, "--deduplicate"],
    feed: "topic:orders",
    expect: ["topic:invoices"],
    faults: ["isr-shrink-power-loss"],
    recoveryTimeoutMs: 10_000,
    config: {
      ...FAST_FAILOVER,
      "group.initial.rebalance.delay.ms": 0,
      "offsets.topic.num.partitions": 1,
      "transaction.state.log.num.partitions": 1,
      // Prevent age-based writeback on a slow machine.
      "holdfast.disk.page.cache.age.ms": 3_600_000,
    },
  });
  const losses = findings.filter(({ kind }) => kind === "lost");
  expect(verdict).toBe("failed");
  expect(new Set(losses.map(({ topic }) => topic))).toEqual(new Set(["invoices"]));
  expect(losses.flatMap(({ fix }) => fix.configs)).toContainEqual(
    expect.objectContaining({ name: "min.insync.replicas", value: "2" }),
  );
});
