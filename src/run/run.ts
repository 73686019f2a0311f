import { writeFile } from "node:fs/promises";
import { constants } from "node:os";
import { dirname, join, resolve } from "node:path";
import type { AuditReport, ProcessedOffset } from "../audit/api/types.ts";
import { SystemClock } from "../base/clock.ts";
import { ignore } from "../base/ignore.ts";
import { ClusterError, errorBodyOf, messageOf } from "../client/errors.ts";
import { sleep } from "../client/wait.ts";
import { environmentOf, propertiesText } from "../cluster/api/client-config.ts";
import type { RequestMatch } from "../cluster/api/types.ts";
import type { Cluster } from "../cluster/client/cluster.ts";
import { type OwnedCluster, startTarget } from "../cluster/client/start-cluster.ts";
import { withFilePaths } from "../cluster/security/files.ts";
import { createDirectories, fileReporters } from "../report/files.ts";
import type { RunPhase, RunReport } from "../report/reporter.ts";
import { PLAN_VERSION, type PlanStep } from "../scenarios/plan.ts";
import { PlanPlayer } from "../scenarios/player.ts";
import { roundsOf } from "../scenarios/rounds.ts";
import type { ScenarioResult } from "../scenarios/types.ts";
import { Application, type ApplicationExit } from "./application.ts";
import { configOf, type RunConfig } from "./config.ts";
import type { RunOptions } from "./options.ts";
import { readProcessedFile } from "./processed-file.ts";
import { Reporters } from "./reporters.ts";
import { RunDirectory } from "./saved-run.ts";

/** How long a service runs on the healthy cluster before it is stopped, so that its retries can finish. */
const SETTLE_MS = 2_000;
const FIRST_WRITE_POLL_MS = 200;
const START_TIMEOUT_MS = 120_000;
/** The max time limit that a plan can state. */
const MAX_STEP_TIMEOUT_MS = 2 ** 31 - 1;

const clock = new SystemClock();

/** Runs a command under faults, and resolves with the report. src/index.ts documents it. */
export async function run(options: RunOptions): Promise<RunReport> {
  const config = configOf(options);
  options.signal?.throwIfAborted();
  const directory =
    options.report === undefined ? null : await RunDirectory.prepare(options.report, config);
  if (options.processed !== undefined) await emptyProcessedFile(options.processed);
  const files = options.report === undefined ? [] : fileReporters(options.report);
  const reporters = new Reporters([...files, ...(options.reporters ?? [])]);
  let owned: OwnedCluster | undefined;
  let report: RunReport;
  try {
    reporters.emit((each) => each.onPhase?.("starting"));
    owned = await startCluster(config);
    report = await new Run({ owned, reporters, directory }, config).execute();
  } finally {
    reporters.emit((each) => each.onPhase?.("finished"));
    await owned?.cluster.close();
  }
  await reporters.end(report);
  return report;
}

interface RunDependencies {
  readonly owned: OwnedCluster;
  readonly reporters: Reporters;
  /** Null if the run is not saved. */
  readonly directory: RunDirectory | null;
}

/** One run of a command on a cluster that has started. */
class Run {
  readonly #dependencies: RunDependencies;
  readonly #config: RunConfig;
  readonly #cluster: Cluster;
  readonly #reporters: Reporters;
  readonly #interrupted: AbortSignal;
  readonly #player: PlanPlayer;
  readonly #results: ScenarioResult[] = [];
  /** The reasons why the run is not a pass, whatever the audit finds. */
  readonly #failures: string[] = [];
  #application: Application | null = null;
  #isInterrupted = false;

  constructor(dependencies: RunDependencies, config: RunConfig) {
    this.#dependencies = dependencies;
    this.#config = config;
    this.#cluster = dependencies.owned.cluster;
    this.#reporters = dependencies.reporters;
    this.#interrupted = config.options.signal ?? new AbortController().signal;
    this.#player = new PlanPlayer({
      target: dependencies.owned.target,
      scenarios: config.scenarios,
      crashApplication: () => this.#application?.crash(),
      onNext: (names) => this.#reporters.emit((each) => each.onNextSteps?.(names)),
      onResult: (result) => this.#onResult(result),
    });
  }

  async execute(): Promise<RunReport> {
    const { schedule, options } = this.#config;
    const { directory } = this.#dependencies;
    const seed = schedule.kind === "plan" ? null : schedule.seed;
    const steps =
      schedule.kind === "plan"
        ? schedule.plan.steps
        : schedule.names.map((scenario) => ({ scenario }));
    await this.#player.check(steps);
    const { bootstrapServers } = this.#cluster;
    this.#reporters.emit((each) => each.onBegin?.({ seed, bootstrapServers }));
    const { status: exitStatus, code: exitCode, hasStarted } = await this.#exercise();
    this.#reporters.emit((each) => each.onExit?.({ exitStatus, exitCode }));
    if (exitCode !== 0) this.#failures.push(`The command ${exitStatus}.`);
    await directory?.save({ version: PLAN_VERSION, steps: this.#player.played });
    const audit = await this.#audit();
    if (hasStarted) await this.#checkTraffic(audit);
    const names = steps.map(nameOf);
    return {
      ...audit,
      ok: audit.ok && this.#failures.length === 0,
      caveats: [...audit.caveats, ...this.#describeUnused(names)],
      run: {
        command: options.command,
        seed,
        faults: [...new Set(names)],
        scenarios: this.#results,
        exitStatus,
        exitCode,
        isInterrupted: this.#isInterrupted,
        failures: this.#failures,
        replay: directory?.replayCommand,
      },
    };
  }

  /** Runs the command and the faults. Resolves when the cluster is healthy and the command has ended. */
  async #exercise(): Promise<ApplicationExit> {
    const clientEnvironment = await clientEnvironmentOf(this.#cluster);
    const ended = new AbortController();
    const signal = AbortSignal.any([ended.signal, this.#interrupted]);
    let onArmed = ignore;
    const armed = new Promise<void>((done) => (onArmed = done));
    this.#enter("running");
    const injecting = this.#player.play(stepsOf(this.#config), onArmed).catch((error: unknown) => {
      this.#failures.push(`The faults could not be completed. ${errorBodyOf(error).message}`);
      ended.abort();
    });
    await armed;
    const application = this.#spawn(clientEnvironment);
    void application.exited.then(() => ended.abort());
    const forwardSignal = (): void =>
      application.requestStop(signalNameOf(this.#interrupted) ?? "SIGTERM");
    this.#interrupted.addEventListener("abort", forwardSignal);
    if (this.#interrupted.aborted) forwardSignal();
    try {
      await this.#waitForEnd(injecting, signal);
      this.#checkInterruption();
      this.#enter("restoring");
      await Promise.all([this.#player.stop(), injecting]);
      await sleep(SETTLE_MS, signal);
    } finally {
      this.#interrupted.removeEventListener("abort", forwardSignal);
      this.#player.stop().catch(ignore);
      this.#enter("stopping");
      await application.stop();
      // This ends the waits that are left, and with them their timers.
      ended.abort();
    }
    return application.exited;
  }

  #spawn(clientEnvironment: Readonly<Record<string, string>>): Application {
    const { command, env, processed, stdio = "pipe" } = this.#config.options;
    return (this.#application = new Application({
      command,
      env: {
        ...clientEnvironment,
        HOLDFAST_CONTROL_URL: this.#cluster.controlUrl,
        HOLDFAST_PROCESSED_FILE: processed && resolve(processed),
        ...env,
      },
      stdio,
      onOutput: (text, stream) => this.#reporters.emit((each) => each.onOutput?.(text, stream)),
    }));
  }

  /** Resolves when the duration is over and a given plan is complete, or when `signal` aborts. */
  async #waitForEnd(injecting: Promise<void>, signal: AbortSignal): Promise<void> {
    const { durationMs, schedule } = this.#config;
    if (await this.#waitForFirstWrite(signal)) await sleep(durationMs, signal);
    // A consumer never writes. But without any request, each step would only wait for its time limit.
    else if (signal.aborted || !(await this.#hasConnected())) return;
    if (schedule.kind === "plan") await Promise.race([injecting, sleep(Infinity, signal)]);
  }

  /** Waits for the command's first write, so that a slow start uses none of the duration. Returns whether it came. */
  async #waitForFirstWrite(signal: AbortSignal): Promise<boolean> {
    const deadlineMs = clock.nowMs() + this.#config.firstWriteTimeoutMs;
    while (!signal.aborted && clock.nowMs() < deadlineMs) {
      if (await this.#hasSent({ api: "Produce" })) return true;
      await sleep(FIRST_WRITE_POLL_MS, signal);
    }
    return false;
  }

  async #hasSent(match: RequestMatch): Promise<boolean> {
    return (await this.#cluster.requests({ ...match, limit: 1 })).length > 0;
  }

  #hasConnected(): Promise<boolean> {
    return this.#hasSent({});
  }

  /** Without a time limit, a signal is the regular way to end the run of a service. */
  #checkInterruption(): void {
    if (!this.#interrupted.aborted || this.#config.durationMs === Infinity) return;
    this.#isInterrupted = true;
    const name = signalNameOf(this.#interrupted);
    this.#failures.push(`The run was interrupted${name === null ? "" : ` by ${name}`}.`);
  }

  #onResult({ name, metTraffic, steps }: ScenarioResult): void {
    // A step that was cancelled while it waited says nothing about the application's requests.
    if (this.#player.isStopped && !metTraffic && steps.length === 0) return;
    // A scenario that has run out of time may go on logging.
    const result = { name, metTraffic, steps: [...steps] };
    this.#results.push(result);
    this.#reporters.emit((each) => each.onStepEnd?.(result));
  }

  async #audit(): Promise<AuditReport> {
    const { owned, directory } = this.#dependencies;
    this.#enter("auditing");
    const options = { failOn: this.#config.options.failOn, processed: await this.#readProcessed() };
    return directory === null
      ? this.#cluster.audit(options)
      : owned.auditAndSave(options, directory.evidence);
  }

  /** A malformed file fails the run, but the other findings are still reported. */
  async #readProcessed(): Promise<ProcessedOffset[] | undefined> {
    const { processed } = this.#config.options;
    try {
      return processed === undefined ? undefined : await readProcessedFile(processed);
    } catch (error) {
      this.#failures.push(errorBodyOf(error).message);
      return undefined;
    }
  }

  /** Returns a caveat if some of the named steps have not met the application's traffic. */
  #describeUnused(names: readonly string[]): string[] {
    const unused = [...names];
    for (const { name, metTraffic } of this.#results) {
      const parts = this.#config.scenarios.has(name) ? [name] : name.split("+");
      for (const part of metTraffic ? parts : []) {
        if (unused.includes(part)) unused.splice(unused.indexOf(part), 1);
      }
    }
    if (unused.length === 0) return [];
    const subject =
      this.#config.schedule.kind === "plan"
        ? "These steps of the plan were not completed"
        : "These scenarios were not injected";
    return [
      `${subject}: ${unused.join(", ")}. The command sent no request that they aim at, or the run ended first.`,
    ];
  }

  async #checkTraffic({ totals }: AuditReport): Promise<void> {
    if (totals.acknowledged + totals.stored + totals.delivered > 0) return;
    if (totals.sent > 0) {
      this.#failures.push("The command sent records, but the brokers acknowledged none of them.");
      return;
    }
    const problem = (await this.#hasConnected())
      ? "The command connected, but neither produced nor consumed a record."
      : "The command never connected to the brokers in KAFKA_BOOTSTRAP_SERVERS.";
    const { protocol } = this.#cluster.security;
    const hint = `The brokers require ${protocol}: use the KAFKA_* variables or HOLDFAST_CLIENT_PROPERTIES.`;
    this.#failures.push(protocol === "PLAINTEXT" ? problem : `${problem} ${hint}`);
  }

  #enter(phase: RunPhase): void {
    this.#reporters.emit((each) => each.onPhase?.(phase));
  }
}

function stepsOf({ schedule, scenarios, firstWriteTimeoutMs }: RunConfig): Iterable<PlanStep> {
  if (schedule.kind === "rounds") return roundsOf(schedule.names, scenarios, schedule.seed);
  // The player lets a first scenario wait for the first write without a limit, but the run waits for the plan.
  return schedule.plan.steps.map((step, index) => {
    if (index > 0 || !("scenario" in step) || step.timeoutMs !== undefined) return step;
    if (scenarios.get(step.scenario)?.apis.includes("Produce") !== true) return step;
    return { ...step, timeoutMs: Math.min(Math.ceil(firstWriteTimeoutMs), MAX_STEP_TIMEOUT_MS) };
  });
}

function nameOf(step: PlanStep): string {
  return "scenario" in step ? step.scenario : step.fault.kind;
}

/** Returns the operating system's signal that is the reason of an abort, if any. */
function signalNameOf({ reason }: { readonly reason: unknown }): NodeJS.Signals | null {
  // The keys of this table are the names of the signals.
  return typeof reason === "string" && Object.hasOwn(constants.signals, reason)
    ? (reason as NodeJS.Signals)
    : null;
}

/** The offsets of an earlier run would hide this run's unprocessed records. */
async function emptyProcessedFile(path: string): Promise<void> {
  try {
    await createDirectories(dirname(path));
    await writeFile(path, "");
  } catch (cause) {
    const message = `Cannot write to ${path} (${messageOf(cause)}). Choose another file with --processed.`;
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
async function startCluster({ spec, options: { signal } }: RunConfig): Promise<OwnedCluster> {
  const starting = new AbortController();
  const abort = (): void => starting.abort(signal?.reason);
  signal?.throwIfAborted();
  signal?.addEventListener("abort", abort);
  try {
    const timeoutMs = spec.timeoutMs ?? START_TIMEOUT_MS;
    return await startTarget({ ...spec, timeoutMs, signal: starting.signal });
  } finally {
    signal?.removeEventListener("abort", abort);
  }
}
