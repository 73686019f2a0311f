import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

export type KafkaLogLevel = "debug" | "info" | "warn" | "error";

/** The logger that reports the end of the startup. It logs at INFO whatever the level of the others. */
const SERVER_LOGGER = "kafka.server.KafkaRaftServer";
const LAYOUT = "[%d] %p %c - %m%n";
const LINE = /^\[[\d :,-]+\] (TRACE|DEBUG|INFO|WARN|ERROR|FATAL) (\S+) - (.*)$/;
/** The first line of a Java exception or of its cause. */
const EXCEPTION =
  /^(?:Caused by: |Exception in thread "[^"]*" )?((?:\w+\.)+[\w$]*(?:Exception|Error)\b.*)$/;
/** The messages with which Kafka reports the error that makes it exit. */
const FATAL = /fatal|^Exiting Kafka|^Shutdown broker because/i;

/**
 * Writes the logging configs to `directory`, and returns the JVM flags that select them. The Maven artifacts log
 * with slf4j-simple, an installation of Kafka 3 with reload4j, and one of Kafka 4 with Log4j 2. All three write
 * lines of the same layout to the console.
 */
export function configureLogging(directory: string, level: KafkaLogLevel): string[] {
  const write = (name: string, lines: readonly string[]): string => {
    writeFileSync(join(directory, name), `${lines.join("\n")}\n`);
    return pathToFileURL(join(directory, name)).href;
  };
  const reload4j = write("log4j.properties", [
    `log4j.rootLogger=${level}, console`,
    `log4j.logger.${SERVER_LOGGER}=info`,
    "log4j.appender.console=org.apache.log4j.ConsoleAppender",
    "log4j.appender.console.layout=org.apache.log4j.PatternLayout",
    `log4j.appender.console.layout.ConversionPattern=${LAYOUT}`,
  ]);
  const log4j2 = write("log4j2.properties", [
    // Log4j's own hook would stop the logging before Kafka has shut down.
    "shutdownHook=disable",
    `rootLogger.level=${level}`,
    "rootLogger.appenderRef.console.ref=console",
    `logger.server.name=${SERVER_LOGGER}`,
    "logger.server.level=info",
    "appender.console.type=Console",
    "appender.console.name=console",
    "appender.console.layout.type=PatternLayout",
    `appender.console.layout.pattern=${LAYOUT}`,
  ]);
  return [
    `-Dlog4j.configuration=${reload4j}`,
    `-Dlog4j2.configurationFile=${log4j2}`,
    `-Dorg.slf4j.simpleLogger.defaultLogLevel=${level}`,
    `-Dorg.slf4j.simpleLogger.log.${SERVER_LOGGER}=info`,
    "-Dorg.slf4j.simpleLogger.showThreadName=false",
    "-Dorg.slf4j.simpleLogger.showDateTime=true",
    "-Dorg.slf4j.simpleLogger.dateTimeFormat=[yyyy-MM-dd HH:mm:ss,SSS]",
  ];
}

/** Parses a line of Kafka's log. Returns null for any other line, such as one of a stack trace. */
export function parseKafkaLogLine(
  line: string,
): { readonly level: string; readonly logger: string; readonly message: string } | null {
  const [, level, logger = "", message = ""] = LINE.exec(line) ?? [];
  return level === undefined ? null : { level: level.toLowerCase(), logger, message };
}

/** Whether a line reports that the node has started. */
export function isStartedLine(line: string): boolean {
  return line.endsWith("Kafka Server started") && line.includes(SERVER_LOGGER);
}

/** Returns why a JVM exited: its first fatal error with the root cause, or else its last lines. */
export function exitReasonIn(lines: readonly string[]): string {
  const entries = lines.map(parseKafkaLogLine);
  const start = entries.findIndex(
    (entry) => entry !== null && /error|fatal/.test(entry.level) && FATAL.test(entry.message),
  );
  const fatal = entries[start];
  if (fatal === undefined || fatal === null) {
    const last = lines.filter((line) => /^\S/.test(line)).slice(-3);
    return last.length === 0 ? "It logged nothing" : last.join("\n");
  }
  const end = entries.findIndex((entry, index) => index > start && entry !== null);
  const causes = lines
    .slice(start + 1, end === -1 ? undefined : end)
    .flatMap((line) => EXCEPTION.exec(line)?.[1] ?? []);
  return [fatal.message.replace(/\.$/, ""), ...causes.slice(-2)].join(": ");
}
