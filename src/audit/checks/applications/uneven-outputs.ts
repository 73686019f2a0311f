// Unless the option `outputsPerInput` is set, the number of outputs that an input must have is a guess from the baseline.
// If some inputs have more than others, the others may have lost one, and only the user can tell.
import type { DeliveryDoubt } from "../inputs/deliveries.ts";
import type { Arrivals } from "../evidence/arrivals.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { idHistoriesOf } from "../evidence/id-histories.ts";
import type { SinkOutputs } from "../inputs/outputs.ts";
import type { FindingKind } from "../results/types.ts";
import { explainRepetition } from "../findings/repetition-cause.ts";

/**
 * The share of the inputs that may have a further output without a visible cause. Under faults, a correct application makes
 * a few such duplicates, as an outbox relay does that has failed to mark a row as sent.
 */
const MAX_UNEXPLAINED_SHARE = 0.1;

/** Returns a doubt for each expected sink whose inputs have different numbers of outputs, in the baseline or afterwards. */
export function doubtUnevenOutputs(
  evidence: Evidence,
  arrivals: Arrivals,
  failingKinds: readonly FindingKind[],
): DeliveryDoubt[] {
  const { deliveries } = arrivals;
  return deliveries.expectedSinks
    .filter(({ outputsPerInput }) => outputsPerInput === undefined)
    .flatMap(
      (sink) =>
        deliveries.baselineDoubtOf(sink) ??
        doubtWholeRun(evidence, arrivals, sink, failingKinds) ??
        [],
    );
}

/** Compares the numbers of outputs over the whole run. The baseline misses a slow second output, and a command has no baseline. */
function doubtWholeRun(
  evidence: Evidence,
  arrivals: Arrivals,
  sink: SinkOutputs,
  failingKinds: readonly FindingKind[],
): DeliveryDoubt | undefined {
  const { deliveries } = arrivals;
  const countsOf = (inputs: number[]) => new Set(inputs.map((input) => sink.seenCount(input)));
  const arrived = [...deliveries.ids.keys()].filter(
    (input) =>
      deliveries.kindOf(input) === "ordinary" &&
      !deliveries.repeated.has(input) &&
      sink.seenCount(input) >= sink.requiredCount,
  );
  const minCount = Math.min(...countsOf(arrived));
  const withMore = arrived.filter((input) => sink.seenCount(input) > minCount);
  const doubtAbout = (inputs: number[]): DeliveryDoubt => ({
    code: "uneven-outputs",
    sink: sink.name,
    minCount,
    maxCount: Math.max(...countsOf(inputs)),
  });
  // Without a number from the baseline, no finding reports a duplicate that differs from its original.
  if (sink.shape === null && failingKinds.includes("duplicated") && withMore.length > 0)
    return doubtAbout(withMore);
  const unexplained: number[] = [];
  for (const [input, history] of idHistoriesOf(evidence, arrivals, withMore)) {
    const acceptedMs = deliveries.acceptedMs[input] ?? 0;
    if (explainRepetition(evidence, { input, acceptedMs }, history, sink.topic) === undefined)
      unexplained.push(input);
  }
  if (unexplained.length <= arrived.length * MAX_UNEXPLAINED_SHARE) return undefined;
  return doubtAbout(unexplained);
}
