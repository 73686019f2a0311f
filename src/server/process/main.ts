import { isatty } from "node:tty";
import type { Clock } from "../../base/clock.ts";
import type { DiskError } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import { QuorumStateError } from "../../raft/log/quorum-state.ts";
import { FaultRuleError } from "../../storage/disk/fault-file.ts";
import { DirectoryError } from "../../storage/manager/log-manager.ts";
import type { VolatileDisk } from "../../storage/disk/volatile-disk.ts";
import { type Broker, createBroker } from "../broker.ts";
import { type CommandLine, EXIT_CODES } from "./command-line.ts";
import type { BrokerConfig } from "../config/keys.ts";
import { describeDurability, durabilityOf } from "../config/durability.ts";
import { openAdminPort } from "./admin.ts";
import { dieLeavingPageCache } from "./killed.ts";
import { openFilesLimit, openFilesWarning } from "./limits.ts";
import { createLogger } from "./logger.ts";
import { tellParent } from "./parent.ts";
import { enableLazySourceMaps } from "./stacks.ts";
import { ListenError } from "../network/listeners.ts";
import { reachabilityWarning } from "../network/reachability.ts";
import { type FileFaults, type NodePorts, nodePorts } from "./node-ports.ts";
import { startWithRoom } from "./start-when-disk-has-space.ts";

/** A stop that takes longer is no stop: container runtimes kill after ten seconds. */
const STOP_TIMEOUT_MS = 9_500;

/** Under `npm start` a Ctrl-C comes twice, from the terminal and from npm; that is one wish, not two. */
const SAME_SIGNAL_MS = 500;

/** Flushing the page cache of holdfast.disk.page.cache=process on the way out of a failure. */
const FLUSH_TIMEOUT_MS = 5_000;

/** Standard input, output and error, as far as they are a terminal's. */
const TERMINALS = [0, 1, 2].filter((descriptor) => isatty(descriptor));

/** Runs the broker until a signal or a fatal error ends the process. Called once, by program.ts. */
export async function main(command: CommandLine & { readonly kind: "run" }): Promise<void> {
  if (!import.meta.url.endsWith(".ts")) enableLazySourceMaps();
  const { config, notices } = command.loaded;
  const { logger, levels } = await createLogger(config["holdfast.log.level"]);
  const { ports, volatileDisk } = await openPorts(config, logger);
  // Where files of faults are followed it says that they have changed, unless the terminal is gone.
  const isHangUp = (): boolean =>
    !followsFaults(config) || TERMINALS.some((descriptor) => !isatty(descriptor));
  const life = new Process({ clock: ports.clock, logger, volatileDisk, isHangUp });
  for (const { level, message } of notices) logger[level]({}, message);
  const maxOpenFiles = openFilesLimit();
  const warning = openFilesWarning(maxOpenFiles);
  if (warning !== null) logger.warn({}, warning);
  const limits = {
    logLevels: levels,
    ...(maxOpenFiles === null ? {} : { maxOpenFiles }),
    onMetadataLost: (error: DiskError) => void life.metadataLost(error),
  };
  const [directory = ""] = config["log.dirs"];
  try {
    const broker = await startWithRoom(
      ports,
      { directory, isWanted: () => !life.isStopping },
      async () => {
        const attempt = await createBroker(ports, config, limits);
        life.watch(attempt);
        await attempt.start();
        return attempt;
      },
    );
    if (broker === null) return;
    sayStarted(logger, command, broker);
    void sayUnreachable(broker, { clock: ports.clock, logger });
    void openAdminPort(broker, config["holdfast.admin.address"], { clock: ports.clock, logger });
  } catch (error) {
    await life.startFailed(error);
  }
}

async function openPorts(config: BrokerConfig, logger: Logger): Promise<NodePorts> {
  const faults: FileFaults[] = [];
  // Minded before the first of them is told of: a signal to a process that minds none ends it.
  if (followsFaults(config)) {
    process.on("SIGHUP", () => {
      for (const each of faults) each.reload();
    });
    tellParent({ kind: "follows-faults" });
  }
  try {
    return await nodePorts(config, logger, (each) => faults.push(each));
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

function followsFaults(config: BrokerConfig): boolean {
  return config["holdfast.disk.faults"] !== null || config["holdfast.peer.faults"] !== null;
}

function sayStarted(
  logger: Logger,
  { loaded: { config }, version }: CommandLine & { readonly kind: "run" },
  broker: Broker,
): void {
  const { listeners, clusterId } = broker;
  const places = listeners.map(({ name, host, port }) => `${host}:${port} (${name})`).join(", ");
  logger.info(
    { listeners, version, clusterId, nodeId: config["node.id"], directories: config["log.dirs"] },
    `listening on ${places}`,
  );
  tellParent({ kind: "listening", listeners });
  logger.info({}, describeDurability(durabilityOf(broker.config)));
  const [first] = listeners;
  if (first === undefined) return;
  const bootstrap = `${first.host}:${first.port}`;
  logger.info(
    {},
    `next: point a Kafka client at ${bootstrap}, or run: node examples/orders.mjs --bootstrap ${bootstrap}`,
  );
}

/** Looked at when it serves: the address may be its own. */
async function sayUnreachable(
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
  /** Whether a SIGHUP that has come is a wish to end. */
  readonly isHangUp: () => boolean;
}

/** How this process may end. Every way but kill -9 writes back what VolatileDisk holds, as a kernel would. */
class Process {
  readonly #dependencies: ProcessDependencies;
  #broker: Broker | null = null;
  #stoppingSinceMs: number | null = null;

  constructor(dependencies: ProcessDependencies) {
    this.#dependencies = dependencies;
    const { volatileDisk, logger, isHangUp } = dependencies;
    for (const signal of ["SIGTERM", "SIGINT"] as const) {
      process.on(signal, () => void this.#onSignal(signal));
    }
    process.on("SIGHUP", () => {
      if (isHangUp()) void this.#onSignal("SIGHUP");
    });
    process.on("SIGUSR2", () => dieLeavingPageCache(volatileDisk, logger));
    // Whoever has started it with a channel (child_process) and is gone has left it behind.
    const onOrphaned = (): void => void this.#onSignal("the end of whoever started this process");
    // Undefined without a channel, whatever the types say.
    if ((process.connected as boolean | undefined) === false) onOrphaned();
    else process.on("disconnect", onOrphaned);
    process.on("uncaughtException", (error) => void this.#onFatal(error));
    process.on("unhandledRejection", (reason) => void this.#onFatal(reason));
  }

  get isStopping(): boolean {
    return this.#stoppingSinceMs !== null;
  }

  watch(broker: Broker): void {
    this.#broker = broker;
  }

  /** The broker did not come up: one line that names the thing and the way out. */
  async startFailed(error: unknown): Promise<void> {
    const { logger } = this.#dependencies;
    // These say what is wrong and what to do about it; of anything else the stack is wanted.
    const isPlain =
      error instanceof DirectoryError ||
      error instanceof QuorumStateError ||
      error instanceof ListenError;
    if (isPlain) logger.fatal({}, error.message);
    else logger.fatal({ error }, "the broker cannot start");
    await this.#exit(isBadConfiguration(error) ? EXIT_CODES.badConfiguration : EXIT_CODES.fatal);
  }

  /** See BrokerLimits. */
  async metadataLost(error: DiskError): Promise<void> {
    this.#dependencies.logger.fatal(
      { error },
      "the log directory with the metadata has failed, and this node does not hear any more what the " +
        "others decide: exiting; check the disk, then restart",
    );
    await this.#exit(EXIT_CODES.fatal);
  }

  async #onSignal(signal: string): Promise<void> {
    const { clock, logger } = this.#dependencies;
    if (this.#stoppingSinceMs !== null) {
      if (clock.nowMs() - this.#stoppingSinceMs < SAME_SIGNAL_MS) return;
      logger.warn({}, `${signal} again: exiting without waiting`);
      await this.#exit(EXIT_CODES.fatal);
      return;
    }
    this.#stoppingSinceMs = clock.nowMs();
    logger.info({}, `${signal}: stopping`);
    clock.after(STOP_TIMEOUT_MS, () => {
      logger.error({}, `the stop took more than ${STOP_TIMEOUT_MS} ms: exiting without it`);
      void this.#exit(EXIT_CODES.fatal);
    });
    try {
      await this.#broker?.close();
    } catch (error) {
      logger.fatal({ error }, "the stop failed; the next start recovers");
      await this.#exit(EXIT_CODES.fatal);
      return;
    }
    logger.info({}, "stopped");
    await this.#exit(EXIT_CODES.clean);
  }

  async #onFatal(error: unknown): Promise<void> {
    this.#dependencies.logger.fatal({ error }, "a bug: exiting; the next start recovers");
    await this.#exit(EXIT_CODES.fatal);
  }

  async #exit(code: number): Promise<void> {
    const { clock, logger, volatileDisk } = this.#dependencies;
    if (volatileDisk !== null) {
      clock.after(FLUSH_TIMEOUT_MS, () => process.exit(EXIT_CODES.fatal));
      try {
        await volatileDisk.flushAll();
      } catch (error) {
        // Thrown on it would come back to #onFatal, for ever.
        logger.fatal(
          { error },
          "the page cache cannot be written back: what was not synced is lost",
        );
        process.exit(EXIT_CODES.fatal);
      }
    }
    process.exit(code);
  }
}

/** Whether other settings would help, rather than ending another process or repairing a directory. */
function isBadConfiguration(error: unknown): boolean {
  if (error instanceof ListenError) return error.isBadConfiguration;
  return (
    error instanceof DirectoryError &&
    [
      "OTHER_NODE",
      "OTHER_CLUSTER",
      "NO_CLUSTER_ID",
      "NOT_WRITABLE",
      "NOT_FIRST",
      "NAMED_TWICE",
    ].includes(error.code)
  );
}
