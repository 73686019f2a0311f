// `holdfast run --list`: the steps that a run would play. It starts neither a cluster nor the application.
import { ClusterError } from "../../client/errors.ts";
import { configOf, requestedStepsOf, type RunConfig } from "../../run/engine/config/config.ts";
import { withLastFailed } from "../../run/engine/saved/last-failed.ts";
import type { RunOptions } from "../../run/engine/options/options.ts";
import { split } from "../../run/engine/jobs/parts.ts";
import { scenariosOf } from "../../run/engine/strategies/rounds.ts";
import { partsOf } from "../../faults/combinations/table.ts";
import type { PlanStep } from "../../faults/model/plan.ts";
import { DEFAULT_OUTAGE_MS } from "../../faults/play.ts";
import { type AnyScenario, STAGES, unknownScenario } from "../../faults/selection.ts";
import { limitOf } from "../../faults/target-limits.ts";
import { describeLimit } from "../../audit/report/summary/target-text.ts";
import type { Result } from "../common/output.ts";
import { sections, table } from "../common/table.ts";

type Stage = (typeof STAGES)[number];

/** A line of the list. `--json` prints an array of these. */
interface ListedStep {
  /** Null if the steps keep the given order: for a plan, for names in `--faults`, and for a command that is no service. */
  readonly stage: Stage | null;
  readonly name: string;
  readonly state: string;
  readonly durationMs: number | null;
  readonly description: string;
}

const HEADINGS: Readonly<Record<Stage, string>> = {
  restarting: "Steps that restart the application or rebalance its group:",
  ordinary: "Steps that neither restart nor rebalance:",
  irreversible: "Steps that cannot be undone:",
};
const ONLY_UNSAFE_TOPICS = "Only for a topic whose config puts it at risk.";
const CLOSING_LINE =
  "A step is played only if the application sends what it aims at, and then once for each output.";

/** Throws INVALID_ARGUMENT if the options are invalid, or name a step that the target cannot do. */
export function listSteps(options: RunOptions): Result {
  const config = configOf(withLastFailed(options));
  const limit = limitOf(config.target.kind, requestedStepsOf(config), config.scenarios);
  if (limit !== null)
    throw new ClusterError("INVALID_ARGUMENT", describeLimit(config.target, limit));
  const steps = stepsOf(config);
  const tables = Array.from(
    Map.groupBy(steps, ({ stage }) => stage),
    ([stage, own]) =>
      `${stage === null ? "Steps, in this order:" : HEADINGS[stage]}\n${tableOf(own)}`,
  );
  const text = steps.length > 0 ? sections(...tables, CLOSING_LINE) : "No step would be played.";
  return { json: steps, text };
}

function stepsOf(config: RunConfig): ListedStep[] {
  const { schedule, scenarios, situation, shard, outageMs } = config;
  if (schedule.kind === "plan") return schedule.plan.steps.map((step) => listed(step, config));
  const share = split(scenariosOf(schedule.names, config), 1, shard).flat();
  const hasStages = situation.isService && !share.some(({ isNamed }) => isNamed);
  return share
    .map(({ name, isNamed, topicFilter }) => {
      const { stage = "ordinary" } = scenarios.get(name) ?? {};
      // Even without stages, the steps of a set that cannot be undone come last.
      const keepsOrder = !hasStages && (isNamed || stage !== "irreversible");
      const step = listed({ scenario: name, outageMs }, config);
      const limit = topicFilter === undefined ? "" : ` ${ONLY_UNSAFE_TOPICS}`;
      const description = step.description + limit;
      return {
        rank: keepsOrder ? 0 : STAGES.indexOf(stage),
        step: { ...step, stage: hasStages ? stage : null, description },
      };
    })
    .sort((a, b) => a.rank - b.rank)
    .map(({ step }) => step);
}

function listed(step: PlanStep, { scenarios }: RunConfig): ListedStep {
  const plain = { stage: null, state: "steady", durationMs: null };
  if (!("scenario" in step)) {
    const { trigger, fault } = step;
    const aim = [trigger?.endpoint, trigger?.operation].filter(Boolean).join(" ");
    return { ...plain, name: fault.kind, description: `A single fault${aim && `, at ${aim}`}.` };
  }
  const scenario = scenarios.get(step.scenario);
  if (scenario === undefined) throw unknownScenario(step.scenario, "the plan", scenarios);
  return {
    ...plain,
    ...("state" in scenario && { state: partsOf(scenario).state }),
    name: step.scenario,
    durationMs: step.durationMs ?? durationOf(scenario, step.outageMs),
    description: scenario.description ?? "",
  };
}

/** A sequence has a duration only if it is an outage, which a function in `estimatedMs` marks. */
function durationOf(scenario: AnyScenario, outageMs = DEFAULT_OUTAGE_MS): number | null {
  if ("state" in scenario && scenario.durationMs !== "outage") return scenario.durationMs;
  return typeof scenario.estimatedMs === "function" ? outageMs : null;
}

function tableOf(steps: readonly ListedStep[]): string {
  const rows = steps.map(({ name, state, durationMs, description }) => [
    name,
    state,
    durationMs ? `${durationMs / 1_000} s` : "",
    description,
  ]);
  return table(["STEP", "STATE", "DURATION", "DESCRIPTION"], rows);
}
