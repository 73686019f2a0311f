// Determines where a missing record was last seen, what happened to it there, and how its handling ended (`NonDelivery`).
import { partitionPoint } from "../../../base/binary-search.ts";
import type { RecordedFault } from "../../../timeline/source.ts";
import { nameOf } from "../processes/calls.ts";
import type { Exit } from "../evidence/activity.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { LastHop, LastHops } from "../evidence/last-hops.ts";
import { type NonDelivery, isFailure, type LastSeen } from "../results/non-delivery.ts";
import { TIMES } from "../common/times.ts";
import { faultBehindExit, faultsTouching, isInterruption } from "../findings/nearby-fault.ts";
import {
  failedWriteOf,
  lateWriteOf,
  markingCallOf,
  outboxOf,
  secondAttemptOf,
  type LastEvent,
  lastEventOfCall,
  storingCallOf,
} from "../findings/writes.ts";
import { isGivenUp } from "../evidence/share-records.ts";
import { queueFactsOf } from "./queue-facts.ts";

/** A non-delivery with the fault behind it, and the events that show it. */
export interface ObservedNonDelivery extends Pick<LastEvent, "fault" | "clues"> {
  readonly facts: NonDelivery;
}

/**
 * The period in which an event can have affected a missing record: from the receipt of the last earlier input that arrived,
 * until the application had moved past the missing one.
 */
type InFlightPeriod = readonly [fromMs: number, toMs: number];

/** The timeline records only the first few identical calls of each second, so the recorded one may be this much earlier. */
const SAMPLING_MS = 1_000;

/** Explains a missing record by its own writes and calls or, if they show nothing, by the events while it was in flight. */
export function readNonDelivery(hops: LastHops, hop: LastHop): ObservedNonDelivery {
  const { evidence } = hops;
  const failure = failedWriteOf(evidence, hop);
  const own = secondAttemptOf(evidence, hop, failure) ?? failure ?? lateWriteOf(evidence, hop);
  const lastEvent = own ?? circumstanceOf(hops, hop);
  const mark = lastEvent.facts.event === "second-attempt" ? undefined : markingCallOf(hop);
  const markedBy = mark && nameOf(mark);
  const clues = [...lastEvent.clues, ...(mark ? [{ call: mark }] : []), ...consumptionClues(hop)];

  const queue = queueFactsOf(hops, hop.source);
  const passed = factsOfPassed(hop, lastEvent);
  const exit = isGivenUp(passed.ending) ? undefined : exitOf(hops, hop);
  if (exit === undefined || !wasPendingAt(exit, hops, hop, lastEvent)) {
    const facts = { ...passed, markedBy, queue };
    return { facts, fault: lastEvent.fault, clues };
  }
  const facts = own?.facts ?? { lastSeen: lastSeenOf(hop), event: "nothing" };
  const isJoin = isBetweenHalves(hop, exit.timeMs);
  const storedIn = outboxOf(evidence, hop);
  return {
    facts: {
      ...facts,
      ending: "exited",
      releasedBy: releaseOf(hop),
      isJoin,
      markedBy,
      storedIn,
      queue,
    },
    fault: faultBehindExit(evidence, exit),
    clues: [...clues.filter((clue) => !("exit" in clue)), { exit }],
  };
}

/** Returns the facts about a record that the application dropped while it kept running, rather than at an exit. */
function factsOfPassed(hop: LastHop, { facts, timeMs }: LastEvent): NonDelivery {
  const ending = hop.source?.outcome;
  if (isGivenUp(ending)) return { ...facts, ending };
  const commitMs = hop.source?.commitMs;
  if (commitMs === undefined) return { ...facts, ending: "dropped", releasedBy: releaseOf(hop) };
  const isEarly = isFailure(facts) && commitMs < timeMs && !hasTimedOut(hop);
  return { ...facts, ending: "committed", releasedBy: isEarly ? "commit" : undefined };
}

/** Returns where a record without a failed write was last seen. */
export function lastSeenOf(hop: LastHop): LastSeen {
  if (storingCallOf(hop) !== undefined) return "stored";
  if (hop.source === undefined) return "accepted";
  return hop.source.fetchesMs.length === 0 ? "topic" : "fetched";
}

/** Returns what happened around a record while it was in flight. */
function circumstanceOf(hops: LastHops, hop: LastHop): LastEvent {
  const { evidence } = hops;
  const period = inFlightPeriodOf(hops, hop);
  const faults = faultsTouching(evidence, hop.source?.log, ...period);
  const outage = outageAround(evidence, hop, period);
  const rebalance = rebalanceDuring(evidence, hop, period, faults);
  // If both a dependency failure and a rebalance were near, either may be a coincidence, so the trace shows both.
  if (outage !== undefined)
    return { ...outage, clues: [...outage.clues, ...(rebalance?.clues ?? [])] };
  return (
    (faults.length === 0 ? irregularInputBeside(hops, hop) : undefined) ??
    rebalance ??
    nothingDuring(evidence, hop, period, faults)
  );
}

/**
 * Looks for a failed call that lacks this record's id, but happened while it was in flight. Such a call can still be the
 * cause: a connection attempt or a schema lookup carries no id, and another record's failure may drop a whole batch.
 */
function outageAround(
  evidence: Evidence,
  hop: LastHop,
  [, toMs]: InFlightPeriod,
): LastEvent | undefined {
  const lastSeen = lastSeenOf(hop);
  const endMs = hop.source?.commitMs ?? toMs;
  const { failures, failuresWithoutId } = evidence.activity;
  const suspects = hop.calls.length === 0 ? failures : failuresWithoutId;
  const next = partitionPoint(suspects, ({ timeMs }) => timeMs <= endMs);
  // An application that does not wait for a call may commit just before it fails.
  const sinceMs = receivedMsOf(hop) - SAMPLING_MS;
  const untilMs = Math.min(toMs, endMs + TIMES.recordingLagMs);
  const call = suspects
    .slice(Math.max(next - 1, 0), next + 1)
    .find(({ timeMs }) => sinceMs <= timeMs && timeMs <= untilMs);
  if (call === undefined || lastSeen === "topic") return undefined;
  const lastEvent = lastEventOfCall(evidence, call);
  return { ...lastEvent, facts: { ...lastEvent.facts, lastSeen }, clues: [{ otherCall: call }] };
}

function irregularInputBeside({ arrivals }: LastHops, hop: LastHop): LastEvent | undefined {
  const neighbour = arrivals.deliveries.irregular.neighbourOf(hop.input);
  if (neighbour === undefined) return undefined;
  return {
    facts: { lastSeen: lastSeenOf(hop), event: "irregular-input", variant: neighbour.variant },
    timeMs: receivedMsOf(hop),
    fault: null,
    clues: [{ neighbour }],
  };
}

function rebalanceDuring(
  { owners, activity }: Evidence,
  hop: LastHop,
  [fromMs, toMs]: InFlightPeriod,
  faults: readonly RecordedFault[],
): LastEvent | undefined {
  // A rebalance of a share group revokes no record.
  const { source } = hop;
  const all =
    source === undefined || source.progress?.records ? [] : owners.rebalancesMsOf(source.log);
  const timeMs = all.find((each) => fromMs <= each && each <= toMs);
  if (timeMs === undefined) return undefined;
  return {
    facts: {
      lastSeen: lastSeenOf(hop),
      event: "rebalance",
      isJoin: isBetweenHalves(hop, timeMs),
      isInBacklog: activity.isBacklogStepAt(hop.acceptedMs),
    },
    timeMs,
    fault: faults.find(isInterruption) ?? faults[0] ?? null,
    clues: [{ rebalanceMs: timeMs }],
  };
}

function nothingDuring(
  { cluster }: Evidence,
  hop: LastHop,
  [fromMs, toMs]: InFlightPeriod,
  faults: readonly RecordedFault[],
): LastEvent {
  const stored = storingCallOf(hop);
  const isFaultNear = cluster.faults.some(
    ({ startMs, endMs }) => startMs <= toMs && fromMs <= (endMs ?? Infinity) + TIMES.faultReachMs,
  );
  return {
    facts: {
      lastSeen: lastSeenOf(hop),
      event: isFaultNear ? "nothing" : "no-fault",
      call: stored && nameOf(stored),
    },
    timeMs: receivedMsOf(hop),
    fault: faults[0] ?? null,
    clues: stored === undefined ? [] : [{ call: stored }],
  };
}

export function inFlightPeriodOf(hops: LastHops, hop: LastHop): InFlightPeriod {
  const { previous = hop.input, source, firstHalf, passedMs } = hop;
  const previousMs =
    hops.fedRecordOf(previous)?.fetchesMs[0] ?? hops.arrivals.deliveries.acceptedMs[previous] ?? 0;
  const receivedMs = (firstHalf ?? source)?.fetchesMs[0] ?? hop.acceptedMs;
  const nextMs = passedMs < Infinity ? passedMs : receivedMs + TIMES.likelyLossMs;
  return [Math.min(previousMs, receivedMs), Math.max(receivedMs, source?.commitMs ?? 0, nextMs)];
}

/**
 * Returns the next exit of the process that last held the record. In a join, that is the process that fetched the earlier
 * of the two records.
 */
function exitOf({ evidence: { activity } }: LastHops, hop: LastHop): Exit | undefined {
  const held = hop.firstHalf ?? hop.source;
  const send = hop.write?.send;
  if (held !== undefined)
    return activity.exitAfter(held.fetchesMs.at(-1) ?? Infinity, held.process);
  if (send !== undefined)
    return activity.exitAfter(send.arrivalMs, activity.processOf("Produce", send, send.resultMs));
  // The run may read the line that reports an id only after the exit.
  const sinceMs = hop.calls.at(-1)?.startMs ?? hop.acceptedMs - TIMES.recordingLagMs;
  return (
    activity.exitAfter(sinceMs) ?? (hop.next === undefined ? activity.exits.at(-1) : undefined)
  );
}

/** Whether a process may still have been working on a record when it ended, rather than having given it up. */
function wasPendingAt(exit: Exit, hops: LastHops, hop: LastHop, lastEvent: LastEvent): boolean {
  const { event } = lastEvent.facts;
  const receivedMs = receivedMsOf(hop);
  if (isBetweenHalves(hop, exit.timeMs)) return true;
  if (event === "second-attempt" || event === "overtaken") return false;
  if (isFailure(lastEvent.facts)) return wasRetryDueAt(exit, hop, lastEvent);
  // A record that was fetched right after a rebalance was not lost at the exit if the next record was committed before that
  // exit.
  const isFirst = event === "rebalance" && lastEvent.timeMs <= receivedMs;
  const nextCommitMs = hops.fedRecordOf(hop.next ?? -1)?.commitMs ?? Infinity;
  if (isFirst && nextCommitMs < exit.timeMs) return false;
  return exit.aimedMs <= Math.max(hop.passedMs, receivedMs) + TIMES.likelyLossMs;
}

/**
 * Whether a process may still have been about to retry a failed write when it ended. A commit or a later output shows that
 * the process had given it up.
 */
function wasRetryDueAt(exit: Exit, hop: LastHop, { facts, timeMs }: LastEvent): boolean {
  const isSoon = exit.timeMs <= timeMs + TIMES.likelyLossMs;
  const isPassed = hop.passedMs < exit.timeMs;
  if (releaseOf(hop) === "own-position") return false;
  // A producer retries an unanswered request in the background, so an offset commit does not show that it has given up.
  if (facts.api !== undefined && facts.event === "no-response") return isSoon;
  const isCommittedSince = timeMs <= (hop.source?.commitMs ?? 0);
  if (isCommittedSince || hasTimedOut(hop)) return false;
  return facts.event === "rollback" ? !isPassed : isSoon && !(facts.event === "error" && isPassed);
}

/** A database client may time out without disconnecting. It shows as an offset commit that came much later than usual. */
function hasTimedOut({ calls, source }: LastHop): boolean {
  const call = calls.at(-1);
  const { commitMs = 0, usualCommitGapMs = 0 } = source ?? {};
  return (
    call?.operation === "COMMIT" && call.startMs + usualCommitGapMs + TIMES.likelyLossMs < commitMs
  );
}

function isBetweenHalves({ firstHalf, source }: LastHop, timeMs: number): boolean {
  return firstHalf !== undefined && timeMs < (source?.fetchesMs.at(-1) ?? 0);
}

/** Returns why a record was not delivered again. A consumer that has not committed it must be storing its position elsewhere. */
function releaseOf({ source }: LastHop): NonDelivery["releasedBy"] {
  if (source === undefined) return "acceptance";
  return source.commitMs === undefined ? "own-position" : "commit";
}

function receivedMsOf({ source, acceptedMs }: LastHop): number {
  return source?.fetchesMs.at(-1) ?? acceptedMs;
}

function consumptionClues({ source, firstHalf }: LastHop): LastEvent["clues"] {
  return [firstHalf?.commitMs, source?.fetchesMs.at(-1), source?.commitMs].flatMap((timeMs) =>
    timeMs === undefined ? [] : { timeMs },
  );
}
