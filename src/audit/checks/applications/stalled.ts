import type { RecordedFault } from "../../../timeline/source.ts";
import { hasFailed } from "../processes/calls.ts";
import type { Arrivals } from "../evidence/arrivals.ts";
import { isOnApplication } from "../evidence/cluster-history.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { idHistoriesOf } from "../evidence/id-histories.ts";
import { type LastHop, LastHops } from "../evidence/last-hops.ts";
import { causeOf, type NonDelivery, isConflict } from "../results/non-delivery.ts";
import type { Stall } from "../results/liveness.ts";
import { TIMES } from "../common/times.ts";
import type { RunEvidence } from "../findings/check.ts";
import { inFlightPeriodOf, lastSeenOf } from "./last-seen.ts";
import type { Explanation, Findings, Tally } from "../findings/findings.ts";
import { generalFix } from "../findings/fix.ts";
import { faultsTouching, mainFaultOf } from "../findings/nearby-fault.ts";
import { fixOf } from "../findings/principles.ts";
import { failedWriteOf, secondAttemptOf, type LastEvent } from "../findings/writes.ts";

/** The cause of each stall in which no record is known to wait. */
const WITHOUT_RECORD = {
  "expected-output": "input-diverted",
  membership: "out-of-group",
  check: "right-after-stop",
} as const;

/** Reports the stalls that the liveness check has found. `findMissing` has already counted the inputs that never arrived. */
export function findStalled(evidence: Evidence, run: RunEvidence, findings: Findings): void {
  const { byInput } = findings;
  const isLost = (input: number): boolean =>
    (byInput.get(input)?.incident.kind ?? "stalled") !== "stalled";
  for (const stall of run.stalls) {
    const { inputs = [], downNode } = stall;
    // Drop a stall whose inputs all turned out to be lost. Skipped input looks as if it were waiting until a later commit.
    if (inputs.length > 0 && inputs.every(isLost)) continue;
    const tally = tallyOfStall(evidence, run, stall, findings);
    tally.addRanges([], stall.lastProgressMs, stall.endMs);
    // A failover stall adds no inputs to the count, because they were pending only until the broker came back.
    if (downNode !== undefined) continue;
    // With a sink, count only inputs, to match the report's line `Ids:`. A failed write or a lag may concern other records.
    if (inputs.length === 0 && run.arrivals === null)
      tally.addCount(Math.max(0, stall.count - tally.count));
    for (const input of inputs.filter((each) => !byInput.has(each))) {
      byInput.set(input, tally);
      tally.addCount(1);
    }
  }
}

/**
 * Returns the tally of a stall. Stalls of one wait with the same pending work, topic and group share it, so that the work
 * counts once.
 */
export function tallyOfStall(
  evidence: Evidence,
  run: RunEvidence,
  stall: Stall,
  findings: Findings,
): Tally {
  const { pending, topic, group, endMs } = stall;
  const stalls = (run.stalls.includes(stall) ? run.stalls : [stall]).filter(
    (each) =>
      each.pending === pending &&
      each.topic === topic &&
      each.group === group &&
      each.endMs === endMs,
  );
  const clientIds = new Set(stalls.map(({ lastRequest }) => lastRequest?.clientId ?? null));
  return findings.tally({
    kind: "stalled",
    severity: "error",
    isEndToEnd: true,
    log: null,
    clientId: clientIds.size === 1 ? ([...clientIds][0] ?? null) : null,
    group,
    explanation: explain(evidence, run.arrivals, stalls[0] ?? stall, stalls),
  });
}

/** Explains a stall by what happened to its first waiting input or, without one, by the process's last request. */
function explain(
  evidence: Evidence,
  arrivals: Arrivals | null,
  stall: Stall,
  stalls: readonly Stall[],
): Explanation {
  const { pending } = stall;
  if (pending === "expected-output" || pending === "membership" || pending === "check") {
    const fault = mainFaultOf(evidence, lastEventOfProcess(evidence, stall).fault);
    const fix = pending === "membership" ? generalFix("resume-or-exit") : generalFix();
    return { fault, cause: { code: WITHOUT_RECORD[pending], stalls }, fix };
  }
  const hops = arrivals && new LastHops(evidence, arrivals);
  const hop = hops && firstWaitingOf(hops, stall);
  if (hasUnsubscribedOwner(evidence, stall, hop)) {
    const fix = generalFix("group-per-subscription");
    return { fault: null, cause: { code: "owner-not-subscribed", stalls }, fix };
  }
  const { facts, fault, clues } =
    hops && hop ? lastEventOf(hops, hop, stall) : lastEventOfProcess(evidence, stall);
  const nonDelivery = { ...facts, ending: endingOf(evidence, stall, hop), stalls };
  return {
    fault: mainFaultOf(evidence, fault),
    cause: causeOf(nonDelivery),
    fix: fixOf(evidence, nonDelivery),
    ...(hop && { proof: { input: hop.input, clues } }),
  };
}

/** Whether the partition of a stall's first input, or else any of its topic, belongs to a member that does not read it. */
function hasUnsubscribedOwner(
  { logs, owners }: Evidence,
  { topic, group, endMs }: Stall,
  hop: LastHop | null,
): boolean {
  const waiting = hop?.source ? [hop.source.log] : logs.all.filter((log) => log.topic === topic);
  return waiting.some((log) => owners.at(log, group, endMs)?.isUnsubscribed);
}

/**
 * Returns the last hop of the first waiting input, up to the end of the stall. A pending input that a later one has passed
 * is lost, not waiting.
 */
function firstWaitingOf(hops: LastHops, { inputs = [], endMs }: Stall): LastHop | null {
  const all = Array.from(idHistoriesOf(hops.evidence, hops.arrivals, inputs), ([input, whole]) => {
    const attempts = whole.attempts.filter(({ send }) => send.arrivalMs <= endMs);
    const copies = whole.copies.filter(({ log }) => !hops.arrivals.isSinkTopic(log.topic));
    return hops.of(input, { ...whole, attempts, copies });
  });
  const hop = all.find(({ passedMs }) => passedMs > endMs) ?? all[0];
  if (hop === undefined) return null;
  const { source, calls } = hop;
  return {
    ...hop,
    source: source && { ...source, fetchesMs: source.fetchesMs.filter((each) => each <= endMs) },
    calls: calls.filter(({ timeMs }) => timeMs <= endMs),
  };
}

function lastEventOf(hops: LastHops, hop: LastHop, stall: Stall): LastEvent {
  const { evidence } = hops;
  const failure = failedWriteOf(evidence, hop);
  const conflict = isConflict(failure?.facts.error)
    ? secondAttemptOf(evidence, hop, failure)
    : undefined;
  const lastEvent = conflict ?? failure ?? lastEventOfWait(evidence, hop, stall);
  // Look for the fault a little earlier too: a consumer that a fault has stopped still finishes its buffered records.
  const sinceMs = inFlightPeriodOf(hops, hop)[0] - TIMES.likelyLossMs;
  const untilMs = lastEvent.facts.event === "offset-gap" ? lastEvent.timeMs : stall.endMs;
  const faults = faultsTouching(evidence, hop.source?.log, sinceMs, untilMs);
  return { ...lastEvent, fault: lastEvent.fault ?? closestTo(lastEvent.timeMs, faults) };
}

/** Returns the last event of a waiting record that has no failed write. */
function lastEventOfWait(evidence: Evidence, hop: LastHop, stall: Stall): LastEvent {
  const { source, acceptedMs } = hop;
  const lastSeen = lastSeenOf(hop);
  const { facts } = lastEventOfProcess(evidence, stall);
  const timeMs = source?.fetchesMs[0] ?? acceptedMs;
  // Blame an offset gap only in the feed's topic. In the topics of a transactional application, markers leave gaps all the
  // time.
  const isFed = source !== undefined && source.log.topic === stall.topic;
  if (facts.event !== "nothing" || !isFed || !source.log.hasGapBefore(source.offset))
    return { facts: { ...facts, lastSeen }, timeMs, fault: null, clues: [{ timeMs }] };
  const clues = [{ afterGap: source, timeMs: acceptedMs }, { timeMs }];
  return { facts: { lastSeen, event: "offset-gap" }, timeMs, fault: null, clues };
}

/**
 * Returns the last fault that began by `timeMs`, or else the first. If that is a fault on the process, such as a restart,
 * and its scenario then injects another kind, returns the latter: the new process has stalled on that one.
 */
function closestTo(timeMs: number, faults: readonly RecordedFault[]): RecordedFault | null {
  const closest =
    faults.findLast(({ startMs }) => startMs <= timeMs + TIMES.recordingLagMs) ?? faults[0];
  if (closest === undefined) return null;
  const next = faults[faults.indexOf(closest) + 1];
  const isFollowed = closest.scenario !== null && next?.scenario === closest.scenario;
  return isFollowed && isOnApplication(closest) && !isOnApplication(next) ? next : closest;
}

/** Describes a stall by the error, if any, of the process's last request, and by the fault closest to its last progress. */
function lastEventOfProcess(evidence: Evidence, stall: Stall): LastEvent {
  const { lastRequest, pending, lastProgressMs: timeMs } = stall;
  const lastSeen = pending === "write" ? "write" : "topic";
  const error = lastRequest?.errors?.[0];
  const faults = faultsTouching(evidence, undefined, timeMs - TIMES.faultReachMs, stall.endMs);
  return {
    facts: { lastSeen, event: error === undefined ? "nothing" : "error", error },
    timeMs,
    fault: closestTo(timeMs, faults),
    clues: [],
  };
}

function endingOf(
  { activity }: Evidence,
  stall: Stall,
  hop: LastHop | null,
): NonDelivery["ending"] {
  const recurs = (events: readonly { readonly timeMs: number }[] = []): boolean =>
    events.filter(({ timeMs }) => stall.lastProgressMs < timeMs && timeMs <= stall.endMs).length >
    1;
  if (activity.isCrashing(stall.lastProgressMs, stall.endMs)) return "crashing";
  const isLooping =
    stall.failureCount !== undefined ||
    recurs(hop?.calls.filter(hasFailed)) ||
    recurs(hop?.source?.fetchesMs.map((timeMs) => ({ timeMs })));
  return isLooping ? "looping" : "silent";
}
