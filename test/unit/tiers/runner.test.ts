import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { until } from "../../support/until.ts";
import { type Check, job, pool, program, suite } from "../../tiers/checks.ts";
import { runJob, type RunOptions, summaryOf } from "../../tiers/runner.ts";

/** Runs checks as one job, and returns all that the tier would print. */
async function outputOf(checks: readonly Check[], options: Partial<RunOptions> = {}) {
  const lines: string[] = [];
  await withTemporaryFolder(async (folder) => {
    const { signal } = new AbortController();
    const print = (line: string) => void lines.push(line);
    const defaults = { folder, seed: 7, unavailable: [], signal, print };
    lines.push(...summaryOf(await runJob(job("job", ...checks), { ...defaults, ...options }), 0));
  });
  return lines.join("\n");
}

/** Returns a suite that needs Docker, and whose tests have the given results. */
function suiteWith(statuses: readonly string[], exitCode = 0): Check {
  const assertionResults = statuses.map((status) => ({ status, fullName: `a ${status} test` }));
  const report = JSON.stringify({ testResults: [{ name: "a.test.ts", assertionResults }] });
  const command = `echo '${report}' > "$HOLDFAST_TEST_REPORT"; echo Skipping: no engine; exit ${exitCode}`;
  return { ...suite("docker", 1, { needs: ["docker"] }), command };
}

test("counts each test of a suite and each program, and prints durations", async () => {
  const output = await outputOf([
    suiteWith(["passed", "passed"]),
    program("seed", 1, "[ $SEED = 7 ]"),
  ]);
  expect(output).toMatch(/^ok +job\/seed took \d+ s, expected 60 s/m);
  expect(output).toMatch(/\n3 passed, 0 failed$/);
});

test("runs a check of several lanes once, in the lane that is free", async () => {
  await withTemporaryFolder(async (folder) => {
    // The first check ends only when the other lane has run the second.
    const checks = [
      program("first", 1, 'until [ -e "$RESULTS/../done" ]; do sleep 0.01; done'),
      program("second", 1, 'touch "$RESULTS/../done"'),
    ];
    const { signal } = new AbortController();
    const options = { folder, seed: 7, unavailable: [], signal, print: () => undefined };
    const results = await runJob(pool("job", 2, checks), options);
    expect(summaryOf(results, 0).at(-1)).toBe("2 passed, 0 failed");
  });
});

test("a check that runs again gets an empty folder, and the other checks keep their logs", async () => {
  await withTemporaryFolder(async (folder) => {
    const repeated = program("repeated", 1, 'mkdir "$RESULTS/new"');
    await outputOf([program("other", 1, "echo kept"), repeated], { folder });
    expect(await outputOf([repeated], { folder })).toMatch(/\n1 passed, 0 failed$/);
    expect(readFileSync(join(folder, "other.log"), "utf8")).toBe("kept\n");
  });
});

test("continues after a failure, keeps its log, and prints the log's end", async () => {
  await withTemporaryFolder(async (folder) => {
    const checks = [program("bad", 1, "echo $((6 * 7)) >&2; exit 3"), program("good", 1, "true")];
    const output = await outputOf(checks, { folder });
    expect(output).toMatch(/job\/bad \(log: .*exited with 3\n42\n[^]*\n1 passed, 1 failed$/);
    expect(readFileSync(join(folder, "bad.log"), "utf8")).toBe("42\n");
  });
});

test("summarizes the first failures of each check in two lines each, and counts the rest", () => {
  const stack = "    at send (/src/a.ts:1:2)\n    at /test/a.test.ts:30:4";
  const failures = [1, 2, 3, 4, 5].map((id) => `test ${id}\nError: no\n  leader\n${stack}`);
  const log = `exited with 1\nfirst\n${"noise\n".repeat(100)}last`;
  const results = [
    { title: "job/kit", passed: 1, skipped: 0, failures },
    { title: "job/lint", passed: 0, skipped: 0, failures: [log] },
  ];
  expect(summaryOf(results, 0)).toEqual([
    ...[1, 2, 3].flatMap((id) => [`FAILED job/kit: test ${id}`, "  a.test.ts:30 Error: no leader"]),
    "FAILED job/kit: 2 more",
    "FAILED job/lint: exited with 1",
    expect.stringMatching(/^ {2}first.{1,400}last$/),
    "Finished in 0 s",
    "1 passed, 6 failed",
  ]);
});

test.each([
  ["a failed test", suiteWith(["passed", "failed"], 1), /a failed test[^]*\n1 passed, 1 failed$/],
  ["an error outside any test", suiteWith(["passed"], 1), /exited with 1[^]*\n1 passed, 1 failed$/],
  ["no tests", suiteWith([]), /no test ran[^]*\n0 passed, 1 failed$/],
  [
    "a skip",
    suiteWith(["skipped"]),
    /a skipped test\nSkipping: no engine[^]*\n0 passed, 1 failed$/,
  ],
  ["a todo", suiteWith(["passed", "todo"]), /a todo test[^]*\n1 passed, 1 failed$/],
])("fails a suite with %s", async (_name, check, expected) => {
  expect(await outputOf([check])).toMatch(expected);
});

test("allows a skip only if the check needs a toolchain that is declared unavailable", async () => {
  const checks = [suiteWith(["passed", "skipped"])];
  expect(await outputOf(checks, { unavailable: ["docker"] })).toMatch(
    /skipped 1 tests .*\n1 passed, 0 failed$/,
  );
  expect(await outputOf(checks, { unavailable: ["chromium"] })).toMatch(/\n1 passed, 1 failed$/);
});

test("an abort stops the running check, and fails it and the remaining ones", async () => {
  await withTemporaryFolder(async (folder) => {
    const limit = new AbortController();
    const hang = program("hang", 1, 'touch "$RESULTS/started"; tail -f /dev/null');
    const output = outputOf([hang, program("next", 1, "true")], { folder, signal: limit.signal });
    await until(() => existsSync(join(folder, "hang/started")), "the check has started");
    limit.abort("time is up");
    expect(await output).toMatch(
      /stopped: time is up[^]*next: did not run: time is up[^]*\n0 passed, 2 failed$/,
    );
  });
});
