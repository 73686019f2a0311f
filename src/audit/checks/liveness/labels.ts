// Builds the status of a wait that has timed out: `stalled` if work is known to be waiting, and otherwise `overdue` or
// `unknown`.
import { TIMES } from "../common/times.ts";
import { type ProcessTraffic, UNKNOWN_PROCESS } from "../processes/process-traffic.ts";
import type { LivenessDoubt, Silence, Stall, WaitStatus } from "../results/liveness.ts";
import type { Work } from "./work.ts";

/** The status of a wait that has timed out without any sign that the application had work to do. */
export const IDLE = { state: "recovered" } as const;

/** The inputs that had not arrived when a wait timed out. */
interface AwaitedInput {
  readonly inputs: readonly number[];
  /** The consumer groups that have lag. */
  readonly groups: readonly string[];
  /** Whether later input of the same partitions does not come through either. */
  readonly isStuck: boolean;
}

/**
 * Returns `stalled` if the inputs are still waiting to be processed, and `overdue` if the application has moved past them.
 * With a `topic:` feed and a consumer group, the committed offsets tell which. Otherwise `isStuck` does.
 */
export function labelInputs(
  work: Work,
  silence: Silence,
  { inputs, groups, isStuck }: AwaitedInput,
): WaitStatus {
  const { irregular } = work.deliveries;
  const [group = null] = [...groups, ...work.groupsWithLag];
  const isInTopic =
    (group !== null && inputs.some((input) => irregular.isCommitted(input) !== true)) ||
    (groups.length > 0 && irregular.hasLaterStage);
  const isWaiting = work.inputTopic !== null && work.traffic.lags.size > 0 ? isInTopic : isStuck;
  const stalls = [stallOfInputs(work, silence, inputs, group)];
  return { state: isWaiting ? "stalled" : "overdue", stalls };
}

/** In a run without a sink, returns a stall for each of `groups` that has lag and no longer fetches. Otherwise returns null. */
export function labelStoppedGroups(
  work: Work,
  silence: Silence,
  groups: readonly string[],
): WaitStatus | null {
  const sinceMs = silence.endMs - Math.min(TIMES.retryMarginMs, work.timeoutMs);
  const hasStopped = (group: string): boolean =>
    [...(work.traffic.groups.get(group)?.processes ?? [])].every(
      ({ fetches }) => fetches.lastMs < sinceMs,
    );
  const stalls = work.groupsWithLag
    .filter((group) => groups.includes(group) && hasStopped(group))
    .map((group) => stallOfGroup(work, silence, group));
  return work.hasSink || stalls.length === 0 ? null : { state: "stalled", stalls };
}

/** Returns the doubt for a wait that saw no progress, when it is not known whether the application had work. */
export function noProgress({ isFed }: Work, silence: Silence, process = "application"): WaitStatus {
  const { downNode } = silence;
  const waitedMs = silence.endMs - silence.lastProgressMs;
  return { state: "unknown", doubt: { code: "no-progress", process, waitedMs, downNode, isFed } };
}

/** Returns why the wait could not have seen progress: a sink is unreadable, or a process is still starting. */
export function findBlindSpot({ deliveries, starts }: Work, nowMs: number): LivenessDoubt | null {
  const { sinkError, inputError, isLockedOut } = deliveries;
  if (sinkError !== null) return { code: "sink-unreadable", error: sinkError };
  const start = starts.causedByRun.find(({ hasConnected }) => !hasConnected);
  if (start === undefined) return null;
  const { process } = start;
  const waitedMs = nowMs - start.beginMs;
  // A process may connect to Kafka only on its first input. If it rejects the feed's credentials, that is the cause to
  // report.
  if (isLockedOut) return { code: "input-rejected", waitedMs, error: inputError, isLockedOut };
  return { code: "not-started", process, waitedMs };
}

/** Describes the pending inputs as a stall of the process that keeps failing, or else whose last Fetch or successful write is the oldest. */
export function stallOfInputs(
  work: Work,
  silence: Silence,
  inputs: readonly number[],
  group: string | null,
): Stall {
  const lastMs = ({ writes, fetches }: ProcessTraffic): number =>
    Math.max(writes.lastMs, fetches.lastMs);
  const known = [...work.traffic.processes.values()].filter(({ name }) => name !== UNKNOWN_PROCESS);
  const [oldest] = known.filter((each) => lastMs(each) > 0).sort((a, b) => lastMs(a) - lastMs(b));
  const count = inputs.length;
  const topic = work.inputTopic;
  return {
    ...silence,
    ...suspectOf(known, oldest, silence),
    pending: "inputs",
    inputs,
    firstWaiting: work.deliveries.newestArrived + 1,
    count,
    topic,
    group,
  };
}

/** Describes a stall in which no input is known to wait. */
export function stallWithoutInput(
  work: Work,
  silence: Silence,
  pending: Stall["pending"],
  process = stallOfInputs(work, silence, [], null).process,
): Stall {
  const { lastError } = work.traffic.processes.get(process) ?? {};
  const nothing = { lastRequest: null, count: 0, topic: null, group: null };
  return { ...silence, ...nothing, process, pending, lastError };
}

/** Describes the lag of a group as a stall of the member that keeps failing, or else of its first member. */
export function stallOfGroup({ traffic }: Work, silence: Silence, group: string): Stall {
  const { processes = [], topics = [] } = traffic.groups.get(group) ?? {};
  const [first] = processes;
  const [topic = null] = topics;
  const count = traffic.lags.get(group)?.pending ?? 0;
  return {
    ...silence,
    ...suspectOf([...processes], first, silence),
    pending: "records",
    count,
    topic,
    group,
  };
}

export function stallOfWrite(
  silence: Silence,
  { name: process, lastWrite: lastRequest, lastError }: ProcessTraffic,
): Stall {
  const topic = lastRequest?.topics[0]?.topic ?? null;
  const write = { pending: "write", count: 1, topic, group: null } as const;
  return { ...silence, ...write, process, lastRequest, lastError };
}

/**
 * Chooses the process that a stall names: the one with the most consecutive errors for one API, if there were at least two
 * and they continued after the last progress. Otherwise it is `fallback`.
 */
function suspectOf(
  processes: readonly ProcessTraffic[],
  fallback: ProcessTraffic | undefined,
  { lastProgressMs }: Silence,
): Pick<Stall, "process" | "lastRequest" | "failureCount" | "lastError"> {
  const [failing] = processes
    .flatMap((process) => Array.from(process.failures.values(), (each) => ({ process, ...each })))
    .filter(({ request, count }) => count > 1 && request.timestampMs > lastProgressMs)
    .sort((a, b) => b.count - a.count);
  const {
    name: process = UNKNOWN_PROCESS,
    lastRequest = null,
    lastError,
  } = failing?.process ?? fallback ?? {};
  return failing === undefined
    ? { process, lastRequest, lastError }
    : { process, lastRequest: failing.request, failureCount: failing.count, lastError };
}
