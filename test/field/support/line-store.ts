import { exec, execSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { promisify } from "node:util";
import type { StoredRecord } from "./truth.ts";

/** A `file:` or `exec:` store. Its lines have no timestamps, so each gets the time of the first sample that had it. */
export class LineStore {
  readonly #isFile: boolean;
  readonly #name: string;
  readonly #firstSeenMs = new Map<string, number>();
  #isSampling = false;

  constructor(store: string) {
    this.#isFile = store.startsWith("file:");
    this.#name = store.slice(store.indexOf(":") + 1);
  }

  /** Notes which lines are there now. It does not block, because the run shares this event loop. */
  async sample(): Promise<void> {
    if (this.#isSampling) return;
    this.#isSampling = true;
    try {
      const content = this.#isFile
        ? await readFile(this.#name)
        : (await promisify(exec)(this.#name, { maxBuffer: Infinity })).stdout;
      const nowMs = Date.now();
      for (const line of linesOf(content))
        if (!this.#firstSeenMs.has(line)) this.#firstSeenMs.set(line, nowMs);
    } catch {
      // The application has not created its file or table yet. The final read reports a lasting error.
    } finally {
      this.#isSampling = false;
    }
  }

  read(): StoredRecord[] {
    const content = this.#isFile
      ? readFileSync(this.#name)
      : execSync(this.#name, { maxBuffer: Infinity });
    const nowMs = Date.now();
    return linesOf(content).map((value) => {
      return { partition: 0, timeMs: this.#firstSeenMs.get(value) ?? nowMs, key: null, value };
    });
  }
}

function linesOf(content: Buffer | string): string[] {
  return String(content)
    .split("\n")
    .filter((line) => line !== "");
}
