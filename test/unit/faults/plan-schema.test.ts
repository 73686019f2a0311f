import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { COMBINATIONS, FAULT_NAMES, STATE_NAMES } from "../../../src/faults/combinations/table.ts";
import { parseInput } from "../../../src/kit/control/api/operations.ts";
import {
  isCrashScenario,
  RUN_ONLY_NAMES,
  SCENARIO_NAMES,
  SCENARIOS,
} from "../../../src/faults/scenarios/table.ts";
import { CLUSTER_FAULTS } from "../../../src/faults/table.ts";
import { parsePlan } from "../../../src/faults/plan-schema.ts";

const guide = readFileSync("docs/testing/plans.md", "utf8");
const write = { operation: "Produce" };
const heal = { kind: "heal" };
const restart = { fault: { kind: "application-restart" } };
const error = { kind: "error", error: "NOT_COORDINATOR" };
const during = (phase: string) => ({ trigger: { ...write, during: phase }, fault: heal });

describe("parsePlan", () => {
  test("accepts the guide's example", () => {
    const example: unknown = JSON.parse(/```json\n(.*?)```/s.exec(guide)![1]!);
    expect(parsePlan("plan.json", example)).toEqual(example);
  });

  test.for<[string, readonly object[]]>([
    [
      'step 1: fault.kind: unknown kind "app-kill"; the choices are kill,',
      [{ fault: { kind: "app-kill" } }],
    ],
    ['step 2: unknown option "pause"', [{ fault: heal }, { scenario: "lost-ack", pause: 1 }]],
    [
      'trigger.operation: unknown API "CreateTopics"',
      [{ trigger: { operation: "CreateTopics" }, fault: heal }],
    ],
    ["drop-response acts on a request. Add a trigger.", [{ fault: { kind: "drop-response" } }]],
    ['Remove "at"', [{ trigger: { ...write, at: "after" }, fault: { kind: "blackhole" } }]],
    ['unknown kind "heal"', [{ trigger: { endpoint: "db" }, fault: heal }]],
    ["trigger.endpoint", [{ trigger: write, fault: { kind: "dependency-reset" } }]],
    [
      'Add "repeatMs"',
      [{ trigger: { endpoint: "db" }, fault: { kind: "dependency-reset" }, sameInput: true }],
    ],
    [
      'dependency-failover lasts for its "ms"',
      [{ trigger: { endpoint: "db" }, fault: { kind: "dependency-failover", ms: 1 }, repeatMs: 1 }],
    ],
    ['Add "endpoint"', [{ scenario: "dependency-error", operation: "INSERT" }]],
    ['Remove "group"', [{ trigger: { ...write, group: "g" }, fault: heal }]],
    ['"failover" refers to a request', [{ fault: heal, until: "failover" }]],
    ['step 1: "failover" refers to a request', [{ fault: heal, until: [{ ms: 1 }, "failover"] }]],
    [
      'until: must be "failover", "response", "disconnect", { "ms": N }',
      [{ fault: heal, until: { isr: [1] } }],
    ],
    [
      'must be "receiver", a node id',
      [{ trigger: write, fault: { kind: "isolate", node: "followers" } }],
    ],
    [
      'step 2: "receiver" refers to a request',
      [{ trigger: write, fault: heal }, { fault: { kind: "kill", nodes: ["receiver"] } }],
    ],
    ['Remove "keep"', [{ fault: heal, keep: true }, { scenario: "lost-ack" }]],
    ['Remove "repeatMs"', [{ trigger: write, fault: heal, repeatMs: 1 }]],
    [
      "blackhole cannot hit only one",
      [{ trigger: write, fault: { kind: "blackhole" }, partial: true }],
    ],
    [
      "EndTxn requests cannot fail for only",
      [{ trigger: { operation: "EndTxn" }, fault: error, partial: true }],
    ],
    [
      "AddPartitionsToTxn requests cannot fail for only",
      [{ trigger: { operation: "AddPartitionsToTxn" }, fault: error, partial: true }],
    ],
    [
      "expire-member always comes before",
      [{ trigger: { operation: "Heartbeat", at: "after" }, fault: { kind: "expire-member" } }],
    ],
    ['"rebalance" refers to a request', [{ fault: { kind: "rebalance" } }]],
    ['"disconnect" refers to a request', [{ fault: heal, until: "disconnect" }]],
    ['needs both "topic" and "partition"', [{ fault: { kind: "move-leader", topic: "t" } }]],
    [
      "Metadata requests have none",
      [{ trigger: { operation: "Metadata" }, fault: { kind: "move-leader" } }],
    ],
    ["no step precedes it", [during("recovery")]],
    ['Remove "pauseMs" from the previous', [{ fault: heal, pauseMs: 0 }, during("recovery")]],
    ['instead of "keep"', [{ fault: heal, keep: true }, during("recovery")]],
    [
      "step 3: the previous step already overlaps",
      [restart, during("startup"), during("recovery")],
    ],
    ["sends no SIGTERM", [{ fault: heal }, during("shutdown")]],
    ["starts no process", [{ fault: heal }, during("startup")]],
    ["two faults on the application", [restart, { ...during("startup"), ...restart }]],
    ['Use "until"', [{ fault: heal, keep: true, pauseMs: 1 }, { fault: heal }]],
  ])("reports: %s", ([message, steps]) => {
    expect(() => parsePlan("plan.json", { version: 1, steps })).toThrow(message);
  });

  test("keeps catchUp, and lets a step overlap with one that is aimed at the first start", () => {
    const plan = { version: 1, steps: [during("startup"), during("recovery")], catchUp: true };
    expect(parsePlan("plan.json", plan)).toEqual(plan);
  });

  test("rejects a newer version before it looks at the steps", () => {
    expect(() => parsePlan("plan.json", { version: 2, phases: [] })).toThrow(
      "plan.json: the plan has version 2, but this Holdfast reads only version 1. Upgrade Holdfast.",
    );
  });
});

test("the reference lists every fault and every scenario", () => {
  const missingIn = (page: string, names: readonly string[]) =>
    names.filter((name) => !readFileSync(page, "utf8").includes(`\`${name}\``));
  expect(missingIn("docs/testing/plans.md", Object.keys(CLUSTER_FAULTS))).toEqual([]);
  const names = [...Object.keys(SCENARIOS), ...STATE_NAMES, ...FAULT_NAMES, ...COMBINATIONS.keys()];
  const withoutPairs = names.filter((name) => !name.includes("/"));
  expect(missingIn("docs/testing/scenarios.md", withoutPairs)).toEqual([]);
});

test("a test cannot name a scenario that controls the application or its input, and the reference says which", () => {
  const needingRun = Object.entries(SCENARIOS)
    .filter(([, { needs, isOnInput }]) => needs.includes("application") || isOnInput === true)
    .map(([name]) => name);
  const crashes = SCENARIO_NAMES.filter(isCrashScenario);
  expect(new Set([...RUN_ONLY_NAMES, ...crashes])).toEqual(
    new Set([...needingRun, "application-crash"]),
  );

  const page = readFileSync("docs/testing/scenarios.md", "utf8");
  const section = page.slice(page.indexOf("## Scenarios in a test"));
  for (const name of RUN_ONLY_NAMES) {
    expect(section).toContain(`\`${name}\``);
    expect(() => parseInput("scenario", { name })).toThrow(`${name} needs a run`);
  }
});

test.each([
  ["shortWrite", "datasync", undefined],
  ["flipBit", ["open", "close"], undefined],
  ["shortWrite", ["read", "writev"], ["read", "writev"]],
  ["error", "open", "open"],
])("a plan's %s on %j keeps its operation only if it can hit", (kind, operation, expected) => {
  const fault = { kind: "disk-fault", node: 1, fault: { kind } };
  const { steps } = parsePlan("plan", { version: 1, steps: [{ fault: { ...fault, operation } }] });
  expect(steps).toEqual([{ fault: { ...fault, operation: expected } }]);
});
