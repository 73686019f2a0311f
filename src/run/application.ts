import { spawn } from "node:child_process";
import { constants } from "node:os";
import type { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import { delay, SystemClock } from "../base/clock.ts";
import { within } from "../client/wait.ts";
import { Watchdog } from "../cluster/supervisor/watchdog.ts";

/** How long the processes may take to exit after a signal, as with `docker stop`. */
const STOP_TIMEOUT_MS = 10_000;
const POLL_MS = 20;
/** How long to read on after the last process has exited. One that left the group may keep a pipe open. */
const DRAIN_TIMEOUT_MS = 1_000;

/** The command's stdin, stdout and stderr for each value of the option `stdio`. */
const STDIO = {
  pipe: ["ignore", "pipe", "pipe"],
  inherit: ["inherit", "inherit", "inherit"],
  stderr: ["inherit", 2, "inherit"],
} as const;

const clock = new SystemClock();

export interface ApplicationOptions {
  readonly command: readonly string[];
  /** Variables to add to this process's environment. */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly stdio: keyof typeof STDIO;
  /** Receives the command's output if `stdio` is "pipe". */
  readonly onOutput: (text: string, stream: "stdout" | "stderr") => void;
}

/** How the command ended. */
export interface ApplicationExit {
  /** Continues the sentence "The command". */
  readonly status: string;
  /** The exit code to pass on. It is 0 if the command succeeded, or if it exited on request. */
  readonly code: number;
  readonly hasStarted: boolean;
}

/**
 * The user's command, across restarts. It runs in a process group of its own, so that a signal also
 * reaches the children of a wrapper such as `npm run`. No process of that group outlives this one.
 */
export class Application {
  /** Resolves when the command has exited, other than by `crash`. Never rejects. */
  readonly exited: Promise<ApplicationExit>;
  readonly #options: ApplicationOptions;
  readonly #watchdog = new Watchdog(null);
  readonly #pipes: Readable[] = [];
  /** The id of the process group, or undefined if it has no process. */
  #groupId: number | undefined;
  #state: "running" | "crashing" | "exited" = "running";
  #stopSignal: NodeJS.Signals | null = null;

  /** Spawns the command. Call `stop` in the end, even if it has exited. */
  constructor(options: ApplicationOptions) {
    this.#options = options;
    this.exited = this.#supervise();
  }

  /** Kills all processes, and starts the command again. Does nothing if it is exiting anyway. */
  crash(): void {
    if (this.#state !== "running" || this.#stopSignal !== null) return;
    this.#state = "crashing";
    this.#signalGroup("SIGKILL");
  }

  /** Sends a signal that requests the processes to exit. Only the first call has an effect. */
  requestStop(signal: NodeJS.Signals): void {
    if (this.#stopSignal !== null) return;
    this.#stopSignal = signal;
    this.#signalGroup(signal);
  }

  /** Stops all processes, and kills those that take too long. */
  async stop(): Promise<ApplicationExit> {
    this.requestStop("SIGTERM");
    const deadlineMs = clock.nowMs() + STOP_TIMEOUT_MS;
    while (this.#signalGroup(0) && clock.nowMs() < deadlineMs) await delay(clock, POLL_MS);
    if (this.#signalGroup("SIGKILL")) this.#stopSignal = "SIGKILL";
    const exit = await this.exited;
    await within(DRAIN_TIMEOUT_MS, Promise.allSettled(this.#pipes.map((pipe) => finished(pipe))));
    for (const pipe of this.#pipes) pipe.destroy();
    await this.#watchdog.close();
    return exit;
  }

  async #supervise(): Promise<ApplicationExit> {
    for (;;) {
      const outcome = await this.#spawn();
      const wasCrashed = this.#state === "crashing";
      this.#state = wasCrashed && this.#stopSignal === null ? "running" : "exited";
      if (this.#state === "running") continue;
      return exitOf(outcome, wasCrashed ? "SIGKILL" : this.#stopSignal);
    }
  }

  #spawn(): Promise<Outcome> {
    const { command, env, stdio, onOutput } = this.#options;
    const [program = "", ...args] = command;
    return new Promise<Outcome>((resolve, reject) => {
      const child = spawn(program, args, {
        stdio: [...STDIO[stdio]],
        detached: true,
        env: { ...process.env, ...env },
      });
      for (const name of ["stdout", "stderr"] as const) {
        const pipe = child[name]?.setEncoding("utf8");
        if (pipe) this.#pipes.push(pipe.on("data", (text: string) => onOutput(text, name)));
      }
      this.#groupId = child.pid;
      if (child.pid !== undefined) this.#watchdog.watch([-child.pid]);
      child.once("error", reject).once("exit", (code, signal) => resolve(signal ?? code ?? 1));
    }).catch((error: unknown) => (error instanceof Error ? error : new Error(String(error))));
  }

  /** Returns whether the group still has a process. Signal 0 only checks that. */
  #signalGroup(signal: NodeJS.Signals | 0): boolean {
    if (this.#groupId === undefined) return false;
    try {
      return process.kill(-this.#groupId, signal);
    } catch {
      // The group is empty, and the system may now reuse its id.
      this.#groupId = undefined;
      return false;
    }
  }
}

/** A process's exit code, the signal that ended it, or the reason why it could not start. */
type Outcome = number | NodeJS.Signals | Error;

/** Returns the exit code by which a shell reports that a signal ended a process. */
export function exitCodeOfSignal(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}

function exitOf(outcome: Outcome, stopSignal: NodeJS.Signals | null): ApplicationExit {
  if (outcome instanceof Error) {
    const isMissing = "code" in outcome && outcome.code === "ENOENT";
    const reason = isMissing ? `no such program (${outcome.message})` : outcome.message;
    return { status: `could not start: ${reason}`, code: 1, hasStarted: false };
  }
  const code = typeof outcome === "number" ? outcome : exitCodeOfSignal(outcome);
  if (stopSignal !== null && (code === 0 || code === exitCodeOfSignal(stopSignal))) {
    return { status: `was stopped with ${stopSignal}`, code: 0, hasStarted: true };
  }
  const status =
    typeof outcome === "number" ? `exited with code ${code}` : `was killed by ${outcome}`;
  return { status, code, hasStarted: true };
}
