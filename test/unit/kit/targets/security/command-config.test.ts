import { expect, test } from "vitest";
import { readCommandConfig } from "../../../../../src/kit/targets/security/command-config.ts";
import { propertiesFile } from "../../../../support/properties-file.ts";

const SCRAM = {
  "security.protocol": "SASL_SSL",
  "sasl.mechanism": "SCRAM-SHA-512",
  "sasl.jaas.config": 'Module required username="alice" password="hunter22";',
};
const LIBRDKAFKA_LOGIN = { "sasl.username": "bob", "sasl.password": "hunter22" };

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

test("names all problems of a file in one error", () => {
  const path = propertiesFile({
    ...SCRAM,
    "config.providers": "file",
    "sasl.login.class": "com.example.Login",
    "ssl.truststore.location": "missing.p12",
  });
  expect(() => readCommandConfig(path)).toThrow(
    /config.providers.*\n.*missing.p12.*\nsasl.login.class/,
  );
});

test.for([
  ["AWS_MSK_IAM", "AWS_MSK_IAM"],
  ["GSSAPI", "GSSAPI (Kerberos), the default,"],
  ['PLAINsasl.jaas.config=M required password="hunter22";', "this value"],
] as const)("names the mechanism %s as the only cause, without a secret", ([name, subject]) => {
  const path = propertiesFile({
    "security.protocol": "SASL_SSL",
    "sasl.mechanism": name,
    "sasl.jaas.config": "software.amazon.msk.auth.iam.IAMLoginModule required;",
    "sasl.client.callback.handler.class": "software.amazon.msk.auth.iam.IAMClientCallbackHandler",
  });
  const message =
    `Invalid --command-config: sasl.mechanism: ${subject} is not supported. ` +
    "Connect to a listener that offers one of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER.";
  expect(() => readCommandConfig(path)).toThrow(expect.objectContaining({ message }));
});

test.for([
  [
    { "security.protocol": "sasl_ssl", "sasl.mechanisms": "PLAIN", ...LIBRDKAFKA_LOGIN },
    [
      "Replace sasl.mechanisms with sasl.mechanism.",
      "Replace sasl.username and sasl.password with sasl.jaas.config.",
    ],
  ],
  [
    { "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", ...LIBRDKAFKA_LOGIN },
    ["Replace sasl.username and sasl.password with sasl.jaas.config."],
  ],
  [
    { "security.protocol": "SSL", "ssl.ca.location": "ca.pem", "ssl.key.pem": "hunter22" },
    [
      "Replace ssl.ca.location with ssl.truststore.location or ssl.truststore.certificates.",
      "Replace ssl.key.pem with ssl.keystore.location or ssl.keystore.key.",
    ],
  ],
] as const)("names the Java configs for librdkafka's %j", ([properties, remedies]) => {
  const problem =
    "Invalid --command-config: The file is in librdkafka's format, but Holdfast reads a Java client's.";
  expect(() => readCommandConfig(propertiesFile(properties))).toThrow(
    expect.objectContaining({ message: [problem, ...remedies].join("\n") }),
  );
});

test("ignores librdkafka's configs beside Java's, and those that the protocol does not use", () => {
  const unused = { "security.protocol": "SASL_PLAINTEXT", "ssl.ca.location": "ca.pem" };
  const path = propertiesFile({ ...SCRAM, ...LIBRDKAFKA_LOGIN, ...unused });
  expect(readCommandConfig(path).sasl).toMatchObject({ username: "alice" });
});
