// Rule `required-arrives`: required input arrives, and forbidden input does not. The checks, the waits and the option
// `check` all learn from `statusOf` which is which. The statuses are Jepsen's `ok`, `info` and `fail`. No wait is for an
// optional input, but if that is ordinary and absent in the end, `explainAbsences` must find the reason.
import type { InputVariant } from "../../../timeline/run-events.ts";
import { isIrregular } from "../../../timeline/variants.ts";
import type { SinkOutputs } from "./outputs.ts";

/** Whether an input must, may or must not be in a sink, and why. */
export type InputStatus =
  | { readonly status: "required"; readonly reason: "accepted" | "dual-write" }
  | { readonly status: "optional"; readonly reason: OptionalReason }
  | { readonly status: "forbidden"; readonly reason: "aborted" };

type OptionalReason =
  | "aborted"
  | "probe"
  | "invalid-or-unusual"
  | "given-up"
  | "not-accepted"
  | "removed"
  | "tail";

/** A sink, or the output without ids that the option `check` reads. */
export type Destination = SinkOutputs | "check";

/** The facts about a run's inputs, from its events so far. An input is known by its number. */
export interface InputFacts {
  readonly expectedSinks: readonly SinkOutputs[];
  readonly variants: ReadonlyMap<number, InputVariant>;
  readonly unaccepted: ReadonlyMap<number, unknown>;
  readonly removed: ReadonlySet<number>;
  readonly firstTailInput: number;
  readonly irregular: { isHeldUp(input: number): boolean };
  isProbe(input: number): boolean;
}

/** Returns the status of an input in a sink. The first row that applies decides. */
// oxlint-disable-next-line complexity -- Each branch is one row of the table, which is easiest to read in one piece.
export function statusOf(
  facts: InputFacts,
  input: number,
  sink: Destination,
  isExactlyOnce = false,
): InputStatus {
  const variant = facts.variants.get(input);
  // The excuses below apply only to input that has never reached the sink. An output that was there and vanished is
  // required.
  const isOnItsWay = sink === "check" || sink.seenCount(input) < sink.requiredCount;

  if (variant === "aborted") return isExactlyOnce ? FORBIDDEN : optional("aborted");
  if (isIrregular(variant)) return optional("invalid-or-unusual");
  const isHeldUp = isOnItsWay && facts.irregular.isHeldUp(input);
  if (facts.unaccepted.has(input)) {
    const isDue = !isHeldUp && !facts.isProbe(input) && isInAnySink(facts, input);
    return isDue ? DUAL_WRITE : optional("not-accepted");
  }
  if (isOnItsWay && facts.isProbe(input)) return optional("probe");
  if (isOnItsWay && facts.removed.has(input)) return optional("removed");
  if (isHeldUp) return optional("given-up");
  if (isOnItsWay && input >= facts.firstTailInput) return optional("tail");
  return ACCEPTED;
}

const ACCEPTED: InputStatus = { status: "required", reason: "accepted" };
const DUAL_WRITE: InputStatus = { status: "required", reason: "dual-write" };
const FORBIDDEN: InputStatus = { status: "forbidden", reason: "aborted" };

function optional(reason: OptionalReason): InputStatus {
  return { status: "optional", reason };
}

function isInAnySink({ expectedSinks }: InputFacts, input: number): boolean {
  return expectedSinks.some((sink) => sink.finalCount(input) > 0);
}
