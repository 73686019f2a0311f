import { ClusterError } from "../../../client/errors.ts";
import type { InputOf, OperationName, OutputOf } from "../api/operations.ts";
import type { ClusterInfo } from "../api/types.ts";

/** An operation's input, in which a `ClusterNode` may stand for its id. */
type WithNodes<T> = T extends number
  ? T | { toJSON(): T }
  : { [Key in keyof T]: WithNodes<T[Key]> };
export type CallInput<Name extends OperationName> = WithNodes<InputOf<Name>>;

/** A way to call the operations of one cluster: the supervisor's IPC channel, or its control API. */
export interface Connection {
  /** The most recent info that the supervisor has sent. */
  readonly info: ClusterInfo;
  /** Aborts with CLOSED once the cluster is known to be ending, for whatever reason. */
  readonly closed: AbortController;
  /** Calls an operation. Rejects with ClusterError. */
  call<Name extends OperationName>(name: Name, input: CallInput<Name>): Promise<OutputOf<Name>>;
}

/** Converts an operation's input to JSON. Throws ClusterError for a value that JSON would change or reject. */
export function toJson(input: unknown): string {
  return JSON.stringify(input, (key, value: unknown) => {
    // Kafka's "never" for a long config is 2^63 - 1, which only a bigint or a string can hold.
    if (typeof value === "bigint") return String(value);
    if (typeof value === "function" || (typeof value === "number" && !Number.isFinite(value))) {
      const found = typeof value === "number" ? value : "a function";
      throw new ClusterError("INVALID_ARGUMENT", `${key}: ${found} is not a valid value`);
    }
    return value;
  });
}
