import {
  type ConfigType,
  ConfigValueError,
  intType,
  listType,
  splitList,
} from "../config/types.ts";
import { type ApiError, apiError } from "./core/controller.ts";
import type { ConfigImage } from "../metadata/image.ts";

/** The definition of one config key of a client metrics subscription. */
export interface ClientMetricsSpec {
  readonly type: ConfigType<unknown>;
  readonly defaultText: string;
  readonly doc: string;
}

/**
 * The config keys of a client metrics subscription (KIP-714). They are stored and described, but
 * client metrics are not collected yet.
 */
export const CLIENT_METRICS_CONFIGS: Readonly<Record<string, ClientMetricsSpec>> = {
  "interval.ms": {
    type: intType({}),
    defaultText: "300000",
    doc: "The interval at which clients push metrics. No effect: client metrics are not collected yet.",
  },
  match: {
    type: listType(),
    defaultText: "",
    doc: "Patterns that select the clients that push metrics. No effect: client metrics are not collected yet.",
  },
  metrics: {
    type: listType(),
    defaultText: "",
    doc: "Name prefixes of the metrics that clients push. No effect: client metrics are not collected yet.",
  },
};

const MATCH_KEYS: ReadonlySet<string> = new Set([
  "client_instance_id",
  "client_id",
  "client_software_name",
  "client_software_version",
  "client_source_address",
  "client_source_port",
]);

/** Validates a client metrics subscription. Returns Kafka's error, or null if it is valid. */
export function validateClientMetrics(name: string, configs: ConfigImage): ApiError | null {
  if (name === "") return apiError("INVALID_REQUEST", "Subscription name can't be empty");
  for (const key of configs.keys()) {
    if (Object.hasOwn(CLIENT_METRICS_CONFIGS, key)) continue;
    return apiError("INVALID_REQUEST", `Unknown client metrics configuration: ${key}`);
  }
  const problem = validateValues(configs);
  if (problem !== null) return apiError("INVALID_CONFIG", problem);
  const intervalMs = Number(configs.get("interval.ms") ?? 1000);
  if (intervalMs < 100 || intervalMs > 3_600_000) {
    return apiError(
      "INVALID_REQUEST",
      `Invalid value ${intervalMs} for interval.ms, interval must be between 100 and 3600000 (1 hour)`,
    );
  }
  const illegal = splitList(configs.get("match") ?? "").find((pattern) => !isPattern(pattern));
  return illegal === undefined
    ? null
    : apiError("INVALID_CONFIG", `Illegal client matching pattern: ${illegal}`);
}

function validateValues(configs: ConfigImage): string | null {
  try {
    for (const [key, text] of configs) CLIENT_METRICS_CONFIGS[key]?.type.parse(key, text);
    return null;
  } catch (error) {
    if (error instanceof ConfigValueError) return error.message;
    throw error;
  }
}

function isPattern(text: string): boolean {
  const parts = text.split("=");
  const [key, pattern] = parts;
  if (parts.length !== 2 || key === undefined || pattern === undefined) return false;
  if (!MATCH_KEYS.has(key.trim())) return false;
  try {
    new RegExp(pattern.trim());
    return true;
  } catch {
    return false;
  }
}
