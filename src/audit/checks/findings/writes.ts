// Looks for the cause of a missing or stalled record in the Produce requests and dependency calls that carry its id.
import type { RecordedFault } from "../../../timeline/source.ts";
import { type Call, endOf, hasFailed, nameOf } from "../processes/calls.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Send } from "../evidence/sends.ts";
import type { LastHop } from "../evidence/last-hops.ts";
import { type NonDelivery, isConflict } from "../results/non-delivery.ts";
import { faultBehindFailure } from "./failure-cause.ts";
import type { Clue } from "./findings.ts";
import { faultBehindCall } from "./nearby-fault.ts";

/** The last event that a record has met and where, with the time, the fault and the evidence of that event. */
export interface LastEvent {
  readonly facts: Omit<NonDelivery, "ending">;
  readonly timeMs: number;
  readonly fault: RecordedFault | null;
  readonly clues: readonly Clue[];
}

export const READS: ReadonlySet<string> = new Set(["SELECT", "GET", "HEAD"]);
const CHANGES: ReadonlySet<string> = new Set(["UPDATE", "DELETE"]);

/** Returns the last write that has failed or was rolled back, and that the application has not repeated with success. */
export function failedWriteOf(
  evidence: Evidence,
  { calls, write }: LastHop,
): LastEvent | undefined {
  const failed = calls.findLast(
    (call) =>
      (hasFailed(call) || isConflict(call.status) || isRolledBack(call, calls)) &&
      call === calls.findLast((later) => isSameOperation(call, later)),
  );
  const ofCall = failed && lastEventOfCall(evidence, failed);
  const ofSend = write && lastEventOfSend(evidence, write.send);
  return (ofCall?.timeMs ?? 0) > (ofSend?.timeMs ?? 0) ? ofCall : ofSend;
}

/**
 * Detects a record that was dropped on a retry because of what its first attempt had left behind, such as a row or a
 * deduplication key. `failure` is the record's failed write, if it has one.
 */
export function secondAttemptOf(
  evidence: Evidence,
  { calls, source }: LastHop,
  failure: LastEvent | undefined,
): LastEvent | undefined {
  const [firstMs, lastMs] = spanOf(source?.fetchesMs);
  const exit = evidence.activity.exits.find(({ timeMs }) => firstMs < timeMs && timeMs < lastMs);
  const restart = evidence.cluster.applicationFault(firstMs, lastMs);
  const isRedelivered = failure !== undefined && failure.timeMs < lastMs;
  const isForgotten = isRedelivered && exit !== undefined;
  // A fetch alone may be a prefetch that is discarded. A call shows that the application has started over.
  const isStartedOver = isRedelivered && calls.some(({ startMs }) => lastMs <= startMs);
  const isUnexplained =
    failure === undefined || isForgotten || isStartedOver || isConflict(failure.facts.error);
  const repeat = isUnexplained ? repeatedCallOf(evidence, calls, lastMs) : undefined;
  if (repeat !== undefined) return { ...repeat, fault: restart ?? repeat.fault };
  if (!isForgotten) return undefined;
  const facts = { lastSeen: "fetched", event: "second-attempt" } as const;
  return { facts, timeMs: lastMs, fault: restart, clues: [...failure.clues, { exit }] };
}

/**
 * Detects a call that a failure or a redelivery has made the application repeat, after an earlier call for the record had
 * taken effect. It examines the last call with a conflict (such as a unique violation), or else the last call.
 */
function repeatedCallOf(
  evidence: Evidence,
  calls: readonly Call[],
  fetchedMs: number,
): LastEvent | undefined {
  const call = calls.findLast(({ status }) => isConflict(status)) ?? calls.at(-1);
  if (call === undefined) return undefined;
  const earlier = calls.slice(0, calls.lastIndexOf(call));
  const first = earlier.find(({ effect }) => effect === "applied");
  const failed = earlier.find(hasFailed);
  if (first === undefined || !earlier.some((each) => isSameOperation(each, call))) return undefined;
  if (failed === undefined && first.startMs >= fetchedMs) return undefined;
  const error = isConflict(call.status) ? call.status : undefined;
  return {
    facts: { lastSeen: "write", event: "second-attempt", call: nameOf(call), error },
    timeMs: endOf(call),
    fault: faultBehindCall(evidence, failed ?? first),
    clues: [{ call: first }, { call }],
  };
}

/** Returns a record's last write to a dependency, if it succeeded. */
export function storingCallOf({ calls }: Pick<LastHop, "calls">): Call | undefined {
  const call = calls.findLast(({ operation }) => !READS.has(operation));
  return call && isStoring(call) ? call : undefined;
}

/** Whether a call is a write that has succeeded. Plain TCP never counts, because its responses are not parsed. */
function isStoring(call: Call): boolean {
  const { operation, effect, protocol } = call;
  return !READS.has(operation) && effect === "applied" && protocol !== "tcp" && !hasFailed(call);
}

/** Returns the database that has stored an input, if it is an outbox: a neighbouring input's row was updated or deleted there. */
export function outboxOf({ activity }: Evidence, hop: LastHop): string | undefined {
  const stored = hop.source === undefined ? hop.calls.find(isStoring) : undefined;
  const hasRelay = [hop.previous, hop.next]
    .flatMap((input) => activity.callsOf(input ?? -1))
    .some(({ endpoint, operation }) => endpoint === stored?.endpoint && CHANGES.has(operation));
  return hasRelay ? stored?.endpoint : undefined;
}

/** Returns the last statement that has changed or deleted a record after it was stored, if that has taken effect. */
export function markingCallOf({ calls }: LastHop): Call | undefined {
  const call = calls.findLast(({ operation }) => CHANGES.has(operation));
  if (call === undefined) return undefined;
  const writes = calls.filter(
    ({ endpoint, operation }) => endpoint === call.endpoint && !READS.has(operation),
  );
  const effects = writes.map(({ effect }) => effect);
  const index = writes.lastIndexOf(call);
  const before = effects.slice(0, index);
  const since = effects.slice(index);
  // If a later write to the same database has failed, that write is the missing output.
  const isMark = before.includes("applied") && since.includes("applied") && !since.includes("none");
  return isMark ? call : undefined;
}

/** Recognizes a transaction that wrote its rows before that of a neighbouring input did, and committed after it. */
export function lateWriteOf(evidence: Evidence, hop: LastHop): LastEvent | undefined {
  const call = storingCallOf(hop);
  const written = hop.calls.findLast(({ effect }) => effect === "uncommitted");
  if (call === undefined || written === undefined) return undefined;
  // Check both neighbours: inputs are numbered in the order of acceptance, which may differ from the order of their
  // commits.
  const overtaker = [hop.previous, hop.next]
    .flatMap((input) => evidence.activity.callsOf(input ?? -1))
    .find(
      (other) =>
        isSameOperation(call, other) &&
        other.effect === "applied" &&
        written.timeMs < other.startMs &&
        other.timeMs < call.timeMs,
    );
  if (overtaker === undefined) return undefined;
  return {
    facts: { lastSeen: "stored", event: "overtaken", call: nameOf(call) },
    timeMs: call.timeMs,
    fault: faultBehindCall(evidence, call),
    clues: [{ call: written }, { otherCall: overtaker }, { call }],
  };
}

export function lastEventOfCall(evidence: Evidence, call: Call): LastEvent {
  const isOpen = call.effect === "uncommitted" && !hasFailed(call);
  const isUndone = isOpen || (call.operation === "COMMIT" && call.effect !== "applied");
  const event = call.status === null ? "no-response" : "error";
  return {
    facts: {
      lastSeen: isUndone ? "transaction" : "write",
      call: nameOf(call),
      ...(isOpen ? { event: "rollback", error: null } : { event, error: call.status }),
    },
    timeMs: endOf(call),
    fault: faultBehindCall(evidence, call),
    clues: [{ call }],
  };
}

/** Returns the last event of a send whose record no consumer can read. */
export function lastEventOfSend(evidence: Evidence, send: Send): LastEvent {
  const { outcome, error, transactionalId, arrivalMs, resultMs: timeMs } = send;
  const clues = [{ timeMs: arrivalMs }, { timeMs }];
  if (outcome === "acknowledged") {
    const facts: LastEvent["facts"] =
      transactionalId === null
        ? { lastSeen: "topic", event: "nothing" }
        : { lastSeen: "transaction", event: "rollback", api: "Produce" };
    return { facts, timeMs, clues, fault: null };
  }
  const lastSeen = isUncommitted(evidence, send) ? "transaction" : "write";
  return {
    facts: { lastSeen, event: error === null ? "no-response" : "error", api: "Produce", error },
    timeMs,
    clues,
    fault: faultBehindFailure(evidence, send),
  };
}

/**
 * Whether a send is part of a transaction that is aborted or still open. A failed send does not imply that: only the
 * client knows of the failure, and the coordinator commits the other records if the client requests it.
 */
export function isUncommitted({ transactions }: Evidence, send: Send): boolean {
  return send.transactionalId !== null && !transactions.isCommitted(send, send.arrivalMs);
}

/** Whether a write's transaction was never committed. A `COMMIT` carries the ids of its transaction, so it would follow in `calls`. */
function isRolledBack(call: Call, calls: readonly Call[]): boolean {
  return (
    call.effect === "uncommitted" &&
    !READS.has(call.operation) &&
    call === calls.findLast(({ endpoint }) => endpoint === call.endpoint)
  );
}

function spanOf(timesMs: readonly number[] = []): [firstMs: number, lastMs: number] {
  return [timesMs[0] ?? Infinity, timesMs.at(-1) ?? -Infinity];
}

function isSameOperation(a: Call, b: Call): boolean {
  return a.endpoint === b.endpoint && a.operation === b.operation;
}
