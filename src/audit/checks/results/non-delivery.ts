// The cause for a record that did not arrive is three facts: where it was last seen, the event that it met there, and how
// that ended. applications/last-seen.ts reads them from the record's last hop, findings/principles.ts chooses the fix, and
// src/audit/report/causes/non-delivery-text.ts has the words.
import type { IrregularVariant } from "../../../timeline/variants.ts";
import type { CallName } from "../processes/calls.ts";
import type { Stall } from "./liveness.ts";

/** The last known location of a record: accepted, in a topic, fetched, in a write or call, in an open transaction, or stored by a dependency. */
export type LastSeen = (typeof LAST_SEEN)[number];
export const LAST_SEEN = [
  "accepted",
  "topic",
  "fetched",
  "write",
  "transaction",
  "stored",
] as const;

/** The event that a record met at its last known location, and the second half of the cause's code. */
export const EVENTS = {
  nothing: "without-output",
  /** Like `nothing`, and no fault was active around that time. */
  "no-fault": "without-fault",
  // Which of these three hits a write whose result is ignored depends on the seed. They share a code to keep it stable.
  error: "after-error",
  "no-response": "after-error",
  rollback: "after-error",
  /** A first attempt was interrupted, and the retry dropped the record because of its leftovers, such as a deduplication key. */
  "second-attempt": "at-second-attempt",
  /** The database transaction of another record began later, but committed first. */
  overtaken: "after-late-write",
  rebalance: "after-rebalance",
  /** The sink lacks this record, and has a neighbouring record twice instead. */
  replaced: "replaced-by-copy",
  "offset-gap": "after-offset-gap",
  "irregular-input": "beside-irregular-input",
} as const;

/**
 * How the handling of a record ended. For a loss: the group `committed` past it, the application `dropped` it without such
 * a commit, or the process `exited`. A share consumer may have `rejected` it, or have `exhausted` its deliveries.
 * For a stall, what the process is doing instead: `looping`, `crashing` or `silent`.
 */
type Ending = (typeof ENDINGS)[number];
export const ENDINGS = [
  "committed",
  "dropped",
  "exited",
  "rejected",
  "exhausted",
  "looping",
  "crashing",
  "silent",
] as const;

/** Why a share group has delivered a record again. */
export type DeliveryEnd =
  | "released"
  | "failed-acknowledgement"
  | "lock-expiry"
  | "disconnect"
  | "leader-change";

/** The details of a missing record that a share group has read: its delivery count and its dead letter. */
export interface QueueFacts {
  /** For `exhausted`: the limit, and how the delivery before the last one ended. */
  readonly limit?: { readonly count: number; readonly endedBy: DeliveryEnd | undefined };
  /** For `exhausted`: the longest time that the deliveries of a record with the same facts have taken. */
  readonly spanMs?: number;
  /** For `rejected` and `exhausted`, if the group has a dead-letter topic. The audit may not have its log. */
  readonly deadLetter?: {
    readonly topic: string;
    readonly state: "copied" | "headers-only" | "not-written" | "unknown";
  };
}

/** `leader-down` stands for retries that no broker can have seen. */
type RetryEnd = "not-retriable" | "none" | "used-up" | "timed-out" | "omitted" | "leader-down";

/** How a record failed to arrive. Records with equal facts share a finding, so these include no times or ids. */
export interface NonDelivery {
  readonly lastSeen: LastSeen;
  readonly event: keyof typeof EVENTS;
  readonly ending: Ending;
  /** The call to a dependency in which `event` happened. */
  readonly call?: CallName | undefined;
  /** The API of the Kafka request in which `event` happened. */
  readonly api?: string | undefined;
  /** Kafka's name of the error, an HTTP status or an SQLSTATE. */
  readonly error?: string | null | undefined;
  /** Why a producer made no further attempt, as far as its requests show. */
  readonly retries?: RetryEnd | undefined;
  readonly variant?: IrregularVariant | undefined;
  /**
   * Why the record could not be delivered again after the failure or exit: the application had already committed its
   * offset, confirmed it to the sender, or advanced a position that it stores itself.
   */
  readonly releasedBy?: "commit" | "acceptance" | "own-position" | undefined;
  /** The call that has changed or deleted the stored record before its output was acknowledged, as a relay marks a row as sent. */
  readonly markedBy?: CallName | undefined;
  /** The dependency that had stored an input from outside Kafka when the process ended, as an outbox does. */
  readonly storedIn?: string | undefined;
  /** Whether it is committed, and no later input of its partition has arrived, as when it waits in an open batch. */
  readonly isNewest?: boolean | undefined;
  /** Whether the id came in several records, and the exit or the rebalance fell between their commits. */
  readonly isJoin?: boolean | undefined;
  /** Whether the record that met a rebalance was also part of a step's backlog, which would explain its loss as well. */
  readonly isInBacklog?: boolean | undefined;
  /** Whether the sink has some of its outputs, but not all. */
  readonly hasFewerOutputs?: boolean | undefined;
  readonly stalls?: readonly Stall[] | undefined;
  /** Set if a share group has passed it. */
  readonly queue?: QueueFacts | undefined;
}

/** A non-delivery with its code, such as `committed-after-error`. */
export interface NonDeliveryCause extends NonDelivery {
  readonly code:
    | `${Exclude<Ending, "exited">}-${(typeof EVENTS)[NonDelivery["event"]]}`
    | `exited-after-${"commit" | "acceptance"}`;
}

/** Adds the code to the facts. The code omits details that depend on timing, such as how far a record had come at a kill. */
export function causeOf(facts: NonDelivery): NonDeliveryCause {
  const { ending, event, releasedBy } = facts;
  if (ending !== "exited") return { ...facts, code: `${ending}-${EVENTS[event]}` };
  return {
    ...facts,
    code: `exited-after-${releasedBy === "acceptance" ? "acceptance" : "commit"}`,
  };
}

/** Whether a write with the record has failed. */
export function isFailure({ event }: Pick<NonDelivery, "event">): boolean {
  return EVENTS[event] === "after-error";
}

/** Whether an SQLSTATE or an HTTP status says that the server already has the record. */
export function isConflict(error: NonDelivery["error"]): boolean {
  return error === "23505" || error === "409";
}
