import type { Evidence } from "../evidence/evidence.ts";
import { clientFix } from "./fix.ts";
import type { Findings } from "./findings.ts";
import type { LogIndex } from "../evidence/log-index.ts";

/** Finds the records of aborted transactions that were delivered to a read_uncommitted consumer. */
export function findAbortedReads(evidence: Evidence, log: LogIndex, findings: Findings): void {
  for (const { clientId, aborted } of evidence.consumers.readersOf(log)) {
    if (aborted === null) continue;
    const tally = findings.tally({
      kind: "aborted-read",
      severity: "warning",
      log,
      clientId,
      group: null,
      explanation: {
        fault: null,
        cause: { code: "read-uncommitted" },
        fix: clientFix(evidence, clientId, ["read-committed"]),
      },
    });
    tally.addStored(aborted.offsets.ranges(), aborted.startMs, aborted.endMs);
  }
}
