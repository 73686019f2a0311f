// Explains each missing record by its own trail.
import { partitionPoint } from "../evidence/collections.ts";
import { journeysOf } from "../evidence/journeys.ts";
import type { Trail, Trails } from "../evidence/trails.ts";
import { causeOf, type Fate } from "../fate.ts";
import { explainTooLarge } from "./failure-cause.ts";
import type { Reading } from "./fate.ts";
import type { Explanation, Tally } from "./findings.ts";
import { clientFix, generalFix } from "./fix.ts";
import { fixOf } from "./principles.ts";
import { explainRepetition } from "./repetition.ts";

/** An input that has not arrived. */
export interface Absentee extends Reading {
  readonly trail: Trail;
  /** The finding at the brokers that has the same record. */
  readonly known: Tally | undefined;
}

/** Returns a function that explains a missing record. */
export function explainerOf(
  trails: Trails,
  areIdsVisible: boolean,
): (absentee: Absentee) => Explanation {
  const isReplaced = replacementTestOf(trails);
  return (absentee) =>
    explainWithoutTrail(trails, absentee, areIdsVisible) ??
    explainByItself(trails, absentee) ??
    explain(trails, isReplaced(absentee) ? asReplaced(absentee) : absentee);
}

function isUneventful({ event, ending }: Fate): boolean {
  return ending !== "exited" && (event === "nothing" || event === "no-fault");
}

/**
 * Returns a function that tells whether a sink has another record in the place of a missing one: a neighbour, or one of
 * the same offset commit, has arrived more than once, although no failure, restart or redelivery has repeated it.
 */
function replacementTestOf(trails: Trails): (absentee: Absentee) => boolean {
  const { evidence, arrivals } = trails;
  const repeated = arrivals.sinks
    .flatMap(({ repeats, topic }) =>
      Array.from(journeysOf(evidence, arrivals, [...repeats.keys()])).flatMap(
        ([input, journey]) => {
          const acceptedMs = arrivals.deliveries.acceptedMs[input] ?? 0;
          const reason = explainRepetition(evidence, { input, acceptedMs }, journey, topic);
          return reason === undefined && !arrivals.deliveries.repeated.has(input) ? input : [];
        },
      ),
    )
    .sort((a, b) => a - b);
  const commitsMs = new Set(repeated.flatMap((input) => trails.fedRecordOf(input)?.commitMs ?? []));
  return ({ known, trail: { input, source, previous = input, next = input } }) =>
    known?.incident.kind !== "lost" &&
    source?.commitMs !== undefined &&
    source.fetchesMs.length > 0 &&
    (commitsMs.has(source.commitMs) ||
      (repeated[partitionPoint(repeated, (each) => each < previous)] ?? Infinity) <= next);
}

/** The copy shows what has become of the record, so a fault at that time is a coincidence. */
function asReplaced(absentee: Absentee): Absentee {
  const fate = { lastSeen: "fetched", event: "replaced", ending: "committed" } as const;
  const clues = absentee.clues.filter((clue) => "timeMs" in clue);
  return { ...absentee, fate, clues, fault: null, known: undefined };
}

/** An oversized record may be dropped on purpose, so it has its own finding, which the option `known` can name. */
function explainByItself({ evidence }: Trails, { trail: { write } }: Absentee): Explanation | null {
  return write === undefined ? null : explainTooLarge(evidence, write.send);
}

function explain(trails: Trails, absentee: Absentee): Explanation {
  const [{ evidence, arrivals }, { trail, known, fault, clues }] = [trails, absentee];
  const { input, source, write } = trail;
  const atBrokers = known?.incident.explanation ?? explainLateStart(trails, absentee);
  if (atBrokers !== undefined && !("ending" in atBrokers.cause)) return atBrokers;
  const hasFewerOutputs =
    isUneventful(absentee.fate) &&
    arrivals.deliveries.expectedSinks.some((sink) => sink.finalCount(input) > 0);
  const fate: Fate = {
    ...absentee.fate,
    retries: atBrokers && "retries" in atBrokers.cause ? atBrokers.cause.retries : undefined,
    hasFewerOutputs,
  };
  const fix = fixOf(evidence, fate, {
    consumer: source?.clientId,
    progress: source?.progress,
    producer: write?.send.clientId,
    fault,
  });
  return { fault, cause: causeOf(fate), fix, proof: { input, clues } };
}

/** A group that has not committed yet has no `skipped` finding. */
function explainLateStart(
  { evidence }: Trails,
  { trail: { source } }: Absentee,
): Explanation | undefined {
  if (source?.fetchesMs.length !== 0) return undefined;
  const clientId = evidence.consumers.clientThatJumpedPast(source.log, source.offset);
  if (clientId === undefined) return undefined;
  const fix = clientFix(evidence, clientId, ["earliest"]);
  return { fault: null, cause: { code: "reset-to-end", hadCommitted: false }, fix };
}

/** Returns the explanation of a record whose trail cannot be trusted or is beside the point, and otherwise undefined. */
function explainWithoutTrail(
  { arrivals }: Trails,
  { trail: { input }, fate, fault, known }: Absentee,
  areIdsVisible: boolean,
): Explanation | undefined {
  // The application has reported the failure, so no retry or flush closes the gap between its two writes.
  if (arrivals.statusOf(input).reason === "dual-write" && known?.incident.kind !== "lost")
    return { fault, cause: { code: "dual-write" }, fix: generalFix("use-outbox") };
  if (areIdsVisible || fate.lastSeen !== "accepted" || !isUneventful(fate)) return undefined;
  return { fault, cause: { code: "ids-not-visible" }, fix: generalFix() };
}
