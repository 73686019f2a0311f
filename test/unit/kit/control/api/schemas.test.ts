import { describe, expect, test } from "vitest";
import { type OperationName, parseInput } from "../../../../../src/kit/control/api/operations.ts";
import { parseSpec } from "../../../../../src/kit/targets/supervisor/target-options.ts";

const invalid = (text: string): unknown =>
  expect.objectContaining({
    code: "INVALID_ARGUMENT",
    message: expect.stringContaining(text) as unknown,
  });

describe("the options of a cluster", () => {
  test.each([
    [{ node: 3 }, 'startCluster: unknown option "node"; did you mean "nodes"?'],
    [{ nodes: "3" }, "nodes: must be a number of nodes or a list of node options"],
    [{ nodes: 0 }, "nodes: must be at least 1"],
    [{ security: { ssl: true } }, 'unknown option "ssl"; did you mean "tls"?'],
    [{ nodes: [{}, { role: "broker" }] }, 'nodes[1]: unknown option "role"; did you mean "roles"?'],
    [
      { nodes: [{ roles: ["voter"] }] },
      'nodes[0].roles[0]: unknown role "voter"; the choices are broker, controller',
    ],
    [{ topics: { orders: { partition: 3 } } }, 'topics.orders: unknown option "partition"'],
    [{ config: { "num.partitions": [1] } }, "must be a string, a number or a boolean"],
    [{ topics: { orders: { partitions: 10_001 } } }, "at most 10000 partitions"],
    [{ advertise: { 1: "localhost" } }, "advertise.1: must be host:port"],
  ])("%j is rejected with the valid choices", (spec, message) => {
    expect(() => parseSpec(spec)).toThrow(invalid(message));
  });
});

describe("the input of an operation", () => {
  test("is rejected with only its first few problems", () => {
    const replicas = Array.from({ length: 1000 }, () => "one");
    expect(() => parseInput("createTopic", { topic: "orders", replicas })).toThrow(
      /^createTopic: (replicas\[[0-4]\]: [^.]+\. ){5}and 995 more$/,
    );
  });

  test.each<[OperationName, unknown, string]>([
    ["createTopic", { topic: "t", partitions: 200_000, replicas: [1] }, "at most 10000 partitions"],
    [
      "kill",
      { nodes: ["leader"] },
      'unknown node "leader"; the choices are a node id, all, controller, leader:TOPIC/PARTITION',
    ],
    ["heal", { nodes: [1] }, 'heal: unknown option "nodes"; there are none'],
    [
      "injectRequestFault",
      { action: "drop" },
      'injectRequestFault: unknown action "drop"; the choices are drop-response,',
    ],
    ["injectRequestFault", {}, "missing action; the choices are drop-response,"],
    [
      "injectRequestFault",
      { action: "kill", api: "produce" },
      'unknown API "produce"; the choices are Produce, Fetch',
    ],
    [
      "injectRequestFault",
      { action: "error", error: "NONE" },
      'unknown error "NONE"; the choices are ',
    ],
    ["injectRequestFault", { action: "throttle" }, "delayMs: expected number"],
    [
      "injectDiskFault",
      { node: 1, fault: { kind: "slow" } },
      'fault.kind: unknown kind "slow"; the choices are error, delay',
    ],
    [
      "injectDiskFault",
      { node: 1, fault: { kind: "error" }, operation: "fsync" },
      'unknown operation "fsync"; the choices are open',
    ],
  ])("%s(%j) is rejected with the valid choices", (name, input, message) => {
    expect(() => parseInput(name, input)).toThrow(invalid(message));
  });

  test("accepts every form of node selector", () => {
    const nodes = [
      2,
      "all",
      "controller",
      "leader:orders.eu/10",
      "coordinator:a/b c",
      "transaction-coordinator:a:b",
    ];
    expect(parseInput("kill", { nodes })).toEqual({ nodes });
  });
});
