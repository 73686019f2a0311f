import { ClusterError } from "../../../client/errors.ts";
import type { InputOf, OperationName, OutputOf } from "../api/operations.ts";
import type { ClusterInfo } from "../api/types.ts";

/** A way to call the operations of one cluster: the supervisor's IPC channel, or its control API. */
export interface Connection {
  /** The most recent info that the supervisor has sent. */
  readonly info: ClusterInfo;
  /** Calls an operation. Rejects with ClusterError. */
  call<Name extends OperationName>(name: Name, input: InputOf<Name>): Promise<OutputOf<Name>>;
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
