// The invariants on which a pass rests. The findings, the doubts and the sum come from separate code, so a bug in one of them
// shows here as a contradiction.
import { assert, InvariantError } from "../../../base/assert.ts";
import { type CodedDoubt, isAboutWholeRun } from "../findings/doubt.ts";
import { type InputResults, termOf } from "./sum.ts";
import { type Results, verdictOf } from "./verdict.ts";

/**
 * Returns the doubt `run-broke` if the results of the checks contradict each other. It does not throw, so that the run
 * still saves the timeline that reproduces the bug.
 */
export function doubtInvariants(
  results: InputResults | null,
  findings: Results["findings"],
  doubts: readonly CodedDoubt[],
): CodedDoubt[] {
  if (results === null) return [];
  const verdict = verdictOf({ findings, doubts: doubts.filter((each) => !isAboutWholeRun(each)) });
  try {
    assertOneTermEach(results);
    if (verdict === "passed") assertPassIsProven(results);
    return [];
  } catch (error) {
    if (!(error instanceof InvariantError)) throw error;
    return [
      { code: "run-broke", breakdown: { cause: "invariant-violated", error: error.message } },
    ];
  }
}

/** `termOf` takes the first term that applies. That order must not hide a second term. */
function assertOneTermEach({ arrivals, findingsByInput }: InputResults): void {
  const { deliveries, arrived, absences } = arrivals;
  const absent = new Set(arrivals.absent);
  for (const [input, id] of deliveries.ids.entries()) {
    if (deliveries.kindOf(input) !== "ordinary") continue;
    assert(
      [arrived, absences, absent].filter((inputs) => inputs.has(input)).length === 1,
      "an accepted input is exactly one of arrived, absent for a reason, and absent without one",
      () => ({ id }),
    );
    // A stall counts its inputs even if they have arrived afterwards.
    const kind = findingsByInput.get(input)?.kind;
    assert(
      kind === undefined || kind === "stalled" || absent.has(input),
      "only an absent input is reported as missing or lost",
      () => ({ id, kind }),
    );
  }
}

function assertPassIsProven(results: InputResults): void {
  const { deliveries, absent } = results.arrivals;
  assert(deliveries.hasComeThrough, "in a pass, some input has reached every expected sink");
  // An input that was not accepted is in no term, but is required once any sink has it.
  for (const input of absent)
    assert(
      results.findingsByInput.has(input),
      "in a pass, a finding counts each required input that is absent",
      () => ({ id: deliveries.ids[input] }),
    );
  for (const [input, id] of deliveries.ids.entries()) {
    if (deliveries.kindOf(input) !== "ordinary") continue;
    const term = termOf(results, input);
    assert(
      term !== "missing" && term !== "stalled" && term !== "undecided",
      "in a pass, no input is missing, stalled or undecided",
      () => ({ id, term }),
    );
  }
}
