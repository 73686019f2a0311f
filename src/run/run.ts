import { writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { SystemClock } from "../base/clock.ts";
import { ignore } from "../base/ignore.ts";
import { randomBelow, SystemRandom } from "../base/random.ts";
import { sleep } from "../client/wait.ts";
import { propertiesText } from "../cluster/api/client-config.ts";
import { ClusterError, errorBodyOf } from "../client/errors.ts";
import type { ClusterSpec, RequestMatch } from "../cluster/api/types.ts";
import type { Cluster } from "../cluster/client/cluster.ts";
import type { AuditReport, FindingKind, ProcessedOffset } from "../audit/api/types.ts";
import { startTarget } from "../cluster/client/start-cluster.ts";
import { createDirectories, writeReports } from "../report/files.ts";
import { formatSummary } from "../report/summary.ts";
import { printable } from "../report/text.ts";
import { SCENARIOS } from "../scenarios/built-in.ts";
import { PlanPlayer } from "../scenarios/player.ts";
import { roundsOf, type Scenarios } from "../scenarios/rounds.ts";
import type { Target } from "../scenarios/target.ts";
import type { ScenarioResult } from "../scenarios/types.ts";
import { hasColor, readProcessedFile } from "../cli/common/audit.ts";
import { EXIT_CODES } from "../cli/common/exit-codes.ts";
import { printDiagnostic, printResult, shellQuoted, withProgress } from "../cli/common/output.ts";
import {
  environmentOf,
  type SecurityFlags,
  securityOf,
  withFilePaths,
} from "../cli/common/security.ts";
import { Application, type ApplicationExit, exitCodeOfSignal } from "./application.ts";
import { Interruption } from "../cli/run/interruption.ts";

/** How long a service runs on the healthy cluster before it is stopped, so that its retries can finish. */
const SETTLE_MS = 2_000;
const MIN_FIRST_WRITE_WAIT_MS = 60_000;
const FIRST_WRITE_POLL_MS = 200;
const MAX_RANDOM_SEED = 100_000;
const START_TIMEOUT_MS = 120_000;

const clock = new SystemClock();
const scenarios: Scenarios = new Map(Object.entries(SCENARIOS));

/** The options of `holdfast run`. */
export interface RunOptions extends Pick<ClusterSpec, "profile" | "config">, SecurityFlags {
  readonly faults: readonly string[];
  readonly seed?: number;
  /** In milliseconds. */
  readonly duration: number;
  readonly topic?: ClusterSpec["topics"];
  readonly failOn?: readonly FindingKind[];
  readonly processed?: string;
  readonly report: string;
  readonly json?: boolean;
}

/** A reason why a run is not a pass, whatever the audit finds. */
interface Failure {
  readonly message: string;
  readonly exitCode: number;
}

/** Runs a command under faults, prints and writes the report, and returns the exit code. */
export async function run(command: readonly string[], options: RunOptions): Promise<number> {
  await prepareFiles(options);
  const interruption = new Interruption();
  const started = await startUnlessInterrupted(options, interruption.signal);
  try {
    if (started === null) return exitCodeOfSignal(interruption.received ?? "SIGINT");
    return await new Run({ ...started, interruption }, command, options).execute();
  } finally {
    await started?.cluster.close();
  }
}

/** One run of a command on a cluster that has started. */
class Run {
  readonly #cluster: Cluster;
  readonly #interruption: Interruption;
  readonly #command: readonly string[];
  readonly #options: RunOptions;
  readonly #seed: number;
  readonly #player: PlanPlayer;
  readonly #results: ScenarioResult[] = [];
  readonly #failures: Failure[] = [];
  readonly #startMs = clock.nowMs();
  #application: Application | null = null;

  constructor(
    {
      cluster,
      target,
      interruption,
    }: { readonly cluster: Cluster; readonly target: Target; readonly interruption: Interruption },
    command: readonly string[],
    options: RunOptions,
  ) {
    this.#cluster = cluster;
    this.#interruption = interruption;
    this.#command = command;
    this.#options = options;
    this.#seed = options.seed ?? randomBelow(new SystemRandom(), MAX_RANDOM_SEED);
    this.#player = new PlanPlayer({
      target,
      scenarios,
      crashApplication: () => this.#application?.crash(),
      onNext: (names) => this.#log(`Next: ${names.join(", ")}`),
      onResult: (result) => {
        this.#results.push(result);
        this.#log(`${result.name}: ${result.steps.join(" ") || "No request to aim at arrived."}`);
      },
    });
  }

  async execute(): Promise<number> {
    await this.#player.check(this.#options.faults.map((scenario) => ({ scenario })));
    this.#log(`Seed ${this.#seed}, KAFKA_BOOTSTRAP_SERVERS=${this.#cluster.bootstrapServers}`);
    const exit = await this.#exercise();
    this.#log(`The command ${exit.status}.`);
    if (exit.code !== 0) this.#fail(`The command ${exit.status}.`, exit.code);
    const report = await withProgress("Auditing", this.#audit());
    if (exit.hasStarted) await this.#checkTraffic(report);
    await this.#publish(report, exit);
    if (report.findings.some(({ severity }) => severity === "error")) return EXIT_CODES.violation;
    return this.#failures[0]?.exitCode ?? (report.ok ? EXIT_CODES.success : EXIT_CODES.failure);
  }

  /** Runs the command and the faults. Resolves when the cluster is healthy and the command has ended. */
  async #exercise(): Promise<ApplicationExit> {
    const { faults, duration } = this.#options;
    const clientEnvironment = await clientEnvironmentOf(this.#cluster);
    const ended = new AbortController();
    const signal = AbortSignal.any([ended.signal, this.#interruption.signal]);
    let onArmed = ignore;
    const armed = new Promise<void>((done) => (onArmed = done));
    const injecting = this.#player
      .play(roundsOf(faults, scenarios, this.#seed), onArmed)
      .catch((error: unknown) => {
        this.#fail(`The faults could not be completed. ${errorBodyOf(error).message}`);
        ended.abort();
      });
    await armed;
    const application = this.#spawn(clientEnvironment);
    void application.exited.then(() => ended.abort());
    try {
      if (await this.#waitForFirstWrite(signal)) await sleep(duration, signal);
      // Without a time limit, a signal is the regular way to end the run of a service.
      const { received } = this.#interruption;
      if (received !== null && duration !== Infinity) {
        this.#fail(`The run was interrupted by ${received}.`, exitCodeOfSignal(received));
      }
      await withProgress("Restoring the cluster", Promise.all([this.#player.stop(), injecting]));
      await sleep(SETTLE_MS, signal);
    } finally {
      this.#player.stop().catch(ignore);
      await withProgress("Stopping the command", application.stop());
    }
    return application.exited;
  }

  #spawn(clientEnvironment: Readonly<Record<string, string>>): Application {
    const { processed, json = false } = this.#options;
    const env = {
      ...clientEnvironment,
      HOLDFAST_CONTROL_URL: this.#cluster.controlUrl,
      HOLDFAST_PROCESSED_FILE: processed && resolve(processed),
    };
    const application = new Application({ command: this.#command, env, isStdoutReserved: json });
    const forwardSignal = (): void => {
      const { received } = this.#interruption;
      if (received !== null) application.requestStop(received);
    };
    this.#interruption.signal.addEventListener("abort", forwardSignal);
    forwardSignal();
    return (this.#application = application);
  }

  /** Waits for the command's first write, so that a slow start uses none of the duration. Returns whether it came. */
  async #waitForFirstWrite(signal: AbortSignal): Promise<boolean> {
    const deadlineMs = clock.nowMs() + Math.max(this.#options.duration, MIN_FIRST_WRITE_WAIT_MS);
    while (!signal.aborted && clock.nowMs() < deadlineMs) {
      if (await this.#hasSent({ api: "Produce" })) return true;
      await sleep(FIRST_WRITE_POLL_MS, signal);
    }
    return false;
  }

  async #hasSent(match: RequestMatch): Promise<boolean> {
    return (await this.#cluster.requests({ ...match, limit: 1 })).length > 0;
  }

  async #audit(): Promise<AuditReport> {
    const { failOn, faults } = this.#options;
    const report = await this.#cluster.audit({ failOn, processed: await this.#readProcessed() });
    const unused = faults.filter(
      (name) => !this.#results.some((each) => each.name === name && each.metTraffic),
    );
    if (unused.length === 0) return report;
    const caveat =
      `These scenarios were not injected: ${unused.join(", ")}. ` +
      "The command sent no request that they aim at, or the run ended first.";
    return { ...report, caveats: [...report.caveats, caveat] };
  }

  /** A malformed file fails the run, but the other findings are still reported. */
  async #readProcessed(): Promise<ProcessedOffset[] | undefined> {
    const { processed } = this.#options;
    try {
      return processed === undefined ? undefined : await readProcessedFile(processed);
    } catch (error) {
      this.#fail(errorBodyOf(error).message);
      return undefined;
    }
  }

  async #checkTraffic({ totals }: AuditReport): Promise<void> {
    if (totals.acknowledged + totals.stored + totals.delivered > 0) return;
    if (totals.sent > 0) {
      this.#fail("The command sent records, but the brokers acknowledged none of them.");
      return;
    }
    const problem = (await this.#hasSent({}))
      ? "The command connected, but neither produced nor consumed a record."
      : "The command never connected to the brokers in KAFKA_BOOTSTRAP_SERVERS.";
    const { protocol } = this.#cluster.security;
    const hint = `The brokers require ${protocol}: use the KAFKA_* variables or HOLDFAST_CLIENT_PROPERTIES.`;
    this.#fail(protocol === "PLAINTEXT" ? problem : `${problem} ${hint}`);
  }

  async #publish(report: AuditReport, exit: ApplicationExit): Promise<void> {
    const { faults, seed, report: directory, json = false } = this.#options;
    const seedArguments = seed === undefined ? ["--seed", String(this.#seed)] : [];
    const words = ["holdfast", "run", ...seedArguments, ...process.argv.slice(3)];
    const details = {
      command: this.#command,
      seed: this.#seed,
      faults,
      scenarios: this.#results,
      exitStatus: exit.status,
      failures: this.#failures.map(({ message }) => message),
      replay: words.map(shellQuoted).join(" "),
    };
    const files = await writeReports(directory, report, details);
    const ok = report.ok && this.#failures.length === 0;
    const summary = formatSummary(report, { color: hasColor(), run: details });
    const text = `\n${summary}\n\nReport: ${files.html}\nReplay: ${details.replay}`;
    printResult({ json: { ...report, ok, run: details }, text }, json);
  }

  #fail(message: string, exitCode: number = EXIT_CODES.failure): void {
    this.#failures.push({ message, exitCode });
  }

  /** Prints a line of progress. A line that is redrawn would garble the command's own output. */
  #log(text: string): void {
    const seconds = ((clock.nowMs() - this.#startMs) / 1_000).toFixed(1);
    printDiagnostic(`holdfast: [${seconds} s] ${printable(text)}`);
  }
}

/** Fails before the run, not after it, if a file cannot be written. */
async function prepareFiles({ report, processed }: RunOptions): Promise<void> {
  try {
    await createDirectories(report);
    if (processed === undefined) return;
    // The offsets of an earlier run would hide this run's unprocessed records.
    await createDirectories(dirname(processed));
    await writeFile(processed, "");
  } catch (cause) {
    const message = `Cannot write to the path of --report or --processed (${String(cause)}).`;
    throw new ClusterError("INVALID_ARGUMENT", message, { cause });
  }
}

/** Returns the variables with which the command connects as the first user, and writes the file that one names. */
async function clientEnvironmentOf(cluster: Cluster): Promise<Record<string, string>> {
  const { dataDir, security } = cluster;
  const path = join(dataDir, "client.properties");
  await writeFile(path, `${propertiesText(cluster.clientConfig("java"))}\n`, { mode: 0o600 });
  const config = withFilePaths(cluster.clientConfig("librdkafka"), dataDir, security.users[0]);
  return { HOLDFAST_CLIENT_PROPERTIES: path, ...environmentOf(config) };
}

/** Starts the cluster. Only its start is interruptible: afterwards, it is needed for the audit. */
async function startUnlessInterrupted(
  { profile, config, topic: topics, ...flags }: RunOptions,
  interrupted: AbortSignal,
): Promise<Awaited<ReturnType<typeof startTarget>> | null> {
  const starting = new AbortController();
  const abort = (): void => starting.abort();
  interrupted.addEventListener("abort", abort);
  try {
    const spec = {
      profile,
      config,
      topics,
      security: securityOf(flags),
      timeoutMs: START_TIMEOUT_MS,
      signal: starting.signal,
    };
    return await withProgress("Starting the cluster", startTarget(spec));
  } catch (error) {
    if (interrupted.aborted) return null;
    throw error;
  } finally {
    interrupted.removeEventListener("abort", abort);
  }
}
