// Reads the application's output as log messages: it joins the lines of a stack trace, and tells errors from routine.
import { stripVTControlCharacters } from "node:util";
import type { OutputLine, RunEvent } from "../../../timeline/run-events.ts";
import { TIMES } from "../common/times.ts";
import { withoutNodeWarnings } from "./node-warnings.ts";

export type MessageKind =
  /** A warning or an error. A line without a log level counts if it matches `TROUBLE`. */
  | "error"
  /** A warning or an error from a Kafka client's logger. */
  | "client-error"
  /** A Kafka client's complaint about a connection or a rebalance, which almost every fault provokes. */
  | "client-noise"
  /** A line at the level INFO that matches `TROUBLE`, such as "INFO Skipping a duplicate". */
  | "remark"
  /** Any other line without a level on standard error. */
  | "stderr"
  /** A process warning of Node, such as "(node:12) DeprecationWarning: …". */
  | "node-warning"
  | "routine";

/** A line of the application's output, together with those that continue it. */
export interface LogMessage {
  readonly timeMs: number;
  readonly process: string;
  readonly kind: MessageKind;
  readonly lines: string[];
}

/** The max number of lines in one message. It is enough for a Spring stack trace with several causes. */
const MAX_MESSAGE_LINES = 400;
/** The max number of lines, from the first one of a warning of Node, in which its end is looked for. */
const MAX_WARNING_LINES = 50;
/** The number of characters at the start of a line that are used to classify it. */
const HEAD_LENGTH = 300;

/** Matches a log level: `WARN`, `level=warn`, the `"level":40` of pino and bunyan, or librdkafka's prefix `%4|`. */
const LEVEL =
  /\b(?:TRACE|DEBUG|INFO|WARN|WARNING|ERROR|SEVERE|CRITICAL|FATAL)\b|level"?[=:] ?"?(?:[a-zA-Z]+|[1-6]0\b)|^%\d\|/;
const HIGH_LEVEL = /warn|err|severe|crit|fatal|panic|[4-6]0|%[0-4]/i;
const INFO_LEVEL = /info|30/i;
const TROUBLE =
  /error|exception|traceback|fail|fatal|panic|warn|invalid|cannot|could not|unable|refused|reject|exceeded|expired|timed? ?out|out of memory|drop|discard|skip|ignor|duplicate|giving up/i;
/** Matches a field such as `dropped=0` or `"error":null`. Its name looks like an error, but its value says that there was none. */
const EMPTY_FIELD = /\b\w+(?:=|": ?)(?:0|null|false|<nil>|"")(?![\w.])/g;
/** Matches a line that a Kafka client library has logged, by its logger name or its wording. */
const CLIENT =
  /^%\d\||"logger":"kafkajs"|\[(?:Consumer|Producer|AdminClient) clientId=|apache\.kafka\.clients\.|\[[Ss]arama\]|kafka\.(?:conn|client|cluster|coordinator|consumer\.(?:fetcher|group_coordinator))\b|\baiokafka[: ]|KafkaConnectionError|^Heartbeat failed|^Unable connect to node|kafka: error while consuming/;
const NOISE =
  /connect(?!ion\])|coordinator|rebalanc|re-?join|heartbeat|metadata|leader|brokers are down|CONFWARN|partitioner/i;
/** The lines that a runtime prints at its start, or around an uncaught exception. */
const BOILERPLATE = /^(?:Picked up \w+_OPTIONS|Node\.js v\d|(?:\/|file:|node:)\S+:\d+$)/;

/**
 * Matches a line that continues a message: an indented or empty one, or an unindented line of a Java, Python, Node or Go
 * stack trace.
 */
const CONTINUATION =
  /^(?:\s|[}\]]?$|Caused by: |During handling of |The above exception |goroutine \d|\[signal |created by |panic\(|[\w./-]+\.(?:\(\*\w+\)\.)?[a-zA-Z][\w.[\]]*(?:\(.*\))?$)/;
const TRACEBACK = "Traceback (most recent call last):";
const EXCEPTION = /^Caused by: |^(?:\s+\[cause\]: )?[\w.$]*(?:Error|Exception)\b(?::| \[|$)/;

/** Classifies the first line of a message. */
export function kindOf({ text, stream }: Pick<OutputLine, "text" | "stream">): MessageKind {
  const head = text.slice(0, HEAD_LENGTH);
  if (isNodeWarning([head])) return "node-warning";
  const level = LEVEL.exec(head)?.[0];
  if (level !== undefined && !HIGH_LEVEL.test(level))
    return isRemark(level, head) ? "remark" : "routine";
  if (BOILERPLATE.test(head)) return "routine";
  if (CLIENT.test(head)) return NOISE.test(head) ? "client-noise" : "client-error";
  if (level !== undefined || hasTrouble(head)) return "error";
  return stream === "stderr" ? "stderr" : "routine";
}

function isNodeWarning(lines: readonly string[]): boolean {
  return lines[0] !== "" && withoutNodeWarnings(lines.join("\n")) === "";
}

function hasTrouble(head: string): boolean {
  return TROUBLE.test(head) && TROUBLE.test(head.replaceAll(EMPTY_FIELD, ""));
}

function isRemark(level: string, head: string): boolean {
  return INFO_LEVEL.test(level) && hasTrouble(head) && !CLIENT.test(head);
}

/** Whether the form of a line shows that it belongs to the line before it. */
export function isContinuation(text: string): boolean {
  return CONTINUATION.test(text.slice(0, HEAD_LENGTH));
}

/**
 * Groups the lines that the application has printed into log messages. A message is yielded once the next one begins on the
 * same stdout or stderr, so the messages of different streams may be out of order.
 */
export function* messagesIn(events: Iterable<RunEvent>): Generator<LogMessage> {
  // The last message of each stream. After a warning of Node, also the following ones, which may turn out to be part of it.
  const heldByStream = new Map<string, LogMessage[]>();
  for (const event of events) {
    if (event.kind !== "output") continue;
    const { process, stream, printedMs: timeMs = event.timeMs } = event;
    const key = `${stream} ${process}`;
    const held = heldByStream.get(key) ?? [];
    heldByStream.set(key, held);
    const text = stripVTControlCharacters(event.text);
    if (maybeExtendWarning(held, text)) continue;
    const last = held.at(-1);
    if (last !== undefined && continues(last, text, timeMs)) last.lines.push(text);
    else if (text.trim() !== "") {
      const kind = kindOf({ text, stream });
      if (kind === "node-warning" || openWarningIn(held) === undefined) yield* held.splice(0);
      held.push({ timeMs, process, kind, lines: [text] });
    }
  }
  yield* [...heldByStream.values()].flat();
}

/** Returns the first of the held messages, if it is a warning of Node whose end may still come. */
function openWarningIn(held: readonly LogMessage[]): LogMessage | undefined {
  if (held[0]?.kind !== "node-warning") return undefined;
  return held.flatMap(({ lines }) => lines).length < MAX_WARNING_LINES ? held[0] : undefined;
}

/** Joins the held messages and a line into one message, if together they are a warning of Node. */
function maybeExtendWarning(held: LogMessage[], text: string): boolean {
  const warning = openWarningIn(held);
  if (warning === undefined) return false;
  const added = [...held.slice(1).flatMap(({ lines }) => lines), text];
  if (!isNodeWarning([...warning.lines, ...added])) return false;
  warning.lines.push(...added);
  held.length = 1;
  return true;
}

/** Returns the last line that names an exception. */
export function exceptionIn(lines: readonly string[]): string | undefined {
  const start = lines.lastIndexOf(TRACEBACK);
  return start < 0
    ? lines.findLast((text) => EXCEPTION.test(text))
    : lines.slice(start + 1).find((text) => /^\S/.test(text));
}

function continues(message: LogMessage, text: string, timeMs: number): boolean {
  const { kind, lines } = message;
  if (kind === "node-warning") return false;
  const delayMs = timeMs - message.timeMs;
  if (delayMs > TIMES.complaintMs || lines.length >= MAX_MESSAGE_LINES) return false;
  if (isContinuation(text)) return true;
  // Python separates chained exceptions by a sentence and an empty line.
  if (text === TRACEBACK && /exception( occurred)?:$/.test(lines.at(-2) ?? "")) return true;
  if (kind === "routine" || exceptionIn(lines) !== undefined) return false;
  // Python names the exception below its frames.
  if (lines.includes(TRACEBACK)) return true;
  return delayMs <= TIMES.recordingLagMs && isLoggedException(kind, text);
}

/** Whether a line is the exception that a logger prints below its message. Of the Kafka clients, only Java's does that. */
function isLoggedException(kind: MessageKind, text: string): boolean {
  if (kind === "error") return text === TRACEBACK || EXCEPTION.test(text);
  return kind !== "stderr" && /^(?:java|org)\./.test(text);
}
