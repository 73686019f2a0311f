import { type ChildProcess, fork } from "node:child_process";
import { must } from "../../base/assert.ts";
import { SystemClock } from "../../base/clock.ts";
import { Limiter } from "../../base/limiter.ts";

/**
 * Wall-clock limit for one task. The limits on events and virtual time cannot catch an endless loop
 * within an event. The two runs of a load workload seed need over a minute of CPU, and a busy machine
 * can take ten times as long.
 */
const MAX_TASK_MS = 1_800_000;

/** The program of a worker process. It calls `serveTasks`. */
export interface WorkerProgram {
  readonly script: string;
  readonly args: readonly string[];
  readonly execArgv: readonly string[];
}

/**
 * A pool of worker processes. Each runs one seed of the simulator at a time. `tinypool` forks a file of
 * its own package, so it cannot be bundled.
 */
export class WorkerPool<Task extends { readonly seed: number }, Outcome> {
  readonly #idle: ChildProcess[];
  readonly #all: readonly ChildProcess[];
  readonly #limiter: Limiter;

  constructor(count: number, { script, args, execArgv }: WorkerProgram) {
    this.#all = Array.from({ length: count }, () =>
      fork(script, args, { serialization: "advanced", execArgv: [...execArgv] }),
    );
    this.#idle = [...this.#all];
    this.#limiter = new Limiter(count);
  }

  /** Runs a task on the next idle worker, in call order. Rejects if the worker exits or hangs. */
  run(task: Task): Promise<Outcome> {
    return this.#limiter.run(() => {
      const worker = must(this.#idle.pop(), "a worker must be idle");
      return runOnWorker<Outcome>(worker, task).finally(() => this.#idle.push(worker));
    });
  }

  close(): void {
    for (const worker of this.#all) worker.kill();
  }
}

function runOnWorker<Outcome>(
  worker: ChildProcess,
  task: { readonly seed: number },
): Promise<Outcome> {
  const { seed } = task;
  return new Promise((resolve, reject) => {
    const timer = new SystemClock().after(MAX_TASK_MS, () => {
      reject(
        new Error(`Seed ${seed} did not finish within ${MAX_TASK_MS} ms; look for an endless loop`),
      );
      worker.kill();
    });
    const onExit = (code: number | null): void => {
      timer.cancel();
      reject(new Error(`The worker process for seed ${seed} exited with code ${code}`));
    };
    const onMessage = (outcome: Outcome): void => {
      timer.cancel();
      worker.off("exit", onExit);
      resolve(outcome);
    };
    worker.once("exit", onExit).once("message", onMessage);
    // The send fails if the worker has exited during an earlier task.
    worker.send(task, (error) => {
      if (error === null) return;
      worker.off("exit", onExit).off("message", onMessage);
      onExit(worker.exitCode);
    });
  });
}

/**
 * In a worker process, runs each task that the parent sends and replies with the outcome, until the
 * parent exits.
 */
export function serveTasks(run: (task: never) => Promise<unknown>): void {
  process.on("message", (task) => {
    // Only the parent's WorkerPool sends messages, and it sends the tasks that `run` takes.
    void run(task as never).then((outcome) => process.connected && process.send?.(outcome));
  });
}
