// The target HOST:PORT in front of a cluster that changes.
import { expect, onTestFinished, test } from "vitest";
import { parseAddress } from "../../../src/base/address.ts";
import { ConnectionError } from "../../../src/client/connection-error.ts";
import { Connection } from "../../../src/client/connection.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { kafkaClientWith } from "../../support/kafkajs-log.ts";
import { propertiesFile } from "../../support/properties-file.ts";
import { retryUntilSuccess, until } from "../../support/until.ts";

test("with mutual TLS, a broker that joins gets a listener that accepts only the run's certificate", async () => {
  const nodes = [{ id: 1 }, { id: 2, roles: ["broker" as const] }];
  const upstream = await startCluster({ nodes, security: { tls: "mutual" } });
  onTestFinished(() => upstream.close());
  await upstream.node(2).stop();
  const commandConfig = propertiesFile(upstream.clientConfig("java"));
  // Metadata lists a stopped broker for a few more seconds, and a target's brokers must be reachable.
  const identity = upstream.credentials.users[0]!.identity;
  const admin = kafkaClientWith({
    brokers: [upstream.node(1).address],
    ssl: { ca: upstream.credentials.ca!, ...identity },
  }).admin();
  await admin.connect();
  await until(
    async () => (await admin.describeCluster()).brokers.length === 1,
    "node 2 is no longer advertised",
  ).finally(() => admin.disconnect());
  const cluster = await startCluster({ target: upstream.bootstrapServers, commandConfig });
  onTestFinished(() => cluster.close());
  expect([cluster.nodes.length, (await cluster.status()).problems]).toEqual([1, []]);
  await upstream.node(2).start();
  await until(() => cluster.nodes.length === 2, "the proxy has found node 2");

  const connectAs = async (owner: Cluster | null) => {
    const tls = { ca: cluster.credentials.ca!, ...owner?.credentials.users[0]?.identity };
    const options = { clientId: "test", timeoutMs: 30_000, security: { tls } };
    const connection = await Connection.open(parseAddress(cluster.brokers[1]!)!, options);
    return connection.request(APIS.apiVersions, 0, {}).finally(() => connection.close());
  };
  expect(await retryUntilSuccess(() => connectAs(cluster))).toMatchObject({ errorCode: 0 });
  await expect(connectAs(null)).rejects.toThrow(ConnectionError);
  await expect(connectAs(upstream)).rejects.toThrow(ConnectionError);
});
