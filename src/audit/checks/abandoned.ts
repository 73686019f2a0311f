import type { Evidence } from "../evidence/evidence.ts";
import {
  describeFailure,
  faultBehindFailure,
  isRetriable,
  wasNeverStored,
} from "./failure-cause.ts";
import type { SuspectPass } from "./check.ts";
import type { Explanation, Findings } from "./findings.ts";
import type { Send } from "../evidence/sends.ts";
import { agree, changeCode, records } from "./text.ts";

/** The default `delivery.timeout.ms`: how long a running producer may still retry a record. */
const DELIVERY_TIMEOUT_MS = 120_000;

/** Finds the records that failed, were never stored, and were not sent again although others were. */
export function findAbandoned(
  evidence: Evidence,
  { histories }: SuspectPass,
  findings: Findings,
): void {
  // The missing events may include the retry.
  if (evidence.source.hasMissingEvents) return;
  for (const { attempts, copies, key } of histories.single) {
    const sends = attempts.map(({ send }) => send);
    const last = sends.at(-1);
    if (last === undefined || copies.length > 0 || !isGivenUp(evidence, last)) continue;
    const log = evidence.logs.of(last);
    // A later record with the same key supersedes this one in a compacted topic.
    if (log === undefined || log.isCompacted || !wasNeverStored(evidence, sends)) continue;
    if (sends.some((send) => !send.hasRequestFailed)) continue;
    const tally = findings.tally({
      kind: "abandoned",
      severity: "warning",
      log,
      clientId: last.clientId,
      group: null,
      explanation: explain(evidence, last, sends.length > 1),
      describe: (count, partition) =>
        `${records(count)} for ${partition} failed and ${agree(count, "was", "were")} never sent again.`,
    });
    tally.addMissing(null, key, last.arrivalMs);
  }
}

/** Whether a send failed and its producer then went on with other records. */
function isGivenUp({ producers, source }: Evidence, send: Send): boolean {
  // Under acks=0 the record is `lost`. In a transaction, the failure aborts the whole transaction.
  if (send.outcome !== "failed" || send.acks === 0 || send.transactionalId !== null) return false;
  const { lastAcknowledgedSendsMs, hasPendingSend } = producers.activityOf(send);
  const hasGoneOn = (partition: number): boolean =>
    (lastAcknowledgedSendsMs.get(partition) ?? -Infinity) > send.resultMs;
  // While a retry waits for its partition to recover, the producer goes on with the other partitions.
  const mayStillRetry = isRetriable(send) && source.endMs - send.resultMs < DELIVERY_TIMEOUT_MS;
  if (mayStillRetry) return hasGoneOn(send.partition) && !hasPendingSend;
  return [...lastAcknowledgedSendsMs.keys()].some(hasGoneOn);
}

function explain(evidence: Evidence, last: Send, wasRetried: boolean): Explanation {
  const fault = faultBehindFailure(evidence, last);
  if (!isRetriable(last)) {
    return {
      fault,
      cause:
        `The request ${describeFailure(last)}, which producers do not retry. The application ` +
        "went on with later records.",
      fix: changeCode(
        "Check the result of every send. When one fails, stop, or keep the record somewhere else.",
      ),
    };
  }
  const attempts = wasRetried
    ? `The producer ran out of retries: its last attempt ${describeFailure(last)}.`
    : `The request ${describeFailure(last)}, and the producer did not retry it.`;
  return {
    fault,
    cause: `${attempts} The application went on with later records.`,
    fix: {
      text:
        "Let the producer retry for longer than a failover takes: raise retries (in kafkajs, " +
        "retry.retries) and delivery.timeout.ms. Check the result of every send.",
      configs: [{ scope: "producer", name: "retries", value: "2147483647" }],
    },
  };
}
