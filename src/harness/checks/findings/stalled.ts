import type { Observations, Stall } from "../../timeline/observations.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { RunEvidence } from "./check.ts";
import type { Findings, Tally } from "./findings.ts";
import { faultNear } from "./nearby-fault.ts";
import { changeCode, list, quote, records } from "./text.ts";

const RECOVER = changeCode(
  "Find what the process waits for after its last request, for example in a thread dump. After an error " +
    "from which the client does not recover, replace the client or exit. If the process is only slow, raise --recovery-timeout.",
);

const FOLLOW_FAILOVER = changeCode(
  "After a lost connection, refresh the metadata and look up the coordinator again, from any broker. If the client " +
    "library fails to, upgrade it. If the process is only slow, raise --recovery-timeout.",
);

/** Reports the stalls that the run has observed. With final arrivals, `findMissing` counts the pending ids. */
export function findStalled(
  evidence: Evidence,
  { observations, arrivals }: RunEvidence,
  findings: Findings,
): void {
  for (const stall of observations.stalls) {
    const tally = tallyOfStall(evidence, observations, stall, findings);
    if (arrivals?.isFinal !== true || stall.downNode !== undefined)
      tally.count = Math.max(tally.count, stall.count);
    tally.addRanges([], stall.lastProgressMs, stall.endMs);
    tally.steps.push(
      ...(stall.lastRequest === null
        ? []
        : [
            {
              kind: "attempt" as const,
              timeMs: stall.lastRequest.timeMs,
              text: describeLastRequest(stall),
            },
          ]),
      {
        kind: "stall",
        timeMs: stall.lastProgressMs,
        text: `Process ${quote(stall.process)} made progress for the last time.`,
      },
    );
  }
}

/** Returns the finding of a stall. Processes that wait with the same work share one, so that it is counted once. */
export function tallyOfStall(
  evidence: Evidence,
  observations: Observations,
  { pending, topic, group, downNode }: Stall,
  findings: Findings,
): Tally {
  const stalls = observations.stalls.filter(
    (each) =>
      each.pending === pending &&
      each.topic === topic &&
      each.group === group &&
      each.downNode === downNode,
  );
  const lastProgressMs = Math.max(...stalls.map((each) => each.lastProgressMs));
  const seconds = Math.round(
    (Math.max(...stalls.map(({ endMs }) => endMs)) - lastProgressMs) / 1000,
  );
  const names = list(stalls.map((each) => quote(each.process)));
  const clientIds = new Set(stalls.map(({ lastRequest }) => lastRequest?.clientId ?? null));
  const fault =
    faultNear(evidence, lastProgressMs) ??
    evidence.cluster.faults.findLast(({ startMs }) => startMs <= lastProgressMs) ??
    null;
  const where = topic === null ? "" : ` for ${topic}`;
  const cluster =
    downNode === undefined
      ? "the cluster healthy in the end"
      : `node ${downNode} down, although other nodes had taken over from it`;
  return findings.tally({
    kind: "stalled",
    severity: "error",
    isEndToEnd: true,
    log: null,
    clientId: clientIds.size === 1 ? ([...clientIds][0] ?? null) : null,
    group,
    explanation: {
      fault,
      cause: `${stalls.map(describeLastRequest).join(" ")} The brokers cannot see what the application waits for.`,
      fix: downNode === undefined ? RECOVER : FOLLOW_FAILOVER,
    },
    describe: (count) =>
      `${stalls.length === 1 ? "Process" : "Processes"} ${names} made no progress for ${seconds} s, with ` +
      `${count === 0 ? "work" : records(count)} pending${where} and ${cluster}.`,
  });
}

function describeLastRequest({ process, lastRequest }: Stall): string {
  if (lastRequest === null) return `Process ${quote(process)} sent no request.`;
  const { api, errors } = lastRequest;
  const failure =
    errors === null || errors.length === 0 ? "" : `, which failed with ${list(errors)}`;
  return `The last request of process ${quote(process)} was ${api}${failure}.`;
}
