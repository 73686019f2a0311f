// What `holdfast run`, `replay`, `explore` and `merge` do once their arguments are parsed.
import { realpathSync } from "node:fs";
import { resolve } from "node:path";
import { isatty } from "node:tty";
import type { Reporter, RunReport } from "../../audit/report/model/reporter.ts";
import { ClusterError } from "../../client/errors.ts";
import { reportPathsOf } from "../../audit/report/formats/files.ts";
import { type Terminal, terminalReporter } from "../../audit/report/formats/terminal.ts";
import { breakdownsIn } from "../../audit/report/summary/verdict.ts";
import { printable } from "../../audit/report/text/printable.ts";
import { shellQuoted } from "../../audit/report/text/command.ts";
import { exitCodeOfSignal } from "../../run/application/execution/exit.ts";
import type { RequestStep } from "../../run/application/delivery/common/request-step.ts";
import { longFormOf } from "../../run/application/addresses/dependency-option.ts";
import { originOf } from "../../run/application/addresses/location.ts";
import type { ExploreOptions } from "../../run/engine/explore/options.ts";
import { withSecrets } from "../../run/engine/secrets/hidden-options.ts";
import type { RunOptions } from "../../run/engine/options/options.ts";
import { type Replay, retargeted, withTimeLimits } from "../../run/engine/saved/replay.ts";
import { replayRun } from "../../run/engine/run.ts";
import { mainCommandOf, processesOf } from "../../run/application/processes/spec.ts";
import { readSavedRun } from "../../run/engine/saved/saved-run.ts";
import { Redactor } from "../../run/engine/secrets/secrets.ts";
import { exitCodeOfVerdict } from "../common/exit-codes.ts";
import {
  exitAfterOutput,
  hasColor,
  liveColumns,
  printDiagnostic,
  printReport,
  showActivity,
  showProgress,
} from "../common/output.ts";
import { writeAnnotations } from "./annotations.ts";
import { REPLAY_DIRECTORY } from "./flags.ts";
import { Interruption } from "./interruption.ts";

/** The flags that choose what a run prints. */
interface OutputFlags {
  readonly json?: boolean;
  readonly verbose?: true;
}

/** Runs with the terminal as the reporter and with this process's signals, and sets the exit code. */
export async function runInTerminal(
  options: RunOptions & { readonly report: string },
  flags: OutputFlags,
  replay?: Replay,
): Promise<void> {
  const reporters = [reporterOf(options, flags)];
  const stdio = stdioOf(flags);
  await runUntilSignal((signal) => replayRun({ ...options, stdio, reporters, signal }, replay));
}

/** Like {@link runInTerminal}, for an exploration. */
export async function exploreInTerminal(
  options: Omit<ExploreOptions, "reporters">,
  isJson: boolean,
): Promise<void> {
  const { explore } = await import("../../run/engine/explore/explore.ts");
  const reporters = [reporterOf(options, { json: isJson })];
  await runUntilSignal((signal) => explore({ ...options, reporters, signal }));
}

/** Merges the shards of a run or an exploration, prints the summary, and sets the exit code. */
export async function mergeInTerminal(
  directories: readonly string[],
  destination: string,
  isJson: boolean,
): Promise<void> {
  const { merge } = await import("../../run/engine/explore/shards.ts");
  const report = await merge(directories, destination);
  await reporterOf({ report: destination }, { json: isJson }).onEnd?.(report);
  await writeAnnotations(report);
  process.exitCode = exitCodeOf(report);
}

function reporterOf(
  options: RunOptions & { readonly report: string },
  flags: OutputFlags,
): Reporter {
  return terminalReporter(terminalOf(flags.json === true, options), {
    htmlPath: reportPathsOf(options.report).html,
    isVerbose: flags.verbose === true,
  });
}

function exitCodeOf(report: RunReport): number {
  return exitCodeOfVerdict(report.verdict, breakdownsIn(report).length > 0);
}

/** Says what it is about to run, and runs a saved plan. `given` supplies the options that were not saved, and `inFile` the secrets in the others. */
export async function replayInTerminal(
  directory: string,
  given: RunOptions,
  {
    skipsUnsupported,
    inFile,
    ...flags
  }: OutputFlags & { readonly skipsUnsupported: boolean; readonly inFile: RunOptions },
): Promise<void> {
  const {
    options: original,
    omitted,
    errorKinds,
    obstacles,
  } = readSavedRun(directory, given.allow);
  const { options: saved, warnings } = retargeted(withTimeLimits(original, given), given);
  const options = {
    ...saved,
    ...restoredSecrets(saved, given),
    setup: omitted.includes("setup") ? (given.setup ?? rejectMissingSetup()) : undefined,
    report: replayDirectoryOf(directory, given.report),
    schemaRegistry: given.schemaRegistry ?? saved.schemaRegistry,
    config: given.config === undefined ? saved.config : { ...saved.config, ...given.config },
    security:
      given.security === undefined ? saved.security : { ...saved.security, ...given.security },
  };
  const lines = describeReplay(directory, options);
  if (omitted.length > 0) lines.push(`These options were not saved: ${omitted.join(", ")}`);
  for (const line of [...lines, ...warnings]) printDiagnostic(`holdfast: ${printable(line)}`);
  const restored = withSecrets(options, { ...inFile, ...given }, { ...process.env, ...given.env });
  await runInTerminal(restored, flags, {
    savedKinds: errorKinds,
    obstacles,
    warnings,
    skipsUnsupported,
  });
}

/** Lists everything that a replay executes or empties, because a saved run may come from someone else. */
function describeReplay(directory: string, options: RunOptions): string[] {
  const processes = processesOf(options).map(([, each]) => each);
  const commands =
    processes.length > 0 ? processes.map(({ command }) => command) : [mainCommandOf(options)];
  const lines = commands.map(
    (command) => `Replaying ${directory}: ${command.map(shellQuoted).join(" ")}`,
  );
  const { reset, feed, accepted, expect, orExpect, check } = options;
  for (const [name, values] of Object.entries({
    compose: processes.length > 0 ? options.compose : undefined,
    reset,
    feed: typeof feed === "object" ? feed.map((request) => JSON.stringify(request)) : feed,
    accepted,
    expect,
    "or-expect": orExpect,
    check,
    ready: processes.map(({ ready }) => ready),
    "schema-registry": options.schemaRegistry && originOf(options.schemaRegistry),
    dependency: options.dependencies
      ?.map(longFormOf)
      .map(({ name, address }) => (address === undefined ? name : `${name}=${originOf(address)}`)),
  }))
    for (const value of [values].flat())
      if (value !== undefined) lines.push(`With ${name}: ${value}`);
  if (options.kafkaHome !== undefined) lines.push(`Running Apache Kafka from ${options.kafkaHome}`);
  return lines;
}

/** A command whose output is hidden gets piped input, but no terminal: the user could not see its prompts. */
function stdioOf({ json, verbose }: OutputFlags): RunOptions["stdio"] {
  if (verbose === true) return json === true ? "stderr" : "inherit";
  return isatty(0) ? "pipe" : "stdin";
}

export function terminalOf(isJson: boolean, options: RunOptions = {}): Terminal {
  // The redactor is created on first use, when the run has validated the options.
  let redactor: Redactor | undefined;
  return {
    redact: (text) => (redactor ??= new Redactor([options], process.env)).redact(text),
    hasColor: hasColor(),
    printResult: (result) => printReport(result, isJson),
    printDiagnostic,
    showActivity,
    liveColumns,
    showStatus: showProgress,
  };
}

/** Lets this process's signals abort the work, and sets the exit code. Work without a verdict resolves with null. */
export async function runUntilSignal(
  work: (signal: AbortSignal) => Promise<RunReport | null>,
): Promise<void> {
  const interruption = new Interruption();
  const { signal } = interruption;
  const signalExitCode = (): number => exitCodeOfSignal(interruption.received ?? "SIGINT");
  try {
    const report = await work(signal);
    if (report === null) return;
    await writeAnnotations(report);
    const isCutShort = report.run.isInterrupted && report.verdict !== "failed";
    process.exitCode = isCutShort ? signalExitCode() : exitCodeOf(report);
  } catch (error) {
    if (!signal.aborted || error !== signal.reason) throw error;
    process.exitCode = signalExitCode();
  } finally {
    // A timer or a socket that is still open must not keep the command from exiting.
    exitAfterOutput();
  }
}

function rejectMissingSetup(): never {
  throw new ClusterError(
    "INVALID_ARGUMENT",
    "The run had setup steps, which are not saved because they may hold passwords. Replay it beside its holdfast.yaml, or pass that with --file.",
  );
}

/** Returns the variables, headers and addresses that a run does not save, from the flags and holdfast.yaml. */
function restoredSecrets(
  { processes, feed, headers, dependencies }: RunOptions,
  given: RunOptions,
): RunOptions {
  const givenDependencies = given.dependencies?.map(longFormOf) ?? [];
  return {
    dependencies: dependencies
      ?.map(longFormOf)
      .map((saved) => ({ ...saved, ...givenDependencies.find(({ name }) => name === saved.name) })),
    env: given.env,
    feed: typeof feed === "object" ? restoredRequests(feed, given.feed) : feed,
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

function restoredRequests(saved: readonly RequestStep[], given: RunOptions["feed"]): RequestStep[] {
  return saved.map((request, index) => {
    const original = typeof given === "object" ? given[index] : undefined;
    if (original?.url !== request.url) return request;
    return { ...request, header: { ...original.header, ...request.header } };
  });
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
