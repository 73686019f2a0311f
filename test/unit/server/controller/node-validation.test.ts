import { describe, expect, test } from "vitest";
import {
  registerController,
  registerIncarnation,
} from "../../../../src/server/controller/broker-registration.ts";
import { clusterOf, DEFAULTS, uuid } from "./cluster-image.ts";

const END_POINT = { name: "PLAINTEXT", host: "broker-7", port: 9092, securityProtocol: 0 };
const image = clusterOf(1);

function register(overrides: { brokerId?: number; host?: string; rack?: string }) {
  const { brokerId = 7, host = END_POINT.host, rack = null } = overrides;
  const endPoints = [END_POINT, { ...END_POINT, name: "PEER", host }];
  const ids = { incarnationId: uuid(), logDirs: [uuid()], previousBrokerEpoch: null };
  const { topicConfigs } = DEFAULTS;
  const context = { nextOffset: image.offset + 1, hasSession: false, topicConfigs };
  return registerIncarnation(image, { brokerId, endPoints, rack, ...ids }, context);
}

describe("the validation of a registration", () => {
  test("accepts an IPv6 host", () => {
    expect(register({ host: "::1" }).records).toHaveLength(1);
  });

  test.each([
    ["a zero byte in a host", { host: "broker\0.example.com" }],
    ["a line break in a host", { host: "broker\n" }],
    ["a negative broker id", { brokerId: -1 }],
    ["a rack that a Metadata response cannot hold", { rack: "é".repeat(20_000) }],
  ])("rejects %s", (_name, overrides) => {
    expect(() => register(overrides)).toThrow(
      expect.objectContaining({ errorName: "INVALID_REGISTRATION" }),
    );
  });

  test("rejects a controller with an invalid host", () => {
    const endPoints = [{ ...END_POINT, host: "a\0" }];
    const controller = { controllerId: 7, incarnationId: uuid(), endPoints, features: [] };
    expect(() => registerController(image, controller)).toThrow("invalid host");
  });
});
