import { FEED_CLIENT_ID } from "../../../timeline/run-events.ts";
import type { RecordedFault } from "../../../timeline/source.ts";
import { type Call, hasFailed, nameOf } from "../processes/calls.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { readSends } from "../evidence/sends.ts";
import type { RunEvidence } from "../findings/check.ts";
import type { Explanation, Findings } from "../findings/findings.ts";
import { generalFix } from "../findings/fix.ts";
import { tallyOfLostInput } from "./missing.ts";
import { faultBehindCall, mainFaultOf } from "../findings/nearby-fault.ts";
import { storingCallOf } from "../findings/writes.ts";

/** Reports that the `--check` command no longer passes. If the cluster has lost fed input, it reports that as `lost` instead. */
export function findWrongOutput(
  evidence: Evidence,
  { wrongOutput, deliveries }: RunEvidence,
  findings: Findings,
): void {
  if (wrongOutput === undefined || addLostInputs(evidence, findings)) return;
  const { lastPassMs, result } = wrongOutput;
  const since = evidence.cluster.faults.filter(({ endMs }) => (endMs ?? Infinity) > lastPassMs);
  const tally = findings.tally({
    kind: "wrong-output",
    severity: "error",
    isEndToEnd: true,
    log: null,
    clientId: null,
    group: null,
    wrongOutput,
    explanation:
      explainLateWrite(evidence, deliveries, lastPassMs) ?? explainByFaults(evidence, since),
  });
  tally.addRanges([], since[0]?.startMs ?? lastPassMs, result.timeMs);
}

/** Looks for an input whose failed write has succeeded only after that of the next input of its partition. */
function explainLateWrite(
  evidence: Evidence,
  deliveries: Deliveries,
  sinceMs: number,
): Explanation | undefined {
  const nextWrites = new Map<number, Call | undefined>();
  for (const input of [...deliveries.offsets.keys()].reverse()) {
    const calls = evidence.activity.callsOf(input);
    const partition = deliveries.partitionOf(input);
    const failed = calls.find(hasFailed);
    const call = storingCallOf({ calls });
    const overtaker = nextWrites.get(partition);
    nextWrites.set(partition, call);
    if (!failed || !call || !overtaker || call.startMs < Math.max(sinceMs, overtaker.timeMs))
      continue;
    return {
      fault: faultBehindCall(evidence, failed),
      cause: { code: "wrong-after-late-write", ...nameOf(failed), error: failed.status },
      fix: generalFix("keep-order"),
      proof: { input, clues: [{ call: failed }, { otherCall: overtaker }, { call }] },
    };
  }
  return undefined;
}

/**
 * Names every scenario since `--check` last passed as a possible cause. An output without ids cannot show which one did the
 * harm.
 */
function explainByFaults(evidence: Evidence, since: readonly RecordedFault[]): Explanation {
  const faults = [...new Set(since.flatMap((fault) => mainFaultOf(evidence, fault) ?? []))];
  const suspects = [...new Set(faults.map(({ scenario, kind }) => scenario ?? kind))];
  const fault = suspects.length === 1 ? (faults[0] ?? null) : null;
  return faults.some(({ kind }) => kind === "application-crash" || kind === "application-restart")
    ? {
        fault,
        cause: { code: "wrong-after-restart", suspects },
        fix: generalFix("state-with-offsets"),
      }
    : {
        fault,
        cause: { code: "wrong-unexplained", suspects },
        fix: generalFix(),
      };
}

/** Reports the feed's acknowledged, non-transactional records that the cluster has lost. Returns whether there are any. */
function addLostInputs(evidence: Evidence, findings: Findings): boolean {
  let hasFound = false;
  readSends(evidence.source, (send, records) => {
    const log = evidence.logs.of(send);
    if (send.clientId !== FEED_CLIENT_ID || send.outcome !== "acknowledged") return;
    if (log === undefined || send.transactionalId !== null) return;
    for (const [index, identity] of records.identities.entries()) {
      if (!evidence.isMissing(send, index, identity)) continue;
      const offset = send.baseOffset + index;
      const tally = tallyOfLostInput(evidence, findings, { log, send, offset });
      tally.addOne(offset, records.keyAt(index), send.arrivalMs);
      hasFound = true;
    }
  });
  return hasFound;
}
