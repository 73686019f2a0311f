import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect } from "vitest";
import { breakdownsIn } from "../../../src/audit/report/summary/verdict.ts";
import { CliProcess, holdfast, textWith, unwrapped } from "../../support/cli.ts";
import { until } from "../../support/until.ts";
import { auditSaved, PRODUCER, reportIn, test, verdictIn } from "./support.ts";

// `exited` waits until stdout is closed. A test in which the producer has `--child` therefore
// finishes only if that child process, which shares stdout, has been ended too.

function start(folder: string, line: string) {
  const cli = new CliProcess(`run --seed 7 ${line}`, { folder });
  const directory = join(folder, "holdfast-report");
  const finished = async () => {
    const result = await cli.exited;
    expect(readdirSync(directory), result.stderr).toEqual([
      "evidence",
      "junit.xml",
      "plan.json",
      "report.html",
      "report.json",
      "report.md",
      "run.json",
    ]);
    return { ...result, report: reportIn(directory) };
  };
  return { cli, finished };
}

describe.concurrent("holdfast run", () => {
  test("shows loss and duplicates of a short-lived command without any option", async ({
    folder,
  }) => {
    const line = `-- ${PRODUCER} --count 10 --acks 1 --child`;
    const { code, stdout, report } = await start(folder, line).finished();
    expect([code, report.verdict, breakdownsIn(report)]).toEqual([3, "failed", []]);
    expect(report.findings.map(({ kind, fault }) => `${kind} by ${fault?.scenario}`)).toEqual(
      expect.arrayContaining(["lost by unreplicated-tail", "duplicated by lost-ack"]),
    );
    expect(stdout).toMatch(/^\nerror \[lost\]: .*\nFAILED: [^\n]*$/s);
    const [, outputPath = ""] = /^Output: (.*)$/m.exec(stdout) ?? [];
    expect(readFileSync(join(folder, outputPath), "utf8")).toMatch(
      /\| connected\n.*\| finished after the last record\n$/,
    );
    expect(stdout).toContain("Replay: holdfast replay holdfast-report");
  });

  test("fails on a warning that --fail-on names, and keeps stdout for --json", async ({
    folder,
  }) => {
    const options = "--faults retriable-errors --fail-on abandoned --topic orders --json --verbose";
    const line = `${options} -- ${PRODUCER} --count 10 --retries 0`;
    const { code, stdout, stderr, report } = await start(folder, line).finished();
    expect(code).toBe(3);
    expect(JSON.parse(stdout)).toEqual(report);
    expect(report).toMatchObject({ ok: false, run: { seed: 7 } });
    expect(report.findings[0]).toMatchObject({ kind: "abandoned", severity: "error" });
    expect(stderr).toContain("finished after the last record");
  });

  test("stops a service and its children, and passes at the brokers only", async ({ folder }) => {
    const line = `--verbose --service --faults lost-ack --topic orders -- ${PRODUCER} --child`;
    const { code, stdout, report } = await start(folder, line).finished();
    expect([code, report.run.exitStatus], stdout).toEqual([0, "was stopped with SIGTERM"]);
    expect(stdout).toContain("finished after SIGTERM");
    expect(stdout).toMatch(/^PASSED: .*at the brokers only/m);
  });

  test("is inconclusive if it cuts off a command that is not described as a service", async ({
    folder,
  }) => {
    const line = `--faults lost-ack --timeout 100ms --topic orders -- ${PRODUCER} --child`;
    const { code, stdout, report } = await start(folder, line).finished();
    expect([code, report.doubts], stdout).toMatchObject([
      4,
      [{ code: "command-cut-off", reason: textWith("was cut off"), remedy: textWith("--service") }],
    ]);
    expect(stdout).toMatch(/^INCONCLUSIVE: /m);
    expect(await auditSaved(folder)).toEqual({ code, ...verdictIn(report) });
  });

  test("passes Ctrl-C on, and still restores the cluster, audits and reports", async ({
    folder,
  }) => {
    const line = `--verbose --faults lost-ack,leader-crash --duration 1h -- ${PRODUCER} --child`;
    const { cli, finished } = start(folder, line);
    await until(() => cli.stderr.includes("lost-ack: Node"), "a fault has hit");
    cli.child.kill("SIGINT");
    const { code, stdout, report } = await finished();
    expect([code, report.verdict, report.doubts.length]).toEqual([130, "inconclusive", 1]);
    expect(report.doubts).toMatchObject([{ reason: "The run was interrupted by SIGINT." }]);
    expect(stdout).toMatch(/^INCONCLUSIVE: /m);
    expect(stdout).toContain("finished after SIGINT");
  });

  test("reports after Ctrl-C during --reset, without starting the command", async ({ folder }) => {
    writeFileSync(join(folder, "reset"), "touch resetting; exec sleep 3600", { mode: 0o755 });
    const { cli, finished } = start(folder, `--reset ./reset -- ${PRODUCER}`);
    await until(() => existsSync(join(folder, "resetting")), "the reset has begun");
    cli.child.kill("SIGINT");
    const { code, report } = await finished();
    expect([code, report.run.exitStatus]).toEqual([130, "was not started"]);
  });

  test("application-crash restarts a service, and a killed holdfast leaves its timeline and no process", async ({
    folder,
  }) => {
    const line = `--verbose --service --faults application-crash --duration unlimited -- ${PRODUCER} --child`;
    const { cli } = start(folder, line);
    await cli.waitFor(/connected\nconnected/);
    cli.child.kill("SIGKILL");
    expect(await cli.exited).toMatchObject({ code: "SIGKILL", stdout: "connected\nconnected" });
    const audit = await holdfast("audit --from holdfast-report --json", { folder });
    expect(audit.code, audit.stderr).toBe(4);
    expect(JSON.parse(audit.stdout)).toMatchObject({
      doubts: [{ reason: textWith("no final logs") }],
      timeline: {
        faults: expect.arrayContaining([
          expect.objectContaining({ kind: "application-crash" }),
        ]) as unknown,
      },
    });
  });

  test("passes piped input on, and shows the last output of a command that breaks the run", async ({
    folder,
  }) => {
    const { cli, finished } = start(folder, "--faults none -- head -n 1");
    cli.child.stdin.end("No module named kafka\n");
    expect((await finished()).stdout).toMatch(/printed:\n.*: No module named kafka/);
  });

  test.for<[string, string, number, string]>([
    ["cannot start", "-- ./missing", 1, "could not start: no such program"],
    ["never connects", "-- true", 0, "never connected"],
    ["sends nothing", `-- ${PRODUCER} --count 0`, 0, "neither produced nor consumed"],
    ["fails", `--faults none -- ${PRODUCER} --count 1 --exit-code 42`, 42, "exited with code 42"],
  ])("exits with 1 if the command %s", async ([, line, exitCode, reason], { folder }) => {
    const { code, stdout, stderr, report } = await start(folder, line).finished();
    expect([report.run.scenarios, stderr]).toEqual([[], expect.not.stringContaining("no request")]);
    expect([code, report.verdict]).toEqual([1, "inconclusive"]);
    expect([report.run.exitCode, breakdownsIn(report)]).toEqual([exitCode, [textWith(reason)]]);
    expect(unwrapped(stdout)).toMatch(new RegExp(`^BROKEN: .*${reason}`, "m"));
    expect(await auditSaved(folder)).toEqual({ code, ...verdictIn(report) });
  });
});
