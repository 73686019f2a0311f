import { expect, test } from "vitest";
import type { NodeRole } from "../../../../../src/kit/control/api/types.ts";
import { serverConfigOf } from "../../../../../src/kit/targets/kafka/server-config.ts";

const at = (port: number) => ({ host: "h", port });

test.each<[string, NodeRole[], string, string | undefined]>([
  [
    "3.9.0",
    ["broker", "controller"],
    "CLIENT://h:1,INTERNAL://h:2,CONTROLLER://h:3",
    "CLIENT://h:1,INTERNAL://h:20,CONTROLLER://h:30",
  ],
  [
    "3.8.1",
    ["broker", "controller"],
    "CLIENT://h:1,INTERNAL://h:2,CONTROLLER://h:3",
    "CLIENT://h:1,INTERNAL://h:20",
  ],
  ["4.3.1", ["broker"], "CLIENT://h:1,INTERNAL://h:2", "CLIENT://h:1,INTERNAL://h:20"],
  ["4.3.1", ["controller"], "CONTROLLER://h:3", "CONTROLLER://h:30"],
  ["3.8.1", ["controller"], "CONTROLLER://h:3", undefined],
])(
  "a node of Kafka %s as %j gets the listeners that it allows",
  (version, roles, bound, advertised) => {
    const config = serverConfigOf(version, {
      nodeId: 1,
      roles,
      logDirectory: "/logs",
      brokerCount: 1,
      voters: [{ id: 1, address: at(30) }],
      clientListeners: [{ name: "CLIENT", protocol: "SASL_SSL", bind: at(1) }],
      interBroker: { bind: at(2), advertised: at(20) },
      controller: { bind: at(3), advertised: at(30) },
    });
    expect([config["listeners"], config["advertised.listeners"]]).toEqual([bound, advertised]);
  },
);
