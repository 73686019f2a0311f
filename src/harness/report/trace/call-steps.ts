import { getOrCreate } from "../../checks/evidence/collections.ts";
import type { Evidence } from "../../checks/evidence/evidence.ts";
import { type Call, endOf, hasFailed, isDelayed } from "../../checks/calls.ts";
import type { TraceStep } from "../types.ts";

/** The number of an id's first calls that a trace shows. It also shows the first that got a fault, and the last. */
const MAX_FIRST_CALLS = 4;

/** The calls with one input so far. */
interface SeenCalls {
  /** The next call replaces a step beyond `keptCount`. */
  readonly steps: TraceStep[];
  keptCount: number;
  /** The number of calls since the last one that is kept. */
  omittedCount: number;
  hasFault: boolean;
}

/** Returns the calls to dependencies that carry each of these inputs, in one pass over the timeline. */
export function readCallSteps(
  { source }: Evidence,
  inputs: ReadonlySet<number | undefined>,
): Map<number | undefined, TraceStep[]> {
  const seen = new Map<number, SeenCalls>();
  for (const event of source.runEvents()) {
    if (event.kind !== "dependency-call") continue;
    for (const input of event.inputs.filter((each) => inputs.has(each))) {
      const calls = getOrCreate(seen, input, noCalls);
      const { steps, keptCount, omittedCount } = calls;
      const remark = omittedCount > 0 ? `, after ${omittedCount} more of its calls` : "";
      const text = `${subjectOf(event)} ${resultOf(event)}${remark}.`;
      steps[keptCount] = { kind: "call", timeMs: endOf(event), text };
      const isKept = keptCount < MAX_FIRST_CALLS || (event.fault !== null && !calls.hasFault);
      calls.keptCount += Number(isKept);
      calls.omittedCount = isKept ? 0 : omittedCount + 1;
      calls.hasFault ||= event.fault !== null;
    }
  }
  return new Map(Array.from(seen, ([input, { steps }]) => [input, steps]));
}

/** Returns the first call to the schema registry that has failed since the first of a record's own steps. */
export function registryStepsOf({ failedCalls }: Evidence, own: readonly TraceStep[]): TraceStep[] {
  const call = failedCalls.toSchemaRegistry(own[0]?.timeMs ?? Infinity, Infinity);
  if (call === undefined) return [];
  return [{ kind: "call", timeMs: endOf(call), text: `${subjectOf(call)} ${resultOf(call)}.` }];
}

/** Says how soon the group has committed past an id whose call had failed, if a trace's steps show that. */
export function describeCommitAfter(call: Call | undefined, steps: readonly TraceStep[]): string[] {
  const commit = steps.find(({ kind }) => kind === "commit");
  if (call === undefined || commit === undefined) return [];
  const delayMs = Math.round(commit.timeMs - endOf(call));
  const when =
    delayMs < 0
      ? `had committed past it ${-delayMs} ms earlier`
      : `committed past it ${delayMs} ms later`;
  return [`${subjectOf(call)} ${resultOf(call)}; the group ${when}.`];
}

function noCalls(): SeenCalls {
  return { steps: [], keptCount: 0, omittedCount: 0, hasFault: false };
}

function subjectOf({ protocol, operation, endpoint }: Call): string {
  return protocol === "tcp" ? `A call to ${endpoint}` : `${operation} at ${endpoint}`;
}

function resultOf(call: Call): string {
  const { status, effect, fault, abandonedMs } = call;
  if (effect === "sent") return "was sent";
  if (!hasFailed(call)) return `${isDelayed(call) ? "was held, and " : ""}${successOf(call)}`;
  const until = abandonedMs === undefined ? "" : " before the application disconnected";
  const failure = status === null ? `got no response${until}` : `failed with ${status}`;
  if (effect === "applied") return `took effect, but ${failure}`;
  return fault === "stall" ? `hung, and ${failure}` : failure;
}

function successOf({ protocol, status, effect }: Call): string {
  if (protocol === "http") return `got ${status}`;
  return effect === "uncommitted" ? "succeeded in an open transaction" : "succeeded";
}
