import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createBroker, type EmbeddedBroker } from "../../../../../src/index.ts";
import { APIS } from "../../../../../src/protocol/apis.ts";
import { conformanceConfig, saslConformance } from "../../../../support/sasl/conformance.ts";
import {
  passwordOf,
  SALT,
  saltedPasswordOf,
  SECRET,
} from "../../../../support/sasl/credentials.ts";
import { outcomeOf, SaslPeer } from "../../../../support/sasl/peer.ts";
import { RecordingLogger } from "../../support/recording-logger.ts";

const SCRAM = "SCRAM-SHA-256";
const JAAS_KEY = "listener.name.sasl_plaintext.plain.sasl.jaas.config";
const BROKER = { resourceType: 4, resourceName: "1" };
const logger = new RecordingLogger();
let folder: string;
let broker: EmbeddedBroker;

async function start(): Promise<void> {
  const salt = SALT.toString("base64");
  const salted = saltedPasswordOf(SCRAM, passwordOf("salted")).toString("base64");
  const config = {
    ...(await conformanceConfig(folder)),
    listeners: "SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0",
    "log.dirs": join(folder, "logs"),
    "holdfast.bootstrap.scram.credentials":
      `${SCRAM}=[name="a=b",password=${SECRET},salt=${salt}],` +
      `${SCRAM}=[name=salted,saltedpassword="${salted}",salt="${salt}"]`,
  };
  broker = await createBroker({ config, logger });
}

const overSasl = <T>(use: (peer: SaslPeer) => Promise<T>) =>
  SaslPeer.over(broker.listeners[0]!.port, use);
const overPlaintext = <T>(use: (peer: SaslPeer) => Promise<T>) =>
  SaslPeer.over(broker.listeners[1]!.port, use);

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "holdfast-"));
  await start();
});

afterAll(async () => {
  await broker.close();
  await rm(folder, { recursive: true });
});

describe("a SASL listener", () => saslConformance(() => broker.listeners[0]!.port));

test("a PLAINTEXT listener rejects a handshake and stays open", async () => {
  const outcomes = await overPlaintext(async (peer) => [
    await peer.handshake("PLAIN"),
    await peer.probe(),
  ]);
  expect(outcomes).toEqual(["ILLEGAL_SASL_STATE", "served"]);
});

test("credentials survive a restart, which does not bring back a deleted bootstrap user", async () => {
  expect(await overSasl((peer) => peer.scram(SCRAM, "salted"))).toBe("NONE");
  const saltedPassword = saltedPasswordOf(SCRAM, SECRET);
  const added = { name: "a,=b", mechanism: 1, iterations: 4096, salt: SALT, saltedPassword };
  const request = { deletions: [{ name: "salted", mechanism: 1 }], upsertions: [added] };
  await overPlaintext((peer) => peer.call(APIS.alterUserScramCredentials, 0, request));
  await broker.close();
  await start();
  expect(await overSasl((peer) => peer.scram(SCRAM, "salted"))).toContain("invalid credentials");
  for (const name of ["a=3Db", "a=2C=3Db"])
    expect(await overSasl((peer) => peer.scram(SCRAM, name, { password: SECRET }))).toBe("NONE");
});

test("rejects a dynamic change of the PLAIN users instead of ignoring it", async () => {
  const configs = [{ name: JAAS_KEY, configOperation: 0, value: SECRET }];
  const request = { resources: [{ ...BROKER, configs }], validateOnly: false };
  const response = await overPlaintext((peer) =>
    peer.call(APIS.incrementalAlterConfigs, 1, request),
  );
  expect(outcomeOf(response!.responses[0]!)).toContain("restart the broker");
});

test("neither DescribeConfigs nor the log shows a password or a token", async () => {
  await overSasl((peer) => peer.plain("alice", `wrong-${SECRET}`));
  const request = { resources: [{ ...BROKER, configurationKeys: null }], includeSynonyms: true };
  const described = JSON.stringify(
    await overPlaintext((peer) => peer.call(APIS.describeConfigs, 4, request)),
  );
  const log = inspect(logger.lines, { depth: null, maxArrayLength: null });
  expect(described).toContain(JAAS_KEY);
  expect(log).toContain("wrong password for user alice");
  expect(described + log).not.toMatch(new RegExp(`${SECRET}|eyJhbGci`));
});
