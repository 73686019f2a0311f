import type { PlantedBug } from "./planted-quorum-bugs.ts";

/** Bugs in the audit and the ledger that the audit workload must find. */
export const PLANTED_AUDIT_BUGS: readonly PlantedBug[] = [
  {
    name: "false finding: the records of an aborted transaction count as lost",
    file: "audit/checks/evidence/transactions.ts",
    from: "ending?.isCommit === true",
    to: "ending !== null",
  },
  {
    name: "false finding: a read_committed consumer reads the aborted batches that it discards",
    file: "audit/checks/evidence/consumers.ts",
    from: "if (isAborted && !event.isReadCommitted) {",
    to: "if (isAborted) {",
  },
  {
    name: "false finding: payloads that are equal on purpose count as duplicates",
    file: "audit/checks/evidence/retries.ts",
    from: "history.attempts.length === 1 && !history.isTruncated",
    to: "true",
  },
  {
    name: "false finding: records that DeleteRecords removed count as lost",
    file: "audit/checks/evidence/log-index.ts",
    from: "Math.max(this.#log.logStartOffset, this.#deletedEndOffset)",
    to: "0",
  },
  {
    name: "false finding: the ledger omits the first batch of a Fetch response",
    file: "intercept/ledger/requests.ts",
    from: "for (let at = 0; at < endPosition;",
    to: "for (let at = endPosition && batchSizeBytes(records, 0); at < endPosition;",
  },
  {
    name: "miss: a record is not lost if another one has taken its offset",
    file: "audit/checks/evidence/evidence.ts",
    from: 'slot === "aborted" || this.isDisplaced(log, send, offset, identity)',
    to: 'slot !== "committed"',
  },
  {
    name: "miss: a record that only ever failed is not examined",
    file: "audit/checks/evidence/evidence.ts",
    from: "!isAcknowledged || this.isMissing(",
    to: "this.isMissing(",
  },
  {
    name: "miss: only the first copy of a record is looked for",
    file: "audit/checks/evidence/histories.ts",
    from: "history.copies.length > history.attempts.length",
    to: "history.copies.length > 0",
  },
  {
    name: "miss: a retry is not compared with the batches that succeeded at once",
    file: "audit/checks/evidence/histories.ts",
    from: "if (hasAttempt || !hasSuspect) this.#findNeighbors(send, hasAttempt);",
    to: "",
  },
  {
    name: "miss: a delivered record is not lost if a later leader has reused its offset",
    file: "audit/checks/evidence/consumers.ts",
    from: " || (log.epochAt(lastOffset) ?? leaderEpoch) !== leaderEpoch",
    to: "",
  },
  {
    name: "miss: a group passes only the offsets below its first commit",
    file: "audit/checks/evidence/consumers.ts",
    from: "previous?.offset === offset && previous.transaction === null",
    to: "previous !== undefined && previous.transaction === null",
  },
  {
    name: "miss: an absent id is not reported unless the application has stalled",
    file: "audit/checks/applications/missing.ts",
    from: "missing.push(located);",
    to: "continue;",
  },
  {
    name: "miss: every input is taken for a probe, which need not arrive",
    file: "audit/checks/inputs/deliveries.ts",
    from: "this.#probes?.has(input, this.partitionOf(input)) === true",
    to: "this.#probes !== null",
  },
  {
    name: "miss: one partition that delivers hides another that is stuck",
    file: "audit/checks/liveness/recovery-goal.ts",
    from: "this.stuckPartitions.length > 0",
    to: "this.stuckPartitions.length > 1",
  },
  {
    name: "miss: a wait that has run out is forgotten",
    file: "audit/checks/liveness/liveness.ts",
    from: "this.#addExpiredWait(status, silence);",
    to: "",
  },
  {
    name: "false finding: the inputs that wait in a stuck partition count as missing",
    file: "audit/checks/applications/missing.ts",
    from: " || hops.isAwaitingCommit(history)",
    to: "",
  },
  {
    name: "false finding: a pause of less than the recovery timeout is reported",
    file: "audit/checks/liveness/wait.ts",
    from: "?? this.#timeoutMs);",
    to: "?? this.#timeoutMs) / 10;",
  },
  {
    name: "false finding: the timeline of a killed run is audited as if it were whole",
    file: "audit/checks/trial/run.ts",
    from: "evidence.source.isCutShort === true",
    to: "false",
  },
];
