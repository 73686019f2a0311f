import type { Deliveries } from "../inputs/deliveries.ts";
import { NODE_EXITS } from "../evidence/cluster-history.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { statusOf } from "../inputs/status.ts";
import { clientFix, generalFix } from "../findings/fix.ts";
import { isReadable, idHistoriesOf } from "../evidence/id-histories.ts";
import type { RunEvidence } from "../findings/check.ts";
import type { Findings, Incident } from "../findings/findings.ts";
import type { LogIndex } from "../evidence/log-index.ts";

/** Finds the records of aborted transactions that any consumer can read, or that were delivered to a read_uncommitted one. */
export function findAbortedReads(evidence: Evidence, log: LogIndex, findings: Findings): void {
  for (const { send, ...batch } of evidence.lostAborts.filter((each) => each.log === log)) {
    const { cluster } = evidence;
    const fault =
      cluster.lastFault(["power-off", "wipe-disk", "elect-unclean"], send.arrivalMs, Infinity) ??
      cluster.faults.findLast(({ kind }) => NODE_EXITS.has(kind)) ??
      null;
    const cause = { code: "abort-marker-lost", isCompacted: log.isCompacted } as const;
    const explanation = { fault, cause, fix: generalFix() };
    findings
      .tally({
        kind: "aborted-read",
        severity: "warning",
        log,
        clientId: null,
        group: null,
        explanation,
      })
      .addStored(log.select("committed", batch), send.arrivalMs);
  }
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

/** Reports the inputs that have reached a sink although their transaction was aborted (rule `required-arrives`). */
export function findAbortedOutputs(
  evidence: Evidence,
  { deliveries, arrivals, failingKinds }: RunEvidence,
  findings: Findings,
): void {
  const isForbidden = failingKinds.includes("aborted-read");
  if (!isForbidden) excuseAbortedInput(evidence, deliveries, findings);
  const hasAbortedRead = (log: LogIndex) => findings.talliesOf(log, "aborted-read").length > 0;
  if (arrivals === null) return;
  const { ids, acceptedMs, variants } = deliveries;
  const isAborted = (input: number): boolean => variants.get(input) === "aborted";
  const isAbortedIn = (log: LogIndex, input: number): boolean =>
    isAborted(input) && log === evidence.logs.ofInput(deliveries, input);
  const mayBeAborted = evidence.logs.all.some(hasAbortedRead);
  // An output that the run has once seen in a sink counts even if it is gone by the end (rule `harm-stays`).
  const forbidden = [...variants.keys()].filter((input) =>
    deliveries.sinks.some(
      (sink) =>
        sink.seenCount(input) > 0 &&
        statusOf(deliveries, input, sink, isForbidden).status === "forbidden",
    ),
  );
  const others = arrivals.sinks.flatMap(({ inputs }) =>
    inputs.filter((input) => mayBeAborted && !isAborted(input)),
  );
  const arrived = new Set([...forbidden, ...others]);
  for (const [input, { copies }] of idHistoriesOf(evidence, arrivals, [...arrived])) {
    for (const { log, offset } of copies) {
      const read = findings.tallyAt(log, "aborted-read", offset);
      const isCommittedToo = copies.some(
        (copy) => copy.log.topic === log.topic && isReadable(copy),
      );
      // The feed knows what it has aborted, even if the log no longer has the record.
      if (!isAbortedIn(log, input) && (isCommittedToo || read === undefined)) continue;
      read?.replaced.add(offset);
      findings
        .tally({ ...(read?.incident ?? unfilteredIn(evidence, log)), isEndToEnd: true })
        .addId(ids[input], offset, acceptedMs[input] ?? 0);
    }
  }
}

/** Returns the incident for a read_committed client that has passed on aborted records. The client must filter them (KIP-98). */
function unfilteredIn({ consumers }: Evidence, log: LogIndex): Incident {
  const [reader, other] = consumers.readersOf(log);
  const cause = { code: "aborted-not-dropped" } as const;
  const explanation = { fault: null, cause, fix: generalFix() };
  return {
    kind: "aborted-read",
    severity: "warning",
    log,
    clientId: other === undefined ? (reader?.clientId ?? null) : null,
    group: null,
    explanation,
  };
}

/**
 * Removes the feed's own aborted inputs from the `aborted-read` warnings. The application's real input may never be
 * transactional, so reading them is no problem unless the options forbid it.
 */
function excuseAbortedInput({ logs }: Evidence, deliveries: Deliveries, findings: Findings): void {
  for (const input of deliveries.variants.keys()) {
    const log = logs.ofInput(deliveries, input);
    const offset = deliveries.offsets[input] ?? -1;
    if (log !== null) findings.tallyAt(log, "aborted-read", offset)?.replaced.add(offset);
  }
}
