import type { Deliveries } from "../../checks/inputs/deliveries.ts";
import type { Trace, TraceStep } from "../model/types.ts";
import type { TalliedFinding, Tally } from "../../checks/findings/findings.ts";
import { faultsTouching } from "../../checks/findings/nearby-fault.ts";
import { isDependencyFault } from "../../../faults/model/plan.ts";
import { stallsOf } from "../../checks/results/cause.ts";
import { describeLastRequest } from "../causes/non-delivery-text.ts";
import { list } from "../text/grammar.ts";
import { quote } from "../text/values.ts";
import type { Evidence } from "../../checks/evidence/evidence.ts";
import type { Arrivals } from "../../checks/evidence/arrivals.ts";
import type { LogIndex } from "../../checks/evidence/log-index.ts";
import { withCallsAndClues } from "./clue-steps.ts";
import { nameOf, readLedgerSteps } from "./ledger-steps.ts";
import { findSubjects, type Subject } from "./subjects.ts";

/** The max number of faults, and of leader changes, that a trace shows besides the finding's own fault. */
const MAX_CLUSTER_STEPS = 4;
/** The max time from a lost write to a leader election that the trace shows as its possible cause. */
const FAILOVER_MS = 30_000;
/** A fault that is shorter than this, such as a kill, is shown without its duration. */
const BRIEF_MS = 250;

const SLOT_REMARKS = {
  committed: "",
  marker: "",
  absent: ", until retention or compaction removed it",
  aborted: ", in an aborted transaction",
  open: ", in a transaction that is still open",
} as const;

/** Picks one affected record for each finding, and returns its trace: the events that concern it, in order, and where it ended up. */
export function traceFindings(
  evidence: Evidence,
  findings: readonly TalliedFinding[],
  arrivals: Arrivals | null,
): { finding: TalliedFinding; id: string | undefined; trace: Trace }[] {
  if (findings.length === 0) return [];
  const deliveries = arrivals?.deliveries ?? null;
  const subjects = findSubjects(evidence, findings, arrivals);
  const ledgerSteps = readLedgerSteps(evidence, new Set(subjects.map(({ history }) => history)));
  const inputOf = ({ id }: Subject) =>
    id === undefined ? undefined : arrivals?.matcher.indexOf(id);
  return subjects.map((subject) => {
    const index = inputOf(subject);
    const recordSteps = withCallsAndClues(
      evidence,
      deliveries,
      { ...subject.tally.incident.explanation, input: index },
      [
        ...acceptanceOf(evidence, deliveries, index),
        ...(ledgerSteps.get(subject.history) ?? []),
        ...stallSteps(subject.tally),
        ...checkSteps(subject.tally),
      ],
    ).sort(byTime);
    const steps = [
      ...recordSteps,
      ...faultSteps(evidence, subject, recordSteps),
      ...leaderSteps(evidence, subject),
    ];
    const outcome = outcomeOf(evidence, subject, deliveries, index);
    const trace = { record: labelOf(subject), steps: steps.sort(byTime), outcome };
    return { finding: subject.finding, id: subject.id, trace };
  });
}

function stallSteps({ incident, endMs }: Tally): TraceStep[] {
  const { cause } = incident.explanation;
  if (cause.code === "blocked" && cause.isSkipped) {
    const text = "Holdfast stopped the blocked application, and moved its group past this record.";
    return [{ kind: "stall", timeMs: endMs, text }];
  }
  return stallsOf(cause).flatMap((stall): TraceStep[] => {
    const { process, lastRequest, lastProgressMs } = stall;
    const text = `Process ${quote(process)} made progress for the last time.`;
    const progress = { kind: "stall", timeMs: lastProgressMs, text } as const;
    if (lastRequest === null) return [progress];
    return [
      { kind: "attempt", timeMs: lastRequest.timestampMs, text: describeLastRequest(stall) },
      progress,
    ];
  });
}

function checkSteps({ incident: { wrongOutput } }: Tally): TraceStep[] {
  if (wrongOutput === undefined) return [];
  const { lastPassMs, result } = wrongOutput;
  return [
    { kind: "check", timeMs: lastPassMs, text: "The check passed for the last time." },
    { kind: "check", timeMs: result.timeMs, text: `The check still ${result.status}.` },
  ];
}

function byTime(a: TraceStep, b: TraceStep): number {
  return a.timeMs - b.timeMs;
}

function labelOf({ id, key, offset, tally }: Subject): string {
  const { log } = tally.incident;
  if (id !== undefined) return `id ${id}`;
  if (tally.incident.kind === "wrong-output") return "the output";
  if (log === null) return "the pending work";
  const location =
    offset === undefined ? `for ${nameOf(log)}` : `at offset ${offset} of ${nameOf(log)}`;
  return `the record ${key === null ? "" : `with key ${quote(key)} `}${location}`;
}

function acceptanceOf(
  evidence: Evidence,
  deliveries: Deliveries | null,
  index: number | undefined,
): TraceStep[] {
  if (deliveries === null || deliveries.source === null || index === undefined) return [];
  if (deliveries.variants.get(index) === "aborted") return [];
  const { acceptedMs, source } = deliveries;
  const failure = deliveries.unaccepted.get(index);
  if (failure !== undefined) {
    const text = `It was sent (${source.name}), but not accepted: ${failure.error}.`;
    return [{ kind: "accepted", timeMs: failure.timeMs, text }];
  }
  const response = source.isFed && source.topic === null ? responseOf(evidence, index) : undefined;
  const text = `It was accepted (${source.name})${response === undefined ? "." : ` with the response ${response}`}`;
  return [{ kind: "accepted", timeMs: acceptedMs[index] ?? 0, text }];
}

/**
 * Returns the application's response to a fed input, whose body may report an error despite a successful status. Only a few
 * responses are ever quoted, so this reads the timeline again instead of keeping them all in memory.
 */
function responseOf({ source }: Evidence, input: number): string | undefined {
  let count = 0;
  for (const event of source.runEvents())
    if (event.kind === "input" && count++ === input) return event.response;
  return undefined;
}

/** Returns the trace steps for the finding's fault, and for the latest other faults that were active during `recordSteps`. */
function faultSteps(
  evidence: Evidence,
  { tally }: Subject,
  recordSteps: readonly TraceStep[],
): TraceStep[] {
  const { fault } = tally.incident.explanation;
  const fromMs = recordSteps[0]?.timeMs ?? tally.startMs;
  const toMs = recordSteps.at(-1)?.timeMs ?? tally.startMs;
  // If the trace has the record's calls to a dependency, they already show which dependency faults hit it. Do not list
  // those again.
  const hasCalls = recordSteps.some(({ kind }) => kind === "call");
  const others = faultsTouching(evidence, tally.incident.log ?? undefined, fromMs, toMs).filter(
    (each) => each !== fault && !(hasCalls && isDependencyFault(each)),
  );
  return [...(fault === null ? [] : [fault]), ...others.slice(-MAX_CLUSTER_STEPS)].map(
    ({ description, startMs, endMs }) => {
      const duration =
        endMs === null ? "until the audit" : `for ${((endMs - startMs) / 1000).toFixed(1)} s`;
      const isBrief = (endMs ?? Infinity) - startMs < BRIEF_MS;
      const text = isBrief ? `${description}.` : `${description} (${duration}).`;
      return { kind: "fault", timeMs: startMs, text };
    },
  );
}

/** Returns a trace step for the leader election that followed each acknowledged write that is missing from the final log. */
function leaderSteps({ cluster }: Evidence, { history }: Subject): TraceStep[] {
  const elections = history.attempts.flatMap(({ send, isMissing }) => {
    const epoch = cluster.stateAt(send, send.resultMs)?.leaderEpoch ?? -1;
    const next = cluster
      .statesOf(send)
      .find(
        ({ leader, leaderEpoch }) =>
          leader !== null && leaderEpoch > epoch && (!cluster.isSampled || leader !== send.nodeId),
      );
    return isMissing && next !== undefined && next.timeMs - send.resultMs <= FAILOVER_MS
      ? [next]
      : [];
  });
  return [...new Set(elections)].slice(0, MAX_CLUSTER_STEPS).map((state) => ({
    kind: "election",
    timeMs: state.timeMs,
    text: cluster.isSampled
      ? `The proxy learned that node ${state.leader} was the leader of ${nameOf(state)}.`
      : `Node ${state.leader} became the leader of ${nameOf(state)}${state.isUnclean ? " in an unclean election" : ""}.`,
  }));
}

/** Returns the closing sentences of a trace, which say where the record is in the final logs and in the sinks. */
function outcomeOf(
  evidence: Evidence,
  subject: Subject,
  deliveries: Deliveries | null,
  index: number | undefined,
): string {
  const { omittedCount } = subject.history;
  const { kind } = subject.tally.incident;
  const sentences = describeLogs(evidence, subject);
  if (omittedCount > 0) sentences.push(`The trace leaves out ${omittedCount} of its attempts.`);
  if (deliveries !== null && index !== undefined)
    sentences.push(describeArrivals(deliveries, index));
  if (kind === "stalled" || kind === "wrong-output")
    sentences.push("The run stopped waiting for progress.");
  if (kind === "reordered") sentences.push("A later record is ahead of it.");
  return [...new Set(sentences)].join(" ");
}

function describeLogs({ logs }: Evidence, { history, tally, offset, id }: Subject): string[] {
  const { attempts, copies } = history;
  const sentences = copies.map(
    (copy) =>
      `${nameOf(copy.log)} has it at offset ${copy.offset}${SLOT_REMARKS[copy.log.slotAt(copy.offset)]}.`,
  );
  for (const { send, index, isMissing } of attempts) {
    const log = logs.of(send);
    if (log === undefined || copies.some((copy) => copy.log === log)) continue;
    if (isMissing) sentences.push(describeDisplaced(log, send.baseOffset + index));
    else if (!attempts.some((other) => other.isMissing && logs.of(other.send) === log))
      sentences.push(`${nameOf(log)} does not have it.`);
  }
  if (sentences.length > 0) return sentences;
  if (id !== undefined) return attempts.length === 0 ? ["No request to a broker shows it."] : [];
  const { log } = tally.incident;
  return log === null || offset === undefined ? [] : [describeDisplaced(log, offset)];
}

function describeDisplaced(log: LogIndex, offset: number): string {
  if (log.isCompacted && log.isGap(offset))
    return `${nameOf(log)} does not have it, nor a later record with its key.`;
  const content = offset < log.endOffset ? "has another record at" : "ends before";
  return `${nameOf(log)} does not have it: the log ${content} offset ${offset}.`;
}

function describeArrivals({ sinks }: Deliveries, index: number): string {
  const arrivals = sinks.flatMap(({ name, kinds, contents }) => {
    const digests = contents?.digests.filter((_, at) => contents.inputs[at] === index) ?? [];
    if (digests.length === 0) return [];
    const lacking = kinds.filter((_, kind) => !digests.includes(kind));
    const remark = lacking.length === 0 ? "" : ` (not as ${lacking.join(" or ")})`;
    return `${digests.length === 1 ? "once" : `${digests.length} times`} in ${name}${remark}`;
  });
  if (arrivals.length > 0) return `It arrived ${list(arrivals)}.`;
  return `It did not arrive in ${list(sinks.map(({ name }) => name))}.`;
}
