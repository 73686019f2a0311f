// The pitfalls and the reported bugs, each with the plan that triggers it.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, cpSync, existsSync, openSync, rmSync, symlinkSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { Plan, PlanStep, RunReport } from "../../../../src/index.ts";
import { exploredBugs, type Variant } from "../../support/cases.ts";
import { install, inWorkspace } from "../../support/workspace.ts";
import type { PlayedRun, Replay, ReplayTarget } from "../../support/replay.ts";
import { runChecked } from "../../support/truth-reporter.ts";
import { readJson, writeJson } from "../../support/study.ts";

export const REPLAYS_FOLDER = fileURLToPath(new URL("..", import.meta.url));
const ROOT = join(REPLAYS_FOLDER, "../../..");
const PITFALLS = join(ROOT, "examples/pitfalls");

interface PlayOptions {
  readonly target: ReplayTarget;
  /** The directory for the run's files. The output goes to the file of that name with `.log`. */
  readonly directory: string;
  readonly signal: AbortSignal;
}

export interface Subject {
  readonly name: string;
  readonly group: "pitfall" | "reported bug";
  /** The example's folder relative to docs/studies, or the public report. */
  readonly link: string;
  readonly plan: Plan;
  /** Plays the plan once. */
  play(options: PlayOptions): Promise<PlayedRun>;
}

/** The committed replays of one subject. */
export type Result = { readonly plan: Plan } & Partial<Record<ReplayTarget, Replay>>;

export function allSubjects(): Subject[] {
  const pitfalls = readJson(join(REPLAYS_FOLDER, "pitfalls.json")) as Record<string, PlanStep[]>;
  return [
    ...Object.entries(pitfalls).map(([name, steps]) => pitfall(name, { version: 1, steps })),
    ...exploredBugs().map(reportedBug),
  ];
}

/** Returns the replays of a subject. Those of an earlier plan do not count. */
export function readResult({ name, plan }: Subject): Result {
  const result = readJson(resultFileOf(name)) as Result | undefined;
  return JSON.stringify(result?.plan) === JSON.stringify(plan) ? result! : { plan };
}

export function resultFileOf(name: string): string {
  return join(REPLAYS_FOLDER, "results", `${name}.json`);
}

function reportedBug(variant: Variant): Subject {
  const { folder, reports, truth } = variant;
  const plan = readJson(join(folder, "trigger.json")) as Plan;
  const play: Subject["play"] = ({ directory, ...rest }) =>
    inWorkspace(variant, directory, (options) =>
      runChecked(truth, `${directory}.log`, { ...options, ...rest, plan, report: "report" }),
    );
  return { name: basename(folder), group: "reported bug", link: reports[0]!, plan, play };
}

function pitfall(name: string, plan: Plan): Subject {
  const play: Subject["play"] = (options) => playPitfall(name, plan, options);
  return { name, group: "pitfall", link: `../../examples/pitfalls/${name}`, plan, play };
}

/** Runs a pitfall's own command line, with a plan and a target, in a copy of the example. */
async function playPitfall(
  name: string,
  plan: Plan,
  { target, directory, signal }: PlayOptions,
): Promise<PlayedRun> {
  const { scripts } = readJson(join(PITFALLS, "package.json")) as {
    scripts: Record<string, string>;
  };
  rmSync(directory, { recursive: true, force: true });
  // The example gets this repository's Node packages instead of its own.
  const filter = (path: string) => !/\/(node_modules|lib|package\.json)$/.test(path);
  cpSync(PITFALLS, directory, { recursive: true, filter });
  await install(directory, []);
  cpSync(join(PITFALLS, "package.json"), join(directory, "package.json"));
  symlinkSync(join(ROOT, "node_modules"), join(directory, "node_modules"));
  symlinkSync("software/libs", join(directory, "lib"));
  writeJson(join(directory, "plan.json"), plan);
  const script = scripts[name]!.replace(
    "holdfast run",
    `exec "$@" run --target ${target} --plan plan.json`,
  );
  const log = openSync(`${directory}.log`, "w");
  const child = spawn("sh", ["-c", script, "sh", process.execPath, resolve(ROOT, "bin/holdfast")], {
    cwd: directory,
    env: { ...process.env, PATH: `${directory}/software/bin:${process.env["PATH"]}` },
    stdio: ["ignore", log, log],
    signal,
  });
  await once(child, "close").finally(() => closeSync(log));
  const reportFile = join(directory, "holdfast-report/report.json");
  if (!existsSync(reportFile)) throw new Error(`The run wrote no report. See ${directory}.log.`);
  return { report: readJson(reportFile) as RunReport, confirmed: null };
}
