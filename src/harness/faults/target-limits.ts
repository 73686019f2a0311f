// Decides which scenarios and steps a kind of target can do, before any cluster has started.
import { type Capability, TARGET_CAPABILITIES, type TargetKind } from "./faults.ts";
import type { PlanStep } from "./plan.ts";
import type { Scenarios } from "./selection.ts";
import { capabilitiesFor } from "./table.ts";

/** The end of the sentence "Holdfast cannot ... there". */
const LIMITS: Readonly<Record<Capability, string>> = {
  requests: "fail requests",
  processes: "stop or start brokers",
  power: "discard a broker's unsynced writes",
  network: "block traffic between brokers",
  disks: "fail a broker's disk",
  clocks: "skew a broker's clock",
  admin: "change leaders, groups, transactions or topics",
  internals: "make a broker forget its clients",
  application: "control the application",
};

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

/** Returns the steps that a target cannot do. An unknown scenario is not among them: the player rejects it. */
export function unsupportedStepsOf(
  kind: TargetKind,
  steps: readonly PlanStep[],
  scenarios: Scenarios,
): PlanStep[] {
  return steps.filter((step) => missingCapabilities(kind, needsOf(step, scenarios)).length > 0);
}

/** Returns a sentence that names the steps which a target cannot do, and the reason. Null if it can do all. */
export function describeUnsupported(
  target: { readonly kind: TargetKind; readonly name: string },
  steps: readonly PlanStep[],
  scenarios: Scenarios,
): string | null {
  const unsupported = unsupportedStepsOf(target.kind, steps, scenarios);
  if (unsupported.length === 0) return null;
  const names = [...new Set(unsupported.map(stepNameOf))].join(", ");
  const needs = unsupported.flatMap((step) => needsOf(step, scenarios));
  const limits = [...new Set(missingCapabilities(target.kind, needs))].map((each) => LIMITS[each]);
  return `${names} cannot be played on ${target.name}, because Holdfast cannot ${limits.join(", nor ")} there.`;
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
    if (unsupportedStepsOf(kind, group, scenarios).length === 0) {
      kept.push(...group);
      continue;
    }
    leftOut.push(...group);
    // Without the pause, the application would get no time to recover between the steps around the gap.
    const [previous, pauseMs] = [kept.at(-1), group.at(-1)?.pauseMs];
    if (previous !== undefined && previous.pauseMs === undefined && pauseMs !== undefined)
      kept[kept.length - 1] = { ...previous, pauseMs };
  }
  return { kept, leftOut };
}

function needsOf(step: PlanStep, scenarios: Scenarios): readonly Capability[] {
  if ("fault" in step) return capabilitiesFor(step.fault);
  return scenarios.get(step.scenario)?.needs ?? [];
}

function dependentGroupsOf(steps: readonly PlanStep[]): PlanStep[][] {
  const groups: PlanStep[][] = [];
  for (const step of steps) {
    const group = groups.at(-1);
    const previous = group?.at(-1);
    const isKeptFor = previous !== undefined && "fault" in previous && previous.keep === true;
    const overlaps = "fault" in step && step.trigger?.during !== undefined;
    if (group !== undefined && (isKeptFor || overlaps)) group.push(step);
    else groups.push([step]);
  }
  return groups;
}
