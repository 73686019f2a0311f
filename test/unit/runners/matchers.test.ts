import { describe, expect, test, vi } from "vitest";
import { formatSummary } from "../../../src/audit/report/summary/summary.ts";
import { toHaveNoDataLoss } from "../../../src/runners/matchers.ts";
import { auditReport, DUPLICATED, LOST } from "../../support/audit-reports.ts";
import { Script } from "../audit/checks/support/script.ts";

expect.extend({ toHaveNoDataLoss });

test("passes for a report that has only warnings, and prints them", ({ onTestFinished }) => {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const report = auditReport({ findings: [DUPLICATED] });
  void expect(report).toHaveNoDataLoss();
  expect(write).toHaveBeenCalledWith(
    expect.stringMatching(/with a warning: \d+ records? duplicated/),
  );
  expect(() => expect(report).not.toHaveNoDataLoss()).toThrow(
    "Expected the audit to find an error",
  );
});

test("prints each line of a pass's assumptions once", ({ onTestFinished }) => {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  for (const topic of ["orders", "invoices", "orders"])
    void expect(
      auditReport({ assumptions: [{ code: "fsync", topics: [topic], message: "" }] }),
    ).toHaveNoDataLoss();
  expect(write.mock.calls.flat()).toEqual([
    `holdfast: Assumed for orders: fsync of every write. Kafka's default is none: try profile: "kafka".\n`,
    expect.stringContaining("Assumed for invoices"),
  ]);
});

test("a run that has assumed fsync advises the step that tests it", ({ onTestFinished }) => {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const coverage = { hit: [], missed: [], untested: [], skipped: [] };
  const assumptions = [{ code: "fsync", topics: ["shipments"], message: "" }] as const;
  void expect(auditReport({ coverage, assumptions })).toHaveNoDataLoss();
  expect(write).toHaveBeenCalledExactlyOnceWith(
    expect.stringContaining('try profile: "kafka", faults: ["default", "power-loss-all"].'),
  );
});

test("fails for a risk, unless it is allowed, and a pass then names it", async ({
  onTestFinished,
}) => {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const script = Object.assign(new Script({ flushMessages: null }), { profile: "kafka" });
  script.send(["a"], { acks: 1 });
  await expect(expect(script).toHaveNoDataLoss()).rejects.toThrow("with acks=1");
  await expect(expect(script).not.toHaveNoDataLoss()).rejects.toThrow("with acks=1");
  await expect(script).toHaveNoDataLoss({ allow: ["acks-below-all"] });
  expect(write).toHaveBeenCalledExactlyOnceWith(
    "holdfast: Allowed, and not tested: acks-below-all:orders.\n",
  );
});

describe("a matcher that has no result when its test ends", () => {
  const NOT_AWAITED = "Write `await` before the expect()";

  function begin(context: ThisParameterType<typeof toHaveNoDataLoss>) {
    const { promise, resolve } = Promise.withResolvers();
    const result = toHaveNoDataLoss.call(context, { audit: () => promise });
    return () => (resolve(auditReport()), result);
  }

  test("fails a test of Vitest", async () => {
    const checks: (() => void)[] = [];
    const finish = begin({ task: { context: { onTestFinished: (check) => checks.push(check) } } });
    expect(checks[0]).toThrow(NOT_AWAITED);
    await finish();
    expect(checks[0]).not.toThrow();
  });

  test("fails a test of Jest", async () => {
    const errors: unknown[] = [];
    const finish = begin({ currentTestIdentity: () => ({ errors }) });
    expect(errors.join()).toContain(NOT_AWAITED);
    await finish();
    expect(errors).toEqual([]);
  });

  test("fails a test of Jest before 30.5", async () => {
    const suppressedErrors: unknown[] = [];
    const finish = begin({ suppressedErrors });
    expect(suppressedErrors.join()).toContain(NOT_AWAITED);
    await finish();
    expect(suppressedErrors).toEqual([]);
  });

  describe.concurrent("fails no other test that runs beside it", () => {
    const { promise, resolve } = Promise.withResolvers();
    test("the slow test", () => expect({ audit: () => promise }).toHaveNoDataLoss());
    test("the quick test", ({ onTestFinished }) => {
      onTestFinished(() => resolve(auditReport()));
      return expect({ audit: () => Promise.resolve(auditReport()) }).toHaveNoDataLoss();
    });
  });

  test("can be awaited in a hook", ({ onTestFinished }) => {
    onTestFinished(() =>
      expect({ audit: () => Promise.resolve(auditReport()) }).toHaveNoDataLoss(),
    );
  });

  test.fails("fails this test", () => {
    void expect({ audit: () => new Promise(() => {}) }).toHaveNoDataLoss();
  });
});

test("fails at once for a report with an error, with the summary as its message", () => {
  const report = auditReport({ findings: [LOST] });
  expect(() => expect(report).toHaveNoDataLoss()).toThrow(formatSummary(report));
  void expect(report).not.toHaveNoDataLoss();
});

test("fails for an inconclusive audit, also when negated", () => {
  const report = auditReport({
    doubts: [{ reason: "The ledger is unreadable.", remedy: "Audit again." }],
  });
  expect(() => expect(report).toHaveNoDataLoss()).toThrow("The ledger is unreadable.");
  expect(() => expect(report).not.toHaveNoDataLoss()).toThrow("The ledger is unreadable.");
});

test("audits a cluster with the given options", async () => {
  const cluster = { audit: vi.fn(() => Promise.resolve(auditReport({ findings: [LOST] }))) };
  const assertion = expect(cluster).toHaveNoDataLoss({ failOn: ["duplicated"] });
  await expect(assertion).rejects.toThrow("12 acknowledged records lost");
  expect(cluster.audit).toHaveBeenCalledExactlyOnceWith({ failOn: ["duplicated"] });
});

test.each([[undefined], [{ ok: true }], [Promise.resolve(auditReport())]])(
  "rejects %o even when negated",
  (value) => {
    expect(() => expect(value).not.toHaveNoDataLoss()).toThrow("expects a traffic");
  },
);

test("rejects options for a report instead of ignoring them", () => {
  const report = auditReport();
  expect(() => expect(report).toHaveNoDataLoss({ failOn: [] })).toThrow("cluster.audit()");
});

test("a pass says that a topic's flush.ms had no effect", async ({ onTestFinished }) => {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const script = new Script({ flushMs: 1000 });
  script.send(["a"]);
  void expect(await script.audit()).toHaveNoDataLoss();
  expect(write).toHaveBeenLastCalledWith(expect.stringContaining("flush.ms=1000 has no effect"));
});
