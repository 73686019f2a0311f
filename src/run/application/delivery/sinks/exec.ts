import type { SinkGap } from "../../../../timeline/run-events.ts";
import { runShell } from "../../execution/shell.ts";
import type { EndpointContext, EndpointKind } from "../common/endpoint.ts";
import { commandWithSaved } from "../common/request-step.ts";
import { QUERY_TIMEOUT_MS, type Sink, type SinkSpec, type Visit } from "./sink.ts";

export const EXEC_SINK: EndpointKind<SinkSpec> = {
  form: "exec:COMMAND",
  prefix: /^exec:/,
  parse: (command) => ({
    open: ({ env, cwd, saved = {} }) =>
      new ExecSink(() => commandWithSaved(command, saved), { env, cwd }),
  }),
};

type Shell = Pick<EndpointContext, "env" | "cwd">;

/** The rows that a shell command prints, such as those of an SQL query. */
export class ExecSink implements Sink {
  readonly isQuery = true;
  readonly #command: () => string;
  readonly #shell: Shell;
  readonly #timeoutMs: number;
  readonly #closed = new AbortController();

  constructor(command: () => string, shell: Shell, timeoutMs = QUERY_TIMEOUT_MS) {
    this.#command = command;
    this.#shell = shell;
    this.#timeoutMs = timeoutMs;
  }

  async read(visit: Visit, signal: AbortSignal): Promise<void> {
    visit([await this.#run(signal)], -1);
  }

  async readFinal(visit: Visit): Promise<readonly SinkGap[]> {
    await this.read(visit, this.#closed.signal);
    return [];
  }

  close(): void {
    this.#closed.abort();
  }

  async #run(signal: AbortSignal): Promise<string> {
    signal.throwIfAborted();
    const options = { ...this.#shell, timeoutMs: this.#timeoutMs, signal };
    const { stdout, failure } = await runShell(this.#command(), options);
    if (failure !== null) throw new Error(`the command ${failure}`);
    return stdout;
  }
}
