import { inspect } from "node:util";
import { ClusterError } from "../../../client/errors.ts";

// Checks for the mistakes of JavaScript callers that would never reach the supervisor's validation.

/**
 * Returns `options`, or throws INVALID_ARGUMENT if it is not an object. Spreading a number would
 * drop it silently, so `createTopic("orders", 3)` would create one partition.
 */
export function checked<Options extends object>(options: Options): Options {
  const value: unknown = options;
  if (typeof value === "object" && value !== null) return options;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `Expected an object with options, but got ${inspect(options)}`,
  );
}

/** Throws INVALID_ARGUMENT if a method for all nodes got an argument, as in `cluster.kill(leader)`. */
export function checkNoArguments(method: string, argumentCount: number): void {
  if (argumentCount === 0) return;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `cluster.${method}() acts on all nodes and takes no arguments. For one node, use node.${method}().`,
  );
}
