import { spawn } from "node:child_process";
import { SystemClock } from "../../../../base/clock.ts";
import { ignore } from "../../../../base/ignore.ts";
import { excerptOf, textOf } from "../common/text.ts";
import { type Caveat, QUERY_TIMEOUT_MS, type Sink, type Visit, visitLines } from "./sink.ts";

const clock = new SystemClock();

/** The lines that a shell command prints, such as the rows of a query. */
export class ExecSink implements Sink {
  oldLines: readonly string[] = [];
  readonly #command: string;
  readonly #env: Readonly<Record<string, string>>;
  readonly #timeoutMs: number;
  readonly #closed = new AbortController();

  constructor(
    command: string,
    env: Readonly<Record<string, string>>,
    timeoutMs = QUERY_TIMEOUT_MS,
  ) {
    this.#command = command;
    this.#env = env;
    this.#timeoutMs = timeoutMs;
  }

  async prepare(): Promise<void> {
    // The query may fail until the application has created its table.
    this.oldLines = (await this.#run(this.#closed.signal).catch(() => "")).split("\n");
  }

  async read(visit: Visit, signal: AbortSignal): Promise<void> {
    visitLines(await this.#run(signal), visit);
  }

  async readFinal(visit: Visit): Promise<readonly Caveat[]> {
    await this.read(visit, this.#closed.signal);
    return [];
  }

  close(): void {
    this.#closed.abort();
  }

  /** Runs the command in a process group of its own, which does not outlive the call. */
  async #run(signal: AbortSignal): Promise<string> {
    signal.throwIfAborted();
    const env = { ...process.env, ...this.#env };
    const child = spawn(this.#command, {
      shell: true,
      detached: true,
      env,
      stdio: ["ignore", "pipe", "pipe"],
    });
    const kill = () => killGroup(child.pid);
    let stop: (reason: string) => void = ignore;
    const stopped = new Promise<never>((_, reject) => {
      stop = (reason) => reject(new Error(reason));
    });
    const abort = () => stop("the run has ended");
    const timer = clock.after(this.#timeoutMs, () =>
      stop(`the command did not finish within ${this.#timeoutMs} ms`),
    );
    signal.addEventListener("abort", abort);
    process.on("exit", kill);
    try {
      const exited = new Promise<string | null>((resolve, reject) => {
        child.on("error", reject).on("exit", (code, signalName) => {
          // A background process would keep the pipes open.
          kill();
          resolve(
            code === 0
              ? null
              : `the command ended with ${signalName ?? `exit code ${String(code)}`}`,
          );
        });
      });
      const [failure, stdout, stderr] = await Promise.race([
        Promise.all([exited, textOf(child.stdout), textOf(child.stderr)]),
        stopped,
      ]);
      if (failure !== null) throw new Error(failure + excerptOf(stderr));
      return stdout;
    } finally {
      timer.cancel();
      signal.removeEventListener("abort", abort);
      process.off("exit", kill);
      if (child.exitCode === null && child.signalCode === null) kill();
      child.stdout.destroy();
      child.stderr.destroy();
    }
  }
}

function killGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
  } catch {
    // The group has no process left.
  }
}
