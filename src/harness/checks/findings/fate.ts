// Reads the three facts about a missing record from its trail.
import type { LedgerFault } from "../../timeline/source.ts";
import { nameOf } from "../calls.ts";
import type { Exit } from "../evidence/activity.ts";
import { partitionPoint } from "../evidence/collections.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Trail, Trails } from "../evidence/trails.ts";
import { type Fate, isFailure, type LastSeen } from "../fate.ts";
import { TIMES } from "../times.ts";
import { faultBehindExit, faultsTouching, isInterruption } from "./nearby-fault.ts";
import {
  failedWriteOf,
  lateWriteOf,
  markingCallOf,
  secondAttemptOf,
  type Sighting,
  sightingOfCall,
  storingCallOf,
} from "./writes.ts";

/** A fate with its evidence. */
export interface Reading extends Pick<Sighting, "fault" | "clues"> {
  readonly fate: Fate;
}

/** A record is in flight from the last record of its partition that came through, until the application has gone past it. */
type Flight = readonly [fromMs: number, toMs: number];

/** The timeline has only the first few equal calls of each second. */
const SAMPLING_MS = 1_000;

/** A record's own writes say what happened to it. Only if they show nothing do its circumstances. */
export function readFate(trails: Trails, trail: Trail): Reading {
  const { evidence } = trails;
  const failure = failedWriteOf(evidence, trail);
  const own = secondAttemptOf(evidence, trail, failure) ?? failure ?? lateWriteOf(evidence, trail);
  const sighting = own ?? circumstanceOf(trails, trail);
  const mark = sighting.facts.event === "second-attempt" ? undefined : markingCallOf(trail);
  const markedBy = mark && nameOf(mark);
  const clues = [...sighting.clues, ...(mark ? [{ call: mark }] : []), ...consumptionClues(trail)];

  const exit = exitOf(trails, trail);
  if (exit === undefined || !wasPendingAt(exit, trails, trail, sighting)) {
    const fate = { ...fateOfPassed(trail, sighting), markedBy };
    return { fate, fault: sighting.fault, clues };
  }
  const facts = own?.facts ?? { lastSeen: lastSeenOf(trail), event: "nothing" };
  const isJoin = isBetweenHalves(trail, exit.timeMs);
  return {
    fate: { ...facts, ending: "exited", releasedBy: releaseOf(trail), isJoin, markedBy },
    fault: faultBehindExit(evidence, exit),
    clues: [...clues.filter((clue) => !("exit" in clue)), { exit }],
  };
}

/** For a record that a running process has gone past. */
function fateOfPassed(trail: Trail, { facts, timeMs }: Sighting): Fate {
  const commitMs = trail.source?.commitMs;
  if (commitMs === undefined) return { ...facts, ending: "dropped", releasedBy: releaseOf(trail) };
  const isEarly = isFailure(facts) && commitMs < timeMs && !hasTimedOut(trail);
  return { ...facts, ending: "committed", releasedBy: isEarly ? "commit" : undefined };
}

/** Returns where a record without a failed write was last seen. */
export function lastSeenOf(trail: Trail): LastSeen {
  if (storingCallOf(trail) !== undefined) return "stored";
  if (trail.source === undefined) return "accepted";
  return trail.source.fetchesMs.length === 0 ? "topic" : "fetched";
}

/** Returns what happened around a record while it was in flight. */
function circumstanceOf(trails: Trails, trail: Trail): Sighting {
  const [{ evidence }, flight] = [trails, flightOf(trails, trail)];
  const faults = faultsTouching(evidence, trail.source?.log, ...flight);
  const outage = outageAround(evidence, trail, flight);
  const rebalance = rebalanceDuring(evidence, trail, flight, faults);
  // Either may be a coincidence, so the trace shows both.
  if (outage !== undefined)
    return { ...outage, clues: [...outage.clues, ...(rebalance?.clues ?? [])] };
  return (
    (faults.length === 0 ? irregularInputBeside(trails, trail) : undefined) ??
    rebalance ??
    nothingDuring(evidence, trail, flight, faults)
  );
}

/** A rejected connection or the lookup of a schema carries no id, and the failure of one record may cost its batch. */
function outageAround(evidence: Evidence, trail: Trail, [, toMs]: Flight): Sighting | undefined {
  const [lastSeen, endMs] = [lastSeenOf(trail), trail.source?.commitMs ?? toMs];
  const { failures, failuresWithoutId } = evidence.activity;
  const suspects = trail.calls.length === 0 ? failures : failuresWithoutId;
  const next = partitionPoint(suspects, ({ timeMs }) => timeMs <= endMs);
  // An application that does not wait for a call may commit just before it fails.
  const [sinceMs, untilMs] = [
    receivedMsOf(trail) - SAMPLING_MS,
    Math.min(toMs, endMs + TIMES.recordingLagMs),
  ];
  const call = suspects
    .slice(Math.max(next - 1, 0), next + 1)
    .find(({ timeMs }) => sinceMs <= timeMs && timeMs <= untilMs);
  if (call === undefined || lastSeen === "topic") return undefined;
  const sighting = sightingOfCall(evidence, call);
  return { ...sighting, facts: { ...sighting.facts, lastSeen }, clues: [{ otherCall: call }] };
}

function irregularInputBeside({ arrivals }: Trails, trail: Trail): Sighting | undefined {
  const neighbour = arrivals.deliveries.irregular.neighbourOf(trail.input);
  if (neighbour === undefined) return undefined;
  return {
    facts: { lastSeen: lastSeenOf(trail), event: "irregular-input", variant: neighbour.variant },
    timeMs: receivedMsOf(trail),
    fault: null,
    clues: [{ neighbour }],
  };
}

function rebalanceDuring(
  { fetches }: Evidence,
  trail: Trail,
  [fromMs, toMs]: Flight,
  faults: readonly LedgerFault[],
): Sighting | undefined {
  const all = trail.source === undefined ? [] : fetches.rebalancesMsOf(trail.source.log);
  const timeMs = all.find((each) => fromMs <= each && each <= toMs);
  if (timeMs === undefined) return undefined;
  return {
    facts: {
      lastSeen: lastSeenOf(trail),
      event: "rebalance",
      isJoin: isBetweenHalves(trail, timeMs),
    },
    timeMs,
    fault: faults.find(isInterruption) ?? faults[0] ?? null,
    clues: [{ rebalanceMs: timeMs }],
  };
}

function nothingDuring(
  { cluster }: Evidence,
  trail: Trail,
  [fromMs, toMs]: Flight,
  faults: readonly LedgerFault[],
): Sighting {
  const stored = storingCallOf(trail);
  const isFaultNear = cluster.faults.some(
    ({ startMs, endMs }) => startMs <= toMs && fromMs <= (endMs ?? Infinity) + TIMES.faultReachMs,
  );
  return {
    facts: {
      lastSeen: lastSeenOf(trail),
      event: isFaultNear ? "nothing" : "no-fault",
      call: stored && nameOf(stored),
    },
    timeMs: receivedMsOf(trail),
    fault: faults[0] ?? null,
    clues: stored === undefined ? [] : [{ call: stored }],
  };
}

export function flightOf(trails: Trails, trail: Trail): Flight {
  const { previous = trail.input, source, firstHalf, passedMs } = trail;
  const previousMs =
    trails.fedRecordOf(previous)?.fetchesMs[0] ??
    trails.arrivals.deliveries.acceptedMs[previous] ??
    0;
  const receivedMs = (firstHalf ?? source)?.fetchesMs[0] ?? trail.acceptedMs;
  const nextMs = passedMs < Infinity ? passedMs : receivedMs + TIMES.likelyLossMs;
  return [Math.min(previousMs, receivedMs), Math.max(receivedMs, source?.commitMs ?? 0, nextMs)];
}

/** Returns the end of the last process that has received the record, or the first half of a join. */
function exitOf({ evidence: { activity } }: Trails, trail: Trail): Exit | undefined {
  const [held, send] = [trail.firstHalf ?? trail.source, trail.write?.send];
  if (held !== undefined)
    return activity.exitAfter(held.fetchesMs.at(-1) ?? Infinity, held.process);
  if (send !== undefined)
    return activity.exitAfter(send.arrivalMs, activity.processOf("Produce", send, send.resultMs));
  // The run may read the line that reports an id only after the exit.
  const sinceMs = trail.calls.at(-1)?.startMs ?? trail.acceptedMs - TIMES.recordingLagMs;
  return (
    activity.exitAfter(sinceMs) ?? (trail.next === undefined ? activity.exits.at(-1) : undefined)
  );
}

/** Whether a process may still have been working on a record when it ended, rather than having given it up. */
function wasPendingAt(exit: Exit, trails: Trails, trail: Trail, sighting: Sighting): boolean {
  const [{ event }, receivedMs] = [sighting.facts, receivedMsOf(trail)];
  if (isBetweenHalves(trail, exit.timeMs)) return true;
  if (event === "second-attempt" || event === "overtaken") return false;
  if (isFailure(sighting.facts)) return wasRetryDueAt(exit, trail, sighting);
  // An exit costs a process its last records, and not the first ones after an assignment.
  const isFirst = event === "rebalance" && sighting.timeMs <= receivedMs;
  const nextCommitMs = trails.fedRecordOf(trail.next ?? -1)?.commitMs ?? Infinity;
  if (isFirst && nextCommitMs < exit.timeMs) return false;
  return exit.aimedMs <= Math.max(trail.passedMs, receivedMs) + TIMES.likelyLossMs;
}

/** The same after a failed write. A commit or a later output shows that the process had given it up. */
function wasRetryDueAt(exit: Exit, trail: Trail, { facts, timeMs }: Sighting): boolean {
  const isSoon = exit.timeMs <= timeMs + TIMES.likelyLossMs;
  const isPassed = trail.passedMs < exit.timeMs;
  if (releaseOf(trail) === "own-position") return false;
  // A producer sends a record again by itself, whatever its consumer commits meanwhile.
  if (facts.api !== undefined && facts.event === "no-response") return isSoon;
  const isCommittedSince = timeMs <= (trail.source?.commitMs ?? 0);
  if (isCommittedSince || hasTimedOut(trail)) return false;
  return facts.event === "rollback" ? !isPassed : isSoon && !(facts.event === "error" && isPassed);
}

/** A database client may time out without disconnecting. It shows as an offset commit that came much later than usual. */
function hasTimedOut({ calls, source }: Trail): boolean {
  const call = calls.at(-1);
  const { commitMs = 0, usualCommitGapMs = 0 } = source ?? {};
  return (
    call?.operation === "COMMIT" && call.startMs + usualCommitGapMs + TIMES.likelyLossMs < commitMs
  );
}

function isBetweenHalves({ firstHalf, source }: Trail, timeMs: number): boolean {
  return firstHalf !== undefined && timeMs < (source?.fetchesMs.at(-1) ?? 0);
}

/** A consumer that neither commits a record nor fetches it again keeps its position elsewhere. */
function releaseOf({ source }: Trail): Fate["releasedBy"] {
  if (source === undefined) return "acceptance";
  return source.commitMs === undefined ? "own-position" : "commit";
}

function receivedMsOf({ source, acceptedMs }: Trail): number {
  return source?.fetchesMs.at(-1) ?? acceptedMs;
}

function consumptionClues({ source, firstHalf }: Trail): Sighting["clues"] {
  return [firstHalf?.commitMs, source?.fetchesMs.at(-1), source?.commitMs].flatMap((timeMs) =>
    timeMs === undefined ? [] : { timeMs },
  );
}
