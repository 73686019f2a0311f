import { sleep } from "../../../client/wait.ts";
import { quotableOutputOf } from "../../../audit/checks/processes/node-warnings.ts";
import { printable } from "../../../audit/report/text/printable.ts";
import { exitOf } from "./exit.ts";
import { addOwnClient } from "./own-clients.ts";
import { ProcessExecution, type ProcessExecutionOptions } from "./process-execution.ts";
import { SHELL } from "./process-tree.ts";

const MAX_STDOUT_LENGTH = 256 * 1024 ** 2;
const MAX_QUOTED_LENGTH = 500;
const MAX_TAIL_LENGTH = 1_000;
/** The end of a stream that is searched for something other than Node's warnings. */
const MAX_SEARCHED_LENGTH = 16_000;

export interface ShellOptions extends Pick<ProcessExecutionOptions, "env" | "cwd"> {
  /** The lines of its input, which it need not read. */
  readonly stdin?: readonly string[];
  /** Whether `failure` must not quote stdout. */
  readonly isStdoutSecret?: boolean;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export interface ShellResult {
  readonly stdout: string;
  /** The end of stdout, and then that of stderr. It has Node's warnings only if there is nothing else. */
  readonly tail: string;
  /** Null unless it has exited by itself. */
  readonly code: number | null;
  /** Continues the sentence "The command". */
  readonly status: string;
  /** Null if the command has succeeded. Otherwise it continues the sentence "The command", and quotes its last output. */
  readonly failure: string | null;
}

/** Runs a shell command, and then kills whatever it has left running, other than daemons. */
export async function runShell(
  command: string,
  { stdin, isStdoutSecret, timeoutMs, signal, ...options }: ShellOptions,
): Promise<ShellResult> {
  const output = { stdout: "", stderr: "" };
  const ended = new AbortController();
  const execution = new ProcessExecution({
    ...options,
    command: [...SHELL, command],
    stdin: stdin === undefined ? "ignore" : "pipe",
    onText(text, stream) {
      if (stream === "stderr")
        output.stderr = (output.stderr + text).slice(-2 * MAX_SEARCHED_LENGTH);
      else if (output.stdout.length <= MAX_STDOUT_LENGTH) output.stdout += text;
      else ended.abort();
    },
  });
  if (stdin !== undefined) execution.endInput(stdin.map((line) => `${line}\n`).join(""));
  const timeout = sleep(timeoutMs, AbortSignal.any([signal, ended.signal]));
  const outcome = await Promise.race([execution.exited, timeout]).finally(addOwnClient(execution));
  ended.abort();
  execution.requestStop("SIGKILL");
  await execution.close(0);
  const { stdout, stderr } = output;
  const endOf = (text: string): string => tailOf(text, MAX_SEARCHED_LENGTH);
  const ends = quotableOutputOf(endOf(stdout), endOf(stderr));
  const isFlood = stdout.length > MAX_STDOUT_LENGTH;
  const code = typeof outcome === "number" && !isFlood ? outcome : null;
  const result = { stdout, tail: `${tailOf(ends.stdout)}\n${tailOf(ends.stderr)}`, code };
  if (isFlood) {
    const status = `printed more than ${MAX_STDOUT_LENGTH} characters`;
    return { ...result, status, failure: status };
  }
  const unfinished = signal.aborted ? "was interrupted" : `did not finish within ${timeoutMs} ms`;
  const status = outcome === undefined ? unfinished : exitOf(outcome, null).status;
  if (code === 0) return { ...result, status, failure: null };
  const quote = quoteOf(ends.stderr) || (isStdoutSecret === true ? "" : quoteOf(ends.stdout));
  return { ...result, status, failure: quote === "" ? status : `${status} (${printable(quote)})` };
}

function quoteOf(text: string): string {
  return tailOf(text, MAX_QUOTED_LENGTH).trim().replaceAll(/\s+/g, " ");
}

/** Leaves out a word that has lost its beginning: the rest of a secret would not be recognized. */
function tailOf(text: string, maxLength = MAX_TAIL_LENGTH): string {
  if (text.length <= maxLength) return text;
  return text.slice(-maxLength).replace(/^\S*/, "…");
}
