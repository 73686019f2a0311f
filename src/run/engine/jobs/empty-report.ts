import { SystemClock } from "../../../base/clock.ts";
import { stepNameOf } from "../../../faults/target-limits.ts";
import type { RunReport } from "../../../audit/report/model/reporter.ts";
import { requestedStepsOf, type RunConfig } from "../config/config.ts";

/** Returns the report of a call that has played no trial yet. */
export function emptyReportOf(config: RunConfig): RunReport {
  const { schedule, target, unsupportedScenarios } = config;
  const nowMs = new SystemClock().wallMs();
  return {
    verdict: "inconclusive",
    ok: false,
    scope: "brokers",
    findings: [],
    doubts: [],
    warnings: [],
    assumptions: [],
    target,
    profile: config.situation.profile,
    totals: { clientIds: [], sent: 0, acknowledged: 0, stored: 0, delivered: 0 },
    timeline: {
      startMs: nowMs,
      endMs: nowMs,
      nodeIds: [],
      faults: [],
      partitionChanges: [],
      bucketMs: 1_000,
      acknowledged: [],
    },
    run: {
      command: config.command.map(config.redactor.redact),
      seed: schedule.kind === "plan" ? null : schedule.seed,
      faults: [...new Set(requestedStepsOf(config).map(stepNameOf))],
      shard: config.shard,
      unsupportedScenarios,
      scenarios: [],
      exitStatus: "was not started",
      exitCode: 0,
      isInterrupted: false,
    },
  };
}
