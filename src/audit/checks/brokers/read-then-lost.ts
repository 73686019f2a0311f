import type { VanishedDeliveries } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Findings, Tally } from "../findings/findings.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { explainLoss, severityOfLoss } from "./loss-cause.ts";
import { OffsetSet } from "../evidence/offset-set.ts";
import type { OffsetRange } from "../results/types.ts";

/** Finds the records that a consumer received and the log no longer has. It runs after `findLost`. */
export function findReadThenLost(evidence: Evidence, log: LogIndex, findings: Findings): void {
  const lost = findings.talliesOf(log, "lost");
  for (const { clientId, vanished } of evidence.consumers.readersOf(log)) {
    for (const deliveries of vanished.values()) {
      const { nodeId, startMs, endMs } = deliveries;
      const ranges = unexcused(log, deliveries, lost);
      const offset = ranges[0]?.first;
      if (offset === undefined) continue;
      const tally = findings.tally({
        kind: "read-then-lost",
        severity: severityOfLoss(evidence, log, endMs),
        log,
        clientId,
        group: null,
        explanation: explainLoss(evidence, { log, offset, nodeId, timeMs: endMs, acks: -1 }),
      });
      tally.addRanges(ranges, startMs, endMs);
      // The ledger has no keys for a fetch, but it has them for the same records as they were sent.
      for (const sample of lost.flatMap(({ missingKeys }) => missingKeys)) {
        const at = sample.offset ?? -1;
        if (ranges.some(({ first, last }) => first <= at && at <= last))
          tally.addKey(at, sample.key);
      }
    }
  }
}

/**
 * Returns the offsets of the records that were fetched and are gone from the log, unless retention or an aborted
 * transaction can explain that.
 */
function unexcused(
  log: LogIndex,
  deliveries: VanishedDeliveries,
  lost: readonly Tally[],
): OffsetRange[] {
  const retained = deliveries.offsets.within({ first: log.retainedFrom(), last: Infinity });
  if (!deliveries.isTransactional) return retained;
  // Only a `lost` finding shows that the transaction of a vanished record was committed.
  const committed = new OffsetSet();
  for (const { offsets } of lost) committed.addAll(offsets.ranges());
  return retained.flatMap((range) => committed.within(range));
}
