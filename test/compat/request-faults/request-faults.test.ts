import { createInterface } from "node:readline";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { spawnKafkaTool } from "../../support/java.ts";
import { spawnPython } from "../../support/python.ts";

const FOLDER = "test/compat/request-faults";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    topics: { java: {}, librdkafka: {} },
  });
});

afterAll(() => cluster.close());

test.each([
  {
    name: "java",
    spawn: (...args: string[]) => spawnKafkaTool(`${FOLDER}/InjectedErrors.java`, args),
    expected: [
      "Produce InvalidRecordException",
      "Fetch TopicAuthorizationException",
      "OffsetCommit OffsetMetadataTooLarge",
      "Heartbeat FencedInstanceIdException",
    ],
  },
  {
    name: "librdkafka",
    spawn: (...args: string[]) => spawnPython(`${FOLDER}/injected_errors.py`, ...args),
    expected: [
      "Produce INVALID_RECORD",
      "Fetch TOPIC_AUTHORIZATION_FAILED",
      "OffsetCommit OFFSET_METADATA_TOO_LARGE",
      "Heartbeat FENCED_INSTANCE_ID",
    ],
  },
])("the $name client decodes injected errors", async ({ name, spawn, expected }) => {
  const failOnce = (api: string, match: object, error: string) =>
    cluster.injectRequestFault({ api, ...match, action: "error", error, times: 1 });
  await failOnce("Produce", { topic: name }, "INVALID_RECORD");
  await failOnce("Fetch", { topic: name }, "TOPIC_AUTHORIZATION_FAILED");
  await failOnce("OffsetCommit", { group: name }, "OFFSET_METADATA_TOO_LARGE");

  const client = spawn(cluster.bootstrapServers, name);
  let stderr = "";
  client.stderr.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
  const lines: string[] = [];
  for await (const line of createInterface({ input: client.stdout })) {
    // This error ends the consumer, so it comes last.
    if (line === "ready for Heartbeat")
      await failOnce("Heartbeat", { group: name }, "FENCED_INSTANCE_ID");
    else lines.push(line);
  }
  expect(lines, stderr).toEqual(expected);
});
