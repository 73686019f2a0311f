import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, open, readFile, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { stripVTControlCharacters } from "node:util";
import type { JsonTestResults } from "vitest/node";
import type { Check, Job } from "./checks.ts";

export interface RunOptions {
  /** The folder for the job's logs and reports. Those of the checks that do not run are kept. */
  readonly folder: string;
  readonly seed: number;
  /** The toolchains that the machine is declared to lack. Checks that need one may skip tests. */
  readonly unavailable: readonly string[];
  /** Stops the running checks, and fails them and the remaining ones with its reason. */
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
}

export interface CheckResult {
  /** The job and the check, as in `commit/smoke`. */
  readonly title: string;
  readonly passed: number;
  /** One description for each failure. Its first line says what failed, and the others why. */
  readonly failures: readonly string[];
  /** The number of tests that were skipped for a declared reason. */
  readonly skipped: number;
}

const LOG_TAIL_LINES = 60;
const MAX_MESSAGE_LENGTH = 3000;
/** Limits of the summary, which must fit into the few last lines that some CI systems show. */
const SUMMARY_FAILURES_PER_CHECK = 3;
const SUMMARY_REASON_LENGTH = 400;
/** The time that a stopped check has to clean up before it is killed. */
const STOP_GRACE_MS = 10_000;

/** Runs every check of a job, also after a failure, and prints the result and duration of each. */
export async function runJob({ name, lanes }: Job, options: RunOptions): Promise<CheckResult[]> {
  const results: CheckResult[] = [];
  const waiting = new Set(lanes.flat());
  const runLane = async (lane: readonly Check[]): Promise<void> => {
    for (const check of lane) {
      if (!waiting.delete(check)) continue;
      results.push(await runCheck(`${name}/${check.name}`, check, options));
    }
  };
  await Promise.all(lanes.map(runLane));
  return results;
}

/** Returns the closing lines of a run: the first failures of each check, and last the totals. */
export function summaryOf(results: readonly CheckResult[], seconds: number): string[] {
  const failures = results.flatMap((result) => result.failures);
  const sum = (key: "passed" | "skipped") => results.reduce((total, each) => total + each[key], 0);
  const skips = `; skipped ${sum("skipped")} tests for toolchains in HOLDFAST_UNAVAILABLE`;
  return [
    ...results.flatMap(failureSummaryOf),
    `Finished in ${seconds.toFixed(0)} s${sum("skipped") === 0 ? "" : skips}`,
    `${sum("passed")} passed, ${failures.length} failed`,
  ];
}

/** Describes the first failures of a check, which often cause the others, in up to two lines each. */
function failureSummaryOf({ title, failures }: CheckResult): string[] {
  const lines = failures.slice(0, SUMMARY_FAILURES_PER_CHECK).flatMap((failure) => {
    const [subject, ...details] = stripVTControlCharacters(failure).split("\n");
    const reason = reasonOf(details);
    return [`FAILED ${title}: ${subject}`, ...(reason === "" ? [] : [`  ${reason}`])];
  });
  const omitted = failures.length - SUMMARY_FAILURES_PER_CHECK;
  return omitted > 0 ? [...lines, `FAILED ${title}: ${omitted} more`] : lines;
}

/**
 * Condenses a message or the end of a log into one line. Of a stack, only the position in the test
 * file remains. A long text keeps both ends, because a message starts with its point and a log ends with it.
 */
function reasonOf(lines: readonly string[]): string {
  const isFrame = (line: string) => /^\s+at /.test(line);
  const position = /[\w-]+\.test\.ts:\d+/.exec(lines.filter(isFrame).join("\n"))?.[0];
  const parts = [position ?? "", ...lines.filter((line) => !isFrame(line))];
  const text = parts.join(" ").replaceAll(/\s+/g, " ").trim();
  const half = SUMMARY_REASON_LENGTH / 2;
  return text.length > 2 * half ? `${text.slice(0, half)} ... ${text.slice(-half)}` : text;
}

async function runCheck(title: string, check: Check, options: RunOptions): Promise<CheckResult> {
  const { folder, signal, print } = options;
  if (signal.aborted) {
    return { title, passed: 0, skipped: 0, failures: [`did not run: ${String(signal.reason)}`] };
  }
  const logFile = join(folder, `${check.name}.log`);
  const reportFile = resolve(folder, `${check.name}.json`);
  const resultsFolder = join(folder, check.name);
  for (const path of [reportFile, resultsFolder]) await rm(path, { recursive: true, force: true });
  await mkdir(resultsFolder, { recursive: true });
  const startMs = performance.now();
  print(`start  ${title}: ${check.command}`);
  const problem = await execute(check, { logFile, reportFile, resultsFolder }, options);
  const log = (await readFile(logFile, "utf8")).trimEnd().split("\n");
  const maySkip = check.needs.some((name) => options.unavailable.includes(name));
  const { passed, skipped, failed, unexpectedSkips } = await countTests(reportFile, maySkip);

  // Lint errors, files that do not load and timeouts fail a suite without a failed test.
  const isUnexplained = problem !== null && (failed.length === 0 || options.signal.aborted);
  const hasRunNothing = check.tests !== undefined && passed + skipped + failed.length === 0;
  const failures = [...failed];
  if (isUnexplained) failures.push([problem, ...log.slice(-LOG_TAIL_LINES)].join("\n"));
  else if (hasRunNothing && unexpectedSkips.length === 0) failures.push("no test ran");
  const reasons = log.filter((line) => /\bskipping\b/i.test(line));
  failures.push(...unexpectedSkips.map((test) => [`skipped ${test}`, ...reasons].join("\n")));

  const result = {
    title,
    passed: existsSync(reportFile) || failures.length > 0 ? passed : 1,
    skipped,
    failures,
  };
  for (const failure of failures) print(`\n${title} (log: ${logFile}): ${failure}\n`);
  print(resultLine(result, (performance.now() - startMs) / 1000, check.minutes));
  return result;
}

function resultLine(result: CheckResult, seconds: number, expectedMinutes: number): string {
  const { title, passed, failures, skipped } = result;
  const status = failures.length === 0 ? "ok    " : "FAIL  ";
  const counts = `passed: ${passed}, failed: ${failures.length}, skipped: ${skipped}`;
  const times = `${seconds.toFixed(0)} s, expected ${(expectedMinutes * 60).toFixed(0)} s`;
  return `${status} ${title} took ${times} (${counts})`;
}

/** Runs a check's command with its output in the log. Returns why it failed, or null. */
async function execute(
  { command }: Check,
  {
    logFile,
    reportFile,
    resultsFolder,
  }: Record<"logFile" | "reportFile" | "resultsFolder", string>,
  { seed, signal }: RunOptions,
): Promise<string | null> {
  await using log = await open(logFile, "w");
  // SEED and RESULTS are shell variables, which the tests do not inherit.
  const args = ["-c", `SEED=$1 RESULTS=$2; ${command}`, "bash", String(seed), resultsFolder];
  // The check gets its own process group, so that stopping it also stops its children.
  const child = spawn("bash", args, {
    detached: true,
    stdio: ["ignore", log.fd, log.fd],
    env: { ...process.env, HOLDFAST_TEST_REPORT: reportFile },
  });
  const exit = once(child, "exit");
  let killTimer: NodeJS.Timeout | undefined;
  const stop = (): void => {
    process.kill(-child.pid!, "SIGTERM");
    killTimer = setTimeout(() => process.kill(-child.pid!, "SIGKILL"), STOP_GRACE_MS);
  };
  if (signal.aborted) stop();
  else signal.addEventListener("abort", stop);
  await exit;
  signal.removeEventListener("abort", stop);
  clearTimeout(killTimer);
  if (signal.aborted) return `stopped: ${String(signal.reason)}`;
  return child.exitCode === 0 ? null : `exited with ${child.exitCode ?? child.signalCode}`;
}

/** Reads vitest's report, if the check wrote one. */
async function countTests(reportFile: string, maySkip: boolean) {
  const { testResults } = existsSync(reportFile)
    ? (JSON.parse(await readFile(reportFile, "utf8")) as JsonTestResults)
    : { testResults: [] };
  const tests = testResults.flatMap(({ name, assertionResults, status: fileStatus }) =>
    assertionResults.map((test) => ({ ...test, fileStatus, title: `${name}: ${test.fullName}` })),
  );
  // A hook that fails leaves its tests skipped. The end of the log explains that better.
  const skips = tests.filter(
    ({ status, fileStatus }) => !["passed", "failed"].includes(status) && fileStatus !== "failed",
  );
  return {
    passed: tests.filter(({ status }) => status === "passed").length,
    skipped: maySkip ? skips.length : 0,
    unexpectedSkips: maySkip ? [] : skips.map(({ title }) => title),
    failed: tests
      .filter(({ status }) => status === "failed")
      .map(({ title, failureMessages }) =>
        [title, ...(failureMessages ?? [])].join("\n").slice(0, MAX_MESSAGE_LENGTH),
      ),
  };
}
