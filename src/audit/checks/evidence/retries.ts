import { TIMES } from "../common/times.ts";
import type { Evidence } from "./evidence.ts";
import type { Attempt, HistoryPass, RecordHistory } from "./histories.ts";
import type { Send } from "./sends.ts";

// A broker cannot see whether a client sends equal content again as a retry or as a new record. This
// file decides, and when in doubt decides against a retry, which leads to no finding.

/**
 * Why a client sent equal content again:
 * - `retry`: the client cannot have seen the earlier send succeed.
 * - `possible-retry`: the earlier send succeeded, but something near it failed. The client may have
 *   missed the response, or resent a whole call of which another part failed.
 * - `unknown`: something near it failed, but the client has evidently received the response, or the
 *   ledger ends too early to tell.
 * - `replay`: in between, the application was interrupted or received its input again.
 * - `deliberate`: nothing explains it but the application.
 */
type Reason = "retry" | "possible-retry" | "unknown" | "replay" | "deliberate";
const WEAKEST_FIRST: readonly Reason[] = ["deliberate", "replay", "unknown", "possible-retry"];

/** The number of records that must be unique before a topic's payloads are taken to be unique. */
const MIN_UNIQUE_RECORDS = 20;
/** With more than one deliberate repeat for this many unique records, any repeat may be deliberate. */
const UNIQUE_RECORDS_PER_REPEAT = 10;

/** The histories of equal payloads, divided by whether retries explain all their sends. */
export interface SortedHistories {
  /** Each is one record that was sent once, or more often by retries. */
  readonly single: readonly RecordHistory[];
  /** Each may be several records with equal content. */
  readonly repeated: readonly RecordHistory[];
  /**
   * Those of `repeated` that stand out in a topic whose payloads are otherwise unique. They are duplicates
   * if the application has promised to have none.
   */
  readonly resent: ReadonlyMap<RecordHistory, "replay" | "unexplained">;
}

/**
 * Distinguishes a producer's retries from separate records with equal content. `uniqueCounts` has each topic's number of
 * records that are stored once.
 */
export function sortHistories(
  evidence: Evidence,
  { histories, nextFreshSendsMs, share }: HistoryPass,
  uniqueCounts: ReadonlyMap<string, number>,
): SortedHistories {
  const counts = new Map<string, Record<Reason, number>>();
  const entries = histories.map((history) => {
    const reason = weakestReason(evidence, history, nextFreshSendsMs);
    const isReplay = mayBeReplay(evidence, history, reason);
    const count = counts.getOrInsertComputed(history.topic, () => ({
      retry: 0,
      "possible-retry": 0,
      unknown: 0,
      replay: 0,
      deliberate: 0,
    }));
    if (reason !== "replay") count[reason] += 1 / share;
    if (isReplay) count.replay += 1 / share;
    return { history, reason, isReplay, count };
  });
  const single: RecordHistory[] = [];
  const repeated: RecordHistory[] = [];
  const resent = new Map<RecordHistory, "replay" | "unexplained">();
  for (const { history, reason, isReplay, count } of entries) {
    const uniqueCount = uniqueCounts.get(history.topic) ?? 0;
    // A lost acknowledged write is harmless if the producer retried it. If the record came back only because the input
    // happened to be processed again, the loss must still be reported, so do not merge the attempts.
    const mayHideLoss =
      isReplay && history.attempts.some((each) => each.isMissing && !isAborted(evidence, each));
    const isSingle =
      (history.attempts.length === 1 && !history.isTruncated) ||
      (isCredible(reason, count, uniqueCount) && !mayHideLoss);
    (isSingle ? single : repeated).push(history);
    if (isSingle || !isOtherwiseUnique(count, uniqueCount)) continue;
    if (isReplay) resent.set(history, "replay");
    // A payload that keeps coming back without a reason is a heartbeat or the like.
    else if (history.copies.length === 2) resent.set(history, "unexplained");
  }
  return { single, repeated, resent };
}

/** Whether a restart or redelivery can explain why a record was sent again. That may also hold for a `possible-retry`. */
function mayBeReplay(evidence: Evidence, { attempts }: RecordHistory, reason: Reason): boolean {
  const first = attempts[0]?.send;
  const last = attempts.at(-1)?.send;
  if (reason !== "possible-retry" || !first || !last) return reason === "replay";
  return wasInterrupted(evidence, first, last);
}

/** Whether nearly all of a topic's payloads would be unique if the application had not been interrupted. */
function isOtherwiseUnique(counts: Readonly<Record<Reason, number>>, uniqueCount: number): boolean {
  const unexplained = counts.deliberate + counts.unknown;
  return (
    uniqueCount + counts.replay >=
    Math.max(MIN_UNIQUE_RECORDS, unexplained * UNIQUE_RECORDS_PER_REPEAT)
  );
}

/** Whether a request may have waited in the socket of a paused node, so that it arrived late. */
export function wasHeldByPause(
  { cluster }: Evidence,
  { nodeId, arrivalMs, resultMs }: Send,
): boolean {
  return cluster.faults.some(
    ({ kind, nodeIds, startMs, endMs }) =>
      kind === "pause" &&
      nodeIds.includes(nodeId) &&
      startMs <= resultMs &&
      arrivalMs <= (endMs ?? Infinity) + TIMES.recordingLagMs,
  );
}

/**
 * Whether to treat a repeated send as a retry. That needs a topic in which the application rarely sends equal payloads on
 * purpose.
 */
function isCredible(
  reason: Reason,
  counts: Readonly<Record<Reason, number>>,
  uniqueCount: number,
): boolean {
  if (reason === "retry") return counts.deliberate * UNIQUE_RECORDS_PER_REPEAT <= uniqueCount;
  if (reason !== "possible-retry" || counts.deliberate > 0) return false;
  return uniqueCount >= Math.max(MIN_UNIQUE_RECORDS, counts["possible-retry"]);
}

function weakestReason(
  evidence: Evidence,
  { attempts: all, isTruncated }: RecordHistory,
  nextFreshSendsMs: HistoryPass["nextFreshSendsMs"],
): Reason {
  if (isTruncated) return "deliberate";
  const attempts = all.filter((attempt) => !isAborted(evidence, attempt));
  const reasons = attempts.flatMap(({ send }, index) => {
    const earlier = attempts[index - 1]?.send;
    if (earlier === undefined) return [];
    const reason = checkedReasonFor(evidence, earlier, send, nextFreshSendsMs);
    const isNoRetry = reason === "deliberate" || reason === "unknown";
    return isNoRetry && wasInterrupted(evidence, earlier, send) ? "replay" : reason;
  });
  return WEAKEST_FIRST.find((reason) => reasons.includes(reason)) ?? "retry";
}

function checkedReasonFor(
  evidence: Evidence,
  earlier: Send,
  later: Send,
  nextFreshSendsMs: HistoryPass["nextFreshSendsMs"],
): Reason {
  const reason = reasonFor(evidence, earlier, later);
  if (reason !== "possible-retry") return reason;
  // Responses on a connection arrive in order. If the client received the one to a later send, it received the one to
  // `earlier`.
  const wasReceived = (nextFreshSendsMs.get(earlier) ?? Infinity) < later.arrivalMs;
  // For a send that was still in flight when the audit began, the ledger cannot show which responses the client received.
  const isPending = earlier.outcome === "pending" || later.outcome === "pending";
  return wasReceived || isPending ? "unknown" : reason;
}

/** Whether an attempt was part of a transaction that did not commit, so that sending it again repeats nothing. */
function isAborted({ transactions }: Evidence, { send, isMissing }: Attempt): boolean {
  return (
    send.transactionalId !== null &&
    (isMissing || send.outcome === "failed") &&
    transactions.commitTimeOf(send, send.arrivalMs, send.resultMs) === null
  );
}

/** Whether the application had a reason to do its work again between two sends. */
function wasInterrupted({ cluster, consumers }: Evidence, earlier: Send, later: Send): boolean {
  return (
    cluster.applicationFault(earlier.arrivalMs, later.arrivalMs) !== null ||
    consumers.hasRedelivery(earlier.arrivalMs, later.arrivalMs, later.topic)
  );
}

function reasonFor(evidence: Evidence, earlier: Send, later: Send): Reason {
  if (earlier.requestId === later.requestId || earlier.clientId !== later.clientId)
    return "deliberate";
  if (hasSameSequence(earlier, later)) return "retry";
  const isOtherConnection = earlier.connectionId !== later.connectionId;
  if (isOtherConnection && (wasHeldByPause(evidence, earlier) || wasHeldByPause(evidence, later))) {
    return earlier.hasRequestFailed || later.hasRequestFailed ? "retry" : "possible-retry";
  }
  if (later.arrivalMs < earlier.resultMs) return reasonWhileInFlight(earlier, later);
  return earlier.hasRequestFailed ? "retry" : reasonAfterSuccess(evidence, earlier, later);
}

function hasSameSequence(earlier: Send, later: Send): boolean {
  return (
    earlier.producerId >= 0 &&
    earlier.producerId === later.producerId &&
    earlier.producerEpoch === later.producerEpoch &&
    earlier.partition === later.partition &&
    earlier.baseSequence === later.baseSequence
  );
}

/** Decides between a request that timed out on the client, and two that were pipelined. */
function reasonWhileInFlight(earlier: Send, later: Send): Reason {
  const isOtherConnection = earlier.connectionId !== later.connectionId;
  // A node may notice a closed connection only after the retry has arrived on a new one.
  if (earlier.hasRequestFailed && isOtherConnection) return "retry";
  if (later.arrivalMs - earlier.arrivalMs < TIMES.minRequestTimeoutMs) return "deliberate";
  return earlier.faultId === null ? "possible-retry" : "retry";
}

function reasonAfterSuccess({ producers, cluster }: Evidence, earlier: Send, later: Send): Reason {
  const { arrivalMs, resultMs } = earlier;
  // Another producer id means another producer, such as the restarted application.
  if (earlier.producerId !== later.producerId) return "deliberate";
  if (later.arrivalMs - resultMs > TIMES.maxRetryDelayMs) return "deliberate";
  if (
    resultMs - arrivalMs >= TIMES.minRequestTimeoutMs &&
    earlier.connectionId !== later.connectionId
  ) {
    return "possible-retry";
  }
  const failure = producers.lastFailureBefore(earlier.clientId, later.arrivalMs);
  if (failure !== undefined && failure.resultMs >= arrivalMs - TIMES.sameSendMs)
    return "possible-retry";
  const untilMs = Math.min(resultMs + TIMES.sameSendMs, later.arrivalMs + TIMES.recordingLagMs);
  return cluster.mayHaveMissedRequest(arrivalMs, untilMs) ? "possible-retry" : "deliberate";
}
