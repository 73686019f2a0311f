import type { Observations, OutputLine } from "../timeline/observations.ts";
import { Coverage } from "./coverage.ts";
import type { Deliveries } from "./deliveries.ts";
import type { CodedDoubt } from "./doubt.ts";
import { Arrivals } from "./evidence/arrivals.ts";
import type { Evidence } from "./evidence/evidence.ts";
import { FatalExits } from "./fatal-exits.ts";
import { Liveness, type LivenessResult } from "./liveness/liveness.ts";
import type { Doubt } from "./types.ts";

/** The last lines of the application's output that traces can quote. */
const MAX_OUTPUT_LINES = 20_000;

/** The results of the checks that read the events of a run. */
export interface CheckedRun {
  readonly liveness: LivenessResult;
  readonly coverage: Coverage;
  readonly fatalExits: FatalExits;
  /** Null if the run has no sink. */
  readonly arrivals: Arrivals | null;
  readonly output: readonly OutputLine[];
  readonly doubts: readonly (Doubt | CodedDoubt)[];
}

/** Passes the saved events of a run to the same checks that have read them live (rule `pure-verdict`). */
export function readRun(evidence: Evidence, observations: Observations): CheckedRun {
  const [check, coverage, fatalExits] = [new Liveness(), new Coverage(), new FatalExits()];
  const output: OutputLine[] = [];
  for (const event of evidence.source.runEvents()) {
    check.read(event);
    coverage.read(event);
    fatalExits.read(event);
    if (event.kind === "output" && output.push(event) >= 2 * MAX_OUTPUT_LINES)
      output.splice(0, MAX_OUTPUT_LINES);
  }
  const { deliveries } = check;
  const arrivals = deliveries.sinks.length === 0 ? null : new Arrivals(evidence, deliveries);
  const liveness = check.result(
    arrivals && {
      arrivedCount: deliveries.hasComeThrough ? deliveries.arrivedCount : 0,
      absentCount: arrivals.absent.length,
      isReadable: arrivals.isFinal && arrivals.gaps.length === 0,
    },
  );
  if (arrivals !== null) arrivals.isFinal &&= liveness.hasRecoveryEnded;
  const doubts = [...liveness.doubts, ...observations.doubts, ...deliveries.doubts()];
  // A run that has ended early has left faults out, but the reason for its end says more than that.
  const hasEndedEarly = doubts.length + liveness.stalls.length > 0;
  return {
    liveness,
    coverage,
    fatalExits,
    arrivals,
    output,
    doubts: [...(hasEndedEarly ? doubts : coverage.doubts()), ...doubtUnchecked(deliveries)],
  };
}

/** Rule `stated-scope`: the brokers cannot see what an application does with its input. */
function doubtUnchecked({ source, sinks }: Deliveries): CodedDoubt[] {
  return source !== null && sinks.length === 0
    ? [{ code: "output-unchecked", source: source.name }]
    : [];
}
