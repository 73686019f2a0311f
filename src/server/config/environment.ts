import type { Setting } from "./properties.ts";

const PREFIX = "KAFKA_";

/**
 * The variable in which our own programs pass configs to a broker or to `holdfast cluster up`, as a JSON object.
 * Every user of the machine can read a process's arguments, but not its environment.
 */
export const OVERRIDES_VARIABLE = "HOLDFAST_OVERRIDES";

/**
 * The `KAFKA_*` variables that configure the JVM or log4j in Kafka's Docker image and are not broker
 * configs, such as `KAFKA_HEAP_OPTS`. docker/config.sh has the same pattern.
 */
const NON_CONFIG_VARIABLE = /_OPTS$|_LOG4J_|^KAFKA_(JMX_|VERSION$)/;

/**
 * Reads config entries from environment variables, following Kafka's Docker image: `KAFKA_` plus
 * the key in upper case, with `_` for a dot, `__` for an underscore and `___` for a dash.
 * `CLUSTER_ID` sets `holdfast.cluster.id`.
 */
export function configFromEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
): readonly Setting[] {
  return Object.entries(environment).flatMap(([name, value]) => {
    const key = name === "CLUSTER_ID" ? "holdfast.cluster.id" : keyOf(name);
    return value === undefined || key === null ? [] : [{ key, value: value.trim(), where: name }];
  });
}

/** Returns the configs in {@link OVERRIDES_VARIABLE}. */
export function overridesFromEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
): Readonly<Record<string, string>> {
  // Only our own programs set the variable, so it needs no validation.
  return JSON.parse(environment[OVERRIDES_VARIABLE] ?? "{}") as Record<string, string>;
}

/** Returns the name of the environment variable that sets a config key. */
export function environmentVariableOf(key: string): string {
  return (
    PREFIX + key.toUpperCase().replaceAll("_", "__").replaceAll("-", "___").replaceAll(".", "_")
  );
}

/** Converts an environment variable name to a config key, or returns null if it is not a config. */
function keyOf(name: string): string | null {
  if (!name.startsWith(PREFIX) || NON_CONFIG_VARIABLE.test(name)) return null;
  return name
    .slice(PREFIX.length)
    .toLowerCase()
    .replaceAll("_", ".")
    .replaceAll("...", "-")
    .replaceAll("..", "_");
}
