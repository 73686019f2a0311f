import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { expect } from "vitest";
import { registerProcess } from "./child-processes.ts";
import { until } from "./until.ts";

/** The exit code (or signal name) and the output of a finished command. */
export interface CliResult {
  readonly code: number | string;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CliOptions {
  /** The working directory, which is where `./data` is. */
  readonly folder?: string;
  /** Another `bin/holdfast` than the repository's. */
  readonly program?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** A running `holdfast` command. It is killed, at the latest, when its temporary folder is removed. */
export class CliProcess {
  readonly child: ChildProcessWithoutNullStreams;
  readonly exited: Promise<CliResult>;
  stdout = "";
  stderr = "";

  /** `line` holds the arguments, separated by spaces. */
  constructor(line: string, { folder = ".", program = "bin/holdfast", env }: CliOptions = {}) {
    this.child = spawn(process.execPath, [resolve(program), ...line.split(" ")], {
      cwd: folder,
      env: { ...process.env, HOLDFAST_CONTROL_URL: "", HOLDFAST_CONTROL_TOKEN: "", ...env },
    });
    registerProcess(this.child, folder);
    this.child.stdout.setEncoding("utf8").on("data", (text: string) => (this.stdout += text));
    this.child.stderr.setEncoding("utf8").on("data", (text: string) => (this.stderr += text));
    this.exited = once(this.child, "close").then(([code, signal]) => ({
      code: (code ?? signal) as number | string,
      stdout: this.stdout.trimEnd(),
      stderr: this.stderr.trimEnd(),
    }));
  }

  /** Waits until stdout matches, and returns the match. Rejects if the command exits first. */
  async waitFor(pattern: RegExp): Promise<RegExpExecArray> {
    let hasExited = false;
    void this.exited.then(() => (hasExited = true));
    await until(() => hasExited || pattern.test(this.stdout), `the output matches ${pattern}`);
    const match = pattern.exec(this.stdout);
    if (match === null) throw new Error(`holdfast exited:\n${this.stdout}${this.stderr}`);
    return match;
  }
}

/** Runs a `holdfast` command to its end. */
export function holdfast(line: string, options?: CliOptions): Promise<CliResult> {
  return new CliProcess(line, options).exited;
}

/** A matcher for a string that contains this text or pattern. */
export function textWith(part: string | RegExp): unknown {
  return typeof part === "string" ? expect.stringContaining(part) : expect.stringMatching(part);
}

/** Joins the lines that the terminal has wrapped, or indented, to the line above. */
export function unwrapped(text: string): string {
  return text.replace(/\n +/g, " ");
}
