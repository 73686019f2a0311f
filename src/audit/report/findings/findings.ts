import { stallsOf } from "../../checks/results/cause.ts";
import type { TalliedFinding } from "../../checks/findings/findings.ts";
import type { LikelyFinding } from "../../checks/trial/likely-findings.ts";
import type { Stall } from "../../checks/results/liveness.ts";
import { principleOf } from "../../checks/verdict/principle.ts";
import type { FindingKind } from "../../checks/results/types.ts";
import { IRREGULAR_INPUTS } from "../../../faults/scenarios/irregular-input.ts";
import { describeFix } from "../advice/advice.ts";
import { describeCheck } from "./aggregate.ts";
import { describeCause } from "../causes/causes.ts";
import type { ClientBug } from "../advice/client-bug-table.ts";
import { describeClientBug } from "../advice/client-bugs.ts";
import { agree, countOf, list, records } from "../text/grammar.ts";
import { partitionName, quote } from "../text/values.ts";
import type { Doubt, Finding, Trace } from "../model/types.ts";

interface KindWords {
  /** The words of a title, as in "12 acknowledged records lost": what it counts, and what happened to those. */
  readonly noun: string;
  readonly condition: string;
  /** Says what happened. `place` is the finding's partition, such as "orders-0", or else its sink. */
  readonly message: (facts: Facts, place: string) => string;
}

type Facts = TalliedFinding["tally"]["incident"] & { readonly count: number };

/** Returns the words of a finding's title. An input that the sum does not count as accepted is not called so here. */
export function titleWordsOf({
  kind,
  causeCode,
  isUnaccepted,
}: Pick<Finding, "kind" | "causeCode" | "isUnaccepted">): Pick<KindWords, "noun" | "condition"> {
  if (causeCode === "abort-marker-lost") return READABLE_ABORTED;
  if (causeCode === "unusual-passed-over") return DROPPED_UNUSUAL;
  return isUnaccepted === true ? MISSING_UNACCEPTED : FINDING_WORDS[kind];
}

const DROPPED_UNUSUAL = { noun: "unusual record", condition: "dropped" };
const READABLE_ABORTED = { noun: "aborted record", condition: "readable" };
const MISSING_UNACCEPTED = { noun: "unaccepted record", condition: "missing" };

/** The words for each kind of finding. A kind without them does not compile. */
const FINDING_WORDS: Readonly<Record<FindingKind, KindWords>> = {
  missing: {
    noun: "accepted record",
    condition: "missing",
    message: ({
      count,
      missingFrom = [],
      isPartial,
      unnamedTopic,
      isUnaccepted,
      explanation: { cause },
    }) =>
      (isUnaccepted === true
        ? `${records(count, "unaccepted")} reached a sink, but`
        : records(count, cause.code === "unusual-passed-over" ? "unusual" : "accepted")) +
      ` ${isPartial === true ? "had too few outputs" : "never arrived"} in ${list(missingFrom)}.` +
      (unnamedTopic === undefined
        ? ""
        : ` ${agree(count, "Its id was", "Their ids were")} written to ${unnamedTopic}, which the description does not name. ` +
          `If that is a valid outcome, add --or-expect topic:${unnamedTopic}.`),
  },
  "wrong-output": {
    noun: "output",
    condition: "wrong",
    message: ({ wrongOutput }) =>
      `After the recovery, the command of --check ${wrongOutput === undefined ? "failed." : describeCheck(wrongOutput.result)}`,
  },
  stalled: {
    noun: "record",
    condition: "stalled",
    message: (facts) => describeStall(facts) + describeShortenedTimeout(facts),
  },
  blocked: {
    noun: "record",
    condition: "blocking the application",
    message({ log, explanation: { cause } }, place) {
      if (cause.code !== "blocked") return "";
      const outcome = cause.isSkipped
        ? "It went on after Holdfast had moved its group past that record."
        : "The run ended there.";
      return `The application stopped at ${IRREGULAR_INPUTS[cause.variant]}${log === null ? "" : ` in ${place}`}. ${outcome}`;
    },
  },
  lost: {
    noun: "acknowledged record",
    condition: "lost",
    message({ count, isEndToEnd, acks }, place) {
      if (isEndToEnd === true)
        return `The cluster lost ${records(count, "acknowledged input")} of ${place}. No change to the application prevents that.`;
      const subject =
        acks === 0 ? `${records(count)} sent with acks=0` : records(count, "acknowledged");
      return `${subject} ${agree(count, "is", "are")} missing from ${place}.`;
    },
  },
  "read-then-lost": {
    noun: "record",
    condition: "lost after delivery to a consumer",
    message: ({ count }, place) =>
      `${records(count)} that a consumer had received ${agree(count, "is", "are")} no longer in ${place}.`,
  },
  skipped: {
    noun: "record",
    condition: "skipped by a consumer group",
    message: ({ count, group }, place) =>
      `Group ${quote(group ?? "")} committed past ${records(count)} of ${place} that it never fetched.`,
  },
  abandoned: {
    noun: "record",
    condition: "abandoned by a producer",
    message: ({ count }, place) =>
      `${records(count)} for ${place} failed and ${agree(count, "was", "were")} never sent again.`,
  },
  duplicated: {
    noun: "record",
    condition: "duplicated",
    message({ count, isEndToEnd, explanation }, place) {
      if (isEndToEnd === true)
        return `${records(count)} in ${place} ${agree(count, "repeats an id", "repeat ids")} that had already arrived.`;
      const origin =
        explanation.cause.code === "repeated-by-producer"
          ? "a retry stored"
          : "the application sent again";
      return `${records(count)} in ${place} ${agree(count, "is a duplicate", "are duplicates")} that ${origin}.`;
    },
  },
  reordered: {
    noun: "record",
    condition: "stored out of order",
    message: ({ count, isEndToEnd }, place) =>
      isEndToEnd === true
        ? `${records(count)} in ${place} arrived behind records that were accepted later.`
        : `${records(count)} in ${place} ${agree(count, "is", "are")} stored behind records that the same producer sent later.`,
  },
  "aborted-read": {
    noun: "aborted record",
    condition: "delivered to a consumer",
    message({ count, isEndToEnd, explanation }, place) {
      if (isEndToEnd === true)
        return `${records(count, "aborted")} of ${place} reached the application's output.`;
      return explanation.cause.code === "abort-marker-lost"
        ? `A read_committed consumer can read ${records(count, "aborted")} in ${place}.`
        : `A consumer received ${records(count, "aborted")} from ${place}.`;
    },
  },
  "hanging-transaction": {
    noun: "record",
    condition: "in a hanging transaction",
    message: ({ count, explanation: { cause } }, place) =>
      `A transaction with ${records(count)} is open beyond its timeout, and blocks read_committed ` +
      `consumers of ${place}${"firstOffset" in cause ? ` at offset ${cause.firstOffset}` : ""}.`,
  },
  overloaded: {
    noun: "interruption",
    condition: "under a backlog",
    message: ({ count, explanation: { cause } }) =>
      `Process ${quote("process" in cause ? cause.process : "")} ` +
      `${cause.code === "exit-under-backlog" ? "exited" : "was evicted from its group"} ` +
      `${count === 1 ? "once" : `${count} times`} while it worked off a backlog.`,
  },
};

const OVERTAKEN_EARLIER =
  "Later input had overtaken some of them before this step began, so the application may have dropped those earlier.";

/** Puts a finding into words. */
export function describeFinding(
  { tally, mayPrecedeStep = false, ...finding }: TalliedFinding,
  trace: Trace,
  bug?: ClientBug,
): Omit<Finding, "originMs"> {
  const { incident, count } = tally;
  const place =
    partitionName(finding) || (incident.sink ?? "a partition whose log the audit does not have");
  return {
    ...finding,
    message: FINDING_WORDS[finding.kind].message({ ...incident, count }, place),
    causeCode: finding.cause.code,
    cause: [
      describeCause(finding.cause),
      ...(mayPrecedeStep ? [OVERTAKEN_EARLIER] : []),
      ...(bug ? [describeClientBug(bug)] : []),
    ].join(" "),
    fix: describeFix(
      bug?.workaround ? { changes: bug.workaround, library: bug.library } : finding.fix,
      principleOf(finding, finding.cause.code),
    ),
    trace,
  };
}

function describeStall({ count, explanation: { cause } }: Facts): string {
  const stalls = stallsOf(cause);
  const { topic = null, group = null, downNode } = stalls[0] ?? {};
  const lastProgressMs = Math.max(...stalls.map((each) => each.lastProgressMs));
  const durationMs = Math.max(...stalls.map(({ endMs }) => endMs)) - lastProgressMs;
  const names = list(stalls.map((each) => quote(each.process)));
  const subject = `${agree(stalls.length, "Process", "Processes")} ${names}`;
  const duration = `${Math.round(durationMs / 1000)} s`;
  if (cause.code === "out-of-group")
    return `${subject} stayed out of group ${quote(group ?? "")} for ${duration}, with the cluster healthy.`;
  if (cause.code === "input-diverted")
    return `For ${duration} after a fault, new input of a partition arrived only in --or-expect, and not in --expect.`;
  if (cause.code === "right-after-stop")
    return `The command of --check failed for ${duration}, and passed only after the run had stopped the application.`;
  const cluster =
    downNode === undefined
      ? "the cluster healthy in the end"
      : `node ${downNode} down, although other nodes had taken over from it`;
  return (
    `${subject} made no progress for ${duration}, with ` +
    `${count === 0 ? "work" : records(count)} outstanding${topic === null ? "" : ` for ${topic}`} and ${cluster}.` +
    describeLateArrival(count, stalls[0])
  );
}

/** Warns that a stall may be the effect of the user's own `--recovery-timeout`. */
function describeShortenedTimeout({ explanation: { cause } }: Facts): string {
  const shortened = stallsOf(cause)[0]?.shortenedTimeout;
  if (shortened === undefined) return "";
  const { timeoutMs, defaultTimeoutMs } = shortened;
  return (
    ` --recovery-timeout has shortened the wait from ${Math.round(defaultTimeoutMs / 1000)} s to ${timeoutMs / 1000} s.` +
    " A healthy client may need longer, so confirm this stall without that option."
  );
}

/** Explains why a run fails although the sinks have the pending records. */
function describeLateArrival(
  count: number,
  { count: timedOutCount = 0, lateCount = 0, isRestarted = false }: Partial<Stall> = {},
): string {
  if (lateCount === 0) return "";
  const subject =
    lateCount < Math.max(count, timedOutCount)
      ? `Of the ${records(timedOutCount)} outstanding at the timeout, ${lateCount}`
      : agree(count, "It", "They");
  return ` ${subject} arrived only after ${isRestarted ? "the run had restarted the application" : "the wait had run out"}.`;
}

/** For example "Likely finding: 3 accepted records missing after application-crash". */
export function describeLikelyFinding({ kind, count, steps }: LikelyFinding): string {
  const { noun, condition } = FINDING_WORDS[kind];
  const time = steps.length === 0 ? "before any fault" : `after ${list(steps)}`;
  return `Likely finding: ${countOf(count, noun)} ${condition} ${time}`;
}

/** Returns the doubt with which an interrupted run keeps its likely loss. `example` is its best case, if its cause is known. */
export function describeLikelyLoss(loss: LikelyFinding, example: Finding | undefined): Doubt {
  return {
    code: "interrupted",
    reason: `${describeLikelyFinding(loss)}. ${example?.cause ?? ""}`.trim(),
    remedy: example?.fix.text ?? "Run it again, and let it wait for these records.",
  };
}
