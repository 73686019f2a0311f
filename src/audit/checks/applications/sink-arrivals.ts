import { FEED_CLIENT_ID } from "../../../timeline/run-events.ts";
import type { Arrivals, SinkArrivals } from "../evidence/arrivals.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Copy } from "../evidence/histories.ts";
import { type IdHistory, idHistoriesOf } from "../evidence/id-histories.ts";
import { causeOfRepetition } from "../results/repetition.ts";
import type { RunEvidence } from "../findings/check.ts";
import { generalFix } from "../findings/fix.ts";
import { faultBehindFailure } from "../findings/failure-cause.ts";
import type { Explanation, Findings, Incident } from "../findings/findings.ts";
import { faultNear } from "../findings/nearby-fault.ts";
import { type ConsumerExplanation, explainRepetition } from "../findings/repetition-cause.ts";

// Finds duplicate and reordered outputs in the sinks, by their ids. If the checks of the brokers' ledger have reported the
// same record, the finding from here replaces theirs.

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

/**
 * The duplicate outputs of one input in one sink, or its output that is out of order. `positions` are their indexes into
 * `sink.inputs`, `sink.partitions` and `sink.offsets`.
 */
interface Arrival {
  readonly kind: "duplicated" | "reordered";
  readonly sink: SinkArrivals;
  readonly input: number;
  readonly positions: readonly number[];
  readonly history: IdHistory;
}

/**
 * Reports the duplicates in each sink, except those of an input that the feed itself has duplicated, unless the guarantee
 * is `idempotent`.
 */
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
    for (const [input, history] of idHistoriesOf(evidence, arrivals, inputs)) {
      // An input that the feed has sent twice may arrive twice, unless the application promises to be idempotent.
      const minCount = repeated.has(input) ? 2 : 1;
      const fedCount = guarantee.includes("idempotent")
        ? 1
        : Math.max(minCount, countFedCopies(history));
      const excusedCount = (fedCount - 1) * sink.requiredCount;
      const positions = repeats.get(input)?.slice(excusedCount) ?? [];
      report(evidence, arrivals, { kind: "duplicated", sink, input, positions, history }, findings);
    }
  }
}

/**
 * Reports each input whose first output follows that of a later input with the same key. Unless the options make reordering
 * an error, it instead discards all `reordered` findings.
 */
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
    for (const [input, history] of idHistoriesOf(evidence, arrivals, [...latePositions.keys()])) {
      const positions = [latePositions.get(input) ?? 0];
      report(evidence, arrivals, { kind: "reordered", sink, input, positions, history }, findings);
    }
  }
}

/**
 * Returns the inputs that seem to have overtaken another in a sink, but were accepted only after a producer's retry. A
 * client may report the success of a retried batch after that of a later batch. The order of acceptance then differs from
 * the order of sending, although the log is in order.
 */
function acceptedAfterRetry(
  evidence: Evidence,
  arrivals: Arrivals,
  sink: SinkArrivals,
): Set<number> {
  const { latePositions } = arrivals.order.compare(sink);
  const ahead: number[] = [];
  let minLateInput = Infinity;
  for (const input of sink.topic === null ? [] : sink.inputs.toReversed()) {
    if (input > minLateInput) ahead.push(input);
    else if (latePositions.has(input)) minLateInput = input;
  }
  const found = new Set<number>();
  for (const [input, { attempts }] of idHistoriesOf(evidence, arrivals, ahead)) {
    const retry = attempts
      .filter(({ send }) => send.topic === sink.topic)
      .slice(1)
      .at(-1);
    const acceptedMs = arrivals.deliveries.acceptedMs[input] ?? 0;
    if (retry !== undefined && retry.send.arrivalMs <= acceptedMs) found.add(input);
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
  const { kind, sink, input, positions, history } = arrival;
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
    tally.addId(deliveries.ids[input], offset, sender.arrivalMs);
  }
}

/**
 * Returns the client id and time of the input's last write to the sink's topic. Without one, the time is that of the
 * input's acceptance.
 */
function senderOf({ acceptedMs }: Arrivals["deliveries"], { sink, input, history }: Arrival) {
  const last = history.attempts.findLast(({ send }) => send.topic === sink.topic);
  return last?.send ?? { arrivalMs: acceptedMs[input] ?? 0, clientId: null };
}

/**
 * Removes these records from the findings that the ledger alone has given, so that none counts twice. Returns the incident
 * of the last record that was in one.
 */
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
  { kind, input, history, sink }: Arrival,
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
