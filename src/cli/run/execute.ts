// What `holdfast run` and `holdfast replay` do once their arguments are parsed.
import { realpathSync } from "node:fs";
import { resolve } from "node:path";
import { ClusterError } from "../../client/errors.ts";
import { reportPathsOf } from "../../report/files.ts";
import { type Terminal, terminalReporter } from "../../report/terminal.ts";
import { printable, shellQuoted } from "../../report/text.ts";
import { exitCodeOfSignal } from "../../run/processes/exit.ts";
import { isModuleList } from "../../run/config.ts";
import type { RunOptions } from "../../run/options.ts";
import { run } from "../../run/run.ts";
import { processesOf } from "../../run/processes/spec.ts";
import { readSavedRun } from "../../run/saved-run.ts";
import { hasColor } from "../common/audit.ts";
import { EXIT_CODES, VERDICT_EXIT_CODES } from "../common/exit-codes.ts";
import {
  exitAfterOutput,
  printDiagnostic,
  printResult,
  showActivity,
  showProgress,
} from "../common/output.ts";
import { Interruption } from "./interruption.ts";

const REPLAY_DIRECTORY = "holdfast-replay";

/** Runs with the terminal as the reporter and with this process's signals, and sets the exit code. */
export async function runInTerminal(
  options: RunOptions & { readonly report: string },
  isJson: boolean,
): Promise<void> {
  const interruption = new Interruption();
  const { signal } = interruption;
  const terminal: Terminal = {
    hasColor: hasColor(),
    printResult: (result) => printResult(result, isJson),
    printDiagnostic,
    showActivity,
    showStatus: process.stderr.isTTY ? showProgress : null,
  };
  const reporters = [terminalReporter(terminal, reportPathsOf(options.report).html)];
  const signalExitCode = (): number => exitCodeOfSignal(interruption.received ?? "SIGINT");
  try {
    const report = await run({
      ...options,
      stdio: isJson ? "stderr" : "inherit",
      reporters,
      signal,
    });
    const { verdict, run: details } = report;
    if (verdict !== "failed" && details.isInterrupted) process.exitCode = signalExitCode();
    else if (verdict !== "failed" && details.failures.length > 0)
      process.exitCode = EXIT_CODES.failure;
    else process.exitCode = VERDICT_EXIT_CODES[verdict];
  } catch (error) {
    if (!signal.aborted || error !== signal.reason) throw error;
    process.exitCode = signalExitCode();
  } finally {
    // A user's scenario may have left a timer or a socket behind.
    exitAfterOutput();
  }
}

/** Says what it is about to run, and runs a saved plan. `given` supplies the options that were not saved. */
export async function replayInTerminal(
  directory: string,
  given: RunOptions,
  isJson: boolean,
): Promise<void> {
  const { options: saved, omitted } = readSavedRun(directory);
  const options = {
    ...saved,
    ...restoredSecrets(saved, given),
    report: replayDirectoryOf(directory, given.report),
    scenarios: given.scenarios ?? saved.scenarios,
    config: { ...saved.config, ...given.config },
    security:
      given.security === undefined ? saved.security : { ...saved.security, ...given.security },
  };
  const lines = processesOf(options).map(
    ([, { command }]) => `Replaying ${directory}: ${command.map(shellQuoted).join(" ")}`,
  );
  // A saved run may come from someone else, so everything that it executes or empties is shown first.
  const checks = processesOf(options).map(([, { ready }]) => ready);
  const { reset, feed, accepted, expect = [] } = options;
  for (const [name, values] of Object.entries({ reset, feed, accepted, expect, ready: checks }))
    for (const value of [values].flat())
      if (value !== undefined) lines.push(`With ${name}: ${value}`);
  if (isModuleList(options.scenarios))
    lines.push(`Loading scenarios: ${options.scenarios.join(", ")}`);
  if (options.processed !== undefined)
    lines.push(`Emptying the processed file: ${options.processed}`);
  if (omitted.length > 0) lines.push(`These options were not saved: ${omitted.join(", ")}`);
  for (const line of lines) printDiagnostic(`holdfast: ${printable(line)}`);
  await runInTerminal(options, isJson);
}

/** Returns the variables and headers that a run does not save, from the flags and holdfast.yaml. */
function restoredSecrets({ processes, headers }: RunOptions, given: RunOptions): RunOptions {
  return {
    env: given.env,
    headers: headers && { ...given.headers, ...headers },
    processes:
      processes &&
      Object.fromEntries(
        Object.entries(processes).map(([name, each]) => [
          name,
          { ...each, env: given.processes?.[name]?.env },
        ]),
      ),
  };
}

function replayDirectoryOf(source: string, requested: string | undefined): string {
  const isSource = (path: string): boolean => canonical(path) === canonical(source);
  if (requested === undefined)
    return isSource(REPLAY_DIRECTORY) ? `${REPLAY_DIRECTORY}-2` : REPLAY_DIRECTORY;
  if (!isSource(requested)) return requested;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `The replay would overwrite the saved run in ${source}. Choose another directory with --report.`,
  );
}

function canonical(path: string): string {
  try {
    return realpathSync.native(resolve(path));
  } catch {
    return resolve(path);
  }
}
