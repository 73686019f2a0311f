import { type ChildProcess, fork } from "node:child_process";
import { must } from "../../base/assert.ts";
import { SystemClock } from "../../base/clock.ts";

/** The first argument of a worker process. The arguments passed to `SeedProcesses` follow it. */
export const WORKER = "--worker";

/**
 * Wall-clock limit for one seed. The limits on events and virtual time cannot catch an endless loop
 * within an event.
 */
const MAX_SEED_MS = 300_000;

/** A pool of worker processes, forked from this program. Each runs one seed at a time. */
export class SeedProcesses<Outcome> {
  readonly #idle: ChildProcess[];
  readonly #all: readonly ChildProcess[];
  readonly #waiting: ((process: ChildProcess) => void)[] = [];

  constructor(count: number, args: readonly string[]) {
    const script = must(process.argv[1], "process.argv must include the script path");
    const execArgv = [...process.execArgv, `--stack-trace-limit=${Error.stackTraceLimit}`];
    this.#all = Array.from({ length: count }, () =>
      fork(script, [WORKER, ...args], { serialization: "advanced", execArgv }),
    );
    this.#idle = [...this.#all];
  }

  /** Runs a seed on the next idle worker, in call order. Rejects if the worker exits or hangs. */
  async run(seed: number): Promise<Outcome> {
    const worker = this.#idle.pop() ?? (await this.#whenIdle());
    try {
      return await runOnWorker<Outcome>(worker, seed);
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

function runOnWorker<Outcome>(worker: ChildProcess, seed: number): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    const timer = new SystemClock().after(MAX_SEED_MS, () => {
      reject(
        new Error(`Seed ${seed} did not finish within ${MAX_SEED_MS} ms; look for an endless loop`),
      );
      worker.kill();
    });
    const onExit = (code: number | null): void => {
      timer.cancel();
      reject(new Error(`The worker process for seed ${seed} exited with code ${code}`));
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

/**
 * In a worker process, runs each seed that the parent sends and replies with the outcome, until the
 * parent exits.
 */
export function serveSeeds(run: (seed: number) => Promise<unknown>): void {
  process.on("message", (seed: number) => {
    void run(seed).then((outcome) => process.send?.(outcome));
  });
}
