import { LineFile } from "../common/line-file.ts";
import type { Caveat, Sink, Visit } from "./sink.ts";

/** The lines that the application appends to a file, which need not exist yet. */
export class FileSink implements Sink {
  readonly #path: string;
  readonly #file: LineFile;

  constructor(path: string) {
    this.#path = path;
    this.#file = new LineFile(path);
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

  async readFinal(visit: Visit): Promise<readonly Caveat[]> {
    this.rewind();
    // The application has stopped, so a last line without a line break is as complete as it will get.
    visit(await this.#file.read((line) => visit(line, 0)), 0);
    const reason = `The file ${this.#path} was replaced during the run. Turn off its rotation, or read all its parts with --expect exec:COMMAND.`;
    return this.#file.wasRotated ? [{ reason }] : [];
  }
}
