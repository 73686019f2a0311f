import { FEED_CLIENT_ID } from "../../../timeline/run-events.ts";
import type { Send } from "../evidence/sends.ts";
import type { Arrivals } from "../evidence/arrivals.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Attempt } from "../evidence/histories.ts";
import { isReadable, type IdHistory, idHistoriesOf } from "../evidence/id-histories.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { type LastHop, LastHops } from "../evidence/last-hops.ts";
import type { Stall } from "../results/liveness.ts";
import { findPassedOver } from "./blocked.ts";
import type { RunEvidence } from "../findings/check.ts";
import { explainTooLarge } from "../findings/failure-cause.ts";
import { readNonDelivery } from "./last-seen.ts";
import {
  type Explanation,
  Findings,
  type Incident,
  type TalliedFinding,
  type Tally,
} from "../findings/findings.ts";
import { explainLoss, severityOfLoss } from "../brokers/loss-cause.ts";
import { type MissingInput, explainerOf } from "./missing-cause.ts";
import { tallyOfStall } from "./stalled.ts";

/** The number of arrived ids that are looked up to learn whether the ids can be found in records. */
const SAMPLE_COUNT = 20;

/** A missing input, with the partition, offset and client that its finding names. */
interface LocatedInput
  extends MissingInput, Pick<Incident, "log" | "clientId" | "group" | "unnamedTopic"> {
  readonly offset: number | null;
  readonly timeMs: number;
}

/**
 * Counts each input that is known never to have arrived in one finding: `missing`, `stalled` if it was waiting in a stalled
 * application, or `lost` if the cluster lost the feed's write.
 */
export function findMissing(evidence: Evidence, run: RunEvidence, findings: Findings): void {
  const { arrivals, failOn } = run;
  if (arrivals === null) return;
  excuseSkippedProbes(evidence, arrivals, findings);
  addAbsentIds(evidence, run, arrivals, findings);
  if (!arrivals.isFinal) return;
  findPassedOver(evidence, run, findings);
  // The remaining `abandoned` writes did no harm: their input was not accepted, or has reached the sinks in another way.
  if (!failOn.includes("abandoned")) findings.discard("abandoned");
}

/**
 * Predicts the `missing` findings for the inputs that a failed run did not wait for: those that much later input has
 * overtaken, and that no topic will deliver again. It does not change `findings`.
 */
export function findLikelyLosses(
  evidence: Evidence,
  arrivals: Arrivals,
  findings: Findings,
): TalliedFinding[] {
  const { deliveries, uncertain, isFinal, unawaited } = arrivals;
  const inputs = [...unawaited].filter(
    (input) => isFinal && !uncertain.has(input) && deliveries.isLongOvertaken(input),
  );
  return predictMissing(evidence, arrivals, findings, inputs);
}

/** Returns the `missing` findings that these absent inputs will have unless they still arrive. It does not change `findings`. */
export function predictMissing(
  evidence: Evidence,
  arrivals: Arrivals,
  findings: Findings,
  inputs: readonly number[],
): TalliedFinding[] {
  if (inputs.length === 0) return [];
  const hops = new LastHops(evidence, arrivals);
  const likely = new Findings();
  // An uncommitted record will be delivered again, but only if the application uses Kafka's offset commits at all.
  const { logs, consumers, transactions } = evidence;
  const hasCommits = logs.all.some((log) => consumers.progressOn(log, transactions).length > 0);
  const missing = [...historiesOfAbsent(hops, inputs)]
    .filter(([, history]) => !(hasCommits && hops.isAwaitingCommit(history)))
    .map(([input, history]) => locate(hops, input, history, findings));
  const explain = explainerOf(hops, missing, areIdsVisible(hops, inputs));
  for (const each of missing)
    addMissing(arrivals, { failOn: [] }, { ...each, explanation: explain(each) }, likely);
  return likely.finish(() => "error");
}

/** Removes the probes and other optional inputs from the `skipped` findings. A new group may start at the log end, after them. */
function excuseSkippedProbes(
  { logs }: Evidence,
  { deliveries }: Arrivals,
  findings: Findings,
): void {
  for (const log of logs.all.filter(({ topic }) => topic === deliveries.source?.topic)) {
    for (const { replaced } of findings.talliesOf(log, "skipped")) {
      for (const [input, offset] of deliveries.offsets.entries()) {
        if (deliveries.partitions[input] === log.partition && !deliveries.isRequired(input))
          replaced.add(offset);
      }
    }
  }
}

/** Leaves out the records that are in a sink: they do not show what became of an id's other outputs. */
function withoutArrived(arrivals: Arrivals, history: IdHistory): IdHistory {
  const arrived = history.copies.filter(
    (copy) => isReadable(copy) && arrivals.isSinkTopic(copy.log.topic),
  );
  const identities = arrived.map(({ log, offset }) => log.identityAt(offset));
  return {
    ...history,
    attempts: history.attempts.filter(({ identity }) => !identities.includes(identity)),
    copies: history.copies.filter((copy) => !arrived.includes(copy)),
  };
}

function* historiesOfAbsent({ evidence, arrivals }: LastHops, inputs: readonly number[]) {
  for (const [input, whole] of idHistoriesOf(evidence, arrivals, inputs)) {
    const isPartial = arrivals.deliveries.sinks.some((sink) => sink.finalCount(input) > 0);
    yield [input, isPartial ? withoutArrived(arrivals, whole) : whole] as const;
  }
}

function addAbsentIds(
  evidence: Evidence,
  run: RunEvidence,
  arrivals: Arrivals,
  findings: Findings,
): void {
  const { deliveries, uncertain, isFinal, timedOut, unawaited } = arrivals;
  const absent = arrivals.absent.filter(
    (input) => (isFinal || timedOut.has(input)) && !uncertain.has(input),
  );
  if (absent.length === 0) return;
  const hops = new LastHops(evidence, arrivals);
  const stallTallies = new Map<Stall, Tally>();
  const missing: LocatedInput[] = [];
  for (const [input, history] of historiesOfAbsent(hops, absent)) {
    const located = locate(hops, input, history, findings);
    if (unawaited.has(input) && !wasSkipped(located)) continue;
    if (addIfLostInput(hops, located.hop, findings)) continue;
    const stall = stallOf(hops, run, located, history);
    if (stall === undefined) missing.push(located);
    else {
      const tally = stallTallies.getOrInsertComputed(stall, () =>
        tallyOfStall(evidence, run, stall, findings),
      );
      tally.addId(deliveries.ids[input], null, located.timeMs);
      findings.byInput.set(input, tally);
    }
  }
  if (missing.length === 0) return;
  const explain = explainerOf(hops, missing, areIdsVisible(hops, absent));
  for (const each of missing)
    addMissing(arrivals, run, { ...each, explanation: explain(each) }, findings);
}

/** Whether the input's group has committed past it without fetching it. No wait would have brought it. */
function wasSkipped({ known, group }: LocatedInput): boolean {
  return known?.incident.kind === "skipped" && known.incident.group === group;
}

/** Whether ids can be found in requests or calls at all. Only then does the absence of an id show that it was never sent. */
function areIdsVisible({ evidence, arrivals }: LastHops, absent: readonly number[]): boolean {
  const sample = [absent, ...arrivals.sinks.map(({ inputs }) => inputs)].flatMap((inputs) =>
    inputs.slice(0, SAMPLE_COUNT),
  );
  return (
    !evidence.source.hasMissingEvents &&
    [...idHistoriesOf(evidence, arrivals, sample)].some(
      ([input, { attempts }]) => attempts.length + evidence.activity.callsOf(input).length > 0,
    )
  );
}

/** Returns the stall in which an absent input is pending, if it is. */
function stallOf(
  hops: LastHops,
  { stalls, lagStalls }: RunEvidence,
  { hop: { input }, known, group }: LocatedInput,
  history: IdHistory,
): Stall | undefined {
  if (known?.incident.kind === "lost") return undefined;
  const onHealthyCluster = stalls.filter(({ downNode }) => downNode === undefined);
  // Input that was lost from memory when the run restarted a stalled process counts toward that stall, not as a separate
  // loss.
  const ended = onHealthyCluster.find(
    ({ isRestarted = false, firstWaiting = Infinity, resumedAt = 0 }) =>
      isRestarted && firstWaiting <= input && input < resumedAt,
  );
  if (ended !== undefined) return ended;
  const lasting = onHealthyCluster.find(({ resumedAt }) => resumedAt === undefined);
  if (lasting !== undefined) {
    const isPending = input > hops.arrivals.newestArrived || hops.isAwaitingCommit(history);
    return isPending ? lasting : undefined;
  }
  return lagStalls.find((each) => each.group === group && hops.isAwaitingCommit(history));
}

function locate(
  hops: LastHops,
  input: number,
  history: IdHistory,
  findings: Findings,
): LocatedInput {
  const hop = hops.of(input, history);
  const observed = readNonDelivery(hops, hop);
  const { source, write } = hop;
  const { ending, event } = observed.facts;
  const nowhere: LocatedInput = {
    ...observed,
    hop,
    timeMs: hop.acceptedMs,
    unnamedTopic: hops.unnamedTopicOf(history),
    log: null,
    offset: null,
    clientId: null,
    group: null,
    known: undefined,
  };
  const isCommitted = source?.commitMs !== undefined && source.fetchesMs.length > 0;
  const isInterrupted =
    observed.fault !== null && (ending === "exited" || event === "second-attempt");
  // Locate the loss at the failed write, unless an interruption left that write without a response after its input was
  // committed. The early commit is then the mistake, so locate the loss at the input record.
  if (write !== undefined && !(isCommitted && isInterrupted && lacksResponse(write.send)))
    return { ...nowhere, ...locateWrite(hops.evidence, write, findings) };
  if (source === undefined) return nowhere;
  const { log, offset, clientId, progress } = source;
  const known = findings.tallyAt(log, "skipped", offset);
  return { ...nowhere, log, offset, clientId, group: progress?.group ?? null, known };
}

function lacksResponse({ outcome, error }: Send): boolean {
  return outcome !== "acknowledged" && error === null;
}

function locateWrite(evidence: Evidence, { send, index, isMissing }: Attempt, findings: Findings) {
  const { clientId, arrivalMs: timeMs } = send;
  const log = evidence.logs.of(send) ?? null;
  const isAcknowledged = send.outcome === "acknowledged";
  const hasFinding = isAcknowledged ? isMissing : explainTooLarge(evidence, send) === null;
  // Under acks=0, a record that the broker has rejected counts as lost.
  const known = findings
    .talliesOf(log, isAcknowledged || send.acks === 0 ? "lost" : "abandoned")
    .find(
      ({ incident, startMs, endMs }) =>
        hasFinding && incident.clientId === clientId && startMs <= timeMs && timeMs <= endMs,
    );
  const offset = isAcknowledged && send.baseOffset >= 0 ? send.baseOffset + index : null;
  return { log, offset, clientId, timeMs, known };
}

function addMissing(
  arrivals: Arrivals,
  { failOn }: Pick<RunEvidence, "failOn">,
  located: LocatedInput & { readonly explanation: Explanation },
  findings: Findings,
): void {
  const { hop, facts, log, clientId, group, offset, timeMs, unnamedTopic, explanation } = located;
  const id = arrivals.deliveries.ids[hop.input];
  const lacking = arrivals.sinksLacking(hop.input);
  const { reason } = arrivals.statusOf(hop.input);
  // Do not link a dual write to the `abandoned` finding. To give up a write for a rejected input is fine; the one that
  // succeeded is not.
  const known = explanation.cause.code === "dual-write" ? undefined : located.known?.incident;
  const severity = "error";
  const tally = findings.tally({
    kind: "missing",
    severity,
    isEndToEnd: true,
    lastSeen: facts.lastSeen,
    isUnaccepted: reason === "dual-write",
    sameRecordsAs: known?.kind,
    log,
    clientId,
    group,
    explanation,
    missingFrom: lacking.map(({ name }) => name),
    isPartial: lacking.some((sink) => sink.finalCount(hop.input) > 0),
    unnamedTopic,
  });
  tally.addId(id, offset, timeMs);
  findings.byInput.set(hop.input, tally);
  if (known?.kind !== "abandoned" || failOn.includes("abandoned")) return;
  findings.tally({ ...known, severity, explanation, isEndToEnd: true }).addId(id, null, timeMs);
}

/** Adds an input that the cluster has lost after it had acknowledged the feed's write. */
function addIfLostInput(
  { evidence, arrivals }: LastHops,
  { input, write }: LastHop,
  findings: Findings,
): boolean {
  const log = write && evidence.logs.of(write.send);
  if (write?.send.clientId !== FEED_CLIENT_ID || !write.isMissing || log === undefined)
    return false;
  const { send } = write;
  const offset = write.send.baseOffset + write.index;
  const tally = tallyOfLostInput(evidence, findings, { log, send, offset });
  tally.addId(arrivals.deliveries.ids[input], offset, send.arrivalMs);
  findings.byInput.set(input, tally);
  return true;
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
