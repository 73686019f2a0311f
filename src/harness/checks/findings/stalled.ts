import type { LedgerFault } from "../../timeline/source.ts";
import { hasFailed } from "../calls.ts";
import type { Arrivals } from "../evidence/arrivals.ts";
import { isOnApplication } from "../evidence/cluster-history.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { journeysOf } from "../evidence/journeys.ts";
import { type Trail, Trails } from "../evidence/trails.ts";
import { causeOf, type Fate, isConflict } from "../fate.ts";
import type { Stall } from "../liveness/types.ts";
import { TIMES } from "../times.ts";
import type { RunEvidence } from "./check.ts";
import { flightOf, lastSeenOf } from "./fate.ts";
import type { Explanation, Findings, Tally } from "./findings.ts";
import { generalFix } from "./fix.ts";
import { faultsTouching, mainFaultOf } from "./nearby-fault.ts";
import { fixOf } from "./principles.ts";
import { failedWriteOf, secondAttemptOf, type Sighting } from "./writes.ts";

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
    // Skipped input looks as if it were waiting, until the consumer commits a later offset.
    if (inputs.length > 0 && inputs.every(isLost)) continue;
    const tally = tallyOfStall(evidence, run, stall, findings);
    tally.addRanges([], stall.lastProgressMs, stall.endMs);
    // Work that has waited for a node is no longer pending once the node is back.
    if (downNode !== undefined) continue;
    if (inputs.length === 0) tally.count = Math.max(tally.count, stall.count);
    for (const input of inputs.filter((each) => !byInput.has(each))) {
      byInput.set(input, tally);
      tally.count += 1;
    }
  }
}

/** Returns the finding of a stall. Processes that wait with the same work share one, so that it is counted once. */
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

/** A stall has the fate of the first record that waits in it. */
function explain(
  evidence: Evidence,
  arrivals: Arrivals | null,
  stall: Stall,
  stalls: readonly Stall[],
): Explanation {
  const { pending } = stall;
  if (pending === "expected-output" || pending === "membership" || pending === "check") {
    const fault = mainFaultOf(evidence, sightingOfProcess(evidence, stall).fault);
    const fix = pending === "membership" ? generalFix("resume-or-exit") : generalFix();
    return { fault, cause: { code: WITHOUT_RECORD[pending], stalls }, fix };
  }
  const trails = arrivals && new Trails(evidence, arrivals);
  const trail = trails && firstWaitingOf(trails, stall);
  const { facts, fault, clues } =
    trails && trail ? sightingOf(trails, trail, stall) : sightingOfProcess(evidence, stall);
  const fate = { ...facts, ending: endingOf(evidence, stall, trail), stalls };
  return {
    fault: mainFaultOf(evidence, fault),
    cause: causeOf(fate),
    fix: fixOf(evidence, fate),
    ...(trail && { proof: { input: trail.input, clues } }),
  };
}

/** Returns its trail up to the end of the stall. A pending input that a later one has passed is lost, not waiting. */
function firstWaitingOf(trails: Trails, { inputs = [], endMs }: Stall): Trail | null {
  const all = Array.from(journeysOf(trails.evidence, trails.arrivals, inputs), ([input, whole]) => {
    const attempts = whole.attempts.filter(({ send }) => send.arrivalMs <= endMs);
    const copies = whole.copies.filter(({ log }) => !trails.arrivals.isSinkTopic(log.topic));
    return trails.of(input, { ...whole, attempts, copies });
  });
  const trail = all.find(({ passedMs }) => passedMs > endMs) ?? all[0];
  if (trail === undefined) return null;
  const { source, calls } = trail;
  return {
    ...trail,
    source: source && { ...source, fetchesMs: source.fetchesMs.filter((each) => each <= endMs) },
    calls: calls.filter(({ timeMs }) => timeMs <= endMs),
  };
}

function sightingOf(trails: Trails, trail: Trail, stall: Stall): Sighting {
  const { evidence } = trails;
  const failure = failedWriteOf(evidence, trail);
  const conflict = isConflict(failure?.facts.error)
    ? secondAttemptOf(evidence, trail, failure)
    : undefined;
  const sighting = conflict ?? failure ?? sightingOfWait(evidence, trail, stall);
  // A consumer that a fault has stopped still finishes the records that it has.
  const sinceMs = flightOf(trails, trail)[0] - TIMES.likelyLossMs;
  const untilMs = sighting.facts.event === "offset-gap" ? sighting.timeMs : stall.endMs;
  const faults = faultsTouching(evidence, trail.source?.log, sinceMs, untilMs);
  return { ...sighting, fault: sighting.fault ?? closestTo(sighting.timeMs, faults) };
}

/** For a record without a failed write. */
function sightingOfWait(evidence: Evidence, trail: Trail, stall: Stall): Sighting {
  const [{ source, acceptedMs }, lastSeen] = [trail, lastSeenOf(trail)];
  const [{ facts }, timeMs] = [
    sightingOfProcess(evidence, stall),
    source?.fetchesMs[0] ?? acceptedMs,
  ];
  // A transactional application leaves gaps all the time, so only one in the feed's topic stands out.
  const isFed = source !== undefined && source.log.topic === stall.topic;
  if (facts.event !== "nothing" || !isFed || !source.log.hasGapBefore(source.offset))
    return { facts: { ...facts, lastSeen }, timeMs, fault: null, clues: [{ timeMs }] };
  const clues = [{ afterGap: source, timeMs: acceptedMs }, { timeMs }];
  return { facts: { lastSeen, event: "offset-gap" }, timeMs, fault: null, clues };
}

/** Input waits from a restart on. If the scenario then hits the new process, that fault is the one that it has not survived. */
function closestTo(timeMs: number, faults: readonly LedgerFault[]): LedgerFault | null {
  const closest =
    faults.findLast(({ startMs }) => startMs <= timeMs + TIMES.recordingLagMs) ?? faults[0];
  if (closest === undefined) return null;
  const next = faults[faults.indexOf(closest) + 1];
  const isFollowed = closest.scenario !== null && next?.scenario === closest.scenario;
  return isFollowed && isOnApplication(closest) && !isOnApplication(next) ? next : closest;
}

/** Without ids, only the last request of the process shows what has happened. */
function sightingOfProcess(evidence: Evidence, stall: Stall): Sighting {
  const { lastRequest, pending, lastProgressMs: timeMs } = stall;
  const [lastSeen, error] = [
    pending === "write" ? "write" : "topic",
    lastRequest?.errors?.[0],
  ] as const;
  const faults = faultsTouching(evidence, undefined, timeMs - TIMES.faultReachMs, stall.endMs);
  return {
    facts: { lastSeen, event: error === undefined ? "nothing" : "error", error },
    timeMs,
    fault: closestTo(timeMs, faults),
    clues: [],
  };
}

function endingOf({ activity }: Evidence, stall: Stall, trail: Trail | null): Fate["ending"] {
  const recurs = (events: readonly { readonly timeMs: number }[] = []): boolean =>
    events.filter(({ timeMs }) => stall.lastProgressMs < timeMs && timeMs <= stall.endMs).length >
    1;
  if (activity.isCrashing(stall.lastProgressMs, stall.endMs)) return "crashing";
  const isLooping =
    stall.failureCount !== undefined ||
    recurs(trail?.calls.filter(hasFailed)) ||
    recurs(trail?.source?.fetchesMs.map((timeMs) => ({ timeMs })));
  return isLooping ? "looping" : "silent";
}
