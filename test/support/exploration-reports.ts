// Hand-written reports of explorations, for the tests of the code that presents them.
import type {
  DistinctFailure,
  ExplorationReport,
  FaultPoint,
  PointState,
} from "../../src/harness/report/exploration/types.ts";
import { LOST } from "./audit-reports.ts";

export function faultPoint(subject: string, outcome: string, state: PointState): FaultPoint {
  return {
    id: `${subject}: ${outcome}`,
    subject,
    outcome,
    description: `The request meets ${outcome}.`,
    source: "ReplicaManager.scala",
    faultCount: subject.includes(" after ") ? 2 : 1,
    steps: [],
    state,
    failure: state === "failed" ? 1 : null,
    note: state === "inconclusive" ? "The sink could not be read." : null,
  };
}

export const FAILURE: DistinctFailure = {
  number: 1,
  title: "12 acknowledged records lost",
  findings: [LOST],
  plan: { version: 1, steps: [{ scenario: "unreplicated-tail" }] },
  events: ["Node 1 was killed."],
  isShrunk: true,
  replays: { count: 3, failed: 2 },
  points: ["Scenario: unreplicated-tail"],
  foundAfterMs: 41_000,
  directory: "failures/1",
  replay: "holdfast replay out/failures/1",
};

export const PASSED_EXPLORATION: ExplorationReport = {
  verdict: "passed",
  ok: true,
  scope: "end-to-end",
  doubts: [],
  target: { kind: "holdfast", name: "Holdfast" },
  skipped: [],
  unsupportedScenarios: [],
  command: ["node", "checkout.js"],
  end: "complete",
  depth: 2,
  shard: null,
  elapsedMs: 125_000,
  runCount: 9,
  points: [
    faultPoint("Produce to orders", "lost-response", "survived"),
    faultPoint("Produce to orders", "NOT_ENOUGH_REPLICAS", "survived"),
    faultPoint("Metadata after Produce: lost-response", "lost-request", "not-reached"),
  ],
  failures: [],
  warnings: [],
};

/** It has a point in each state. */
export const FAILED_EXPLORATION: ExplorationReport = {
  ...PASSED_EXPLORATION,
  verdict: "failed",
  ok: false,
  end: "budget",
  doubts: [{ reason: "1 point is untried.", remedy: "Raise --budget." }],
  points: [
    ...PASSED_EXPLORATION.points,
    faultPoint("Scenario", "unreplicated-tail", "failed"),
    faultPoint("Scenario", "leader-crash", "inconclusive"),
    faultPoint("Scenario", "leader-move", "untried"),
  ],
  failures: [FAILURE],
  warnings: ["Resumed an earlier exploration."],
};
