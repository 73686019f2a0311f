import type { AuditReport } from "./types.ts";
import type { RunDetails } from "./reporter.ts";

/** Renders a report as the content of report.json. */
export function renderJson(report: AuditReport, run?: RunDetails): string {
  return `${JSON.stringify({ ...report, run }, null, 2)}\n`;
}
