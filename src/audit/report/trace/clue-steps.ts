import { endOf } from "../../checks/processes/calls.ts";
import type { Deliveries } from "../../checks/inputs/deliveries.ts";
import type { Exit } from "../../checks/evidence/activity.ts";
import type { Evidence } from "../../checks/evidence/evidence.ts";
import type { Copy } from "../../checks/evidence/histories.ts";
import type { Clue, Explanation } from "../../checks/findings/findings.ts";
import type { IrregularInput } from "../../checks/inputs/irregular-inputs.ts";
import { IRREGULAR_INPUTS } from "../../../faults/scenarios/irregular-input.ts";
import { quote } from "../text/values.ts";
import type { TraceStep } from "../model/types.ts";
import { stepOfCall, stepsOfCalls } from "./call-steps.ts";
import { nameOf } from "./ledger-steps.ts";

/** Adds an input's calls and the clues of its explanation to its steps, and marks those that have decided the cause. */
export function withCallsAndClues(
  { activity }: Evidence,
  deliveries: Deliveries | null,
  { proof, input = proof?.input }: Explanation & { readonly input: number | undefined },
  steps: readonly TraceStep[],
): TraceStep[] {
  const clues = proof?.clues ?? [];
  const calls = clues.flatMap((clue) => ("call" in clue ? clue.call : []));
  const added = clues.flatMap((clue) => stepOfClue(clue, deliveries) ?? []);
  const decisiveMs = new Set([
    ...calls.map(endOf),
    ...[...clues, ...added].flatMap((each) => ("timeMs" in each ? each.timeMs : [])),
  ]);
  const own = input === undefined ? [] : stepsOfCalls(activity.callsOf(input), calls);
  return [...steps, ...own, ...added].map((step) =>
    decisiveMs.has(step.timeMs) ? { ...step, isDecisive: true } : step,
  );
}

/** Returns undefined for a request or a call with the record, which has its step already. */
function stepOfClue(clue: Clue, deliveries: Deliveries | null): TraceStep | undefined {
  if ("call" in clue) return undefined;
  if ("otherCall" in clue)
    return stepOfCall(
      clue.otherCall,
      clue.otherCall.inputs.length > 0 ? " for another record" : "",
    );
  if ("exit" in clue) return stepOfExit(clue.exit);
  if ("neighbour" in clue)
    return deliveries ? stepOfNeighbour(deliveries, clue.neighbour) : undefined;
  if ("rebalanceMs" in clue)
    return {
      kind: "rebalance",
      timeMs: clue.rebalanceMs,
      text: "Its partition was assigned in a rebalance.",
    };
  return clue.afterGap && { kind: "fault", timeMs: clue.timeMs, text: describeGap(clue.afterGap) };
}

function stepOfExit({ process, timeMs, ownCode }: Exit): TraceStep {
  const how = ownCode === undefined ? "ended" : `exited by itself with code ${ownCode}`;
  return { kind: "exit", timeMs, text: `Process ${quote(process)} ${how}.` };
}

function stepOfNeighbour(
  { source, acceptedMs, partitions, offsets }: Deliveries,
  { input, variant }: IrregularInput,
): TraceStep {
  const place =
    offsets[input] === undefined
      ? ""
      : ` to offset ${offsets[input]} of ${source?.topic}-${partitions[input]}`;
  const text = `The feed sent ${IRREGULAR_INPUTS[variant]}${place}.`;
  return { kind: "fault", timeMs: acceptedMs[input] ?? 0, text };
}

function describeGap({ log, offset }: Copy): string {
  const slot = log.slotAt(offset - 1);
  const content =
    slot === "marker"
      ? "a transaction marker"
      : slot === "absent"
        ? "no record"
        : "a record of an aborted transaction";
  return `Offset ${offset - 1} of ${nameOf(log)}, just before it, has ${content}. A consumer skips that offset.`;
}
