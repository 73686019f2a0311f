import type { Logger } from "../../base/logger.ts";
import { LOG_LEVELS, type LogLevel, type LogLevels, ROOT_LOGGER } from "../../base/log-levels.ts";

/** The process's logger, and the handle that changes its level at run time. */
export interface ProcessLogger {
  readonly logger: Logger;
  readonly levels: LogLevels;
}

/**
 * Creates a pino logger on standard output: JSON lines, or pretty-printed on a terminal. Writes are
 * synchronous, so the last message before an exit is not lost.
 */
export async function createLogger(
  level: "debug" | "info" | "warn" | "error",
): Promise<ProcessLogger> {
  const { default: pino } = await import("pino");
  // Print level names instead of numbers, and omit pid and hostname.
  const options = {
    level: "debug",
    base: null,
    timestamp: pino.stdTimeFunctions.isoTime,
    serializers: { error: pino.stdSerializers.err },
    formatters: { level: (label: string) => ({ level: label }) },
  };
  // Declared as our Logger port: TypeScript mistakes pino's own type, with its index signature, for
  // a thenable.
  let logger: Logger;
  if (process.stdout.isTTY) {
    const { default: pretty } = await import("pino-pretty");
    logger = pino(options, pretty({ sync: true, singleLine: true, translateTime: "HH:MM:ss.l" }));
  } else {
    logger = pino(options, pino.destination({ fd: 1, sync: true }));
  }
  const levels = new RootLevel(level.toUpperCase() as LogLevel); // Safe: every config value is a LogLevel.
  return { logger: new LeveledLogger(logger, levels), levels };
}

/**
 * The single log level shared by all loggers. pino's own level cannot serve, because a child logger
 * keeps the level that its parent had when it was created.
 */
export class RootLevel implements LogLevels {
  #level: LogLevel;

  constructor(level: LogLevel) {
    this.#level = level;
  }

  all(): ReadonlyMap<string, LogLevel> {
    return new Map([[ROOT_LOGGER, this.#level]]);
  }

  set(_logger: string, level: LogLevel): void {
    this.#level = level;
  }

  allows(level: LogLevel): boolean {
    return LOG_LEVELS.indexOf(level) >= LOG_LEVELS.indexOf(this.#level);
  }
}

/** A logger that filters messages by the current root level. */
export class LeveledLogger implements Logger {
  readonly #logger: Logger;
  readonly #level: RootLevel;

  constructor(logger: Logger, level: RootLevel) {
    this.#logger = logger;
    this.#level = level;
  }

  debug(fields: object, message: string): void {
    if (this.#level.allows("DEBUG")) this.#logger.debug(fields, message);
  }

  info(fields: object, message: string): void {
    if (this.#level.allows("INFO")) this.#logger.info(fields, message);
  }

  warn(fields: object, message: string): void {
    if (this.#level.allows("WARN")) this.#logger.warn(fields, message);
  }

  error(fields: object, message: string): void {
    if (this.#level.allows("ERROR")) this.#logger.error(fields, message);
  }

  fatal(fields: object, message: string): void {
    this.#logger.fatal(fields, message);
  }

  child(fields: object): Logger {
    return new LeveledLogger(this.#logger.child(fields), this.#level);
  }
}
