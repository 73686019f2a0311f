import { expect, test } from "vitest";
import { parseSpec } from "../../../../../src/kit/targets/supervisor/target-options.ts";

test.each([
  [{ kafkaVersion: "3.9.1" }, "apply only to the target kafka"],
  [{ target: "staging:9092" }, "holdfast, kafka"],
  [{ target: "kafka", kafkaHome: "/opt/kafka", kafkaVersion: "3.9.1" }, "exclude each other"],
  [{ target: "kafka", profile: "durable" }, 'no profile "durable"'],
  [{ target: "kafka", security: { tls: true } }, "without TLS, SASL and ACLs"],
])("rejects %o", (spec, message) => {
  expect(() => parseSpec(spec)).toThrow(message);
});

test("accepts the options of the target kafka", () => {
  const spec = { target: "kafka", kafkaVersion: "3.9.1", profile: "kafka", nodes: 1 };
  expect(parseSpec(spec)).toEqual(spec);
});
