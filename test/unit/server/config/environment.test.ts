import { expect, test } from "vitest";
import { configFromEnvironment } from "../../../../src/server/config/environment.ts";
import { readCommandLine } from "../../../../src/server/process/command-line.ts";
import { AMBIGUOUS_VALUES, VARIABLE_VALUES } from "../../../support/variable-values.ts";

const JAAS = "KAFKA_LISTENER_NAME_CLIENT_PLAIN_SASL_JAAS_CONFIG";

test.for(VARIABLE_VALUES)("reads a variable with %s as Kafka does", ([, text, value]) => {
  expect(configFromEnvironment({ [JAAS]: text })).toMatchObject([{ value }]);
});

test.for(AMBIGUOUS_VALUES)("rejects a variable with %s, and quotes nothing", ([, text, cause]) => {
  for (const name of [JAAS, "KAFKA_SSL_KEYSTORE_KEY", "KAFKA_LISTENERS"]) {
    const result = readCommandLine([], { [name]: text });
    expect(result).toMatchObject({ kind: "exit", code: 78 });
    expect(JSON.stringify(result)).toContain(`${name} is read`);
    expect(JSON.stringify(result)).toContain(cause);
    expect(JSON.stringify(result)).not.toContain("hunter2");
  }
});

test.for(AMBIGUOUS_VALUES)("starts with %s in a variable of another program", ([, text]) => {
  expect(readCommandLine([], { KAFKA_TRUSTED_CERT: text })).toMatchObject({ kind: "run" });
});

test("takes overrides literally", () => {
  const text = "a\\b\nc\\";
  const result = readCommandLine(["--override", `broker.rack=${text}`], {
    HOLDFAST_OVERRIDES: JSON.stringify({ "ssl.key.password": text }),
  });
  const given = result.kind === "run" ? result.loaded.config.given : undefined;
  expect([given?.get("broker.rack"), given?.get("ssl.key.password")]).toEqual([text, text]);
});
