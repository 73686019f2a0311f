import type { IncrementalAlterConfigsRequest } from "../../protocol/messages/44-incremental-alter-configs.ts";
import { isLogLevel, LOG_LEVELS, type LogLevels, ROOT_LOGGER } from "../../base/log-levels.ts";
import { operationOf } from "../controller/config-operations.ts";
import { type ApiError, apiError } from "../controller/core/controller.ts";

type Resource = IncrementalAlterConfigsRequest["resources"][number];
type Change = Resource["configs"][number];

/**
 * Changes log levels (KIP-412), all or nothing. Returns null on success, or the error with Kafka's
 * message.
 */
export function alterLoggers(
  logLevels: LogLevels | null,
  { resourceName, configs }: Resource,
  options: { readonly nodeId: number; readonly validateOnly: boolean },
): ApiError | null {
  const nodeProblem = checkNodeId(resourceName, options.nodeId, "node id. Expected");
  if (nodeProblem !== null) return apiError("INVALID_REQUEST", nodeProblem);
  for (const change of configs) {
    const error = validateChange(logLevels, change);
    if (error !== null) return error;
  }
  if (options.validateOnly) return null;
  // Only SET is left: DELETE of the root logger, the only logger, was rejected above.
  for (const { name, value } of configs) {
    if (value !== null && isLogLevel(value)) logLevels?.set(name, value);
  }
  return null;
}

/** Checks that a broker resource names this node. Returns the error message, or null if it does. */
export function checkNodeId(name: string, nodeId: number, unexpected: string): string | null {
  if (!/^[+-]?\d+$/.test(name)) return `Node id must be an integer, but it is: ${name}`;
  return Number(name) === nodeId
    ? null
    : `Unexpected ${unexpected} ${nodeId}, but received ${name}`;
}

function validateChange(logLevels: LogLevels | null, change: Change): ApiError | null {
  const { name, value, configOperation } = change;
  const operation = operationOf(configOperation);
  if (operation === null) {
    return apiError(
      "INVALID_REQUEST",
      `Unknown operation type ${configOperation} is not allowed for the BROKER_LOGGER resource`,
    );
  }
  if (operation === "APPEND" || operation === "SUBTRACT") {
    const message = `${operation} operation is not allowed for the BROKER_LOGGER resource`;
    return apiError("INVALID_REQUEST", message);
  }
  if (logLevels?.all().has(name) !== true) {
    return apiError("INVALID_CONFIG", `Logger ${name} does not exist!`);
  }
  if (operation === "DELETE") {
    const message = `Removing the log level of the ${ROOT_LOGGER} logger is not allowed`;
    return apiError("INVALID_REQUEST", message);
  }
  if (value !== null && isLogLevel(value)) return null;
  return apiError(
    "INVALID_CONFIG",
    `Cannot set the log level of ${name} to ${value} as it is not a supported log level. ` +
      `Valid log levels are ${[...LOG_LEVELS].sort().join(", ")}`,
  );
}
