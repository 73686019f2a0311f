import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { ledgerFileName, timelineDirectoryOf } from "../../../src/timeline/files.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { BrokerProcess, withTemporaryFolder } from "../../support/broker-process.ts";
import { portOf, startBroker } from "../../support/clusters.ts";
import { freePorts } from "../../support/ports.ts";
import { conformanceConfig } from "../../support/sasl/conformance.ts";
import {
  bearerMessage,
  plainMessage,
  SALT,
  SECRET,
  TokenIssuer,
} from "../../support/sasl/credentials.ts";
import { SaslPeer } from "../../support/sasl/peer.ts";
import { retryUntilSuccess } from "../../support/until.ts";

const LISTENER = {
  listeners: "SASL_PLAINTEXT://127.0.0.1:0",
  "inter.broker.listener.name": "SASL_PLAINTEXT",
};
/** SECRET as text and as a serialized Buffer, and the start of every JWT. */
const ANY_SECRET = new RegExp(`${SECRET}|${Buffer.from(SECRET).join()}|eyJhbGci`);

test("counts authentications, and keeps credentials out of the metrics and the debug log", () =>
  withTemporaryFolder(async (folder) => {
    const adminAddress = `127.0.0.1:${(await freePorts(1))[0]}`;
    const broker = await BrokerProcess.start({
      dataDirectory: join(folder, "data"),
      overrides: {
        ...LISTENER,
        ...(await conformanceConfig(folder)),
        "holdfast.admin.address": adminAddress,
        "holdfast.log.level": "debug",
      },
    });
    await SaslPeer.over(broker.port, (peer) => peer.plain("alice").then(() => peer.plain("alice")));
    await SaslPeer.over(broker.port, (peer) => peer.plain("alice", SECRET));
    await SaslPeer.over(broker.port, async (peer) => {
      await peer.begin("OAUTHBEARER", bearerMessage(new TokenIssuer().token()));
      await peer.probe();
    });
    const metrics = await retryUntilSuccess(async () =>
      (await fetch(`http://${adminAddress}/metrics`)).text(),
    );
    expect(metrics.match(/(?<=^kafka_server_socket_server_metrics_)\w+authentication.*/gm)).toEqual(
      [
        'successful_authentication_total{listener="SASL_PLAINTEXT"} 1',
        'failed_authentication_total{listener="SASL_PLAINTEXT"} 2',
        'successful_reauthentication_total{listener="SASL_PLAINTEXT"} 1',
        'failed_reauthentication_total{listener="SASL_PLAINTEXT"} 0',
      ],
    );
    await broker.stop();
    expect(broker.output).toContain("signature verification failed");
    expect(broker.output + metrics).not.toMatch(ANY_SECRET);
  }));

test("exits with code 78 if the JWKS cannot be loaded", () =>
  withTemporaryFolder(async (folder) => {
    const overrides = {
      ...LISTENER,
      "sasl.enabled.mechanisms": "OAUTHBEARER",
      "sasl.oauthbearer.jwks.endpoint.url": pathToFileURL(join(folder, "missing.json")).href,
    };
    const broker = new BrokerProcess({ dataDirectory: folder, overrides });
    expect(await broker.exited).toBe(78);
    expect(broker.output).toContain("Cannot load the JWKS");
  }));

test("the request log, the ledger and the audit hold no token and no salted password", async () => {
  const cluster = await startBroker({}, { ledger: true });
  onTestFinished(() => cluster.close());
  await SaslPeer.over(portOf(cluster.nodes[0]!), async (peer) => {
    await peer.token(plainMessage("alice"));
    const credential = { mechanism: 1, iterations: 4096, salt: SALT };
    const upsertions = [{ name: "alice", saltedPassword: Buffer.from(SECRET), ...credential }];
    await peer.call(APIS.alterUserScramCredentials, 0, { deletions: [], upsertions });
  });
  const reported = JSON.stringify([await cluster.requests(), await cluster.audit()]);
  expect(reported).toMatch(/SaslAuthenticate.*AlterUserScramCredentials/);
  await cluster.nodes[0]!.stop();
  const entries = await readdir(cluster.dataDir, { recursive: true, withFileTypes: true });
  const paths = entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
  const stored = await Promise.all(paths.map((path) => readFile(path, "latin1")));
  expect(reported + stored.join()).not.toMatch(ANY_SECRET);
  const ledger = ledgerFileName({ nodeId: cluster.nodes[0]!.id, processId: 1 }, "events");
  expect(paths).toContain(join(timelineDirectoryOf(cluster.dataDir), ledger));
});
