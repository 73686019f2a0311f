// Plays a fault on the calls to a dependency. The steps of plans and the faults of combinations both end here.
import { must } from "../base/assert.ts";
import { delay, SystemClock } from "../base/clock.ts";
import type { CallOutcomes } from "./combinations/types.ts";
import {
  type ActiveRule,
  type CallFilter,
  type CallRule,
  type DependencyCall,
  SCHEMA_REGISTRY,
} from "./model/dependency.ts";
import { TRIGGER_TIMEOUT_MS } from "./fault-steps.ts";
import type { CallTrigger, DependencyFault, DependencyStep } from "./model/plan.ts";
import { isWrite, rankOf } from "./selection.ts";
import type { StepContext } from "./step-context.ts";
import { definitionOf, isOutage, protocolOfError } from "./table.ts";
import type { CallSummary, OperationSummary } from "./model/traffic-summary.ts";

/** How often a wait for a call checks whether the run is ending, and whether input is in flight. */
const POLL_MS = 100;
/** The SQL statements that take row locks as a rule. The data of a COPY follows too late for the relay to make it a victim. */
const ROW_LOCKERS = /^(INSERT|UPDATE|DELETE|MERGE|WITH|CALL)$/;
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

/** A fault whose outcome depends on the protocol of the dependency. */
interface OutcomeStep {
  readonly trigger: CallTrigger;
  readonly outcomes: CallOutcomes;
  /** Resolves when the fault is to end. Without it, only one call gets the fault. */
  readonly sustain: (() => Promise<void>) | undefined;
}

/** Plays the outcome for the dependency's protocol. Resolves like `playDependencyStep`. */
export async function playOutcome(
  { trigger, outcomes, sustain }: OutcomeStep,
  context: StepContext,
): Promise<boolean> {
  const { dependencies, calls } = context.application ?? {};
  const { protocol = "tcp" } =
    dependencies?.list().find(({ name }) => name === trigger.endpoint) ?? {};
  const operation = trigger.operation ?? mainOperationOf(calls?.get(trigger.endpoint));
  const fault = possibleOutcomeOf(outcomes, protocol, operation);
  if (fault === undefined) {
    context.log(
      `The step is for a dependency that speaks ${Object.keys(outcomes).join(" or ")}.`,
      true,
    );
    return true;
  }
  const isRepeated = sustain !== undefined && !isOutage(fault);
  return playDependencyStep(
    { trigger, fault, ...(isRepeated && { repeatMs: 0 }) },
    context,
    sustain,
  );
}

/** Returns the error that the application's work can get from a dependency, and the filters for the calls of that work. */
export function errorFor(
  outcomes: Required<CallOutcomes>,
  calls: CallSummary,
  operation?: string,
): { readonly fault: DependencyFault; readonly filters: CallFilter[] } {
  const fault =
    possibleOutcomeOf(outcomes, calls.protocol, operation ?? mainOperationOf(calls)) ??
    outcomes.tcp;
  return {
    fault,
    filters: filtersOf({ trigger: { endpoint: calls.name, operation }, fault }, calls),
  };
}

/** Returns the operations that carry an input, and the recurring writes. */
export function workOperationsOf(calls: CallSummary | undefined): string[] {
  return (calls?.operations ?? []).flatMap(({ name, carriesInput, interval }) =>
    interval.isSteady && (carriesInput || isWrite(name)) ? name : [],
  );
}

/** A statement that cannot deadlock, such as one that reads or calls a function, gets the outcome for TCP. */
function possibleOutcomeOf(
  outcomes: CallOutcomes,
  protocol: CallSummary["protocol"],
  operation = "",
): DependencyFault | undefined {
  const fault = outcomes[protocol];
  return fault !== undefined && isDeadlock(fault) && !ROW_LOCKERS.test(operation)
    ? outcomes.tcp
    : fault;
}

function mainOperationOf(calls: CallSummary | undefined): string | undefined {
  return byRank(calls, { kind: "dependency-reset" })[0]?.name;
}

/** Returns the operations at which a fault can aim, the best first. One that has not recurred may be a migration's at the start. */
function byRank(calls: CallSummary | undefined, fault: DependencyFault): OperationSummary[] {
  return (calls?.operations ?? [])
    .filter(({ carriesInput, interval }) => carriesInput || interval.isSteady)
    .sort((a, b) => rankOf(b, fault) - rankOf(a, fault));
}

/**
 * Plays a validated step. Resolves with whether a call has got its fault, which has ended by then. `wait` replaces
 * the time that the step states.
 */
export async function playDependencyStep(
  step: DependencyStep,
  context: StepContext,
  wait = () => context.session.failRequestsFor(durationOf(step), []),
): Promise<boolean> {
  const calls = context.application?.calls?.get(step.trigger.endpoint);
  const obstacle = obstacleTo(step, context);
  if (obstacle !== null) {
    context.log(obstacle, true);
    return true;
  }
  let hit = await hitLaterStatement(step, calls, context);
  for (const filter of filtersOf(step, calls)) hit ??= await hitTrigger(step, filter, context);
  if (hit !== null) await keepInForce(step, hit, context, wait);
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
  const { protocol } = summary;
  const action = definitionOf(fault).action(fault);
  const error = "error" in action ? action.error : undefined;
  if (error === undefined || protocol === protocolOfError(error)) return null;
  return `${endpoint} speaks ${protocol}, which has no error ${error}.`;
}

/**
 * Returns the filters to try, one after another. The first selects the calls that do the application's work: those that
 * carry ids and, among these, the writes. The last may select a health check.
 */
function filtersOf({ trigger, fault }: DependencyStep, calls?: CallSummary): CallFilter[] {
  const any = { endpoint: trigger.endpoint, operation: trigger.operation };
  const best = byRank(calls, fault).find(({ name }) => name === (trigger.operation ?? name));
  if (best === undefined || (best.name === any.operation && !best.carriesInput)) return [any];
  return [{ ...any, operation: best.name, input: best.carriesInput ? "any" : undefined }, any];
}

/** Returns the filters for the calls that make the application's work durable, or that have `operation`, and then for any call. */
export function finalCallsOf(calls: CallSummary, operation?: string): CallFilter[] {
  const trigger = { endpoint: calls.name, operation };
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

/** Keeps the fault in force during `wait`, and ends it in any case. */
async function keepInForce(
  step: DependencyStep,
  hit: Hit,
  context: StepContext,
  wait: () => Promise<void>,
): Promise<void> {
  const { session, log } = context;
  const rules = step.repeatMs === undefined ? [hit.rule] : [hit.rule, repeat(step, hit, context)];
  const sentence = describe(step, hit.call);
  try {
    await session.beginDependencyFault(step.fault.kind, sentence);
    log(`${sentence}.`);
    await context.beforePhase?.("recovery");
    await wait();
  } finally {
    for (const rule of rules) rule.end();
    await session.endDependencyFault();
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

function durationOf({ fault, repeatMs = 0 }: DependencyStep): number {
  return Math.max(repeatMs, "ms" in fault ? fault.ms : 0);
}

function add(rule: CallRule, { application }: StepContext): ActiveRule {
  return must(application?.dependencies, "the step has checked its dependency").add(rule);
}

function describe({ fault, repeatMs, sameInput }: DependencyStep, call: DependencyCall): string {
  const operation = call.protocol === "tcp" ? "" : `${call.operation} `;
  const predicate = definitionOf(fault).predicate(fault);
  const subject =
    call.endpoint === SCHEMA_REGISTRY ? "schema registry" : `dependency ${call.endpoint}`;
  if (isOutage(fault)) return `The ${subject} ${predicate}`;
  if (repeatMs === undefined) return `One ${operation}call to ${call.endpoint} ${predicate}`;
  const limit = sameInput === true && call.inputs.length > 0 ? " with one id" : "";
  return `Each ${operation}call to ${call.endpoint}${limit} ${predicate}`;
}
