import { FEED_CLIENT_ID } from "../../timeline/run-events.ts";
import type { LedgerFault } from "../../timeline/source.ts";
import type { Cause } from "../cause.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { readSends } from "../evidence/sends.ts";
import type { RunEvidence } from "./check.ts";
import type { Findings } from "./findings.ts";
import { generalFix } from "./fix.ts";
import { tallyOfLostInput } from "./missing.ts";
import { mainFaultOf } from "./nearby-fault.ts";

/** Reports that the option `check` no longer passes, or else the inputs whose loss by the cluster explains that. */
export function findWrongOutput(
  evidence: Evidence,
  { wrongOutput }: RunEvidence,
  findings: Findings,
): void {
  if (wrongOutput === undefined || addLostInputs(evidence, findings)) return;
  const { lastPassMs, result } = wrongOutput;
  const since = evidence.cluster.faults.filter(({ endMs }) => (endMs ?? Infinity) > lastPassMs);
  const faults = [...new Set(since.flatMap((fault) => mainFaultOf(evidence, fault) ?? []))];
  const suspects = [...new Set(faults.map(({ scenario, kind }) => scenario ?? kind))];
  const code = causeOf(faults);
  const tally = findings.tally({
    kind: "wrong-output",
    severity: "error",
    isEndToEnd: true,
    log: null,
    clientId: null,
    group: null,
    wrongOutput,
    explanation: {
      fault: suspects.length === 1 ? (faults[0] ?? null) : null,
      cause: { code, suspects },
      fix: generalFix(code === "wrong-without-fault" ? "compare-with-check" : "state-with-offsets"),
    },
  });
  tally.addRanges([], since[0]?.startMs ?? lastPassMs, result.timeMs);
}

function causeOf(faults: readonly LedgerFault[]): Extract<Cause, { suspects: unknown }>["code"] {
  if (faults.length === 0) return "wrong-without-fault";
  return faults.every(({ kind }) => kind === "application-crash" || kind === "application-restart")
    ? "wrong-after-restart"
    : "wrong-unexplained";
}

/** Returns whether the cluster has lost an input that it had acknowledged. */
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
      tally.addMissing(offset, records.keyAt(index), send.arrivalMs);
      hasFound = true;
    }
  });
  return hasFound;
}
