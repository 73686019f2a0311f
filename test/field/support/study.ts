// What the commands that publish their results share: result files, a log, and Markdown tables.
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import type { ReplayTarget } from "./replay.ts";

/** Returns the content of a JSON file that the caller has written, or undefined if there is none. */
export function readJson(file: string): unknown {
  return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : undefined;
}

/** Replaces a file atomically, so that an interruption leaves the earlier content. */
export function writeJson(file: string, value: unknown): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.tmp`, `${JSON.stringify(value, null, 1)}\n`);
  renameSync(`${file}.tmp`, file);
}

export function markdownTable(head: readonly string[], rows: readonly string[][]): string {
  const escape = (cell: string): string => cell.replaceAll("|", "\\|").replaceAll("\n", " ");
  return [head, head.map(() => "---"), ...rows]
    .map((cells) => `| ${cells.map(escape).join(" | ")} |`)
    .join("\n");
}

/** Returns a signal that SIGINT and SIGTERM abort. */
export function interruptSignal(): AbortSignal {
  const interrupt = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => interrupt.abort());
  return interrupt.signal;
}

/** One call of a long command. SIGINT and SIGTERM abort its signal. */
export class Study {
  /** The folder for reports and logs, which are not committed. */
  readonly directory: string;
  readonly signal: AbortSignal;

  constructor(directory: string) {
    mkdirSync(directory, { recursive: true });
    this.directory = directory;
    this.signal = interruptSignal();
  }

  log(sentence: string): void {
    console.info(sentence);
    appendFileSync(
      join(this.directory, "progress.log"),
      `${new Date().toISOString()} ${sentence}\n`,
    );
  }

  /** Runs one task. Its failure sets the exit code, and does not stop the other tasks. */
  async attempt(name: string, task: () => Promise<void>): Promise<void> {
    try {
      this.signal.throwIfAborted();
      await task();
    } catch (error) {
      if (!this.signal.aborted) this.log(`${name}: ERROR: ${String(error)}`);
      process.exitCode = this.signal.aborted ? 130 : 1;
    }
  }
}

/** Parses the value of an option that must be a positive integer. */
export function countOption(name: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text))
    throw new Error(`--${name} must be a positive integer, not "${text}".`);
  return Number(text);
}

/** Parses the value of `--budget` into milliseconds. */
export function budgetOption(text: string): number {
  const match = /^(\d+)([sm])$/.exec(text);
  if (match === null) throw new Error(`--budget must be like 90s or 10m, not "${text}".`);
  return Number(match[1]) * (match[2] === "m" ? 60_000 : 1_000);
}

/** Parses the value of `--target`. Without one, it returns both targets. */
export function targetsOption(text: string | undefined): ReplayTarget[] {
  if (text === undefined) return ["holdfast", "kafka"];
  if (text === "holdfast" || text === "kafka") return [text];
  throw new Error(`--target must be holdfast or kafka, not "${text}".`);
}

/** Throws if a word of the command line is not among the `choices`. */
export function checkWords(words: readonly string[], choices: readonly string[]): void {
  const unknown = words.find((each) => !choices.includes(each));
  if (unknown === undefined) return;
  throw new Error(
    `"${unknown}" is neither a stage nor a program. Choose from: ${choices.join(", ")}.`,
  );
}

/** Returns the words of the command line that are among the `choices`, or undefined if none is. */
export function chosenOf(
  words: readonly string[],
  choices: readonly string[],
): string[] | undefined {
  const chosen = words.filter((each) => choices.includes(each));
  return chosen.length > 0 ? chosen : undefined;
}
