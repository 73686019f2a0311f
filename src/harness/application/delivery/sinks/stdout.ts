import type { OutputLine, SinkGap } from "../../../timeline/run-events.ts";
import { type EndpointKind, parsePattern, STDOUT } from "../common/endpoint.ts";
import { OutputMatcher } from "../common/output-matcher.ts";
import type { Sink, SinkSpec, Visit } from "./sink.ts";

export const STDOUT_SINK: EndpointKind<SinkSpec> = {
  ...STDOUT,
  parse(source) {
    const pattern = parsePattern(source);
    return { isPerRun: true, open: () => new StdoutSink(pattern) };
  },
};

/** The text that a regular expression captures in the application's stdout. */
class StdoutSink implements Sink {
  readonly #matcher: OutputMatcher;
  /** The captures of each line that matched, and the number of its process. */
  readonly #texts: string[] = [];
  readonly #partitions: number[] = [];
  #position = 0;

  constructor(pattern: RegExp) {
    this.#matcher = new OutputMatcher(pattern);
  }

  onOutput(line: OutputLine): void {
    const captures = this.#matcher.capturesOf(line);
    if (captures.length === 0) return;
    this.#texts.push(captures.join("\n"));
    this.#partitions.push(this.#matcher.partitionOf(line));
  }

  read(visit: Visit): Promise<void> {
    for (; this.#position < this.#texts.length; this.#position += 1) {
      visit(this.#texts[this.#position] ?? "", this.#partitions[this.#position] ?? -1);
    }
    return Promise.resolve();
  }

  rewind(): void {
    this.#position = 0;
  }

  async readFinal(visit: Visit): Promise<readonly SinkGap[]> {
    this.rewind();
    await this.read(visit);
    return [];
  }
}
