/** Kafka's log levels (KIP-412), from most to least verbose. */
export const LOG_LEVELS = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"] as const;

export type LogLevel = (typeof LOG_LEVELS)[number];

/** The name of the root logger, as in Kafka. */
export const ROOT_LOGGER = "root";

export function isLogLevel(text: string): text is LogLevel {
  return LOG_LEVELS.some((level) => level === text);
}

/**
 * The log level of each named logger. Levels can be changed at runtime, and reset when the process
 * restarts.
 */
export interface LogLevels {
  all(): ReadonlyMap<string, LogLevel>;
  /** Sets the level of `logger`, which must be a key of `all()`. */
  set(logger: string, level: LogLevel): void;
}
