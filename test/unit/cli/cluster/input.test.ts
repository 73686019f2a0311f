import { Command } from "commander";
import { expect, test } from "vitest";
import * as z from "zod";
import { clusterCommand } from "../../../../src/cli/cluster/command.ts";
import { declareInput } from "../../../../src/cli/cluster/input.ts";
import { COMMANDS } from "../../../../src/kit/control/api/catalog.ts";
import { fieldsOf } from "../../../../src/kit/control/api/fields.ts";
import { kebabCase } from "../../../../src/kit/control/api/names.ts";
import { OPERATION_NAMES, parseInput } from "../../../../src/kit/control/api/operations.ts";

function inputOf(spec: Parameters<typeof declareInput>[1], words: readonly string[]): object {
  const command = new Command().exitOverride().configureOutput({ outputError: () => undefined });
  const readInput = declareInput(command, spec);
  command.parse(words, { from: "user" });
  return readInput();
}

function parseLine(line: string): object {
  const [command, ...words] = line.split(" ");
  const spec = COMMANDS.find(({ name }) => kebabCase(name) === command)!;
  return parseInput(spec.name, inputOf(spec, words));
}

test.each([
  ["kill 1 leader:orders/0", { nodes: [1, "leader:orders/0"] }],
  ["start 1", { nodes: [1], wait: true }],
  [
    "start 1 --no-wait --config a=1 --config b=x=y",
    { nodes: [1], wait: false, config: { a: "1", b: "x=y" } },
  ],
  ["skew-clock all --ms -500", { nodes: ["all"], ms: -500 }],
  ["advertise 1=a:1 2=b:2", { addresses: { 1: "a:1", 2: "b:2" } }],
  [
    "partition-network 1 2,controller --one-way",
    { groups: [[1], [2, "controller"]], oneWay: true },
  ],
  [
    "inject-request-fault throttle --delay-ms 5 --client-id 7 --probability .5",
    { action: "throttle", delayMs: 5, clientId: "7", probability: 0.5 },
  ],
  [
    "inject-disk-fault 2 flipBit --bit 3 --operation read,writev --sticky",
    { node: 2, fault: { kind: "flipBit", bit: 3 }, operation: ["read", "writev"], sticky: true },
  ],
  ["requests", { limit: 50 }],
  ["move-leader 7 --to 2", { topic: "7", partition: 0, to: 2 }],
  ["move-coordinator --transactional-id t", { transactionalId: "t" }],
  ["expire-sessions", {}],
  [
    "grant-acl shop Read Write --cluster",
    { user: "shop", operations: ["Read", "Write"], cluster: true },
  ],
])("builds the input of %s", (line, input) => {
  expect(parseLine(line)).toStrictEqual(input);
});

test.each([
  ["kill", "missing required argument 'nodes'"],
  ["degrade 1 2", "required option '--latency-ms <ms>' not specified"],
  ["fault one", "Expected an integer"],
  ["advertise 1", "Expected KEY=VALUE"],
])("rejects %s", (line, message) => {
  expect(() => parseLine(line)).toThrow(message);
});

test("takes JSON for a value that has no simpler syntax", () => {
  const options = fieldsOf(z.object({ rules: z.array(z.object({ id: z.int() })) }));
  const spec = { arguments: [], options, defaults: {} };
  expect(inputOf(spec, ["--rules", '[{"id":1},{"id":2}]'])).toEqual({
    rules: [{ id: 1 }, { id: 2 }],
  });
  expect(() => inputOf(spec, ["--rules", "id"])).toThrow("Expected JSON");
});

test("each command has its operation's name, and no option that `holdfast cluster` would take", () => {
  const cluster = clusterCommand();
  const names = OPERATION_NAMES.filter((name) => name !== "audit").map(kebabCase);
  expect(cluster.commands.map((command) => command.name())).toEqual(["up", ...names]);
  const flags = cluster.commands.flatMap(({ options }) => options.map(({ long }) => long));
  expect(cluster.options.filter(({ long }) => flags.includes(long))).toEqual([]);
});
