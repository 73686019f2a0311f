// The share consumers of three libraries on Holdfast. failover.test.ts makes the same checks on Apache Kafka.
import { beforeAll, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { verified } from "../../support/compatibility/verified.ts";
import { KafkaTools, tableRows } from "../../support/kafka-tools.ts";
import { checkAcknowledgements, checkAudit } from "./acknowledgements.ts";
import { BROKER_CONFIG, createQueue, LIBRARIES, produce } from "./workers.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, config: BROKER_CONFIG, timeoutMs: START_TIMEOUT_MS });
  return () => cluster.close();
});

test("the share consumers of java, librdkafka and franz-go accept, release and reject records", async () => {
  for (const library of LIBRARIES) {
    await checkAcknowledgements(cluster, library);
    await verified(cluster, library, "shareGroups");
  }
  await checkAudit(cluster, "jobs-java");
});

test("kafka-share-groups describes, resets and deletes the group of a kafka-console-share-consumer", async () => {
  const tools = new KafkaTools({ bootstrap: cluster.bootstrapServers });
  const groups = (...args: string[]) =>
    tools.run("kafka-share-groups", [...args, "--group", "mail"]);
  const consume = (count: number) =>
    tools.run("kafka-console-share-consumer", [
      "--topic",
      "mail",
      "--group",
      "mail",
      "--max-messages",
      String(count),
    ]);
  await createQueue(cluster, "mail");
  await produce(cluster, "mail", ["a", "b"]);
  expect(await consume(2)).toBe("a\nb\n");
  await produce(cluster, "mail", ["c"]);
  expect(tableRows(await groups("--describe"), "GROUP")).toMatchObject([
    { TOPIC: "mail", LAG: "1" },
  ]);
  await groups("--reset-offsets", "--topic", "mail", "--to-earliest", "--execute");
  expect(await consume(3)).toBe("a\nb\nc\n");
  expect(await groups("--delete")).toContain("was successful");
  expect(await tools.run("kafka-share-groups", ["--list"])).not.toContain("mail");
  await verified(null, "tools", "shareGroups");
});
