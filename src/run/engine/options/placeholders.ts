// `{job}` and `{port}`, with which a description gives each job's copy of the application what it cannot share.
import { randomInt } from "node:crypto";
import { ClusterError } from "../../../client/errors.ts";
import { FILE } from "../../application/delivery/common/endpoint.ts";
import { longFormOf, withPlaceholder } from "../../application/addresses/dependency-option.ts";
import { processesOf } from "../../application/processes/spec.ts";
import { isInUse, LOOPBACK } from "../../../kit/targets/nodes/ports.ts";
import type { RunOptions } from "./options.ts";

/** The range of `{port}`: above the ports of the clusters, and below the ephemeral ones. */
const FIRST_PORT = 20_000;
const END_PORT = 32_000;

/** The options in which the placeholders are replaced. */
const PER_JOB_OPTIONS = [
  "command",
  "env",
  "processes",
  "feed",
  "accepted",
  "expect",
  "orExpect",
  "check",
  "reset",
  "setup",
  "dependencies",
  "dataDir",
] as const;

/** The values of the placeholders. */
export interface Job {
  /** Counted from 1. */
  readonly number: number;
  readonly port: number;
}

/** Ports are handed out in turn, because that of another job looks free while its application is down. */
let nextPort = randomInt(FIRST_PORT, END_PORT);

/** Throws INVALID_ARGUMENT if there are several jobs, and Holdfast itself would use one port or path for all. */
export function jobCountOf(options: RunOptions): number {
  const { jobs: count = 1, dependencies = [] } = options;
  if (count === 1) return count;
  checkPathsDiffer(options);
  const fixed = Object.entries({
    "the ports and bind mounts of --compose": options.compose,
    "the ports of --base-port": options.basePort,
    "the addresses of --advertise": options.advertise,
    "the port of the control API": options.control?.port,
    "the port of --schema-registry-port": options.schemaRegistryPort,
    "the port of a dependency's relay": dependencies.find((each) => longFormOf(each).listen),
  }).find(([, value]) => value !== undefined);
  if (fixed === undefined) return count;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `Cannot run ${count} jobs, because they would share ${fixed[0]}. Leave out --jobs, or use --shard on several machines.`,
  );
}

/** Returns a job with which the options can be validated. Its port need not be free. */
export function sampleJob(number = 1): Job {
  return { number, port: FIRST_PORT + number };
}

/** Resolves with a job. If the description has `{port}`, each instance has a free port, from the job's `port` on. */
export async function newJob(number: number, options: RunOptions): Promise<Job> {
  const textAt = (port: number) => JSON.stringify(filled(options, { number, port }));
  if (textAt(1) === textAt(2)) return sampleJob(number);
  const count = Math.max(1, ...processesOf(options).map(([, { instances = 1 }]) => instances));
  for (let tried = 0; tried < END_PORT - FIRST_PORT; tried += count) {
    const port = nextPort + count > END_PORT ? FIRST_PORT : nextPort;
    nextPort = port + count;
    const checks = Array.from({ length: count }, (_, index) => isInUse(LOOPBACK, port + index));
    if (!(await Promise.all(checks)).includes(true)) return { number, port };
  }
  throw new ClusterError("START_FAILED", `No free ports between ${FIRST_PORT} and ${END_PORT}.`);
}

/** Returns the options that differ between jobs. Their `env` gets HOLDFAST_JOB, and the inherited variable of a dependency. */
export function filled(options: RunOptions, { number, port }: Job): RunOptions {
  const fill = (text: string): string =>
    withPlaceholder(withPlaceholder(text, "job", String(number)), "port", String(port));
  const inherited = (options.dependencies ?? []).map(longFormOf).flatMap(({ name }) => {
    const value = process.env[name] ?? "";
    return fill(value) === value ? [] : [[name, value] as const];
  });
  const env = { ...Object.fromEntries(inherited), ...options.env, HOLDFAST_JOB: "{job}" };
  const given = Object.fromEntries(PER_JOB_OPTIONS.map((name) => [name, options[name]]));
  const result: unknown = JSON.parse(JSON.stringify({ ...given, env }), (_, value: unknown) =>
    typeof value === "string" ? fill(value) : value,
  );
  return new Object(result);
}

/** Throws INVALID_ARGUMENT if `{port}` may mean an instance's own port as well as that of another process. */
export function checkPortPlaceholder(options: RunOptions): void {
  const users = processesOf(options).filter(
    ([, each]) =>
      each.driver !== true && /(?<!\$)\{port\}/.test(JSON.stringify([each, options.env])),
  );
  const [name] = users.find(([, { instances = 1 }]) => instances > 1) ?? [];
  if (name === undefined || users.length === 1) return;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `Each instance of the process "${name}" gets its own {port}, so no other process can use {port}. Derive the other port from {job}, as in 808{job}.`,
  );
}

/** Each trial writes its own cluster to the data directory, and empties the file of the feed or of the accepted ids. */
function checkPathsDiffer(options: RunOptions): void {
  const [first = [], second = []] = [1, 2].map((number) => {
    const { dataDir, feed, accepted } = filled(options, sampleJob(number));
    const sources = [feed, accepted].filter((each) => typeof each === "string");
    return sources.filter((each) => FILE.prefix.test(each)).concat(dataDir ?? []);
  });
  const shared = first.find((path) => second.includes(path));
  if (shared === undefined) return;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `Cannot run ${options.jobs} jobs, because they would share ${shared}. Put {job} in that path, or leave out --jobs.`,
  );
}
