import { FEED_CLIENT_ID } from "../../timeline/run-events.ts";
import type { Arrivals, SinkArrivals } from "../evidence/arrivals.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { attemptBehind, type Copy } from "../evidence/histories.ts";
import { isReadable, type Journey, journeysOf } from "../evidence/journeys.ts";
import type { Send } from "../evidence/sends.ts";
import { explainExtraCall, explainRepeatedCall } from "./call-cause.ts";
import type { RunEvidence } from "./check.ts";
import { clientFix, generalFix } from "./fix.ts";
import type { Fix } from "../cause.ts";
import { faultBehindFailure } from "./failure-cause.ts";
import type { Explanation, Findings, Incident } from "./findings.ts";
import { faultNear, interruptionAfter } from "./nearby-fault.ts";

// `duplicated` and `reordered` end to end. They replace the findings at the brokers about the same records,
// and take over their causes.

const DEDUPLICATE = generalFix("idempotent-sink");
const KEEP_ORDER = generalFix("keep-order");
const REPEATED: Explanation = {
  fault: null,
  cause: { code: "input-repeated" },
  fix: generalFix("remember-ids"),
};

/** An id that is in a sink at a position where it should not be. */
interface Arrival {
  readonly kind: "duplicated" | "reordered";
  readonly sink: SinkArrivals;
  readonly index: number;
  readonly positions: readonly number[];
  readonly journey: Journey;
}

/** Finds the outputs that an input has beyond those that are required. */
export function findRepeatedArrivals(
  evidence: Evidence,
  { arrivals, guarantee }: RunEvidence,
  findings: Findings,
): void {
  if (arrivals === null) return;
  const { variants, repeated } = arrivals.deliveries;
  for (const sink of arrivals.sinks) {
    const { repeats } = sink;
    // Any output of an aborted input is an `aborted-read` instead.
    const inputs = [...repeats.keys()].filter((each) => variants.get(each) !== "aborted");
    for (const [index, journey] of journeysOf(evidence, arrivals, inputs)) {
      // If the feed has supplied an input twice, only an idempotent application must deliver it once.
      const minCount = repeated.has(index) ? 2 : 1;
      const fedCount = guarantee.includes("idempotent")
        ? 1
        : Math.max(minCount, countFedCopies(journey));
      const excusedCount = (fedCount - 1) * sink.requiredCount;
      const positions = repeats.get(index)?.slice(excusedCount) ?? [];
      report(evidence, arrivals, { kind: "duplicated", sink, index, positions, journey }, findings);
    }
  }
}

/** Finds the ids that first arrived behind a later one with their key, if the run asks for order. */
export function findLateArrivals(
  evidence: Evidence,
  { arrivals, failingKinds }: RunEvidence,
  findings: Findings,
): void {
  if (!failingKinds.includes("reordered")) findings.discard("reordered");
  if (arrivals === null || !failingKinds.includes("reordered")) return;
  for (const sink of arrivals.sinks) {
    const { latePositions } = arrivals.order.compare(
      sink,
      acceptedAfterRetry(evidence, arrivals, sink),
    );
    for (const [index, journey] of journeysOf(evidence, arrivals, [...latePositions.keys()])) {
      const positions = [latePositions.get(index) ?? 0];
      report(evidence, arrivals, { kind: "reordered", sink, index, positions, journey }, findings);
    }
  }
}

/**
 * Of the ids that are ahead of a late one, returns those that were accepted only after a retry. Their application
 * accepts a record when its client confirms it, and a client may confirm a retried batch after a later one that is
 * stored behind it. Their place in the order of acceptance therefore says nothing about the order of sending.
 */
function acceptedAfterRetry(
  evidence: Evidence,
  arrivals: Arrivals,
  sink: SinkArrivals,
): Set<number> {
  const { latePositions } = arrivals.order.compare(sink);
  const ahead: number[] = [];
  let minLateIndex = Infinity;
  for (const index of sink.topic === null ? [] : sink.inputs.toReversed()) {
    if (index > minLateIndex) ahead.push(index);
    else if (latePositions.has(index)) minLateIndex = index;
  }
  const found = new Set<number>();
  for (const [index, { attempts }] of journeysOf(evidence, arrivals, ahead)) {
    const retry = attempts
      .filter(({ send }) => send.topic === sink.topic)
      .slice(1)
      .at(-1);
    const acceptedMs = arrivals.deliveries.acceptedMs[index] ?? 0;
    if (retry !== undefined && retry.send.arrivalMs <= acceptedMs) found.add(index);
  }
  return found;
}

function countFedCopies({ attempts, copies }: Journey): number {
  const fed = attempts.filter(({ send }) => send.clientId === FEED_CLIENT_ID);
  return copies.filter(({ log, offset }) =>
    fed.some(({ identity }) => identity === log.identityAt(offset)),
  ).length;
}

function report(
  evidence: Evidence,
  { deliveries }: Arrivals,
  arrival: Arrival,
  findings: Findings,
): void {
  const { kind, sink, index, positions, journey } = arrival;
  const acceptedMs = deliveries.acceptedMs[index] ?? 0;
  const lastSend = journey.attempts.findLast(({ send }) => send.topic === sink.topic)?.send;
  const sender = lastSend ?? { arrivalMs: acceptedMs, clientId: null };
  for (const position of positions) {
    const log = evidence.logs.all.find(
      ({ topic, partition }) => topic === sink.topic && partition === sink.partitions[position],
    );
    const offset = sink.offsets[position] ?? null;
    const inSink = log === undefined || offset === null ? [] : [{ log, offset }];
    const known = replaceAtBrokers(findings, kind, [...journey.copies, ...inSink]);
    const tally = findings.tally({
      kind,
      severity: "warning",
      isEndToEnd: true,
      sink: sink.name,
      log: log ?? null,
      clientId: (known ?? sender).clientId,
      group: null,
      explanation: explain(evidence, deliveries, arrival, known),
    });
    tally.addId(deliveries.ids[index], offset, sender.arrivalMs);
  }
}

/** Takes these copies out of the findings at the brokers, and returns the incident of the last. */
function replaceAtBrokers(
  findings: Findings,
  kind: Arrival["kind"],
  copies: readonly Copy[],
): Incident | undefined {
  let incident: Incident | undefined;
  for (const { log, offset } of copies) {
    const tally = findings.tallyAt(log, kind, offset);
    tally?.replaced.add(offset);
    incident = tally?.incident ?? incident;
  }
  return incident;
}

/** `known` is the incident at the brokers that the arrival has replaced. */
function explain(
  evidence: Evidence,
  { repeated, acceptedMs }: Arrivals["deliveries"],
  arrival: Arrival,
  known: Incident | undefined,
): Explanation {
  if (arrival.kind === "duplicated" && repeated.has(arrival.index)) return REPEATED;
  return known?.explanation ?? explainByJourney(evidence, arrival, acceptedMs[arrival.index] ?? 0);
}

function explainByJourney(evidence: Evidence, arrival: Arrival, acceptedMs: number): Explanation {
  const { kind, sink, index, journey } = arrival;
  const sends = journey.attempts
    .map(({ send }) => send)
    .filter(({ clientId }) => clientId !== FEED_CLIENT_ID);
  const timeMs = sends[0]?.arrivalMs ?? acceptedMs;
  if (kind === "reordered") return explainBySends(evidence, kind, sends, timeMs);
  const byRequest =
    explainRepeatedCall(evidence, index, sink) ?? explainByUnknownCommit(evidence, sink, journey);
  if (byRequest !== undefined) return byRequest;
  if (wasRedelivered(evidence, sink, journey)) {
    return {
      fault: interruptionAfter(evidence, timeMs) ?? faultNear(evidence, timeMs),
      cause: { code: "processed-again" },
      fix: redeliveryFix(evidence, sink, sends.at(-1)),
    };
  }
  const bySends = explainBySends(evidence, kind, sends, timeMs);
  if (bySends.cause.code !== "repeated-unexplained") return bySends;
  return explainExtraCall(evidence, index, sink) ?? bySends;
}

/** Explains a copy that a running application wrote after a commit which took effect, but was never acknowledged. */
function explainByUnknownCommit(
  evidence: Evidence,
  sink: SinkArrivals,
  journey: Journey,
): Explanation | undefined {
  const [original, copy] = journey.copies
    .filter((each) => each.log.topic === sink.topic && isReadable(each))
    .flatMap((each) => attemptBehind(journey, each)?.send ?? [])
    .sort((a, b) => a.arrivalMs - b.arrivalMs);
  if (original === undefined || copy === undefined || original.transactionalId === null) return;
  const { arrivalMs } = original;
  if (evidence.transactions.commitTimeOf(original, arrivalMs, arrivalMs) !== null) return;
  if (evidence.cluster.applicationFault(arrivalMs, copy.arrivalMs) !== null) return;
  return {
    fault: faultNear(evidence, arrivalMs),
    cause: { code: "repeated-after-unknown-commit" },
    fix: generalFix("resolve-commit"),
  };
}

function explainBySends(
  evidence: Evidence,
  kind: Arrival["kind"],
  sends: readonly Send[],
  timeMs: number,
): Explanation {
  const failed = sends.find(({ outcome }) => outcome === "failed");
  const fix = kind === "duplicated" ? DEDUPLICATE : KEEP_ORDER;
  if (failed !== undefined) {
    const code = kind === "duplicated" ? "repeated-after-failure" : "late-after-failure";
    return {
      fault: faultBehindFailure(evidence, failed),
      cause: { code, error: failed.error },
      fix,
    };
  }
  const code = kind === "duplicated" ? "repeated-unexplained" : "late-unexplained";
  return { fault: faultBeforeLastSend(evidence, timeMs, sends), cause: { code }, fix };
}

/** A fault that began after a record's last request has not moved or repeated it. */
function faultBeforeLastSend(
  evidence: Evidence,
  timeMs: number,
  sends: readonly Send[],
): Explanation["fault"] {
  const fault = faultNear(evidence, timeMs);
  const lastMs = sends.at(-1)?.arrivalMs ?? Infinity;
  return fault !== null && fault.startMs <= lastMs ? fault : null;
}

function redeliveryFix(evidence: Evidence, sink: SinkArrivals, send?: Send): Fix {
  if (sink.topic === null || send === undefined) return DEDUPLICATE;
  return clientFix(evidence, send.clientId, ["transactions"]);
}

/** Whether a record with the id was delivered again on its way to the sink. */
function wasRedelivered({ consumers }: Evidence, sink: SinkArrivals, { copies }: Journey): boolean {
  return copies.some(
    (copy) =>
      copy.log.topic !== sink.topic &&
      isReadable(copy) &&
      consumers.wasRedelivered(copy.log, copy.offset),
  );
}
