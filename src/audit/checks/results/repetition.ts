// The cause of a duplicate: how its first write ended, and what happened before the second. findings/repetition-cause.ts
// determines that and chooses the fix, and src/audit/report/causes/repetition-text.ts has the messages.
import type { NonDelivery } from "./non-delivery.ts";

/** `call` or `api` is where the first output was written. Both are absent if no relay or broker has seen it. */
export interface Repetition extends Pick<NonDelivery, "call" | "api" | "error"> {
  /**
   * The result that the application saw for its first write, which took effect anyway. `neighbour-failed` means that
   * another batch of the same producer failed.
   */
  readonly event: "nothing" | "error" | "no-response" | "late-response" | "neighbour-failed";
  /** The event between the two outputs. `retry` is the application's, and `redelivery` has no rebalance that is known. */
  readonly between: keyof typeof CODES;
  /** Why the broker did not recognize a producer's retry. */
  readonly retry?: "no-idempotence" | "other-partition" | "new-sequence" | undefined;
  /** Whether the group had committed past the input when it fetched it again. */
  readonly isCommitted?: boolean | undefined;
}

/** The code of a cause, by what came between the two outputs. */
export const CODES = {
  nothing: "repeated-unexplained",
  "producer-retry": "repeated-by-producer",
  retry: "repeated-after-error",
  // Which of these three interrupts uncommitted work depends on the seed. They share a code to keep it stable.
  exit: "repeated-after-interruption",
  rebalance: "repeated-after-interruption",
  redelivery: "repeated-after-interruption",
  // These five are those of a share group.
  disconnect: "repeated-after-interruption",
  released: "repeated-after-error",
  "failed-acknowledgement": "repeated-after-error",
  "lock-expiry": "repeated-after-lock-expiry",
  "leader-change": "repeated-after-leader-change",
  "offset-gap": "repeated-after-offset-gap",
  "repeated-input": "repeated-in-input",
} as const;

/** A repetition with its code. */
export interface RepetitionCause extends Repetition {
  readonly code: (typeof CODES)[Repetition["between"]];
}

/** Adds the code to the facts. A redelivery after a failed write counts as a retry of that write. */
export function causeOfRepetition(facts: Repetition): RepetitionCause {
  const { event, between } = facts;
  const hasFailed = event === "error" || event === "no-response";
  const isRetry = hasFailed && (between === "rebalance" || between === "redelivery");
  return { ...facts, code: CODES[isRetry ? "retry" : between] };
}
