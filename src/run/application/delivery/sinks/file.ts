import type { SinkGap } from "../../../../timeline/run-events.ts";
import { type EndpointKind, FILE, parseFile } from "../common/endpoint.ts";
import { LineFile } from "../common/line-file.ts";
import type { Sink, SinkSpec, Visit } from "./sink.ts";

export const FILE_SINK: EndpointKind<SinkSpec> = {
  ...FILE,
  parse(argument) {
    const endpoint = parseFile(argument);
    return { ...endpoint, open: () => new FileSink(endpoint.path) };
  },
};

/** The lines that the application appends to a file, which need not exist yet. */
class FileSink implements Sink {
  readonly #file: LineFile;

  constructor(path: string) {
    this.#file = new LineFile(path);
  }

  get showsOldContents(): boolean {
    return this.#file.wasRewritten;
  }

  prepare(): Promise<void> {
    return this.#file.skipContents();
  }

  async read(visit: Visit): Promise<void> {
    await this.#file.read((line) => visit(line, 0));
  }

  rewind(): void {
    this.#file.rewind();
  }

  async readFinal(visit: Visit): Promise<readonly SinkGap[]> {
    this.rewind();
    // The application has stopped, so a last line without a line break is as complete as it will get.
    visit(await this.#file.read((line) => visit(line, 0)), 0);
    return this.#file.wasRotated ? [{ kind: "rotated" }] : [];
  }
}
