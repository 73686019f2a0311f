import { resolve } from "node:path";
import { parseIpOverrides } from "./connection-limits.ts";
import { ConfigError } from "./error.ts";
import { type BrokerValues, CONFIG_KEYS, type ConfigKey } from "./keys.ts";
import type { Setting } from "./properties.ts";
import type { ConfigSpec } from "./spec.ts";
import { splitList } from "./types.ts";

/** The retention time keys. Only the first that is set takes effect. */
const RETENTION_TIMES = [
  "log.retention.ms",
  "log.retention.minutes",
  "log.retention.hours",
] as const;

/**
 * Checks constraints that involve several keys, and returns the values with `log.dirs` resolved to
 * the effective directories. Throws ConfigError.
 */
export function validateValues(values: BrokerValues): BrokerValues {
  checkNotGreater(values, "group.min.session.timeout.ms", "group.max.session.timeout.ms");
  checkNotGreater(values, "log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms");
  checkGroupProtocol(values, "consumer");
  checkGroupProtocol(values, "share");
  checkAssignors(values);
  checkShareLimits(values);
  const key = RETENTION_TIMES.find((each) => values[each] !== null);
  if (key !== undefined && numberOf(values[key]) === 0) {
    throw new ConfigError(`${key}=0: must be at least 1, or negative to retain records forever`);
  }
  parseIpOverrides(values["max.connections.per.ip.overrides"]);
  return { ...values, "log.dirs": directoriesOf(values) };
}

/**
 * Rejects an empty `log.dirs` or `log.dir`. It usually comes from an unset shell variable, so
 * falling back to the default would be wrong.
 */
export function checkDirectoriesNotEmpty(given: ReadonlyMap<string, Setting>): void {
  const setting = given.get("log.dirs") ?? given.get("log.dir");
  if (setting === undefined || splitList(setting.value).length > 0) return;
  throw new ConfigError(
    `${setting.key} (${setting.where}) is empty. Set it to a data directory, or remove it to use the default.`,
  );
}

function checkGroupProtocol(values: BrokerValues, protocol: "consumer" | "share"): void {
  const prefix = `group.${protocol}` as const;
  for (const name of ["heartbeat.interval", "session.timeout", "assignment.interval"] as const) {
    checkNotGreater(values, `${prefix}.min.${name}.ms`, `${prefix}.${name}.ms`);
    checkNotGreater(values, `${prefix}.${name}.ms`, `${prefix}.max.${name}.ms`);
  }
  const intervalMs = values[`${prefix}.heartbeat.interval.ms`];
  const timeoutMs = values[`${prefix}.session.timeout.ms`];
  if (intervalMs >= timeoutMs) {
    throw new ConfigError(
      `${prefix}.heartbeat.interval.ms=${intervalMs} must be less than ${prefix}.session.timeout.ms=${timeoutMs}`,
    );
  }
}

function checkAssignors(values: BrokerValues): void {
  if (values["group.consumer.assignors"].length === 0) {
    throw new ConfigError("group.consumer.assignors is empty. List uniform, range or both.");
  }
  if (values["group.share.assignors"].length !== 1) {
    throw new ConfigError(
      "group.share.assignors must contain exactly one assignor. Set it to simple.",
    );
  }
}

function checkShareLimits(values: BrokerValues): void {
  const names = [
    "delivery.count.limit",
    "partition.max.record.locks",
    "record.lock.duration.ms",
  ] as const;
  for (const name of names) {
    checkNotGreater(values, `group.share.min.${name}`, `group.share.${name}`);
    checkNotGreater(values, `group.share.${name}`, `group.share.max.${name}`);
  }
  checkNotGreater(values, "group.share.max.size", "group.share.max.share.sessions");
}

function checkNotGreater(values: BrokerValues, lower: ConfigKey, upper: ConfigKey): void {
  if ((numberOf(values[lower]) ?? 0) <= (numberOf(values[upper]) ?? 0)) return;
  throw new ConfigError(
    `${lower}=${textOf(values, lower)} must not be greater than ${upper}=${textOf(values, upper)}`,
  );
}

function textOf(values: BrokerValues, key: ConfigKey): string {
  const spec: ConfigSpec<unknown> = CONFIG_KEYS[key];
  return spec.type.format(values[key]);
}

function numberOf(value: BrokerValues[ConfigKey]): number | null {
  if (typeof value === "number") return value;
  return value !== null && typeof value === "object" && "value" in value ? value.value : null;
}

function directoriesOf(values: BrokerValues): readonly string[] {
  const listed = values["log.dirs"].length > 0 ? values["log.dirs"] : values["log.dir"];
  const directories = listed.map((directory) => directory.replace(/(.)\/+$/, "$1"));
  const paths = directories.map((directory) => resolve(directory));
  const second = paths.findIndex((path, index) => paths.indexOf(path) !== index);
  const first = paths.indexOf(paths[second] ?? "");
  if (second >= 0) {
    const names = [...new Set([directories[first], directories[second]])].join(" and ");
    throw new ConfigError(
      `log.dirs lists the same directory twice (${names}). Remove one of the entries.`,
    );
  }
  if (directories.length === 0) {
    throw new ConfigError("log.dirs is empty. Set it to a data directory.");
  }
  return directories;
}
