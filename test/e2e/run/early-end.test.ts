import { resolve } from "node:path";
import { describe, expect } from "vitest";
import type { Reporter } from "../../../src/audit/report/model/reporter.ts";
import { expectFormatsToAgree, screenOf } from "../../unit/audit/checks/support/formats.ts";
import { reportIn, run, test } from "./support.ts";

/** The README's run. */
const BILLING = {
  command: [process.execPath, resolve("examples/billing.mjs")],
  feed: "topic:orders",
  expect: ["topic:invoices"],
  faults: ["quick"],
  bail: true,
  recoveryTimeoutMs: 10_000,
};

describe.concurrent("all formats have the same steps and counts", () => {
  test("after --bail has stopped a run", async ({ folder }) => {
    await run({ ...BILLING, report: folder });
    const report = reportIn(folder);
    expect(report).toMatchObject({ verdict: "failed", earlyEnd: { cause: "bail" } });
    // The README's number. It includes the steps that come last, and those that need not hit.
    expect(report.steps!.length + report.earlyEnd!.unplayedSteps.length).toBe(14);
    expect(await screenOf(report)).toContain("The run stopped early, at its first failure.");
    await expectFormatsToAgree(report);
  });

  test("after an interruption, which cancels the step in progress", async ({ folder }) => {
    const controller = new AbortController();
    const reporter: Reporter = {
      onNextSteps: () => void setImmediate(() => controller.abort("SIGINT")),
    };
    const plan = {
      version: 1,
      steps: [{ scenario: "lost-ack", pauseMs: 0 }, { scenario: "throttling" }],
    } as const;
    await run({
      ...BILLING,
      faults: undefined,
      plan,
      report: folder,
      reporters: [reporter],
      signal: controller.signal,
    });
    const report = reportIn(folder);
    expect(report.earlyEnd?.cause).toBe("interruption");
    const names = [...report.steps!.map(({ name }) => name), ...report.earlyEnd!.unplayedSteps];
    expect(names).toEqual(["lost-ack", "throttling"]);
    expect(await screenOf(report)).toContain("The run stopped early, because it was interrupted.");
    await expectFormatsToAgree(report);
  });
});
