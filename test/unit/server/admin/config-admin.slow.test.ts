import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { ProtocolError } from "../../../../src/protocol/errors/kafka-error.ts";
import { allKeys } from "../../../../src/server/config/keys.ts";
import { SimWorld } from "../../../support/sim-world.ts";
import { CASES } from "./kafka-configs/cases.ts";
import { comparable, ConfigNode } from "./kafka-configs/config-node.ts";
import type { RecordedResponse } from "./kafka-configs/record.ts";

/** Kafka's recorded responses, in the order of CASES. */
const RECORDED = gunzipSync(
  readFileSync("test/unit/server/admin/kafka-configs/kafka-4.4.0.jsonl.gz"),
)
  .toString()
  .trim()
  .split("\n")
  .map((line) => JSON.parse(line) as RecordedResponse);

interface Difference {
  readonly why: string;
  /** Transforms Kafka's response into the one expected from Holdfast. */
  readonly ours: (theirs: unknown) => unknown;
}

const INVALID_REQUEST = 42;

/** Expects Kafka's response with the given error fields replaced. */
function withError(over: { readonly errorCode?: number; readonly errorMessage: string | null }) {
  return (theirs: unknown) => {
    const { responses } = theirs as { readonly responses: readonly object[] };
    return { responses: responses.map((response) => ({ ...response, ...over })) };
  };
}

function threads(message: string): Difference {
  return {
    why: "Kafka's message includes Java exception names",
    ours: withError({
      errorMessage: `Dynamic thread count update validation failed for ${message}`,
    }),
  };
}

type Configs = Record<string, object | undefined>;

/** Expects Kafka's response with the configs of the first result transformed. */
function firstConfigs(change: (configs: Configs) => Configs) {
  return (theirs: unknown) => {
    const { results } = theirs as { readonly results: readonly { readonly configs: Configs }[] };
    const [first, ...rest] = results.map(({ configs, ...about }) => ({
      ...about,
      configs: change(configs),
    }));
    return { results: [first, ...rest] };
  };
}

function reporter(value: string) {
  const name = "metric.reporters";
  const entry = { isSensitive: false, documentation: null };
  const synonym = { name, value, source: 3 };
  return { ...entry, value, readOnly: false, configSource: 3, synonyms: [synonym], configType: 7 };
}

const OWN_DEFAULTS = {
  "controller.quorum.fetch.max.bytes": "65536",
  "queued.max.request.bytes": "268435456",
};

/** Kafka's broker description, with the defaults that Holdfast changes. */
const OWN_BROKER = firstConfigs((configs) => ({
  ...configs,
  ...Object.fromEntries(
    Object.entries(OWN_DEFAULTS).map(([name, value]) => [
      name,
      { ...configs[name], value, synonyms: [{ name, value, source: 5 }] },
    ]),
  ),
}));

/** Intentional differences from Kafka, by case name (see docs/reference/differences.md). */
const DIFFERENCES: Readonly<Record<string, Difference>> = {
  "describe a broker": { why: "two defaults differ", ours: OWN_BROKER },
  "describe a broker, whole, after all that": {
    why: "the same defaults, plus the metric reporter that was accepted",
    ours: (theirs) =>
      firstConfigs((configs) => ({
        ...configs,
        "metric.reporters": {
          ...reporter("no.such.Class"),
          synonyms: [
            { name: "metric.reporters", value: "no.such.Class", source: 3 },
            {
              name: "metric.reporters",
              value: "org.apache.kafka.common.metrics.JmxReporter",
              source: 5,
            },
          ],
        },
      }))(OWN_BROKER(theirs)),
  },
  "describe the cluster's default after all that": {
    why: "the metric reporter was accepted",
    ours: firstConfigs((configs) => ({
      ...configs,
      "metric.reporters": reporter("no.such.Class"),
    })),
  },
  "describe one topic twice": {
    why: "duplicates are rejected to bound the response size",
    ours: (theirs) => {
      const { results } = theirs as { readonly results: readonly object[] };
      const errorMessage = "Each resource must appear at most once.";
      const rejected = { ...results[1], errorCode: INVALID_REQUEST, errorMessage, configs: {} };
      return { results: [results[0], rejected] };
    },
  },
  "an unknown operation": {
    why: "it is a client error, not a server error",
    ours: withError({ errorCode: INVALID_REQUEST, errorMessage: "Unknown operations type 9" }),
  },
  "an unknown key of a broker": {
    why: "a misspelled durability config must not be accepted",
    ours: withError({
      errorCode: INVALID_REQUEST,
      errorMessage: "Unknown broker config name: foo.bar",
    }),
  },
  "describe an unknown key of a broker": {
    why: "the key was rejected",
    ours: firstConfigs(() => ({})),
  },
  "too few threads": threads("num.io.threads=3, value should be at least half the current value 8"),
  "too many threads": threads(
    "num.io.threads=17, value should not be greater than double the current value 8",
  ),
  "threads of the network": threads(
    "num.network.threads=100, value should not be greater than double the current value 3",
  ),
  "many cleaner threads": threads(
    "log.cleaner.threads=50, value should not be greater than double the current value 2",
  ),
  "append to a rate": {
    why: "all non-list keys share one message",
    ours: withError({
      errorMessage:
        "Can't APPEND to key leader.replication.throttled.rate because its type is not LIST.",
    }),
  },
  "a bad reporter": {
    why: "Holdfast loads no Java classes, so it does not check the name",
    ours: withError({ errorCode: 0, errorMessage: null }),
  },
};

/** Removes the `holdfast.*` configs, which Kafka does not have. */
function withoutOwnKeys(response: unknown): unknown {
  return JSON.parse(JSON.stringify(response), (key, value: unknown) =>
    key.startsWith("holdfast.") ? undefined : value,
  );
}

describe("config APIs compared with responses recorded from Kafka 4.4.0", () => {
  test("return the same responses, apart from the intentional differences", async () => {
    const node = await ConfigNode.start();
    // Kafka's storage format tool sets this cluster-wide default; Holdfast does not.
    await node.set([4, ""], { "min.insync.replicas": "1" });
    expect(RECORDED.map(({ name }) => name)).toEqual(CASES.map(({ name }) => name));
    for (const [index, each] of CASES.entries()) {
      const theirs = comparable(RECORDED[index]?.response);
      if (RECORDED[index]?.response === null && !(each.name in DIFFERENCES)) {
        // Kafka closed the connection.
        await expect(node.send(each), each.name).rejects.toThrow(ProtocolError);
        continue;
      }
      const ours = withoutOwnKeys(comparable(await node.send(each)));
      const difference = DIFFERENCES[each.name];
      expect(ours, each.name).toEqual(difference === undefined ? theirs : difference.ours(theirs));
      if (difference !== undefined) expect(ours, difference.why).not.toEqual(theirs);
    }
  });

  test("describe the same broker keys, and only two defaults differ", () => {
    const recorded = RECORDED.find(({ name }) => name === "describe a broker");
    const { results } = comparable(recorded?.response) as {
      readonly results: { configs: Configs }[];
    };
    const kafkaKeys = new Set(Object.keys(results[0]!.configs));
    const ours = [...allKeys()].filter(
      ([key, { isInternal }]) => !isInternal && !key.startsWith("holdfast."),
    );
    expect(new Set(ours.map(([key]) => key))).toEqual(kafkaKeys);
    const unlike = ours.filter(([, { kafkaDefaultText }]) => kafkaDefaultText !== undefined);
    expect(unlike.map(([key]) => key).sort()).toEqual(Object.keys(OWN_DEFAULTS));
  });
});

test("DescribeConfigs limits the number of non-topic resources per request", async () => {
  const node = await ConfigNode.start();
  const resources = Array.from({ length: 1002 }, (_, index) => ({
    resourceType: 32,
    resourceName: `g${index}`,
    configurationKeys: null,
  }));
  const response = await node.send({
    api: "describeConfigs",
    version: 4,
    request: { resources, includeSynonyms: false },
  });
  const { results } = response as { readonly results: { errorMessage: string }[] };
  expect(results.map(({ errorMessage }) => errorMessage).filter((text) => text !== "")).toEqual([
    "A request may contain at most 1000 resources other than topics.",
    "A request may contain at most 1000 resources other than topics.",
  ]);
});

test("rejects a config value that outgrows the max size through APPEND", async () => {
  const node = await ConfigNode.start();
  const name = "metric.reporters";
  await node.set([4, ""], { [name]: "a".repeat(20_000) });
  const configs = [{ name, value: "b".repeat(20_000), configOperation: 2 }];
  const request = {
    resources: [{ resourceType: 4, resourceName: "", configs }],
    validateOnly: false,
  };
  const response = await node.send({ api: "incrementalAlterConfigs", version: 1, request });
  expect(JSON.stringify(response)).toContain("exceeds the maximum value size of 32767 bytes");
});

describe("ConfigAdmin", () => {
  test("applies a change before it responds", async () => {
    const node = await ConfigNode.start();
    await node.send({
      api: "createTopics",
      version: 7,
      request: {
        topics: [
          { name: "t", numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] },
        ],
        timeoutMs: 1000,
        validateOnly: false,
      },
    });
    const { host } = node.node;
    host.events.length = 0;
    expect(await node.set([2, "t"], { "flush.messages": "1" })).toEqual([null]);
    expect(host.events).toEqual(["configure t"]);
    expect(await node.set([4, "1"], { "log.flush.interval.messages": "3" })).toEqual([null]);
    expect(host.events).toEqual(["configure t", "configure t"]);
    expect(await node.set([4, ""], { "max.connections": "7" })).toEqual([null]);
    expect(node.live.view["max.connections"]).toBe(7);
    expect(node.live.view.given.get("max.connections")).toBe("7");
    expect(node.live.view["num.partitions"]).toBe(1);
  });

  test("keeps a change, and its deletion, across a power loss", async () => {
    const world = new SimWorld(7);
    const before = await ConfigNode.start(world);
    await before.set([4, ""], { "max.connections": "7", "log.retention.ms": "1000" });
    await before.set([32, "g"], { "consumer.session.timeout.ms": "50000" });
    world.losePower();
    const after = await ConfigNode.start(world);
    expect(after.live.view["max.connections"]).toBe(7);
    expect(after.live.view["log.retention.ms"]?.value).toBe(1000);
    await after.send({
      api: "incrementalAlterConfigs",
      version: 1,
      request: {
        resources: [
          {
            resourceType: 4,
            resourceName: "",
            configs: [{ name: "max.connections", configOperation: 1, value: null }],
          },
        ],
        validateOnly: false,
      },
    });
    expect(after.live.view["max.connections"]).toBe(2147483647);
    world.losePower();
    const last = await ConfigNode.start(world);
    expect(last.live.view["max.connections"]).toBe(2147483647);
    expect(last.live.view["log.retention.ms"]?.value).toBe(1000);
  });

  test("prefers per-broker config to cluster-wide config, and both to static config", async () => {
    const node = await ConfigNode.start(undefined, { "max.connections.per.ip": "5" });
    expect(node.live.view["max.connections.per.ip"]).toBe(5);
    await node.set([4, ""], { "max.connections.per.ip": "6" });
    expect(node.live.view["max.connections.per.ip"]).toBe(6);
    await node.set([4, "1"], { "max.connections.per.ip": "7" });
    await node.set([4, ""], { "max.connections.per.ip": "8" });
    expect(node.live.view["max.connections.per.ip"]).toBe(7);
    expect(node.live.layers.synonyms("max.connections.per.ip").map(({ value }) => value)).toEqual([
      "7",
      "8",
      "5",
      "2147483647",
    ]);
  });

  test.each([
    ["sasl.kerberos.min.time.before.relogin", "70000"],
    ["listener.name.plaintext.ssl.keystore.location", "/x"],
  ])("accepts %s, which no listener uses, with a warning", async (key, value) => {
    const node = await ConfigNode.start();
    expect(await node.set([4, "1"], { [key]: value })).toEqual([null]);
    expect(node.logger.lines.map(({ message }) => message)).toContainEqual(
      expect.stringContaining(`Ignoring ${key}`),
    );
  });

  test("rejects unsupported, listener and misspelled keys", async () => {
    const node = await ConfigNode.start();
    expect(await node.set([4, "1"], { "cordoned.log.dirs": "/data/kafka" })).toEqual([
      "cordoned.log.dirs is not supported by this broker",
    ]);
    expect(await node.set([4, "1"], { listeners: "PLAINTEXT://:1" })).toEqual([
      "Cannot update listeners dynamically: change it in the properties file and restart the broker",
    ]);
    expect(await node.set([4, "1"], { "log.flush.intervall.messages": "1" })).toEqual([
      "Unknown broker config name: log.flush.intervall.messages; did you mean " +
        "log.flush.interval.messages?",
    ]);
    expect(await node.set([4, "1"], { "log.message.timestamp.difference.max.ms": "1" })).toEqual([
      "log.message.timestamp.difference.max.ms no longer exists in Apache Kafka. Remove it.",
    ]);
  });

  test("validates per-IP overrides when they are set rather than when they are used", async () => {
    const node = await ConfigNode.start();
    const key = "max.connections.per.ip.overrides";
    const [problem] = await node.set([4, "1"], { [key]: "host:5" });
    expect(problem).toContain(`${key}=host:5: must be a list of address:count pairs`);
    const both = { [key]: "10.0.0.1:5", "max.connections.per.ip": "0" };
    expect(await node.set([4, "1"], both)).toEqual([null]);
    const listenerLimit = { "listener.name.plaintext.max.connections": "7" };
    expect(await node.set([4, ""], listenerLimit)).toEqual([null]);
    expect(node.live.view.given.get("listener.name.plaintext.max.connections")).toBe("7");
  });

  test("rejects a request that is too large to commit atomically", async () => {
    const node = await ConfigNode.start();
    const resources = Array.from({ length: 10_001 }, (_, index) => ({
      resourceType: 16,
      resourceName: `m${index}`,
      configs: [{ name: "interval.ms", configOperation: 0, value: "1000" }],
    }));
    const response = await node.send({
      api: "incrementalAlterConfigs",
      version: 1,
      request: { resources, validateOnly: false },
    });
    const { responses } = response as { readonly responses: { errorMessage: string }[] };
    expect(new Set(responses.map(({ errorMessage }) => errorMessage))).toEqual(
      new Set(["Unable to perform excessively large batch operation."]),
    );
    expect(node.node.manager.image.configs.size).toBe(0);
  });

  test("logs a warning when a config without effect is set", async () => {
    const node = await ConfigNode.start();
    await node.set([4, ""], { "num.io.threads": "9" });
    expect(node.logger.lines.map(({ message }) => message)).toContain(
      "Ignoring num.io.threads: Holdfast uses one event loop instead of Kafka's thread pools",
    );
  });

  test("changes the root log level immediately, unless validateOnly is set", async () => {
    const node = await ConfigNode.start();
    expect(await node.set([8, "1"], { root: "TRACE" }, true)).toEqual([null]);
    expect(node.levels.all().get("root")).toBe("WARN");
    expect(await node.set([8, "1"], { root: "TRACE" })).toEqual([null]);
    expect(node.levels.all().get("root")).toBe("TRACE");
  });
});
