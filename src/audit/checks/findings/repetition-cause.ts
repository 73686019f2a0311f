// Explains a duplicate by the events between its two writes, such as an error, a process exit or a rebalance.
import { FEED_CLIENT_ID } from "../../../timeline/run-events.ts";
import { endOf } from "../evidence/share-records.ts";
import { type Call, hasFailed, isDelayed, nameOf } from "../processes/calls.ts";
import type { Fix } from "../results/cause.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { attemptBehind } from "../evidence/histories.ts";
import { isReadable, type IdHistory } from "../evidence/id-histories.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import type { Send } from "../evidence/sends.ts";
import type { LastHop } from "../evidence/last-hops.ts";
import type { DeliveryEnd } from "../results/non-delivery.ts";
import { causeOfRepetition, type Repetition } from "../results/repetition.ts";
import { TIMES } from "../common/times.ts";
import { faultBehindFailure } from "./failure-cause.ts";
import type { Clue, Explanation } from "./findings.ts";
import { clientFix, generalFix } from "./fix.ts";
import {
  faultBehindCall,
  faultBehindExit,
  faultsTouching,
  isInterruption,
} from "./nearby-fault.ts";
import { READS } from "./writes.ts";

/** Two outputs of one input, and what happened to the first. */
interface Pair extends Pick<Explanation, "fault"> {
  readonly facts: Omit<Repetition, "between">;
  readonly fromMs: number;
  readonly toMs: number;
  readonly clues: readonly Clue[];
  /** The send of the first output, if the outputs went to a topic. */
  readonly send?: Send;
}

/** Two fetches of one record by one group. `process` has made the first, and `clientId` the second. */
interface Redelivery extends Pick<Pair, "fromMs" | "toMs">, Pick<Repetition, "isCommitted"> {
  readonly log?: LogIndex;
  readonly process?: string | undefined;
  readonly clientId?: string;
  /** Set for a share group: why it has delivered the record again. */
  readonly endedBy?: DeliveryEnd | undefined;
}

/** An explanation, and the client id of the consumer that has fetched the input again, if one has. */
export interface ConsumerExplanation extends Explanation {
  readonly consumer?: string | undefined;
}

/**
 * Explains a duplicate in a sink. It looks for two writes or fetches of the input with a failure, exit or redelivery
 * between them, starting with the first topic that the application wrote. Returns undefined if there are none.
 */
export function explainRepetition(
  evidence: Evidence,
  { input, acceptedMs }: Pick<LastHop, "input" | "acceptedMs">,
  history: IdHistory,
  sinkTopic: string | null,
): ConsumerExplanation | undefined {
  const redeliveries = redeliveriesOf(evidence, history, sinkTopic);
  const written = pairsInTopics(evidence, history, sinkTopic);
  const inSink = written.find(({ send }) => send?.topic === sinkTopic)?.send;
  // Fall back to pairs of fetches, for outputs that no broker or relay has seen, and for two members that had the record at
  // once.
  const fetched = redeliveries.map(({ fromMs, toMs }): Pair => ({
    fromMs,
    toMs,
    facts: { event: "nothing" },
    fault: null,
    clues: [],
  }));
  const called = sinkTopic === null ? pairsOfCalls(evidence, input) : [];
  const circumstantial = written.map((pair) => withNeighbour(evidence, pair, acceptedMs));
  for (const pair of [...written, ...called, ...fetched.toReversed(), ...circumstantial]) {
    const redelivery = redeliveries.find(
      ({ log, toMs }) => log?.topic !== pair.send?.topic && pair.fromMs < toMs && toMs <= pair.toMs,
    );
    const { cause, fault, clues } = readBetween(evidence, pair, redelivery);
    if (cause.between === "nothing") continue;
    const fix = fixOfRepetition(evidence, cause, inSink && (pair.send ?? inSink), redelivery);
    return { cause, fault, fix, proof: { input, clues }, consumer: redelivery?.clientId };
  }
  return undefined;
}

/** Reads what came between two outputs. Returns the cause, with its fault and its evidence. */
export function readBetween(evidence: Evidence, pair: Pair, redelivery: Redelivery | undefined) {
  const reading = (between: Repetition["between"], fault: Pair["fault"], ...clues: Clue[]) => ({
    cause: causeOfRepetition({ ...pair.facts, between, isCommitted: redelivery?.isCommitted }),
    fault,
    clues: [...pair.clues, ...clues, { timeMs: (redelivery ?? pair).toMs }],
  });
  const exit = exitWithin(evidence, pair, redelivery?.process);
  if (exit !== undefined)
    return reading("exit", faultBehindExit(evidence, exit) ?? pair.fault, { exit });
  if (redelivery === undefined)
    return reading(pair.facts.event === "nothing" ? "nothing" : "retry", pair.fault);

  const { log, fromMs, toMs, endedBy } = redelivery;
  const faultsSince = (timeMs: number) => faultsTouching(evidence, log, timeMs, toMs);
  // A member goes on working until it learns of a rebalance, so that may have begun before the first output.
  const interruption = faultsSince(pair.fromMs - TIMES.faultReachMs).findLast(isInterruption);
  const fault = pair.fault ?? interruption ?? faultsSince(fromMs)[0] ?? null;
  if (endedBy !== undefined) return reading(endedBy, fault);
  const rebalanceMs =
    log && evidence.owners.rebalancesMsOf(log).find((each) => fromMs <= each && each <= toMs);
  return rebalanceMs === undefined
    ? reading("redelivery", fault)
    : reading("rebalance", fault, { rebalanceMs });
}

/** Returns an exit between the two outputs: of the process that wrote the first or, if that is not known, of any process. */
function exitWithin({ activity }: Evidence, { send, fromMs, toMs }: Pair, reader?: string) {
  const writer = send ? activity.processOf("Produce", send, send.resultMs) : reader;
  return activity.exits.find(
    ({ timeMs, process }) => fromMs <= timeMs && timeMs <= toMs && process === (writer ?? process),
  );
}

/** Returns the fix for a duplicate. `send` is undefined for a sink outside Kafka, where Kafka transactions do not help. */
export function fixOfRepetition(
  evidence: Evidence,
  { between, api, isCommitted }: Repetition,
  send: Send | undefined,
  redelivery: Redelivery | undefined,
): Fix {
  if (between === "nothing" || (api === "EndTxn" && between !== "exit")) return generalFix();
  if (between === "lock-expiry") return generalFix("idempotent-sink", "finish-within-lock");
  // No transaction can include the acknowledgement of a share consumer.
  if (send === undefined || redelivery?.endedBy !== undefined) return generalFix("idempotent-sink");
  if (redelivery === undefined || isCommitted === true) return generalFix();
  return send.transactionalId === null
    ? clientFix(evidence, send.clientId, ["transactions"])
    : { changes: ["offsets-in-transaction"], library: evidence.clients.libraryOf(send.clientId) };
}

export function pairOfSends(evidence: Evidence, send: Send, { arrivalMs: toMs }: Send): Pair {
  const { arrivalMs: fromMs, error } = send;
  const pair = (facts: Pair["facts"], fault: Pair["fault"] = null): Pair => {
    const clues = [{ timeMs: send.resultMs }, { timeMs: toMs }];
    return { facts: { api: "Produce", ...facts }, fault, fromMs, toMs, send, clues };
  };
  if (
    send.transactionalId !== null &&
    evidence.transactions.commitTimeOf(send, fromMs, fromMs) === null
  )
    return pair(
      { api: "EndTxn", event: "no-response" },
      faultsTouching(evidence, evidence.logs.of(send), fromMs, toMs)[0],
    );
  const fault = faultBehindFailure(evidence, send);
  if (send.outcome !== "acknowledged") return pair(failureOf(error), fault);
  return send.faultId === null
    ? pair({ event: "nothing" })
    : pair({ event: "late-response" }, fault);
}

/**
 * Marks a pair as `neighbour-failed` if another batch of its producer has failed since `sinceMs`. A `send()` call with
 * several batches fails as a whole, so the application may repeat those that had succeeded.
 */
export function withNeighbour(evidence: Evidence, pair: Pair, sinceMs: number): Pair {
  const { send, facts, toMs } = pair;
  const failure = send && evidence.producers.lastFailureBefore(send.clientId, toMs);
  if (facts.event !== "nothing" || failure === undefined || failure.resultMs < sinceMs) return pair;
  const fault =
    evidence.cluster.requestFault(failure.faultId) ??
    faultsTouching(evidence, undefined, sinceMs, failure.resultMs).at(-1);
  return { ...pair, facts: { ...facts, event: "neighbour-failed" }, fault: fault ?? null };
}

/** Returns the successive writes of an id to each topic. It skips topics that lead to no sink, such as changelogs. */
function pairsInTopics(evidence: Evidence, history: IdHistory, sinkTopic: string | null): Pair[] {
  const sends = history.copies
    .filter(isReadable)
    .filter(({ log }) => log.topic === sinkTopic || evidence.consumers.readersOf(log).length > 0)
    .flatMap((copy) => attemptBehind(history, copy)?.send ?? [])
    .filter(({ clientId }) => clientId !== FEED_CLIENT_ID)
    .sort((a, b) => a.arrivalMs - b.arrivalMs);
  return successive([...new Set(sends)], ({ topic }) => topic).map(([first, second]) =>
    pairOfSends(evidence, first, second),
  );
}

/**
 * Returns the successive calls that wrote an input to a dependency. A call that a fault has delayed counts as
 * `late-response`: the client may have timed out without disconnecting, which the relay cannot see.
 */
function pairsOfCalls(evidence: Evidence, input: number): Pair[] {
  const calls = evidence.activity
    .callsOf(input)
    .filter(
      (call) =>
        call.effect !== "none" && call.effect !== "uncommitted" && !READS.has(call.operation),
    )
    .sort((a, b) => a.startMs - b.startMs);
  const eventOf = (call: Call): Pair["facts"] =>
    hasFailed(call)
      ? failureOf(call.status)
      : { event: isDelayed(call) ? "late-response" : "nothing" };
  return successive(calls, (each) => `${each.operation} ${each.endpoint}`).map(
    ([call, second]) => ({
      facts: { call: nameOf(call), ...eventOf(call) },
      fault: faultBehindCall(evidence, call),
      fromMs: call.startMs,
      toMs: second.startMs,
      clues: [{ call }, { call: second }],
    }),
  );
}

/** Returns each time that a group has fetched an id again, from a topic other than its sink. */
export function redeliveriesOf(
  evidence: Evidence,
  { copies }: IdHistory,
  sinkTopic: string | null,
): Redelivery[] {
  const { fetches, consumers, activity, transactions } = evidence;
  const inputs = copies.filter((copy) => copy.log.topic !== sinkTopic && isReadable(copy));
  return inputs.flatMap(({ log, offset }) => {
    const all = fetches
      .of(log, offset)
      .map((each) => ({ ...each, groups: consumers.groupsOf(log, each.clientId) }));
    // Groups that share a client id fetch the record once each.
    if (all.length <= new Set(all.flatMap(({ groups }) => groups)).size) return [];
    return successive(all, ({ groups }) => groups.join()).map(
      ([first, { timeMs, clientId, groups }]) => ({
        log,
        clientId,
        fromMs: first.timeMs,
        toMs: timeMs,
        endedBy: groups
          .flatMap((group) => successive(consumers.deliveriesOf(group, log, offset), () => ""))
          .flatMap(([earlier, next]) => (next.timeMs === timeMs ? endOf(earlier, next) : []))[0],
        process: activity.processOf(
          "Fetch",
          { ...first, topic: log.topic, partition: log.partition },
          first.timeMs,
        ),
        isCommitted:
          groups.length > 0 &&
          groups.every((group) =>
            consumers.hadCommitted(group, { log, offset }, timeMs, transactions),
          ),
      }),
    );
  });
}

function failureOf(error: string | null): Pair["facts"] {
  return { event: error === null ? "no-response" : "error", error };
}

/** Pairs each item with the next one that has the same key. */
function successive<T>(items: readonly T[], keyOf: (item: T) => string): [T, T][] {
  return [...Map.groupBy(items, keyOf).values()].flatMap(([first, ...rest]) =>
    rest.map((item, index): [T, T] => [rest[index - 1] ?? first, item]),
  );
}
