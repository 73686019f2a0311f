import { type Call, endOf, hasFailed, isDelayed } from "../../checks/processes/calls.ts";
import { describeError } from "../causes/errors.ts";
import { formatSeconds } from "../text/values.ts";
import type { TraceStep } from "../model/types.ts";

/** The number of an id's first calls that a trace shows. It also shows the first that got a fault, and the last. */
const MAX_FIRST_CALLS = 4;

/** Returns the steps for the calls with one input. None of `decisive` is left out. */
export function stepsOfCalls(calls: readonly Call[], decisive: readonly Call[]): TraceStep[] {
  const always = [...decisive, calls.find(({ fault }) => fault !== null), calls.at(-1)];
  const shown = [...calls.entries()].filter(
    ([index, call]) => index < MAX_FIRST_CALLS || always.includes(call),
  );
  return shown.flatMap(([index, call], position) => {
    const omittedCount = index - (shown[position - 1]?.[0] ?? -1) - 1;
    const end = stepOfCall(
      call,
      omittedCount > 0 ? `, after ${omittedCount} more of its calls` : "",
    );
    return decisive.includes(call) && isDelayed(call) ? [beginningOf(call), end] : end;
  });
}

/** Shows which steps came while a call was held. `startMs` is rounded down, and would precede the step that led to it. */
function beginningOf(call: Call): TraceStep {
  const timeMs = Math.min(call.startMs + 1, endOf(call));
  return { kind: "call", timeMs, text: `${subjectOf(call)} began.`, isDecisive: true };
}

export function stepOfCall(call: Call, remark: string): TraceStep {
  return {
    kind: "call",
    timeMs: endOf(call),
    text: `${subjectOf(call)} ${resultOf(call)}${remark}.`,
  };
}

function subjectOf({ protocol, operation, endpoint }: Call): string {
  return protocol === "tcp" ? `A call to ${endpoint}` : `${operation} at ${endpoint}`;
}

function resultOf(call: Call): string {
  const { status, effect, fault, abandonedMs } = call;
  if (effect === "sent") return "was sent";
  if (!hasFailed(call)) return `${isDelayed(call) ? "was held, and " : ""}${successOf(call)}`;
  const until = abandonedMs === undefined ? "" : " before the application disconnected";
  const failure =
    status === null ? `got no response${until}` : `failed with ${describeError(status)}`;
  if (effect === "applied") return `took effect, but ${failure}`;
  return fault === "stall"
    ? `hung for ${formatSeconds(endOf(call) - call.startMs)}, and ${failure}`
    : failure;
}

function successOf({ protocol, status, effect }: Call): string {
  if (protocol === "http") return `got ${status}`;
  return effect === "uncommitted" ? "succeeded in an open transaction" : "succeeded";
}
