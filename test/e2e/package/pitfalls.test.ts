import { readFileSync } from "node:fs";
import { cp, mkdtemp, readFile } from "node:fs/promises";
import { basename, delimiter, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { AuditReport, FindingKind } from "../../../src/audit/api/types.ts";
import { PackedProject } from "../../support/packed-package.ts";
import { runProgram } from "../../support/programs.ts";

// Runs the `holdfast run` lines of examples/pitfalls from the packed package. Every case runs.
// HOLDFAST_SEED selects the fault plans, and HOLDFAST_PITFALL_SEEDS=N repeats each case with N seeds.

interface Expectation {
  readonly kind: FindingKind;
  /** The advice: a config as `name=value`, or a pattern for its text if the code must change. */
  readonly fix: string | RegExp;
}

/** The pitfalls that an audit can see. `exit-without-flush` is the one that it cannot. */
const AUDITED: Readonly<Record<string, Expectation>> = {
  "acks-0": { kind: "lost", fix: "acks=-1" },
  "acks-1": { kind: "lost", fix: "acks=-1" },
  "retries-off": { kind: "abandoned", fix: /retr/i },
  "no-idempotence": { kind: "duplicated", fix: "idempotent=true" },
  "requests-in-flight": { kind: "reordered", fix: "enable.idempotence=true" },
  "min-isr-1": { kind: "lost", fix: "min.insync.replicas=2" },
  "unclean-election": { kind: "lost", fix: "unclean.leader.election.enable=false" },
  "no-fsync": { kind: "lost", fix: "flush.messages=1" },
  "flush-ms": { kind: "lost", fix: "flush.messages=1" },
  "offset-reset-latest": { kind: "skipped", fix: "auto.offset.reset=earliest" },
  "commit-before-processing": { kind: "unprocessed", fix: /commit.* after/i },
  "read-uncommitted": { kind: "aborted-read", fix: "isolation.level=read_committed" },
};
const PITFALLS = [...Object.keys(AUDITED), "exit-without-flush"];

const FIRST_SEED = Number(process.env["HOLDFAST_SEED"] ?? 1);
const SEED_COUNT = Number(process.env["HOLDFAST_PITFALL_SEEDS"] ?? 1);
const AUDIT_FAILED = 3;

const { scripts } = JSON.parse(readFileSync("examples/pitfalls/package.json", "utf8")) as {
  scripts: Record<string, string>;
};

describe("the sources", () => {
  const guide = readFileSync("docs/guide/ways-to-lose-data.md", "utf8");

  test("every script belongs to a pitfall that is tested", () => {
    expect(Object.keys(scripts).toSorted()).toEqual(
      PITFALLS.flatMap((name) => [name, `${name}:fixed`]).toSorted(),
    );
  });

  test.each(PITFALLS)("%s and its twin run under the same faults", (name) => {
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
    const { exitCode, stdout, stderr } = await project.run(
      "sh",
      ["-c", line.replace("holdfast run", `holdfast run --seed ${seed}`)],
      { folder, env: { PATH: [...programs, process.env["PATH"]].join(delimiter) } },
    );
    const output = stderr + stdout;
    expect(exitCode, output).toBe(expectedExitCode);
    return { output, report: JSON.parse(await readFile(reportFile, "utf8")) as AuditReport };
  }

  function expectFinding({ findings }: AuditReport, { kind, fix }: Expectation): void {
    const fixes = findings.filter((finding) => finding.kind === kind).map((found) => found.fix);
    expect(fixes, `findings of kind ${kind}`).not.toEqual([]);
    for (const { text, configs } of fixes) {
      if (fix instanceof RegExp) expect(text).toMatch(fix);
      else expect(configs.map(({ name, value }) => `${name}=${value}`)).toContain(fix);
    }
  }

  async function catchesPitfall(name: string, seed: number): Promise<void> {
    const expected = AUDITED[name]!;
    const broken = await run(scripts[name]!, seed, AUDIT_FAILED);
    expectFinding(broken.report, expected);
    const errors = broken.report.findings.filter(({ severity }) => severity === "error");
    expect(new Set(errors.map(({ kind }) => kind))).toEqual(new Set([expected.kind]));

    const fixed = await run(scripts[`${name}:fixed`]!, seed, 0);
    // A twin that met no fault would pass without showing anything.
    if (!scripts[name]!.includes("--faults none")) {
      expect(fixed.report.timeline.faults).not.toEqual([]);
      expect(fixed.report.caveats).toEqual([]);
    }
  }

  async function countsUnflushedRecords(seed: number): Promise<void> {
    const broken = await run(scripts["exit-without-flush"]!, seed, 1);
    expect(broken.report).toMatchObject({ ok: true, findings: [] });
    expect(broken.output).toContain("Stored 90 of 100 records");
    await run(scripts["exit-without-flush:fixed"]!, seed, 0);
  }

  async function findsWithoutOptions(name: string, seed: number): Promise<void> {
    const expected = AUDITED[name]!;
    const exitCode = expected.kind === "lost" ? AUDIT_FAILED : 0;
    const { report } = await run(`holdfast run -- node ${name}/broken.js`, seed, exitCode);
    expectFinding(report, expected);
  }

  const cases = [
    ...Object.keys(AUDITED).map((name) => ({
      title: `catches ${name}, and passes its twin`,
      check: (seed: number) => catchesPitfall(name, seed),
    })),
    { title: "misses exit-without-flush, which a count catches", check: countsUnflushedRecords },
    ...["acks-1", "no-idempotence", "retries-off"].map((name) => ({
      title: `finds ${name} with the default faults`,
      check: (seed: number) => findsWithoutOptions(name, seed),
    })),
  ];

  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEED_COUNT; seed++) {
    for (const { title, check } of cases) test(`${title} (seed ${seed})`, () => check(seed));
  }
});
