import { inspect } from "node:util";
import { ClusterError } from "../../../client/errors.ts";
import type { WaitOptions } from "../api/types.ts";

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

/** Throws INVALID_ARGUMENT if `options` has a key outside `names`. A misspelled option would be ignored. */
export function checkOptionNames(method: string, options: object, names: readonly string[]): void {
  const unknown = Object.keys(checked(options)).find((name) => !names.includes(name));
  if (unknown === undefined) return;
  const known = names.length === 1 ? "the only option is" : "the options are";
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `${method}: unknown option "${unknown}"; ${known} ${names.join(", ")}`,
  );
}

/** Throws INVALID_ARGUMENT unless `options` has at most a valid `timeoutMs` and the `otherNames`. */
export function checkWaitOptions(
  method: string,
  options: WaitOptions,
  otherNames: readonly string[] = [],
): void {
  checkOptionNames(method, options, [...otherNames, "timeoutMs"]);
  if (options.timeoutMs !== undefined) checkCount(`${method}: timeoutMs`, options.timeoutMs, 0);
}

/** Throws INVALID_ARGUMENT unless `topic` is a string that is not empty. */
export function checkTopicName(method: string, topic: unknown): void {
  if (typeof topic === "string" && topic !== "") return;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `${method}: expected a topic's name, but got ${inspect(topic)}`,
  );
}

/** Throws INVALID_ARGUMENT unless `value` is an integer of at least `min`. */
export function checkCount(name: string, value: number, min: number): void {
  if (Number.isInteger(value) && value >= min) return;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `${name} must be an integer of at least ${min}, but is ${inspect(value)}`,
  );
}
