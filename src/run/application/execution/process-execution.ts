import { type ChildProcess, spawn } from "node:child_process";
import { resolve as resolvePath } from "node:path";
import { finished } from "node:stream/promises";
import { delay, SystemClock } from "../../../base/clock.ts";
import { ignore } from "../../../base/ignore.ts";
import { within } from "../../../client/wait.ts";
import type { Execution, ExecutionOptions } from "./execution.ts";
import type { Outcome } from "./exit.ts";
import { LineSplitter } from "./lines.ts";
import { type SocketCache, socketsOf, type TcpSocket } from "./process-table.ts";
import { ProcessTree } from "./process-tree.ts";

const POLL_MS = 50;
/** How long the system may take to end the processes after SIGKILL. */
const KILL_TIMEOUT_MS = 5_000;
/** How long to read on after the last process has exited. A daemon that was spared may keep a pipe open. */
const DRAIN_TIMEOUT_MS = 5_000;

const clock = new SystemClock();

export interface ProcessExecutionOptions extends ExecutionOptions {
  readonly command: readonly string[];
  /** Variables to add to this process's environment. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Default: the working directory of this process. */
  readonly cwd?: string | undefined;
  /**
   * Whether a daemon that the command starts belongs to it, as in a container. By default it runs on, because others
   * may share it, as with a database or the control master of ssh.
   */
  readonly ownsDaemons?: boolean;
}

/** One execution of a command on this machine. It gets signals, and ends, as a container does. */
export class ProcessExecution implements Execution {
  readonly exited: Promise<Outcome>;
  stopSignal: NodeJS.Signals | null = null;
  hasExited = false;
  readonly seenPorts = new Set<number>();
  readonly #options: ProcessExecutionOptions;
  readonly #sockets: SocketCache = new Map();
  readonly #tree: ProcessTree;
  readonly #lines = { stdout: new LineSplitter(), stderr: new LineSplitter() };
  #child: ChildProcess | undefined;
  #isFrozen = false;
  #killDeadlineMs = Infinity;
  #closed: Promise<boolean> | undefined;

  /** Spawns the command. Call `close` in the end, even if it has exited. */
  constructor(options: ProcessExecutionOptions) {
    this.#options = options;
    const { ownsDaemons = false, onListingFailed } = options;
    this.#tree = new ProcessTree({ ownsDaemons, onListingFailed });
    this.exited = this.#spawn()
      .catch((error: unknown) => (error instanceof Error ? error : new Error(String(error))))
      .finally(() => (this.hasExited = true));
  }

  freeze(): Promise<void> {
    this.#isFrozen = true;
    this.#tree.freeze();
    return Promise.resolve();
  }

  unfreeze(): void {
    if (this.#isFrozen) this.#tree.unfreeze();
    this.#isFrozen = false;
  }

  requestStop(signal: NodeJS.Signals): void {
    if (signal !== "SIGKILL" && (this.stopSignal !== null || this.hasExited)) return;
    if (!this.hasExited) this.stopSignal = signal;
    if (signal === "SIGKILL") this.#tree.kill();
    else if (signal === "SIGTERM") this.#tree.terminate();
    else this.#tree.signalGroup(signal);
    // A frozen process handles no signal, and one that reads its input may wait for the end of it.
    this.unfreeze();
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

  /** Writes the rest of its input, and closes stdin. */
  endInput(text: string): void {
    this.#child?.stdin?.end(text);
  }

  async localPorts(): Promise<readonly number[]> {
    // The port of a connection that was reset may belong to another process by now.
    this.#sockets.clear();
    return this.#clientPortsOf(await this.sockets());
  }

  get unixSockets(): string[] {
    return [...this.#sockets].flatMap(([inode, socket]) => (socket === null ? inode : []));
  }

  async sockets(): Promise<readonly TcpSocket[]> {
    const pids = this.#tree.search()?.map(({ pid }) => pid) ?? [];
    const sockets = await socketsOf(pids, this.#sockets).catch((error: unknown) => {
      this.#options.onListingFailed?.(error);
      return [];
    });
    for (const port of this.#clientPortsOf(sockets)) this.seenPorts.add(port);
    return sockets;
  }

  #clientPortsOf(sockets: readonly TcpSocket[]): number[] {
    const own = sockets.flatMap(({ localPort, remote }) => (remote === null ? [] : localPort));
    return [...own, ...(this.#options.relayedPorts?.() ?? [])];
  }

  #spawn(): Promise<Outcome> {
    const { command, env, cwd, stdin, onText, onLine } = this.#options;
    const [program = "", ...args] = command;
    return new Promise((resolve, reject) => {
      const child = spawn(program, args, {
        stdio: [stdin, "pipe", "pipe"],
        detached: true,
        cwd,
        env: { ...process.env, ...(cwd && { PWD: resolvePath(cwd) }), ...env, ...this.#tree.env },
      });
      child.once("error", reject).once("exit", (code, signal) => resolve(signal ?? code ?? 1));
      this.#child = child;
      if (child.pid !== undefined) this.#tree.begin(child.pid);
      child.stdin?.on("error", ignore);
      for (const stream of ["stdout", "stderr"] as const) {
        child[stream]?.setEncoding("utf8").on("data", (text: string) => {
          onText?.(text, stream);
          if (onLine) for (const line of this.#lines[stream].push(text)) onLine(line, stream);
        });
      }
    });
  }

  async #close(): Promise<boolean> {
    this.requestStop("SIGTERM");
    const needsKill = !(await this.#waitUntil(
      () => this.#hasEnded(),
      () => this.#killDeadlineMs,
    ));
    this.requestStop("SIGKILL");
    const deadlineMs = clock.nowMs() + KILL_TIMEOUT_MS;
    await this.#waitUntil(
      () => this.#tree.hasEnded(),
      () => deadlineMs,
    );
    const outcome = await this.exited;
    const pipes = [this.#child?.stdout, this.#child?.stderr].flatMap((pipe) => pipe ?? []);
    await within(DRAIN_TIMEOUT_MS, Promise.allSettled(pipes.map((pipe) => finished(pipe))));
    for (const pipe of [...pipes, this.#child?.stdin]) pipe?.destroy();
    // A signal can end buffered output in the middle of an id, and its first digits would read as another id.
    for (const stream of typeof outcome === "number" ? (["stdout", "stderr"] as const) : []) {
      for (const line of this.#lines[stream].end()) this.#options.onLine?.(line, stream);
    }
    await this.#tree.close();
    return needsKill;
  }

  /**
   * A container ends with its main process. But there, a signal cannot kill a main process that has no handler for
   * it, such as a wrapper script. Its children run on until the end of the grace period, and so they do here.
   */
  #hasEnded(): boolean {
    if (!this.hasExited) return false;
    const hadNoHandler = this.stopSignal !== null && this.#child?.signalCode === this.stopSignal;
    return !hadNoHandler || this.#tree.hasEnded();
  }

  async #waitUntil(isDone: () => boolean, deadlineMs: () => number): Promise<boolean> {
    while (!isDone()) {
      if (clock.nowMs() >= deadlineMs()) return false;
      await delay(clock, POLL_MS);
    }
    return true;
  }
}
