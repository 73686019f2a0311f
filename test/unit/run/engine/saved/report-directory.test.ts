import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { withMissed } from "../../../../../src/audit/checks/applications/dependency-use.ts";
import { configOf } from "../../../../../src/run/engine/config/config.ts";
import { ExplorationDirectory } from "../../../../../src/run/engine/explore/directory.ts";
import { explore } from "../../../../../src/run/engine/explore/explore.ts";
import { merge } from "../../../../../src/run/engine/explore/shards.ts";
import { withReportDirectory } from "../../../../../src/run/engine/saved/report-directory.ts";
import { run } from "../../../../../src/run/engine/run.ts";
import { auditSavedRun } from "../../../../../src/run/engine/saved/saved-audit.ts";
import { readSavedRun } from "../../../../../src/run/engine/saved/saved-run.ts";
import { RunDirectory } from "../../../../../src/run/engine/saved/run-directory.ts";
import { describeDoubt } from "../../../../../src/audit/report/findings/doubts.ts";
import { writeReports } from "../../../../../src/audit/report/formats/files.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { contentsOf, temporaryFolder } from "../../../../e2e/run/support.ts";
import { auditReport, LOST, RUN } from "../../../../support/audit-reports.ts";
import { Script } from "../../../audit/checks/support/script.ts";
import { record } from "../../../timeline/support.ts";
import { exploreModel } from "../explore/support.ts";

const UNSTARTABLE = { command: ["app"], dependencies: ["UNSET_VARIABLE"] };

async function savedRun(result: Partial<AuditReport> = {}, played: readonly string[] = []) {
  const path = temporaryFolder();
  const directory = await RunDirectory.prepare(path, configOf({ command: ["app"] }));
  await directory.save({ version: 1, steps: played.map((scenario) => ({ scenario })) });
  await writeReports(path, { ...auditReport(result), run: RUN });
  return path;
}

test.for<[string, (report: string) => Promise<unknown>]>([
  ["run", (report) => run({ ...UNSTARTABLE, report })],
  ["explore", (report) => explore({ ...UNSTARTABLE, report })],
  ["merge", async (report) => merge([await savedRun()], report)],
])("%s rejects a directory that is in use, and changes nothing", async ([, start]) => {
  const path = await savedRun();
  const before = contentsOf(path);
  await withReportDirectory(path, () =>
    expect(start(path)).rejects.toThrow(`The report directory ${path} is in use`),
  );
  expect(contentsOf(path)).toEqual(before);
});

test("the lock replaces no file of the user's", async () => {
  const report = temporaryFolder();
  writeFileSync(join(report, ".lock"), "mine");
  await expect(run({ ...UNSTARTABLE, report })).rejects.toThrow("it would replace");
  expect(readFileSync(join(report, ".lock"), "utf8")).toBe("mine");
});

test("a run that cannot start leaves neither the earlier run nor a lock", async () => {
  const report = await savedRun();
  await expect(run({ ...UNSTARTABLE, report })).rejects.toThrow("UNSET_VARIABLE");
  expect(readdirSync(report)).toEqual([]);
});

test("the error for a full disk names the directory and the remedy", async () => {
  const path = temporaryFolder();
  const error = Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
  await expect(withReportDirectory(path, () => Promise.reject(error))).rejects.toThrow(
    `${path}: a disk is full (no space left on device). Free some space`,
  );
});

test("a rejected --last-failed keeps the run that it reads", async () => {
  const report = await savedRun({ findings: [LOST] });
  await expect(run({ ...UNSTARTABLE, report, lastFailed: true })).rejects.toThrow("no step");
  expect(readSavedRun(report).errorKinds).toEqual(["lost"]);
});

test("an exploration that cannot start keeps the earlier one from passing a merge", async () => {
  const report = temporaryFolder();
  const { state } = await exploreModel({}, { faults: ["Heartbeat"] });
  await new ExplorationDirectory(report).reset(state);
  expect((await merge([report], temporaryFolder())).verdict).toBe("passed");
  await expect(explore({ ...UNSTARTABLE, report })).rejects.toThrow("UNSET_VARIABLE");
  expect((await merge([report], temporaryFolder())).verdict).toBe("inconclusive");
});

test("the options of an audit do not replace those by which its run has failed", async () => {
  const script = new Script();
  script.send(["a"], { result: "no-response", isStored: true });
  script.send(["a"], { connection: "second" });
  const path = temporaryFolder();
  record(script.source(), join(path, "evidence")).end({ failOn: ["duplicated"] });
  expect((await auditSavedRun(path, { failOn: ["reordered"] })).verdict).toBe("failed");
});

const COVERAGE = { hit: [], missed: [], untested: ["throttling"], skipped: [] };
const STOPPED = { coverage: COVERAGE, doubts: [{ reason: "Stopped.", remedy: "Run it again." }] };
const MISSED = { ...STOPPED, coverage: { ...COVERAGE, missed: ["leader-move"] } };
const SPARED = withMissed({ broken: [], spared: ["db"], unused: [], undescribed: [] }, [
  { name: "db", origin: "compose", needsFault: true },
]);

test.for<[string, boolean, Partial<AuditReport>, string[]]>([
  ["ended before its first step", false, STOPPED, []],
  ["ended before its last step", false, MISSED, ["lost-ack"]],
  ["had no step for a dependency", false, { ...STOPPED, dependencies: SPARED }, ["lost-ack"]],
  ["replayed such a run", false, { doubts: [describeDoubt({ code: "partial-plan" })] }, []],
  ["played a step that missed", true, MISSED, ["leader-move"]],
  ["failed before its last step", true, { ...MISSED, findings: [LOST] }, ["lost-ack"]],
])("the replay of a run that %s can pass: %s", async ([, canPass, result, played]) => {
  const { obstacles } = readSavedRun(await savedRun(result, played));
  expect(obstacles).toEqual(canPass ? [] : [{ code: "partial-plan" }]);
});
