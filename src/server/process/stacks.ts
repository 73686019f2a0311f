import { readFileSync } from "node:fs";
import { SourceMap, type SourceMapPayload } from "node:module";
import { fileURLToPath } from "node:url";
import { DiskError } from "../../base/disk.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";

/**
 * Makes stack traces point into the TypeScript sources, like Node's --enable-source-maps. Unlike that flag, it
 * loads a source map only when a stack trace first needs it, which saves a seventh of the startup time.
 */
export function enableLazySourceMaps(): void {
  const maps = new Map<string, SourceMap | null>();
  Error.prepareStackTrace = (error, frames) => {
    const isRoutine = isRoutineError(error);
    const locations = frames.map((frame: Frame) =>
      isRoutine ? String(frame) : mapFrame(frame, maps),
    );
    return [String(error), ...locations.map((location) => `    at ${location}`)].join("\n");
  };
}

/**
 * Whether the error's stack is read although there is no bug. Loading the map for it would block the event loop
 * for up to seconds just when a peer has crashed or a disk is full, and take 70 MiB of heap for good.
 *
 * Node's streams read the stack of every system error that closes a socket. For every failed call, grpc-js reads
 * those of a status such as "14 UNAVAILABLE: …" and of an error without a message, which records the caller. The
 * logger reads those of DiskError and KafkaError.
 */
function isRoutineError(error: Error): boolean {
  if (error instanceof DiskError || error instanceof KafkaError) return true;
  return "syscall" in error || error.message === "" || /^\d+ [A-Z_]+: /.test(error.message);
}

/** A V8 stack frame. Node's type declarations omit its `toString`. */
interface Frame extends NodeJS.CallSite {
  toString(): string;
}

function mapFrame(frame: Frame, maps: Map<string, SourceMap | null>): string {
  const text = frame.toString();
  const url = frame.getFileName();
  if (url?.startsWith("file:") !== true) return text;
  let map = maps.get(url);
  if (map === undefined) {
    map = readMap(`${url}.map`);
    maps.set(url, map);
  }
  const line = frame.getLineNumber() ?? 1;
  const column = frame.getColumnNumber() ?? 1;
  const origin = map?.findEntry(line - 1, column - 1);
  if (origin === undefined || !("originalSource" in origin)) return text;
  const source = fileURLToPath(new URL(origin.originalSource, url));
  const location = `${source}:${origin.originalLine + 1}:${origin.originalColumn + 1}`;
  return text.replace(`${url}:${line}:${column}`, location);
}

/** Loads a source map. Returns null if it is missing or invalid. */
function readMap(url: string): SourceMap | null {
  try {
    return new SourceMap(JSON.parse(readFileSync(fileURLToPath(url), "utf8")) as SourceMapPayload);
  } catch {
    // Handled: the stack trace keeps the location in the bundle.
    return null;
  }
}
