import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { holdfast } from "../../support/cli.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { checkRecords, checkTopics, checkTransactions } from "../../support/console-checks.ts";
import { ConsoleClient, startConsole } from "../../support/console-client.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";

test.for(["the cluster's own console", "holdfast console"])(
  "%s reads and writes with TLS and SASL",
  { timeout: 300_000 },
  async (which) => {
    await using cluster = await startCluster({
      profile: "durable",
      security: { tls: true, sasl: "scram-sha-512", users: { app: "right" } },
      timeoutMs: START_TIMEOUT_MS,
    });
    const env = { HOLDFAST_CONTROL_URL: cluster.controlUrl };
    const { stdout: properties } = await holdfast("cluster client-config java", { env });
    const consoleWith = (text: string) =>
      withTemporaryFolder(async (folder) => {
        const path = join(folder, "client.properties");
        await writeFile(path, text);
        return (await startConsole(`${cluster.bootstrapServers} --command-config ${path}`)).api;
      });
    const api =
      which === "holdfast console"
        ? await consoleWith(properties)
        : new ConsoleClient(cluster.controlUrl);

    const kafka = new Kafka({
      ...cluster.clientConfig("kafkajs"),
      logLevel: logLevel.NOTHING,
      retry: { retries: 120, maxRetryTime: 1000 },
    });
    await checkTopics(api, "holdfast");
    await checkRecords(api, kafka);
    await checkTransactions(api, kafka);
    const admin = kafka.admin();
    onTestFinished(() => admin.disconnect());
    const partitions = [{ partition: 0, offset: "0" }];
    await admin.setOffsets({ groupId: "readers", topic: "browsed", partitions });
    await api.until("group", { group: "readers" }, ({ lag }) => lag !== null && lag > 0);

    const rejected = await consoleWith(properties.replace("right", "wrong"));
    await rejected.until("overview", {}, ({ connection }) => {
      expect(connection.problem).toContain("invalid credentials");
    });
  },
);
