import type { Evidence } from "../evidence/evidence.ts";
import type { Explanation, Findings } from "./findings.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { records, setConfigs } from "./text.ts";

const READ_UNCOMMITTED: Explanation = {
  fault: null,
  cause:
    "The consumer fetches with isolation.level=read_uncommitted, which is the default of the Java " +
    "client. It receives the records of a transaction whether or not the transaction commits.",
  fix: setConfigs(
    [{ scope: "consumer", name: "isolation.level", value: "read_committed" }],
    "In kafkajs, the option is readUncommitted: false.",
  ),
};

/** Finds the records of aborted transactions that were delivered to a read_uncommitted consumer. */
export function findAbortedReads({ consumers }: Evidence, log: LogIndex, findings: Findings): void {
  for (const { clientId, aborted } of consumers.readersOf(log)) {
    if (aborted === null) continue;
    const tally = findings.tally({
      kind: "aborted-read",
      severity: "warning",
      log,
      clientId,
      group: null,
      explanation: READ_UNCOMMITTED,
      describe: (count, partition) =>
        `A consumer received ${records(count, "aborted")} from ${partition}.`,
    });
    tally.addStored(aborted.offsets.ranges(), aborted.startMs, aborted.endMs);
  }
}
