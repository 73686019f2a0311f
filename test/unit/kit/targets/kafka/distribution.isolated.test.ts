import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import {
  type DistributionOptions,
  openDistribution,
} from "../../../../../src/kit/targets/kafka/distribution.ts";
import { fakeJavaHome, startRepository, temporaryFolder, writeFileIn } from "./fixtures.ts";

vi.mock("../../../../../src/kit/targets/kafka/jars.generated.ts", async () => {
  const { createHash } = await import("node:crypto");
  const jars = ["a/core", "b/core", "kafka"].map(
    (name) => [`${name}.jar`, createHash("sha256").update(name).digest("hex")] as const,
  );
  return { KAFKA_JARS: { "4.4.0": Object.fromEntries(jars) } };
});

async function setUp() {
  const repository = await startRepository();
  for (const name of ["a/core", "b/core", "kafka"]) repository.responses.set(`${name}.jar`, [name]);
  const cache = temporaryFolder();
  const defaults = {
    JAVA_HOME: fakeJavaHome("17.0.1"),
    HOLDFAST_CACHE_DIR: cache,
    HOLDFAST_MAVEN_MIRROR: repository.url,
  };
  const open = (options: DistributionOptions = {}) =>
    openDistribution({ ...options, environment: { ...defaults, ...options.environment } });
  return { repository, cache, open };
}

describe("openDistribution", () => {
  test("downloads the pinned jars, reports progress, and then works offline", async () => {
    const { repository, open } = await setUp();
    const messages: string[] = [];
    const onProgress = (message: string) => messages.push(message);
    const kafka = await open({ onProgress });
    const contents = kafka.classPath.map((path) => readFileSync(path, "utf8"));
    expect(contents).toEqual(["a/core", "b/core", "kafka"]);
    repository.close();
    expect(await open({ onProgress })).toEqual(kafka);
    expect(messages).toEqual([
      `Downloading 3 jars of Apache Kafka from ${repository.url} (first use only)`,
      "Downloaded and verified 3 of 3 jars",
    ]);
  });

  test("gives concurrent callers the same complete download", async () => {
    const { cache, open } = await setUp();
    const [first, second] = await Promise.all([open(), open()]);
    expect(first.classPath).toHaveLength(3);
    expect(second).toEqual(first);
    expect(readdirSync(join(cache, "kafka/4.4.0"))).toEqual(["libs"]);
  });

  test("caches nothing of a failed download", async () => {
    const { repository, cache, open } = await setUp();
    repository.responses.set("kafka.jar", [403, "kafka"]);
    await expect(open()).rejects.toThrow(`${repository.url}/kafka.jar: HTTP 403`);
    expect(readdirSync(join(cache, "kafka/4.4.0"))).toEqual([]);
    expect((await open()).classPath).toHaveLength(3);
  });

  test("names the variable to set if the cache cannot be written", async () => {
    const { cache, open } = await setUp();
    const environment = { HOLDFAST_CACHE_DIR: writeFileIn(cache, "file") };
    await expect(open({ environment })).rejects.toThrow(/^Cannot write .* Set HOLDFAST_CACHE_DIR/);
  });

  test.each([
    ["4.10.0", /can download only Apache Kafka 4.4.0\. For 4.10.0, .* --kafka-home/],
    ["2.8.2", "Apache Kafka 2.8.2 needs ZooKeeper"],
    ["3.9", "Give all three numbers"],
    ["../4.4.0", "is not a version of Apache Kafka"],
  ])("rejects the version %s", async (kafkaVersion, message) => {
    const { open } = await setUp();
    await expect(open({ kafkaVersion })).rejects.toThrow(message);
  });

  test.each([
    [() => ({ JAVA_HOME: fakeJavaHome("11.0.2") }), /\(from JAVA_HOME\) is Java 11\./],
    [() => ({ JAVA_HOME: fakeJavaHome("1.8.0_402") }), /is Java 8\./],
    [() => ({ JAVA_HOME: "", PATH: temporaryFolder() }), /there is no java on the PATH/],
  ])("requires Java 17 before it downloads anything (%#)", async (environmentOf, message) => {
    const { repository, open } = await setUp();
    const opening = open({ environment: environmentOf() });
    await expect(opening).rejects.toThrow("Apache Kafka 4.4.0 needs Java 17 or later");
    await expect(opening).rejects.toThrow(message);
    expect(repository.requests).toEqual([]);
  });

  test("uses the jars and the version of an installation", async () => {
    const { open } = await setUp();
    const kafkaHome = temporaryFolder();
    await expect(open({ kafkaHome })).rejects.toThrow("is not an installation of Apache Kafka");
    const classPath = ["kafka-clients-3.9.1", "kafka_2.12-3.9.1-sources", "kafka_2.12-3.9.1"].map(
      (name) => writeFileIn(kafkaHome, `libs/${name}.jar`),
    );
    const environment = { JAVA_HOME: fakeJavaHome("11.0.2") };
    expect(await open({ kafkaHome, environment })).toMatchObject({ version: "3.9.1", classPath });
    await expect(open({ kafkaHome, kafkaVersion: "4.4.0" })).rejects.toThrow(
      "holds Apache Kafka 3.9.1, but 4.4.0 was requested",
    );
  });
});
