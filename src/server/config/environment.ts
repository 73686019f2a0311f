import { mapAll } from "../../base/map-all.ts";
import { ConfigError } from "./error.ts";
import { withoutListenerPrefix } from "./key-support.ts";
import { specOf } from "./keys.ts";
import { parseProperties, PropertiesError, type Setting } from "./properties.ts";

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
 * `CLUSTER_ID` sets `holdfast.cluster.id`. Throws ConfigError for the values that `parseVariable` rejects.
 */
export function configFromEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
): readonly Setting[] {
  return mapAll(Object.entries(environment), ([name, text]) => {
    if (text === undefined) return [];
    if (name === "CLUSTER_ID")
      return { key: "holdfast.cluster.id", value: text.trim(), where: name };
    const key = keyOf(name);
    if (key === null) return [];
    const { value, problem } = parseVariable(text);
    // A variable that sets none of our configs may be another program's, and must not stop the broker.
    if (problem === undefined || specOf(withoutListenerPrefix(key)) === undefined)
      return { key, value, where: name };
    throw new ConfigError(
      `${name} is read like a value in a properties file, as in Kafka's Docker image, but ${problem}.`,
    );
  }).flat();
}

/**
 * Parses the text of a `KAFKA_*` variable. Kafka's image copies it into a properties file unchanged, so
 * continued lines and escapes apply. If the text would not be exactly one entry of that file, the result
 * has the text itself and a `problem`, which quotes nothing because the text may be a secret.
 */
export function parseVariable(text: string): { readonly value: string; readonly problem?: string } {
  const invalid = (problem: string) => ({ value: text.trim(), problem });
  try {
    // The second entry stands for the variable that follows in Kafka's file.
    const [entry, next, ...others] = parseProperties(`key=${text}\nnext=`);
    if (entry === undefined || next === undefined) {
      return invalid(
        "it ends with a backslash, which would join it to another variable. Remove the backslash, or double it to keep it",
      );
    }
    if (others.length === 0 && next.key === "next") return { value: entry.value.trim() };
    return invalid(
      `a line break ends the value before line ${next.line}, so Kafka would lose the rest. ` +
        "End each line but the last with a backslash, or write the value on one line",
    );
  } catch (error) {
    if (!(error instanceof PropertiesError)) throw error;
    return invalid(`it is malformed: ${error.message}`);
  }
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
