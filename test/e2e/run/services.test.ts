import { existsSync, readdirSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect } from "vitest";
import type { RunPhase } from "../../../src/audit/report/model/reporter.ts";
import type { Scenario } from "../../../src/faults/model/types.ts";
import type { RunOptions } from "../../../src/index.ts";
import { isAlive } from "../../support/child-processes.ts";
import { textWith } from "../../support/cli.ts";
import {
  auditSaved,
  kindsOf,
  PIPELINE_WORDS,
  PRODUCER_WORDS,
  reportIn,
  run,
  test,
  verdictIn,
} from "./support.ts";

const PIPELINE = {
  nodes: 1,
  topics: { orders: { partitions: 2 }, invoices: { partitions: 1 } },
  config: { "group.initial.rebalance.delay.ms": 0 },
  command: PIPELINE_WORDS,
  feed: "topic:orders",
  expect: ["topic:invoices"],
  faults: ["lost-ack"],
} satisfies RunOptions;

/** Prefixes a command so that it appends its process id to a file. */
function withPidIn(file: string, command: readonly string[]): string[] {
  return ["sh", "-c", 'echo $$ >> "$0"; exec "$@"', file, ...command];
}

function pidsIn(file: string): number[] {
  // A signal may end the shell after it has created the file, and before it has written to it.
  return existsSync(file) ? (readFileSync(file, "utf8").match(/\d+/g) ?? []).map(Number) : [];
}

describe.concurrent("a described service", () => {
  test("passes end to end with two instances, which are interrupted one at a time", async ({
    folder,
  }) => {
    const pids = join(folder, "pids");
    const faults = ["application-restart", "application-crash", "application-freeze"];
    const command = withPidIn(pids, PIPELINE_WORDS);
    const report = await run({ ...PIPELINE, command, instances: 2, faults });
    expect(report).toMatchObject({ doubts: [], verdict: "passed", scope: "end-to-end" });
    expect(report.run.scenarios).toMatchObject(faults.map((name) => ({ name, metTraffic: true })));
    // The restart and the crash have each replaced one process.
    expect(pidsIn(pids).map(isAlive)).toEqual([false, false, false, false]);
  });

  test("is killed when its commit has passed its held output, and loses that", async () => {
    const command = [...PIPELINE_WORDS, "--fire-and-forget"];
    const faults = ["application-crash"];
    const report = await run({ ...PIPELINE, command, faults, recoveryTimeoutMs: 3_000 });
    expect(report.run.scenarios[0]?.steps[0]).toMatch(/^A commit passed offset \d+ of orders-/);
    expect(new Set(report.findings.map(({ causeCode }) => causeCode))).toEqual(
      new Set(["exited-after-commit"]),
    );
  });

  test("is stalled, and has lost nothing, if it deadlocks after a fault", async ({ folder }) => {
    const command = [...PIPELINE_WORDS, "--deadlock"];
    const faults = ["retriable-errors", "application-restart"];
    const report = await run({
      ...PIPELINE,
      command,
      // The option `faults` would play the restart first.
      faults: undefined,
      plan: { version: 1, steps: faults.map((scenario) => ({ scenario, pauseMs: 0 })) },
      recoveryTimeoutMs: 3_000,
      report: join(folder, "holdfast-report"),
    });
    expect([report.verdict, kindsOf(report)]).toEqual(["failed", ["stalled"]]);
    expect(report.findings[0]?.fault).toMatchObject({ scenario: "retriable-errors" });
    // The run has restarted it, and has gone on.
    expect(report.coverage?.hit).toEqual(faults);
    // The saved timeline alone gives the same verdict.
    expect(await auditSaved(folder)).toEqual({ code: 3, ...verdictIn(report) });
  });

  test("shows how long the recovery waits for a record that never arrives", async ({ folder }) => {
    const waits = new Set<string>();
    const report = await run({
      ...PIPELINE,
      command: [...PIPELINE_WORDS, "--write-behind"],
      faults: ["application-restart"],
      recoveryTimeoutMs: 3_000,
      report: join(folder, "holdfast-report"),
      reporters: [{ onProgress: (each) => void waits.add(`${each.phase}: ${each.waitingFor}`) }],
    });
    expect(kindsOf(report)).toContain("missing");
    expect([...waits].join()).toMatch(/faults: all input so far \([\d.]+ s left\)/);
    expect(await auditSaved(folder)).toEqual({ code: 3, ...verdictIn(report) });
  });

  test("meets all faults itself, and its driver none", async () => {
    const topics: unknown[] = [];
    const watch: Scenario = {
      apis: ["Produce"],
      needs: [],
      async play(scenario, first) {
        let write: typeof first | null = first;
        while (write !== null && topics.push(write.topic) < 10) {
          await scenario.release(write);
          write = await scenario.next(["Produce"], 60_000);
        }
        scenario.log("Watched.");
      },
    };
    const { nodes, config } = PIPELINE;
    const report = await run({
      nodes,
      config,
      topics: PIPELINE.topics,
      processes: {
        billing: { command: PIPELINE_WORDS },
        orders: { command: PRODUCER_WORDS, driver: true },
      },
      // A plan names no topic, so only the sender tells the two kinds of write apart.
      plan: { version: 1, steps: [{ scenario: "watch" }] },
      scenarios: { watch },
    });
    expect(topics).toEqual(Array.from({ length: 10 }, () => "invoices"));
    expect(report).toMatchObject({ doubts: [], verdict: "passed" });
  });
});

describe.concurrent("a wrong description is inconclusive, without a fault or a loss:", () => {
  test.for<[string, RunOptions, string, string]>([
    [
      "another output topic",
      { expect: ["topic:receipts"], startTimeoutMs: 15_000 },
      "nothing-arrived",
      "topic:receipts",
    ],
    [
      "another input topic",
      { feed: "topic:carts", startTimeoutMs: 3_000 },
      "no-input",
      "never fetched from topic:carts",
    ],
    [
      "a sink command that fails",
      { expect: ["exec:echo no such table >&2; exit 7"], startTimeoutMs: 15_000 },
      "sink-unreadable",
      "no such table",
    ],
  ])("%s", async ([, options, code, reason]) => {
    const report = await run({ ...PIPELINE, ...options });
    expect(report).toMatchObject({ verdict: "inconclusive", findings: [], run: { scenarios: [] } });
    expect(report.doubts.find((each) => each.code === code)).toMatchObject({
      reason: textWith(reason),
      remedy: textWith("--"),
    });
  });
});

describe.concurrent("a sink command that worked at first is inconclusive, and nothing is missing,", () => {
  test.for([
    ["fails", "exit 7", "exited with code 7"],
    ["hangs", "exec sleep 3600", "did not finish"],
  ] as const)("if it then %s", async ([, failure, reason], { folder }) => {
    const [input, broken, pids] = ["input", "broken", "pids"].map((name) => join(folder, name));
    const breakSink: Scenario = {
      apis: ["Produce"],
      needs: [],
      async play(scenario) {
        await writeFile(broken!, "");
        scenario.log("The sink broke.");
      },
    };
    const report = await run({
      nodes: 1,
      command: PRODUCER_WORDS,
      feed: `file:${input}`,
      expect: [`exec:if test -e ${broken}; then echo $$ >> ${pids}; ${failure}; fi; cat ${input}`],
      scenarios: { breakSink },
      faults: ["breakSink"],
      recoveryTimeoutMs: 2_000,
    });
    expect(report).toMatchObject({ verdict: "inconclusive", findings: [] });
    expect(report.doubts.find(({ code }) => code === "sink-unreadable")).toMatchObject({
      reason: textWith(reason),
      remedy: textWith("--expect"),
    });
    expect(pidsIn(pids!)).not.toEqual([]);
    expect(pidsIn(pids!).filter(isAlive)).toEqual([]);
  });
});

describe.concurrent("an interruption", () => {
  /** Runs the pipeline, and aborts it as Ctrl-C does when a phase has begun. */
  function runUntil(phase: RunPhase, folder: string) {
    const controller = new AbortController();
    const onPhase = (each: RunPhase): void => {
      if (each === phase) setImmediate(() => controller.abort("SIGINT"));
    };
    return run({
      ...PIPELINE,
      command: withPidIn(join(folder, "pids"), PIPELINE_WORDS),
      report: join(folder, "report"),
      reporters: [{ onPhase }],
      signal: controller.signal,
    });
  }

  test("while the cluster starts rejects, because there is nothing to report", async ({
    folder,
  }) => {
    await expect(runUntil("starting", folder)).rejects.toBe("SIGINT");
    expect(readdirSync(folder)).not.toContain("pids");
  });

  test.for<RunPhase>(["baseline", "faults", "recovery", "stopping", "auditing"])(
    "in the phase %s leaves a report without a loss, and no process",
    async (phase, { folder }) => {
      const report = await runUntil(phase, folder);
      expect(reportIn(join(folder, "report")).verdict).toBe(report.verdict);
      expect(kindsOf(report).filter((kind) => kind !== "duplicated")).toEqual([]);
      // By the time of the audit, the application has been through all of the run.
      expect(report).toMatchObject(
        phase === "auditing"
          ? { verdict: "passed" }
          : { verdict: "inconclusive", run: { isInterrupted: true } },
      );
      expect(pidsIn(join(folder, "pids")).filter(isAlive)).toEqual([]);
    },
  );
});
