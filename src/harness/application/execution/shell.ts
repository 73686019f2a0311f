import { sleep } from "../../../client/wait.ts";
import { printable } from "../../report/text.ts";
import { exitOf } from "./exit.ts";
import { ProcessExecution, type ProcessExecutionOptions } from "./process-execution.ts";
import { SHELL } from "./process-tree.ts";

const MAX_STDOUT_LENGTH = 256 * 1024 ** 2;
const MAX_QUOTED_LENGTH = 500;

export interface ShellOptions extends Pick<ProcessExecutionOptions, "env"> {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export interface ShellResult {
  readonly stdout: string;
  /** Null if the command has succeeded. Otherwise it continues the sentence "The command", and quotes its last output. */
  readonly failure: string | null;
}

/** Runs a shell command, and then kills whatever it has left running, other than daemons. */
export async function runShell(
  command: string,
  { timeoutMs, signal, ...options }: ShellOptions,
): Promise<ShellResult> {
  const output = { stdout: "", stderr: "" };
  const ended = new AbortController();
  const execution = new ProcessExecution({
    ...options,
    command: [...SHELL, command],
    stdin: "ignore",
    onText(text, stream) {
      if (stream === "stderr") output.stderr = (output.stderr + text).slice(-MAX_QUOTED_LENGTH);
      else if (output.stdout.length <= MAX_STDOUT_LENGTH) output.stdout += text;
      else ended.abort();
    },
  });
  const timeout = sleep(timeoutMs, AbortSignal.any([signal, ended.signal]));
  const outcome = await Promise.race([execution.exited, timeout]);
  ended.abort();
  execution.requestStop("SIGKILL");
  await execution.close(0);
  const { stdout, stderr } = output;
  if (stdout.length > MAX_STDOUT_LENGTH)
    return { stdout, failure: `printed more than ${MAX_STDOUT_LENGTH} characters` };
  if (outcome === 0) return { stdout, failure: null };
  const unfinished = signal.aborted ? "was interrupted" : `did not finish within ${timeoutMs} ms`;
  const status = outcome === undefined ? unfinished : exitOf(outcome, null).status;
  const quote = (stderr.trim() || stdout.slice(-MAX_QUOTED_LENGTH).trim()).replaceAll(/\s+/g, " ");
  return { stdout, failure: quote === "" ? status : `${status} (${printable(quote)})` };
}
