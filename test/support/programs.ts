import { type ChildProcess, type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { registerProcess } from "./child-processes.ts";

export interface ProgramResult {
  readonly exitCode: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a program to completion. Pass the `latin1` encoding to capture binary output. */
export async function runProgram(
  command: string,
  args: readonly string[],
  input: string | Buffer = "",
  encoding: "utf8" | "latin1" = "utf8",
): Promise<ProgramResult> {
  const child = spawn(command, args);
  // If the test is aborted, the program is killed when the test process exits.
  registerProcess(child, process.cwd());
  let stdout = "";
  let stderr = "";
  child.stdout.setEncoding(encoding).on("data", (text: string) => (stdout += text));
  child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr += text));
  // Ignore EPIPE: the program may exit without reading all of its input.
  child.stdin.on("error", () => undefined).end(input);
  const [exitCode] = (await once(child, "close")) as [number | null];
  return { exitCode, stdout, stderr };
}

/** Runs a program and returns its stdout. Rejects if the exit code is not 0. */
export async function outputOf(
  ...[command, args, input, encoding]: Parameters<typeof runProgram>
): Promise<string> {
  const result = await runProgram(command, args, input, encoding);
  if (result.exitCode !== 0) {
    throw new Error(
      `${command} ${args.join(" ")} exited with ${result.exitCode}:\n${result.stdout}\n${result.stderr}`,
    );
  }
  return result.stdout;
}

/**
 * Starts a client program in its own session, so that Ctrl-C reaches only the caller. The kernel
 * kills the program when the calling process exits.
 */
export function spawnClient(
  command: string,
  args: readonly string[],
): ChildProcessWithoutNullStreams {
  const child = spawn("setpriv", ["--pdeathsig", "KILL", command, ...args], { detached: true });
  child.stdout.setEncoding("utf8");
  child.stderr.setEncoding("utf8");
  return child;
}

/**
 * A program that runs in the background during a test. It is killed, at the latest, when its folder
 * is cleaned up.
 */
export class RunningProgram {
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  #stdout = "";
  #stderr = "";

  constructor(folder: string, command: string, args: readonly string[]) {
    const child = spawn(command, args, { stdio: ["ignore", "pipe", "pipe"] });
    registerProcess(child, folder);
    child.stdout.setEncoding("utf8").on("data", (text: string) => (this.#stdout += text));
    child.stderr.setEncoding("utf8").on("data", (text: string) => (this.#stderr += text));
    this.#child = child;
    this.#ended = once(child, "close");
  }

  /** The program's stdout so far. */
  get stdout(): string {
    return this.#stdout;
  }

  get stderr(): string {
    return this.#stderr;
  }

  /** Sends SIGTERM and resolves when the program has exited. */
  async stop(): Promise<void> {
    this.#child.kill("SIGTERM");
    await this.#ended;
  }
}

/** Runs a program and parses its stdout as one JSON value. */
export async function jsonOutputOf<T>(command: string, args: readonly string[]): Promise<T> {
  return JSON.parse(await outputOf(command, args)) as T;
}
