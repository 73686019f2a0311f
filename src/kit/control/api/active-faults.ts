import type { InputOf, OperationName, OutputOf } from "./operations.ts";
import type { ClusterStatus } from "./types.ts";

/** The faults that are in force, and the scenarios that may inject more. */
export interface ActiveFaults extends Pick<ClusterStatus, "links" | "faults"> {
  readonly states: readonly StateFault[];
  readonly scenarios: readonly StartedScenario[];
}

/** A fault in the state of a node or of the ACLs, with the call of the control API that ends it. */
export interface StateFault {
  readonly text: string;
  readonly undo: { [Name in OperationName]: readonly [Name, InputOf<Name>] }[OperationName];
}

/** A scenario has neither `result` nor `error` until it has ended. */
export type StartedScenario = InputOf<"scenario"> & {
  /** Until it has ended, a sentence for each of its faults so far. */
  readonly faults: readonly string[];
  isCancelled?: true;
  result?: OutputOf<"scenario">;
  error?: string;
};
