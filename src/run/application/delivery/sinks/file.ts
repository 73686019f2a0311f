import { ignore } from "../../../../base/ignore.ts";
import type { SinkGap } from "../../../../timeline/run-events.ts";
import { type EndpointKind, FILE, parseFile } from "../common/endpoint.ts";
import { LineFile } from "../common/line-file.ts";
import type { Sink, SinkSpec, Visit } from "./sink.ts";

export const FILE_SINK: EndpointKind<SinkSpec> = {
  ...FILE,
  parse(argument, cwd) {
    const endpoint = parseFile(argument, cwd);
    return { ...endpoint, open: () => new FileSink(endpoint.path) };
  },
};

const PEEK_BYTES = 4096;

/** The lines that the application appends to a file, which need not exist yet. A file that is one JSON value is read as a query's result. */
class FileSink implements Sink {
  isQuery = false;
  readonly #file: LineFile;

  constructor(path: string) {
    this.#file = new LineFile(path);
  }

  get showsOldContents(): boolean {
    return this.isQuery || this.#file.wasRewritten;
  }

  prepare(): Promise<void> {
    return this.#file.skipContents();
  }

  async read(visit: Visit): Promise<void> {
    let text = await this.#file.readStart(PEEK_BYTES);
    if (isOneValue(text)) text = await this.#file.readStart();
    // A rewrite empties the file for a moment, and what follows must not be read as lines.
    if (text === "") return;
    this.isQuery = isOneValue(text);
    if (this.isQuery) visit([text.trim()], -1);
    else await this.#file.read((line) => visit(line, 0));
  }

  rewind(): void {
    this.#file.rewind();
  }

  async readFinal(visit: Visit): Promise<readonly SinkGap[]> {
    this.rewind();
    await this.read(visit);
    const visitLine = this.isQuery ? ignore : (line: string) => visit(line, 0);
    // The application has stopped, so a last line without a line break is as complete as it will get.
    visitLine(await this.#file.read(visitLine));
    return this.#file.wasRotated ? [{ kind: "rotated" }] : [];
  }
}

/** Whether a text starts a JSON array or object, and nothing follows that value. It may be incomplete, as during a rewrite. */
function isOneValue(text: string): boolean {
  if (!/^\s*[[{]/.test(text)) return false;
  return !/[\]}]\s*[^\s,\]}]/.test(text.replaceAll(/"[^"\\]*(?:\\.[^"\\]*)*"?/g, '""'));
}
