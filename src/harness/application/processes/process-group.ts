import { type ChildProcess, spawn } from "node:child_process";
import { finished } from "node:stream/promises";
import { delay, SystemClock } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import { within } from "../../../client/wait.ts";
import { Watchdog } from "../../targets/watchdog.ts";
import type { Execution, ExecutionOptions } from "./execution.ts";
import type { Outcome } from "./exit.ts";
import { LineSplitter } from "./lines.ts";
import { hasOnlyZombies, localPortsOf } from "./process-table.ts";

const POLL_MS = 20;
/** How long the system may take to end the processes after SIGKILL. */
const KILL_TIMEOUT_MS = 5_000;
/** How long to read on after the last process has exited. One that left the group may keep a pipe open. */
const DRAIN_TIMEOUT_MS = 1_000;

const clock = new SystemClock();

export interface ProcessGroupOptions extends ExecutionOptions {
  readonly command: readonly string[];
  /** Variables to add to this process's environment. */
  readonly env: Readonly<Record<string, string | undefined>>;
}

/**
 * One execution of a command. It has a process group of its own, so that a signal also reaches the children
 * of a wrapper such as `npm run`. No process of that group outlives this one.
 */
export class ProcessGroup implements Execution {
  readonly exited: Promise<Outcome>;
  stopSignal: NodeJS.Signals | null = null;
  hasExited = false;
  readonly seenPorts = new Set<number>();
  readonly #options: ProcessGroupOptions;
  readonly #watchdog = new Watchdog(null);
  readonly #lines = { stdout: new LineSplitter(), stderr: new LineSplitter() };
  #child: ChildProcess | undefined;
  /** Undefined if the group has no process. */
  #id: number | undefined;
  #killDeadlineMs = Infinity;
  #closed: Promise<boolean> | undefined;

  /** Spawns the command. Call `close` in the end, even if it has exited. */
  constructor(options: ProcessGroupOptions) {
    this.#options = options;
    this.exited = this.#spawn()
      .catch((error: unknown) => (error instanceof Error ? error : new Error(String(error))))
      .finally(() => (this.hasExited = true));
  }

  /** Returns whether the group still has a process. Signal 0 only checks that. */
  signal(signal: NodeJS.Signals | 0): boolean {
    if (this.#id === undefined) return false;
    try {
      return process.kill(-this.#id, signal);
    } catch {
      // The group is empty, and the system may now reuse its id.
      this.#id = undefined;
      return false;
    }
  }

  freeze(): Promise<void> {
    this.signal("SIGSTOP");
    return Promise.resolve();
  }

  unfreeze(): void {
    this.signal("SIGCONT");
  }

  requestStop(signal: NodeJS.Signals): void {
    if (this.stopSignal !== null && signal !== "SIGKILL") return;
    if (!this.hasExited) this.stopSignal = signal;
    this.signal(signal);
    // A frozen process handles no signal, and one that reads its input may wait for the end of it.
    this.signal("SIGCONT");
    this.#child?.stdin?.end();
  }

  close(graceMs: number): Promise<boolean> {
    this.#killDeadlineMs = Math.min(this.#killDeadlineMs, clock.nowMs() + graceMs);
    return (this.#closed ??= this.#close());
  }

  writeLine(line: string): Promise<boolean> {
    const stdin = this.#child?.stdin;
    if (stdin?.writable !== true) return Promise.resolve(false);
    return new Promise((resolve) => void stdin.write(`${line}\n`, (error) => resolve(!error)));
  }

  async localPorts(): Promise<readonly number[]> {
    const ports = this.#id === undefined ? [] : await localPortsOf(this.#id);
    for (const port of ports) this.seenPorts.add(port);
    return ports;
  }

  #spawn(): Promise<Outcome> {
    const { command, env, stdin, onText, onLine } = this.#options;
    const [program = "", ...args] = command;
    return new Promise((resolve, reject) => {
      const child = spawn(program, args, {
        stdio: [stdin, "pipe", "pipe"],
        detached: true,
        env: { ...process.env, ...env },
      });
      child.once("error", reject).once("exit", (code, signal) => resolve(signal ?? code ?? 1));
      this.#child = child;
      this.#id = child.pid;
      if (child.pid !== undefined) this.#watchdog.watch([-child.pid]);
      child.stdin?.on("error", ignore);
      for (const stream of ["stdout", "stderr"] as const) {
        child[stream]?.setEncoding("utf8").on("data", (text: string) => {
          onText?.(text, stream);
          for (const line of this.#lines[stream].push(text)) onLine?.(line, stream);
        });
      }
    });
  }

  async #close(): Promise<boolean> {
    this.requestStop("SIGTERM");
    const needsKill = !(await this.#waitUntilEmpty(() => this.#killDeadlineMs));
    if (needsKill) {
      this.requestStop("SIGKILL");
      const deadlineMs = clock.nowMs() + KILL_TIMEOUT_MS;
      await this.#waitUntilEmpty(() => deadlineMs);
    }
    const outcome = await this.exited;
    this.#id = undefined;
    const pipes = [this.#child?.stdout, this.#child?.stderr].flatMap((pipe) => pipe ?? []);
    await within(DRAIN_TIMEOUT_MS, Promise.allSettled(pipes.map((pipe) => finished(pipe))));
    for (const pipe of [...pipes, this.#child?.stdin]) pipe?.destroy();
    // A signal can end buffered output in the middle of an id, and its first digits would read as another id.
    for (const stream of typeof outcome === "number" ? (["stdout", "stderr"] as const) : []) {
      for (const line of this.#lines[stream].end()) this.#options.onLine?.(line, stream);
    }
    await this.#watchdog.close();
    return needsKill;
  }

  async #waitUntilEmpty(deadlineMs: () => number): Promise<boolean> {
    while (this.#id !== undefined && this.signal(0)) {
      if (this.hasExited && hasOnlyZombies(this.#id)) break;
      if (clock.nowMs() >= deadlineMs()) return false;
      await delay(clock, POLL_MS);
    }
    return true;
  }
}
