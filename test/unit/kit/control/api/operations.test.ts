import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { fieldsOf } from "../../../../../src/kit/control/api/fields.ts";
import { kebabCase, operationOf } from "../../../../../src/kit/control/api/names.ts";
import {
  OPERATION_NAMES,
  OPERATIONS,
  parseInput,
} from "../../../../../src/kit/control/api/operations.ts";
import type { ClusterFault } from "../../../../../src/faults/model/faults.ts";
import { parsePlan } from "../../../../../src/faults/plan-schema.ts";
import { PLAN_VERSION } from "../../../../../src/faults/model/plan.ts";

const PAGE = "docs/reference/control-api.md";
const GENERATED_TABLE = /(?<=with UPDATE=1\. -->\n)[^]*(?=<!-- End of the generated table)/;

const nodes = [1, "controller"] as const;

/** Each fault with all its properties. The type demands a sample of a new fault, and of a new property. */
const FAULTS: { [Kind in ClusterFault["kind"]]: Required<ClusterFault & { kind: Kind }> } = {
  kill: { kind: "kill", nodes },
  "power-off": { kind: "power-off", nodes },
  pause: { kind: "pause", nodes },
  resume: { kind: "resume", nodes },
  stop: { kind: "stop", nodes },
  start: { kind: "start", nodes, wait: false },
  restart: { kind: "restart", nodes },
  "wipe-disk": { kind: "wipe-disk", nodes },
  "disk-fault": {
    kind: "disk-fault",
    node: 1,
    fault: { kind: "error", code: "EIO" },
    operation: "read",
    path: "*.log",
    after: 1,
    times: 2,
    sticky: false,
    at: "device",
  },
  "skew-clock": { kind: "skew-clock", nodes, ms: -5 },
  isolate: { kind: "isolate", node: 1 },
  "partition-network": { kind: "partition-network", groups: [[1], [2, 3]], oneWay: true },
  degrade: { kind: "degrade", from: 1, to: "all", latencyMs: 5 },
  heal: { kind: "heal" },
  "move-leader": { kind: "move-leader", topic: "orders", partition: 1, to: 2 },
  "move-coordinator": { kind: "move-coordinator", group: "billing", transactionalId: "t", to: 2 },
  "change-address": { kind: "change-address", node: 3 },
  "add-partitions": { kind: "add-partitions", topic: "orders", count: 2 },
  "configure-topic": { kind: "configure-topic", topic: "orders", config: { "flush.ms": null } },
  reassign: { kind: "reassign", topic: "orders", partition: 1, replicas: [2, 3] },
  "elect-unclean": { kind: "elect-unclean", topic: "orders", partition: 1 },
  "expire-producers": { kind: "expire-producers", topic: "orders", partition: 1 },
  "expire-transactional-id": { kind: "expire-transactional-id", transactionalId: "t" },
  "expire-sessions": { kind: "expire-sessions" },
  rebalance: { kind: "rebalance", group: "billing" },
};

test.each(Object.values(FAULTS))(
  "the fault $kind is a plan's step and its operation's input",
  (fault) => {
    const { kind, ...input } = fault;
    expect(OPERATION_NAMES).toContain(operationOf(kind));
    expect(parseInput(operationOf(kind), input)).toEqual(input);
    const plan = { version: PLAN_VERSION, steps: [{ fault }] };
    expect(parsePlan("plan", plan)).toEqual(plan);
  },
);

test.each(OPERATION_NAMES)("%s has a valid example, and describes each property", (name) => {
  const { input, example = {} } = OPERATIONS[name];
  expect(parseInput(name, example)).toEqual(example);
  expect(fieldsOf(input).filter(({ description }) => description === "")).toEqual([]);
});

test("the reference lists the operations", () => {
  const rows = OPERATION_NAMES.map((name) => {
    const { example, allowsGet = false } = OPERATIONS[name];
    const input = example === undefined ? "" : `\`${JSON.stringify(example)}\``;
    return `| \`${kebabCase(name)}\`${allowsGet ? " (also with GET)" : ""} | ${input} |`;
  });
  const table = ["| Operation | Example input |", "| --- | --- |", ...rows];
  const page = readFileSync(PAGE, "utf8").replace(
    GENERATED_TABLE,
    () => `\n${table.join("\n")}\n\n`,
  );
  if (process.env["UPDATE"] === "1") writeFileSync(PAGE, page);
  expect(page).toMatch(GENERATED_TABLE);
  expect(readFileSync(PAGE, "utf8")).toBe(page);
});
