// Composes the cause of a duplicate: a sentence for what happened to its first output, and one for what came next.
import type { Repetition } from "../../checks/results/repetition.ts";
import { describeError } from "./errors.ts";
import { nameOf } from "./non-delivery-text.ts";

const EVENTS: Readonly<Record<Repetition["event"], (facts: Repetition) => string>> = {
  nothing: () => "",
  error: ({ error }) => `, but failed with ${describeError(error ?? "")}`,
  "no-response": () => ", but got no response",
  "late-response": () => ", but its response was late",
  "neighbour-failed": () => ", but another batch of the same producer failed",
};

const BETWEEN: Readonly<Record<Repetition["between"], string>> = {
  nothing:
    "The cause is not known: no failure, restart or redelivery was seen between the two outputs.",
  "producer-retry": "The producer sent them again.",
  retry: "The application wrote them again.",
  exit: "The process ended, and its successor processed the same input again.",
  rebalance: "After a rebalance, the group fetched the same input again.",
  redelivery: "The consumer went back, and fetched the same input again.",
  disconnect:
    "The worker's session ended before an acknowledgement had taken effect, so its group delivered the input again.",
  released: "The worker released the input, and its group delivered it again.",
  "failed-acknowledgement":
    "The worker's acknowledgement of the input failed, so its group delivered the input again when its lock had expired.",
  "lock-expiry":
    "The lock of the input expired before it was acknowledged, so its group delivered it again. At the limit of deliveries, it would have dropped it.",
  "leader-change":
    "The partition's leader changed before an acknowledgement had taken effect, so the new leader delivered the input again.",
  "offset-gap":
    "Each of these inputs follows a gap in the offsets, such as a transaction marker or an aborted record leaves. No failure, restart or redelivery was seen between its outputs.",
  "repeated-input":
    "The feed sent these inputs twice, as a client does that retries, and the application processed both copies. A Kafka transaction does not recognize such an input.",
};

const RETRIES: Readonly<Record<NonNullable<Repetition["retry"]>, string>> = {
  "no-idempotence": "Without idempotence, the broker cannot recognize a retry.",
  "other-partition": "The retry went to another partition, and idempotence works only within one.",
  "new-sequence":
    "The retry had another producer id or sequence number, so idempotence did not apply. Either the application " +
    "made the retry, or the library began a new sequence with several requests in flight.",
};

export function describeRepetition(facts: Repetition): string {
  const { call, api, event, between, retry, isCommitted } = facts;
  return [
    (call ?? api) !== undefined &&
      `The first ${nameOf(facts)} for these records took effect${EVENTS[event](facts)}.`,
    BETWEEN[between],
    retry && RETRIES[retry],
    isCommitted === true && "The group had already committed past that input.",
  ]
    .filter(Boolean)
    .join(" ");
}
