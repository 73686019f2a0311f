import { FEED_CLIENT_ID } from "../../timeline/run-events.ts";
import type { Arrivals, SinkArrivals } from "../evidence/arrivals.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Copy } from "../evidence/histories.ts";
import { type IdHistory, idHistoriesOf } from "../evidence/id-histories.ts";
import { causeOfRepetition } from "../repetition.ts";
import type { RunEvidence } from "./check.ts";
import { generalFix } from "./fix.ts";
import { faultBehindFailure } from "./failure-cause.ts";
import type { Explanation, Findings, Incident } from "./findings.ts";
import { faultNear } from "./nearby-fault.ts";
import { type ConsumerExplanation, explainRepetition } from "./repetition.ts";

// `duplicated` and `reordered` end to end. They replace the findings at the brokers about the same records,
// and take over their causes.

const REPEATED: Explanation = {
  fault: null,
  cause: causeOfRepetition({ event: "nothing", between: "repeated-input" }),
  fix: generalFix("idempotent-sink"),
};

const UNEXPLAINED: Explanation = {
  fault: null,
  cause: causeOfRepetition({ event: "nothing", between: "nothing" }),
  fix: generalFix(),
};

/** An id that is in a sink at a position where it should not be. */
interface Arrival {
  readonly kind: "duplicated" | "reordered";
  readonly sink: SinkArrivals;
  readonly index: number;
  readonly positions: readonly number[];
  readonly history: IdHistory;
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
    for (const [index, history] of idHistoriesOf(evidence, arrivals, inputs)) {
      // An input that the feed has sent twice may arrive twice, unless the application promises to be idempotent.
      const minCount = repeated.has(index) ? 2 : 1;
      const fedCount = guarantee.includes("idempotent")
        ? 1
        : Math.max(minCount, countFedCopies(history));
      const excusedCount = (fedCount - 1) * sink.requiredCount;
      const positions = repeats.get(index)?.slice(excusedCount) ?? [];
      report(evidence, arrivals, { kind: "duplicated", sink, index, positions, history }, findings);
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
    for (const [index, history] of idHistoriesOf(evidence, arrivals, [...latePositions.keys()])) {
      const positions = [latePositions.get(index) ?? 0];
      report(evidence, arrivals, { kind: "reordered", sink, index, positions, history }, findings);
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
  for (const [index, { attempts }] of idHistoriesOf(evidence, arrivals, ahead)) {
    const retry = attempts
      .filter(({ send }) => send.topic === sink.topic)
      .slice(1)
      .at(-1);
    const acceptedMs = arrivals.deliveries.acceptedMs[index] ?? 0;
    if (retry !== undefined && retry.send.arrivalMs <= acceptedMs) found.add(index);
  }
  return found;
}

function countFedCopies({ attempts, copies }: IdHistory): number {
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
  const { kind, sink, index, positions, history } = arrival;
  const sender = senderOf(deliveries, arrival);
  for (const position of positions) {
    const log = evidence.logs.all.find(
      ({ topic, partition }) => topic === sink.topic && partition === sink.partitions[position],
    );
    const offset = sink.offsets[position] ?? null;
    const inSink = log === undefined || offset === null ? [] : [{ log, offset }];
    const known = replaceAtBrokers(findings, kind, [...history.copies, ...inSink]);
    const explanation = explain(evidence, deliveries, arrival, known?.explanation);
    const tally = findings.tally({
      kind,
      severity: "warning",
      isEndToEnd: true,
      sink: sink.name,
      log: log ?? null,
      clientId: (known ?? sender).clientId ?? explanation.consumer ?? null,
      group: null,
      explanation,
    });
    tally.addId(deliveries.ids[index], offset, sender.arrivalMs);
  }
}

/** Returns the last send to the sink. For a sink outside Kafka, the time is that of the input. */
function senderOf({ acceptedMs }: Arrivals["deliveries"], { sink, index, history }: Arrival) {
  const last = history.attempts.findLast(({ send }) => send.topic === sink.topic);
  return last?.send ?? { arrivalMs: acceptedMs[index] ?? 0, clientId: null };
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

/**
 * Explains a duplicate or late output. `known` is the explanation of the same record from the ledger alone. It takes
 * precedence for a producer's retry, which only the comparison of whole records can recognize.
 */
function explain(
  evidence: Evidence,
  deliveries: Arrivals["deliveries"],
  { kind, index: input, history, sink }: Arrival,
  known: Explanation | undefined,
): ConsumerExplanation {
  const acceptedMs = deliveries.acceptedMs[input] ?? 0;
  if (kind === "reordered") return known ?? explainLate(evidence, history, acceptedMs);
  if (deliveries.repeated.has(input)) return REPEATED;
  if (known?.cause.code === "repeated-by-producer") return known;
  return (
    explainRepetition(evidence, { input, acceptedMs }, history, sink.topic) ??
    explainByGap(evidence, deliveries, input)
  );
}

/**
 * Explains an otherwise unexplained duplicate by an offset gap before its input, at which a consumer that counts offsets
 * goes wrong.
 */
function explainByGap(
  { logs }: Evidence,
  deliveries: Arrivals["deliveries"],
  input: number,
): Explanation {
  const log = logs.ofInput(deliveries, input);
  const offset = deliveries.offsets[input] ?? 0;
  if (log?.hasGapBefore(offset) !== true) return UNEXPLAINED;
  const clue = { afterGap: { log, offset }, timeMs: deliveries.acceptedMs[input] ?? 0 };
  return {
    fault: null,
    cause: causeOfRepetition({ event: "nothing", between: "offset-gap" }),
    fix: generalFix("allow-offset-gaps"),
    proof: { input, clues: [clue] },
  };
}

function explainLate(evidence: Evidence, { attempts }: IdHistory, acceptedMs: number): Explanation {
  const sends = attempts
    .map(({ send }) => send)
    .filter(({ clientId }) => clientId !== FEED_CLIENT_ID);
  const failed = sends.find(({ outcome }) => outcome === "failed");
  const fix = generalFix("keep-order");
  if (failed !== undefined) {
    const cause = { code: "late-after-failure", error: failed.error } as const;
    return { fault: faultBehindFailure(evidence, failed), cause, fix };
  }
  const fault = faultNear(evidence, sends[0]?.arrivalMs ?? acceptedMs);
  // A fault that began after the record's last request cannot have reordered it.
  const isInTime = fault !== null && fault.startMs <= (sends.at(-1)?.arrivalMs ?? Infinity);
  return { fault: isInTime ? fault : null, cause: { code: "late-unexplained" }, fix };
}
