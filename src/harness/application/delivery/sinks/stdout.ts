import type { OutputLine } from "../../../timeline/observations.ts";
import { OutputMatcher } from "../common/output-matcher.ts";
import type { Caveat, Sink, Visit } from "./sink.ts";

/** The text that a regular expression captures in the application's stdout. */
export class StdoutSink implements Sink {
  readonly #matcher: OutputMatcher;
  /** The captures of each line that matched, and its lane. */
  readonly #texts: string[] = [];
  readonly #lanes: number[] = [];
  #position = 0;

  constructor(pattern: RegExp) {
    this.#matcher = new OutputMatcher(pattern);
  }

  onOutput(line: OutputLine): void {
    const captures = this.#matcher.capturesOf(line);
    if (captures.length === 0) return;
    this.#texts.push(captures.join("\n"));
    this.#lanes.push(this.#matcher.laneOf(line));
  }

  read(visit: Visit): Promise<void> {
    for (; this.#position < this.#texts.length; this.#position += 1) {
      visit(this.#texts[this.#position] ?? "", this.#lanes[this.#position] ?? -1);
    }
    return Promise.resolve();
  }

  rewind(): void {
    this.#position = 0;
  }

  async readFinal(visit: Visit): Promise<readonly Caveat[]> {
    this.rewind();
    await this.read(visit);
    return [];
  }
}
