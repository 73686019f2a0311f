// Composes the cause for a record that did not arrive: a sentence for what happened where, and one for what made it final.
import type { CallName } from "../../checks/processes/calls.ts";
import type { DeliveryEnd, NonDelivery, QueueFacts } from "../../checks/results/non-delivery.ts";
import type { Stall } from "../../checks/results/liveness.ts";
import { IRREGULAR_INPUTS } from "../../../faults/scenarios/irregular-input.ts";
import { describeError } from "./errors.ts";
import { formatCount, list } from "../text/grammar.ts";
import { formatSeconds, quote } from "../text/values.ts";

type Words<Key extends keyof NonDelivery> = Readonly<
  Record<Extract<NonDelivery[Key], string>, (facts: NonDelivery) => string>
>;

const PLACES: Words<"lastSeen"> = {
  accepted: () => "No write with these records was seen.",
  topic: () => "These records are in their topic, and no consumer fetched them.",
  fetched: () => "The application fetched these records.",
  write: ({ call, api }) => ((call ?? api) ? "" : "The application was writing these records."),
  transaction: () => "These records were written in a transaction that never committed.",
  stored: ({ call }) =>
    `These records were stored${call ? ` in ${call.endpoint}` : ""}, but got no further.`,
};

const EVENTS: Words<"event"> = {
  nothing: ({ ending, markedBy, isNewest, stalls = [] }) =>
    ending === "exited" ||
    ending === "exhausted" ||
    markedBy ||
    isNewest === true ||
    stalls.some(({ lastError }) => lastError !== undefined)
      ? ""
      : "The reason is not known: no failure of theirs was seen.",
  "no-fault": () => "This happens even when no fault is near.",
  error: describeFailure,
  "no-response": describeFailure,
  rollback: () => "",
  "second-attempt": (facts) =>
    "The first attempt to process these records was interrupted halfway. " +
    (facts.call === undefined
      ? "They were delivered again, and the application did not repeat their write."
      : `The second stopped after its ${nameOf(facts)}, which ${facts.error ? `failed with ${describeError(facts.error)}: the record met its own earlier write` : "the first had already made"}.`),
  overtaken: () =>
    "Their transaction committed late: one that wrote its rows after them committed first.",
  rebalance: ({ isInBacklog }) =>
    isInBacklog === true
      ? "They were part of a backlog, and their partition was revoked or assigned in a rebalance at that time."
      : "Their partition was revoked or assigned in a rebalance at that time.",
  replaced: () =>
    "In their place, the sink has a neighbouring record more than once, although nothing has made the application repeat it.",
  "offset-gap": () =>
    "The first of them follows a gap in the offsets, such as a transaction marker or an aborted record leaves.",
  "irregular-input": ({ variant }) =>
    variant ? `They are valid, but came beside ${IRREGULAR_INPUTS[variant]}.` : "",
};

const RETRIES: Readonly<Record<NonNullable<NonDelivery["retries"]>, string>> = {
  "not-retriable": ", which producers do not retry",
  none: ", and the producer did not retry it",
  "used-up": ", and the producer ran out of retries or of time",
  "timed-out": ", and a deadline probably ended the producer's retries",
  "leader-down": ", and the leader stayed down, so the send probably failed after its last retry",
  omitted: ", and the producer gave up sooner than it did for other records",
};

const RELEASES: Readonly<Record<NonNullable<NonDelivery["releasedBy"]>, string>> = {
  commit: "The group had already committed past them",
  acceptance: "The application had already accepted them",
  "own-position": "The application had moved its own position (outside Kafka) past them",
};

const ACCEPTED = "The worker, or its next poll, had already accepted them";

const DELIVERY_ENDS: Readonly<Record<DeliveryEnd, string>> = {
  released: "The worker had released them, and a released record comes back at once.",
  "lock-expiry": "Their locks had expired before the worker acknowledged them.",
  "failed-acknowledgement": "The worker's acknowledgements of them had failed.",
  disconnect: "The worker had exited or disconnected while it held them.",
  "leader-change": "",
};

const DEAD_LETTERS: Readonly<
  Record<NonNullable<QueueFacts["deadLetter"]>["state"], (topic: string) => string>
> = {
  copied: (topic) =>
    `Their copies are in the dead-letter topic ${topic}. If that is a valid outcome, add --or-expect topic:${topic}.`,
  "headers-only": (topic) =>
    `Their dead letters in ${topic} have only headers, and not the record.`,
  "not-written": (topic) =>
    `The broker could not write them to the dead-letter topic ${topic}, and dropped them. Its log says why.`,
  unknown: (topic) =>
    `The audit has not read the dead-letter topic ${topic}, so it cannot tell whether they are there. If that is a valid outcome, add --or-expect topic:${topic}.`,
};

const ENDINGS: Words<"ending"> = {
  committed: ({ releasedBy, hasFewerOutputs, queue }) =>
    releasedBy === undefined
      ? `${queue ? "The worker then accepted" : "The group then committed past"} them${hasFewerOutputs === true ? "" : " without their output"}.`
      : `${queue ? ACCEPTED : RELEASES[releasedBy]}.`,
  rejected: () => "The worker then rejected them, which is final.",
  exhausted: ({ queue: { limit, spanMs = 0 } = {} }) =>
    `Each was delivered ${limit?.count} times within ${formatCount(spanMs)} ms, which is the group's limit, and was then dropped without an error at any client.` +
    (limit?.endedBy === undefined ? "" : ` ${DELIVERY_ENDS[limit.endedBy]}`),
  dropped: ({ releasedBy, lastSeen }) =>
    releasedBy === "own-position" && lastSeen !== "topic"
      ? `${RELEASES[releasedBy]}, and did not process them again.`
      : "The application went on without them.",
  exited: ({ releasedBy = "acceptance", storedIn, lastSeen, queue }) =>
    storedIn !== undefined
      ? `${lastSeen === "stored" ? "" : `They were stored in ${storedIn}. `}The process then ended, and its successor did not send them.`
      : `${queue ? ACCEPTED : RELEASES[releasedBy]} when the process ended with their output unfinished.`,
  looping: () => "The process keeps trying, and gets no further.",
  crashing: () => "The process exits again after each restart.",
  silent: () => "The process stays alive, and does nothing more with them.",
};

const FEWER_OUTPUTS =
  "Some of their outputs arrived, but fewer than each input must have (see --outputs-per-input).";

const NEWEST =
  "No later record of their partition has arrived, so they may still wait in an open batch or window.";

const BACKLOG_OR_REBALANCE =
  "Either the backlog or the rebalance may be the reason. To tell which, run with --faults backlog, which has no rebalance: " +
  "if that loses records too, the application drops them under load.";

export function describeNonDelivery(facts: NonDelivery): string {
  const { lastSeen, event, ending, hasFewerOutputs, markedBy, stalls = [] } = facts;
  if (facts.isJoin === true) {
    return (
      "Each of these ids comes in two records. The group had committed past the first, which was only in memory when " +
      `${ending === "exited" ? "the process ended" : "the group rebalanced"}. The second then found nothing to join.`
    );
  }
  const isNamed = ({ lastError }: Stall): boolean =>
    facts.call !== undefined && lastError?.error === facts.error;
  const { deadLetter } = facts.queue ?? {};
  const eventSentence = EVENTS[event](facts);
  const end = markedBy === undefined ? ENDINGS[ending](facts) : describeMark(markedBy, ending);
  return [
    PLACES[lastSeen](facts),
    ...(event === "no-fault" ? [end, eventSentence] : [eventSentence, end]),
    deadLetter ? DEAD_LETTERS[deadLetter.state](deadLetter.topic) : "",
    facts.isNewest === true ? NEWEST : "",
    facts.isInBacklog === true ? BACKLOG_OR_REBALANCE : "",
    hasFewerOutputs === true ? FEWER_OUTPUTS : "",
    ...stalls.flatMap((stall) => [
      describeLastRequest(stall),
      isNamed(stall) ? "" : describeLastError(stall),
    ]),
  ]
    .filter((sentence) => sentence !== "")
    .join(" ");
}

function describeMark(call: CallName, ending: NonDelivery["ending"]): string {
  return (
    `The application's ${nameOf({ call })} had changed them before their output was acknowledged, as when a row is marked as sent. ` +
    (ending === "exited"
      ? "The process then ended, and its successor did not send them again."
      : "It did not send them again.")
  );
}

export function describeLastRequest({ process, lastRequest, failureCount }: Stall): string {
  if (lastRequest === null) return `Process ${quote(process)} sent no request.`;
  const { api, errors } = lastRequest;
  if (failureCount !== undefined)
    return `The last ${failureCount} ${api} requests of process ${quote(process)} failed, most recently with ${list(errors ?? [])}.`;
  const failure =
    errors === null || errors.length === 0 ? "" : `, which failed with ${list(errors)}`;
  return `The last request of process ${quote(process)} was ${api}${failure}.`;
}

/** Returns nothing if the last request, which has a sentence of its own, is the one that got the error. */
export function describeLastError({ lastError, lastRequest, lastProgressMs }: Stall): string {
  if (lastError === undefined || lastError.timeMs === lastRequest?.timestampMs) return "";
  const { error, timeMs } = lastError;
  const result = error === null ? "got no response" : `failed with ${describeError(error)}`;
  const distance = formatSeconds(Math.abs(timeMs - lastProgressMs));
  const when = `${distance} ${timeMs < lastProgressMs ? "before the stall" : "into the stall"}`;
  return `The last error of that process came ${when}: its ${nameOf(lastError)} ${result}.`;
}

/** The failed request of a stalled process has a sentence of its own. */
function describeFailure(facts: NonDelivery): string {
  const { lastSeen, call, api, error, retries, ending } = facts;
  if (call === undefined && api === undefined) return "";
  const result = error ? `failed with ${describeError(error)}` : "got no response";
  if (lastSeen === "transaction") return `Its ${nameOf(facts)} ${result}, and it was not repeated.`;
  if (lastSeen !== "write") return `At that time, its ${nameOf(facts)} ${result}.`;
  const retryClause = retries === undefined || ending === "exited" ? "" : RETRIES[retries];
  return `The ${nameOf(facts)} with these records ${result}${retryClause}.`;
}

export function nameOf({ call, api }: Pick<NonDelivery, "call" | "api">): string {
  if (call === undefined) return `${api} request`;
  return `${call.operation === null ? "" : `${call.operation} `}call to ${call.endpoint}`;
}
