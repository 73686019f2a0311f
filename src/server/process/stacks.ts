import { readFileSync } from "node:fs";
import { SourceMap, type SourceMapPayload } from "node:module";
import { fileURLToPath } from "node:url";

/**
 * From now on stacks name the places in our sources, as with Node's --enable-source-maps. But a map is
 * read when the first stack is, not when the program is: that would be a seventh of the time to start.
 * Nor is it read for the errors of the system: Node's streams look at the stack of each that ends a socket. The map would
 * hold up the event loop for a tenth of a second and more, just when another node has died or a client has hung up.
 */
export function enableLazySourceMaps(): void {
  const maps = new Map<string, SourceMap | null>();
  Error.prepareStackTrace = (error, frames) => {
    const isEveryday = "syscall" in error;
    const places = frames.map((frame: Frame) =>
      isEveryday ? String(frame) : inSources(frame, maps),
    );
    return [String(error), ...places.map((place) => `    at ${place}`)].join("\n");
  };
}

/** The types leave out that V8's frames know how they are written. */
interface Frame extends NodeJS.CallSite {
  toString(): string;
}

function inSources(frame: Frame, maps: Map<string, SourceMap | null>): string {
  const text = frame.toString();
  const url = frame.getFileName();
  if (url?.startsWith("file:") !== true) return text;
  let map = maps.get(url);
  if (map === undefined) {
    map = readMap(`${url}.map`);
    maps.set(url, map);
  }
  const [line, column] = [frame.getLineNumber() ?? 1, frame.getColumnNumber() ?? 1];
  const origin = map?.findEntry(line - 1, column - 1);
  if (origin === undefined || !("originalSource" in origin)) return text;
  const source = fileURLToPath(new URL(origin.originalSource, url));
  const place = `${source}:${origin.originalLine + 1}:${origin.originalColumn + 1}`;
  return text.replace(`${url}:${line}:${column}`, place);
}

/** null: there is none. */
function readMap(url: string): SourceMap | null {
  try {
    return new SourceMap(JSON.parse(readFileSync(fileURLToPath(url), "utf8")) as SourceMapPayload);
  } catch {
    // Handled: the place is named as it is in the program.
    return null;
  }
}
