// Decides which scenarios and steps a kind of target can do, before any cluster has started.
import { type Capability, TARGET_CAPABILITIES, type TargetKind } from "./model/faults.ts";
import { isFaultStep, type PlanStep } from "./model/plan.ts";
import type { Scenarios } from "./selection.ts";
import { capabilitiesFor } from "./table.ts";

/** The names of faults that a target cannot do, and the capabilities that it lacks for them. */
export interface TargetLimit {
  readonly names: readonly string[];
  readonly missing: readonly Capability[];
}

/** Returns the capabilities among `needs` that a target lacks. A run always controls its application. */
export function missingCapabilities(kind: TargetKind, needs: readonly Capability[]): Capability[] {
  return needs.filter(
    (each) => each !== "application" && !TARGET_CAPABILITIES[kind].includes(each),
  );
}

/** Returns the names of the scenarios that a target cannot do. */
export function unsupportedScenariosOf(kind: TargetKind, scenarios: Scenarios): string[] {
  return [...scenarios].flatMap(([name, { needs }]) =>
    missingCapabilities(kind, needs).length > 0 ? name : [],
  );
}

/** Returns the name of a step's scenario or fault. */
export function stepNameOf(step: PlanStep): string {
  return "scenario" in step ? step.scenario : step.fault.kind;
}

/**
 * Returns the steps that a target cannot do, or null if it can do all. An unknown scenario is not among them: the
 * player rejects it.
 */
export function limitOf(
  kind: TargetKind,
  steps: readonly PlanStep[],
  scenarios: Scenarios,
): TargetLimit | null {
  const missingFor = (step: PlanStep) => missingCapabilities(kind, needsOf(step, scenarios));
  const unsupported = steps.filter((step) => missingFor(step).length > 0);
  if (unsupported.length === 0) return null;
  return {
    names: [...new Set(unsupported.map(stepNameOf))],
    missing: [...new Set(unsupported.flatMap(missingFor))],
  };
}

/**
 * Splits a plan's steps into those that a target can play and those that must be left out. Steps that depend on each
 * other through `keep` or `during` are left out together, so that the rest is a valid plan.
 */
export function splitBySupport(
  kind: TargetKind,
  steps: readonly PlanStep[],
  scenarios: Scenarios,
): { readonly kept: readonly PlanStep[]; readonly leftOut: readonly PlanStep[] } {
  const kept: PlanStep[] = [];
  const leftOut: PlanStep[] = [];
  for (const group of dependentGroupsOf(steps)) {
    if (limitOf(kind, group, scenarios) === null) {
      kept.push(...group);
      continue;
    }
    leftOut.push(...group);
    // Without the pause, the application would get no time to recover between the steps around the gap.
    const previous = kept.at(-1);
    const pauseMs = group.at(-1)?.pauseMs;
    if (previous !== undefined && previous.pauseMs === undefined && pauseMs !== undefined)
      kept[kept.length - 1] = { ...previous, pauseMs };
  }
  return { kept, leftOut };
}

export function needsOf(step: PlanStep, scenarios: Scenarios): readonly Capability[] {
  if ("fault" in step) return capabilitiesFor(step.fault);
  return scenarios.get(step.scenario)?.needs ?? [];
}

function dependentGroupsOf(steps: readonly PlanStep[]): PlanStep[][] {
  const groups: PlanStep[][] = [];
  for (const step of steps) {
    const group = groups.at(-1);
    const previous = group?.at(-1);
    const isKeptFor = previous !== undefined && isFaultStep(previous) && previous.keep === true;
    const overlaps = isFaultStep(step) && step.trigger?.during !== undefined;
    if (group !== undefined && (isKeptFor || overlaps)) group.push(step);
    else groups.push([step]);
  }
  return groups;
}
