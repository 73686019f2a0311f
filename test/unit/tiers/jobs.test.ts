import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { relative } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { createVitest } from "vitest/node";
import { WORKLOADS } from "../../sim/workloads.ts";
import { REAL_CELLS } from "../../e2e/lab/plan.ts";
import { partOf } from "../../support/parts.ts";
import {
  checksOf,
  type Job,
  job,
  minutesOf,
  program,
  select,
  testFilesIn,
  TOOLCHAINS,
  toolchainsOf,
} from "../../tiers/checks.ts";
import { MAX_JOB_MINUTES, TIERS } from "../../tiers/jobs.ts";

const { commit, nightly, weekly } = TIERS;
const JOBS = Object.values(TIERS).flat();
const read = (path: string) => readFileSync(path, "utf8");
const checksIn = (jobs: readonly Job[]) => jobs.flatMap(checksOf);
const commandsOf = (jobs: readonly Job[]) => checksIn(jobs).map(({ command }) => command);
const matchesOf = (text: string, pattern: RegExp) =>
  [...text.matchAll(pattern)].map((match) => match[1]!);

describe("the test files", () => {
  /** The files that vitest finds, each with its project. */
  let specifications: { readonly project: string; readonly file: string }[];

  beforeAll(async () => {
    const vitest = await createVitest({ watch: false, project: "*" });
    specifications = (await vitest.globTestSpecifications()).map(({ project, moduleId }) => ({
      project: project.name,
      file: relative(".", moduleId),
    }));
    await vitest.close();
  });

  function filesOf(projects: readonly string[], filters: readonly string[]): string[] {
    return specifications
      .filter(({ project }) => projects.includes(project))
      .map(({ file }) => file)
      .filter((file) => filters.length === 0 || filters.some((each) => file.startsWith(each)));
  }

  function missedBy(jobs: readonly Job[], files: readonly string[]): string[] {
    const run = checksIn(jobs).flatMap(({ tests }) =>
      tests === undefined ? [] : filesOf(tests.projects, tests.files),
    );
    expect(files).not.toEqual([]);
    return files.filter((file) => !run.includes(file));
  }

  test("each runs in at least one tier", () => {
    expect(missedBy(JOBS, testFilesIn("test", []))).toEqual([]);
  });

  test("the nightly tier repeats no file of the commit tier, except at its full volume", () => {
    const files = testFilesIn("test", []);
    const small = checksIn(nightly).filter(({ command }) => !command.includes("HOLDFAST_FULL=1"));
    const missed = new Set([
      ...missedBy(commit, files),
      ...missedBy([job("small", ...small)], files),
    ]);
    expect(files.filter((file) => !missed.has(file))).toEqual([]);
  });

  test("each that has a smaller volume by default runs at its full volume in some tier", () => {
    const files = testFilesIn("test", []).filter((file) => /\/volume\.ts"/.test(read(file)));
    const full = checksIn(JOBS).filter(({ command }) => command.includes("HOLDFAST_FULL=1"));
    expect(missedBy([job("full", ...full)], files)).toEqual([]);
  });

  test("each path in a check selects a file", () => {
    const stale = checksIn(JOBS).flatMap(
      ({ tests }) =>
        tests?.files.filter((path) => filesOf(tests.projects, [path]).length === 0) ?? [],
    );
    expect(stale).toEqual([]);
  });

  test("the check `test` runs the projects of a bare vitest, and the slow unit tests", async () => {
    const vitest = await createVitest({ watch: false });
    const defaults = vitest.projects.map(({ name }) => name);
    await vitest.close();
    const check = checksIn(commit).find(({ command }) => command.includes("npm test"))!;
    expect(check.tests?.projects).toEqual([...defaults, "slow"]);
  });
});

test.for([
  ["commit", 20],
  ["nightly", 180],
  ["weekly", 24 * 60],
] as const)(
  "the %s tier is expected to take at most %i minutes on one machine",
  ([tier, limit]) => {
    expect(minutesOf(TIERS[tier])).toBeLessThanOrEqual(limit);
  },
);

test("the expected time of a job is that of its longest lane, which shares its checks", () => {
  const [long, short, shared] = [5, 1, 3].map((minutes) => program("check", minutes, "true"));
  const lanes = [
    [long!, shared!],
    [short!, shared!],
  ];
  expect(minutesOf([{ name: "lanes", lanes }, job("next", short!)])).toBe(6);
});

describe("the commit tier", () => {
  test("has the same seeds for every commit, and on a machine of any speed", () => {
    const varying = commandsOf(commit).filter((each) => /SEED|--max-seconds/.test(each));
    expect(varying).toEqual([]);
  });

  test("runs every workload of the simulator except `load`", () => {
    const run = matchesOf(commandsOf(commit).join("\n"), /--workload (\S+) --seeds \d+-\d+/g);
    expect(new Set([...run, "load"])).toEqual(new Set(Object.keys(WORKLOADS)));
  });
});

describe.for(["nightly", "weekly"] as const)("the %s tier", (tier) => {
  const setOf = (pattern: RegExp) =>
    new Set(matchesOf(commandsOf(TIERS[tier]).join("\n"), pattern));

  test("runs every workload of the simulator with new seeds", () => {
    const run = setOf(/--workload (\S+) --seeds \$SEED-/g);
    const missing = Object.keys(WORKLOADS).filter((name) => !run.has(name));
    expect(missing).toEqual([]);
  });

  test("plants the bugs of every workload that has some", () => {
    const names = matchesOf(read("test/model/sim/planted.ts"), /^ {2}(\w+): \{$/gm);
    expect(names).toContain("data");
    expect(names.filter((name) => !setOf(/planted\.ts (\S+)/g).has(name))).toEqual([]);
  });
});

describe("the weekly tier", () => {
  const setOf = (pattern: RegExp) => new Set(matchesOf(commandsOf(weekly).join("\n"), pattern));

  test("runs every test program", () => {
    const programs = ["test/model", "test/e2e"].flatMap((folder) =>
      readdirSync(folder, { recursive: true, encoding: "utf8" })
        .filter((path) => /^[^/]+\/main\.ts$/.test(path))
        .map((path) => `${folder}/${path}`),
    );
    expect(setOf(/(\S+\/main\.ts)/g)).toEqual(new Set(programs));
  });

  test("runs every fault of the lab on real processes", () => {
    expect(setOf(/lab\/main\.ts .*--cell (\S+)/g)).toEqual(
      new Set(REAL_CELLS.map(({ kind }) => kind)),
    );
  });

  test("runs every part of a program that it splits", () => {
    const items = Array.from({ length: 23 }, (_, index) => index);
    for (const start of setOf(/^(.+) --part /gm)) {
      const parts = commandsOf(weekly)
        .filter((command) => command.startsWith(`${start} --part `))
        .flatMap((command) => partOf(items, matchesOf(command, /--part (\S+)/g)[0]!));
      expect(
        parts.toSorted((a, b) => a - b),
        start,
      ).toEqual(items);
    }
  });
});

test("each name in a tier belongs to one job or one check", () => {
  for (const tier of Object.values(TIERS)) {
    const names = [...tier, ...checksIn(tier)].map(({ name }) => name);
    expect(names.filter((name, index) => names.indexOf(name) !== index)).toEqual([]);
  }
});

test("the name of a job selects all of its checks, and the name of a check only that check", () => {
  const selected = select(weekly, ["corpus", "field-bugs"]);
  expect(selected).toHaveLength(2);
  expect(checksIn(selected).map(({ name }) => name)).toEqual([
    "field-bugs",
    "score-core",
    "score-study",
  ]);
});

describe("the GitHub workflows", () => {
  const workflow = read(".github/workflows/nightly.yml");

  test("have a step for each toolchain", () => {
    const action = read(".github/actions/toolchains/action.yml");
    expect(new Set(matchesOf(action, /inputs\.names\), '(.+)'\)/g))).toEqual(new Set(TOOLCHAINS));
  });

  test("give Redis to each check that runs the corpus", () => {
    const corpus = checksIn(JOBS).filter(({ command }) => /test\/field\/|run score/.test(command));
    expect(corpus).not.toEqual([]);
    expect(corpus.filter(({ needs }) => !needs.includes("redis"))).toEqual([]);
  });

  test("keep the tests' variables for a job that runs as root", () => {
    const kept = matchesOf(workflow, /\bkept=(\S+)/g).flatMap((names) => names.split(","));
    expect(kept).toEqual(expect.arrayContaining(matchesOf(workflow, /^ +(HOLDFAST_\w+):/gm)));
  });

  test("give the commit tier its toolchains", () => {
    const names = JSON.stringify(toolchainsOf(commit[0]!));
    expect(read(".github/workflows/ci.yml")).toContain(`names: '${names}'`);
  });

  test("get every job of a tier, with the fields that they use, from --matrix", () => {
    expect(workflow).toContain('npm run --silent "test:$TIER" -- --matrix');
    const args = ["run", "--silent", "test:weekly", "--", "--matrix"];
    const matrix = JSON.parse(execFileSync("npm", args, { encoding: "utf8" })) as { job: string }[];
    expect(matrix.map((entry) => entry.job)).toEqual(weekly.map(({ name }) => name));
    expect(new Set(matchesOf(workflow, /\bmatrix\.(\w+)/g))).toEqual(
      new Set(Object.keys(matrix[0]!)),
    );
  });

  test("leave a job time to upload its logs after the runner has stopped it", () => {
    const limits = matchesOf(workflow, /timeout-minutes: (\d+)/g);
    expect(Number(limits.at(-1))).toBeGreaterThan(MAX_JOB_MINUTES);
  });
});
