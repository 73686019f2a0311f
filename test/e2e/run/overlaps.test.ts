import { expect, test } from "vitest";
import type { PlanStep } from "../../../src/index.ts";
import { PIPELINE_WORDS, run } from "./support.ts";

const error = (name: string) => ({ kind: "error", error: name }) as const;
const restart = {
  trigger: { operation: "Fetch" },
  fault: { kind: "application-restart" },
} as const;

/** Each list is played without a gap. The application recovers between two of them. */
const POINTS: readonly (readonly PlanStep[])[] = [
  [
    { trigger: { operation: "Produce" }, fault: { kind: "drop-response" } },
    {
      trigger: { operation: "Produce", during: "recovery" },
      fault: error("NOT_ENOUGH_REPLICAS"),
      repeatMs: 1_000,
    },
  ],
  [
    { trigger: { operation: "Produce" }, fault: { kind: "move-leader" } },
    { trigger: { operation: "Metadata", during: "recovery" }, fault: { kind: "drop-request" } },
  ],
  [
    { trigger: { operation: "Heartbeat" }, fault: { kind: "rebalance" } },
    {
      trigger: { operation: "JoinGroup", during: "recovery" },
      fault: { kind: "stall", delayMs: 200 },
      until: "disconnect",
    },
  ],
  [
    restart,
    {
      trigger: { operation: "LeaveGroup", during: "shutdown" },
      fault: { kind: "delay-request", delayMs: 200 },
      until: "response",
    },
  ],
  [
    restart,
    {
      trigger: { operation: "FindCoordinator", during: "startup" },
      fault: error("COORDINATOR_NOT_AVAILABLE"),
    },
  ],
  [{ trigger: { operation: "Fetch" }, fault: error("NOT_LEADER_OR_FOLLOWER"), partial: true }],
];

test("a plan hits the requests of a recovery, a shutdown and a startup", async () => {
  const steps = POINTS.flatMap((point) => point.with(-1, { ...point.at(-1)!, pauseMs: 0 }));
  const report = await run({
    command: PIPELINE_WORDS,
    config: { "group.initial.rebalance.delay.ms": 0 },
    topics: { orders: { partitions: 4 }, invoices: { partitions: 1 } },
    feed: "topic:orders",
    expect: ["topic:invoices"],
    plan: { version: 1, steps },
  });
  expect(report.run.scenarios.map(({ metTraffic }) => metTraffic)).toEqual(steps.map(() => true));
  expect(
    report.run.scenarios
      .flatMap((each) => each.steps)
      .filter((each) => /^(Could not|The wait ended)/.test(each)),
  ).toEqual([]);
  // The repeated error is one event in the history of the record whose response was lost.
  const trace = report.findings.find(({ kind }) => kind === "duplicated")?.trace.steps ?? [];
  const errors = trace.filter(({ text }) => text.includes("NOT_ENOUGH_REPLICAS"));
  expect(errors.filter(({ kind }) => kind === "fault")).toHaveLength(1);
  expect(report).toMatchObject({ doubts: [], verdict: "passed" });
});
