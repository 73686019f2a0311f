// Plays a fault on the calls to a dependency. The steps of plans and the scenarios on dependencies both end here.
import { must } from "../../base/assert.ts";
import { delay, SystemClock } from "../../base/clock.ts";
import { FLUSH_DELAY_MS, restartApplication } from "./application-faults.ts";
import type { ActiveRule, CallFilter, CallRule, DependencyCall } from "./dependency.ts";
import { TRIGGER_TIMEOUT_MS } from "./fault-steps.ts";
import type { DependencyStep, HangFault, ScenarioStep } from "./plan.ts";
import { scenarioRunOf } from "./play.ts";
import { playRegistryFault } from "./schema-registry-steps.ts";
import { type DependencyScenario, rankOf } from "./selection.ts";
import type { CallSummary } from "./traffic-summary.ts";
import type { StepContext } from "./step-context.ts";
import { rebalance } from "./steps.ts";
import { definitionOf, protocolOfError } from "./table.ts";

/** How often a wait for a call checks whether the run is ending, and whether input is in flight. */
const POLL_MS = 100;
/** The SQL statements that take row locks as a rule. */
const ROW_LOCKERS = /^(INSERT|UPDATE|DELETE|MERGE|WITH|COPY|CALL)$/;
/** The faults that change nothing but a response. */
const ON_RESPONSES = new Set(["dependency-lost-response", "dependency-slow"]);
const DEADLOCK = "40P01";
/** A call waits for `holdMs`, so that input piles up. The transaction with that input has `timeoutMs` to come. */
const BATCH = { holdMs: 500, timeoutMs: 2_000 };
const STALL = { action: "stall" } as const;

const clock = new SystemClock();

/** The first call that has got a step's fault, and the filter and the rule that have selected it. */
interface Hit {
  readonly call: DependencyCall;
  readonly filter: CallFilter;
  readonly rule: ActiveRule;
}

/** Plays the outcome that a scenario has for the protocol of the step's dependency. Resolves like `playDependencyStep`. */
export async function playDependencyScenario(
  { outcomes, isForSchemaRegistry }: DependencyScenario,
  { endpoint, operation, timeoutMs }: ScenarioStep,
  context: StepContext,
): Promise<boolean> {
  const { application, log } = context;
  if (isForSchemaRegistry === true)
    return playRegistryFault(must(outcomes.http, "a registry speaks HTTP").fault, context);
  for (const { name, protocol } of application?.dependencies?.list() ?? []) {
    const outcome = outcomes[protocol];
    if (outcome === undefined || name !== (endpoint ?? name)) continue;
    const trigger = { endpoint: name, operation, timeoutMs };
    return playOutcome({ trigger, ...outcome }, outcomes.tcp, context);
  }
  log(`The scenario is for a dependency that speaks ${Object.keys(outcomes).join(" or ")}.`, true);
  return true;
}

/** An application that only reads or calls functions has no statement that can deadlock, so it gets the outcome for TCP. */
async function playOutcome(
  step: DependencyStep,
  forTcp: DependencyScenario["outcomes"]["tcp"],
  context: StepContext,
): Promise<boolean> {
  const { trigger, fault } = step;
  if (!isDeadlock(fault) || forTcp === undefined) return playDependencyStep(step, context);
  const calls = context.application?.calls?.get(trigger.endpoint);
  const names =
    trigger.operation === undefined
      ? calls?.operations.map(({ name }) => name)
      : [trigger.operation];
  const mayLock = names?.some((name) => ROW_LOCKERS.test(name)) ?? true;
  if (mayLock && (await playDependencyStep(step, context))) return true;
  return playDependencyStep({ trigger, ...forTcp }, context);
}

/** Plays a validated step. Resolves with whether a call has got its fault, which has ended by then. */
export async function playDependencyStep(
  step: DependencyStep,
  context: StepContext,
): Promise<boolean> {
  const calls = context.application?.calls?.get(step.trigger.endpoint);
  const obstacle = obstacleTo(step, context);
  if (obstacle !== null) {
    context.log(obstacle, true);
    return true;
  }
  let hit = await hitLaterStatement(step, calls, context);
  for (const filter of filtersOf(step, calls)) hit ??= await hitTrigger(step, filter, context);
  if (hit !== null) await sustain(step, hit, context);
  return hit !== null;
}

function isDeadlock(fault: DependencyStep["fault"]): boolean {
  return "error" in fault && fault.error === DEADLOCK;
}

/**
 * Aims a single deadlock at a statement that is not the first of its transaction, if the application has such. The
 * rollback then undoes statements that have succeeded, which an application that repeats only the failed one loses.
 */
async function hitLaterStatement(
  { trigger, fault, repeatMs }: DependencyStep,
  calls: CallSummary | undefined,
  context: StepContext,
): Promise<Hit | null> {
  const { endpoint, operation, occurrence, timeoutMs = TRIGGER_TIMEOUT_MS } = trigger;
  const isSingle = isDeadlock(fault) && repeatMs === undefined && occurrence === undefined;
  const commit = calls?.operations.find(({ name }) => name === "COMMIT");
  if (!isSingle || commit?.carriesInput !== true) return null;
  const commits = { endpoint, operation: commit.name, input: "any" } as const;
  const held = await hitNext(commits, STALL, timeoutMs, context);
  if (held === null) return null;
  await delay(clock, BATCH.holdMs);
  held.rule.end();
  const later = { endpoint, operation, input: "any", followsInput: true } as const;
  return hitNext(later, definitionOf(fault).action(fault), BATCH.timeoutMs, context);
}

/** Returns why a step has nothing to test, or null. The protocol of a dependency is certain once it has had a call. */
function obstacleTo(
  { trigger: { endpoint }, fault }: DependencyStep,
  { application }: StepContext,
): string | null {
  const { dependencies, calls } = application ?? {};
  if (dependencies?.list().some(({ name }) => name === endpoint) !== true)
    return `The application has no dependency ${endpoint}.`;
  const summary = calls?.get(endpoint);
  if (summary === undefined) return null;
  if (summary.isSilent && ON_RESPONSES.has(fault.kind))
    return `${endpoint} has sent no response that could be lost or late.`;
  const [{ protocol }, error] = [summary, "error" in fault ? fault.error : undefined];
  if (error === undefined || protocol === protocolOfError(error)) return null;
  return `${endpoint} speaks ${protocol}, which has no error ${error}.`;
}

/**
 * Returns the filters to try, one after another. The first selects the calls that do the application's work: those that
 * carry ids and, among these, the writes. The last may select a health check.
 */
function filtersOf({ trigger, fault }: DependencyStep, calls?: CallSummary): CallFilter[] {
  const any = { endpoint: trigger.endpoint, operation: trigger.operation };
  const [best] = (calls?.operations ?? [])
    .filter(({ name }) => name === (trigger.operation ?? name))
    .sort((a, b) => rankOf(b, fault) - rankOf(a, fault));
  if (best === undefined || (best.name === any.operation && !best.carriesInput)) return [any];
  return [{ ...any, operation: best.name, input: best.carriesInput ? "any" : undefined }, any];
}

/** Returns the filters for the calls that make the application's work durable, and then for any call. */
export function finalCallsOf(calls: CallSummary): CallFilter[] {
  const trigger = { endpoint: calls.name };
  return filtersOf({ trigger, fault: { kind: "dependency-lost-response" } }, calls);
}

/** Lets the calls before the trigger's occurrence pass, and gives that one the fault. */
async function hitTrigger(
  { trigger: { occurrence = 1, timeoutMs = TRIGGER_TIMEOUT_MS }, fault }: DependencyStep,
  filter: CallFilter,
  context: StepContext,
): Promise<Hit | null> {
  for (let count = 1; count < occurrence; count += 1) {
    const passing = await hitNext(filter, STALL, timeoutMs, context);
    if (passing === null) return null;
    passing.rule.end();
  }
  return hitNext(filter, definitionOf(fault).action(fault), timeoutMs, context);
}

/** Rule `stated-scope`: a call counts only while input is in flight, which one that carries an id shows by itself. */
async function hitNext(
  filter: CallFilter,
  fault: CallRule["fault"],
  timeoutMs: number,
  context: StepContext,
): Promise<Hit | null> {
  const { session, application } = context;
  const endMs = clock.nowMs() + timeoutMs;
  const hasTime = async (): Promise<boolean> =>
    clock.nowMs() < endMs && !(await session.isCancelled());
  while (filter.input === undefined && application?.hasPendingInput?.() === false) {
    if (!(await hasTime())) return null;
    await delay(clock, POLL_MS);
  }
  const rule = add({ ...filter, fault, times: fault.action === "down" ? undefined : 1 }, context);
  while (rule.hits.length === 0 && (await hasTime())) await rule.waitForHit(POLL_MS);
  const [call] = rule.hits;
  if (call !== undefined) return { call, filter, rule };
  rule.end();
  return null;
}

/** Keeps the fault in force for its time, and ends it in any case. */
async function sustain(step: DependencyStep, hit: Hit, context: StepContext): Promise<void> {
  const { session, log } = context;
  const { fault } = step;
  const rules = step.repeatMs === undefined ? [hit.rule] : [hit.rule, repeat(step, hit, context)];
  const sentence = describe(step, hit.call);
  const end = (): Promise<void> => {
    for (const rule of rules) rule.end();
    return session.endDependencyFault();
  };
  try {
    await session.beginDependencyFault(fault.kind, sentence);
    log(`${sentence}.`);
    await context.beforePhase?.("recovery");
    // A shutdown or a rebalance may wait for the call, so the fault does not wait for them.
    await Promise.all([
      session.failRequestsFor(durationOf(step, context), []).then(end),
      "meanwhile" in fault && disturb(fault, hit, context),
    ]);
  } finally {
    await end();
  }
}

/** Gives the fault to the calls after the first too. */
function repeat(
  { fault, sameInput }: DependencyStep,
  { call, filter }: Hit,
  context: StepContext,
): ActiveRule {
  const input = (sameInput === true ? call.inputs[0] : undefined) ?? filter.input;
  return add({ ...filter, input, fault: definitionOf(fault).action(fault) }, context);
}

function durationOf({ fault, repeatMs = 0 }: DependencyStep, { application }: StepContext): number {
  // Input that cannot be delivered again would be lost to any time limit of a shutdown, as to SIGKILL.
  const isShutdown = "meanwhile" in fault && fault.meanwhile === "application-restart";
  if (isShutdown && application?.survivesKill !== true) return Math.min(fault.ms, FLUSH_DELAY_MS);
  return Math.max(repeatMs, "ms" in fault ? fault.ms : 0);
}

/** Injects a fault of Kafka's into the sender of a call that hangs. */
async function disturb(
  { meanwhile }: HangFault,
  { call, rule }: Hit,
  context: StepContext,
): Promise<void> {
  const { session, application, log } = context;
  if (meanwhile === undefined) return;
  if (meanwhile === "application-restart") {
    // A call that its sender has not waited for may never take effect.
    const beforePhase: StepContext["beforePhase"] = async (phase, instance) => {
      if (phase === "startup") rule.end("discard");
      await context.beforePhase?.(phase, instance);
    };
    await restartApplication({ ...context, beforePhase }, call);
    return;
  }
  const clientPorts = (await (await application?.instanceAt(call.clientPort))?.clientPorts()) ?? [];
  if (meanwhile === "rebalance") {
    for (const group of await session.groupsAt(clientPorts))
      await rebalance(scenarioRunOf(context, {}), group);
    return;
  }
  for (const group of await session.evictClients(clientPorts))
    log(`Meanwhile, the session of its sender in group ${JSON.stringify(group)} expired.`);
}

function add(rule: CallRule, { application }: StepContext): ActiveRule {
  return must(application?.dependencies, "the step has checked its dependency").add(rule);
}

function describe({ fault, repeatMs, sameInput }: DependencyStep, call: DependencyCall): string {
  const operation = call.protocol === "tcp" ? "" : `${call.operation} `;
  const predicate = definitionOf(fault).predicate(fault);
  if (fault.kind === "dependency-down") return `The dependency ${call.endpoint} ${predicate}`;
  if (repeatMs === undefined) return `One ${operation}call to ${call.endpoint} ${predicate}`;
  const limit = sameInput === true && call.inputs.length > 0 ? " with one id" : "";
  return `Each ${operation}call to ${call.endpoint}${limit} ${predicate}`;
}
