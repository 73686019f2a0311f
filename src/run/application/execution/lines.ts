/** The max length of a line. It is that of Kafka's largest record by default, which a process may print. */
export const MAX_LINE_LENGTH = 1024 ** 2;

/** Splits a stream of text into lines, and truncates those that are too long. */
export class LineSplitter {
  #partial = "";

  /** Returns the lines that `text` completes, without their line endings. */
  push(text: string): string[] {
    const lines = text.split("\n");
    lines[0] =
      this.#partial.length < MAX_LINE_LENGTH ? `${this.#partial}${lines[0]}` : this.#partial;
    this.#partial = (lines.pop() ?? "").slice(0, MAX_LINE_LENGTH);
    return lines.map((line) =>
      line.slice(0, line.endsWith("\r") ? -1 : undefined).slice(0, MAX_LINE_LENGTH),
    );
  }

  /** Returns the last line if it had no line ending. */
  end(): string[] {
    return this.#partial === "" ? [] : this.push("\n");
  }
}
