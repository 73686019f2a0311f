import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "../../../src/base/assert.ts";
import type { Logger } from "../../../src/base/logger.ts";
import { type Broker, createBroker } from "../../../src/server/broker.ts";
import { resolveConfig } from "../../../src/server/config/config.ts";
import { nodePorts } from "../../../src/server/process/node-ports.ts";

/**
 * The broker config: defaults, except for small limits that keep any wait that a request causes
 * short.
 */
const BROKER_CONFIG: Readonly<Record<string, string>> = {
  "process.roles": "broker,controller",
  "node.id": "1",
  listeners: "PLAINTEXT://127.0.0.1:0",
  "offsets.topic.replication.factor": "1",
  "offsets.topic.num.partitions": "2",
  "transaction.state.log.replication.factor": "1",
  "transaction.state.log.num.partitions": "2",
  "transaction.max.timeout.ms": "300",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": "100",
  "transactional.id.expiration.ms": "500",
  "transaction.remove.expired.transaction.cleanup.interval.ms": "100",
  "auto.create.topics.enable": "false",
  "group.initial.rebalance.delay.ms": "0",
  "group.min.session.timeout.ms": "100",
  "group.max.session.timeout.ms": "1000",
  "socket.request.max.bytes": "1048576",
};

/** A complete broker running in this process, with a real disk and port. */
export interface LiveBroker {
  readonly port: number;
  readonly logDirs: readonly string[];
  /** Shuts the broker down and deletes its data. */
  close(): Promise<void>;
}

/**
 * Starts a broker. `onBug` is called for every message logged at error or fatal level, and for every
 * error that would stop a broker's process, such as a failed assertion.
 */
export async function startBroker(onBug: (text: string) => void): Promise<LiveBroker> {
  const directory = await mkdtemp(join(tmpdir(), "holdfast-fuzz-"));
  const logDirs = [join(directory, "a"), join(directory, "b")];
  const entries = Object.entries({ ...BROKER_CONFIG, "log.dirs": logDirs.join() });
  const { config } = resolveConfig(
    entries.map(([key, value]) => ({ key, value, where: "the fuzzer" })),
  );
  const { ports } = await nodePorts(config, bugLogger(onBug));
  const broker: Broker = await createBroker(ports, config);
  await broker.start();
  const onFatal = (error: unknown): void =>
    onBug(`the process would exit: ${error instanceof Error ? error.stack : String(error)}`);
  process.on("unhandledRejection", onFatal).on("uncaughtException", onFatal);
  return {
    logDirs,
    port: must(broker.listeners[0], "the broker must be listening").port,
    close: async () => {
      await broker.close();
      process.off("unhandledRejection", onFatal).off("uncaughtException", onFatal);
      await rm(directory, { recursive: true, force: true });
    },
  };
}

function bugLogger(onBug: (text: string) => void): Logger {
  const report = (fields: object, message: string): void => {
    const error = "error" in fields && fields.error instanceof Error ? fields.error : null;
    onBug(`logged: ${message} ${JSON.stringify({ ...fields, error: error?.stack })}`);
  };
  const ignore = (): void => undefined;
  const logger: Logger = {
    debug: ignore,
    info: ignore,
    warn: ignore,
    error: report,
    fatal: report,
    child: () => logger,
  };
  return logger;
}
