// Synthetic reports of explorations, for the tests of the code that presents them.
import type {
  DistinctFailure,
  ExplorationDetails,
  FaultPoint,
  PointState,
} from "../../src/audit/report/model/exploration.ts";
import { auditReport, LOST, RUN } from "./audit-reports.ts";
import type { RunReport } from "../../src/audit/report/model/reporter.ts";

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
  name: "Failure 1",
  isRare: false,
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

const PASSED: ExplorationDetails = {
  end: "complete",
  depth: 2,
  elapsedMs: 125_000,
  runCount: 9,
  points: [
    faultPoint("Produce to orders", "lost-response", "survived"),
    faultPoint("Produce to orders", "NOT_ENOUGH_REPLICAS", "survived"),
    faultPoint("Metadata after Produce: lost-response", "lost-request", "not-reached"),
  ],
  failures: [],
};

export const PASSED_EXPLORATION: RunReport = {
  ...auditReport({ scope: "end-to-end" }),
  run: RUN,
  exploration: PASSED,
};

/** It has a point in each state. */
export function failedExploration(changes: Partial<ExplorationDetails> = {}): RunReport {
  const { failures = [FAILURE] } = changes;
  const points = [
    ...PASSED.points,
    faultPoint("Scenario", "unreplicated-tail", "failed"),
    faultPoint("Scenario", "leader-crash", "inconclusive"),
    faultPoint("Scenario", "leader-move", "untried"),
  ];
  return {
    ...auditReport({
      findings: failures.flatMap(({ findings }) => findings),
      doubts: [{ reason: "1 point is untried.", remedy: "Raise --budget." }],
      warnings: [{ code: "run", message: "Resumed an earlier exploration." }],
    }),
    run: RUN,
    exploration: { ...PASSED, end: "budget", points, failures, ...changes },
  };
}

export const FAILED_EXPLORATION = failedExploration();
