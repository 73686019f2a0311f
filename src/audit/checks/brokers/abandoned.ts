import { isOnApplication, NODE_EXITS } from "../evidence/cluster-history.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { TIMES } from "../common/times.ts";
import {
  explainTooLarge,
  faultBehindFailure,
  isRetriable,
  wasNeverStored,
} from "../findings/failure-cause.ts";
import type { SuspectPass } from "../findings/check.ts";
import type { Explanation, Findings, Incident } from "../findings/findings.ts";
import type { Send } from "../evidence/sends.ts";
import { generalFix } from "../findings/fix.ts";
import { mainFaultOf } from "../findings/nearby-fault.ts";
import { fixOf } from "../findings/principles.ts";
import { isUncommitted, lastEventOfSend } from "../findings/writes.ts";
import type { Library } from "../results/cause.ts";
import { causeOf, type NonDelivery } from "../results/non-delivery.ts";
import type { RecordHistory } from "../evidence/histories.ts";
import type { RecordedFault } from "../../../timeline/source.ts";
import { CONSOLE_CLIENT_ID } from "../../../intercept/call.ts";
import { traitsOf } from "../../../timeline/target-traits.ts";

/** The clients that limit their retries by default make at most this many attempts. */
const MAX_LIMITED_ATTEMPTS = 11;
/** The longest that most producers wait before a retry. */
const USUAL_BACKOFF_MS = 1000;
/** No client's default retries run out sooner. */
const MIN_RETRY_SPAN_MS = 5000;
/** The libraries that limit the number of attempts, but have no equivalent of `delivery.timeout.ms`. */
const WITHOUT_DEADLINE: ReadonlySet<Library> = new Set([
  "kafkajs",
  "platformatic",
  "sarama",
] as const);

/**
 * Reports the records that a producer gave up: every write failed, no log has them, and the producer has finished or moved
 * on to other records.
 */
export function findAbandoned(
  evidence: Evidence,
  { histories, haveProducersFinished }: SuspectPass,
  findings: Findings,
): void {
  const maxAttempts = maxAttemptsOf(evidence, histories.single);
  for (const { key, log, sends, last } of failedRecordsOf(evidence, histories.single)) {
    if (!haveProducersFinished && !isGivenUp(evidence, last)) continue;
    const tally = findings.tally({
      kind: "abandoned",
      log,
      clientId: last.clientId,
      group: null,
      ...assess(evidence, last, sends, maxAttempts),
    });
    tally.addOne(null, key, last.arrivalMs);
  }
}

/**
 * Counts the records that failed and were never stored, but are not `abandoned` because their producer has
 * not gone on. The brokers cannot tell whether that producer will retry or has exited.
 */
export function countUnresolved(evidence: Evidence, histories: readonly RecordHistory[]): number {
  return failedRecordsOf(evidence, histories).filter(({ last }) => !isGivenUp(evidence, last))
    .length;
}

/** Counts the `abandoned` records that are only warnings, because the application may have reported their failure. */
export function countFailedWrites({ logs }: Evidence, findings: Findings): number {
  return logs.all
    .flatMap((log) => findings.talliesOf(log, "abandoned"))
    .filter(({ incident }) => incident.severity === "warning")
    .reduce((sum, { count }) => sum + count, 0);
}

/** Returns the records that were never stored, and whose attempts have all failed. */
function failedRecordsOf(evidence: Evidence, histories: readonly RecordHistory[]) {
  // If the ledger is incomplete, it may lack a successful retry, so report nothing.
  if (evidence.source.hasMissingEvents) return [];
  return histories.flatMap(({ attempts, copies, key, keyHash }) => {
    const last = attempts.at(-1)?.send;
    // The console has shown the failure to its user.
    if (last?.outcome !== "failed" || last.clientId === CONSOLE_CLIENT_ID) return [];
    if (copies.some((copy) => copy.log.slotAt(copy.offset) !== "aborted")) return [];
    // Under acks=0 the record is `lost`. A transaction that did not commit has promised none of its records.
    if (last.acks === 0 || isUncommitted(evidence, last)) return [];
    const sends = attempts.map(({ send }) => send).filter((send) => !isUncommitted(evidence, send));
    const log = evidence.logs.of(last);
    if (log === undefined || !sends.every((send) => send.hasRequestFailed)) return [];
    return isUnwritten(evidence, log, keyHash, sends) ? { key, log, sends, last } : [];
  });
}

/** Whether only the failure of its sends, and neither compaction nor retention, explains why a log lacks a record. */
function isUnwritten(
  evidence: Evidence,
  log: LogIndex,
  keyHash: number,
  sends: readonly Send[],
): boolean {
  if (!log.isCompacted) return wasNeverStored(evidence, sends);
  if (sends.every((send) => evidence.compaction.isKeyUpToDate(log, keyHash, send))) return false;
  // The log cleaner keeps the last record of a key, so only retention could have removed this one.
  return log.retainedFrom() === 0 || wasNeverStored(evidence, sends);
}

/** Whether the producer of a failed send has committed its transaction, or has gone on with other records. */
function isGivenUp({ producers, source, transactions }: Evidence, send: Send): boolean {
  if (transactions.isCommitted(send, send.arrivalMs)) return true;
  const { lastAcknowledgedSendsMs, hasPendingSend } = producers.activityOf(send);
  const hasGoneOn = (partition: number): boolean =>
    (lastAcknowledgedSendsMs.get(partition) ?? -Infinity) > send.resultMs;
  // While a retry waits for its partition to recover, the producer goes on with the other partitions.
  const mayStillRetry = isRetriable(send) && source.endMs - send.resultMs < TIMES.deliveryTimeoutMs;
  if (mayStillRetry) return hasGoneOn(send.partition) && !hasPendingSend;
  return [...lastAcknowledgedSendsMs.keys()].some(hasGoneOn);
}

/** Returns, for each client id, the max number of attempts that it made for one record. */
function maxAttemptsOf(
  { clients }: Evidence,
  histories: readonly RecordHistory[],
): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { attempts } of histories) {
    const clientId = attempts[0]?.send.clientId ?? "";
    // librdkafka repeats a write that reached the wrong leader even with retries=0.
    const freeRetries =
      clients.libraryOf(clientId) === "librdkafka"
        ? attempts.slice(0, -1).filter(({ send }) => send.error === "NOT_LEADER_OR_FOLLOWER")
        : [];
    counts.set(clientId, Math.max(counts.get(clientId) ?? 0, attempts.length - freeRetries.length));
  }
  return counts;
}

/**
 * Whether the broker accepted an idempotent producer's later batch as its first (KAFKA-15591), and the
 * producer is librdkafka, which takes that for an acknowledgement of the earlier one.
 */
function isImplicitlyAcknowledged({ source, producers, clients }: Evidence, send: Send): boolean {
  return (
    (source.profile === "kafka" || !traitsOf(source.target).hasProfiles) &&
    clients.libraryOf(send.clientId) === "librdkafka" &&
    isRetriable(send) &&
    producers.isBeforeFirstAccepted(send)
  );
}

function assess(
  evidence: Evidence,
  last: Send,
  sends: readonly Send[],
  maxAttempts: ReadonlyMap<string, number>,
): Pick<Incident, "severity" | "explanation"> {
  if (isImplicitlyAcknowledged(evidence, last))
    return { severity: "error", explanation: explainFirstBatch(evidence, last) };
  const explanation =
    explainTooLarge(evidence, last) ??
    explain(evidence, last, sends, maxAttempts.get(last.clientId) ?? 0);
  return { severity: "warning", explanation };
}

function explainFirstBatch(evidence: Evidence, last: Send): Explanation {
  return {
    fault: faultBehindFailure(evidence, last),
    cause: {
      code: "first-batch-overtaken",
      error: last.error,
      isSampled: evidence.cluster.isSampled,
    },
    fix: generalFix("keep-order"),
  };
}

function explain(
  evidence: Evidence,
  last: Send,
  sends: readonly Send[],
  maxAttempts: number,
): Explanation {
  const fault = faultBehindFailure(evidence, last);
  const exit = isRetriable(last) ? interruptionOf(evidence, last, fault) : null;
  const facts: NonDelivery = {
    ...lastEventOfSend(evidence, last).facts,
    // A gap in the sequence numbers is only the effect of the preceding batch's error.
    error: evidence.producers.errorBehindGap(last) ?? last.error,
    releasedBy: "acceptance",
    ...(exit === null
      ? { ending: "dropped", retries: retriesOf(evidence, last, sends, maxAttempts) }
      : { ending: "exited" }),
  };
  const fix = fixOf(evidence, facts, { producer: last.clientId, fault: exit });
  return { fault: exit ?? fault, cause: causeOf(facts), fix };
}

function retriesOf(
  evidence: Evidence,
  last: Send,
  sends: readonly Send[],
  maxAttempts: number,
): NonDelivery["retries"] {
  if (!isRetriable(last)) return "not-retriable";
  // No config is to blame if a producer has retried for minutes.
  if (last.resultMs - (sends[0] ?? last).arrivalMs >= TIMES.deliveryTimeoutMs) return undefined;
  const hasDeadline = !WITHOUT_DEADLINE.has(evidence.clients.libraryOf(last.clientId));
  if (hasDeadline && sends.length > MAX_LIMITED_ATTEMPTS) return "timed-out";
  const isSooner = sends.length < maxAttempts;
  if (isSooner && mayHaveTimedOut(evidence, sends, faultBehindFailure(evidence, last)))
    return "timed-out";
  if (hasLeaderStayedDown(evidence, last)) return "leader-down";
  if (isSooner) return "omitted";
  return sends.length > 1 ? "used-up" : "none";
}

/** Whether a send's partition had no live leader for long enough that its retries can have run out, without a trace in the ledger. */
function hasLeaderStayedDown({ cluster }: Evidence, send: Send): boolean {
  const timeMs = send.resultMs + MIN_RETRY_SPAN_MS;
  const leader = cluster.stateAt(send, timeMs)?.leader ?? send.nodeId;
  return cluster.faults.some(
    ({ kind, nodeIds, startMs, endMs }) =>
      NODE_EXITS.has(kind) &&
      nodeIds.includes(leader) &&
      startMs <= send.resultMs + TIMES.recordingLagMs &&
      timeMs <= (endMs ?? Infinity),
  );
}

/** Returns the fault on the application that began before a send's retry was due, or during which the send failed. */
function interruptionOf(
  evidence: Evidence,
  send: Send,
  fault: RecordedFault | null,
): RecordedFault | null {
  const main = mainFaultOf(evidence, fault);
  return (
    evidence.cluster.applicationFault(send.arrivalMs, send.resultMs + USUAL_BACKOFF_MS) ??
    (main !== null && isOnApplication(main) ? main : null)
  );
}

/**
 * Whether a delivery timeout can explain why the retries ended: the library has one, and more than a retry backoff passed
 * between the first attempt and the end of the last attempt or of the fault.
 */
function mayHaveTimedOut(
  { clients }: Evidence,
  sends: readonly Send[],
  fault: RecordedFault | null,
): boolean {
  const first = sends[0];
  const last = sends.at(-1);
  if (first === undefined || last === undefined) return false;
  const endMs = Math.max(last.resultMs, fault === null ? 0 : (fault.endMs ?? Infinity));
  return (
    endMs - first.arrivalMs > USUAL_BACKOFF_MS &&
    !WITHOUT_DEADLINE.has(clients.libraryOf(last.clientId))
  );
}
