import { must } from "../base/assert.ts";
import { ClusterError } from "../client/errors.ts";
import type { RequestAction } from "../intercept/faults/action-types.ts";
import { expireSender } from "./expiry-faults.ts";
import type { ClusterFault, NodeSelector } from "./model/faults.ts";
import type {
  FaultStep,
  PlannedFault,
  PlannedNode,
  RelativeFault,
  RequestFault,
  Until,
} from "./model/plan.ts";
import { scenarioRunOf } from "./play.ts";
import type { StepContext } from "./step-context.ts";
import { partitionOf, WITHHOLD } from "./steps/steps.ts";
import {
  APPLICATION_FAULTS,
  CLUSTER_FAULTS,
  isApplicationFault,
  isClusterFault,
  isExpiryFault,
  isRelativeFault,
  isRequestFault,
} from "./table.ts";
import type { HeldRequest, TargetSession } from "./model/fault-target.ts";
import type { ScenarioRun } from "./model/types.ts";

/** Long enough for a JVM to start on a busy machine. */
export const TRIGGER_TIMEOUT_MS = 60_000;
/** How often a step that lasts for a time checks whether the run is ending. */
const CANCEL_POLL_MS = 250;

interface FaultContext {
  readonly run: ScenarioRun;
  readonly session: TargetSession;
}

/** The reason why a fault on the cluster was not completed. */
interface Problem {
  readonly sentence: string;
  /** Whether the step counts as not injected. */
  readonly isMiss: boolean;
}

/** Returns the nodes that a fault names. */
export function nodesOf(fault: PlannedFault): readonly PlannedNode[] {
  if ("nodes" in fault) return fault.nodes;
  if ("node" in fault) return [fault.node];
  if ("groups" in fault) return fault.groups.flat();
  return "from" in fault ? [fault.from, fault.to] : [];
}

/**
 * Plays validated steps whose faults stay in force together. Resolves with false, and skips the rest,
 * if a trigger's request does not arrive, a fault finds nothing to act on, or the session is cancelled.
 * `opening` is the request of the first trigger, if the caller has waited for it.
 */
export async function playFaultSteps(
  steps: readonly FaultStep[],
  context: StepContext,
  opening?: HeldRequest,
): Promise<boolean> {
  const run = scenarioRunOf(context, {});
  const { session } = context;
  let request: HeldRequest | null = null;
  for (const [index, step] of steps.entries()) {
    if (await run.isCancelled()) return false;
    if (step.trigger !== undefined) {
      request = await holdTrigger(step, context, index === 0 ? opening : undefined);
      if (request === null) return false;
    }
    if (!(await inject(step, request, { run, session }))) return false;
    // A fault that follows at once is injected while the same request is held.
    if (step.until !== undefined)
      await allowTrafficUntil([step.until].flat(), request, { run, session });
    else if (request !== null && steps[index + 1]?.trigger !== undefined)
      await run.release(request);
  }
  return true;
}

/** Resolves with the request of a step's trigger at the moment at which the fault is to be injected. */
async function holdTrigger(
  step: FaultStep,
  context: StepContext,
  found?: HeldRequest,
): Promise<HeldRequest | null> {
  const { session } = context;
  const { trigger, fault } = step;
  let request = found ?? (await waitForTrigger(step, session));
  if (request === null || trigger === undefined) return null;
  // Unlike other faults, an expiry is injected during the wait, because it decides which request is suitable.
  if (isExpiryFault(fault)) {
    const next = () => waitForTrigger({ fault, trigger: { ...trigger, occurrence: 1 } }, session);
    request = await expireSender(context, fault.kind, request, next);
    if (request === null) return null;
    await context.beforePhase?.("recovery");
  }
  if (trigger.at === "after") await session.failRequest(request, WITHHOLD);
  return request;
}

/** Resolves with the request that a step's trigger selects, or with null if it does not arrive. */
export async function waitForTrigger(
  { trigger, partial }: FaultStep,
  session: Pick<TargetSession, "next" | "release">,
): Promise<HeldRequest | null> {
  const {
    operation,
    topic,
    group,
    occurrence = 1,
    timeoutMs = TRIGGER_TIMEOUT_MS,
  } = must(trigger, "the step has a trigger");
  for (let count = 1; ; count += 1) {
    const request = await session.next({
      apis: [operation],
      topic,
      group,
      hasSeveralPartitions: partial,
      timeoutMs,
    });
    if (request === null || count === occurrence) return request;
    await session.release(request);
  }
}

async function allowTrafficUntil(
  waits: readonly Until[],
  request: HeldRequest | null,
  { run, session }: FaultContext,
): Promise<void> {
  await run.allowTraffic();
  for (const until of waits) {
    if (until === "failover") await run.waitForFailover(triggering(request));
    else if (typeof until === "string") {
      const hasHappened = await session.waitForRequest(triggering(request), until);
      if (!hasHappened) run.log(`The wait ended before the ${until}.`);
      else if (until === "disconnect") run.log("The connection closed.");
    } else if ("ms" in until) await allowTrafficFor(run, until.ms);
    else {
      const reason = await session.waitForTopics(until);
      if (reason !== null) run.log(`The wait ended before its condition held. ${reason}`);
    }
  }
}

async function allowTrafficFor(run: ScenarioRun, durationMs: number): Promise<void> {
  for (
    let leftMs = durationMs;
    leftMs > 0 && !(await run.isCancelled());
    leftMs -= CANCEL_POLL_MS
  ) {
    await run.allowTraffic(Math.min(leftMs, CANCEL_POLL_MS));
  }
}

/** Injects a fault and logs it. Resolves with false if it has found nothing to act on. */
async function inject(
  step: FaultStep,
  request: HeldRequest | null,
  context: FaultContext,
): Promise<boolean> {
  const { trigger, fault } = step;
  const { run } = context;
  if (isClusterFault(fault)) {
    const problem = await injectIntoCluster(run, fault, request);
    if (problem !== null) {
      run.log(problem.sentence);
      return !problem.isMiss;
    }
  } else if (isRequestFault(fault))
    await failRequests({ ...step, fault }, triggering(request), context);
  else if (
    isApplicationFault(fault) &&
    !(await APPLICATION_FAULTS[fault.kind].apply(run, request ?? undefined, trigger))
  )
    return false;
  const nodes = nodesOf(fault).flatMap((node) => idsOf(node, request));
  run.log(describe(step, trigger === undefined ? null : request, nodes));
  return true;
}

/** Resolves with null if the fault is in force, or with a problem that is no failure of the plan. */
async function injectIntoCluster(
  run: ScenarioRun,
  fault: ClusterFault<PlannedNode> | RelativeFault,
  request: HeldRequest | null,
): Promise<Problem | null> {
  const isRelative = isRelativeFault(fault);
  // Only the values of its properties tell a relative fault from one that names its partition or group.
  const aimed = isRelative
    ? (CLUSTER_FAULTS[fault.kind].aimAt?.(triggering(request), (fault as RelativeFault).to) ?? null)
    : resolved(fault as ClusterFault<PlannedNode>, request);
  if (aimed === null) {
    const sentence = `Skipped ${fault.kind}, because the request names no group or transactional id for it.`;
    return { sentence, isMiss: true };
  }
  try {
    await run.inject(aimed);
    return null;
  } catch (error) {
    // The application chooses its topics' replicas, and its consumers may leave or hang at any time.
    const isUpToApplication = isRelative || fault.kind === "rebalance";
    if (!isUpToApplication || !(error instanceof ClusterError) || error.code === "CLOSED")
      throw error;
    const sentence = `Could not complete ${fault.kind}: ${error.message}`;
    return { sentence, isMiss: isMissed(aimed, error, request) };
  }
}

/**
 * Whether a failed move or rebalance has left the application untested. A rebalance that times out has begun, and
 * the leader of a partition with one replica cannot move in production either.
 */
function isMissed(
  { kind }: ClusterFault,
  { code }: ClusterError,
  request: HeldRequest | null,
): boolean {
  if (kind === "rebalance") return code !== "TIMEOUT";
  return code !== "INVALID_ARGUMENT" || triggering(request).replicas.length > 1;
}

async function failRequests(
  { trigger, fault, repeatMs, partial }: FaultStep & { readonly fault: RequestFault },
  first: HeldRequest,
  { run, session }: FaultContext,
): Promise<void> {
  const { kind, ...parameters } = fault;
  // RequestFault is RequestAction with one property renamed.
  const action = { action: kind, ...parameters } as RequestAction;
  const options = {
    scope: partial === true ? "partition" : "request",
    isRepeated: repeatMs !== undefined,
  } as const;
  await run.failRequest(first, action, options);
  if (repeatMs === undefined) return;
  const query = { apis: [first.api], topic: trigger?.topic, group: trigger?.group };
  const endMs = run.elapsedMs() + repeatMs;
  for (let leftMs = repeatMs; leftMs > 0; leftMs = Math.ceil(endMs - run.elapsedMs())) {
    const request = await session.next({ ...query, timeoutMs: leftMs });
    if (request === null) break;
    await run.failRequest(request, action, options);
  }
  await run.allowTraffic();
}

/** Replaces the nodes that are named relative to the request by their ids. */
function resolved(fault: ClusterFault<PlannedNode>, request: HeldRequest | null): ClusterFault {
  const many = (node: PlannedNode): readonly NodeSelector[] => idsOf(node, request);
  const one = (node: PlannedNode): NodeSelector =>
    must(many(node)[0], "a plan names followers only in a list");
  if ("nodes" in fault) return { ...fault, nodes: fault.nodes.flatMap(many) };
  if ("node" in fault) return { ...fault, node: one(fault.node) };
  if ("groups" in fault)
    return { ...fault, groups: fault.groups.map((nodes) => nodes.flatMap(many)) };
  return "from" in fault ? { ...fault, from: one(fault.from), to: one(fault.to) } : fault;
}

function idsOf(node: PlannedNode, request: HeldRequest | null): readonly NodeSelector[] {
  if (node !== "receiver" && node !== "followers") return [node];
  const { node: receiver, leader, replicas } = triggering(request);
  return node === "receiver" ? [receiver] : replicas.filter((id) => id !== leader);
}

function triggering(request: HeldRequest | null): HeldRequest {
  return must(request, "a plan refers to a request only after a trigger");
}

/** `request` is that of the step's own trigger. */
function describe(
  { trigger, fault, repeatMs, partial }: FaultStep,
  request: HeldRequest | null,
  nodes: readonly PlannedNode[],
): string {
  const error = "error" in fault ? ` ${fault.error}` : "";
  const injected = `Injected ${fault.kind}${error}${nodes.length === 0 ? "" : ` (nodes: ${nodes.join(", ")})`}`;
  if (request === null) return `${injected}.`;
  const moment = isRequestFault(fault) ? "into" : (trigger?.at ?? "before");
  const part = partial === true ? "one partition of " : "";
  const subject = request.partition < 0 ? "" : ` for ${partitionOf(request)}`;
  const repeats = repeatMs === undefined ? "" : `, and into those of the next ${repeatMs} ms`;
  return `${injected} ${moment} ${part}the ${request.api} request${subject} at node ${request.node}${repeats}.`;
}
