// The target HOST:PORT, with a secured Holdfast cluster as the user's staging cluster.
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished } from "vitest";
import { parseAddress } from "../../../src/base/address.ts";
import type { ConnectionSecurity } from "../../../src/client/socket.ts";
import { checkReachable } from "../../../src/harness/targets/external/reachability.ts";
import { readCommandConfig } from "../../../src/harness/targets/security/command-config.ts";
import { type Cluster, connectCluster, startCluster } from "../../../src/index.ts";
import { ForeignClients } from "../../support/foreign-clients.ts";
import { readMetrics } from "../../support/metrics.ts";
import { freePorts } from "../../support/ports.ts";
import { propertiesFile } from "../../support/properties-file.ts";
import { contentsOf, kindsOf, run, SECURED_PIPELINE_WORDS, test } from "./support.ts";

const PASSWORD = 'Zq7vXk2m"of\\staging';
/** The part of the password that no escaping changes. */
const PASSWORD_START = "Zq7vXk2m";
const TOPIC = { partitions: 2 };

let staging: Cluster;
let foreign: ForeignClients;

beforeAll(async () => {
  staging = await startCluster({
    nodes: [{ id: 7 }, { id: 1001 }],
    topics: { orders: TOPIC, invoices: TOPIC, payroll: TOPIC },
    security: {
      tls: true,
      sasl: "scram-sha-512",
      users: { others: "of-the-others", shop: PASSWORD },
      // These are the ACLs of the guide. They do not let the user describe the internal topics.
      acls: [
        { user: "others", operations: ["All"], topic: "*", group: "*", cluster: true },
        { user: "shop", operations: ["Read", "Write", "DescribeConfigs"], topic: "orders" },
        { user: "shop", operations: ["Read", "Write", "DescribeConfigs"], topic: "invoices" },
        { user: "shop", operations: ["Read"], group: "billing", prefixed: true },
      ],
    },
  });
  foreign = new ForeignClients(staging.clientConfig("kafkajs"));
  await foreign.start();
});

afterAll(async () => {
  await foreign.stop();
  await staging.close();
});

function targetOf(overrides: Record<string, string> = {}, user = "shop") {
  const commandConfig = propertiesFile({ ...staging.clientConfig("java", { user }), ...overrides });
  return { target: staging.bootstrapServers, commandConfig };
}

/** Returns the number of requests that the staging cluster has received, by API. */
async function requestCounts(): Promise<Map<string, number>> {
  const text = (await Promise.all(staging.nodes.map(readMetrics))).join("");
  const counts = new Map<string, number>();
  for (const [, api, count] of text.matchAll(/requests_total\{request="(\w+)".*\} (\d+)/g))
    counts.set(api!, (counts.get(api!) ?? 0) + Number(count));
  return counts;
}

function runPipeline(words: readonly string[], folder?: string) {
  return run({
    ...targetOf(),
    command: [...SECURED_PIPELINE_WORDS, ...words],
    feed: "topic:orders",
    expect: ["topic:invoices"],
    faults: ["retriable-errors"],
    recoveryTimeoutMs: words.includes("--drop") ? 5_000 : undefined,
    ...(folder !== undefined && { report: folder, dataDir: join(folder, "data") }),
  });
}

test("a correct pipeline passes beside old records and other clients, and only the feed writes", async () => {
  const before = await requestCounts();
  const report = await runPipeline([]);
  expect(report).toMatchObject({ verdict: "passed", target: { kind: "external" } });
  // The producer is not idempotent.
  expect(kindsOf(report).filter((kind) => kind !== "duplicated")).toEqual([]);
  const own = (await staging.requests()).filter(({ clientId }) => clientId?.startsWith("holdfast"));
  const writes = own.filter(({ api }) => !/^(Api|Sasl|Metadata|Fetch|List|Describe)/.test(api));
  expect(new Set(writes.map(({ api, topics }) => `${api} ${topics[0]?.topic ?? ""}`))).toEqual(
    new Set(["InitProducerId ", "Produce orders"]),
  );
  // The request log leaves out the supervisor's client id, but the metrics do not. They count a Fetch under two names.
  const logged = new Set((await staging.requests()).map(({ api }) => api));
  const unlogged = [...(await requestCounts())].flatMap(([api, count]) =>
    count === before.get(api) || logged.has(api) ? [] : api,
  );
  expect(unlogged.toSorted()).toEqual(["DescribeConfigs", "DescribeGroups", "FetchConsumer"]);
  expect(foreign.errors).toEqual([]);
});

test("a pipeline that drops records fails, and neither its report nor its data directory has a credential", async ({
  folder,
}) => {
  const directory = join(folder, "report");
  const report = await runPipeline(["--drop", "--password", PASSWORD], directory);
  expect(report.verdict).toBe("failed");
  expect(kindsOf(report)).toContain("missing");
  expect(kindsOf(report)).not.toContain("stalled");
  const files = Object.entries(contentsOf(directory));
  const filesWith = (text: string) =>
    files.flatMap(([name, all]) => (all.includes(text) ? name : []));
  expect(filesWith("[hidden]")).toEqual(expect.arrayContaining(["report.json", "run.json"]));
  expect(filesWith(PASSWORD_START)).toEqual([]);
  expect(foreign.errors).toEqual([]);
});

test("the cluster's operations find leaders and coordinators, and change nothing", async () => {
  const cluster = await startCluster(targetOf());
  onTestFinished(() => cluster.close());
  expect(cluster.nodes.map(({ id }) => id)).toEqual([7, 1001]);
  expect((await cluster.leaderOf("orders", 1)).id).toBe((await staging.leaderOf("orders", 1)).id);
  const key = { group: "billing" };
  expect((await cluster.coordinatorOf(key)).id).toBe((await staging.coordinatorOf(key)).id);
  const { problems, partitions } = await cluster.status();
  expect([problems, partitions.map(({ topic }) => topic)]).toEqual([[], ["orders", "orders"]]);
  await expect(cluster.createTopic("new")).rejects.toThrow("is not possible on the cluster at");
  await expect(cluster.node(7).kill()).rejects.toThrow("is not possible on the cluster at");

  const remote = await connectCluster(cluster.controlUrl);
  expect(remote.credentials.users).toEqual([]);
  const response = await fetch(`${cluster.controlUrl}/v1/client-config`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ client: "java" }),
  });
  expect([response.status, await response.text()]).toEqual([403, expect.stringContaining("token")]);
});

test("the feed's topic is not created", async () => {
  const running = run({ ...targetOf({}, "others"), command: ["true"], feed: "topic:new" });
  await expect(running).rejects.toThrow("Cannot prepare topic:new: the topic does not exist");
  await expect(staging.leaderOf("new")).rejects.toMatchObject({ code: "NOT_FOUND" });
});

test("names the cause and the remedy if it cannot connect", async () => {
  const options = { clientId: "test", timeoutMs: 30_000 };
  const { commandConfig } = targetOf();
  const { tls = {}, sasl } = readCommandConfig(commandConfig);
  const good = parseAddress(staging.brokers[0]!)!;
  const closed = { host: "127.0.0.1", port: (await freePorts(1))[0]! };
  const check = (security: ConnectionSecurity, addresses = [closed, good]) =>
    checkReachable(addresses, { ...options, security });
  expect(await check({ tls, sasl: sasl! })).toHaveLength(2);
  await expect(check({}, [closed])).rejects.toThrow("(ECONNREFUSED). Check the address");
  await expect(check({ tls: {} })).rejects.toThrow("not trusted. Set ssl.truststore.location");
  await expect(check({})).rejects.toThrow("security.protocol in --command-config");
  await expect(check({ tls })).rejects.toThrow("security.protocol in --command-config");
  const wrong = targetOf({ "sasl.jaas.config": 'M required username="shop" password="wrong";' });
  await expect(run({ ...wrong, command: ["true"] })).rejects.toThrow(
    /Cannot use the target .* Cannot authenticate .* sasl.jaas.config/,
  );
});
