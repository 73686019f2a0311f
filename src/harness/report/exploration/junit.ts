import { doubtsCase, renderSuite, type TestCase } from "../junit.ts";
import { formatExploration, formatFailure } from "./summary.ts";
import { describeExtent, STATE_NAMES } from "./text.ts";
import type { DistinctFailure, ExplorationReport, FaultPoint } from "./types.ts";

/**
 * Renders an exploration as JUnit XML, with one test case for the doubts and one for each point, named by its id. A
 * point that has neither survived nor failed is skipped. A failure that no point refers to has its own test case.
 */
export function renderExplorationJunit(report: ExplorationReport): string {
  const { verdict, scope, command, doubts, points, failures } = report;
  const withoutPoint = failures.filter(
    ({ number }) => !points.some(({ failure }) => failure === number),
  );
  return renderSuite({
    kind: "exploration",
    durationMs: report.elapsedMs,
    properties: {
      verdict,
      scope,
      target: report.target.name,
      command: command.join(" "),
      extent: describeExtent(report),
      unsupported: report.unsupportedScenarios.join(",") || undefined,
    },
    cases: [
      doubtsCase("exploration", doubts),
      ...withoutPoint.map((failure) =>
        failedCase(
          failure.plan.steps.length === 0 ? "no harm without faults" : `failure ${failure.number}`,
          failure,
        ),
      ),
      ...points.map((point) => pointCase(point, failures)),
    ],
    summary: formatExploration(report),
  });
}

function pointCase(point: FaultPoint, failures: readonly DistinctFailure[]): TestCase {
  const { id: name, state, description } = point;
  const failure = failures.find(({ number }) => number === point.failure);
  if (failure !== undefined) return failedCase(name, failure);
  if (state === "survived") return { name, failure: "", element: "failure", details: [] };
  const element = state === "failed" ? "failure" : "skipped";
  return { name, failure: STATE_NAMES[state], element, details: [point.note ?? description] };
}

function failedCase(name: string, failure: DistinctFailure): TestCase {
  return {
    name,
    failure: failure.title,
    element: "failure",
    details: formatFailure(failure).split("\n"),
  };
}
