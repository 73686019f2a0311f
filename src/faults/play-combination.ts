// Plays a state and a fault. Their definitions in combinations/ reach the session and the application only through this file.
import { delay, SystemClock } from "../base/clock.ts";
import { handOver, restartApplication } from "./application-faults.ts";
import type { ApplicationControl } from "./model/application.ts";
import { errorFor, finalCallsOf, playOutcome, workOperationsOf } from "./dependency-steps.ts";
import { type CallFilter, SCHEMA_REGISTRY } from "./model/dependency.ts";
import { holdCalls, holdFurtherInputs, holdOutput, OUTPUT_WAIT_MS } from "./steps/held-output.ts";
import type { ScenarioStep } from "./model/plan.ts";
import { scenarioRunOf } from "./play.ts";
import type { StepContext } from "./step-context.ts";
import { outageErrorOf, partitionOf, RETRY_WAIT_MS, WRITES } from "./steps/steps.ts";
import { definitionOf } from "./table.ts";
import type { HoldEnding, TargetSession } from "./model/fault-target.ts";
import type { CallSummary } from "./model/traffic-summary.ts";
import type { Hold } from "./model/types.ts";
import { CALL_ERRORS } from "./combinations/faults.ts";
import { partsOf, reportedNameOf } from "./combinations/table.ts";
import type {
  BoundFault,
  CallOptions,
  CallOutcomes,
  Combination,
  FailureScope,
  StepRun,
} from "./combinations/types.ts";

const POLL_MS = 100;
/** How long a client gets to retry a write. Most back off for 100 ms at first. */
const WRITE_RETRY_MS = 1_000;
/** The error of the writes on an error path. A producer can get it with any `acks`. */
const NO_LEADER = { api: "Produce", action: "error", error: "NOT_LEADER_OR_FOLLOWER" } as const;

const clock = new SystemClock();

/** Resolves with whether the fault has met the application in the state, or whether the step had nothing to test. */
export async function playCombination(
  combination: Combination,
  step: ScenarioStep,
  context: StepContext,
): Promise<boolean> {
  const { session, application, log } = context;
  if (combination.isForSchemaRegistry) return playOnRegistry(combination, step, context);
  const { outcomes } = combination.fault;
  const endpoint = step.endpoint ?? (outcomes && firstEndpointFor(outcomes, application));
  if (outcomes !== undefined && endpoint === undefined) {
    log(`The step is for a dependency that speaks ${Object.keys(outcomes).join(" or ")}.`, true);
    return true;
  }
  const endErrorPath = await failErrorPath(step, context);
  try {
    return await play(combination, { ...step, endpoint }, context);
  } finally {
    await endErrorPath();
    await session.endDependencyFault();
  }
}

async function play(
  combination: Combination,
  step: ScenarioStep,
  outer: StepContext,
): Promise<boolean> {
  const { state, fault, apis, durationMs } = combination;
  let hasResult = false;
  const context: StepContext = {
    ...outer,
    log(sentence, isSkipped) {
      hasResult ||= isSkipped === true;
      outer.log(sentence, isSkipped);
    },
  };
  const run = stepRunOf(context, step, durationMs);
  const bound: BoundFault = {
    steadyName: reportedNameOf(`steady/${partsOf(combination).fault}`),
    subject: fault.subject,
    apis: fault.apis,
    isAbrupt: fault.isAbrupt,
    hasTrigger: ["output", "commit", "metadata"].includes(fault.subject),
    async inject(moment) {
      const { isOver } = moment;
      const own = isOver ? stepRunOf(endingWhen(isOver, context), step, durationMs) : run;
      const hasHit = await fault.inject(own, moment);
      hasResult ||= hasHit;
      return hasHit;
    },
  };
  const request = step.endpoint === undefined ? await run.next(apis) : undefined;
  if (request === null) return false;
  const first = { clientPort: request?.clientPort ?? null, request };
  return (await state.play(run, bound, first)) === true || hasResult;
}

/** Plays the step once for each process that has called the registry, which then is its only dependency. */
async function playOnRegistry(
  combination: Combination,
  step: ScenarioStep,
  context: StepContext,
): Promise<boolean> {
  const { application, session, log } = context;
  const registry = application?.schemaRegistry;
  if (application === null || registry === undefined) return false;
  const dependencies: ApplicationControl["dependencies"] = {
    list: () => [{ name: SCHEMA_REGISTRY, protocol: "http" }],
    add: (rule) => registry.add(rule),
  };
  const callers = await registry.callers();
  let hasResult = callers.length === 0;
  if (hasResult) log("No running process has called the schema registry.", true);
  for (const caller of callers) {
    if (await session.isCancelled()) break;
    const instanceAt = () => Promise.resolve(caller);
    const only = { ...application, dependencies, instanceAt, calls: undefined, output: undefined };
    const aim = { ...step, endpoint: SCHEMA_REGISTRY };
    hasResult = (await play(combination, aim, { ...context, application: only })) || hasResult;
  }
  return hasResult;
}

/** Fails the writes of the step's error path, and resolves with the function that ends that. */
async function failErrorPath(
  { errorPath = [] }: ScenarioStep,
  { session, application, log }: StepContext,
): Promise<() => Promise<void>> {
  const rules = errorPath.flatMap((write) =>
    "topic" in write
      ? []
      : (application?.dependencies?.add({ ...write, fault: { action: "drop-request" } }) ?? []),
  );
  const ids = await session.beginRequestFaults(
    errorPath.flatMap((write) => ("topic" in write ? { ...NO_LEADER, ...write } : [])),
  );
  for (const write of errorPath) {
    const subject = "topic" in write ? write.topic : `${write.endpoint} (${write.operation})`;
    log(`Any write to ${subject} fails during this step.`);
  }
  return () => {
    for (const rule of rules) rule.end();
    return session.endRequestFaults(ids);
  };
}

function stepRunOf(
  context: StepContext,
  step: ScenarioStep,
  defaultMs: Combination["durationMs"],
): StepRun {
  const { session, application } = context;
  const base = scenarioRunOf(context, step);
  const anyInstance = { ...context, application: application && withAnyInstance(application) };
  const lenient = scenarioRunOf(anyInstance, step);
  const durationMs = step.durationMs ?? (defaultMs === "outage" ? base.outageMs : defaultMs);
  const filters = callFiltersOf(step, application);
  const run: StepRun = {
    ...base,
    crashApplicationAt: (port, whileFrozen) => lenient.crashApplicationAt(port, whileFrozen),
    freezeApplication: (request) => lenient.freezeApplication(request),
    durationMs,
    topic: step.topic,
    canHoldOutput: step.endpoint === undefined ? base.canHoldOutput : filters.length > 0,
    pause: (ms, isOver) => pause(context, ms, isOver),
    warn: (sentence) => application?.warn?.(sentence),
    holdOutput: (timeoutMs = Math.max(OUTPUT_WAIT_MS, step.timeoutMs ?? 0)) =>
      step.endpoint === undefined
        ? holdOutput(run, timeoutMs, step.topic)
        : holdCalls(run, filters, timeoutMs),
    failOutput: (scope) => failOutput(run, { ...step, scope }, context),
    async record(hold) {
      if (hold.api !== null) return hold;
      await session.beginDependencyFault(
        "dependency-hang",
        `One call to ${step.endpoint ?? "a dependency"} hung`,
      );
      return { ...hold, end: (how) => hold.end(how).then(() => session.endDependencyFault()) };
    },
    async sustain(fault) {
      const ids = await session.beginRequestFaults([fault]);
      await context.beforePhase?.("recovery");
      await run.allowTraffic();
      await (fault.api === "Produce" ? outlastRetries(run) : run.pause(durationMs));
      await session.endRequestFaults(ids);
    },
    failCalls: (outcomes, options) => failCalls(run, step, { outcomes, ...options }, context),
    workOperations: () => workOperationsOf(application?.calls?.get(step.endpoint ?? "")),
    restart: ({ clientPort, request, hold }, hooks) =>
      restartApplication(anyInstance, hold ?? request ?? clientPort, {
        holdMs: durationMs,
        ...hooks,
      }),
    handOver: ({ clientPort, hold }) => handOver(anyInstance, hold ?? clientPort, durationMs),
    async evict(clientPort) {
      const instance = await anyInstance.application?.instanceAt(clientPort);
      const groups = await session.evictClients((await instance?.clientPorts()) ?? []);
      if (instance) application?.noteEviction?.(instance.name, groups);
      return groups;
    },
    senderOf: async ({ clientPort }) => (await application?.instanceAt(clientPort))?.name ?? null,
    waitWhileIdle: async () => await application?.waitWhileIdle?.(),
  };
  return run;
}

async function pause(
  { session }: StepContext,
  durationMs: number,
  isOver = (): boolean => false,
): Promise<void> {
  const endMs = clock.nowMs() + durationMs;
  while (clock.nowMs() < endMs && !isOver() && !(await session.isCancelled()))
    await delay(clock, Math.min(POLL_MS, endMs - clock.nowMs()));
}

/**
 * Waits for the step's duration, or until the application gives up an input: a commit passes it, and its output is
 * missing. An application that has committed early before may have a durable buffer, so its commits show nothing.
 */
function outlastRetries(run: StepRun): Promise<void> {
  const output = run.output?.hasCommittedEarly === false ? run.output : null;
  return run.pause(run.durationMs, () => output !== null && output.earlyCommit !== null);
}

async function failCalls(
  run: StepRun,
  { endpoint = "", ...step }: ScenarioStep,
  { outcomes, lasts, isAnyCall, ...options }: CallOptions & { readonly outcomes: CallOutcomes },
  context: StepContext,
): Promise<boolean> {
  const { application } = context;
  const trigger = {
    endpoint,
    operation: options.operation ?? step.operation,
    occurrence: options.occurrence,
    timeoutMs: isAnyCall ? undefined : (options.timeoutMs ?? step.timeoutMs),
  };
  // Without its summary of the calls so far, a step takes the first that comes.
  const unaimed = application && { ...application, calls: undefined, hasPendingInput: undefined };
  const [hasHit] = await Promise.all([
    playOutcome(
      { trigger, outcomes, sustain: lasts ? () => outlastRetries(run) : undefined },
      isAnyCall ? { ...context, application: unaimed } : context,
    ),
    run.allowTraffic(),
  ]);
  return hasHit;
}

type FailingStep = ScenarioStep & { readonly scope: FailureScope };

/** Without an aim, a sink topic goes before a dependency. */
function failOutput(run: StepRun, step: FailingStep, context: StepContext): Promise<Hold | null> {
  const { application } = context;
  const topic = step.topic ?? run.output?.topics[0];
  const fallback = topic === undefined ? firstEndpointFor(CALL_ERRORS, application) : undefined;
  const calls = application?.calls?.get(step.endpoint ?? fallback ?? "");
  return calls === undefined
    ? failWrites(run, topic, context)
    : failCallsOfInput(run, calls, step, context);
}

async function failCallsOfInput(
  run: StepRun,
  calls: CallSummary,
  step: FailingStep,
  { session }: StepContext,
): Promise<Hold | null> {
  const { fault, filters } = errorFor(CALL_ERRORS, calls, step.operation);
  const action = definitionOf(fault).action(fault);
  const hold = await holdCalls(run, filters, step.timeoutMs ?? 0, action);
  if (hold === null) return null;
  // Only the partitions of a topic are consumed side by side, and only an id tells the calls of two inputs apart.
  const isSpread = step.scope === "each-partition" && typeof run.feed?.topic === "string";
  const filter = isSpread ? filters.find(({ input }) => input === "any") : undefined;
  const maxCount = filter === undefined ? 1 : (run.feed?.partitionCount() ?? 1);
  const inputs = maxCount > 1 ? `up to ${maxCount} inputs` : "one input";
  const sentence = `The calls to ${calls.name} for ${inputs} ${definitionOf(fault).predicate(fault)}`;
  await session.beginDependencyFault(fault.kind, sentence);
  const [others = []] = await Promise.all([
    filter && holdFurtherInputs(run, { ...filter, fault: action }),
    run.pause(RETRY_WAIT_MS, hold.isRetried),
  ]);
  const end = async (ending: HoldEnding): Promise<void> => {
    await Promise.all([hold, ...others].map((each) => each.end(ending)));
    await session.endDependencyFault();
  };
  return { ...hold, end, describe: () => `${sentence}.` };
}

async function failWrites(
  run: StepRun,
  topic: string | undefined,
  { session }: StepContext,
): Promise<Hold | null> {
  const write = await run.next(WRITES, undefined, topic === undefined ? undefined : { topic });
  if (write === null) return null;
  const { api, clientPort, partition } = write;
  const error = outageErrorOf(write);
  const fault = { api, topic: write.topic, partition, action: "error", error } as const;
  const ids = await session.beginRequestFaults([fault]);
  await run.allowTraffic(WRITE_RETRY_MS);
  return {
    clientPort,
    api,
    describe: () => `The writes to ${partitionOf(write)} failed with ${error}.`,
    end: () => session.endRequestFaults(ids),
  };
}

function firstEndpointFor(
  outcomes: CallOutcomes,
  application: ApplicationControl | null,
): string | undefined {
  return application?.dependencies?.list().find(({ protocol }) => protocol in outcomes)?.name;
}

function callFiltersOf(
  { endpoint = "", operation }: ScenarioStep,
  application: ApplicationControl | null,
): CallFilter[] {
  const calls = application?.calls?.get(endpoint);
  return calls === undefined ? [] : finalCallsOf(calls, operation);
}

/** An application may exit at a fault on its output. The fault that follows then goes to an instance that runs again. */
function withAnyInstance(application: ApplicationControl): ApplicationControl {
  return {
    ...application,
    instanceAt: async (clientPort, program) =>
      (await application.instanceAt(clientPort, program)) ?? application.instanceAt(null, program),
  };
}

/** Returns a context in which the waits end once `isOver` returns true, as they do when the run is ending. */
function endingWhen(isOver: () => boolean, context: StepContext): StepContext {
  const { session } = context;
  const isCancelled = async (): Promise<boolean> => isOver() || (await session.isCancelled());
  // A session may be an instance of a class with private fields, which cannot be copied.
  const get = (_: TargetSession, name: keyof TargetSession) =>
    name === "isCancelled" ? isCancelled : session[name].bind(session);
  return { ...context, session: new Proxy(session, { get }) };
}
