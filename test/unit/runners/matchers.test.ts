import { expect, test, vi } from "vitest";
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

test.for(["durable", "kafka"] as const)(
  "a pass with acks=1 on the %s profile says once that Kafka can lose records",
  async (profile, { onTestFinished }) => {
    const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
    onTestFinished(() => write.mockRestore());
    const script = Object.assign(new Script({ flushMessages: null }), { profile });
    script.send(["a"], { acks: 1 });
    void expect(await script.audit()).toHaveNoDataLoss();
    expect(write).toHaveBeenCalledExactlyOnceWith(expect.stringContaining("Kafka can lose"));
  },
);

test("a pass with assumptions also warns that kafkajs may have skipped a partition", async ({
  onTestFinished,
}) => {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const script = new Script();
  for (const partition of [0, 1]) script.sendUnique(1, { clientId: "kafkajs", partition });
  script.elect(2);
  const assumptions = [{ code: "fsync", topics: ["payments"], message: "" }] as const;
  void expect({ ...(await script.audit()), assumptions }).toHaveNoDataLoss();
  expect(write.mock.calls.flat()).toEqual([
    expect.stringContaining("Assumed for payments"),
    expect.stringMatching(/kafkajs may have dropped .*readTopic.*\n +Fix: Give each send/),
  ]);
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
