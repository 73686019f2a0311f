import { readdirSync } from "node:fs";

/**
 * What a check needs besides Node. The GitHub workflow has a step for each. Elsewhere the suites
 * install what they can, with HOLDFAST_INSTALL=1 as root on Debian.
 */
export const TOOLCHAINS = [
  "chromium",
  "docker",
  "go",
  "kafka",
  "kubernetes",
  "micromamba",
  "mounts",
  "prometheus",
  "qemu",
  "redis",
  "root",
] as const;
export type Toolchain = (typeof TOOLCHAINS)[number];

/** One command of a job. It passes if it exits with 0, and none of its tests fails or is skipped. */
export interface Check {
  readonly name: string;
  /** The expected duration on a two-core machine, beside the other lanes of its job. */
  readonly minutes: number;
  /**
   * A line for bash, run in the repository's root. `$SEED` is the first seed of this run, and
   * `$RESULTS` an empty folder for files that are worth keeping. The commit tier must not use `$SEED`.
   */
  readonly command: string;
  readonly needs: readonly Toolchain[];
  /** Present if the command runs vitest. Without files, it runs the projects whole. */
  readonly tests?: { readonly projects: readonly string[]; readonly files: readonly string[] };
}

/**
 * Checks that run on one machine. The lanes run in parallel, and the checks of a lane in order. A
 * check that is in several lanes runs once, in the lane that reaches it first.
 */
export interface Job {
  readonly name: string;
  readonly lanes: readonly (readonly Check[])[];
}

interface SuiteOptions {
  /** Default: the name of the project. */
  readonly name?: string;
  readonly files?: readonly string[];
  /** Variable assignments, as in a shell. */
  readonly env?: string;
  /** Command-line options for vitest. */
  readonly flags?: string;
  readonly needs?: readonly Toolchain[];
}

/** Returns a check that runs a project of vitest.config.ts. */
export function suite(project: string, minutes: number, options: SuiteOptions = {}): Check {
  const { name = project, files = [], env = "", flags = "", needs = [] } = options;
  const command = [env, "npx vitest run --project", project, ...files, flags].join(" ").trim();
  return { name, minutes, command, needs, tests: { projects: [project], files } };
}

/** Returns a check that counts as one test. */
export function program(
  name: string,
  minutes: number,
  command: string,
  ...needs: readonly Toolchain[]
): Check {
  return { name, minutes, command, needs };
}

/** Returns a job of one lane. */
export function job(name: string, ...checks: readonly Check[]): Job {
  return { name, lanes: [checks] };
}

/** Returns a job that runs `laneCount` of its checks at a time. */
export function pool(name: string, laneCount: number, checks: readonly Check[]): Job {
  return { name, lanes: Array.from({ length: laneCount }, () => checks) };
}

/** Returns each check of a job once. */
export function checksOf({ lanes }: Job): Check[] {
  return [...new Set(lanes.flat())];
}

/** Returns the expected duration of jobs that run one after another. */
export function minutesOf(jobs: readonly Job[]): number {
  return jobs.reduce((total, each) => total + minutesOfLongestLane(each), 0);
}

/** Deals the checks as the runner does: the lane that is free first takes its next check that is still waiting. */
function minutesOfLongestLane({ lanes }: Job): number {
  const waiting = new Set(lanes.flat());
  const progress = lanes.map((checks) => ({ checks, minutes: 0 }));
  while (waiting.size > 0) {
    const [lane] = progress
      .filter(({ checks }) => checks.some((check) => waiting.has(check)))
      .toSorted((a, b) => a.minutes - b.minutes);
    const next = lane!.checks.find((check) => waiting.has(check))!;
    waiting.delete(next);
    lane!.minutes += next.minutes;
  }
  return Math.max(...progress.map(({ minutes }) => minutes));
}

/** Returns the named jobs whole, and of the other jobs only the named checks. */
export function select(jobs: readonly Job[], names: readonly string[]): Job[] {
  return jobs
    .map(({ name, lanes }) => {
      const isSelected = (check: Check) => names.includes(name) || names.includes(check.name);
      return { name, lanes: lanes.map((lane) => lane.filter(isSelected)) };
    })
    .filter((each) => checksOf(each).length > 0);
}

/** Returns the toolchains that the checks of a job need. */
export function toolchainsOf({ lanes }: Job): Toolchain[] {
  return TOOLCHAINS.filter((name) => lanes.flat().some(({ needs }) => needs.includes(name)));
}

/** Returns the test files of a folder, except those whose path starts with one of `excluded`. */
export function testFilesIn(folder: string, excluded: readonly string[]): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .map((path) => `${folder}/${path}`)
    .filter((path) => path.endsWith(".test.ts") && !excluded.some((each) => path.startsWith(each)))
    .toSorted();
}
