import { closeSync, openSync, writeSync } from "node:fs";
import { PRIVATE_FILE_MODE } from "../../../base/disk.ts";
import { formatStepTime } from "../../../audit/report/text/values.ts";
import { isTimeOrigin, type OutputLine, type RunEvent } from "../../../timeline/run-events.ts";
import type { EventReader } from "../../../timeline/writer.ts";
import type { Redact } from "../secrets/secrets.ts";

/** An application that logs each retry can print hundreds of MiB. The file keeps the start of that, and the last lines. */
const LIMITS = { headBytes: 16 * 1024 ** 2, tailLines: 1_000 };
const MAX_LINE_LENGTH = 8_000;

/** The file with the application's output, for the user to read. It has a bounded size, and hides the run's secrets. */
export class OutputLog implements EventReader {
  #originMs = 0;
  #descriptor: number | null;
  #sizeBytes = 0;
  #omittedCount = 0;
  readonly #tail: OutputLine[] = [];
  readonly #redact: Redact;
  readonly #limits: typeof LIMITS;

  constructor(path: string, redact: Redact, limits = LIMITS) {
    this.#descriptor = openSync(path, "w", PRIVATE_FILE_MODE);
    this.#redact = redact;
    this.#limits = limits;
  }

  read(event: RunEvent): void {
    if (isTimeOrigin(event)) this.#originMs = event.timeMs;
  }

  append(whole: OutputLine): void {
    const { text } = whole;
    const line =
      text.length > MAX_LINE_LENGTH ? { ...whole, text: text.slice(0, MAX_LINE_LENGTH) } : whole;
    if (this.#sizeBytes < this.#limits.headBytes) this.#write(this.#format(line));
    else if (this.#tail.push(line) > this.#limits.tailLines) {
      this.#tail.shift();
      this.#omittedCount += 1;
    }
  }

  close(): void {
    if (this.#omittedCount > 0)
      this.#write(`(${this.#omittedCount} lines are left out. --verbose shows all.)\n`);
    for (const line of this.#tail) this.#write(this.#format(line));
    if (this.#descriptor !== null) closeSync(this.#descriptor);
    this.#descriptor = null;
  }

  #format({ timeMs, process, text }: OutputLine): string {
    return `[${formatStepTime({ timeMs }, this.#originMs)}] ${process} | ${this.#redact(text)}\n`;
  }

  #write(text: string): void {
    try {
      if (this.#descriptor !== null) this.#sizeBytes += writeSync(this.#descriptor, text);
    } catch {
      // No verdict depends on this file, so a full disk must not end the run here.
    }
  }
}
