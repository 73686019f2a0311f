import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { topicConfigsOf } from "../../../../src/server/broker-options.ts";
import { resolveConfigWithoutFile } from "../../../../src/server/config/config.ts";
import { configFromEnvironment } from "../../../../src/server/config/environment.ts";
import { type BrokerConfig, specOf } from "../../../../src/server/config/keys.ts";
import { PROFILE_CONFIGS, PROFILES } from "../../../../src/server/config/profiles.ts";
import { ALL_OFF, ALL_ON, switchesOf } from "../../../../src/server/config/switches.ts";
import { LONG_MAX_TEXT } from "../../../../src/server/config/types.ts";

const NEVER = Number.MAX_SAFE_INTEGER;
const DURABLE = { KAFKA_HOLDFAST_PROFILE: "durable" };

test.for([
  [{}, 1, NEVER, ALL_OFF],
  [DURABLE, 2, 1, ALL_OFF],
  [{ KAFKA_HOLDFAST_PROFILE: "kafka" }, 1, NEVER, ALL_ON],
  [{ KAFKA_HOLDFAST_FAILURE_HANDLING: "kafka", ...DURABLE }, 2, 1, ALL_ON],
  [{ KAFKA_MIN_INSYNC_REPLICAS: "3", ...DURABLE }, 3, 1, ALL_OFF],
] as const)(
  "%j gives topics min ISR %i and flush.messages=%i",
  ([variables, minIsr, flushMessages, switches]) => {
    const config = configOf(variables);
    const topicConfigs = topicConfigsOf(config);
    expect(topicConfigs.effective(new Map())).toMatchObject({
      "min.insync.replicas": minIsr,
      "flush.messages": flushMessages,
    });
    expect(switchesOf(config)).toBe(switches);
    expect(topicConfigs.switches).toBe(switches);
  },
);

test("rejects an unknown profile, and names the valid ones", () => {
  expect(() => configOf({ KAFKA_HOLDFAST_PROFILE: "native" })).toThrow(
    /^holdfast.profile=native .*: must be one of durable, kafka$/,
  );
});

test("targets.md has the configs of each profile, and of a node without one", () => {
  const page = readFileSync("docs/testing/targets.md", "utf8");
  const columns = [...PROFILES, ""].map((name) => configOf({ KAFKA_HOLDFAST_PROFILE: name }));
  for (const key of Object.keys({ ...PROFILE_CONFIGS.durable, ...PROFILE_CONFIGS.kafka })) {
    const cells = columns.map(({ given }) => given.get(key) ?? specOf(key)?.defaultText);
    expect(page).toContain(
      `| \`${key}\` | ${cells.join(" | ")} |`.replaceAll(LONG_MAX_TEXT, "never"),
    );
  }
});

function configOf(variables: Record<string, string>): BrokerConfig {
  return resolveConfigWithoutFile(configFromEnvironment(variables)).config;
}

test.each([
  ["drops the profile's fsync of every write", {}, "9223372036854775807"],
  ["keeps an explicit fsync of every write", { KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: "1" }, "1"],
])("an explicit flush interval %s", (_, variables, flushMessages) => {
  const config = configOf({
    KAFKA_HOLDFAST_PROFILE: "durable",
    KAFKA_LOG_FLUSH_INTERVAL_MS: "1000",
    ...variables,
  });
  expect(config["log.flush.interval.messages"].text).toBe(flushMessages);
  expect(config["min.insync.replicas"]).toBe(2);
});
