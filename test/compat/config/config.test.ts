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
import { generateConfigs, type Properties } from "./generate.ts";

// Compares the startup validation and the derived values with those of Kafka's own KafkaConfig.

const PROBE = fileURLToPath(new URL("ConfigProbe.java", import.meta.url));
const HOST_NAME = "this-host";

/** A deliberate difference, with the first cell of its row in docs/reference/differences.md. */
interface Difference {
  readonly row: string;
  /** Matches the error message of the side that rejects the config. */
  readonly message: RegExp;
}

const ONLY_KAFKA_ACCEPTS: readonly Difference[] = [
  { row: "TLS and SASL on client listeners", message: /not supported for clients yet/ },
  { row: "TLS between nodes", message: /^Controller listener \w+ uses SASL/ },
  {
    row: "`broker.heartbeat.interval.ms` is not below the session timeout",
    message: /^broker.heartbeat.interval.ms=\d+ must be less/,
  },
];

const ONLY_HOLDFAST_ACCEPTS: readonly Difference[] = [
  /Missing required configuration "(process.roles|node.id|controller.listener.names)"/,
  /either controller.quorum.bootstrap.servers must contain/,
].map((message) => ({ row: "Incomplete or redundant listener, role and quorum configs", message }));

interface Outcome {
  readonly properties: Properties;
  /** The fields of the probe's output line. */
  readonly kafka: readonly string[];
  readonly holdfast: BrokerConfig | ConfigError;
}

let outcomes: readonly Outcome[];

beforeAll(async () => {
  const configs = generateConfigs(1_500);
  const input = configs.map((each) =>
    Object.entries(each)
      .map(([key, value]) => `${key}=${value}`)
      .join("\t"),
  );
  const lines = (await kafkaTool(PROBE, [], input.join("\n"))).split("\n");
  outcomes = configs.map((properties, index) => ({
    properties,
    kafka: lines[index]!.split("\t"),
    holdfast: resolve(properties),
  }));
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

/** Checks that the rejections are exactly the known differences, and that those are documented. */
function expectOnly(
  rejections: readonly { readonly properties: Properties; readonly message: string }[],
  known: readonly Difference[],
): void {
  const unknown = rejections.filter(
    ({ message }) => !known.some((each) => each.message.test(message)),
  );
  // Report one example for each message.
  expect(
    Object.fromEntries(
      unknown.map(({ message, properties }) => [message, JSON.stringify(properties)]),
    ),
  ).toEqual({});
  const page = readFileSync(
    new URL("../../../docs/reference/differences.md", import.meta.url),
    "utf8",
  );
  for (const { row, message } of known) {
    expect(page).toContain(`| ${row} |`);
    expect(
      rejections.some((each) => message.test(each.message)),
      String(message),
    ).toBe(true);
  }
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
      ? controllerAddress(controllers, properties)
      : { host: advertised[interBrokerName!]?.host },
  };
}

/** Returns the part of Kafka's first advertised controller listener that Holdfast must match. */
function controllerAddress(text: string | undefined, properties: Properties) {
  const { name, host, port } = endPointsIn(text)[0]!;
  const isAdvertised = properties["advertised.listeners"]?.includes(name) === true;
  // A listed difference: the node's entry in controller.quorum.voters precedes its bind address.
  if (!isAdvertised && "controller.quorum.voters" in properties) return { name };
  return { name, host: host === "" || host === "::" ? HOST_NAME : host, port };
}

function endPointsIn(text = "") {
  return (text === "" ? [] : text.split(",")).map((item) => {
    const [name = "", protocol, host = "", port] = item.split(" ");
    return { name, protocol, host, port: Number(port) };
  });
}
