// The result of a run that asks for faults which its target cannot do.
import type { Doubt } from "../report/types.ts";
import type { RunReport } from "../report/reporter.ts";
import { describeUnsupported, splitBySupport, stepNameOf } from "../faults/target-limits.ts";
import { requestedStepsOf, type RunConfig } from "./config.ts";
import { processesOf } from "../application/processes/spec.ts";
import { redactorOf } from "./secrets.ts";

/** Returns why a run cannot be played on its target, or null if it can. Sets of scenarios adapt to the target. */
export function unsupportedDoubtOf(config: RunConfig, isReplay: boolean): Doubt | null {
  const { target, scenarios, schedule } = config;
  const steps = requestedStepsOf(config);
  const reason = describeUnsupported(target, steps, scenarios);
  if (reason === null) return null;
  const everything = "--target holdfast, which can do all of them";
  if (schedule.kind === "rounds")
    return { reason, remedy: `Remove those scenarios from --faults, or use ${everything}.` };
  if (splitBySupport(target.kind, steps, scenarios).kept.length === 0)
    return { reason, remedy: `No other step is left to play. Use ${everything}.` };
  const withoutThem = isReplay
    ? "Pass --skip-unsupported to replay the other steps"
    : "Remove those steps from the plan";
  return { reason, remedy: `${withoutThem}, or use ${everything}.` };
}

/** Returns the report of a run for which neither the cluster nor the application has been started. */
export function unstartedReportOf(config: RunConfig, doubt: Doubt, nowMs: number): RunReport {
  const { options, target, schedule, situation, unsupportedScenarios } = config;
  return {
    verdict: "inconclusive",
    ok: false,
    scope: "brokers",
    doubts: [doubt],
    findings: [],
    warnings: [{ code: "run", message: "Neither the cluster nor the application was started." }],
    target,
    profile: situation.profile,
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
      command: processesOf(options)[0]?.[1].command.map(redactorOf(options, process.env)) ?? [],
      seed: schedule.kind === "plan" ? null : schedule.seed,
      faults: [...new Set(requestedStepsOf(config).map(stepNameOf))],
      unsupportedScenarios,
      scenarios: [],
      exitStatus: "was not started",
      exitCode: 0,
      isInterrupted: false,
    },
  };
}
