import { existsSync } from "node:fs";
import { parseArgs } from "node:util";
import { ConfigError } from "../../server/config/error.ts";
import { readPropertiesFile } from "../../server/config/config.ts";
import { COMMANDS, isCommand } from "./commands.ts";
import { nodeCountIn, PER_NODE_KEYS } from "../../cluster/node-config.ts";

/** The options for starting a cluster. */
export interface ClusterRun {
  readonly kind: "run";
  readonly nodeCount: number;
  readonly data: string;
  /** Client port of the first node, or 0 to pick free ports. */
  readonly basePort: number;
  readonly overrides: Readonly<Record<string, string>>;
}

/**
 * The parsed arguments of `bin/cluster`: start a cluster, print a text and exit, or send a command
 * to a running cluster.
 */
export type ClusterCommandLine =
  | ClusterRun
  | { readonly kind: "exit"; readonly code: number; readonly text: string }
  | { readonly kind: "command"; readonly data: string; readonly words: readonly string[] };

const EXIT_CODES = { clean: 0, usage: 2, badConfiguration: 78 } as const;
const DEFAULT_NODES = 3;
/** Upper limit of `--nodes`. Every node is a quorum voter, and larger quorums are impractical. */
const MAX_NODES = 9;

const USAGE = `usage: cluster [FILE.properties] [OPTION]...
       cluster [--data DIRECTORY] COMMAND

Runs a cluster on this machine, one process per node, until Ctrl-C. Type commands
into its terminal to inject faults, or send them from another terminal with the
second form. To run in the background, use "bin/cluster </dev/null &".

Options:
  --nodes N             Number of nodes, 1 to ${MAX_NODES} (default: ${DEFAULT_NODES}, or the size of the
                        existing cluster)
  --data DIRECTORY      Directory for data and logs (default: ./data). An existing
                        cluster there is resumed.
  --base-port PORT      Client port of node 1 (default: 9092). Each further node
                        adds 100. Use 0 to pick free ports.
  --override KEY=VALUE  Set a broker config on all nodes; may be repeated. Takes
                        precedence over FILE.properties, which takes precedence
                        over config/node-1.properties.
  -h, --help            Show this help

${COMMANDS}`;

/**
 * Parses the arguments of `bin/cluster`. Invalid input does not throw; it yields an "exit" result
 * with the error message.
 */
export function clusterCommandLine(args: readonly string[]): ClusterCommandLine {
  try {
    const { values, positionals } = parseArgs({
      args: [...args],
      allowPositionals: true,
      options: {
        nodes: { type: "string" },
        data: { type: "string", default: "data" },
        "base-port": { type: "string", default: "9092" },
        override: { type: "string", multiple: true, default: [] },
        help: { type: "boolean", short: "h" },
      },
    });
    const { data } = values;
    const [first] = positionals;
    if (values.help === true || first === "help")
      return { kind: "exit", code: EXIT_CODES.clean, text: USAGE };
    if (first !== undefined && isCommand(first)) {
      return { kind: "command", data, words: positionals };
    }
    if (positionals.length > 1)
      return usageError(`expected at most one properties file, got: ${positionals.join(" ")}`);
    return {
      kind: "run",
      data,
      nodeCount: nodeCountOf(values.nodes, data),
      basePort: numberOf("--base-port", values["base-port"], [0, 60_000]),
      overrides: readOverrides(first, values.override),
    };
  } catch (error) {
    if (error instanceof TypeError) return usageError(error.message.split(". To specify")[0] ?? "");
    if (!(error instanceof ConfigError)) throw error;
    return {
      kind: "exit",
      code: EXIT_CODES.badConfiguration,
      text: `cluster: invalid configuration: ${error.message}`,
    };
  }
}

/**
 * Returns the number of nodes to run. Defaults to the size of the cluster in the data directory.
 * Throws TypeError if `--nodes` is invalid or would shrink that cluster.
 */
function nodeCountOf(text: string | undefined, data: string): number {
  const present = nodeCountIn(data);
  if (text === undefined) return present || DEFAULT_NODES;
  const requested = numberOf("--nodes", text, [1, MAX_NODES]);
  if (requested >= present) return requested;
  throw new TypeError(
    `--nodes ${requested}: ${data} already holds a cluster of ${present} nodes; use another --data directory`,
  );
}

/**
 * Merges the properties file and the `--override` options into the config for all nodes. Throws
 * TypeError or ConfigError.
 */
function readOverrides(
  file: string | undefined,
  overrides: readonly string[],
): ClusterRun["overrides"] {
  if (file !== undefined && !existsSync(file)) {
    throw new TypeError(`"${file}" is neither a command nor an existing properties file`);
  }
  const fromFile = file === undefined ? [] : readPropertiesFile(file);
  const entries = [...fromFile, ...overrides.map(overrideOf)];
  for (const { key, where } of entries) {
    const alternative = PER_NODE_KEYS[key];
    if (alternative === undefined) continue;
    throw new TypeError(
      `${key} (${where}) is set per node and cannot be overridden; use ${alternative}`,
    );
  }
  return Object.fromEntries(entries.map(({ key, value }) => [key, value]));
}

function overrideOf(text: string): { key: string; value: string; where: string } {
  const equals = text.indexOf("=");
  if (equals <= 0) throw new TypeError(`--override ${text}: expected KEY=VALUE`);
  const [key, value] = [text.slice(0, equals).trim(), text.slice(equals + 1).trim()];
  return { key, value, where: "--override" };
}

function numberOf(option: string, text: string, [min, max]: readonly [number, number]): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= min && value <= max) return value;
  throw new TypeError(`${option} ${text}: expected a number from ${min} to ${max}`);
}

function usageError(reason: string): ClusterCommandLine {
  return {
    kind: "exit",
    code: EXIT_CODES.usage,
    text: `cluster: ${reason}\nRun "bin/cluster --help" for usage.`,
  };
}
