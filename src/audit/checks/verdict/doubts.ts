import type { LivenessResult } from "../liveness/liveness.ts";
import type { AuditOptions, AuditRequest, FindingKind } from "../results/types.ts";
import type { CodedFinding } from "../findings/findings.ts";
import type { Arrivals } from "../evidence/arrivals.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { doubtDeletedTopics } from "../brokers/deleted-topics.ts";
import { doubtOrder } from "../brokers/reordered.ts";
import { doubtUnevenOutputs } from "../applications/uneven-outputs.ts";
import { stallsOf } from "../results/cause.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import { type CodedDoubt, isAboutWholeRun } from "../findings/doubt.ts";

/** The findings of the checks, and the places that they could not check. */
export interface CheckResults {
  readonly findings: readonly CodedFinding[];
  readonly topicsWithEqualPayloads: ReadonlySet<string>;
  /** The number of records whose last write failed, and that their producer may still retry. */
  readonly unresolvedCount: number;
  /** The groups whose last commit may have been lost. */
  readonly uncheckedGroups: ReadonlySet<string>;
  readonly arrivals: Arrivals | null;
}

/** The results of the earlier checks of a run. */
interface RunResults {
  readonly liveness: LivenessResult;
  readonly hasCheck: boolean;
  readonly deliveries: Deliveries;
  readonly doubts: readonly CodedDoubt[];
}

/** Returns the kinds of finding that the options turn into errors. */
export function failingKindsOf({ failOn = [], guarantee = [] }: AuditOptions): FindingKind[] {
  const kinds = new Set(failOn);
  if (guarantee.includes("exactly-once")) kinds.add("duplicated").add("aborted-read");
  if (guarantee.includes("idempotent")) kinds.add("duplicated");
  if (guarantee.includes("ordered")) kinds.add("reordered");
  if (guarantee.includes("skips-invalid")) kinds.add("blocked");
  return [...kinds];
}

/** Returns a doubt if the ledger lacks the deliveries of a share consumer. */
export function doubtShareGroups({ unrecordedGroups }: Evidence): CodedDoubt[] {
  return unrecordedGroups.size === 0
    ? []
    : [{ code: "share-consumer", groups: [...unrecordedGroups].sort() }];
}

/** Returns the doubts: the gaps in the evidence that prevent a pass even if no finding is an error. */
export function findDoubts(
  evidence: Evidence,
  options: AuditRequest,
  run: RunResults | undefined,
  results: CheckResults,
): CodedDoubt[] {
  const { source } = evidence;
  const { arrivals } = results;
  const doubts = [
    ...(options.topics === undefined ? doubtTraffic(evidence, run, arrivals) : []),
    ...doubtRemoved(evidence),
    ...doubtDeletedTopics(evidence, run),
    // Only an audit without a run has this doubt. After a run, no retry is to come: a failed write is `abandoned`, or its
    // process was stopped or has exited with an error.
    ...(run === undefined ? doubtUnresolved(results.unresolvedCount) : []),
    ...source.incomplete.map((problem) => ({ code: "incomplete-evidence", problem }) as const),
    ...(arrivals === null
      ? [
          ...(run?.hasCheck === true
            ? []
            : [
                ...doubtAbandoned(options, results.findings),
                ...doubtEqualPayloads(options, results.topicsWithEqualPayloads),
              ]),
          ...(failingKindsOf(options).includes("reordered") ? doubtOrder(evidence) : []),
        ]
      : [
          ...doubtArrivals(options, arrivals, run?.doubts ?? []),
          ...doubtUnevenOutputs(evidence, arrivals, failingKindsOf(options)),
        ]),
    ...(run === undefined ? [] : doubtReusedIds(run.deliveries)),
    ...doubtCommits(options, results.uncheckedGroups),
    // A traffic's own count shows whether a failed write was reported to the test.
  ].filter(({ code }) => code !== "failed-writes" || options.trafficStartMs === undefined);
  // Any other doubt says more precisely why nothing was checked.
  if (run === undefined)
    return doubts.length > 0 ? doubts : doubtUnchecked(evidence, options, results.findings);
  return [...doubts, ...doubtUndecided(run, arrivals), ...doubtKnown(results.findings, run)];
}

/**
 * Returns the doubts about inputs that may wait behind an invalid one (`held-up`), or were fed before the application began
 * to read (`unread`). Undecided inputs in a gap of a sink, or of a run that ended early, have other doubts.
 */
function doubtUndecided(run: RunResults, arrivals: Arrivals | null): CodedDoubt[] {
  const { ids, irregular, hasComeThrough } = run.deliveries;
  // The `--check` command is told that held-up input is optional, so its pass does not cover that. Only a group's offsets
  // can.
  const isUnproven = (input: number): boolean =>
    run.deliveries.kindOf(input) === "ordinary" &&
    irregular.isHeldUp(input) &&
    irregular.isCommitted(input) === null;
  const absences =
    arrivals === null
      ? ids.flatMap((_, input) => (run.hasCheck && isUnproven(input) ? "held-up" : []))
      : [...(hasComeThrough ? arrivals.absences.values() : [])];
  return (["held-up", "unread"] as const).flatMap((reason) => {
    const count = absences.filter((each) => each === reason).length;
    return count === 0 ? [] : { code: "undecided", reason, count };
  });
}

/** Returns a doubt if a `known` stall or block has ended the run early. It is no error, but the remaining steps went untested. */
function doubtKnown(findings: readonly CodedFinding[], run: RunResults): CodedDoubt[] {
  if (findings.some(({ severity }) => severity === "error")) return [];
  const hasEndedRun = ({ kind, severity, cause }: CodedFinding): boolean =>
    severity === "known" &&
    (kind === "blocked"
      ? run.deliveries.irregular.givenUpAt !== null
      : stallsOf(cause).some(({ resumedAt }) => resumedAt === undefined));
  return findings.some(hasEndedRun) ? [{ code: "ended-by-known" }] : [];
}

function doubtTraffic(
  { source, producers, consumers }: Evidence,
  run: RunResults | undefined,
  arrivals: Arrivals | null,
): CodedDoubt[] {
  if (consumers.deliveredCount > 0) return [];
  // In a run, the lack of writes is no doubt here, because a fault may stop the application before its first one. Only
  // consumers that fetched and received nothing are, if there is no sink.
  if (run !== undefined) {
    return run.liveness.hasFetched && arrivals === null
      ? [{ code: "no-traffic", hasFetched: true }]
      : [];
  }
  return producers.sentCount === 0 && source.incomplete.length === 0
    ? [{ code: "no-traffic", hasFetched: false }]
    : [];
}

/** Returns a doubt if the audit has checked no record at all, or none in one of the topics of the option `topics`. */
function doubtUnchecked(
  evidence: Evidence,
  { topics: named = [] }: AuditOptions,
  findings: readonly CodedFinding[],
): CodedDoubt[] {
  const { logs, firstAcknowledgedOffsets, producers, consumers } = evidence;
  // A proxy sees no acknowledgement under acks=0.
  const unacknowledged = producers.all().filter(({ acks }) => acks.has(0));
  const isUsed = (log: LogIndex): boolean =>
    consumers.readersOf(log).length > 0 ||
    unacknowledged.some(({ topicId }) => topicId === log.topicId);
  // A test may expect every write to fail. The audit has then checked that none of them was stored.
  const hasFailedWrite = (log: LogIndex): boolean =>
    findings.some(({ kind, topic }) => kind === "abandoned" && topic === log.topic);
  const checked = logs.all.filter(
    (log) =>
      firstAcknowledgedOffsets.has(log) ||
      hasFailedWrite(log) ||
      (log.recordCount() > 0 && isUsed(log)),
  );
  const topics = named.filter((name) => checked.every(({ topic }) => topic !== name));
  return checked.length > 0 && topics.length === 0 ? [] : [{ code: "nothing-checked", topics }];
}

/**
 * Returns a doubt if an offset was acknowledged for two writes, and retention has since deleted it. One write was
 * overwritten, but without the log the audit cannot tell which, or whether a retry stored it again.
 */
function doubtRemoved({ logs, overwrites }: Evidence): CodedDoubt[] {
  return logs.all.flatMap((log) => {
    const [reused] = overwrites.reusedWithin(log, { first: 0, last: log.retainedFrom() - 1 });
    if (reused === undefined) return [];
    return {
      code: "loss-removed",
      topic: log.topic,
      partition: log.partition,
      offset: reused.first,
    };
  });
}

/** Returns the doubts about the final read of the sinks. The general ones are omitted if a doubt of `observed` rules out a pass. */
function doubtArrivals(
  options: AuditOptions,
  arrivals: Arrivals,
  observed: RunResults["doubts"],
): CodedDoubt[] {
  const { absent, isFinal, sinks } = arrivals;
  const doubts = doubtReads(arrivals, observed);
  if (doubts.length > 0 || !observed.every(isAboutWholeRun)) return doubts;
  if (!isFinal && absent.length > 0) return [{ code: "ended-early", pendingCount: absent.length }];
  const isOrderUnchecked =
    failingKindsOf(options).includes("reordered") &&
    !sinks.some((sink) => arrivals.order.compare(sink).hasOrderedPair);
  return isOrderUnchecked ? [{ code: "no-ordered-pair" }] : [];
}

/**
 * Returns the doubts about sinks or accepted ids that could not be read in full. If no input has ever reached the sinks,
 * `Deliveries.doubts` reports the read errors instead.
 */
function doubtReads({ deliveries, gaps }: Arrivals, observed: RunResults["doubts"]): CodedDoubt[] {
  const { source, inputError, hasComeThrough, sinks } = deliveries;
  const doubts = gaps.map(({ sink, gap }): CodedDoubt => {
    if (gap.kind !== "new-form") return { code: "sink-incomplete", sink, gap: gap.kind };
    const { inputs, line, earlierLine } = gap;
    return { code: "new-output-form", sink, count: inputs.length, line, earlierLine };
  });
  if (!hasComeThrough) return doubts;
  if (source?.isFed === false && inputError !== null)
    doubts.push({ code: "no-input", source: source.name, isFed: false, error: inputError });
  if (observed.some((each) => each.code === "sink-unreadable")) return doubts;
  for (const { error } of sinks)
    if (error !== null) doubts.push({ code: "sink-unreadable", error });
  return doubts;
}

/** Returns a doubt if two inputs had the same id, because the output of one could hide the loss of the other. */
function doubtReusedIds({ reused, ids }: Deliveries): CodedDoubt[] {
  const [first] = reused;
  return first === undefined
    ? []
    : [{ code: "reused-id", id: ids[first] ?? "", count: reused.size }];
}

/**
 * Returns a doubt about `abandoned` writes unless the option `failedWrites` states their number. The brokers cannot see
 * whether the application has handled the error.
 */
function doubtAbandoned(
  { failedWrites }: AuditOptions,
  findings: readonly CodedFinding[],
): CodedDoubt[] {
  const abandoned = findings.filter(({ kind }) => kind === "abandoned");
  if (failedWrites !== undefined) {
    const count = recordCountOf(abandoned);
    const { min, max } = expectedFailuresOf(failedWrites);
    return min <= count && count <= max
      ? []
      : [{ code: "failed-writes-differ", count, expectedCount: max }];
  }
  const count = recordCountOf(abandoned.filter(({ severity }) => severity === "warning"));
  return count === 0 ? [] : [{ code: "failed-writes", count, mayRetry: false }];
}

/** Returns the range of the number of failed writes that the option `failedWrites` allows. Both ends are inclusive. */
export function expectedFailuresOf(failedWrites: AuditOptions["failedWrites"]) {
  if (typeof failedWrites === "number") return { min: failedWrites, max: failedWrites };
  return { min: 0, max: failedWrites?.atMost ?? Infinity };
}

function recordCountOf(findings: readonly CodedFinding[]): number {
  return findings.reduce((sum, { count }) => sum + count, 0);
}

function doubtUnresolved(count: number): CodedDoubt[] {
  return count === 0 ? [] : [{ code: "failed-writes", count, mayRetry: true }];
}

function doubtEqualPayloads(options: AuditOptions, topics: ReadonlySet<string>): CodedDoubt[] {
  const kinds = failingKindsOf(options).filter((kind) =>
    ["duplicated", "reordered", "abandoned"].includes(kind),
  );
  if (options.failedWrites !== undefined && !kinds.includes("abandoned")) kinds.push("abandoned");
  if (kinds.length === 0 || topics.size === 0) return [];
  return [{ code: "ambiguous-retries", areRecordsEqual: true, kinds, topics: [...topics].sort() }];
}

function doubtCommits(options: AuditOptions, groups: ReadonlySet<string>): CodedDoubt[] {
  if (!failingKindsOf(options).includes("skipped")) return [];
  return [...groups].sort().map((group) => ({
    code: "incomplete-evidence",
    problem: `Group ${JSON.stringify(group)} could not be checked for skipped records: a fault may have destroyed its last offset commit, and it has not committed since.`,
  }));
}
