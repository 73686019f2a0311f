// Labels a wait that has run out: as a stall if work is known to be waiting, and otherwise as overdue input or a doubt.
import { TIMES } from "../times.ts";
import { type ProcessTraffic, UNKNOWN_PROCESS } from "../traffic.ts";
import type { LivenessDoubt, Silence, Stall, WaitStatus } from "./types.ts";
import type { Work } from "./work.ts";

export const IDLE = { state: "recovered", isIdle: true } as const;

/** The input that a wait has not got. */
interface AwaitedInput {
  readonly inputs: readonly number[];
  /** The groups that are behind. */
  readonly groups: readonly string[];
  /** Whether later input of the same partitions does not come through either. */
  readonly isStuck: boolean;
}

/** Input is `stalled` while it waits in a topic or a stuck partition, and `overdue` if the application has gone past it. */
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

/** Without a sink, a group that is behind has stalled if its members no longer fetch. */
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

/** Nothing has happened, and it is not known whether the application had work. */
export function noProgress({ isFed }: Work, silence: Silence, process = "application"): WaitStatus {
  const { downNode } = silence;
  const waitedMs = silence.endMs - silence.lastProgressMs;
  return { state: "unknown", doubt: { code: "no-progress", process, waitedMs, downNode, isFed } };
}

/** Returns why the wait could not have seen progress: a sink is unreadable, or a process is still starting. */
export function findBlindSpot({ deliveries, starts }: Work, nowMs: number): LivenessDoubt | null {
  const { sinkError, inputError, isLockedOut } = deliveries;
  if (sinkError !== null) return { code: "sink-unreadable", error: sinkError };
  const start = starts.ours.find(({ hasConnected }) => !hasConnected);
  if (start === undefined) return null;
  const { process } = start;
  const waitedMs = nowMs - start.beginMs;
  // A process may connect only when it has accepted an input.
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
export function stallWithoutInput(work: Work, silence: Silence, pending: Stall["pending"]): Stall {
  const { process } = stallOfInputs(work, silence, [], null);
  return { ...silence, process, lastRequest: null, pending, count: 0, topic: null, group: null };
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
  { name: process, lastWrite: lastRequest }: ProcessTraffic,
): Stall {
  const topic = lastRequest?.topics[0]?.topic ?? null;
  return { ...silence, process, lastRequest, pending: "write", count: 1, topic, group: null };
}

/** Returns the process whose requests of one API have failed most often in a row, up into the silence, or else `fallback`. */
function suspectOf(
  processes: readonly ProcessTraffic[],
  fallback: ProcessTraffic | undefined,
  { lastProgressMs }: Silence,
): Pick<Stall, "process" | "lastRequest" | "failureCount"> {
  const [failing] = processes
    .flatMap(({ name, failures }) => Array.from(failures.values(), (each) => ({ name, ...each })))
    .filter(({ request, count }) => count > 1 && request.timestampMs > lastProgressMs)
    .sort((a, b) => b.count - a.count);
  if (failing !== undefined)
    return { process: failing.name, lastRequest: failing.request, failureCount: failing.count };
  return { process: fallback?.name ?? UNKNOWN_PROCESS, lastRequest: fallback?.lastRequest ?? null };
}
