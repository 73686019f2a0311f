// Explains why a wait has run out: as a stall if work is known to be pending, and otherwise as a doubt.
import { type ProcessTraffic, UNKNOWN_PROCESS } from "../traffic.ts";
import { hasFailedWrite, type Progress } from "./progress.ts";
import type { LivenessDoubt, Pause, Stall, WaitStatus } from "./types.ts";
import type { Work } from "./work.ts";

/** A consumer that has sent no Fetch for this long has stopped. Long polls take well under this time. */
const SILENT_CONSUMER_MS = 20_000;

/** Returns a doubt if the wait could not have seen a recovery: a sink is unreadable, or a process is still starting. */
export function findBlindSpot({ work, deadline }: Progress, nowMs: number): WaitStatus | null {
  const [{ sinkError, inputError }, start] = [work.deliveries, deadline.unconnectedStart];
  if (sinkError !== null)
    return { state: "unknown", doubt: { code: "recovery-unobserved", sinkError } };
  if (start === undefined) return null;
  const [{ process }, waitedMs] = [start, nowMs - start.beginMs];
  return {
    state: "unknown",
    doubt: { code: "not-restarted", process, waitedMs, ...(inputError !== null && { inputError }) },
  };
}

/** Whether the feed's credentials were refused, as after a restart that ends a session. That shows nothing about a recovery. */
export function isLockedOut(doubt: LivenessDoubt): boolean {
  const isRefusal = (error?: string | null): boolean =>
    /^(request \d+: )?HTTP 40[13]\b/.test(error ?? "");
  if (doubt.code === "not-restarted") return isRefusal(doubt.inputError);
  return doubt.code === "input-rejected" && isRefusal(doubt.error);
}

/** Returns the stalls, or else a doubt about a writer that may have stalled. A drain has the progress since the last fault too. */
export function findStall(wait: Progress, sinceFault: Progress, endMs: number): WaitStatus | null {
  const { lastProgressMs } = wait.deadline;
  const stalls = stallsOf(wait, sinceFault, { lastProgressMs, endMs });
  if (stalls.length > 0) return { state: "stalled", stalls };
  const [[silent], waitedMs] = [sinceFault.silentWriters, endMs - lastProgressMs];
  if (silent === undefined) return null;
  return { state: "unknown", doubt: { code: "silent-writer", process: silent.name, waitedMs } };
}

/** `LivenessResult.lagStalls` documents it. */
export function findLagStalls({ work, deadline }: Progress, endMs: number): Stall[] {
  if (work.inputTopic !== null) return [];
  return [...work.traffic.lags.values()]
    .filter(({ pending }) => pending > 0)
    .map(({ group }) =>
      stallOfGroup(work, { lastProgressMs: deadline.lastProgressMs, endMs }, group),
    );
}

function stallsOf({ work, laggingGroups }: Progress, sinceFault: Progress, pause: Pause): Stall[] {
  const { hasFeed, hasSink, inputTopic, traffic } = work;
  // With a feed, the application should have read all records by now.
  const groups = (hasFeed ? [...traffic.lags.values()] : laggingGroups)
    .filter(({ pending }) => pending > 0)
    .map(({ group }) => group);
  // Inputs that the application has gone past are dropped rather than waiting.
  const isBehind =
    inputTopic !== null && traffic.lags.size > 0
      ? groups.length > 0 && mayWaitInTopic(work)
      : sinceFault.hasStuckPartition;
  if (isBehind && work.oldestPending < work.inputCount)
    return [stallOfInputs(work, pause, groups[0] ?? null)];
  const silentSinceMs = pause.endMs - Math.min(SILENT_CONSUMER_MS, work.timeoutMs);
  const hasStopped = (group: string): boolean =>
    [...(traffic.groups.get(group)?.processes ?? [])].every(
      ({ fetches }) => fetches.lastMs < silentSinceMs,
    );
  return [
    ...sinceFault.silentWriters
      .filter((process) => hasFailedWrite(process) && process.writes.isSteady)
      .map((process) => stallOfWrite(pause, process)),
    ...(hasSink ? [] : groups.filter(hasStopped)).map((group) => stallOfGroup(work, pause, group)),
  ];
}

/** Whether a pending input may be part of a group's lag. That can also consist of inputs that have arrived, and lack only their commit. */
function mayWaitInTopic({ deliveries, oldestPending, inputCount }: Work): boolean {
  const { irregular } = deliveries;
  for (let input = oldestPending; input < inputCount; input += 1)
    if (deliveries.isPending(input) && irregular.isCommitted(input) !== true) return true;
  return irregular.hasLaterStage;
}

/** Describes the pending inputs as a stall of the process that keeps failing, or else whose last Fetch or successful write is the oldest. */
export function stallOfInputs(work: Work, pause: Pause, group: string | null): Stall {
  const lastMs = ({ writes, fetches }: ProcessTraffic): number =>
    Math.max(writes.lastMs, fetches.lastMs);
  const known = [...work.traffic.processes.values()].filter(({ name }) => name !== UNKNOWN_PROCESS);
  const [oldest] = known.filter((each) => lastMs(each) > 0).sort((a, b) => lastMs(a) - lastMs(b));
  let count = 0;
  for (let input = work.oldestPending; input < work.inputCount; input += 1)
    if (work.deliveries.isPending(input)) count += 1;
  const topic = work.inputTopic;
  return { ...pause, ...suspectOf(known, oldest, pause), pending: "inputs", count, topic, group };
}

/** Describes the lag of a group as a stall of the member that keeps failing, or else of its first member. */
export function stallOfGroup({ traffic }: Work, pause: Pause, group: string): Stall {
  const { processes = [], topics = [] } = traffic.groups.get(group) ?? {};
  const [[first], [topic = null]] = [processes, topics];
  const count = traffic.lags.get(group)?.pending ?? 0;
  return {
    ...pause,
    ...suspectOf([...processes], first, pause),
    pending: "records",
    count,
    topic,
    group,
  };
}

function stallOfWrite(
  pause: Pause,
  { name: process, lastWrite: lastRequest }: ProcessTraffic,
): Stall {
  const topic = lastRequest?.topics[0]?.topic ?? null;
  return { ...pause, process, lastRequest, pending: "write", count: 1, topic, group: null };
}

/** Returns the process whose requests of one API have failed most often in a row, up into the pause, or else `fallback`. */
function suspectOf(
  processes: readonly ProcessTraffic[],
  fallback: ProcessTraffic | undefined,
  { lastProgressMs }: Pause,
): Pick<Stall, "process" | "lastRequest" | "failureCount"> {
  const [failing] = processes
    .flatMap(({ name, failures }) => Array.from(failures.values(), (each) => ({ name, ...each })))
    .filter(({ request, count }) => count > 1 && request.timestampMs > lastProgressMs)
    .sort((a, b) => b.count - a.count);
  if (failing !== undefined)
    return { process: failing.name, lastRequest: failing.request, failureCount: failing.count };
  return { process: fallback?.name ?? UNKNOWN_PROCESS, lastRequest: fallback?.lastRequest ?? null };
}
