import { expect, test } from "vitest";
import { resolveConfig } from "../../../../src/server/config/config.ts";
import { consumerProtocolOptionsOf } from "../../../../src/server/group/shard/consumer-options.ts";

function optionsWith(name: string, value: string) {
  const settings = [
    { key: "node.id", value: "1", where: "test" },
    { key: `group.consumer.${name}`, value, where: "test" },
  ];
  return consumerProtocolOptionsOf(resolveConfig(settings, "host.example").config);
}

test("a group's override applies within the broker's bounds", () => {
  const { timingMs } = optionsWith("max.session.timeout.ms", "50000");
  const overridden = (text: string) =>
    timingMs("session.timeout.ms", new Map([["consumer.session.timeout.ms", text]]));
  expect(timingMs("session.timeout.ms", new Map())).toBe(45_000);
  expect(["1", "47000", "60000"].map(overridden)).toEqual([45_000, 47_000, 50_000]);
});

test.each([
  ["heartbeat.interval.ms", "500"],
  ["session.timeout.ms", "60001"],
  ["assignors", ""],
  ["assignors", "com.example.Custom"],
])("rejects group.consumer.%s=%s", (name, value) => {
  expect(() => optionsWith(name, value)).toThrow(`group.consumer.${name}`);
});
