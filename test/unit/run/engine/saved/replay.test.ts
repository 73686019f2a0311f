import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import {
  confirmationFlagsOf,
  reproductionOf,
  retargeted,
  withoutUnsupportedSteps,
  withTimeLimits,
} from "../../../../../src/run/engine/saved/replay.ts";
import { describeDoubt } from "../../../../../src/audit/report/findings/doubts.ts";
import { replayRun, run } from "../../../../../src/run/engine/run.ts";
import { auditReport, DUPLICATED, KILL, LOST } from "../../../../support/audit-reports.ts";

const command = ["app"];
const stepsOf = (...names: string[]) => names.map((scenario) => ({ scenario }));
const planOf = (...names: string[]) => ({ version: 1, steps: stepsOf(...names) }) as const;
/** A start of this target would fail, so a report shows that none was tried. */
const KAFKA = { command, target: "kafka", kafkaHome: "/nonexistent" } as const;

describe("the saved options", () => {
  test("lose Holdfast's own configs and profile on Apache Kafka, with a warning", () => {
    const saved = {
      command,
      profile: "durable",
      security: { tls: true },
      config: { "min.insync.replicas": 1, "holdfast.recovery.wait.ms": 0 },
      nodes: [{ config: { "holdfast.disk.page.cache": "os" } }],
      topics: { orders: { partitions: 2 } },
      groups: { workers: { config: { "share.auto.offset.reset": "earliest" } } },
    } as const;
    expect(retargeted(saved, { target: "kafka", kafkaVersion: "3.9.1" })).toEqual({
      options: {
        command,
        target: "kafka",
        kafkaVersion: "3.9.1",
        config: { "min.insync.replicas": 1 },
        nodes: [{ config: {} }],
        topics: saved.topics,
        groups: saved.groups,
      },
      warnings: [
        "These saved options do not apply to Apache Kafka 3.9.1, and were left out: profile durable, security, holdfast.recovery.wait.ms, holdfast.disk.page.cache.",
      ],
    });
  });

  test("keep their release of Apache Kafka unless another release or target is given", () => {
    expect(retargeted(KAFKA, {}).options).toEqual(KAFKA);
    expect(retargeted(KAFKA, { kafkaVersion: "3.9.1" }).options).toEqual({
      command,
      target: "kafka",
      kafkaVersion: "3.9.1",
    });
    expect(retargeted(KAFKA, { target: "holdfast" }).options).toEqual({
      command,
      target: "holdfast",
      config: { "min.insync.replicas": 1 },
    });
  });

  test.for([
    [{}, 2],
    [{ config: { "min.insync.replicas": 3 } }, 3],
    [{ profile: "kafka" }, undefined],
    [{ nodes: 2 }, undefined],
  ] as const)("keep their min ISR on Apache Kafka: %j sets %s", ([saved, minIsr]) => {
    const { options } = retargeted({ command, ...saved }, { target: "kafka" });
    expect(options.config?.["min.insync.replicas"]).toBe(minIsr);
  });
});

describe("a fault that the target cannot do", () => {
  const replay = { savedKinds: [], obstacles: [], warnings: [], skipsUnsupported: false };

  test("makes a run that names it inconclusive before anything starts, in every format", async () => {
    const directory = mkdtempSync(join(tmpdir(), "holdfast-replay-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const report = await run({ ...KAFKA, faults: ["default", "full-disk"], report: directory });
    const reason = "full-disk cannot be played on Apache Kafka, because Holdfast cannot fail";
    expect(report).toMatchObject({ verdict: "inconclusive" });
    expect(report.doubts[0]?.remedy).toContain("--faults");
    for (const file of ["report.json", "report.html", "junit.xml"])
      expect(readFileSync(join(directory, file), "utf8")).toContain(reason);
  });

  test("makes a replay inconclusive, which names the option that plays the rest", async () => {
    const report = await replayRun(
      { ...KAFKA, plan: planOf("lost-ack", "power-loss-all") },
      replay,
    );
    expect(report.verdict).toBe("inconclusive");
    expect(report.doubts[0]?.remedy).toContain("--skip-unsupported");
  });

  test("is not skipped if no other step would be left", async () => {
    const options = { ...KAFKA, plan: planOf("power-loss-all") };
    const report = await replayRun(options, { ...replay, skipsUnsupported: true });
    expect(report.doubts[0]?.remedy).toContain("No other step is left");
  });

  test("leaves a doubt when it is skipped, so that the replay cannot pass", () => {
    const whole = configOf({ ...KAFKA, plan: planOf("lost-ack", "power-loss-all") });
    const { config, obstacles } = withoutUnsupportedSteps(whole);
    expect(config.schedule).toEqual({ kind: "plan", plan: planOf("lost-ack") });
    expect(obstacles.map((each) => describeDoubt(each).reason).join()).toContain(
      "left out 1 of the plan's 2 steps: power-loss-all",
    );
    expect(withoutUnsupportedSteps(config).obstacles).toEqual([]);
  });
});

test("only an error of the same kind reproduces a failure", () => {
  const kindsOf = (...findings: (typeof LOST)[]) =>
    reproductionOf({ savedKinds: ["lost"] }, auditReport({ findings }))?.reproducedKinds;
  expect(kindsOf(LOST, DUPLICATED)).toEqual(["lost"]);
  expect(kindsOf({ ...LOST, severity: "warning" }, { ...DUPLICATED, severity: "error" })).toEqual(
    [],
  );
  expect(reproductionOf({ savedKinds: [] }, auditReport({ findings: [LOST] }))).toBeUndefined();
});

describe("the command that confirms a failure on Apache Kafka", () => {
  const { scenarios } = configOf({ command });
  const failedAt = (scenario: string) =>
    auditReport({ findings: [{ ...LOST, fault: { ...KILL, scenario } }] });
  const mixed = stepsOf("unreplicated-tail", "power-loss-all");

  test("skips steps only if it must", () => {
    const report = failedAt("unreplicated-tail");
    expect(confirmationFlagsOf(report, mixed.slice(0, 1), scenarios)).toBe("--target kafka");
    expect(confirmationFlagsOf(report, mixed, scenarios)).toBe("--target kafka --skip-unsupported");
  });

  test("is absent for a pass, for harm by a fault that Kafka cannot do, and on Kafka itself", () => {
    const onKafka = { findings: [LOST], target: { kind: "kafka", name: "Apache Kafka" } } as const;
    for (const report of [auditReport(), failedAt("power-loss-all"), onKafka])
      expect(confirmationFlagsOf(report, mixed, scenarios)).toBeNull();
  });
});

test("given time limits replace the saved ones, also in the step that waits for the start", () => {
  const step = { scenario: "lost-ack", timeoutMs: 1_000 };
  const plan = { version: 1, steps: [step, step] } as const;
  const saved = { command, plan, startTimeoutMs: 1_000, recoveryTimeoutMs: 2_000 };
  const given = { startTimeoutMs: 7_000, commandTimeoutMs: 8_000 };
  expect(withTimeLimits(saved, { report: "out" })).toEqual(saved);
  expect(withTimeLimits(saved, given)).toEqual({
    ...saved,
    ...given,
    plan: { version: 1, steps: [{ ...step, timeoutMs: 7_000 }, step] },
  });
});
