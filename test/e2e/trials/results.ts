import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The commit and time of a trial. */
export interface Stamp {
  readonly commit: string;
  readonly date: string;
}

/** A JSON results file. It also records progress: trials that it contains are not run again. */
export class Results<Entry extends object, Summary extends object> {
  readonly #path: string;
  readonly #wanted: string;
  readonly #summaryOf: (entries: readonly Entry[]) => Summary;
  readonly entries: (Entry & Stamp)[];

  constructor(
    folder: string,
    { name, wanted }: { readonly name: string; readonly wanted: string },
    summaryOf: (entries: readonly Entry[]) => Summary,
  ) {
    mkdirSync(folder, { recursive: true });
    this.#path = join(folder, `${name}.json`);
    this.#wanted = wanted;
    this.#summaryOf = summaryOf;
    this.entries = entriesOf(this.#path) as (Entry & Stamp)[];
  }

  get summary(): Summary {
    return this.#summaryOf(this.entries);
  }

  /**
   * Appends entries and rewrites the file atomically, so that an interruption leaves the previous
   * version.
   */
  add(...entries: readonly Entry[]): void {
    const stamp = { commit: COMMIT, date: new Date().toISOString() };
    this.entries.push(...entries.map((entry) => ({ ...stamp, ...entry })));
    const lines = this.entries.map((entry) => `    ${JSON.stringify(entry)}`).join(",\n");
    const summary = JSON.stringify(this.summary, null, 2).replaceAll("\n", "\n  ");
    const next = `${this.#path}.next`;
    const wanted = JSON.stringify(this.#wanted);
    writeFileSync(
      next,
      `{\n  "wanted": ${wanted},\n  "summary": ${summary},\n  "entries": [\n${lines}\n  ]\n}\n`,
    );
    renameSync(next, this.#path);
  }
}

const COMMIT = commitOf("src", "config", "test");

/**
 * Returns the current commit, marked "-dirty" if the given folders have changes. The results folder
 * is excluded because every run changes it. In a download without Git history, it is "unknown".
 */
function commitOf(...folders: readonly string[]): string {
  if (!existsSync(".git")) return "unknown";
  const git = (...args: readonly string[]): string =>
    execFileSync("git", args, { encoding: "utf8" }).trim();
  const isClean = git("status", "--porcelain", "--", ...folders) === "";
  return `${git("rev-parse", "--short", "HEAD")}${isClean ? "" : "-dirty"}`;
}

function entriesOf(path: string): readonly unknown[] {
  try {
    return (JSON.parse(readFileSync(path, "utf8")) as { entries: readonly unknown[] }).entries;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}
