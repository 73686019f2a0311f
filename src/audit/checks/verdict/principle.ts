// One mistake shows as many causes, because the fault and its timing decide what becomes of each record. All of them
// break the same principle, so findings are grouped by that, and entries of the option `known` name it.
import type { Cause } from "../results/cause.ts";
import { EVENTS } from "../results/non-delivery.ts";
import type { FindingKind } from "../results/types.ts";

/** The principles, each with the kinds of finding that its breach can give. docs/testing/findings.md defines them. */
export const PRINCIPLES = {
  "output-first": ["missing", "abandoned"],
  "repeatable-work": ["missing"],
  "allow-late-rows": ["missing"],
  "atomic-writes": ["missing"],
  "acks-all": ["missing", "lost"],
  "durable-log": ["missing", "lost", "read-then-lost", "abandoned", "aborted-read"],
  "read-every-record": ["missing", "skipped"],
  "keep-working": ["stalled"],
  "skip-invalid": ["blocked"],
  "idempotent-output": ["duplicated"],
  "idempotent-producer": ["duplicated"],
  "keep-order": ["reordered"],
  "read-committed": ["aborted-read"],
  "drop-aborted": ["aborted-read"],
  "end-transactions": ["hanging-transaction"],
  "bound-work": ["overloaded"],
  "right-output": ["wrong-output"],
} as const satisfies Record<string, readonly FindingKind[]>;
export type Principle = keyof typeof PRINCIPLES;

/** The principles that a `known` entry may name. Every failure of `--check` breaks `right-output`, so that would hide all bugs. */
export const KNOWN_PRINCIPLES = (Object.keys(PRINCIPLES) as Principle[]).filter(
  (principle) => principle !== "right-output",
);

const BY_KIND: Readonly<Record<FindingKind, Principle>> = {
  missing: "output-first",
  "wrong-output": "right-output",
  stalled: "keep-working",
  blocked: "skip-invalid",
  lost: "durable-log",
  "read-then-lost": "durable-log",
  skipped: "read-every-record",
  abandoned: "output-first",
  duplicated: "idempotent-output",
  reordered: "keep-order",
  "aborted-read": "read-committed",
  "hanging-transaction": "end-transactions",
  overloaded: "bound-work",
};

/** The causes that prove another mistake than the usual one of their kind. */
const BY_CAUSE: Readonly<Partial<Record<Cause["code"], Principle>>> = {
  [`committed-${EVENTS["second-attempt"]}`]: "repeatable-work",
  [`dropped-${EVENTS["second-attempt"]}`]: "repeatable-work",
  [`committed-${EVENTS.overtaken}`]: "allow-late-rows",
  [`dropped-${EVENTS.overtaken}`]: "allow-late-rows",
  "dual-write": "atomic-writes",
  "unreplicated-tail": "acks-all",
  "sampled-unreplicated-tail": "acks-all",
  "deposed-leader": "acks-all",
  "leader-lost-power": "acks-all",
  "only-copy-failed": "acks-all",
  "dropped-without-ack": "acks-all",
  "first-batch-overtaken": "durable-log",
  "reset-to-end": "read-every-record",
  "new-group": "read-every-record",
  "sought-past": "read-every-record",
  "repeated-by-producer": "idempotent-producer",
  "aborted-not-dropped": "drop-aborted",
  "abort-marker-lost": "durable-log",
};

/** Returns the principle that a finding shows to be broken. */
export function principleOf(
  finding: { readonly kind: FindingKind; readonly sameRecordsAs?: FindingKind | undefined },
  causeCode: Cause["code"],
): Principle {
  return BY_CAUSE[causeCode] ?? BY_KIND[finding.sameRecordsAs ?? finding.kind];
}
