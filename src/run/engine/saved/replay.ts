// Adapts a saved run to another target or machine, and compares the result with the saved one.
import { FINDING_KINDS } from "../../../audit/checks/results/types.ts";
import type { Obstacle } from "../../../timeline/run-events.ts";
import type { AuditReport } from "../../../audit/report/model/types.ts";
import type { ClusterSpec, Config } from "../../../kit/control/api/types.ts";
import type { Reproduction } from "../../../audit/report/model/reporter.ts";
import {
  describeDroppedOptions,
  describeLimit,
} from "../../../audit/report/summary/target-text.ts";
import { errorsIn } from "../../../audit/report/summary/verdict.ts";
import type { PlanStep } from "../../../faults/model/plan.ts";
import type { Scenarios } from "../../../faults/selection.ts";
import { limitOf, splitBySupport, stepNameOf } from "../../../faults/target-limits.ts";
import { brokerCountOf, defaultConfigOf } from "../../../kit/targets/nodes/default-config.ts";
import { targetOf } from "../../../kit/targets/supervisor/target-options.ts";
import type { RunConfig } from "../config/config.ts";
import { profileOf } from "../config/description.ts";
import type { RunOptions } from "../options/options.ts";
import type { SavedRun } from "./saved-run.ts";
import { type TargetTraits, traitsOf } from "../../../timeline/target-traits.ts";
import { TIME_LIMIT_OPTIONS } from "../option-table/run.ts";
import { withStartTimeout } from "../strategies/fixed-plan.ts";

/** The context of a run that repeats a saved one. */
export interface Replay {
  /** The kinds of the saved run's errors. */
  readonly savedKinds: SavedRun["errorKinds"];
  readonly obstacles: SavedRun["obstacles"];
  /** Sentences about the saved options that do not apply to the target. */
  readonly warnings: readonly string[];
  /** Whether to leave out the steps that the target cannot do. */
  readonly skipsUnsupported: boolean;
}

const OWN_CONFIG_PREFIX = "holdfast.";

/** Replaces the saved time limits with those that are given. */
export function withTimeLimits(saved: SavedRun["options"], given: RunOptions): RunOptions {
  const limits = Object.entries(given).filter(([name]) => name in TIME_LIMIT_OPTIONS);
  const options = { ...saved, ...Object.fromEntries(limits) };
  const [first, ...rest] = saved.plan.steps;
  if (given.startTimeoutMs === undefined || first === undefined || !("scenario" in first))
    return options;
  // The first scenario waits for the application to start, and was saved with the old limit.
  const steps = withStartTimeout(
    [{ ...first, timeoutMs: undefined }, ...rest],
    given.startTimeoutMs,
  );
  return { ...options, plan: { ...saved.plan, steps } };
}

/**
 * Returns the saved options for the target that `given` names, or else for the saved one, and a warning about those
 * that the target does not have.
 */
export function retargeted(
  saved: RunOptions,
  given: ClusterSpec,
): { readonly options: RunOptions; readonly warnings: readonly string[] } {
  const target = given.target ?? saved.target;
  const keepsRelease =
    target === saved.target && (given.kafkaHome ?? given.kafkaVersion) === undefined;
  const { kafkaHome, kafkaVersion } = keepsRelease ? saved : given;
  const spec = { target, kafkaHome, kafkaVersion };
  const to = targetOf(spec);
  const dropped = new Set<string>();
  const options = { ...saved, ...spec, ...replacementsFor(traitsOf(to), saved, dropped) };
  return {
    options: withMinIsrOf(saved, options),
    warnings: dropped.size === 0 ? [] : [describeDroppedOptions(to, [...dropped])],
  };
}

/** Keeps the saved run's min ISR on a target with another default, where the same faults would do other harm. */
function withMinIsrOf(saved: ClusterSpec, options: RunOptions): RunOptions {
  const minIsr = defaultMinIsrOf(saved);
  if (minIsr === defaultMinIsrOf(options)) return options;
  return { ...options, config: { "min.insync.replicas": minIsr, ...options.config } };
}

function defaultMinIsrOf(spec: ClusterSpec): Config[string] {
  return defaultConfigOf(profileOf(spec), brokerCountOf(spec))["min.insync.replicas"] ?? 1;
}

/** Returns the options that differ on a target. Adds the names of those that it lacks to `dropped`. */
function replacementsFor(
  { hasProfiles }: TargetTraits,
  saved: ClusterSpec,
  dropped: Set<string>,
): ClusterSpec {
  if (hasProfiles) return {};
  if (saved.profile === "durable") dropped.add("profile durable");
  if (saved.security !== undefined) dropped.add("security");
  const withKafkaConfig = <Owner extends { readonly config?: Config | undefined }>(
    owner: Owner,
  ) => {
    const entries = Object.entries(owner.config ?? {});
    for (const [key] of entries) if (key.startsWith(OWN_CONFIG_PREFIX)) dropped.add(key);
    const kept = entries.filter(([key]) => !key.startsWith(OWN_CONFIG_PREFIX));
    return { ...owner, config: owner.config && Object.fromEntries(kept) };
  };
  const { config, nodes, topics } = withKafkaConfig(saved);
  return {
    profile: undefined,
    security: undefined,
    config,
    nodes: typeof nodes === "object" ? nodes.map(withKafkaConfig) : nodes,
    topics:
      topics &&
      Object.fromEntries(
        Object.entries(topics).map(([name, topic]) => [name, withKafkaConfig(topic)]),
      ),
  };
}

/**
 * Removes the steps that the target cannot do from a plan, unless none would be left. The doubt keeps the run from
 * passing, because the steps that were left out may be the harmful ones. A finding is evidence all the same.
 */
export function withoutUnsupportedSteps(config: RunConfig): {
  readonly config: RunConfig;
  readonly obstacles: readonly Obstacle[];
} {
  const { schedule, target, scenarios } = config;
  if (schedule.kind !== "plan") return { config, obstacles: [] };
  const { steps } = schedule.plan;
  const { kept, leftOut } = splitBySupport(target.kind, steps, scenarios);
  const limit = limitOf(target.kind, leftOut, scenarios);
  if (kept.length === 0 || limit === null) return { config, obstacles: [] };
  const obstacle = {
    code: "unsupported-faults",
    origin: "whole-plan",
    error: `The replay left out ${leftOut.length} of the plan's ${steps.length} steps: ${describeLimit(target, limit)}`,
  } as const;
  const plan = { ...schedule.plan, steps: kept };
  return { config: { ...config, schedule: { kind: "plan", plan } }, obstacles: [obstacle] };
}

/** Compares a replay with its saved run. Returns undefined if the saved run has no error. */
export function reproductionOf(
  { savedKinds }: Pick<Replay, "savedKinds">,
  report: AuditReport,
): Reproduction | undefined {
  if (savedKinds.length === 0) return undefined;
  const reproducedKinds = FINDING_KINDS.filter(
    (kind) => savedKinds.includes(kind) && errorsIn(report).some((each) => each.kind === kind),
  );
  return { savedKinds, reproducedKinds };
}

/**
 * Returns the arguments with which `holdfast replay` confirms a failure on Apache Kafka. Returns null if the run has
 * not failed on Holdfast, or only under faults that Kafka cannot do.
 */
export function confirmationFlagsOf(
  { target, findings }: Pick<AuditReport, "target" | "findings">,
  steps: readonly PlanStep[],
  scenarios: Scenarios,
): string | null {
  const { kept, leftOut } = splitBySupport("kafka", steps, scenarios);
  // A target without profiles behaves like Apache Kafka already.
  if (!traitsOf(target).hasProfiles || (kept.length === 0 && leftOut.length > 0)) return null;
  const names = leftOut.map(stepNameOf);
  const isPossible = errorsIn({ findings }).some(
    ({ fault }) => fault === null || !names.includes(fault.scenario ?? fault.kind),
  );
  if (!isPossible) return null;
  return leftOut.length === 0 ? "--target kafka" : "--target kafka --skip-unsupported";
}
