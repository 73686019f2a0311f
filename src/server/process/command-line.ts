import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { hostname } from "node:os";
import { parseArgs } from "node:util";
import { configFromEnvironment, overridesFromEnvironment } from "../config/environment.ts";
import { ConfigError } from "../config/error.ts";
import { configurationHelp } from "../config/help.ts";
import {
  type LoadedConfig,
  readPropertiesFile,
  resolveConfig,
  resolveConfigWithoutFile,
  type Setting,
} from "../config/config.ts";

/** The broker's exit codes. 78 is EX_CONFIG from sysexits.h. */
export const EXIT_CODES = { clean: 0, fatal: 1, usage: 2, badConfiguration: 78 } as const;

/**
 * The parsed command line: either text to print before exiting, or a config to run. It is plain
 * data because bin/broker passes it to a module that is loaded later.
 */
export type CommandLine =
  | { readonly kind: "exit"; readonly code: number; readonly text: string }
  | { readonly kind: "run"; readonly loaded: LoadedConfig; readonly version: string };

const USAGE = `Usage: broker [FILE.properties] [--override KEY=VALUE]...
       broker --help-config [TEXT]

Run one Holdfast node. FILE.properties is a Kafka server.properties file. Without
it, the broker runs as a single-node cluster on 127.0.0.1:9092 and stores its
data in ./data/single-node, unless you configure a controller quorum.

Options:
  --override KEY=VALUE  Set a config. May be repeated.
  --help-config [TEXT]  List all configs, or those that mention TEXT.
  -h, --help            Show this help.
  -v, --version         Show the version.

Environment:
  KAFKA_*               Set a config: KAFKA_LOG_DIRS sets log.dirs, for example.
                        Overrides the file, and is overridden by --override.

Exit codes:
  0   Clean shutdown
  1   Fatal error, such as a port in use or a locked log directory
  2   Invalid command line
  78  Invalid configuration`;

/**
 * Parses the arguments and loads the config from the properties file, the environment and
 * `--override`. User errors are returned as an `exit` result, never thrown.
 */
export function readCommandLine(
  args: readonly string[],
  environment: Readonly<Record<string, string | undefined>> = process.env,
): CommandLine {
  let parsed;
  try {
    parsed = parseArgs({
      args: [...args],
      allowPositionals: true,
      options: {
        override: { type: "string", multiple: true },
        help: { type: "boolean", short: "h" },
        "help-config": { type: "boolean" },
        version: { type: "boolean", short: "v" },
      },
    });
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    // No usage error repeats a value, because it may be a password.
    return usageError(error.message.replace(/^(Unknown option '(?:--[\w-]*|-.)).*/su, "$1'"));
  }
  const { values, positionals } = parsed;
  const text = informationalOutput(values, positionals);
  if (text !== null) return { kind: "exit", code: EXIT_CODES.clean, text };
  if (positionals.length > 1)
    return usageError(`expected at most one properties file, but got ${positionals.length}`);
  if (positionals.some((path) => path.includes("=") && !existsSync(path)))
    return usageError("expected a properties file; to set a config, use --override KEY=VALUE");
  const overrides = Object.entries(overridesFromEnvironment(environment))
    .map(([key, value]) => `${key}=${value}`)
    .concat(values.override ?? [])
    .map(overrideOf);
  const bad = overrides.find((override) => typeof override === "string");
  if (bad !== undefined) return usageError(bad);
  try {
    const own = [...configFromEnvironment(environment), ...(overrides as Setting[])]; // Safe: error strings were handled above.
    return load(positionals[0], own);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return {
      kind: "exit",
      code: EXIT_CODES.badConfiguration,
      text: `broker: invalid configuration: ${error.message}`,
    };
  }
}

/**
 * Returns the output of `--help`, `--version` or `--help-config`, or null if none of them was
 * given.
 */
function informationalOutput(
  values: { readonly help?: boolean; readonly version?: boolean; readonly "help-config"?: boolean },
  positionals: readonly string[],
): string | null {
  if (values.help === true) return USAGE;
  if (values.version === true) return `holdfast ${packageVersion()}`;
  return values["help-config"] === true ? configurationHelp(positionals.join(" ")) : null;
}

function load(path: string | undefined, own: readonly Setting[]): CommandLine {
  const loaded =
    path === undefined
      ? resolveConfigWithoutFile(own, hostname())
      : resolveConfig([...readPropertiesFile(path), ...own], hostname());
  return { kind: "run", loaded, version: packageVersion() };
}

function overrideOf(text: string): Setting | string {
  const equals = text.indexOf("=");
  if (equals <= 0) return "the value of --override must be KEY=VALUE";
  return {
    key: text.slice(0, equals).trim(),
    value: text.slice(equals + 1).trim(),
    where: "--override",
  };
}

function usageError(reason: string): CommandLine {
  return {
    kind: "exit",
    code: EXIT_CODES.usage,
    text: `broker: ${reason}\nRun 'broker --help' for usage.`,
  };
}

function packageVersion(): string {
  // Resolve by package name, because this module is at different depths in src and in the bundle.
  const manifest = createRequire(import.meta.url)("holdfast-kafka/package.json") as {
    version: string;
  };
  return manifest.version;
}
