// Runs a test tier, and ends with the line "N passed, N failed". See test/README.md.
//
//   .ci/run [--list | CHECK...]
//   npm run test:nightly -- [--list | --matrix] [JOB | CHECK]...
//   npm run test:weekly -- [--list | --matrix] [JOB | CHECK]...
import { spawnSync } from "node:child_process";
import { basename, join } from "node:path";
import { Command, Option } from "commander";
import { setup as build } from "../support/build.ts";
import { checksOf, type Job, minutesOf, select, TOOLCHAINS, toolchainsOf } from "./checks.ts";
import { MAX_JOB_MINUTES, TIERS } from "./jobs.ts";
import { type CheckResult, runJob, summaryOf } from "./runner.ts";

const RESULTS_FOLDER = "test-results";
const DAY_MS = 86_400_000;
/** The distance between the first seeds of two nights. It exceeds the seeds that a job runs. */
const SEEDS_PER_NIGHT = 10_000;
const SEED_RANGE = 2 ** 24;

const command: Command = new Command()
  .argument("[names...]", "The jobs or checks to run (default: all)")
  .addOption(new Option("--tier <name>", "The tier").choices(Object.keys(TIERS)).default("commit"))
  .option("--list", "Print the jobs, their checks and their expected minutes")
  .option(
    "--matrix",
    "Print the jobs, their checks and toolchains as JSON, for the GitHub workflow",
  )
  .parse();
const { tier, list, matrix } = command.opts<{
  tier: keyof typeof TIERS;
  list?: true;
  matrix?: true;
}>();

const jobs = selectedOf(TIERS[tier]);
if (matrix) {
  const entries = jobs.map((job) => ({
    job: job.name,
    checks: checkNamesOf(job).join(" "),
    toolchains: toolchainsOf(job),
  }));
  console.log(JSON.stringify(entries));
} else if (list) {
  for (const job of jobs) printJob(job);
  console.log(`In all: about ${durationOf(jobs)} on one machine`);
} else {
  await run();
}

async function run(): Promise<void> {
  const options = { seed: firstSeed(), unavailable: unavailableToolchains(), print: console.log };
  const commit =
    git("describe", "--always", "--dirty", "--abbrev=8", "--exclude=*") ?? "an unknown commit";
  console.log(`Running the ${tier} tier at ${commit}, which takes about ${durationOf(jobs)}.`);
  const seedVariable = `HOLDFAST_SEED=${options.seed}`;
  if (tier !== "commit") {
    console.log(`The first seed is ${options.seed}. Set ${seedVariable} to repeat it.`);
  }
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
    const signal = withTimeLimit(interruption.signal);
    const folder = join(RESULTS_FOLDER, tier);
    results.push(...(await runJob(job, { ...options, folder, signal })));
  }
  const failed = results.filter(({ failures }) => failures.length > 0);
  if (failed.length > 0) {
    const names = failed.map(({ title }) => basename(title)).join(" ");
    const start = tier === "commit" ? ".ci/run" : `${seedVariable} npm run test:${tier} --`;
    console.log(`To run what has not passed at ${commit}: ${start} ${names}`);
    process.exitCode = 1;
  }
  console.log(summaryOf(results, process.uptime()).join("\n"));
}

function withTimeLimit(interruption: AbortSignal): AbortSignal {
  const limit = new AbortController();
  const reason = `the job exceeded ${MAX_JOB_MINUTES} minutes; split it in test/tiers/jobs.ts`;
  setTimeout(() => limit.abort(reason), MAX_JOB_MINUTES * 60_000).unref();
  return AbortSignal.any([interruption, limit.signal]);
}

/** Returns the jobs and checks that the command line names, or all if it names none. */
function selectedOf(all: readonly Job[]): readonly Job[] {
  const names = all.flatMap((job) => [job.name, ...checkNamesOf(job)]);
  rejectUnknown(command.args, names, "job or check");
  return command.args.length === 0 ? all : select(all, command.args);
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

/** Derives the seed from the commit's content and the date. No check of the commit tier uses it. */
function firstSeed(): number {
  const given = process.env["HOLDFAST_SEED"];
  if (given !== undefined) {
    if (/^\d+$/.test(given)) return Number(given);
    command.error(`Invalid HOLDFAST_SEED "${given}": expected a number`, { exitCode: 2 });
  }
  const tree = Number.parseInt(git("rev-parse", "HEAD^{tree}")?.slice(0, 6) ?? "0", 16);
  const night = Math.floor(Date.now() / DAY_MS);
  return 1 + ((tree + night * SEEDS_PER_NIGHT) % SEED_RANGE);
}

/** Returns the output of git, or null outside a repository. */
function git(...args: string[]): string | null {
  const { status, stdout } = spawnSync("git", args, { encoding: "utf8" });
  return status === 0 ? stdout.trim() : null;
}

function printJob(job: Job): void {
  const toolchains = toolchainsOf(job).join(", ");
  console.log(
    `${job.name}: ${durationOf([job])}${toolchains === "" ? "" : `, needs ${toolchains}`}`,
  );
  for (const check of checksOf(job))
    console.log(`  ${check.name} (${check.minutes} min): ${check.command}`);
}

function durationOf(selected: readonly Job[]): string {
  const minutes = Math.ceil(minutesOf(selected));
  return minutes < 60 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}
