// Runs a test tier, and ends with the line "N passed, N failed". See CONTRIBUTING.md.
//
//   .ci/run [--list | CHECK...]
//   npm run test:nightly -- [--list | --matrix] [JOB | CHECK]...
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { Command } from "commander";
import { setup as build } from "../support/build.ts";
import { checksOf, type Job, select, TOOLCHAINS, toolchainsOf } from "./checks.ts";
import { COMMIT_JOB, NIGHTLY_JOB_MINUTES, NIGHTLY_JOBS } from "./jobs.ts";
import { type CheckResult, runJob, summaryOf } from "./runner.ts";

const RESULTS_FOLDER = "test-results";
const DAY_MS = 86_400_000;
/** The distance between the first seeds of two nights. It exceeds the seeds that a job runs. */
const SEEDS_PER_NIGHT = 10_000;
const SEED_RANGE = 2 ** 24;

const command: Command = new Command()
  .argument("[names...]", "The jobs or checks to run (default: all)")
  .option("--nightly", "Run the nightly tier instead of the commit tier")
  .option("--list", "Print the jobs and their checks")
  .option(
    "--matrix",
    "Print the jobs, their checks and toolchains as JSON, for the GitHub workflow",
  )
  .parse();
const { nightly, list, matrix } = command.opts<Record<string, true | undefined>>();

const jobs = selectedOf(nightly ? NIGHTLY_JOBS : [COMMIT_JOB]);
if (matrix) {
  const entries = jobs.map((job) => ({
    job: job.name,
    checks: checkNamesOf(job).join(" "),
    toolchains: toolchainsOf(job),
  }));
  console.log(JSON.stringify(entries));
} else if (list) {
  for (const job of jobs) printJob(job);
} else {
  await run();
}

async function run(): Promise<void> {
  const options = { seed: firstSeed(), unavailable: unavailableToolchains(), print: console.log };
  console.log(`The first seed is ${options.seed}. Set HOLDFAST_SEED=${options.seed} to repeat it.`);
  // Only the checks that ask for the seed get it. The others keep their fixed seeds.
  delete process.env["HOLDFAST_SEED"];
  build();
  // The suites must not rebuild dist under each other's running brokers.
  process.env["HOLDFAST_BUILT"] = "1";

  const interruption = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) {
    process.on(name, () => interruption.abort(`received ${name}`));
  }
  const results: CheckResult[] = [];
  for (const job of jobs) {
    const signal = nightly ? withTimeLimit(interruption.signal) : interruption.signal;
    const folder = join(RESULTS_FOLDER, job.name);
    results.push(...(await runJob(job, { ...options, folder, signal })));
  }
  console.log(summaryOf(results, process.uptime()).join("\n"));
  if (results.some(({ failures }) => failures.length > 0)) process.exitCode = 1;
}

function withTimeLimit(interruption: AbortSignal): AbortSignal {
  const limit = new AbortController();
  const reason = `the job exceeded ${NIGHTLY_JOB_MINUTES} minutes; split it in test/tiers/jobs.ts`;
  setTimeout(() => limit.abort(reason), NIGHTLY_JOB_MINUTES * 60_000).unref();
  return AbortSignal.any([interruption, limit.signal]);
}

/** Returns the jobs and checks that the command line names, or all if it names none. */
function selectedOf(tier: readonly Job[]): readonly Job[] {
  const names = tier.flatMap((job) => [job.name, ...checkNamesOf(job)]);
  rejectUnknown(command.args, names, "job or check");
  return command.args.length === 0 ? tier : select(tier, command.args);
}

function checkNamesOf(job: Job): string[] {
  return checksOf(job).map(({ name }) => name);
}

function unavailableToolchains(): string[] {
  const names = process.env["HOLDFAST_UNAVAILABLE"]?.match(/[^\s,]+/g) ?? [];
  rejectUnknown(names, TOOLCHAINS, "toolchain");
  return names;
}

function rejectUnknown(names: readonly string[], valid: readonly string[], kind: string): void {
  const unknown = names.find((name) => !valid.includes(name));
  if (unknown === undefined) return;
  command.error(`Unknown ${kind} "${unknown}". Valid names: ${valid.join(", ")}`, { exitCode: 2 });
}

/** Derives the seed from the commit's content, and in the nightly tier also from the date. */
function firstSeed(): number {
  const given = process.env["HOLDFAST_SEED"];
  if (given !== undefined) {
    if (/^\d+$/.test(given)) return Number(given);
    command.error(`Invalid HOLDFAST_SEED "${given}": expected a number`, { exitCode: 2 });
  }
  const { status, stdout } = spawnSync("git", ["rev-parse", "HEAD^{tree}"], { encoding: "utf8" });
  const tree = status === 0 ? Number.parseInt(stdout.slice(0, 6), 16) : 0;
  const night = nightly ? Math.floor(Date.now() / DAY_MS) : 0;
  return 1 + ((tree + night * SEEDS_PER_NIGHT) % SEED_RANGE);
}

function printJob(job: Job): void {
  const toolchains = toolchainsOf(job).join(", ");
  console.log(toolchains === "" ? job.name : `${job.name} (needs ${toolchains})`);
  for (const check of checksOf(job)) console.log(`  ${check.name}: ${check.command}`);
}
