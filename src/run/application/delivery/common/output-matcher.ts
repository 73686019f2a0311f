import { stripVTControlCharacters } from "node:util";
import type { OutputLine } from "../../../../timeline/run-events.ts";

/** Applies the regular expression of a `stdout:` option to the application's output, without its colors. */
export class OutputMatcher {
  readonly #pattern: RegExp;
  readonly #partitions = new Map<string, number>();

  /** `pattern` has the global flag. */
  constructor(pattern: RegExp) {
    this.#pattern = pattern;
  }

  /** Returns the first group that took part in each match. */
  capturesOf({ stream, text: printed }: OutputLine): string[] {
    const captures: string[] = [];
    if (stream !== "stdout") return captures;
    const text = stripVTControlCharacters(printed);
    const pattern = this.#pattern;
    for (let match = pattern.exec(text); match !== null; match = pattern.exec(text)) {
      if (match[0] === "") pattern.lastIndex += 1;
      const capture = match.slice(1).find(Boolean);
      // Copy the text: a substring would keep the whole chunk of output in memory.
      if (capture !== undefined) captures.push(Buffer.from(capture.trim()).toString());
    }
    return captures;
  }

  /** Returns the number of the line's process. */
  partitionOf({ process }: OutputLine): number {
    const partition = this.#partitions.get(process) ?? this.#partitions.size;
    this.#partitions.set(process, partition);
    return partition;
  }
}
