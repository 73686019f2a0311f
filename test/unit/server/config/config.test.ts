import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type CommandLine, readCommandLine } from "../../../../src/server/process/command-line.ts";
import { allDirectoriesOf, metadataLogDirOf } from "../../../../src/server/config/directories.ts";
import { configFromEnvironment } from "../../../../src/server/config/environment.ts";
import { ConfigError } from "../../../../src/server/config/error.ts";
import { KEYS_WITHOUT_EFFECT } from "../../../../src/server/config/kafka-keys.ts";
import { allKeys, CONFIG_KEYS } from "../../../../src/server/config/keys.ts";
import { isRemovedKey } from "../../../../src/server/config/removed-keys.ts";
import { parseProperties, PropertiesError } from "../../../../src/server/config/properties.ts";
import { UNSUPPORTED_KEYS } from "../../../../src/server/config/unsupported-keys.ts";
import {
  BUILT_IN_CONFIG,
  listenersOf,
  type LoadedConfig,
  readPropertiesFile,
  resolveConfig,
  type Setting,
} from "../../../../src/server/config/config.ts";

function settings(values: Readonly<Record<string, string | number>>): readonly Setting[] {
  return Object.entries(values).map(([key, value]) => ({
    key,
    value: String(value),
    where: `test:${key.length}`,
  }));
}

/** Resolves the given configs together with a node id. */
function resolve(values: Readonly<Record<string, string | number>>) {
  return resolveConfig(settings({ "node.id": 1, ...values }), "host.example");
}

/** Returns the startup notices for the given configs, without the one about the offsets topic. */
function noticesOf(values: Readonly<Record<string, string | number>>) {
  return resolve({
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.replication.factor": 1,
    ...values,
  }).notices;
}

function messageOf(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    expect(error).toBeInstanceOf(ConfigError);
    return (error as ConfigError).message;
  }
  throw new Error("expected a ConfigError");
}

describe("parseProperties", () => {
  test.each([
    ["a=1", "a", "1"],
    ["  a = 1  ", "a", "1"],
    ["a:1", "a", "1"],
    ["a 1", "a", "1"],
    ["a\t=\t1", "a", "1"],
    ["a=b=c", "a", "b=c"],
    ["a", "a", ""],
    ["a=", "a", ""],
    ["a = one\\\n    two", "a", "onetwo"],
    ["a = one\\\\\nb=2", "a", "one\\"],
    ["a\\ b\\=c=1", "a b=c", "1"],
    ["a=\\u00e9\\t.\\z", "a", "é\t.z"],
    ["# no\n! no\n\n   # no\\\na=1", "a", "1"],
    [
      "listeners=PLAINTEXT://:9092,CONTROLLER://:9093",
      "listeners",
      "PLAINTEXT://:9092,CONTROLLER://:9093",
    ],
    ["dirs=C\\:\\\\data", "dirs", "C:\\data"],
    ["a=1\r\nb=2", "a", "1"],
  ])("%j", (text, key, value) => {
    expect(parseProperties(text)[0]).toMatchObject({ key, value });
  });

  test("reports the line on which each entry starts", () => {
    const lines = parseProperties("# first\na=1\\\n  2\\\n  3\n\nb=4").map(({ line }) => line);
    expect(lines).toEqual([2, 6]);
  });

  test("rejects an incomplete unicode escape with its line number", () => {
    expect(() => parseProperties("a=1\nb=\\u12")).toThrow(PropertiesError);
    expect(messageOf(() => fromFile("a=1\nb=\\u12"))).toMatch(/x\.properties:2: .*hexadecimal/);
  });

  test.for(["log.dirs=données", "é=1", "log.dirs=a\\\n  données"])(
    "rejects %j in Latin-1 with its line, and quotes nothing",
    (entry) => {
      const message = messageOf(() => fromFile(Buffer.from(`# é\na=1\n${entry}`, "latin1")));
      expect(message).toMatch(/x\.properties:3: .*not valid UTF-8.*\\uXXXX/);
      expect(message).not.toContain("donn");
    },
  );

  test("reads UTF-8, a BOM and escapes, and a comment in any encoding", () => {
    const bytes = [Buffer.from("\uFEFFa=é\nb=\\u00e9\\uFFFD\n"), Buffer.from("# é", "latin1")];
    expect(fromFile(Buffer.concat(bytes))).toMatchObject([
      { key: "a", value: "é" },
      { key: "b", value: "é\uFFFD" },
    ]);
  });
});

describe("resolveConfig", () => {
  test("applies defaults, then the file, then --override", () => {
    const file = fromFile("node.id=7\nnum.partitions=3\nmessage.max.bytes=2000");
    const { config } = resolveConfig([...file, ...settings({ "num.partitions": 5 })]);
    expect(config["node.id"]).toBe(7);
    expect(config["num.partitions"]).toBe(5);
    expect(config["message.max.bytes"]).toBe(2000);
    expect(config["log.segment.bytes"]).toBe(1073741824);
  });

  test("uses the last value of a repeated key", () => {
    const { config } = resolveConfig(fromFile("node.id=1\nnum.partitions=3\nnum.partitions=4"));
    expect(config["num.partitions"]).toBe(4);
  });

  test("keeps the exact text of a 64-bit value next to the clamped number", () => {
    const { config } = resolve({ "log.flush.interval.ms": "9223372036854775806" });
    expect(config["log.flush.interval.messages"].text).toBe("9223372036854775807");
    expect(config["log.flush.interval.messages"].value).toBe(Number.MAX_SAFE_INTEGER);
    expect(config["log.flush.interval.ms"]?.text).toBe("9223372036854775806");
    expect(
      resolve({ "log.flush.interval.messages": 1 }).config["log.flush.interval.messages"],
    ).toEqual({ text: "1", value: 1 });
  });

  test.each([
    ["num.partitions", "0", "an integer from 1 to 2147483647"],
    ["num.partitions", "2147483648", "an integer from 1 to 2147483647"],
    ["num.partitions", "3.5", "an integer from 1 to 2147483647"],
    ["num.partitions", "", "an integer from 1 to 2147483647"],
    ["log.segment.bytes", "14", "an integer from 1048576 to 2147483647"],
    ["offsets.topic.replication.factor", "40000", "an integer from 1 to 32767"],
    ["log.flush.interval.messages", "0", "an integer from 1 to 9223372036854775807"],
    ["log.flush.interval.messages", "9223372036854775808", "to 9223372036854775807"],
    ["auto.create.topics.enable", "yes", "true or false"],
    ["log.message.timestamp.type", "createtime", "one of CreateTime, LogAppendTime"],
    ["holdfast.disk.page.cache", "none", "one of os, file, process"],
    ["compression.type", "brotli", "one of producer, uncompressed, gzip, snappy, lz4, zstd"],
    ["log.cleanup.policy", "delete,nothing", "a comma-separated list of compact, delete"],
    ["process.roles", "broker,zookeeper", "a comma-separated list of broker, controller"],
  ])("rejects %s=%s with the key, value, origin and valid range", (key, value, allowed) => {
    const message = messageOf(() => resolve({ [key]: value }));
    expect(message).toContain(`${key}=${value} (test:${key.length}): must be `);
    expect(message).toContain(allowed);
    expect(message).not.toContain("\n");
  });

  test("keeps the raw text of every key for DescribeConfigs", () => {
    const { config } = resolve({ "log.dirs": "/a, /b", "num.io.threads": 5, "no.such": "x" });
    expect([...config.given]).toEqual([
      ["node.id", "1"],
      ["log.dirs", "/a, /b"],
      ["num.io.threads", "5"],
      ["no.such", "x"],
      ["process.roles", "broker,controller"],
      ["offsets.topic.replication.factor", "1"],
      ["transaction.state.log.replication.factor", "1"],
      ["share.coordinator.state.topic.replication.factor", "1"],
      ["share.coordinator.state.topic.min.isr", "1"],
      ["broker.id", "1"],
    ]);
  });

  test("defaults to a single-node cluster on localhost, without warnings", () => {
    const { config, notices } = resolveConfig(BUILT_IN_CONFIG);
    expect(config["node.id"]).toBe(1);
    expect(config["log.dirs"]).toEqual(["./data/single-node"]);
    expect(config["offsets.topic.replication.factor"]).toBe(1);
    expect(listenersOf(config)).toEqual([
      {
        name: "PLAINTEXT",
        host: "127.0.0.1",
        port: 9092,
        advertisedHost: "127.0.0.1",
        advertisedPort: 9092,
        securityProtocol: "PLAINTEXT",
      },
    ]);
    expect(notices).toEqual([]);
  });

  test("falls back from log.dirs to log.dir, and rejects duplicate directories", () => {
    expect(resolve({}).config["log.dirs"]).toEqual(["/tmp/kafka-logs"]);
    expect(resolve({ "log.dir": "/a, /b/" }).config["log.dirs"]).toEqual(["/a", "/b"]);
    expect(resolve({ "log.dir": "/a", "log.dirs": "/c" }).config["log.dirs"]).toEqual(["/c"]);
    expect(messageOf(() => resolve({ "log.dirs": "/a,/a/" }))).toContain(
      "log.dirs lists the same directory twice (/a). Remove one of the entries.",
    );
    expect(messageOf(() => resolve({ "log.dirs": "/b,/a,/a/c/.." }))).toContain(
      "the same directory twice (/a and /a/c/..)",
    );
  });

  test("requires node.id or broker.id, and rejects a conflict between them", () => {
    expect(messageOf(() => resolveConfig(fromFile("num.partitions=1")))).toContain("node.id=1");
    expect(resolveConfig(fromFile("broker.id=5")).config["node.id"]).toBe(5);
    expect(resolveConfig(fromFile("broker.id=5\nnode.id=5")).config["node.id"]).toBe(5);
    expect(resolveConfig(fromFile("broker.id=-1\nnode.id=5")).config["node.id"]).toBe(5);
    expect(messageOf(() => resolveConfig(fromFile("broker.id=6\nnode.id=5")))).toMatch(
      /^node\.id=5 \(.*:2\) conflicts with broker\.id=6 \(.*:1\)/,
    );
  });
});

describe("config from environment variables", () => {
  test.each([
    ["KAFKA_LOG_DIRS", "log.dirs"],
    ["KAFKA_NODE_ID", "node.id"],
    ["KAFKA_A__B_C___D", "a_b.c-d"],
    ["KAFKA_HOLDFAST_DISK_PAGE_CACHE", "holdfast.disk.page.cache"],
  ])("maps %s to %s", (name, key) => {
    expect(configFromEnvironment({ [name]: " x " })).toEqual([{ key, value: "x", where: name }]);
  });

  test("ignores variables that are not broker configs", () => {
    const environment = {
      KAFKA_OPTS: "-x",
      KAFKA_HEAP_OPTS: "-y",
      PATH: "/",
      kafka_log_dirs: "/x",
    };
    expect(configFromEnvironment(environment)).toEqual([]);
  });

  test("overrides the file, and is overridden by --override", () => {
    const environment = { KAFKA_NUM_PARTITIONS: "2", KAFKA_MESSAGE_MAX_BYTES: "2000" };
    const args = ["--override", "num.partitions=3", "config/server.properties"];
    const command = readCommandLine(args, environment);
    const { config } = loadedBy(command);
    expect(config["num.partitions"]).toBe(3);
    expect(config["message.max.bytes"]).toBe(2000);
    expect(config["listeners"]).toEqual(["PLAINTEXT://:9092"]);
    const without = readCommandLine(["config/server.properties"], environment);
    expect(loadedBy(without).config["num.partitions"]).toBe(2);
  });

  test("does not log a name that may be a line of a private key", () => {
    const { notices } = loadedBy(readCommandLine(["--override", "MIGHAgEAMBMGByqGSM49=="], {}));
    expect(notices[0]?.message).toContain("Ignoring unknown config (--override)");
  });

  test("names the variable in errors and warnings", () => {
    expect(readCommandLine([], { KAFKA_NUM_PARTITIONS: "x" })).toEqual({
      kind: "exit",
      code: 78,
      text:
        "broker: invalid configuration: num.partitions=x (KAFKA_NUM_PARTITIONS): must be an integer " +
        "from 1 to 2147483647",
    });
    expect(loadedBy(readCommandLine([], { KAFKA_LOG_DIRZ: "x" })).notices).toEqual([
      {
        level: "warn",
        message: "Ignoring unknown config log.dirz (KAFKA_LOG_DIRZ); did you mean log.dir?",
      },
    ]);
  });
});

describe("--help-config", () => {
  test("lists every config that is not internal", () => {
    const text = helpOf([]);
    for (const [key, { isInternal }] of allKeys()) {
      expect(new RegExp(`^${key.replaceAll(".", "\\.")}$`, "m").test(text)).toBe(!isInternal);
    }
  });

  test("filters by a search text", () => {
    expect(helpOf(["log.flush.interval.messages"])).toBe(
      "log.flush.interval.messages\n" +
        "    long, default 9223372036854775807, cluster-wide: The number of records after which a partition is fsynced. With 1, every " +
        "acknowledgement waits for an fsync.",
    );
    expect(helpOf(["flush.ms"])).toContain(
      "long, default 9223372036854775807, topic config: The maximum time",
    );
    expect(helpOf(["banana"])).toBe('No config matches "banana"');
  });
});

describe("unknown, ignored and unsupported keys", () => {
  test("says to remove a key that Kafka has removed, and suggests no other", () => {
    const message =
      "zookeeper.session.timeout.ms (test:28) no longer exists in Apache Kafka. Remove it.";
    expect(noticesOf({ "zookeeper.session.timeout.ms": 18_000 })).toEqual([
      { level: "warn", message },
    ]);
  });

  test("no current key counts as removed", () => {
    expect(Array.from(allKeys(), ([key]) => key).filter(isRemovedKey)).toEqual([]);
  });

  test("warns about an unknown key and suggests the closest known one", () => {
    expect(noticesOf({ "log.segment.byte": 5, "banana.split": 1 })).toEqual([
      {
        level: "warn",
        message:
          "Ignoring unknown config log.segment.byte (test:16); did you mean log.segment.bytes?",
      },
      { level: "warn", message: "Ignoring unknown config banana.split (test:12)" },
    ]);
  });

  test("logs Kafka keys without effect, one message per reason", () => {
    const tuned = { "num.io.threads": 8, "replica.fetch.max.bytes": 1, "num.network.threads": 3 };
    expect(noticesOf(tuned)).toEqual([
      {
        level: "info",
        message:
          "Ignoring num.io.threads, num.network.threads: Holdfast uses one event loop instead of Kafka's thread pools",
      },
      {
        level: "info",
        message:
          "Ignoring replica.fetch.max.bytes: leaders push records to followers over gRPC streams, so there are no replica fetchers",
      },
    ]);
  });

  test("validates a key without effect", () => {
    expect(messageOf(() => resolve({ "num.io.threads": 0 }))).toContain(
      "num.io.threads=0 (test:14): must be an integer from 1 to 2147483647",
    );
  });

  test("warns about TLS and SASL keys that no listener uses", () => {
    const unused = {
      "sasl.enabled.mechanisms": "PLAIN",
      "ssl.keystore.location": "x.jks",
      "ssl.keystore.password": "secret",
      "listener.name.outside.plain.sasl.jaas.config": "secret",
      "listener.name.plaintext.ssl.keystore.location": "x.jks",
    };
    const notices = noticesOf(unused);
    expect(notices.map(({ level }) => level)).toEqual(["warn"]);
    expect(notices[0]?.message).toContain(`Ignoring ${Object.keys(unused).join(", ")}: TLS and`);
  });

  test.each([
    "create.topic.policy.class.name",
    "listener.name.plaintext.principal.builder.class",
    "remote.log.storage.system.enable",
  ])("rejects the unsupported key %s unless it is disabled", (key) => {
    expect(messageOf(() => resolve({ [key]: "x" }))).toContain(`${key} (test:`);
    expect(() => resolve({ [key]: "" })).not.toThrow();
    expect(() => resolve({ [key]: "false" })).not.toThrow();
  });

  test("ignores none of Kafka's durability keys", () => {
    const durability = [
      "log.flush.interval.messages",
      "log.flush.interval.ms",
      "log.flush.scheduler.interval.ms",
      "min.insync.replicas",
      "unclean.leader.election.enable",
      "default.replication.factor",
      "offsets.topic.replication.factor",
    ];
    expect(durability.filter((key) => key in KEYS_WITHOUT_EFFECT)).toEqual([]);
    expect(durability.filter((key) => !(key in CONFIG_KEYS))).toEqual([]);
  });

  test("defines each key in only one table", () => {
    const keys = [CONFIG_KEYS, KEYS_WITHOUT_EFFECT, UNSUPPORTED_KEYS].flatMap(Object.keys);
    expect(keys.filter((key, index) => keys.indexOf(key) !== index)).toEqual([]);
  });
});

describe("config validation", () => {
  test.each([
    [
      { "group.min.session.timeout.ms": 7000, "group.max.session.timeout.ms": 6000 },
      "group.min.session.timeout.ms=7000 must not be greater than group.max.session.timeout.ms=6000",
    ],
    [
      { "log.cleaner.min.compaction.lag.ms": 2, "log.cleaner.max.compaction.lag.ms": 1 },
      "log.cleaner.min.compaction.lag.ms=2 must not be greater than log.cleaner.max.compaction.lag.ms=1",
    ],
    [
      { "group.share.record.lock.duration.ms": 1000 },
      "group.share.min.record.lock.duration.ms=15000 must not be greater than group.share.record.lock.duration.ms=1000",
    ],
    [
      { "group.share.partition.max.record.locks": 5000 },
      "must not be greater than group.share.max.partition.max.record.locks=4000",
    ],
    [
      { "group.share.session.timeout.ms": 6000 },
      "group.share.min.session.timeout.ms=45000 must not",
    ],
    [
      { "group.share.min.session.timeout.ms": 1, "group.share.session.timeout.ms": 5000 },
      "group.share.heartbeat.interval.ms=5000 must be less than group.share.session.timeout.ms=5000",
    ],
    [{ "group.share.max.share.sessions": 100 }, "group.share.max.size=200 must not be greater"],
    [{ "group.share.assignors": "" }, "must contain exactly one assignor"],
    [{ "log.dirs": "" }, "log.dirs (test:8) is empty. Set it to a data directory"],
    [{ "log.dirs": " , " }, "log.dirs (test:8) is empty"],
    [{ "log.dir": "" }, "log.dir (test:7) is empty"],
    [{ "log.retention.ms": 0 }, "log.retention.ms=0: must be at least 1, or negative"],
    [{ "log.retention.hours": 0 }, "log.retention.hours=0: must be at least 1, or negative"],
    [{ "compression.gzip.level": 0 }, "must be an integer from 1 to 9, or -1"],
    [{ "log.cleaner.min.cleanable.ratio": 1.5 }, "must be a number from 0 to 1"],
  ])("rejects %j", (settings, message) => {
    expect(messageOf(() => resolve(settings))).toContain(message);
  });

  test("accepts special values such as -1 and exponent notation", () => {
    const { config } = resolve({
      "log.retention.ms": -1,
      "log.retention.minutes": -1,
      "log.cleaner.min.cleanable.ratio": "1.0e-2",
      "compression.gzip.level": -1,
    });
    expect(config["log.cleaner.min.cleanable.ratio"]).toBe(0.01);
    expect(config["compression.gzip.level"]).toBe(-1);
  });
});

describe("config definitions", () => {
  test("have documentation and a valid default for every key", () => {
    for (const [key, spec] of allKeys()) {
      expect(spec.doc).toMatch(/^[A-Za-z].*\.$/);
      const text = spec.defaultText ?? spec.fallbackText;
      if (text !== undefined) expect(spec.type.format(spec.type.parse(key, text))).toBe(text);
    }
  });
});

describe("the examples in config/", () => {
  /** Applies a profile on top of a node's config, as the local cluster does. */
  function withNodeConfig(settings: readonly Setting[]): readonly Setting[] {
    const isComplete = settings.some(({ key }) => key === "node.id");
    return isComplete ? settings : [...readPropertiesFile("config/node-1.properties"), ...settings];
  }

  test.each(readdirSync("config").filter((name) => name.endsWith(".properties")))(
    "%s sets no key that is unknown or without effect",
    (name) => {
      const { notices } = resolveConfig(withNodeConfig(readPropertiesFile(join("config", name))));
      expect(notices).toEqual([]);
    },
  );

  test.each(readdirSync("config").filter((name) => name.endsWith(".properties")))(
    "%s is also valid with its commented-out lines enabled",
    (name) => {
      const text = readFileSync(join("config", name), "utf8");
      const { notices } = resolveConfig(
        withNodeConfig(fromFile(text.replace(/^#(?=[a-z.]+=)/gm, ""))),
      );
      expect(notices).toEqual([]);
    },
  );
});

describe("a single-node cluster", () => {
  test.each([
    [
      "default.replication.factor",
      3,
      "creating a topic without an explicit replication factor will fail",
    ],
    ["offsets.topic.replication.factor", 3, "consumer groups will not work"],
    ["transaction.state.log.replication.factor", 3, "transactions will not work"],
    ["share.coordinator.state.topic.replication.factor", 3, "share groups will not work"],
  ])("keeps %s=%s but warns that it cannot be met", (key, value, consequence) => {
    const notices = noticesOf({ [key]: value });
    expect(notices.map(({ level }) => level)).toEqual(["warn"]);
    expect(notices[0]?.message).toMatch(
      new RegExp(`^${key}=3 cannot be met by a single-node cluster`),
    );
    expect(notices[0]?.message).toContain(consequence);
    expect(notices[0]?.message).toContain(`Set ${key}=1`);
    expect(resolve({ [key]: value }).config.given.get(key)).toBe("3");
  });

  test("does not open a controller listener if no quorum is configured", () => {
    const { config, notices } = resolve({
      "process.roles": "broker,controller",
      "offsets.topic.replication.factor": 1,
      "transaction.state.log.replication.factor": 1,
      listeners: "PLAINTEXT://:9092,CONTROLLER://:9093",
      "controller.listener.names": "CONTROLLER",
      "advertised.listeners": "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
      "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    });
    expect(listenersOf(config).map(({ name }) => name)).toEqual(["PLAINTEXT"]);
    expect(notices).toEqual([
      {
        level: "info",
        message:
          "Not opening controller listener CONTROLLER://:9093: no other node can join without controller.quorum.voters or controller.quorum.bootstrap.servers",
      },
    ]);
  });
});

describe("metadata.log.dir", () => {
  test.each([
    ["", "/a", ["/a", "/b"]],
    ["/b/../b/", "/b", ["/a", "/b"]],
    ["/meta/", "/meta", ["/a", "/b", "/meta"]],
  ])("resolves %j to %s", (text, metadataLogDir, all) => {
    const { config } = resolve({ "log.dirs": "/a,/b", "metadata.log.dir": text });
    expect(metadataLogDirOf(config)).toBe(metadataLogDir);
    expect(allDirectoriesOf(config)).toEqual(all);
  });
});

describe("listeners", () => {
  test("bind all interfaces and advertise the host name if they have no host", () => {
    expect(listenersOf(resolve({}).config)).toEqual([
      {
        name: "PLAINTEXT",
        host: "",
        port: 9092,
        advertisedHost: "host.example",
        advertisedPort: 9092,
        securityProtocol: "PLAINTEXT",
      },
    ]);
  });

  test("may bind 0.0.0.0 if another address is advertised", () => {
    const { config } = resolve({
      listeners: "PLAINTEXT://0.0.0.0:9092,INSIDE://[::]:29092",
      "advertised.listeners": "PLAINTEXT://broker.example:19092,INSIDE://[fd00::1]:29092",
      "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INSIDE:PLAINTEXT",
    });
    expect(listenersOf(config)).toEqual([
      {
        name: "PLAINTEXT",
        host: "0.0.0.0",
        port: 9092,
        advertisedHost: "broker.example",
        advertisedPort: 19092,
        securityProtocol: "PLAINTEXT",
      },
      {
        name: "INSIDE",
        host: "::",
        port: 29092,
        advertisedHost: "fd00::1",
        advertisedPort: 29092,
        securityProtocol: "PLAINTEXT",
      },
    ]);
  });

  test.each([
    [{ listeners: "PLAINTEXT://0.0.0.0:9092" }, "Set advertised.listeners=PLAINTEXT://"],
    [
      { "advertised.listeners": "PLAINTEXT://0.0.0.0:9092" },
      "advertised.listeners contains 0.0.0.0",
    ],
    [
      { "advertised.listeners": "OTHER://a:9092" },
      "contains OTHER, which is not defined in listeners",
    ],
    [{ listeners: "SASL_PLAINTEXT://:9092" }, "Kerberos is not supported"],
    [{ listeners: "MINE://:9092" }, "Add MINE:PLAINTEXT to listener.security.protocol.map"],
    [
      { listeners: "PLAINTEXT://:9092,PLAINTEXT://:9093" },
      "contains the listener name PLAINTEXT more than once",
    ],
    [
      {
        listeners: "PLAINTEXT://:9092,A://:9092",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,A:PLAINTEXT",
      },
      "contains port 9092 more than once",
    ],
    [{ listeners: "PLAINTEXT://host" }, "must be NAME://host:port"],
    [{ listeners: "PLAINTEXT://:99999" }, "must be NAME://host:port"],
    [{ listeners: "" }, "contains no client listener"],
    [
      { listeners: "CONTROLLER://:9093", "controller.listener.names": "CONTROLLER" },
      "contains no client listener",
    ],
    [{ "listener.security.protocol.map": "PLAINTEXT=PLAINTEXT" }, "must be NAME:PROTOCOL"],
    [{ "listener.security.protocol.map": "PLAINTEXT:TLS" }, "must be NAME:PROTOCOL"],
  ])("are rejected with an explanation: %j", (values, mentioned) => {
    expect(messageOf(() => resolve(values))).toContain(mentioned);
  });

  test("advertise the bound port if configured with port 0", () => {
    const [listener] = listenersOf(resolve({ listeners: "PLAINTEXT://localhost:0" }).config);
    expect(listener).toMatchObject({ port: 0, advertisedHost: "localhost", advertisedPort: 0 });
  });
});

function loadedBy(command: CommandLine): LoadedConfig {
  if (command.kind !== "run") throw new Error(command.text);
  return command.loaded;
}

function helpOf(args: readonly string[]): string {
  const command = readCommandLine(["--help-config", ...args], {});
  expect(command).toMatchObject({ kind: "exit", code: 0 });
  return command.kind === "exit" ? command.text : "";
}

/** Writes `text` to a properties file and reads it back. */
function fromFile(text: string | Buffer): readonly Setting[] {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-"));
  try {
    writeFileSync(join(folder, "x.properties"), text);
    return readPropertiesFile(join(folder, "x.properties"));
  } finally {
    rmSync(folder, { recursive: true });
  }
}
