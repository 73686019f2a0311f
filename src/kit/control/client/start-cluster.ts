import type { BrokerAddress } from "../../../timeline/job.ts";
import type { EvidenceDestination } from "../../../timeline/files.ts";
import { whyPlatformIsUnsupported } from "../../../server/process/platform.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { Target } from "../../../faults/model/fault-target.ts";
import type { NodeLogEntry, SupervisorCalls } from "../api/ipc.ts";
import type { ClusterSpec } from "../api/types.ts";
import { checked } from "./arguments.ts";
import { Cluster } from "./cluster.ts";
import { HttpConnection } from "./http-connection.ts";
import { controlToken } from "./control-token.ts";
import { SupervisorConnection } from "./supervisor-connection.ts";

/** A logger with pino's calling convention. `console` works too. */
export type ClusterLogger = {
  readonly [Level in "debug" | "info" | "warn" | "error"]: (
    fields: object,
    message: string,
  ) => void;
};

/** The options of {@link startCluster}. */
export interface ClusterOptions extends ClusterSpec {
  /** Receives the nodes' log messages, each with a `node` field. They are always available from `node.logs()`. */
  readonly logger?: ClusterLogger | undefined;
  /** Receives sentences about slow work before the start, such as the download of Apache Kafka. */
  readonly onProgress?: ((sentence: string) => void) | undefined;
  /** Aborts the start, or closes the cluster later. */
  readonly signal?: AbortSignal | undefined;
}

/** The options of {@link connectCluster}. */
export interface ConnectOptions {
  /** The control API's token, for a URL that lacks it. Default: `HOLDFAST_CONTROL_TOKEN`. */
  readonly token?: string | undefined;
}

/**
 * Starts a cluster of real broker processes, and resolves when it is healthy and its topics exist.
 * The nodes never outlive this process.
 *
 * Rejects with {@link ClusterError}, or with the signal's reason, and then leaves no process or
 * temporary directory behind.
 *
 * @example
 * await using cluster = await startCluster({ nodes: 3, topics: { orders: { partitions: 3 } } });
 * const kafka = new Kafka({ brokers: cluster.brokers });
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  return (await startTarget(options)).cluster;
}

/**
 * A cluster with what only the process that has started it can do.
 * @internal
 */
export interface OwnedCluster extends Pick<SupervisorCalls, "auditAndSave" | "auditSoFar"> {
  readonly cluster: Cluster;
  /** The cluster as a target for scenarios that run in this process. */
  readonly target: Target;
  /** The addresses at which applications reach the brokers, through any proxy, with the supervisor's credentials. */
  readonly brokers: readonly BrokerAddress[];
}

/**
 * Throws START_FAILED if Holdfast cannot run on this operating system or runtime. Each function of the API calls it first.
 * @internal
 */
export function checkPlatform(): void {
  const unsupported = whyPlatformIsUnsupported();
  if (unsupported !== null) throw new ClusterError("START_FAILED", unsupported);
}

/**
 * Like `startCluster`, for the owner of the cluster. The timeline is written to `evidence`, if that is given.
 * @internal
 */
export async function startTarget(
  options: ClusterOptions,
  evidence?: EvidenceDestination,
): Promise<OwnedCluster> {
  checkPlatform();
  const { logger, onProgress, signal, ...spec } = checked(options);
  if (logger !== undefined) checkLogger(logger);
  signal?.throwIfAborted();
  const supervisor = new SupervisorConnection({
    onProgress,
    onLog: logger && ((entry) => log(logger, entry)),
  });
  const terminate = (): void => void supervisor.terminate();
  signal?.addEventListener("abort", terminate);
  void supervisor.exited.then(() => signal?.removeEventListener("abort", terminate));
  try {
    await supervisor.start(spec, evidence);
    return {
      cluster: await Cluster.open(supervisor),
      target: await supervisor.target(),
      brokers: await supervisor.request("brokers"),
      auditAndSave: (...args) => supervisor.request("auditAndSave", ...args),
      auditSoFar: (...args) => supervisor.request("auditSoFar", ...args),
    };
  } finally {
    // The start may have succeeded before the supervisor noticed the abort.
    if (signal?.aborted === true) await supervisor.waitForExit();
    signal?.throwIfAborted();
  }
}

/**
 * Connects to a cluster that another process has started: a test runner's global set-up,
 * `holdfast cluster up`, or a container. `url` is its control URL, by default `HOLDFAST_CONTROL_URL`.
 *
 * The connection needs no cleanup; `close()` would end the cluster for all its users. Properties
 * such as `node.state` are as of the last call.
 */
export async function connectCluster(
  url = process.env["HOLDFAST_CONTROL_URL"],
  { token = controlToken() }: ConnectOptions = {},
): Promise<Cluster> {
  checkPlatform();
  if (url === undefined) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      "connectCluster: no control URL. Pass one, set HOLDFAST_CONTROL_URL, or use the global set-up holdfast-kafka/vitest or holdfast-kafka/jest.",
    );
  }
  return Cluster.open(await HttpConnection.open(url, token));
}

/** Throws INVALID_ARGUMENT. A missing method would be an uncaught exception at some later log line. */
function checkLogger(logger: unknown): void {
  const levels = ["debug", "info", "warn", "error"];
  if (levels.every((level) => typeof Reflect.get(new Object(logger), level) === "function")) return;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `startCluster: logger: expected an object with the methods ${levels.join(", ")}, such as console`,
  );
}

function log(logger: ClusterLogger, { node, level, message, fields }: NodeLogEntry): void {
  logger[level === "fatal" ? "error" : level]({ node, ...fields }, message);
}
