import type { AuditReport } from "../audit/api/types.ts";
import type { RunDetails } from "./reporter.ts";

/** Renders a report as the content of report.json. */
export function renderJson(report: AuditReport, run?: RunDetails): string {
  // A script that reads only `ok` must not take a failed run for a pass.
  const ok = report.ok && (run === undefined || run.failures.length === 0);
  return `${JSON.stringify({ ...report, ok, run }, null, 2)}\n`;
}
