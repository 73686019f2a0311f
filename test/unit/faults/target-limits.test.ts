import { expect, test } from "vitest";
import { BUILT_IN_SCENARIOS as scenarios } from "../../../src/faults/scenarios/built-in.ts";
import { parsePlan } from "../../../src/faults/plan-schema.ts";
import { splitBySupport, unsupportedScenariosOf } from "../../../src/faults/target-limits.ts";

test("Holdfast can do every scenario, and Apache Kafka those that need no power, disk or internal hook", () => {
  expect(unsupportedScenariosOf("holdfast", scenarios)).toEqual([]);
  expect(unsupportedScenariosOf("kafka", scenarios)).toEqual([
    "power-loss-all",
    "isr-shrink-power-loss",
    "full-disk",
    "slow-disk",
    "coordinator-loading",
    "transaction-coordinator-loading",
    "expired-producer-id",
    "expired-transactional-id",
    "expired-sasl-sessions",
  ]);
});

test("steps that depend on an unsupported one are left out with it, and their pause stays", () => {
  const { steps } = parsePlan("plan", {
    version: 1,
    steps: [
      { scenario: "lost-ack" },
      {
        trigger: { operation: "Produce" },
        fault: { kind: "isolate", node: "receiver" },
        keep: true,
      },
      { fault: { kind: "power-off", nodes: ["receiver"] }, pauseMs: 700 },
      { scenario: "full-disk" },
      { trigger: { operation: "Metadata", during: "recovery" }, fault: { kind: "drop-request" } },
      { scenario: "leader-move" },
    ],
  });
  expect(splitBySupport("kafka", steps, scenarios)).toEqual({
    kept: [{ scenario: "lost-ack", pauseMs: 700 }, { scenario: "leader-move" }],
    leftOut: steps.slice(1, -1),
  });
});
