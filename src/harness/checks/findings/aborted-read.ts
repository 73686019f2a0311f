import type { Evidence } from "../evidence/evidence.ts";
import { advise } from "./advice.ts";
import type { Findings } from "./findings.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { records } from "./text.ts";

const CAUSE =
  "The consumer fetches with the isolation level read_uncommitted. It receives the records of a " +
  "transaction whether or not the transaction commits.";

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
        cause: CAUSE,
        fix: advise(evidence, clientId, ["read-committed"]),
      },
      describe: (count, partition) =>
        `A consumer received ${records(count, "aborted")} from ${partition}.`,
    });
    tally.addStored(aborted.offsets.ranges(), aborted.startMs, aborted.endMs);
  }
}
