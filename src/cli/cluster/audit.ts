import { Command, Option } from "commander";
import { ClusterError, messageOf } from "../../client/errors.ts";
import type { AuditOptions, FindingKind, Guarantee } from "../../audit/checks/results/types.ts";
import type { AuditReport } from "../../audit/report/model/types.ts";
import { breakdownsIn } from "../../audit/report/summary/verdict.ts";
import { formatScreen } from "../../audit/report/summary/layout.ts";
import { summaryOf } from "../../audit/report/summary/summary.ts";
import { RUN_OPTIONS } from "../../run/engine/option-table/run.ts";
import { integer, names } from "../../run/engine/option-table/values.ts";
import { exitCodeOfVerdict } from "../common/exit-codes.ts";
import { addFlags, argumentParser } from "../common/flags.ts";
import { hasColor, liveColumns, print, printReport, withProgress } from "../common/output.ts";
import { addLocationOptions, type ClusterLocation, connect } from "./discovery.ts";

interface Options extends ClusterLocation {
  readonly from?: string;
  readonly topic?: readonly string[];
  readonly failOn?: readonly FindingKind[];
  readonly guarantee?: readonly Guarantee[];
  readonly allow?: readonly string[];
  readonly failedWrites?: number;
  readonly maxFailedWrites?: number;
  readonly report?: string;
  readonly json?: true;
}

/** Builds `holdfast audit`. */
export function auditCommand(): Command {
  const command = new Command("audit")
    .summary(
      "Report the records that were lost, duplicated or skipped in a running cluster or a saved run",
    )
    .description(
      "Compare what the brokers of a running cluster acknowledged and delivered with what their " +
        "logs contain now. Exits with 0 if the audit passes, 3 if it fails, and 4 if it is inconclusive.",
    );
  addLocationOptions(command).addOption(
    new Option(
      "--from <directory>",
      "Audit the evidence that a run has saved in this directory, without a cluster",
    ).conflicts(["url", "dataDir", "topic", "allow", "failedWrites", "maxFailedWrites"]),
  );
  const { guarantee, failOn, allow } = RUN_OPTIONS;
  return addFlags(command, { guarantee, failOn, allow })
    .option(
      "--topic <names>",
      "Audit only these topics, each of which must have a record; comma-separated or repeated",
      names.parse,
    )
    .option(
      "--failed-writes <count>",
      "The number of records whose write you have seen fail; more fail the audit",
      argumentParser(integer.parse),
    )
    .addOption(
      new Option("--max-failed-writes <count>", "Like --failed-writes, but fewer pass too")
        .argParser(argumentParser(integer.parse))
        .conflicts("failedWrites"),
    )
    .option(
      "--report <directory>",
      "Write report.html, report.json, report.md and junit.xml to this directory",
    )
    .option("--json", "Print the report or the error as JSON")
    .action(audit);
}

async function audit(options: Options): Promise<void> {
  const { maxFailedWrites: atMost } = options;
  const given = {
    topics: options.topic,
    failOn: options.failOn,
    guarantee: options.guarantee,
    allow: options.allow,
    failedWrites: atMost === undefined ? options.failedWrites : { atMost },
  };
  const report =
    options.from === undefined
      ? await withProgress("Auditing the cluster", (await connect(options)).call("audit", given))
      : await auditSaved(options.from, given);
  const screen = (...pointers: [string, string][]): string =>
    formatScreen(
      summaryOf(report),
      pointers,
      !options.json && hasColor(),
      liveColumns() ?? undefined,
    );
  try {
    const text =
      options.report === undefined
        ? screen()
        : screen(["Report", await save(report, options.report)]);
    printReport({ json: { ...report, summary: text }, text }, options.json === true);
  } catch (error) {
    // The verdict does not depend on the files. With --json, the error is the only document.
    if (options.json !== true) print(screen());
    throw error;
  }
  process.exitCode = exitCodeOfVerdict(report.verdict, breakdownsIn(report).length > 0);
}

async function auditSaved(directory: string, given: AuditOptions): Promise<AuditReport> {
  const { auditSavedRun } = await import("../../run/engine/saved/saved-audit.ts");
  return auditSavedRun(directory, given);
}

/** Resolves with the path of the HTML report. */
async function save(report: AuditReport, directory: string): Promise<string> {
  const { writeReports } = await import("../../audit/report/formats/files.ts");
  const { withReportDirectory } = await import("../../run/engine/saved/report-directory.ts");
  const { html } = await withReportDirectory(directory, () =>
    writeReports(directory, report).catch((cause: unknown) => {
      const message = `Cannot write the report to ${directory} (${messageOf(cause)}). Choose another directory with --report.`;
      throw new ClusterError("INVALID_ARGUMENT", message, { cause });
    }),
  );
  return html;
}
