import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { CliProcess, textWith } from "../../support/cli.ts";
import { until } from "../../support/until.ts";
import { PRODUCER, reportIn, temporaryFolder } from "./support.ts";

// `exited` waits until stdout is closed. A test in which the producer has `--child` therefore
// finishes only if that child process, which shares stdout, has been ended too.

function start(line: string) {
  const folder = temporaryFolder();
  const cli = new CliProcess(`run ${line}`, { folder });
  const directory = join(folder, "holdfast-report");
  const finished = async () => {
    const result = await cli.exited;
    expect(readdirSync(directory), result.stderr).toEqual([
      "evidence",
      "junit.xml",
      "plan.json",
      "report.html",
      "report.json",
      "run.json",
    ]);
    const report = reportIn(directory);
    return { ...result, report, kinds: [...new Set(report.findings.map(({ kind }) => kind))] };
  };
  const waitForProgress = (pattern: RegExp) =>
    until(() => pattern.test(cli.stderr), `the progress matches ${pattern}`);
  return { cli, finished, waitForProgress };
}

describe("holdfast run", () => {
  test("shows loss and duplicates of a short-lived command without any option", async () => {
    const { code, stdout, report } = await start(
      `-- ${PRODUCER} --count 10 --acks 1 --child`,
    ).finished();
    expect([code, report.run.failures]).toEqual([3, []]);
    expect(report.findings.map(({ kind, fault }) => `${kind} by ${fault?.scenario}`)).toEqual(
      expect.arrayContaining(["lost by unreplicated-tail", "duplicated by lost-ack"]),
    );
    expect(report.caveats).toContainEqual(textWith(/not injected: .*coordinator-failover/));
    expect(stdout).toMatch(/^connected\nfinished after the last record\n\nFAILED: /);
    expect(stdout).toContain("Replay: holdfast replay holdfast-report");
  });

  test("fails on a warning that --fail-on names, and keeps stdout for --json", async () => {
    const options = "--faults retriable-errors --fail-on abandoned --topic orders --seed 7 --json";
    const { code, stdout, stderr, report } = await start(
      `${options} -- ${PRODUCER} --count 10 --retries 0`,
    ).finished();
    expect(code).toBe(3);
    expect(JSON.parse(stdout)).toEqual(report);
    expect(report).toMatchObject({ ok: false, run: { seed: 7 } });
    expect(report.findings[0]).toMatchObject({ kind: "abandoned", severity: "error" });
    expect(stderr).toContain("finished after the last record");
  });

  test("stops a service and its children after the duration", async () => {
    const { finished } = start(`--faults none --duration 100ms -- ${PRODUCER} --child`);
    const { code, stdout, report } = await finished();
    expect([code, report.ok, report.run.exitStatus]).toEqual([0, true, "was stopped with SIGTERM"]);
    expect(stdout).toContain("finished after SIGTERM");
  });

  test("passes Ctrl-C on, and still restores the cluster, audits and reports", async () => {
    const { cli, finished, waitForProgress } = start(
      `--faults lost-ack,leader-crash --duration 1h -- ${PRODUCER}`,
    );
    await waitForProgress(/lost-ack: Node/);
    cli.child.kill("SIGINT");
    const { code, stdout, report, kinds } = await finished();
    expect([code, report.incomplete]).toEqual([130, []]);
    expect(kinds).toContain("duplicated");
    expect(report.run.failures).toEqual(["The run was interrupted by SIGINT."]);
    expect(stdout).toContain("finished after SIGINT");
  });

  test("application-crash restarts the command, and a killed holdfast leaves no process", async () => {
    const { cli } = start(`--faults application-crash --duration unlimited -- ${PRODUCER} --child`);
    await cli.waitFor(/connected\nconnected/);
    cli.child.kill("SIGKILL");
    expect(await cli.exited).toMatchObject({ code: "SIGKILL", stdout: "connected\nconnected" });
  });

  test.for<[string, string, number, string]>([
    ["cannot start", "-- ./missing", 1, "could not start: no such program"],
    ["never connects", "-- true", 1, "never connected"],
    ["sends nothing", `-- ${PRODUCER} --count 0`, 1, "neither produced nor consumed"],
    ["fails", `--faults none -- ${PRODUCER} --count 1 --exit-code 42`, 42, "exited with code 42"],
  ])("is not a pass if the command %s", async ([, line, exitCode, reason]) => {
    const { code, stdout, stderr, report } = await start(line).finished();
    // The scenarios were cancelled, and did not run out of time.
    expect([report.run.scenarios, stderr]).toEqual([[], expect.not.stringContaining("No request")]);
    expect([code, report.ok, report.run.failures]).toEqual([exitCode, false, [textWith(reason)]]);
    expect(stdout).toMatch(new RegExp(`^FAILED: .*${reason}`, "m"));
  });
});
