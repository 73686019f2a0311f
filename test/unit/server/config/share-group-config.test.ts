import { expect, test } from "vitest";
import { BUILT_IN_CONFIG, resolveConfig } from "../../../../src/server/config/config.ts";
import { shareGroupConfigOf } from "../../../../src/server/config/share-group-config.ts";

const { config } = resolveConfig(BUILT_IN_CONFIG);
const configWith = (overrides: Record<string, string>) =>
  shareGroupConfigOf(config, new Map(Object.entries(overrides)));

test("a share group without configs has Kafka's defaults", () => {
  expect(configWith({})).toEqual({
    assignmentIntervalMs: 1_000,
    heartbeatIntervalMs: 5_000,
    sessionTimeoutMs: 45_000,
    deliveryCountLimit: 5,
    maxRecordLocks: 2_000,
    lockDurationMs: 30_000,
    autoOffsetReset: "latest",
    isReadCommitted: false,
    allowsRenew: true,
    deadLetterTopic: null,
    copiesDeadLetters: false,
  });
});

test("a value that is outside the broker's current bounds is capped", () => {
  const overrides = { "share.record.lock.duration.ms": "1000", "share.delivery.count.limit": "20" };
  expect(configWith(overrides)).toMatchObject({ lockDurationMs: 15_000, deliveryCountLimit: 10 });
});

test("values may have spaces around them, and booleans any case", () => {
  const overrides = {
    "share.isolation.level": " read_committed ",
    "share.renew.acknowledge.enable": "FALSE",
    "errors.deadletterqueue.topic.name": " dlq.jobs ",
    "errors.deadletterqueue.copy.record.enable": "True",
  };
  expect(configWith(overrides)).toMatchObject({
    isReadCommitted: true,
    allowsRenew: false,
    deadLetterTopic: "dlq.jobs",
    copiesDeadLetters: true,
  });
});
