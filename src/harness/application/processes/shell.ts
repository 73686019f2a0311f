import { sleep } from "../../../client/wait.ts";
import { exitOf } from "./exit.ts";
import { ProcessGroup } from "./process-group.ts";
import type { Environment } from "./spec.ts";

const MAX_OUTPUT_LENGTH = 500;

/**
 * Runs a shell command, and then kills whatever it has left running. Resolves with null if it succeeds, or
 * else with the rest of a sentence about it, which includes the end of its output.
 */
export async function runShell(
  command: string,
  env: Environment,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<string | null> {
  let output = "";
  const group = new ProcessGroup({
    command: ["/bin/sh", "-c", command],
    env,
    stdin: "ignore",
    onText: (text) => (output = (output + text).slice(-MAX_OUTPUT_LENGTH)),
  });
  const ended = new AbortController();
  const timeout = sleep(timeoutMs, AbortSignal.any([signal, ended.signal]));
  const outcome = await Promise.race([group.exited, timeout]);
  ended.abort();
  await group.close(0);
  if (outcome === 0) return null;
  const unfinished = signal.aborted ? "was interrupted" : `did not finish within ${timeoutMs} ms`;
  const status = outcome === undefined ? unfinished : exitOf(outcome, null).status;
  return output.trim() === "" ? status : `${status} (${output.trim()})`;
}
