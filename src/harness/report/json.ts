import type { AuditReport } from "./types.ts";
import type { RunDetails } from "./reporter.ts";
import { runReportOf } from "./verdict.ts";

/** Renders a report as the content of report.json. */
export function renderJson(report: AuditReport, run?: RunDetails): string {
  return `${JSON.stringify(run === undefined ? report : runReportOf(report, run), null, 2)}\n`;
}
