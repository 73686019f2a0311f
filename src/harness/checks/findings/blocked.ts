// The findings about invalid and unusual inputs.
import type { OutputLine } from "../../timeline/run-events.ts";
import { type IrregularVariant, isInvalid } from "../../timeline/variants.ts";
import type { Fix } from "../cause.ts";
import type { Deliveries } from "../deliveries.ts";
import type { Arrivals } from "../evidence/arrivals.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { journeysOf } from "../evidence/journeys.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { TIMES } from "../times.ts";
import type { RunEvidence } from "./check.ts";
import { ERROR_LINE_MS, errorLineIn } from "./error-line.ts";
import type { Explanation, Findings } from "./findings.ts";
import { clientFix, generalFix } from "./fix.ts";
import { Sightings } from "./last-seen.ts";

/** Reports the blocks that the liveness check has found. Every reader of a compacted topic must expect tombstones. */
export function findBlocked(
  evidence: Evidence,
  { blocks, deliveries, output }: RunEvidence,
  findings: Findings,
): void {
  for (const { input, variant, sign, endMs, isSkipped } of blocks) {
    const [log, offset] = [evidence.logs.ofInput(deliveries, input), deliveries.offsets[input]];
    const startMs = deliveries.acceptedMs[input] ?? endMs;
    const isCompacted = variant === "tombstone" && log?.isCompacted === true;
    const line = errorLineIn(linesBetween(output, startMs, endMs));
    const tally = findings.tally({
      kind: "blocked",
      severity: isCompacted ? "error" : "warning",
      isEndToEnd: true,
      log,
      clientId: null,
      group: null,
      explanation: {
        fault: null,
        cause: { code: "blocked", variant, sign, isSkipped, isCompacted, line },
        fix: fixOf(evidence, log, variant),
      },
    });
    if (log === null || offset === undefined) tally.addId(deliveries.ids[input], null, startMs);
    else tally.addStored([{ first: offset, last: offset }], startMs, endMs);
  }
}

/** A deserializer passes a tombstone on as null, so no handler of its errors helps there. */
function fixOf(evidence: Evidence, log: LogIndex | null, variant: IrregularVariant): Fix {
  if (variant === "tombstone") return generalFix("handle-tombstones");
  const [reader] = log !== null && isInvalid(variant) ? evidence.consumers.readersOf(log) : [];
  return clientFix(evidence, reader?.clientId ?? null, ["set-aside-invalid"]);
}

/** Warns of each valid, unusual input that the application has passed over in silence. */
export function findPassedOver(
  evidence: Evidence,
  { blocks, arrivals, output }: RunEvidence,
  findings: Findings,
): void {
  if (arrivals?.isFinal !== true) return;
  const { deliveries } = arrivals;
  const passed = deliveries.irregular.all.filter(
    ({ input, variant, isOvertaken }) =>
      isOvertaken &&
      !isInvalid(variant) &&
      !deliveries.hasArrived(input) &&
      !blocks.some((block) => block.input === input) &&
      !isRejected(evidence, arrivals, output, input),
  );
  for (const { input, variant } of passed) {
    const tally = findings.tally({
      kind: "missing",
      severity: "warning",
      isEndToEnd: true,
      log: evidence.logs.ofInput(deliveries, input),
      clientId: null,
      group: null,
      lastSeen: deliveries.irregular.isCommitted(input) === true ? "committed" : undefined,
      missingFrom: arrivals.sinksLacking(input).map(({ name }) => name),
      explanation: {
        fault: null,
        cause: { code: "unusual-passed-over", variant },
        fix: generalFix("report-rejected"),
      },
    });
    const [offset = null, timeMs = 0] = [deliveries.offsets[input], deliveries.acceptedMs[input]];
    tally.addId(deliveries.ids[input], offset, timeMs);
  }
}

/** Blames a missing input on an irregular one of the same step, unless a fault has followed that. */
export function explainNeighbour(
  { irregular, acceptedMs }: Deliveries,
  input: number,
  otherwise: Explanation,
): Explanation {
  const neighbour = irregular.neighbourOf(input);
  if (neighbour === undefined || otherwise.cause.code === "started-at-end") return otherwise;
  if ((otherwise.fault?.startMs ?? 0) > (acceptedMs[neighbour.step.first] ?? 0)) return otherwise;
  const cause = { code: "dropped-with-irregular", variant: neighbour.variant } as const;
  return { fault: null, cause, fix: generalFix("spare-neighbours") };
}

/** Whether the application has complained about an input, or has written it to a topic such as one for dead letters. */
function isRejected(
  evidence: Evidence,
  arrivals: Arrivals,
  output: readonly OutputLine[],
  input: number,
): boolean {
  const timeMs = arrivals.deliveries.acceptedMs[input] ?? 0;
  const sightings = new Sightings(evidence, arrivals);
  const namesIt = ({ stream, text }: OutputLine): boolean =>
    stream === "stderr" && arrivals.matcher.find(text).includes(input);
  return (
    errorLineIn(linesBetween(output, timeMs, timeMs + ERROR_LINE_MS)) !== null ||
    output.some(namesIt) ||
    [...journeysOf(evidence, arrivals, [input])].some(
      ([, journey]) => sightings.unnamedTopicOf(journey) !== undefined,
    )
  );
}

function linesBetween(output: readonly OutputLine[], acceptedMs: number, endMs: number) {
  return output.filter(
    ({ timeMs }) => acceptedMs - TIMES.recordingLagMs <= timeMs && timeMs <= endMs,
  );
}
