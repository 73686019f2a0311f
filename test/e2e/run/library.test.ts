import { readdirSync, writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { describe, expect } from "vitest";
import { withoutNodeWarnings } from "../../../src/audit/checks/processes/node-warnings.ts";
import { breakdownsIn } from "../../../src/audit/report/summary/verdict.ts";
import type { Reporter } from "../../../src/audit/report/model/reporter.ts";
import type { Scenario } from "../../../src/faults/model/types.ts";
import { readSavedRun } from "../../../src/run/engine/saved/saved-run.ts";
import { ClusterError, type RunOptions } from "../../../src/index.ts";
import { CliProcess, textWith } from "../../support/cli.ts";
import { PIPELINE_WORDS, PRODUCER_WORDS, run, test } from "./support.ts";

const ONE_NODE = { nodes: 1, topics: { orders: {} } } satisfies Partial<RunOptions>;
const WRITER = [...PRODUCER_WORDS, "--count", "3"];

describe.concurrent("run()", () => {
  test("prints nothing, writes nothing, handles no signal and lets the process exit", async ({
    folder,
  }) => {
    const program = resolve("test/e2e/run/silent-caller.cjs");
    const result = await new CliProcess(WRITER.join(" "), { folder, program }).exited;
    expect(result).toEqual({ code: 0, stdout: "duplicated; 0 signal handlers", stderr: "" });
    expect(readdirSync(folder)).toEqual([]);
  });

  test("runs each command in cwd, and starts each relative path there", async ({ folder }) => {
    writeFileSync(join(folder, "plan.json"), JSON.stringify({ version: 1, steps: [] }));
    writeFileSync(join(folder, "copy"), "#!/bin/sh\nexec tail -n +1 -F in.txt >>out.txt", {
      mode: 0o755,
    });
    const report = await run({
      nodes: 1,
      cwd: folder,
      processes: {
        copy: { command: ["./copy"], ready: "exec:touch ready" },
        pipeline: { command: PIPELINE_WORDS },
      },
      topics: { orders: {} },
      reset: "touch reset",
      setup: [{ command: "touch setup" }],
      feed: "file:in.txt",
      expect: ["file:out.txt", "exec:cat out.txt"],
      check: "touch check",
      plan: "plan.json",
      dataDir: "data",
      report: "report",
    });

    expect(report.totals.accepted).toBeGreaterThan(0);
    expect(report.findings).toEqual([]);
    expect(readdirSync(folder)).toEqual(
      expect.arrayContaining(["check", "data", "in.txt", "out.txt", "ready", "reset", "setup"]),
    );
    expect(readSavedRun(join(folder, "report")).options.cwd).toBe(relative(".", folder));
  });

  test("does not pass a command that ignores the failure of its last write", async () => {
    const trigger = { operation: "Produce", occurrence: 3 } as const;
    const fault = { kind: "error", error: "NOT_LEADER_OR_FOLLOWER" } as const;
    const report = await run({
      ...ONE_NODE,
      command: [...WRITER, "--retries", "0"],
      plan: { version: 1, steps: [{ trigger, fault }] },
    });
    expect(report).toMatchObject({
      verdict: "inconclusive",
      findings: [{ kind: "abandoned", count: 1 }],
      totals: { acknowledged: 2 },
    });
  });

  test("emits its events in order, and rejects with a reporter's error only after the end", async () => {
    const events: string[] = [];
    let output = "";
    const recorder: Reporter = {
      onPhase: (phase) => void events.push(phase),
      onBegin: ({ seed }) => void events.push(`begin ${seed}`),
      onNextSteps: (names) => void events.push(`next ${names.join()}`),
      onStepEnd: ({ name }) => void events.push(`end ${name}`),
      onOutput: (text) => void (output += text),
      onExit: ({ exitCode }) => void events.push(`exit ${exitCode}`),
      onEnd: ({ verdict }) => void events.push(verdict),
    };
    const broken = { onBegin: () => JSON.parse("broken") as undefined };
    // The command ends while the second step waits, which therefore has no event.
    const steps = [{ scenario: "lost-ack" }, { scenario: "rebalance-storm", timeoutMs: 3_600_000 }];
    const running = run({
      ...ONE_NODE,
      command: WRITER,
      plan: { version: 1, steps },
      reporters: [broken, recorder],
    });
    await expect(running).rejects.toThrow(SyntaxError);
    expect(events.filter((event) => event !== "end lost-ack")).toEqual([
      "starting",
      "begin null",
      "baseline",
      "next lost-ack,rebalance-storm",
      "faults",
      "stopping",
      "exit 0",
      "auditing",
      "finished",
      "inconclusive",
    ]);
    expect(events).toContain("end lost-ack");
    expect(withoutNodeWarnings(output).trim()).toBe("connected\nfinished after the last record");
  });

  test.for<[string, string[], string]>([
    ["never connects", ["sleep", "3600"], "never connected"],
    ["connects and never writes", [...PRODUCER_WORDS, "--idle"], "neither produced nor consumed"],
  ])("ends a plan whose command %s", async ([, command, failure]) => {
    const plan = { version: 1, steps: [{ scenario: "lost-ack" }] } as const;
    const report = await run({
      ...ONE_NODE,
      command,
      plan,
      startTimeoutMs: 500,
      commandTimeoutMs: 0,
    });
    // On a busy machine, even the producer may not have connected in time.
    expect(breakdownsIn(report)).toEqual([textWith(new RegExp(`${failure}|never connected`))]);
    expect(report.verdict).toBe("inconclusive");
  });

  test("restores the cluster, and reports a broken run, if a scenario fails", async () => {
    const failing: Scenario = {
      apis: ["Produce"],
      needs: ["processes"],
      async play(scenario) {
        await scenario.inject({ kind: "kill", nodes: ["all"] });
        throw new ClusterError("TIMEOUT", "Oops");
      },
    };
    const report = await run({
      topics: ONE_NODE.topics,
      command: PRODUCER_WORDS,
      service: true,
      scenarios: { failing },
      faults: ["failing"],
    });
    expect(breakdownsIn(report)).toEqual([textWith("The faults could not be completed. Oops")]);
    // A node that is still down would leave the evidence incomplete, which is a further doubt.
    expect(report.doubts).toHaveLength(1);
  });

  test("is inconclusive if a command ends before a fault, and passes with repeat", async () => {
    const command = [...PRODUCER_WORDS, "--count", "1"];
    // The first scenario uses up the command's only write.
    const write: Scenario = {
      apis: ["Produce"],
      needs: [],
      async play(scenario, request) {
        await scenario.allowTrafficUntilServed(request);
        scenario.log("Served.");
      },
    };
    const options = {
      ...ONE_NODE,
      command,
      scenarios: { first: write, second: write },
      faults: ["first", "second"],
    };
    const [once, repeated] = await Promise.all([run(options), run({ ...options, repeat: true })]);
    expect([once.verdict, once.doubts]).toMatchObject([
      "inconclusive",
      [
        {
          code: "fault-missed",
          reason: textWith("never hit the application: second."),
          remedy: textWith("--repeat"),
        },
      ],
    ]);
    expect([repeated.verdict, repeated.doubts]).toEqual(["passed", []]);
    expect(repeated.run.scenarios.map(({ steps }) => steps)).toEqual([["Served."], ["Served."]]);
  });

  test("stated-scope: does not pass if its only scenario had nothing to test", async () => {
    const command = [...PRODUCER_WORDS, "--count", "1"];
    expect(await run({ ...ONE_NODE, command, faults: ["leader-move"] })).toMatchObject({
      verdict: "inconclusive",
      coverage: { hit: [], missed: ["leader-move"] },
      doubts: [{ reason: textWith("nothing to test") }],
    });
  });

  test("rejects a plan that the cluster cannot play before it starts the command", async ({
    folder,
  }) => {
    const running = run({
      ...ONE_NODE,
      config: { "holdfast.disk.page.cache": "os" },
      command: ["touch", join(folder, "started")],
      plan: { version: 1, steps: [{ fault: { kind: "power-off", nodes: [1] } }] },
    });
    await expect(running).rejects.toThrow('power-off needs the capability "power"');
    expect(readdirSync(folder)).toEqual([]);
  });
});
