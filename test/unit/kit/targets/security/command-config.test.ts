import { expect, test } from "vitest";
import { readCommandConfig } from "../../../../../src/kit/targets/security/command-config.ts";
import { propertiesFile } from "../../../../support/properties-file.ts";

const SCRAM = {
  "security.protocol": "SASL_SSL",
  "sasl.mechanism": "SCRAM-SHA-512",
  "sasl.jaas.config": 'Module required username="alice" password="hunter22";',
};

test("the result survives JSON, as which it reaches the audit's process", () => {
  const path = propertiesFile({ ...SCRAM, "ssl.endpoint.identification.algorithm": "" });
  expect(JSON.parse(JSON.stringify(readCommandConfig(path)))).toEqual({
    tls: { acceptsAnyHost: true },
    sasl: { mechanism: "scram-sha-512", username: "alice", password: "hunter22" },
  });
});

test.for([
  [{ "sasl.mechanism": "GSSAPI" }, "Kerberos"],
  [{ "config.providers": "file" }, "Write the values into the file."],
  [{ "sasl.login.callback.handler.class": "com.example.Vault" }, "runs no Java code"],
  [{ "sasl.jaas.config": 'M required username="a" password="b" tokenauth="true";' }, "Delegation"],
  [{ "sasl.jaas.config": 'M required extension_cluster="a";' }, "SASL extensions"],
] as const)("rejects %j with a remedy", ([properties, message]) => {
  expect(() => readCommandConfig(propertiesFile({ ...SCRAM, ...properties }))).toThrow(message);
});

test("names a file that does not exist", () => {
  expect(() => readCommandConfig("missing.properties")).toThrow(
    "missing.properties does not exist. Pass a Java client's",
  );
});
