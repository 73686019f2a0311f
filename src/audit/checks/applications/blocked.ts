// The findings about invalid and unusual inputs.
import { type IrregularVariant, isInvalid } from "../../../timeline/variants.ts";
import type { Fix } from "../results/cause.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import type { RunEvidence } from "../findings/check.ts";
import type { Findings } from "../findings/findings.ts";
import { clientFix, generalFix } from "../findings/fix.ts";

/**
 * Reports the blocks that the liveness check has found. A block is a warning by default, but an error at a tombstone in a
 * compacted topic, which every consumer of such a topic must expect.
 */
export function findBlocked(
  evidence: Evidence,
  { blocks, deliveries }: RunEvidence,
  findings: Findings,
): void {
  for (const { input, variant, sign, endMs, isSkipped } of blocks) {
    const log = evidence.logs.ofInput(deliveries, input);
    const offset = deliveries.offsets[input];
    const startMs = deliveries.acceptedMs[input] ?? endMs;
    const isCrashing = evidence.activity.isCrashing(startMs, endMs);
    const isCompacted = variant === "tombstone" && log?.isCompacted === true;
    const tally = findings.tally({
      kind: "blocked",
      severity: isCompacted ? "error" : "warning",
      isEndToEnd: true,
      log,
      clientId: null,
      group: null,
      explanation: {
        fault: null,
        cause: {
          code: "blocked",
          variant,
          sign: isCrashing ? "exits" : sign,
          isSkipped,
          isCompacted,
        },
        fix: fixOf(evidence, log, variant),
      },
    });
    if (log === null || offset === undefined) tally.addId(deliveries.ids[input], null, startMs);
    else tally.addStored([{ first: offset, last: offset }], startMs, endMs);
  }
}

/** Returns the fix for a block. A tombstone needs a null check: it deserializes to null, so no error handler sees it. */
function fixOf(evidence: Evidence, log: LogIndex | null, variant: IrregularVariant): Fix {
  if (variant === "tombstone") return generalFix("handle-tombstones");
  const [reader] = log !== null && isInvalid(variant) ? evidence.consumers.readersOf(log) : [];
  return clientFix(evidence, reader?.clientId ?? null, ["set-aside-invalid"]);
}

/** Warns of each valid, unusual input that the application has dropped. */
export function findPassedOver(
  evidence: Evidence,
  { blocks, arrivals }: RunEvidence,
  findings: Findings,
): void {
  if (arrivals?.isFinal !== true) return;
  const { deliveries } = arrivals;
  const passed = deliveries.irregular.all.filter(
    ({ input }) =>
      deliveries.kindOf(input) === "unusual" &&
      !deliveries.hasArrived(input) &&
      !deliveries.irregular.isHeldUp(input) &&
      (arrivals.unawaited.size === 0 || deliveries.isOvertaken(input)) &&
      !blocks.some((block) => block.input === input),
  );
  for (const { input, variant } of passed) {
    const tally = findings.tally({
      kind: "missing",
      severity: "warning",
      isEndToEnd: true,
      log: evidence.logs.ofInput(deliveries, input),
      clientId: null,
      group: null,
      lastSeen: deliveries.irregular.isCommitted(input) === true ? "fetched" : undefined,
      missingFrom: arrivals.sinksLacking(input).map(({ name }) => name),
      explanation: {
        fault: null,
        cause: { code: "unusual-passed-over", variant },
        fix: generalFix(),
      },
    });
    const offset = deliveries.offsets[input] ?? null;
    const timeMs = deliveries.acceptedMs[input] ?? 0;
    tally.addId(deliveries.ids[input], offset, timeMs);
  }
}
