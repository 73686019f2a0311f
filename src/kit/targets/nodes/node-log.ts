import { appendFileSync, existsSync } from "node:fs";
import { open } from "node:fs/promises";
import type { Logger } from "../../../base/logger.ts";
import { messageOf } from "../../../client/errors.ts";
import type { NodeLogEntry } from "../../control/api/ipc.ts";

/** Max bytes that `read` returns. */
const MAX_READ_BYTES = 16 * 1024 * 1024;

/** The file that holds a node's output, across restarts. */
export class NodeLog {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  append(line: string): void {
    try {
      appendFileSync(this.#path, `${line}\n`);
    } catch {
      // A test may have filled the disk on purpose. Losing a log line must not end the cluster.
    }
  }

  /** Returns the log, or its last whole lines if it is very large. */
  async read(): Promise<string> {
    if (!existsSync(this.#path)) return "";
    const file = await open(this.#path);
    try {
      const position = Math.max(0, (await file.stat()).size - MAX_READ_BYTES);
      const buffer = Buffer.allocUnsafe(MAX_READ_BYTES);
      const { bytesRead } = await file.read({ buffer, position });
      return buffer.toString("utf8", position === 0 ? 0 : buffer.indexOf("\n") + 1, bytesRead);
    } finally {
      await file.close();
    }
  }
}

/** Returns a logger for the proxy. It writes lines like a Holdfast broker's, and discards debug messages. */
export function loggerOf(write: (line: string) => void, bound: object = {}): Logger {
  const at = (level: string) => (fields: object, msg: string) => {
    const entry = { level, time: new Date(Date.now()), ...bound, ...fields, msg };
    write(
      JSON.stringify(entry, (_key, value: unknown) =>
        value instanceof Error ? { message: messageOf(value) } : value,
      ),
    );
  };
  return {
    debug: () => undefined,
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
    fatal: at("fatal"),
    child: (fields) => loggerOf(write, { ...bound, ...fields }),
  };
}

/** Parses a line of a node's output. A line that is not JSON comes from standard error, and is an error. */
export function parseLogLine(line: string): Omit<NodeLogEntry, "node"> {
  const plain = { level: "error", message: line, fields: {} } as const;
  if (!line.startsWith('{"level":')) return plain;
  try {
    // A line with this prefix comes from the broker's logger.
    const { level, msg, ...fields } = JSON.parse(line) as {
      readonly level: NodeLogEntry["level"];
      readonly msg: string;
    };
    return { level, message: msg, fields };
  } catch {
    // A kill can truncate the last line.
    return plain;
  }
}

/** Returns why a node exited: its last fatal message, its standard error, or else its last message. */
export function exitReasonIn(output: string): string {
  const lines = output.split("\n").filter((line) => line !== "");
  const fatal = lines.findLast((line) => line.startsWith('{"level":"fatal"'));
  const standardError = lines.filter((line) => !line.startsWith("{"));
  if (fatal === undefined && standardError.length > 0) return standardError.join("\n");
  const { message, fields } = parseLogLine(fatal ?? lines.at(-1) ?? "It logged nothing");
  const cause: unknown = Reflect.get(new Object(fields["error"]), "message");
  return typeof cause === "string" ? `${message}: ${cause}` : message;
}
