import { FAULT_TIME_SLACK_MS } from "./cluster-history.ts";
import { getOrCreate } from "./collections.ts";
import type { Evidence } from "./evidence.ts";
import type { HistoryPass, RecordHistory } from "./histories.ts";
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
 * - `deliberate`: nothing explains it but the application.
 */
type Reason = "retry" | "possible-retry" | "unknown" | "deliberate";

/** No client's request timeout is shorter than this. */
const MIN_TIMEOUT_MS = 100;
/** The requests for one call of a producer's `send` fail within this time of each other. */
const SAME_CALL_MS = 1000;
/** The longest time from a success to its repetition by a retry: twice kafkajs's max backoff. */
const MAX_BACKOFF_MS = 60_000;
/** The number of records that must be unique before a topic's payloads are taken to be unique. */
const MIN_UNIQUE_RECORDS = 20;
/** With more than one deliberate repeat for this many unique records, any repeat may be deliberate. */
const UNIQUE_RECORDS_PER_REPEAT = 10;

/** The histories of a pass, divided by whether each is about one record of the application. */
export interface SortedHistories {
  /** Each is one record that was sent once, or more often by retries. */
  readonly single: readonly RecordHistory[];
  /** Each may be several records with equal content. */
  readonly repeated: readonly RecordHistory[];
}

/** Tells retries from equal payloads. `uniqueCounts` has the records of each topic that are stored once. */
export function sortHistories(
  evidence: Evidence,
  { histories, nextFreshSendsMs, share }: HistoryPass,
  uniqueCounts: ReadonlyMap<string, number>,
): SortedHistories {
  const reasons = histories.map((history) => weakestReason(evidence, history, nextFreshSendsMs));
  const counts = new Map<string, Record<Reason, number>>();
  for (const [index, { topic }] of histories.entries()) {
    const count = getOrCreate(counts, topic, () => ({
      retry: 0,
      "possible-retry": 0,
      unknown: 0,
      deliberate: 0,
    }));
    count[reasons[index] ?? "deliberate"] += 1 / share;
  }
  const single: RecordHistory[] = [];
  const repeated: RecordHistory[] = [];
  for (const [index, history] of histories.entries()) {
    const count = counts.get(history.topic);
    const isSingle =
      (history.attempts.length === 1 && !history.isTruncated) ||
      (count !== undefined &&
        isCredible(reasons[index], count, uniqueCounts.get(history.topic) ?? 0));
    (isSingle ? single : repeated).push(history);
  }
  return { single, repeated };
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
      arrivalMs <= (endMs ?? Infinity) + FAULT_TIME_SLACK_MS,
  );
}

/** Whether a reason proves a retry, given how often the topic's other records repeat. */
function isCredible(
  reason: Reason | undefined,
  counts: Readonly<Record<Reason, number>>,
  uniqueCount: number,
): boolean {
  if (reason === "retry") return counts.deliberate * UNIQUE_RECORDS_PER_REPEAT <= uniqueCount;
  if (reason !== "possible-retry" || counts.deliberate > 0) return false;
  return uniqueCount >= Math.max(MIN_UNIQUE_RECORDS, counts["possible-retry"]);
}

function weakestReason(
  evidence: Evidence,
  { attempts, isTruncated }: RecordHistory,
  nextFreshSendsMs: HistoryPass["nextFreshSendsMs"],
): Reason {
  if (isTruncated) return "deliberate";
  let weakest: Reason = "retry";
  for (const [index, { send }] of attempts.entries()) {
    const earlier = attempts[index - 1]?.send;
    if (earlier === undefined) continue;
    const reason = reasonFor(evidence, earlier, send);
    if (reason === "deliberate") return reason;
    if (reason === "retry" || weakest === "unknown") continue;
    // Responses arrive in order, and the client did not miss the one to the fresh send.
    const wasReceived = (nextFreshSendsMs.get(earlier) ?? Infinity) < send.arrivalMs;
    // The ledger has no responses from after the audit's beginning, so it cannot show that.
    const isPending = earlier.outcome === "pending" || send.outcome === "pending";
    weakest = wasReceived || isPending ? "unknown" : reason;
  }
  return weakest;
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
  if (later.arrivalMs - earlier.arrivalMs < MIN_TIMEOUT_MS) return "deliberate";
  return earlier.faultId === null ? "possible-retry" : "retry";
}

function reasonAfterSuccess({ producers, cluster }: Evidence, earlier: Send, later: Send): Reason {
  const { arrivalMs, resultMs } = earlier;
  // Another producer id means another producer, such as the restarted application.
  if (earlier.producerId !== later.producerId) return "deliberate";
  if (later.arrivalMs - resultMs > MAX_BACKOFF_MS) return "deliberate";
  if (resultMs - arrivalMs >= MIN_TIMEOUT_MS && earlier.connectionId !== later.connectionId) {
    return "possible-retry";
  }
  const failure = producers.lastFailureBefore(earlier.clientId, later.arrivalMs);
  if (failure !== undefined && failure.resultMs >= arrivalMs - SAME_CALL_MS)
    return "possible-retry";
  const untilMs = Math.min(resultMs + SAME_CALL_MS, later.arrivalMs + FAULT_TIME_SLACK_MS);
  return cluster.mayHaveMissedRequest(arrivalMs, untilMs) ? "possible-retry" : "deliberate";
}
