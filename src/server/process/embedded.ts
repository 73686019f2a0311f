import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ignore } from "../../base/ignore.ts";
import { type Logger, SILENT_LOGGER } from "../../base/logger.ts";
import { type Broker, createBroker } from "../broker.ts";
import { resolveConfigWithoutFile } from "../config/config.ts";
import type { BrokerOptions, EmbeddedBroker } from "./embedded-types.ts";
import { nodePorts } from "./node-ports.ts";

const OPTION_NAMES: readonly string[] = ["config", "logger"] satisfies (keyof BrokerOptions)[];

/** Implements the public `createBroker` of src/index.ts. */
export async function startEmbeddedBroker(options: BrokerOptions): Promise<EmbeddedBroker> {
  const unknown = Object.keys(options).find((name) => !OPTION_NAMES.includes(name));
  if (unknown !== undefined) {
    throw new TypeError(
      `createBroker has no option "${unknown}". Valid options: ${OPTION_NAMES.join(", ")}.`,
    );
  }
  const host = new EmbeddedHost(options.logger ?? SILENT_LOGGER);
  let broker: Broker;
  try {
    broker = await host.start(options.config ?? {});
  } catch (error) {
    // The reason for the failed start matters more than a failure to clean up after it.
    await host.close().catch(ignore);
    throw error;
  }
  const { listeners } = broker;
  const brokers = listeners.slice(0, 1).map((listener) => `${listener.host}:${listener.port}`);
  return {
    brokers,
    bootstrapServers: brokers.join(","),
    listeners,
    closed: host.closed,
    close: () => host.close(),
    [Symbol.asyncDispose]: () => host.close(),
  };
}

/** Owns an embedded broker and its resources, as main.ts does for a broker in its own process. */
class EmbeddedHost {
  readonly closed: Promise<Error | null>;
  readonly #logger: Logger;
  /** The cleanup actions, in the order in which their resources were acquired. */
  readonly #closers: (() => Promise<void>)[] = [];
  readonly #closure = Promise.withResolvers<Error | null>();
  #failure: Error | null = null;
  #closing: Promise<void> | null = null;

  constructor(logger: Logger) {
    this.#logger = logger;
    this.closed = this.#closure.promise;
  }

  async start(own: NonNullable<BrokerOptions["config"]>): Promise<Broker> {
    const values = {
      listeners: "PLAINTEXT://127.0.0.1:0",
      "log.dirs": own["log.dirs"] ?? own["log.dir"] ?? (await this.#createTemporaryDirectory()),
      ...own,
    };
    const { config, notices } = resolveConfigWithoutFile(
      Object.entries(values).map(([key, value]) => ({
        key,
        value: String(value),
        where: "createBroker",
      })),
    );
    for (const { level, message } of notices) this.#logger[level]({}, message);
    const { ports, volatileDisk } = await nodePorts(config, this.#logger);
    if (volatileDisk !== null) this.#closers.push(() => volatileDisk.flushAll());
    const broker = await createBroker(ports, config, {
      onMetadataLost: (error) => this.#onMetadataLost(error),
      stopsAsSingleNode: true,
    });
    this.#closers.push(() => broker.close());
    await broker.start();
    if (this.#failure !== null) throw this.#failure;
    return broker;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    for (const close of this.#closers.toReversed()) {
      // Safe: all closers reject with an Error.
      await close().catch((error: unknown) => (this.#failure ??= error as Error));
    }
    this.#closure.resolve(this.#failure);
    if (this.#failure !== null) throw this.#failure;
  }

  #onMetadataLost(cause: Error): void {
    if (this.#failure !== null) return;
    this.#failure = new Error(
      `The broker has stopped because its metadata log has failed: ${cause.message}`,
      { cause },
    );
    this.#logger.fatal({ error: cause }, this.#failure.message);
    // The caller receives the failure from `closed` and from its own call to `close`.
    this.close().catch(ignore);
  }

  async #createTemporaryDirectory(): Promise<string> {
    const directory = await mkdtemp(join(tmpdir(), "holdfast-broker-"));
    this.#closers.push(() => rm(directory, { recursive: true, force: true }));
    return directory;
  }
}
