import type { Deliveries } from "../deliveries.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { clientFix } from "./fix.ts";
import { isReadable, journeysOf } from "../evidence/journeys.ts";
import type { RunEvidence } from "./check.ts";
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

/** Finds the ids that have arrived although a consumer has read them only from aborted records (rule `no-aborted-output`). */
export function findAbortedOutputs(
  evidence: Evidence,
  { deliveries, arrivals, failingKinds }: RunEvidence,
  findings: Findings,
): void {
  const isForbidden = failingKinds.includes("aborted-read");
  if (!isForbidden) excuseAbortedInput(evidence, deliveries, findings);
  const hasAbortedRead = (log: LogIndex) => findings.talliesOf(log, "aborted-read").length > 0;
  if (arrivals === null || !evidence.logs.all.some(hasAbortedRead)) return;
  const { ids, acceptedMs, variants } = deliveries;
  const arrived = new Set(
    arrivals.sinks
      .flatMap(({ inputs }) => inputs)
      .filter((input) => isForbidden || variants.get(input) !== "aborted"),
  );
  for (const [index, { copies }] of journeysOf(evidence, arrivals, [...arrived])) {
    for (const { log, offset } of copies) {
      const read = findings.tallyAt(log, "aborted-read", offset);
      const isCommittedToo = copies.some(
        (copy) => copy.log.topic === log.topic && isReadable(copy),
      );
      if (read === undefined || isCommittedToo) continue;
      read.replaced.add(offset);
      findings
        .tally({ ...read.incident, isEndToEnd: true })
        .addId(ids[index], offset, acceptedMs[index] ?? 0);
    }
  }
}

/** The run has aborted these inputs itself, so they do not show that the application's real input has transactions. */
function excuseAbortedInput({ logs }: Evidence, deliveries: Deliveries, findings: Findings): void {
  for (const input of deliveries.variants.keys()) {
    const [log, offset = -1] = [logs.ofInput(deliveries, input), deliveries.offsets[input]];
    if (log !== null) findings.tallyAt(log, "aborted-read", offset)?.replaced.add(offset);
  }
}
