import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { checkReportsAreOwn, writeReports } from "../../../../../src/audit/report/formats/files.ts";
import { auditReport } from "../../../../support/audit-reports.ts";
import { FAILED_EXPLORATION } from "../../../../support/exploration-reports.ts";

function emptyDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-reports-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

test("the reports of an audit and of an exploration may be replaced", async () => {
  const directory = emptyDirectory();
  await writeReports(directory, FAILED_EXPLORATION);
  await writeReports(directory, auditReport({}));
  await expect(checkReportsAreOwn(directory)).resolves.toBeUndefined();
});

test.for(["report.json", "junit.xml", "report.html", "report.md"])(
  "no report is written if %s is the user's",
  async (name) => {
    const directory = emptyDirectory();
    const path = join(directory, name);
    writeFileSync(path, "a year of work");
    await expect(writeReports(directory, auditReport({}))).rejects.toThrow(
      `${path}, which no run has written`,
    );
    expect([readdirSync(directory), readFileSync(path, "utf8")]).toEqual([
      [name],
      "a year of work",
    ]);
  },
);
