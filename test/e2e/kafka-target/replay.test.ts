import { expect } from "vitest";
import { messageOf } from "../../../src/client/errors.ts";
import { breakdownsIn } from "../../../src/audit/report/summary/verdict.ts";
import { DEFAULT_KAFKA_VERSION } from "../../../src/kit/targets/kafka/distribution.ts";
import { findJava } from "../../../src/kit/targets/kafka/java.ts";
import { run } from "../../../src/index.ts";
import { kindsOf, PRODUCER_WORDS, test } from "../run/support.ts";
import { FAST_START } from "./support.ts";

test("a plan of one step loses acks=1 records on Apache Kafka", async ({ skip }) => {
  await findJava(DEFAULT_KAFKA_VERSION).catch((error: unknown) => skip(messageOf(error)));
  const report = await run({
    target: "kafka",
    command: [...PRODUCER_WORDS, "--acks", "1"],
    topics: { orders: {} },
    config: {
      ...FAST_START,
      "broker.session.timeout.ms": 3_000,
      "broker.heartbeat.interval.ms": 500,
    },
    plan: { version: 1, steps: [{ scenario: "unreplicated-tail" }] },
    service: true,
  });
  expect(report.target).toEqual({ kind: "kafka", name: `Apache Kafka ${DEFAULT_KAFKA_VERSION}` });
  expect(breakdownsIn(report)).toEqual([]);
  expect(report.run.scenarios).toMatchObject([{ metTraffic: true }]);
  expect(kindsOf(report)).toContain("lost");
});
