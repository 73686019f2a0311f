// Plays a fault on the schema registry. Clients cache its schemas, so only a process that has just started calls it.
import { SystemClock } from "../../base/clock.ts";
import { ignore } from "../../base/ignore.ts";
import { restartApplication } from "./application-faults.ts";
import type { ActiveRule } from "./dependency.ts";
import { TRIGGER_TIMEOUT_MS } from "./fault-steps.ts";
import type { DependencyFault } from "./plan.ts";
import type { StepContext } from "./step-context.ts";
import { REGISTRY_FAULT_MS } from "./steps.ts";
import { definitionOf } from "./table.ts";

/** How often the wait for a call checks whether the run is ending. */
const POLL_MS = 100;

const clock = new SystemClock();

/** Restarts an instance of each process that has called the registry, and fails its first calls. */
export async function playRegistryFault(
  fault: DependencyFault,
  context: StepContext,
): Promise<boolean> {
  const { application, session, log } = context;
  const registry = application?.schemaRegistry;
  if (application === null || registry === undefined) return false;
  let hasHit = false;
  for (const caller of await registry.callers()) {
    if (await session.isCancelled()) break;
    let rule: ActiveRule | undefined;
    let outage = Promise.resolve(false);
    // The instance may become ready only after the fault, so that does not wait for the restart.
    const beforePhase: StepContext["beforePhase"] = async (phase, instance) => {
      await context.beforePhase?.(phase, instance);
      if (phase !== "startup") return;
      rule = registry.add({ fault: definitionOf(fault).action(fault) });
      outage = sustain(rule, fault, context);
      outage.catch(ignore);
    };
    const instanceAt = () => Promise.resolve(caller);
    try {
      await restartApplication({
        ...context,
        application: { ...application, instanceAt },
        beforePhase,
      });
      hasHit = (await outage) || hasHit;
    } finally {
      rule?.end();
    }
  }
  if (hasHit || (await session.isCancelled())) return hasHit;
  log("No process has called the schema registry after a restart.", true);
  return true;
}

/** Ends a rule some time after its first hit. Resolves with whether it has had one. */
async function sustain(
  rule: ActiveRule,
  fault: DependencyFault,
  { session, log }: StepContext,
): Promise<boolean> {
  const endMs = clock.nowMs() + TRIGGER_TIMEOUT_MS;
  while (rule.hits.length === 0 && clock.nowMs() < endMs && !(await session.isCancelled()))
    await rule.waitForHit(POLL_MS);
  const hasHit = rule.hits.length > 0;
  if (hasHit) {
    const subject = fault.kind === "dependency-down" ? "The" : "Each call to the";
    const sentence = `${subject} schema registry ${definitionOf(fault).predicate(fault)}`;
    await session.beginDependencyFault(fault.kind, sentence);
    log(`${sentence}.`);
    await session.failRequestsFor(REGISTRY_FAULT_MS, []);
  }
  rule.end();
  await session.endDependencyFault();
  return hasHit;
}
