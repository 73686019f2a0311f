import { readFileSync } from "node:fs";
import { cp, mkdtemp, readFile } from "node:fs/promises";
import { basename, delimiter, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { RunReport } from "../../../src/index.ts";
import { PackedProject } from "../../support/packed-package.ts";
import { expectPitfall, PITFALLS } from "../../support/pitfalls.ts";
import { runProgram } from "../../support/programs.ts";
import { IS_FULL } from "../../support/volume.ts";

// Runs the `holdfast run` lines of examples/pitfalls from the packed package.
// HOLDFAST_SEED selects the fault plans, and HOLDFAST_PITFALL_SEEDS=N repeats each case with N seeds.

/**
 * The pitfalls that run, with their twins. Each run takes minutes, so the nightly tier gets one command and one service.
 * test/unit/audit/checks/timelines.slow.test.ts checks the errors and the advice of all, on saved timelines.
 */
const PLAYED = IS_FULL ? PITFALLS : ["commit-before-processing", "acks-1"];
/** The sample leaves out the longest default steps. test/e2e/run/states.test.ts plays them. */
const SHORTER = IS_FULL ? "" : " --skip backlogged/sigterm,idle/sigterm";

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

  test.each(PITFALLS)("the twin of %s differs in one line, which the guide names", async (name) => {
    const { stdout } = await runProgram("sh", ["-c", `diff examples/pitfalls/${name}/[bf]*.*`]);
    const changes = stdout.split("\n").filter((line) => /^[<>]/.test(line));
    expect(changes.length).toBeOneOf([1, 2]);
    const item = guide.split("\n- ").find((each) => each.includes(`(\`${name}\`:`))!;
    const fix = /The\s+twin\s+has\s+`([^`]+)`/.exec(item)![1]!;
    expect(changes.find((line) => line.startsWith(">"))).toContain(fix);
    const guarantee = /--guarantee [\w-]+/;
    expect(guarantee.exec(item)?.[0]).toBe(guarantee.exec(scripts[name]!)?.[0]);
  });

  test("the command that the guide prints is a script", () => {
    expect(guide.match(/(?<=^\$ ).*/gm)).toEqual([scripts["acks-1"]]);
  });
});

// The cases mostly wait for failovers and client timeouts, so they run concurrently.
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
    // A run that loses input waits out the recovery timeout.
    const impatient = expectedExitCode === 0 || IS_FULL ? "" : " --recovery-timeout 30s";
    const { exitCode, stdout, stderr } = await project.run(
      "sh",
      ["-c", line.replace("holdfast run", `holdfast run --seed ${seed}${impatient}${SHORTER}`)],
      { folder, env: { PATH: [...programs, process.env["PATH"]].join(delimiter) } },
    );
    expect(exitCode, stderr + stdout).toBe(expectedExitCode);
    return JSON.parse(await readFile(reportFile, "utf8")) as RunReport;
  }

  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEED_COUNT; seed++) {
    for (const name of PLAYED) {
      test(`${name} fails (seed ${seed})`, async () => {
        expectPitfall(await run(scripts[name]!, seed, AUDIT_FAILED), name);
      });

      test(`the twin of ${name} passes (seed ${seed})`, async () => {
        const report = await run(scripts[`${name}:fixed`]!, seed, 0);
        expect(report.timeline.faults).not.toEqual([]);
      });
    }

    test(`acks-1 fails without any option (seed ${seed})`, async () => {
      const line = "holdfast run -- node acks-1/broken.js";
      expectPitfall(await run(line, seed, AUDIT_FAILED), "acks-1");
    });
  }
});
