import type { Kafka } from "kafkajs";
import { describe, expect, test } from "vitest";
import { until } from "../../support/until.ts";
import { MIB, Target } from "./support.ts";

const ATTACKERS = 150;
/** The broker's memory budget for all clients together. */
const BUDGET_BYTES = 64 * MIB;
/**
 * Allowed memory growth beyond the budget: responses started just before the budget ran out, and
 * uncollected garbage.
 */
const MAX_OVERHEAD_BYTES = 256 * MIB;
/**
 * Records in the topic "large" (see attack.mjs). One Fetch response with all of them would use up
 * the budget.
 */
const RECORDS = 64;
const RECORD_BYTES = 1_000_000;
/**
 * Topics that make the Metadata response large. The broker must fill every attacker's socket buffers
 * before it holds any memory, and long names do that with far less CPU time than many partitions.
 */
const LONG_NAMES = Array.from({ length: 250 }, (_, index) => String(index).padEnd(249, "x"));

async function createLargeTopics(kafka: Kafka): Promise<void> {
  const admin = kafka.admin();
  const producer = kafka.producer();
  await Promise.all([admin.connect(), producer.connect()]);
  const topics = ["large", ...LONG_NAMES].map((topic) => ({ topic, numPartitions: 1 }));
  await admin.createTopics({ timeout: 60_000, topics });
  const message = { value: Buffer.alloc(RECORD_BYTES, "x") };
  for (let count = 0; count < RECORDS; count += 1) {
    await producer.send({ topic: "large", messages: [message] });
  }
  await Promise.all([admin.disconnect(), producer.disconnect()]);
}

describe(`${ATTACKERS} clients that send requests and never read the responses`, () => {
  const target = new Target({ "queued.max.request.bytes": BUDGET_BYTES }, createLargeTopics);
  const hasDisconnectedSince = async (position: number) =>
    (await target.logs()).includes("holds memory needed by other clients", position);

  test.each(["deaf-fetch", "deaf-metadata"])(
    "%s: memory stays bounded, they are disconnected, and well-behaved clients keep working",
    async (kind) => {
      const before = target.residentBytes();
      const outputStart = (await target.logs()).length;
      target.resetPeakMemory();
      await target.underAttack(kind, ATTACKERS, async () => {
        const isBudgetHalfUsed = async () => (await target.usedBytes()) > BUDGET_BYTES / 2;
        await until(isBudgetHalfUsed, "the attackers hold half of the memory budget");
        const startMs = performance.now();
        await target.produceAndConsume(`beside-${kind}`);
        const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
        const growth = target.residentBytes("VmHWM") - before;
        console.log(
          `${kind}: peak growth ${(growth / MIB).toFixed(1)} MiB; well-behaved client took ${seconds} s`,
        );
        expect(growth).toBeLessThan(BUDGET_BYTES + MAX_OVERHEAD_BYTES);
        await until(
          () => hasDisconnectedSince(outputStart),
          "the broker has disconnected an attacker",
        );
      });
    },
  );
});
