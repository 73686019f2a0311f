import { isatty } from "node:tty";
import { must } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { tuneGarbageCollection } from "../../base/scavenger.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { QuorumStateError } from "../../raft/log/quorum-state.ts";
import { FaultRuleError } from "../../storage/disk/fault-rules.ts";
import { DirectoryError } from "../../storage/manager/log-manager.ts";
import type { VolatileDisk } from "../../storage/disk/volatile-disk.ts";
import { type Broker, createBroker } from "../broker.ts";
import { type CommandLine, EXIT_CODES } from "./command-line.ts";
import { metadataLogDirOf } from "../config/directories.ts";
import { ConfigError } from "../config/error.ts";
import type { BrokerConfig } from "../config/keys.ts";
import { describeDurability, durabilityOf } from "../config/durability.ts";
import { AdminHttp, openAdminPort } from "../http/admin-http.ts";
import { openFilesLimit, openFilesWarning } from "./limits.ts";
import { createLogger } from "./logger.ts";
import { notifyParent } from "./parent.ts";
import { watchShutdown } from "./shutdown-watchdog.ts";
import { enableLazySourceMaps } from "./stacks.ts";
import { Supervision } from "./supervision.ts";
import { ListenError } from "../network/listeners.ts";
import { reachabilityWarning } from "../network/reachability.ts";
import { type FileFaults, type NodePorts, nodePorts } from "./node-ports.ts";
import { startWhenDiskHasSpace } from "./start-when-disk-has-space.ts";

/**
 * Signals within this interval count as one. Under `npm start`, Ctrl-C arrives twice: from the
 * terminal and from npm.
 */
const SAME_SIGNAL_MS = 500;

/** The time limit for writing back the emulated page cache after a fatal error. */
const FLUSH_TIMEOUT_MS = 5_000;

/** The standard file descriptors that were attached to a terminal at startup. */
const TERMINALS = [0, 1, 2].filter((descriptor) => isatty(descriptor));

/** Runs the broker until a signal or a fatal error ends the process. Called once, by program.ts. */
export async function main(command: CommandLine & { readonly kind: "run" }): Promise<void> {
  if (!import.meta.url.endsWith(".ts")) enableLazySourceMaps();
  const { config, notices } = command.loaded;
  const { logger, levels } = await createLogger(config["holdfast.log.level"]);
  const supervision = await Supervision.maybeOpen(logger);
  const { ports, volatileDisk, completedDiskOperations } = await openPorts(
    config,
    logger,
    supervision,
  );
  // The ports have loaded Node's modules for TLS and HTTP/2 by now.
  tuneGarbageCollection();
  // If fault files are configured, SIGHUP means "reload them", unless the terminal has really hung
  // up.
  const isHangUp = (): boolean =>
    !hasFaultFiles(config) || TERMINALS.some((descriptor) => !isatty(descriptor));
  const lifecycle = new ProcessLifecycle({
    clock: ports.clock,
    logger,
    volatileDisk,
    completedDiskOperations,
    isPageCacheInFile: config["holdfast.disk.page.cache"] === "file",
    isHangUp,
  });
  for (const { level, message } of notices) logger[level]({}, message);
  const maxOpenFiles = openFilesLimit();
  const warning = openFilesWarning(maxOpenFiles);
  if (warning !== null) logger.warn({}, warning);
  const host = {
    logLevels: levels,
    requestFaults: supervision?.interception.faults,
    staleImage: () => supervision?.staleImage ?? null,
    ledger: supervision?.interception.ledger,
    limits: maxOpenFiles === null ? {} : { maxOpenFiles },
    onMetadataLost: (error: Error) => void lifecycle.metadataLost(error),
  };
  const directory = metadataLogDirOf(config);
  try {
    const openAdmin = adminOpenerOf(ports, config, lifecycle);
    // A liveness probe must not kill a node that waits for its vote.
    const onJoiningQuorum = (): void => void openAdmin();
    const broker = await startWhenDiskHasSpace(
      ports,
      { directory, isWanted: () => !lifecycle.isStopping },
      async () => {
        const attempt = await createBroker(ports, config, { ...host, onJoiningQuorum });
        lifecycle.watch(attempt);
        supervision?.watch(attempt);
        await attempt.start();
        return attempt;
      },
    );
    if (broker === null) return;
    logStarted(logger, command, broker);
    void warnIfUnreachable(broker, { clock: ports.clock, logger });
    await openAdmin();
    notifyParent({ kind: "listening", listeners: broker.listeners });
  } catch (error) {
    await lifecycle.startFailed(error);
  }
}

/** Returns an idempotent function that opens the port of the admin server, if that is enabled. */
function adminOpenerOf(
  { clock, logger }: NodePorts["ports"],
  { "holdfast.admin.address": address }: BrokerConfig,
  lifecycle: ProcessLifecycle,
): () => Promise<void> {
  if (address === "") return () => Promise.resolve();
  const admin = new AdminHttp(() => lifecycle.broker, clock);
  let opening: Promise<void> | undefined;
  return () => (opening ??= openAdminPort(admin, address, logger));
}

async function openPorts(
  config: BrokerConfig,
  logger: Logger,
  supervision: Supervision | null,
): Promise<NodePorts> {
  const faults: FileFaults[] = [];
  // Install the handler before logging any faults: a SIGHUP without a handler would kill the
  // process.
  if (hasFaultFiles(config)) {
    process.on("SIGHUP", () => {
      for (const each of faults) each.reload();
    });
  }
  try {
    return await nodePorts(config, logger, (each) => faults.push(each), supervision);
  } catch (error) {
    if (error instanceof FaultRuleError) {
      logger.fatal({}, error.message);
      return process.exit(EXIT_CODES.badConfiguration);
    }
    if (!(error instanceof DirectoryError)) throw error;
    logger.fatal({}, error.message);
    return process.exit(EXIT_CODES.fatal);
  }
}

function hasFaultFiles(config: BrokerConfig): boolean {
  return config["holdfast.disk.faults"] !== null || config["holdfast.peer.faults"] !== null;
}

function logStarted(
  logger: Logger,
  { loaded: { config }, version }: CommandLine & { readonly kind: "run" },
  broker: Broker,
): void {
  const { listeners, clusterId } = broker;
  const addresses = listeners.map(({ name, host, port }) => `${host}:${port} (${name})`).join(", ");
  logger.info(
    { listeners, version, clusterId, nodeId: config["node.id"], directories: config["log.dirs"] },
    listeners.length === 0 ? "The controller has started" : `Listening on ${addresses}`,
  );
  logger.info({}, describeDurability(durabilityOf(broker.config)));
  // Kafka's wording, in any role. Testcontainers for Python waits for this text, and so do many users' own tests.
  logger.info({}, "Kafka Server started");
  const [first] = listeners;
  if (first === undefined) return;
  // Kafka's wording. Testcontainers for Java and Go wait for this text before they let a test connect.
  logger.info({}, "The broker has been unfenced. Transitioning from RECOVERY to RUNNING.");
  const bootstrap = `${first.host}:${first.port}`;
  logger.info(
    {},
    `Connect a Kafka client to ${bootstrap}, or try: node examples/orders.mjs --bootstrap ${bootstrap}`,
  );
}

/**
 * Warns about advertised addresses that cannot be reached. It must run after the listeners are
 * open.
 */
async function warnIfUnreachable(
  { listeners }: Broker,
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
): Promise<void> {
  for (const listener of listeners) {
    const warning = await reachabilityWarning(clock, listener);
    if (warning !== null) logger.warn({}, warning);
  }
}

interface ProcessDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly volatileDisk: VolatileDisk | null;
  readonly completedDiskOperations: () => number;
  /** Whether the emulated page cache survives the process without being written back. */
  readonly isPageCacheInFile: boolean;
  /** Whether a SIGHUP should shut the broker down, rather than only reload the fault files. */
  readonly isHangUp: () => boolean;
}

/**
 * Handles signals and fatal errors, and exits the process. A clean shutdown writes back the
 * emulated page cache first. So does any other exit that would otherwise lose it.
 */
class ProcessLifecycle {
  readonly #dependencies: ProcessDependencies;
  #broker: Broker | null = null;
  #stoppingSinceMs: number | null = null;

  constructor(dependencies: ProcessDependencies) {
    this.#dependencies = dependencies;
    const { isHangUp } = dependencies;
    for (const signal of ["SIGTERM", "SIGINT"] as const) {
      process.on(signal, () => void this.#onSignal(signal));
    }
    process.on("SIGHUP", () => {
      if (isHangUp()) void this.#onSignal("SIGHUP");
    });
    // Shut down when a parent with an IPC channel exits, so that the broker is not left running as
    // an orphan.
    const onOrphaned = (): void => void this.#onSignal("parent process disconnect");
    // Despite its type, `connected` is undefined if there is no IPC channel.
    if ((process.connected as boolean | undefined) === false) onOrphaned();
    else process.on("disconnect", onOrphaned);
    process.on("uncaughtException", (error) => void this.#onFatal(error));
    process.on("unhandledRejection", (reason) => void this.#onFatal(reason));
  }

  get isStopping(): boolean {
    return this.#stoppingSinceMs !== null;
  }

  /** The broker that was last passed to `watch`. */
  get broker(): Broker {
    return must(this.#broker, "the broker must have been created");
  }

  watch(broker: Broker): void {
    this.#broker = broker;
  }

  /** Logs why startup failed and exits with the matching code. */
  async startFailed(error: unknown): Promise<void> {
    const { logger } = this.#dependencies;
    // A signal has aborted the wait for other nodes. That is no failure, and #onSignal exits.
    if (this.isStopping && error instanceof KafkaError) return;
    // These errors explain the cause and the remedy. Log any other with its stack trace.
    const isSelfExplanatory =
      error instanceof ConfigError ||
      error instanceof DirectoryError ||
      error instanceof QuorumStateError ||
      error instanceof ListenError;
    if (isSelfExplanatory) logger.fatal({}, error.message);
    else logger.fatal({ error }, "Failed to start the broker");
    await this.#exit(isBadConfiguration(error) ? EXIT_CODES.badConfiguration : EXIT_CODES.fatal);
  }

  /**
   * Exits because the metadata log has failed, which would leave this node acting on stale
   * metadata.
   */
  async metadataLost(error: Error): Promise<void> {
    const { logger } = this.#dependencies;
    if (error instanceof QuorumStateError) logger.fatal({}, error.message);
    else
      logger.fatal(
        { error },
        "Exiting: the log directory that holds the metadata log has failed, or all of log.dirs " +
          "have. Check the disk, then restart the node.",
      );
    await this.#exit(EXIT_CODES.fatal);
  }

  async #onSignal(signal: string): Promise<void> {
    const { clock, logger } = this.#dependencies;
    if (this.#stoppingSinceMs !== null) {
      if (clock.nowMs() - this.#stoppingSinceMs < SAME_SIGNAL_MS) return;
      logger.warn({}, `Received ${signal} during shutdown; exiting immediately`);
      await this.#exit(EXIT_CODES.fatal);
      return;
    }
    this.#stoppingSinceMs = clock.nowMs();
    logger.info({}, `Received ${signal}; shutting down`);
    watchShutdown(this.#dependencies, () => void this.#exit(EXIT_CODES.fatal));
    try {
      await this.#broker?.close();
    } catch (error) {
      logger.fatal({ error }, "Shutdown failed; the logs will be recovered at the next startup");
      await this.#exit(EXIT_CODES.fatal);
      return;
    }
    const directories = this.#broker?.offlineDirectories ?? [];
    if (directories.length > 0) {
      logger.fatal(
        { directories },
        `Shutdown is not clean, because these log directories are offline: ${directories.join(", ")}. ` +
          "Their unsynced records may be lost. Check the disks before you restart the node.",
      );
      await this.#exit(EXIT_CODES.fatal);
      return;
    }
    logger.info({}, "Shutdown complete");
    await this.#exit(EXIT_CODES.clean);
  }

  async #onFatal(error: unknown): Promise<void> {
    this.#dependencies.logger.fatal(
      { error },
      "Exiting after an unexpected error; the logs will be recovered at the next startup",
    );
    await this.#exit(EXIT_CODES.fatal);
  }

  async #exit(code: number): Promise<void> {
    const { clock, logger, volatileDisk, isPageCacheInFile } = this.#dependencies;
    if (volatileDisk !== null && (code === EXIT_CODES.clean || !isPageCacheInFile)) {
      // A clean shutdown may take as long as the disk makes progress: `watchShutdown` still runs.
      if (code !== EXIT_CODES.clean) clock.after(FLUSH_TIMEOUT_MS, () => process.exit(code));
      try {
        await volatileDisk.flushAll();
      } catch (error) {
        // Do not rethrow: #onFatal would call this method again, forever.
        logger.fatal(
          { error },
          `Failed to write back the emulated page cache; unsynced writes ${isPageCacheInFile ? "stay in its file" : "are lost"}`,
        );
        process.exit(EXIT_CODES.fatal);
      }
    }
    process.exit(code);
  }
}

/**
 * Whether a startup error is caused by the config, rather than by another process or a corrupt
 * directory.
 */
function isBadConfiguration(error: unknown): boolean {
  if (error instanceof ConfigError) return true;
  if (error instanceof ListenError) return error.isBadConfiguration;
  return (
    error instanceof DirectoryError &&
    [
      "OTHER_NODE",
      "OTHER_CLUSTER",
      "NO_CLUSTER_ID",
      "NOT_WRITABLE",
      "MISPLACED_METADATA_LOG",
      "LISTED_TWICE",
    ].includes(error.code)
  );
}
