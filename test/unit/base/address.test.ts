import { expect, test } from "vitest";
import { parseAddress, parseListenAddress } from "../../../src/base/address.ts";

const at = (host: string, port: number) => ({ host, port });

test.each([
  ["localhost:9092", at("localhost", 9092), at("localhost", 9092)],
  ["kafka_1.example-a:65535", at("kafka_1.example-a", 65_535), at("kafka_1.example-a", 65_535)],
  ["10.0.0.7:1", at("10.0.0.7", 1), at("10.0.0.7", 1)],
  ["[::1]:9092", at("::1", 9092), at("::1", 9092)],
  ["[fe80::1%eth0]:9092", at("fe80::1%eth0", 9092), at("fe80::1%eth0", 9092)],
  ["0:0:0:0:0:ffff:10.0.0.1:1", at("0:0:0:0:0:ffff:10.0.0.1", 1), at("0:0:0:0:0:ffff:10.0.0.1", 1)],
  ["::1:9092", at("::1", 9092), at("::1", 9092)],
  [":::9092", at("::", 9092), at("::", 9092)],
  ["localhost:0", at("localhost", 0), null],
  [":9092", at("", 9092), null],
  [":0", at("", 0), null],
  ["PLAINTEXT://a:9092", null, at("a", 9092)],
  ["MY-CONTROLLER://[::1]:9093", null, at("::1", 9093)],
  [" a:9092 ", null, at("a", 9092)],
])("parses %j as %j for a listener, and as %j for a client", (text, listener, client) => {
  expect(parseListenAddress(text)).toEqual(listener);
  expect(parseAddress(text)).toEqual(client);
});

test.each([
  "",
  "9092",
  "a",
  "a:",
  "a:-1",
  "a:65536",
  "a:9092/path",
  "a:1:2",
  "a b:1",
  "user@a:1",
  "::1",
  "2001:db8::1",
  "[::1]",
  "[::1:9092",
  "::1]:9092",
  "PLAINTEXT://:9092",
])("rejects %j", (text) => {
  expect(parseListenAddress(text)).toBeNull();
  expect(parseAddress(text)).toBeNull();
});
