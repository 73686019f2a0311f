import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { beforeAll, expect, test } from "vitest";
import { listenersOf, resolveConfig } from "../../../src/server/config/config.ts";
import { metadataLogDirOf } from "../../../src/server/config/directories.ts";
import { ConfigError } from "../../../src/server/config/error.ts";
import type { BrokerConfig } from "../../../src/server/config/keys.ts";
import {
  allEndPoints,
  protocolOf,
  rawListenerConfig,
} from "../../../src/server/config/listeners.ts";
import { peerOptionsOf } from "../../../src/server/config/peer-options.ts";
import { kafkaTool } from "../../support/java.ts";
import { generateConfigs, oneValueConfigs, type Properties } from "./generate.ts";

// Compares the startup validation and the derived values with those of Kafka's own KafkaConfig.

const PROBE = fileURLToPath(new URL("ConfigProbe.java", import.meta.url));
const PAGE = new URL("../../../docs/reference/differences.md", import.meta.url);
const HOST_NAME = "this-host";

/** A deliberate difference, with the first cell of its row in docs/reference/differences.md. */
interface Difference {
  readonly row: string;
  /** Matches the error message of the side that rejects the config. */
  readonly message: RegExp;
  /** An entry that the affected configs have. */
  readonly entry?: readonly [key: string, value: string];
}

const LOWER_CASE: Difference = {
  row: "`controller.listener.names` is in lower case",
  message: /CONTROLLER|controller.listener.names/,
  entry: ["controller.listener.names", "controller"],
};

const ONLY_KAFKA_ACCEPTS: readonly Difference[] = [
  LOWER_CASE,
  { row: "TLS between nodes", message: /^Controller listener \w+ uses SASL/ },
  {
    row: "`broker.heartbeat.interval.ms` is not below the session timeout",
    message: /^broker.heartbeat.interval.ms=\d+ must be less/,
  },
];

const ONLY_HOLDFAST_ACCEPTS: readonly Difference[] = [
  {
    row: "`process.roles` or `node.id` is missing",
    message: /Missing required configuration "(process.roles|node.id)"/,
  },
  {
    row: "A combined node has no controller listener or no quorum config",
    message:
      /"controller.listener.names"|either controller.quorum.bootstrap.servers must contain|must contain at least one value appearing in the 'listeners'/,
  },
  {
    row: "`advertised.listeners` lacks the inter-broker listener",
    message:
      /must be a listener name defined in advertised|at least one broker advertised listener/,
  },
  {
    row: "`controller.quorum.auto.join.enable` on a broker-only node",
    message: /auto.join.enable is only supported/,
  },
  LOWER_CASE,
];

/** The keys for which Holdfast rejects an edge value that KafkaConfig accepts, by row. */
const STRICTER_KEYS: Readonly<Record<string, readonly string[]>> = {
  "Security and storage configs that Holdfast cannot honor": [
    "authorizer.class.name",
    "config.providers",
    "remote.log.storage.system.enable",
    "security.providers",
  ],
  "`replica.selector.class`": ["replica.selector.class"],
  "A group's min session timeout above the max": [
    "group.max.session.timeout.ms",
    "group.min.session.timeout.ms",
  ],
  "Values that no node can work with, such as a timeout of 0, a negative size or a repeated voter id":
    [
      "broker.heartbeat.interval.ms",
      "broker.session.timeout.ms",
      "controller.quorum.election.timeout.ms",
      "controller.quorum.fetch.timeout.ms",
      "controller.quorum.request.timeout.ms",
      "default.replication.factor",
      "follower.replication.throttled.rate",
      "group.initial.rebalance.delay.ms",
      "leader.replication.throttled.rate",
      "log.cleaner.io.max.bytes.per.second",
      "log.flush.interval.ms",
      "log.flush.scheduler.interval.ms",
      "offset.metadata.max.bytes",
      "offsets.topic.segment.bytes",
      "replica.alter.log.dirs.io.max.bytes.per.second",
      "replica.high.watermark.checkpoint.interval.ms",
    ],
};

interface Outcome {
  readonly properties: Properties;
  /** The fields of the probe's output line. */
  readonly kafka: readonly string[];
  readonly holdfast: BrokerConfig | ConfigError;
}

let outcomes: readonly Outcome[];

beforeAll(async () => {
  outcomes = await evaluate(generateConfigs(1_500));
});

test("accepts every config that Kafka accepts, except for the listed differences", () => {
  const rejections = outcomes.flatMap(({ properties, kafka, holdfast }) =>
    kafka[0] === "accepted" && holdfast instanceof ConfigError
      ? [{ properties, message: holdfast.message }]
      : [],
  );
  expectOnly(rejections, ONLY_KAFKA_ACCEPTS);
});

test("rejects every config that Kafka rejects, except for the listed differences", () => {
  const rejections = outcomes.flatMap(({ properties, kafka, holdfast }) =>
    kafka[0] === "rejected" && !(holdfast instanceof ConfigError)
      ? [{ properties, message: kafka[1]! }]
      : [],
  );
  expectOnly(rejections, ONLY_HOLDFAST_ACCEPTS);
});

test("derives the same node id, directories, protocols and addresses", () => {
  let comparedCount = 0;
  for (const { properties, kafka, holdfast } of outcomes) {
    if (kafka[0] !== "accepted" || holdfast instanceof ConfigError) continue;
    const expected = derivedByKafka(kafka, properties);
    expect(derivedByHoldfast(holdfast), JSON.stringify(properties)).toMatchObject(expected);
    comparedCount += 1;
  }
  expect(comparedCount).toBeGreaterThan(1_000);
});

test("accepts every edge value of every key that Kafka accepts, except for the listed keys", async () => {
  const cases = oneValueConfigs();
  const results = await evaluate(cases.map(({ properties }) => properties));
  const rejected = cases.filter((_, index) => {
    const { kafka, holdfast } = results[index]!;
    return kafka[0] === "accepted" && holdfast instanceof ConfigError;
  });
  expect(new Set(rejected.map(({ key }) => key))).toEqual(
    new Set(Object.values(STRICTER_KEYS).flat()),
  );
  for (const row of Object.keys(STRICTER_KEYS)) expectListed(row);
});

interface Rejection {
  readonly properties: Properties;
  readonly message: string;
}

/** Checks that the rejections are exactly the known differences, and that those are documented. */
function expectOnly(rejections: readonly Rejection[], known: readonly Difference[]): void {
  const unknown = rejections.filter((found) => !known.some((each) => explains(each, found)));
  // Report one example for each message.
  expect(
    Object.fromEntries(
      unknown.map(({ message, properties }) => [message, JSON.stringify(properties)]),
    ),
  ).toEqual({});
  for (const difference of known) {
    expectListed(difference.row);
    const stillDiffers = rejections.some((found) => explains(difference, found));
    expect(stillDiffers, difference.row).toBe(true);
  }
}

function explains({ message, entry }: Difference, found: Rejection): boolean {
  const hasEntry = entry === undefined || found.properties[entry[0]] === entry[1];
  return hasEntry && message.test(found.message);
}

function expectListed(row: string): void {
  expect(readFileSync(PAGE, "utf8").includes(`\n| ${row} |`), row).toBe(true);
}

async function evaluate(configs: readonly Properties[]): Promise<Outcome[]> {
  const input = configs.map((each) =>
    Object.entries(each)
      .map(([key, value]) => `${key}=${value}`)
      .join("\t"),
  );
  const lines = (await kafkaTool(PROBE, [], input.join("\n"))).split("\n");
  return configs.map((properties, index) => ({
    properties,
    kafka: lines[index]!.split("\t"),
    holdfast: resolve(properties),
  }));
}

function resolve(properties: Properties): BrokerConfig | ConfigError {
  const entries = Object.entries(properties).map(([key, value]) => ({ key, value, where: "test" }));
  try {
    return resolveConfig(entries, HOST_NAME).config;
  } catch (error) {
    if (error instanceof ConfigError) return error;
    throw error;
  }
}

function derivedByHoldfast(config: BrokerConfig) {
  const raw = rawListenerConfig(config);
  const peer = peerOptionsOf(config)?.listener;
  return {
    nodeId: config["node.id"],
    logDirs: config["log.dirs"].join(","),
    metadataLogDir: metadataLogDirOf(config),
    listeners: allEndPoints(raw).map((each) => ({
      ...each,
      protocol: protocolOf(raw.protocolMap, each.name),
    })),
    advertised: Object.fromEntries(
      listenersOf(config).map(({ name, advertisedHost, advertisedPort }) => [
        name,
        { host: advertisedHost, port: advertisedPort },
      ]),
    ),
    peer: { name: peer?.name, host: peer?.advertisedHost, port: peer?.advertisedPort },
  };
}

function derivedByKafka(fields: readonly string[], properties: Properties) {
  const [, nodeId, logDirs, metadataLogDir, interBrokerName, listeners, brokers, controllers] =
    fields;
  const roles = properties["process.roles"] ?? "";
  const advertised = Object.fromEntries(
    endPointsIn(roles.includes("broker") ? brokers : "").map(({ name, host, port }) => [
      name,
      { host: host || HOST_NAME, port },
    ]),
  );
  return {
    nodeId: Number(nodeId),
    logDirs,
    metadataLogDir,
    listeners: endPointsIn(listeners),
    advertised,
    peer: roles.includes("controller")
      ? controllerAddress(controllers, listeners, properties)
      : { host: advertised[interBrokerName!]?.host },
  };
}

/** Returns the part of Kafka's first advertised controller listener that Holdfast must match. */
function controllerAddress(
  advertised: string | undefined,
  listeners: string | undefined,
  properties: Properties,
) {
  const { name, host, port } = endPointsIn(advertised)[0]!;
  const bindHost = endPointsIn(listeners).find((each) => each.name === name)!.host;
  const isBindAddress =
    !["", "0.0.0.0"].includes(bindHost) && !properties["advertised.listeners"]?.includes(name);
  // A listed difference: the node's entry in controller.quorum.voters precedes its bind address.
  if (isBindAddress && "controller.quorum.voters" in properties) return { name };
  return { name, host: host === "" || host === "::" ? HOST_NAME : host, port };
}

function endPointsIn(text = "") {
  return (text === "" ? [] : text.split(",")).map((item) => {
    const [name = "", protocol, host = "", port] = item.split(" ");
    return { name, protocol, host, port: Number(port) };
  });
}
