import { readFileSync } from "node:fs";
import { cp, mkdtemp, readFile } from "node:fs/promises";
import { basename, delimiter, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { FindingKind, RunReport } from "../../../src/index.ts";
import { PackedProject } from "../../support/packed-package.ts";
import { runProgram } from "../../support/programs.ts";
import { IS_FULL } from "../../support/volume.ts";

// Runs the `holdfast run` lines of examples/pitfalls from the packed package. Every broken application runs.
// HOLDFAST_SEED selects the fault plans, and HOLDFAST_PITFALL_SEEDS=N repeats each case with N seeds.

interface Expectation {
  /** The kinds of all errors. The first one has the advice. */
  readonly kinds: readonly [FindingKind, ...FindingKind[]];
  /** A kind of error that depends on timing. */
  readonly optionalKind?: FindingKind;
  /** The advice: a config as `name=value` in the client's terms, or a pattern for its text if the code must change. */
  readonly fix: string | RegExp;
}

/** The slowest come first, so that the concurrent runs end at about the same time. */
const EXPECTATIONS: Readonly<Record<string, Expectation>> = {
  "offset-reset-latest": { kinds: ["missing"], fix: "auto.offset.reset=earliest" },
  "commit-before-processing": { kinds: ["missing"], fix: /commit.* after/i },
  "read-uncommitted": { kinds: ["aborted-read"], fix: "isolation.level=read_committed" },
  "retries-off": { kinds: ["abandoned", "missing"], fix: "message.send.max.retries=2147483647" },
  "exit-without-flush": { kinds: ["missing"], optionalKind: "abandoned", fix: /flush/i },
  "requests-in-flight": { kinds: ["reordered"], fix: "enable.idempotence=true" },
  "min-isr-1": { kinds: ["lost"], fix: "min.insync.replicas=2" },
  "unclean-election": { kinds: ["lost"], fix: "unclean.leader.election.enable=false" },
  "no-idempotence": { kinds: ["duplicated"], fix: "idempotent=true" },
  "no-fsync": { kinds: ["lost"], fix: "flush.messages=1" },
  "flush-ms": { kinds: ["lost"], fix: "flush.messages=1" },
  "acks-0": { kinds: ["lost"], fix: "acks=-1" },
  "acks-1": { kinds: ["lost"], fix: "acks=-1" },
};
const PITFALLS = Object.keys(EXPECTATIONS);

/** The twins that must pass: all, or a sample with every client, every guarantee, a feed and a sink. */
const TWINS = IS_FULL
  ? PITFALLS
  : ["commit-before-processing", "read-uncommitted", "retries-off", "requests-in-flight", "acks-1"];

const FIRST_SEED = Number(process.env["HOLDFAST_SEED"] ?? 1);
const SEED_COUNT = Number(process.env["HOLDFAST_PITFALL_SEEDS"] ?? 1);
const AUDIT_FAILED = 3;

const { scripts } = JSON.parse(readFileSync("examples/pitfalls/package.json", "utf8")) as {
  scripts: Record<string, string>;
};

describe("the sources", () => {
  const guide = readFileSync("docs/testing/ways-to-lose-data.md", "utf8");

  test("every script belongs to a pitfall that is tested", () => {
    expect(Object.keys(scripts).toSorted()).toEqual(
      PITFALLS.flatMap((name) => [name, `${name}:fixed`]).toSorted(),
    );
  });

  test.each(PITFALLS)("%s and its twin have the same description, and no hint", (name) => {
    expect(scripts[name]).not.toMatch(/--(faults|fail-on|plan|scenario)/);
    expect(scripts[`${name}:fixed`]).toBe(scripts[name]!.replace("broken", "fixed"));
  });

  test.each(PITFALLS)("the guide has the command of %s, and its whole fix", async (name) => {
    const { stdout } = await runProgram("sh", ["-c", `diff examples/pitfalls/${name}/[bf]*.*`]);
    const changes = stdout.split("\n").filter((line) => /^[<>]/.test(line));
    expect(changes.length).toBeOneOf([1, 2]);
    for (const change of changes) {
      expect(guide).toContain(change.replace(/^< /, "\n-").replace(/^> /, "\n+"));
    }
    expect(guide).toContain(`$ ${scripts[name]}\n`);
  });
});

// The cases mostly wait for failovers and client timeouts, so they run concurrently, each in one job.
describe.concurrent("holdfast run", { timeout: 15 * 60_000 }, () => {
  let project: PackedProject;
  let example: string;

  // Installs the clients as the example's README says. All cases share the virtual environment.
  beforeAll(async () => {
    project = await PackedProject.install();
    const folder = await project.copyExample("pitfalls");
    example = join(project.directory, folder);
    const installs = [
      "python3 -m venv ../venv && ../venv/bin/pip install -r requirements.txt",
      "mvn -q",
    ];
    await Promise.all(installs.map((line) => project.outputOf("sh", ["-c", line], { folder })));
  });

  afterAll(() => project.remove());

  /** Runs a command line with a seed, in its own copy of the example, and checks its exit code. */
  async function run(line: string, seed: number, expectedExitCode: number) {
    const directory = await mkdtemp(`${example}-`);
    await cp(example, directory, { recursive: true });
    const folder = basename(directory);
    const reportFile = join(directory, "holdfast-report/report.json");
    const programs = ["venv/bin", "node_modules/.bin"].map((path) => join(project.directory, path));
    const { exitCode, stdout, stderr } = await project.run(
      "sh",
      ["-c", line.replace("holdfast run", `holdfast run --seed ${seed} --jobs 1`)],
      { folder, env: { PATH: [...programs, process.env["PATH"]].join(delimiter) } },
    );
    expect(exitCode, stderr + stdout).toBe(expectedExitCode);
    return JSON.parse(await readFile(reportFile, "utf8")) as RunReport;
  }

  async function expectFailure(line: string, seed: number, expected: Expectation) {
    const { kinds, optionalKind, fix } = expected;
    const { findings } = await run(line, seed, AUDIT_FAILED);
    const errors = findings.filter(
      ({ severity, kind }) => severity === "error" && kind !== optionalKind,
    );
    expect(new Set(errors.map(({ kind }) => kind))).toEqual(new Set(kinds));
    const fixes = errors.filter(({ kind }) => kind === kinds[0]).map((error) => error.fix);
    for (const { text, configs } of fixes) {
      if (fix instanceof RegExp) expect(text).toMatch(fix);
      else expect(configs.map(({ name, value }) => `${name}=${value}`)).toContain(fix);
    }
  }

  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEED_COUNT; seed++) {
    for (const [name, expected] of Object.entries(EXPECTATIONS)) {
      test(`${name} fails (seed ${seed})`, () => expectFailure(scripts[name]!, seed, expected));

      if (!TWINS.includes(name)) continue;
      test(`the twin of ${name} passes (seed ${seed})`, async () => {
        const report = await run(scripts[`${name}:fixed`]!, seed, 0);
        expect(report.timeline.faults).not.toEqual([]);
      });
    }

    test(`the README's first command fails (seed ${seed})`, () =>
      expectFailure("holdfast run -- node acks-1/broken.js", seed, EXPECTATIONS["acks-1"]!));
  }
});
