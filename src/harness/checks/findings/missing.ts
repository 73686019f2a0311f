import { FEED_CLIENT_ID } from "../../timeline/run-events.ts";
import type { Send } from "../evidence/sends.ts";
import type { FindingKind, LastSeen } from "../types.ts";
import { endOf } from "../calls.ts";
import type { Arrivals } from "../evidence/arrivals.ts";
import type { Evidence } from "../evidence/evidence.ts";
import {
  type IdentifiedAttempt,
  isReadable,
  type Journey,
  journeysOf,
} from "../evidence/journeys.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import type { LedgerFault } from "../../timeline/source.ts";
import { explainNeighbour, findPassedOver } from "./blocked.ts";
import { explainFailedCall } from "./call-cause.ts";
import type { RunEvidence } from "./check.ts";
import { explainTooLarge } from "./failure-cause.ts";
import type { Explanation, Findings, Incident, Tally } from "./findings.ts";
import { type Sighting, Sightings } from "./last-seen.ts";
import { explainLoss, severityOfLoss } from "./loss-cause.ts";
import {
  asDualWrite,
  explainRejected,
  explainReusedId,
  explainUnconsumed,
  explainUnreadable,
  explainUnsent,
} from "./missing-cause.ts";
import { faultNear, isInterruption } from "./nearby-fault.ts";
import { tallyOfStall } from "./stalled.ts";

/** The number of arrived ids that are looked up to learn whether the ids can be found in records. */
const SAMPLE_COUNT = 20;

/** The place at which an id was last seen, in the terms of a finding. */
interface Place extends Pick<Incident, "log" | "clientId" | "group" | "unnamedTopic"> {
  readonly offset: number | null;
  readonly timeMs: number;
  /** The finding at the brokers that has the same record. */
  readonly known: Tally | undefined;
  readonly explain: () => Explanation;
}

const NOWHERE = { log: null, clientId: null, group: null, offset: null, known: undefined };

/**
 * Accounts for each required or excused id that has not arrived, exactly once: as `missing`, as pending in a `stalled`
 * application, or as an input that the cluster has `lost`.
 */
export function findMissing(evidence: Evidence, run: RunEvidence, findings: Findings): void {
  const { arrivals, failOn } = run;
  if (arrivals === null) return;
  excuseSkippedProbes(evidence, arrivals, findings);
  addAbsentIds(evidence, run, arrivals, findings);
  if (!arrivals.isFinal) return;
  findPassedOver(evidence, run, findings);
  // The application had not accepted the other abandoned writes, or has delivered them in another way.
  if (!failOn.includes("abandoned")) findings.discard("abandoned");
}

/** A new group that starts at the end of the log skips the probes before it, and may. */
function excuseSkippedProbes(
  { logs }: Evidence,
  { deliveries }: Arrivals,
  findings: Findings,
): void {
  for (const log of logs.all.filter(({ topic }) => topic === deliveries.source?.topic)) {
    for (const { replaced } of findings.talliesOf(log, "skipped")) {
      for (const [index, offset] of deliveries.offsets.entries()) {
        if (deliveries.partitions[index] === log.partition && !deliveries.isRequired(index))
          replaced.add(offset);
      }
    }
  }
}

/** Leaves out the records that are in a sink: they do not show what became of an id's other outputs. */
function withoutArrived(arrivals: Arrivals, journey: Journey): Journey {
  const arrived = journey.copies.filter(
    (copy) => isReadable(copy) && arrivals.isSinkTopic(copy.log.topic),
  );
  const identities = arrived.map(({ log, offset }) => log.identityAt(offset));
  return {
    ...journey,
    attempts: journey.attempts.filter(({ identity }) => !identities.includes(identity)),
    copies: journey.copies.filter((copy) => !arrived.includes(copy)),
  };
}

function addAbsentIds(
  evidence: Evidence,
  { stalls, lagStalls, failOn }: RunEvidence,
  arrivals: Arrivals,
  findings: Findings,
): void {
  const { deliveries, newestArrived, uncertain, isFinal, timedOut } = arrivals;
  const certain = [...arrivals.absent, ...arrivals.excused]
    .filter((index) => (isFinal || timedOut.has(index)) && !uncertain.has(index))
    .sort((a, b) => a - b);
  if (certain.length === 0) return;
  const isReused = (index: number): boolean => deliveries.withSameId(index).length > 1;
  const absent = certain.filter((index) => !isReused(index));
  const sightings = new Sightings(evidence, arrivals);
  const missing = new MissingRecords(evidence, arrivals, findings);
  for (const index of certain.filter(isReused)) missing.addReused(index);
  const onHealthyCluster = stalls.filter(({ downNode }) => downNode === undefined);
  const stall = onHealthyCluster.find(({ resumedAt }) => resumedAt === undefined);
  const stallOf = (index: number, journey: Journey, { known, group }: Place): Tally | null => {
    if (known?.incident.kind === "lost") return null;
    // The restart of a stalled process loses the input that was waiting in its memory.
    const ended = onHealthyCluster.find(
      ({ firstWaiting = Infinity, resumedAt = 0 }) => firstWaiting <= index && index < resumedAt,
    );
    if (ended !== undefined) return tallyOfStall(evidence, stalls, ended, findings);
    if (stall !== undefined) {
      const isPending = index > newestArrived || sightings.isAwaitingCommit(journey);
      return isPending ? tallyOfStall(evidence, stalls, stall, findings) : null;
    }
    const lagStall = lagStalls.find((each) => each.group === group);
    return lagStall !== undefined && sightings.isAwaitingCommit(journey)
      ? tallyOfStall(evidence, [lagStall], lagStall, findings)
      : null;
  };
  const sample = arrivals.sinks.flatMap(({ inputs }) => inputs.slice(0, SAMPLE_COUNT));
  missing.areIdsVisible =
    !evidence.source.hasMissingEvents &&
    [...journeysOf(evidence, arrivals, sample)].some(([, { attempts }]) => attempts.length > 0);
  for (const [index, whole] of journeysOf(evidence, arrivals, absent)) {
    missing.areIdsVisible ||= whole.attempts.length > 0 && !evidence.source.hasMissingEvents;
    const isPartial = deliveries.sinks.some((sink) => sink.finalCount(index) > 0);
    const journey = isPartial ? withoutArrived(arrivals, whole) : whole;
    const sighting = sightings.of(journey);
    if (sighting.lastSeen === "acknowledged" && missing.addIfLostInput(index, sighting.attempt))
      continue;
    const place = {
      ...missing.placeOf(index, sighting),
      unnamedTopic: sightings.unnamedTopicOf(journey),
    };
    const pending = stallOf(index, journey, place);
    if (pending !== null) pending.addId(deliveries.ids[index], null, place.timeMs);
    else missing.add(index, sighting.lastSeen, place, failOn);
  }
}

/** Adds absent ids to their findings. */
class MissingRecords {
  /** Whether the ledger has shown any id, so that its silence about another means something. */
  areIdsVisible = false;
  readonly #evidence: Evidence;
  readonly #arrivals: Arrivals;
  readonly #findings: Findings;
  /** The last id so far that was never sent. Ids are added in the order of their acceptance. */
  #lastUnsent: { readonly index: number; readonly fault: LedgerFault | null } | undefined;

  constructor(evidence: Evidence, arrivals: Arrivals, findings: Findings) {
    this.#evidence = evidence;
    this.#arrivals = arrivals;
    this.#findings = findings;
  }

  /** Adds an input that the cluster has lost after it had acknowledged the feed's write. */
  addIfLostInput(index: number, { send, index: position, isMissing }: IdentifiedAttempt): boolean {
    const log = this.#evidence.logs.of(send);
    if (send.clientId !== FEED_CLIENT_ID || !isMissing || log === undefined) return false;
    const offset = send.baseOffset + position;
    const tally = tallyOfLostInput(this.#evidence, this.#findings, { log, send, offset });
    tally.addId(this.#arrivals.deliveries.ids[index], offset, send.arrivalMs);
    return true;
  }

  /** The records with a reused id may be those of another input, so they show nothing about this one. */
  addReused(index: number): void {
    const { deliveries } = this.#arrivals;
    const timesMs = deliveries.withSameId(index).map((each) => deliveries.acceptedMs[each] ?? 0);
    const timeMs = deliveries.acceptedMs[index] ?? 0;
    const explain = () => explainReusedId(this.#evidence, timesMs);
    this.add(index, "never-sent", { ...NOWHERE, timeMs, explain }, []);
  }

  placeOf(index: number, sighting: Sighting): Place {
    const evidence = this.#evidence;
    const timeMs = this.#arrivals.deliveries.acceptedMs[index] ?? 0;
    if (sighting.lastSeen === "never-sent") {
      const fault = this.#faultBehindUnsent(index, timeMs);
      const explain = () =>
        explainFailedCall(evidence, index, timeMs, null) ??
        explainUnsent(evidence, fault, {
          areIdsVisible: this.areIdsVisible,
          isAmongLast: index > this.#arrivals.newestArrived,
        });
      return { ...NOWHERE, timeMs, explain };
    }
    if ("attempt" in sighting) return this.#placeOfAttempt(sighting.attempt);
    const { log, offset, clientId, group } = sighting;
    const known = this.#findings.tallyAt(log, "skipped", offset);
    const explain = () =>
      (sighting.lastSeen === "committed"
        ? explainFailedCall(evidence, index, timeMs, sighting)
        : undefined) ?? explainUnconsumed(evidence, sighting, timeMs);
    return { log, clientId, group, offset, timeMs, known, explain };
  }

  add(index: number, lastSeen: LastSeen, place: Place, failOn: readonly FindingKind[]): void {
    const { log, clientId, group, offset, timeMs, unnamedTopic } = place;
    const { ids } = this.#arrivals.deliveries;
    const lacking = this.#arrivals.sinksLacking(index);
    const { status, reason } = this.#arrivals.statusOf(index);
    const { known, explanation } = this.#explain(index, place, reason === "dual-write");
    // Only the ledger shows that an input had left the memory for a topic on the way, where a group has committed past it.
    const wasInKafka = reason === "in-memory" && lastSeen === "committed";
    const severity = status === "required" || wasInKafka ? "error" : "warning";
    const tally = this.#findings.tally({
      kind: "missing",
      severity,
      isEndToEnd: true,
      lastSeen,
      sameRecordsAs: known?.incident.kind,
      log,
      clientId,
      group,
      explanation,
      missingFrom: lacking.map(({ name }) => name),
      isPartial: lacking.some((sink) => sink.finalCount(index) > 0),
      unnamedTopic,
    });
    tally.addId(ids[index], offset, timeMs);
    if (known?.incident.kind !== "abandoned" || failOn.includes("abandoned")) return;
    this.#findings
      .tally({ ...known.incident, severity, isEndToEnd: true })
      .addId(ids[index], null, timeMs);
  }

  /** An application may give up the write of an input that it does not accept. The harm of a dual write is the other write. */
  #explain(index: number, { known, explain }: Place, isDualWrite: boolean) {
    const explanation =
      known?.incident.explanation ?? explainNeighbour(this.#arrivals.deliveries, index, explain());
    return isDualWrite && known?.incident.kind !== "lost"
      ? { known: undefined, explanation: asDualWrite(explanation) }
      : { known, explanation };
  }

  /** An application may discard its input long after a fault, so consecutive ids keep the fault of the first. */
  #faultBehindUnsent(index: number, acceptedMs: number): LedgerFault | null {
    // The application still had the input when its last call ended.
    const call = this.#evidence.failedCalls.abandoned(index);
    const near = faultNear(this.#evidence, call === undefined ? acceptedMs : endOf(call));
    const earlier = this.#lastUnsent?.index === index - 1 ? this.#lastUnsent.fault : null;
    const fault = near !== null && isInterruption(near) ? near : (earlier ?? near);
    this.#lastUnsent = { index, fault };
    return fault;
  }

  #placeOfAttempt({ send, index, isMissing }: IdentifiedAttempt): Place {
    const evidence = this.#evidence;
    const { clientId, arrivalMs: timeMs } = send;
    const log = evidence.logs.of(send) ?? null;
    if (send.outcome === "acknowledged") {
      const offset = send.baseOffset < 0 ? null : send.baseOffset + index;
      const known = isMissing ? this.#sentBy("lost", log, clientId, timeMs) : undefined;
      const explain = () => explainUnreadable(evidence, send);
      return { log, clientId, group: null, offset, timeMs, known, explain };
    }
    const tooLarge = explainTooLarge(evidence, send);
    if (tooLarge !== null) {
      const explain = () => tooLarge;
      return { log, clientId, group: null, offset: null, timeMs, known: undefined, explain };
    }
    // Under acks=0, a record that the broker has rejected counts as lost.
    const known = this.#sentBy(send.acks === 0 ? "lost" : "abandoned", log, clientId, timeMs);
    const explain = () => explainRejected(evidence, send);
    return { log, clientId, group: null, offset: null, timeMs, known, explain };
  }

  /** Returns the finding at the brokers about the records that a client sent at that time. */
  #sentBy(
    kind: FindingKind,
    log: LogIndex | null,
    clientId: string,
    timeMs: number,
  ): Tally | undefined {
    return this.#findings
      .talliesOf(log, kind)
      .find(
        ({ incident, startMs, endMs }) =>
          incident.clientId === clientId && startMs <= timeMs && timeMs <= endMs,
      );
  }
}

/** Returns the finding for an input that the cluster has lost after it had acknowledged the feed's write. */
export function tallyOfLostInput(
  evidence: Evidence,
  findings: Findings,
  { log, send, offset }: { readonly log: LogIndex; readonly send: Send; readonly offset: number },
): Tally {
  const { nodeId, acks, resultMs: timeMs } = send;
  return findings.tally({
    kind: "lost",
    severity: severityOfLoss(evidence, log, timeMs),
    isEndToEnd: true,
    log,
    clientId: null,
    group: null,
    explanation: explainLoss(evidence, { log, offset, nodeId, acks, timeMs }),
  });
}
