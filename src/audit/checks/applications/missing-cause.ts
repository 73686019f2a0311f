// Explains each missing record by what happened in the last part of the application that it reached (its `LastHop`).
import { partitionPoint } from "../../../base/binary-search.ts";
import { idHistoriesOf } from "../evidence/id-histories.ts";
import type { LastHop, LastHops } from "../evidence/last-hops.ts";
import { causeOf, type NonDelivery } from "../results/non-delivery.ts";
import { explainTooLarge } from "../findings/failure-cause.ts";
import type { ObservedNonDelivery } from "./last-seen.ts";
import type { Explanation, Tally } from "../findings/findings.ts";
import { clientFix, generalFix } from "../findings/fix.ts";
import { fixOf } from "../findings/principles.ts";
import { explainRepetition } from "../findings/repetition-cause.ts";
import { explainFirstStart, explainResumption } from "../brokers/skipped.ts";
import { isGivenUp } from "../evidence/share-records.ts";
import { spanAdderOf } from "./queue-facts.ts";

/** An input that has not arrived. */
export interface MissingInput extends ObservedNonDelivery {
  readonly hop: LastHop;
  /**
   * The `lost`, `abandoned` or `skipped` finding that already counts the same record. It has nothing to do with the option
   * `known`.
   */
  readonly known: Tally | undefined;
}

/** Returns a function that explains each of the missing records in `all`. */
export function explainerOf(
  hops: LastHops,
  all: readonly MissingInput[],
  areIdsVisible: boolean,
): (missing: MissingInput) => Explanation {
  const isReplaced = replacementTestOf(hops);
  // If older records were dropped too, or a fault was involved, an open batch does not explain the newest ones.
  const isDropping = all.some(
    ({ facts, hop, fault }) => isUneventful(facts) && (hop.next !== undefined || fault !== null),
  );
  const withSpan = spanAdderOf(all);
  const refine = (missing: MissingInput): MissingInput => {
    if (missing.facts.ending === "exhausted") return { ...missing, facts: withSpan(missing.facts) };
    if (isReplaced(missing)) return asReplaced(missing);
    if (isDropping || !isNewest(missing)) return missing;
    return { ...missing, facts: { ...missing.facts, isNewest: true } };
  };
  return (missing) =>
    explainWithoutLastHop(hops, missing, areIdsVisible) ??
    explainByItself(hops, missing) ??
    explainRemoval(hops, missing) ??
    explain(hops, refine(missing));
}

function isNewest({ facts, hop: { previous, passedMs, next } }: MissingInput): boolean {
  const isCommitted = facts.lastSeen === "fetched" && facts.ending === "committed";
  const isLast = previous !== undefined && next === undefined && passedMs === Infinity;
  return isCommitted && isLast && isUneventful(facts);
}

function isUneventful({ event, ending }: NonDelivery): boolean {
  return ending !== "exited" && (event === "nothing" || event === "no-fault");
}

/**
 * Returns a function that tells whether a sink has another record in the place of a missing one: a neighbour, or one of
 * the same offset commit, has arrived more than once, although no failure, restart or redelivery has repeated it.
 */
function replacementTestOf(hops: LastHops): (missing: MissingInput) => boolean {
  const { evidence, arrivals } = hops;
  const repeated = arrivals.sinks
    .flatMap(({ repeats, topic }) =>
      Array.from(idHistoriesOf(evidence, arrivals, [...repeats.keys()])).flatMap(
        ([input, history]) => {
          const acceptedMs = arrivals.deliveries.acceptedMs[input] ?? 0;
          const reason = explainRepetition(evidence, { input, acceptedMs }, history, topic);
          return reason === undefined && !arrivals.deliveries.repeated.has(input) ? input : [];
        },
      ),
    )
    .sort((a, b) => a - b);
  const commitsMs = new Set(repeated.flatMap((input) => hops.fedRecordOf(input)?.commitMs ?? []));
  return ({ known, hop: { input, source, previous = input, next = input } }) =>
    known?.incident.kind !== "lost" &&
    source?.commitMs !== undefined &&
    !isGivenUp(source.outcome) &&
    source.fetchesMs.length > 0 &&
    (commitsMs.has(source.commitMs) ||
      (repeated[partitionPoint(repeated, (each) => each < previous)] ?? Infinity) <= next);
}

/** Explains a record as replaced by a duplicate of its neighbour. That needs no fault, so any fault at that time is left out. */
function asReplaced(missing: MissingInput): MissingInput {
  const facts = { lastSeen: "fetched", event: "replaced", ending: "committed" } as const;
  const clues = missing.clues.filter((clue) => "timeMs" in clue);
  return { ...missing, facts, clues, fault: null, known: undefined };
}

/** Explains a record that was rejected as too large. An application may drop those on purpose, so they get a separate finding. */
function explainByItself(
  { evidence }: LastHops,
  { hop: { write } }: MissingInput,
): Explanation | null {
  return write === undefined ? null : explainTooLarge(evidence, write.send);
}

/** Explains a record that its topic no longer has, although the cluster has not lost it. */
function explainRemoval(
  { arrivals }: LastHops,
  { hop: { source }, known }: MissingInput,
): Explanation | undefined {
  if (source === undefined || known !== undefined) return undefined;
  const { log, offset, fetchesMs } = source;
  const isUnread = fetchesMs.length === 0 || arrivals.isSinkTopic(log.topic);
  if (!isUnread || log.slotAt(offset) !== "absent") return undefined;
  return { fault: null, cause: { code: "removed-from-topic" }, fix: generalFix("keep-records") };
}

function explain(hops: LastHops, missing: MissingInput): Explanation {
  const { evidence, arrivals } = hops;
  const { hop, known, fault, clues } = missing;
  const { input, source, write } = hop;
  const atBrokers = known?.incident.explanation ?? explainLateStart(hops, missing);
  if (atBrokers !== undefined && !("ending" in atBrokers.cause)) return atBrokers;
  const hasFewerOutputs =
    isUneventful(missing.facts) &&
    arrivals.deliveries.expectedSinks.some((sink) => sink.finalCount(input) > 0);
  const facts: NonDelivery = {
    ...missing.facts,
    retries: atBrokers && "retries" in atBrokers.cause ? atBrokers.cause.retries : undefined,
    hasFewerOutputs,
  };
  const fix = fixOf(evidence, facts, {
    consumer: source?.clientId,
    progress: source?.progress,
    producer: write?.send.clientId,
    fault,
  });
  return { fault, cause: causeOf(facts), fix, proof: { input, clues } };
}

/**
 * Explains a record that a consumer has skipped at its start. `findSkipped` misses that if the group has not committed, or if
 * an earlier consumer has fetched the record.
 */
function explainLateStart(
  { evidence }: LastHops,
  { hop: { source, passedMs }, facts }: MissingInput,
): Explanation | undefined {
  if (source === undefined || facts.lastSeen === "stored") return undefined;
  // A partition of a share group has no owner that could resume past a delivered record.
  if (source.fetchesMs.length > 0)
    return source.outcome ? undefined : explainResumption(evidence, source, passedMs);
  const member = evidence.consumers.memberThatJumpedPast(source.log, source.offset);
  if (member === undefined) return undefined;
  const fix = clientFix(evidence, member.clientId, ["earliest"]);
  const cause = { code: "reset-to-end", hadCommitted: false } as const;
  return explainFirstStart(evidence, source, member) ?? { fault: null, cause, fix };
}

/**
 * Explains two special cases: an input that was not accepted but is in some sink, and a run whose ids cannot be found in
 * any request or call. Otherwise returns undefined.
 */
function explainWithoutLastHop(
  { arrivals }: LastHops,
  { hop: { input }, facts, fault, known }: MissingInput,
  areIdsVisible: boolean,
): Explanation | undefined {
  // A dual write: the application rejected the input, but one of its writes took effect. Only an outbox makes them atomic.
  if (arrivals.statusOf(input).reason === "dual-write" && known?.incident.kind !== "lost")
    return { fault, cause: { code: "dual-write" }, fix: generalFix("use-outbox") };
  if (areIdsVisible || facts.lastSeen !== "accepted" || !isUneventful(facts)) return undefined;
  return { fault, cause: { code: "ids-not-visible" }, fix: generalFix() };
}
