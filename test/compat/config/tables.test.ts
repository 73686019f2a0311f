import { fileURLToPath } from "node:url";
import { beforeAll, expect, test } from "vitest";
import { allKeys, specOf } from "../../../src/server/config/keys.ts";
import {
  INTERNAL_SEGMENT_BYTES,
  TOPIC_CONFIGS,
} from "../../../src/server/config/topic-config-keys.ts";
import { brokerKeyOf, GROUP_CONFIGS } from "../../../src/server/controller/group-configs.ts";
import { kafkaTool } from "../../support/java.ts";

// Compares our tables of configs with the definitions in Kafka's jars. These tests fail when a new
// release of Kafka adds or removes a config, or changes its type, default, visibility or synonyms.

const PROBE = fileURLToPath(new URL("TablesProbe.java", import.meta.url));

/** The broker configs that Kafka reads without a definition in KafkaConfig. */
const UNDEFINED_KEYS = [
  "allow.everyone.if.no.acl.found",
  "follower.replication.throttled.rate",
  "leader.replication.throttled.rate",
  "replica.alter.log.dirs.io.max.bytes.per.second",
  "super.users",
];

type Table = Record<string, Record<string, unknown>>;

let kafka: Record<"broker" | "topic" | "group", Table>;

beforeAll(async () => {
  kafka = JSON.parse(await kafkaTool(PROBE, [])) as typeof kafka;
});

test("the broker configs are Kafka's", () => {
  const rows = [...allKeys()]
    .filter(([key]) => !key.startsWith("holdfast.") && !UNDEFINED_KEYS.includes(key))
    .map(([key, { type, defaultText, kafkaDefaultText, isInternal, updateMode }]) => [
      key,
      {
        kind: type.kind,
        defaultText: kafkaDefaultText ?? defaultText,
        isInternal,
        isDynamic: updateMode !== "read-only",
      },
    ]);
  expect(Object.fromEntries(rows)).toEqual(kafka.broker);
});

test("the topic configs are Kafka's", () => {
  const rows = Object.entries(TOPIC_CONFIGS).map(([key, { type, defaultText, synonyms }]) => [
    key,
    {
      kind: type.kind,
      defaultText: key === INTERNAL_SEGMENT_BYTES ? null : defaultText,
      isInternal: key === INTERNAL_SEGMENT_BYTES,
      synonyms: synonyms.map((synonym) => (typeof synonym === "string" ? synonym : synonym[0])),
    },
  ]);
  expect(Object.fromEntries(rows)).toEqual(kafka.topic);
});

test("the group configs are Kafka's", () => {
  const rows = Object.entries(GROUP_CONFIGS).map(([key, { type, defaultText }]) => {
    const synonym = defaultText === undefined ? specOf(brokerKeyOf(key)) : undefined;
    return [
      key,
      {
        kind: type.kind,
        defaultText: defaultText ?? synonym?.defaultText,
        isInternal: synonym?.isInternal ?? false,
        synonyms: synonym === undefined ? [] : [brokerKeyOf(key)],
      },
    ];
  });
  // This key has no default of its own. Kafka takes the first of the broker's assignors.
  const name = "streams.assignor.name";
  const { defaultText } = kafka.broker[brokerKeyOf(name)]!;
  const expected = { ...kafka.group, [name]: { ...kafka.group[name], defaultText } };
  expect(Object.fromEntries(rows)).toEqual(expected);
});
