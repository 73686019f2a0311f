import { expect, test } from "vitest";
import { validateGroupConfig } from "../../../../src/server/controller/group-configs.ts";

const BOUNDS: Record<string, string> = {
  "group.share.min.delivery.count.limit": "2",
  "group.share.max.delivery.count.limit": "10",
};

const validate = (key: string, value: string) =>
  validateGroupConfig("jobs", new Map([[key, value]]), (name) => BOUNDS[name] ?? null);

test.each([
  ["share.auto.offset.reset", "by_duration:PT1H"],
  ["share.auto.offset.reset", "by_duration:p1dt0.5s"],
  ["errors.deadletterqueue.topic.name", "without-the-prefix"],
])("accepts %s=%s for a share group", (key, value) => {
  expect(validate(key, value)).toBeNull();
});

test.each([
  ["share.auto.offset.reset", "none", "The value must be either"],
  ["share.auto.offset.reset", "BY_DURATION:PT1H", "The value must be either"],
  ["share.auto.offset.reset", "by_duration:-PT1H", "The value must be either"],
  ["share.auto.offset.reset", "by_duration:PT", "The value must be either"],
  ["share.auto.offset.reset", "by_duration:P1M", "The value must be either"],
  ["share.auto.offset.reset", "by_duration:PT0.1234567891S", "The value must be either"],
  ["share.auto.offset.reset", "by_duration:P99999999999999999999D", "The value must be either"],
  ["share.delivery.count.limit", "1", "Value must be at least 2"],
  ["share.delivery.count.limit", "11", "must be in the range 2 to 10 inclusive."],
  ["errors.deadletterqueue.topic.name", "__dlq", "DLQ topic name must not start with '__'"],
])("rejects %s=%s with Kafka's message", (key, value, message) => {
  expect(validate(key, value)).toEqual({
    name: "INVALID_CONFIG",
    message: expect.stringContaining(message) as unknown,
  });
});
