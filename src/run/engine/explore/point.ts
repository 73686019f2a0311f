// The points of an exploration, with the properties by which it orders and shards them.
import { createHash } from "node:crypto";
import { TIMES } from "../../../audit/checks/common/times.ts";
import type { FaultPoint, PointState } from "../../../audit/report/model/exploration.ts";
import { isApplicationFault } from "../../../faults/table.ts";
import type { Outcome, RequestTraits } from "../../outcomes/types.ts";
import type { PlanStep, Trigger } from "../../../faults/model/plan.ts";
import { IRREGULAR_INPUT_SCENARIOS } from "../../../faults/scenarios/irregular-input.ts";
import { priorityOf } from "../../../faults/selection.ts";
import type { Point } from "../strategies/strategy.ts";
import type { Settings, State } from "./state.ts";
import type { SurveyedScenario } from "./survey.ts";

/** One outcome of each group goes first, because a client tends to handle the others in the same code. */
const RANKS = {
  representative: { routine: 0, occasional: 0.75, rare: 0.9 },
  other: { routine: 2, occasional: 2.25, rare: 4 },
};
/** A scenario with one kind of input comes late, because `invalid-input` or `unusual-input` has sent that kind. */
const SCENARIO_RANKS = { default: 0, other: 1, oneKindOfInput: 2.5 };
/** The amounts by which a request falls behind a steady one, which is quicker to reach and far more frequent. */
const DEMOTIONS = { recovery: 0.5, startup: 1, shutdown: 1 };

export interface SearchPoint
  extends Point, Pick<FaultPoint, "subject" | "outcome" | "description" | "source" | "faultCount"> {
  /** Another way to play it, for the attempt after a miss. */
  readonly otherSteps?: readonly PlanStep[] | undefined;
  /** The request that gets the last fault. Null for a scenario. */
  readonly traits: RequestTraits | null;
  /** Shared by the points that demand the same reaction of the application. */
  readonly group: string;
  /** Lower for a point that is more likely to happen or to expose a mistake, and that represents its group. */
  readonly rank: number;
  readonly estimatedMs: number;
  /** Whether it stops, kills or freezes the application. */
  readonly hitsApplication: boolean;
  /** Whether it must be the first of a run, because it aims at the application's first start. */
  readonly isAtFirstStart: boolean;
  /** Whether its request recurs, so that a pass needs it to hit. */
  readonly isRequired: boolean;
  /** Whether it is a routine event, which reveals the requests of a recovery. These go first, and in every shard. */
  readonly isRoutine: boolean;
  /** The text whose hash assigns it to a shard. Null if each shard that knows it tries it. */
  readonly shardKey: string | null;
}

/** A request that is to get a fault, and the ways to reach it. */
export interface Aim {
  readonly subject: string;
  readonly traits: RequestTraits;
  /** The trigger and the steps that provoke the request, for the first attempt and perhaps for the second. */
  readonly ways: readonly Way[];
  /** The time until the request arrives. */
  readonly leadMs: number;
}

interface Way {
  readonly before: readonly PlanStep[];
  readonly trigger: Omit<Trigger, "operation" | "at">;
}

/** An outcome, and whether it is the first of its group. */
export interface RankedOutcome extends Outcome {
  readonly isRepresentative: boolean;
}

/** Returns the point that gives a request one outcome. */
export function pointOf(
  { subject, traits, ways, leadMs }: Aim,
  outcome: RankedOutcome,
  pauseMs: number = TIMES.pointPauseMs,
): SearchPoint {
  const { name, description, source, at, step } = outcome;
  const id = `${subject}: ${name}`;
  const during = ways[0]?.trigger.during;
  const [steps = [], otherSteps] = ways.map(({ before, trigger }) => [
    ...before,
    { trigger: { operation: traits.api, ...trigger, at }, ...step, pauseMs },
  ]);
  return {
    id,
    subject,
    outcome: name,
    description,
    source,
    faultCount: 1,
    steps,
    otherSteps,
    traits,
    group: `${traits.api} ${outcome.group}`,
    rank:
      RANKS[outcome.isRepresentative ? "representative" : "other"][outcome.likelihood] +
      (during === undefined ? 0 : DEMOTIONS[during]),
    estimatedMs: leadMs + outcome.estimatedMs + pauseMs,
    hitsApplication: isApplicationFault(step.fault),
    isAtFirstStart: false,
    isRequired: false,
    isRoutine: false,
    shardKey: id,
  };
}

/** Returns the point that plays a scenario. */
export function scenarioPointOf(
  {
    name,
    description,
    topic,
    endpoint,
    operation,
    process,
    outageMs: longerMs,
    isOptional = false,
    isDefault,
    hitsApplication,
    estimatedMs,
    timeoutMs,
  }: SurveyedScenario,
  { seed, ...settings }: Settings,
): SearchPoint {
  const outageMs = longerMs ?? settings.outageMs;
  const aim =
    operation === undefined ? (endpoint ?? process ?? topic) : `${operation} at ${endpoint}`;
  const subject = aim === undefined ? "Scenario" : `Scenario for ${aim}`;
  const length = longerMs === undefined ? "" : ` for ${longerMs / 1_000} s`;
  const id = `${subject}: ${name}${length}`;
  const isRoutine = name === "application-restart";
  const pauseMs = isRoutine ? TIMES.longPointPauseMs : TIMES.pointPauseMs;
  return {
    id,
    subject,
    outcome: name,
    description,
    source: null,
    faultCount: 1,
    steps: [
      { scenario: name, topic, endpoint, operation, process, seed, outageMs, timeoutMs, pauseMs },
    ],
    traits: null,
    group: id,
    rank: scenarioRankOf(name, isDefault),
    estimatedMs,
    hitsApplication,
    isAtFirstStart: false,
    isRequired: !isOptional,
    isRoutine,
    shardKey: isRoutine ? null : id,
  };
}

/** The scenarios with which a run begins come before all outcomes, in the same order. */
function scenarioRankOf(name: string, isDefault: boolean): number {
  if (isDefault) return SCENARIO_RANKS.default + priorityOf(name);
  return IRREGULAR_INPUT_SCENARIOS.has(name) ? SCENARIO_RANKS.oneKindOfInput : SCENARIO_RANKS.other;
}

export function stateOf({ id }: Point, { results }: State): PointState {
  return results[id]?.state ?? "untried";
}

/** Whether a point belongs to the exploration's own shard. */
export function isInShard({ shardKey }: SearchPoint, { settings: { shard } }: State): boolean {
  if (shard === null || shardKey === null) return true;
  return (
    createHash("sha256").update(shardKey).digest().readUInt32BE() % shard.count === shard.index - 1
  );
}
