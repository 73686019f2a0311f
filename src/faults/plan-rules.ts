// The rules of a plan that relate several properties or steps, and that its schema therefore cannot state.
import { STATES } from "./combinations/states.ts";
import { COMBINATIONS, obstacleTo } from "./combinations/table.ts";
import { nodesOf } from "./fault-steps.ts";
import {
  type DependencyStep,
  type FaultStep,
  isFaultStep,
  type PlanStep,
  type ScenarioStep,
  type Trigger,
} from "./model/plan.ts";
import {
  isApplicationFault,
  isExpiryFault,
  isOutage,
  isRelativeFault,
  isRequestFault,
} from "./table.ts";
import { TRIGGER_APIS, type TriggerApi } from "./model/fault-target.ts";

/** The APIs whose requests can fail for one partition and succeed for the others. */
const PARTIAL_APIS: readonly TriggerApi[] = [
  "Produce",
  "Fetch",
  "ListOffsets",
  "OffsetForLeaderEpoch",
  "OffsetCommit",
  "OffsetFetch",
  "TxnOffsetCommit",
];

/** Returns what is wrong with a step and how to fix it, or null. */
export function problemOf(steps: readonly PlanStep[], index: number): string | null {
  const step = steps[index];
  if (step === undefined) return null;
  if ("scenario" in step) return scenarioProblemOf(step);
  if (!isFaultStep(step)) return dependencyProblemOf(step);
  const triggers = [...keptFor(steps, index), step].map(({ trigger }) => trigger);
  return (
    actionProblemOf(step) ??
    expiryProblemOf(step) ??
    selectionProblemOf(step) ??
    partialProblemOf(step) ??
    referenceProblemOf(
      step,
      triggers.findLast((each) => each !== undefined),
    ) ??
    keepProblemOf(step, steps[index + 1]) ??
    overlapProblemOf(step, steps, index)
  );
}

/** Returns the steps whose faults stay in force for the step at `index`. */
function keptFor(steps: readonly PlanStep[], index: number): FaultStep[] {
  const previous = steps[index - 1];
  if (previous === undefined || !isFaultStep(previous) || previous.keep !== true) return [];
  return [...keptFor(steps, index - 1), previous];
}

function scenarioProblemOf(step: ScenarioStep): string | null {
  const { scenario, endpoint, operation, process } = step;
  const problem = obstacleTo(scenario) ?? stateProblemOf(step);
  if (problem !== null) return problem;
  if (operation !== undefined && endpoint === undefined)
    return '"operation" selects a call to a dependency. Add "endpoint", or remove it.';
  return process === undefined || scenario === "application-crash"
    ? null
    : `Only application-crash can aim at a process. Remove "process".`;
}

function stateProblemOf(step: ScenarioStep): string | null {
  const { scenario, durationMs, inputCount, errorPath } = step;
  const state = COMBINATIONS.get(scenario)?.state;
  if ((durationMs ?? errorPath) !== undefined && state === undefined)
    return `${scenario} is not a state with a fault. Remove "${errorPath ? "errorPath" : "durationMs"}".`;
  if (inputCount === undefined || ["group-events", "partition-return"].includes(scenario))
    return null;
  if (state !== STATES.backlogged) return `${scenario} has no backlog. Remove "inputCount".`;
  return inputCount > 0 ? null : `The backlog of ${scenario} needs an "inputCount" of at least 1.`;
}

function dependencyProblemOf({ fault, repeatMs, sameInput }: DependencyStep): string | null {
  if (repeatMs === undefined)
    return sameInput === true ? '"sameInput" limits the repetitions. Add "repeatMs".' : null;
  return isOutage(fault) || fault.kind === "dependency-hang"
    ? `${fault.kind} lasts for its "ms". Remove "repeatMs".`
    : null;
}

function actionProblemOf({ trigger, fault, repeatMs }: FaultStep): string | null {
  if (!isRequestFault(fault))
    return repeatMs === undefined
      ? null
      : `${fault.kind} does not act on a request, so it cannot be repeated. Remove "repeatMs".`;
  if (trigger === undefined) return `${fault.kind} acts on a request. Add a trigger.`;
  return trigger.at === undefined
    ? null
    : `${fault.kind} decides itself whether the request takes effect. Remove "at".`;
}

function expiryProblemOf({ trigger, fault }: FaultStep): string | null {
  if (!isExpiryFault(fault)) return null;
  if (trigger === undefined) return `${fault.kind} acts on the sender of a request. Add a trigger.`;
  return trigger.at === "after"
    ? `${fault.kind} always comes before the request takes effect. Remove "at".`
    : null;
}

function selectionProblemOf({ trigger, fault }: FaultStep): string | null {
  if (fault.kind === "move-leader" && "topic" in fault !== "partition" in fault)
    return 'move-leader needs both "topic" and "partition", or neither for the partition of the trigger.';
  if (trigger === undefined) return null;
  const server = TRIGGER_APIS[trigger.operation];
  if (trigger.topic !== undefined && server !== "leader")
    return `${trigger.operation} requests cannot be selected by topic. Remove "topic".`;
  if (trigger.group !== undefined && server !== "group")
    return `${trigger.operation} requests cannot be selected by group. Remove "group".`;
  return null;
}

function partialProblemOf({ trigger, fault, partial }: FaultStep): string | null {
  if (partial !== true || trigger === undefined)
    return partial === true ? '"partial" refers to a request. Add a trigger.' : null;
  if (!("error" in fault)) return `${fault.kind} cannot hit only one partition. Remove "partial".`;
  return PARTIAL_APIS.includes(trigger.operation)
    ? null
    : `${trigger.operation} requests cannot fail for only one partition. Remove "partial".`;
}

/** `trigger` is the last one of this step and of those whose faults are kept for it. */
function referenceProblemOf({ fault, until }: FaultStep, trigger?: Trigger): string | null {
  const names = [...nodesOf(fault), until, isRelativeFault(fault) ? fault.kind : undefined].flat();
  const find = (...wanted: readonly string[]): string | undefined =>
    wanted.find((each) => names.some((name) => name === each));
  const ofPartition = find("followers", "failover", "move-leader");
  if (trigger === undefined) {
    const name =
      ofPartition ?? find("receiver", "response", "disconnect", "move-coordinator", "rebalance");
    return name === undefined ? null : `"${name}" refers to a request. Add a trigger.`;
  }
  return ofPartition === undefined || TRIGGER_APIS[trigger.operation] !== "any"
    ? null
    : `"${ofPartition}" refers to the request's partition, but ${trigger.operation} requests have none. Choose another API.`;
}

function keepProblemOf({ keep, pauseMs }: FaultStep, next: PlanStep | undefined): string | null {
  if (keep !== true) return null;
  if (next === undefined || "scenario" in next)
    return 'no fault step follows for which to keep the fault. Remove "keep".';
  if (!isFaultStep(next))
    return 'a fault cannot be kept for a step on a dependency. Remove "keep".';
  if (next.trigger?.during !== undefined)
    return 'the next step overlaps with this one, so the fault cannot be kept for it. Use "until" instead of "keep".';
  return pauseMs === undefined
    ? null
    : 'a kept fault is in force during the pause. Use "until" instead of "pauseMs".';
}

function overlapProblemOf(
  step: FaultStep,
  steps: readonly PlanStep[],
  index: number,
): string | null {
  const during = step.trigger?.during;
  if (during === undefined) return null;
  const previous = steps[index - 1];
  if (previous === undefined)
    return during === "startup"
      ? null
      : `no step precedes it whose ${during} it could meet. Remove "during".`;
  if (previous.pauseMs !== undefined)
    return 'it cannot overlap with a step that ends in a pause. Remove "pauseMs" from the previous step.';
  if (!isFaultStep(previous)) return null;
  const group = [...keptFor(steps, index - 1), previous];
  if (group.length < index && group[0]?.trigger?.during !== undefined)
    return 'the previous step already overlaps with its predecessor, and only two steps can overlap. Remove "during".';
  return phaseProblemOf(step, group);
}

function phaseProblemOf(
  { trigger, fault }: FaultStep,
  previous: readonly FaultStep[],
): string | null {
  const has = (...kinds: readonly string[]): boolean =>
    previous.some((each) => kinds.includes(each.fault.kind));
  if (trigger?.during === "shutdown" && !has("application-restart"))
    return 'the previous step sends no SIGTERM. Put an application-restart before it, or remove "during".';
  if (trigger?.during === "startup" && !has("application-restart", "application-crash"))
    return 'the previous step starts no process. Put an application-restart or application-crash before it, or remove "during".';
  return isApplicationFault(fault) && previous.some((each) => isApplicationFault(each.fault))
    ? 'two faults on the application cannot overlap. Remove "during".'
    : null;
}
