// Explains the missing records together, so that one mistake gives one error.
import { groupBy } from "../../../base/group-by.ts";
import { partitionPoint } from "../evidence/collections.ts";
import type { Trail, Trails } from "../evidence/trails.ts";
import { causeOf, type Fate } from "../fate.ts";
import { explainTooLarge } from "./failure-cause.ts";
import type { Reading } from "./fate.ts";
import type { Explanation, Tally } from "./findings.ts";
import { clientFix, generalFix } from "./fix.ts";
import { fixOf } from "./principles.ts";

/** An input that has not arrived. */
export interface Absentee extends Reading {
  readonly trail: Trail;
  /** The finding at the brokers that has the same record. */
  readonly known: Tally | undefined;
}

/**
 * Returns a function that explains each of these records. A record whose own trail proves nothing shares the fate of one
 * in the same unbroken series of losses whose trail does, or else of one that has vanished without any fault.
 * A record that a copy of another has replaced prefers the latter, if both were last seen at the same place.
 */
export function explainerOf(
  trails: Trails,
  all: readonly Absentee[],
  areIdsVisible: boolean,
): (absentee: Absentee) => Explanation {
  const { deliveries } = trails.arrivals;
  const seriesOf = ({ trail }: Absentee) => `${deliveries.partitionOf(trail.input)} ${trail.next}`;
  const series = [...groupBy(all, seriesOf)];
  const quiet = series
    .filter(([, members]) => !members.some((each) => isProven(each) || hasExited(each)))
    .flatMap(([, members]) => members.filter(({ fate }) => fate.event === "no-fault"));
  const unprovoked = groupBy(quiet, ({ fate }) => fate.lastSeen);
  // An application that replaces records without a fault also does so during one.
  const isReplaced = replacementTestOf(trails);
  const replacesRecords = quiet.filter(isReplaced).length > quiet.length / 2;
  const models = new Map(
    series.map(([key, members]) => [
      key,
      // The loss of a record by the cluster says nothing about what the application did with its neighbours.
      members.find((each) => isProven(each) && each.known?.incident.kind !== "lost") ??
        members.find(hasExited),
    ]),
  );

  // The relay cannot order commits that are a millisecond apart, nor find the calls of an input that was not accepted.
  const late = all.find(({ fate }) => fate.event === "overtaken");
  const mayBeLate = ({ fate, trail }: Absentee): boolean =>
    fate.lastSeen === "stored" || deliveries.unaccepted.has(trail.input);

  return (absentee) => {
    if (late !== undefined && !isProven(absentee) && mayBeLate(absentee))
      return explain(trails, late);
    return explainWithoutTrail(trails, absentee, areIdsVisible) ?? explainByTrail(absentee);
  };

  function explainByTrail(absentee: Absentee): Explanation {
    if (!isProven(absentee)) return explainLike(absentee, models.get(seriesOf(absentee)));
    return explainByItself(trails, absentee) ?? explainLike(absentee, absentee);
  }

  function explainLike(absentee: Absentee, model: Absentee | undefined): Explanation {
    const { fate, known } = absentee;
    const other = unprovoked.get(fate.lastSeen)?.[0];
    const isAlike = replacesRecords && isReplaced(absentee) && known?.incident.kind !== "lost";
    if (other === undefined || (model !== undefined && !isAlike))
      return explain(trails, model ?? absentee);
    const instead = replacesRecords ? "next-record" : undefined;
    return explain(trails, fate.event === "no-fault" ? absentee : other, instead);
  }
}

function isProven({ isCircumstantial, known }: Absentee): boolean {
  return !isCircumstantial || known !== undefined;
}

function isUneventful({ event, ending }: Fate): boolean {
  return ending !== "exited" && (event === "nothing" || event === "no-fault");
}

function hasExited({ fate }: Absentee): boolean {
  return fate.ending === "exited";
}

/** Returns a function that tells whether a neighbour of a record, or one of the same offset commit, has arrived more than once. */
function replacementTestOf(trails: Trails): (absentee: Absentee) => boolean {
  const repeated = trails.arrivals.sinks
    .flatMap(({ repeats }) => [...repeats.keys()])
    .sort((a, b) => a - b);
  const commitsMs = new Set(repeated.flatMap((input) => trails.fedRecordOf(input)?.commitMs ?? []));
  return ({ trail: { input, source, previous = input, next = input } }) =>
    (source?.commitMs !== undefined && commitsMs.has(source.commitMs)) ||
    (repeated[partitionPoint(repeated, (each) => each < previous)] ?? Infinity) <= next;
}

/** An oversized record may be dropped on purpose, so it has its own finding, which the option `known` can name. */
function explainByItself({ evidence }: Trails, { trail: { write } }: Absentee): Explanation | null {
  return write === undefined ? null : explainTooLarge(evidence, write.send);
}

function explain(trails: Trails, absentee: Absentee, instead?: Fate["instead"]): Explanation {
  const [{ evidence, arrivals }, { trail, known, fault, clues }] = [trails, absentee];
  const { input, source, write } = trail;
  const atBrokers = known?.incident.explanation ?? explainLateStart(trails, absentee);
  if (atBrokers !== undefined && !("ending" in atBrokers.cause)) return atBrokers;
  const isPartial =
    isUneventful(absentee.fate) &&
    arrivals.deliveries.expectedSinks.some((sink) => sink.finalCount(input) > 0);
  const fate: Fate = {
    ...absentee.fate,
    retries: atBrokers && "retries" in atBrokers.cause ? atBrokers.cause.retries : undefined,
    instead: isPartial ? "fewer-outputs" : instead,
  };
  const fix = fixOf(evidence, fate, {
    consumer: source?.clientId,
    progress: source?.progress,
    producer: write?.send.clientId,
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
