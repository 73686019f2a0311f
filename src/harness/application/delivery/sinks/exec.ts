import { runShell } from "../../execution/shell.ts";
import { type Caveat, QUERY_TIMEOUT_MS, type Sink, type Visit, visitLines } from "./sink.ts";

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

  async #run(signal: AbortSignal): Promise<string> {
    signal.throwIfAborted();
    const options = { env: this.#env, timeoutMs: this.#timeoutMs, signal };
    const { stdout, failure } = await runShell(this.#command, options);
    if (failure !== null) throw new Error(`the command ${failure}`);
    return stdout;
  }
}
