import { describe, expect, test } from "vitest";
import type { RunFact } from "../../../../../src/timeline/run-events.ts";
import { conclusionOf } from "../../../../../src/audit/report/summary/verdict.ts";
import { Script } from "../support/script.ts";
import { ScriptedRun } from "../support/scripted-run.ts";

type Answer = readonly [code: number | null, line?: string];

const RIGHT = (): Answer => [0];
const WRONG = (): Answer => [1, "expected 2, found 1"];

/** A run with a feed and a check, but no sink. Its recovery timeout is 90 seconds. */
class CheckedRun extends ScriptedRun {
  constructor(baseline: (second: number) => Answer = RIGHT, topic: string | null = "orders") {
    super({ source: null });
    const source = {
      name: topic === null ? "http://shop" : `topic:${topic}`,
      topic,
      isFed: true,
      hasDriver: false,
    };
    this.append({ kind: "description", source, sinks: [], hasCheck: true });
    this.append({ kind: "phase", phase: "baseline" });
    this.accept(0);
    this.send("Fetch");
    this.accept(0, 1);
    this.poll(baseline);
  }

  answer([code, line]: Answer): void {
    const lines = line === undefined ? [] : [line];
    this.append({ kind: "check-result", startMs: this.nowMs, code, status: "ended", lines });
  }

  poll(answerAt: (second: number) => Answer): void {
    this.wait({ goal: "check" }, (second) => this.answer(answerAt(second)));
  }

  recover(answerAt: (second: number) => Answer): this {
    this.accept(0);
    this.append({ kind: "phase", phase: "recovery" });
    this.wait("end");
    this.poll(answerAt);
    return this;
  }

  async audit({ afterStop, last }: { afterStop?: Answer; last?: RunFact } = {}) {
    if (last !== undefined) this.append(last);
    this.append({ kind: "phase", phase: "auditing" });
    if (afterStop !== undefined) this.answer(afterStop);
    const report = await new Script().audit({ runEvents: this.events });
    // The scripted ledger is empty.
    const doubts = report.doubts.filter(({ code }) => code !== "no-traffic");
    const codes = [...report.findings.map(({ kind }) => kind), ...doubts.map(({ code }) => code)];
    return { report, doubts, codes };
  }
}

describe("the option check", () => {
  test("the probes of a partition end with its first fetch", () => {
    const { deliveries } = new CheckedRun().liveness;
    expect([0, 1, 2].map((input) => deliveries.isRequired(input))).toEqual([false, true, false]);
    expect(deliveries.haveProbesEnded).toBe(false);
  });

  test("a check that passes after a flush leaves no doubt, and the headline names it", async () => {
    const run = new CheckedRun().recover((second) => (second < 30 ? WRONG() : RIGHT()));
    const { report, codes } = await run.audit();
    expect(codes).toEqual([]);
    expect(conclusionOf({ ...report, verdict: "passed" }).headline).toContain("--check");
  });

  test("a check that fails after the recovery is a finding with its last lines", async () => {
    const { report, codes } = await new CheckedRun().recover(WRONG).audit({ afterStop: [127] });
    expect(codes).toEqual(["wrong-output"]);
    expect(report.findings).toMatchObject([{ severity: "error", causeCode: "wrong-unexplained" }]);
    expect(report.findings[0]?.message).toContain("expected 2, found 1");
  });

  test("a check that passes only after the stop is a stall", async () => {
    const { report, codes } = await new CheckedRun().recover(WRONG).audit({ afterStop: [0] });
    expect([codes, report.findings[0]?.causeCode]).toEqual([["stalled"], "right-after-stop"]);
  });

  test("a check that never passes is a doubt", async () => {
    const run = new CheckedRun(WRONG);
    const { codes, doubts } = await run.audit();
    expect([run.waitedMs, codes]).toEqual([92_000, ["check-unusable"]]);
    expect(doubts[0]?.reason).toContain("expected 2, found 1");
  });

  test.each([126, 127, 137, null])("the exit code %s is no answer", async (code) => {
    const early = new CheckedRun(() => [code]);
    expect([early.waitedMs, (await early.audit()).codes]).toEqual([1_000, ["check-unusable"]]);
    expect((await new CheckedRun().recover(() => [code]).audit()).codes).toEqual([
      "check-unusable",
    ]);
  });

  test("new lines prolong the wait, but not for ever", async () => {
    const slow = new CheckedRun().recover((second) => [second < 150 ? 1 : 0, `found ${second}`]);
    expect((await slow.audit()).codes).toEqual([]);
    const noisy = new CheckedRun().recover((second) => [1, `it is ${second}`]);
    expect((await noisy.audit()).codes).toEqual(["check-unusable"]);
  });

  test("a slow baseline prolongs the last wait", async () => {
    const flushing = (second: number): Answer => (second < 80 ? WRONG() : RIGHT());
    expect(
      (await new CheckedRun(flushing).recover((second) => flushing(second / 1.5)).audit()).codes,
    ).toEqual([]);
  });

  test("a failing check is no harm in a run that was interrupted", async () => {
    const last = { kind: "interruption", signal: "SIGINT", isRegularEnd: false } as const;
    expect((await new CheckedRun().recover(WRONG).audit({ last })).codes).toEqual(["interrupted"]);
  });

  test("a wrong output stays a finding beside an obstacle", async () => {
    const last = { kind: "obstacle", code: "tool-failed", tool: "ps", error: "Timeout." } as const;
    const { codes } = await new CheckedRun().recover(WRONG).audit({ last });
    expect(codes).toEqual(["wrong-output", "tool-failed"]);
  });

  test.for([
    ["has cured", [0], ["wrong-output", "input-rejected"]],
    ["has not cured", [], ["input-rejected"]],
  ] as const)(
    "a failing check after rejected input that a restart %s",
    async ([, accepted, codes]) => {
      const run = new CheckedRun(RIGHT, null);
      run.append({ kind: "input-error", error: "HTTP 503" });
      run.wait("recovery");
      run.restart();
      run.wait("recovery", () => {
        run.send("Fetch");
        run.accept(...accepted);
      });
      expect((await run.recover(WRONG).audit()).codes).toEqual(codes);
    },
  );

  test("a failing check is no further harm after a stall", async () => {
    const run = new CheckedRun();
    run.send("Fetch", { group: "counter" });
    run.lags.set("counter", { pending: 2, committed: 1 });
    run.tick();
    expect((await run.recover(WRONG).audit()).codes).toEqual(["stalled"]);
  });
});
