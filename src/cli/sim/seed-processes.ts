import { type ChildProcess, fork } from "node:child_process";
import { must } from "../../base/assert.ts";
import { SystemClock } from "../../base/clock.ts";

/** What the program is told that it is to run seeds for another one, followed by the arguments of `SeedProcesses`. */
export const WORKER = "--worker";

/** Of real time. The bounds on events and virtual time do not see an event that never ends. */
const MAX_SEED_MS = 300_000;

/** Processes that run seeds beside each other, each one at a time: this program again. */
export class SeedProcesses<Outcome> {
  readonly #idle: ChildProcess[];
  readonly #all: readonly ChildProcess[];
  readonly #waiting: ((process: ChildProcess) => void)[] = [];

  constructor(count: number, args: readonly string[]) {
    const script = must(process.argv[1], "a program has a name");
    const execArgv = [...process.execArgv, `--stack-trace-limit=${Error.stackTraceLimit}`];
    this.#all = Array.from({ length: count }, () =>
      fork(script, [WORKER, ...args], { serialization: "advanced", execArgv }),
    );
    this.#idle = [...this.#all];
  }

  /** In the order of the calls, as soon as a process has nothing else to do. Rejects when it ends instead, or hangs. */
  async run(seed: number): Promise<Outcome> {
    const worker = this.#idle.pop() ?? (await this.#whenIdle());
    try {
      return await ask<Outcome>(worker, seed);
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#idle.push(worker);
      else next(worker);
    }
  }

  #whenIdle(): Promise<ChildProcess> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
    });
  }

  close(): void {
    for (const worker of this.#all) worker.kill();
  }
}

function ask<Outcome>(worker: ChildProcess, seed: number): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    const timer = new SystemClock().after(MAX_SEED_MS, () => {
      reject(
        new Error(`seed ${seed} has not ended in ${MAX_SEED_MS} ms: look for an endless loop`),
      );
      worker.kill();
    });
    const onExit = (code: number | null): void => {
      timer.cancel();
      reject(new Error(`the process that ran seed ${seed} has ended with ${code}`));
    };
    worker.once("exit", onExit);
    worker.once("message", (outcome: Outcome) => {
      timer.cancel();
      worker.off("exit", onExit);
      resolve(outcome);
    });
    worker.send(seed);
  });
}

/** In such a process: runs what it is told, until whoever has started it is gone. */
export function serveSeeds(run: (seed: number) => Promise<unknown>): void {
  process.on("message", (seed: number) => {
    void run(seed).then((outcome) => process.send?.(outcome));
  });
}
