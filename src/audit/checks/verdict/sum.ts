// Computes the report's line "Ids: 100 accepted = 97 arrived + 3 missing". Each accepted input is in exactly one term of
// that sum, so that none can drop out of a report (rule `required-arrives`).
import type { Arrivals } from "../evidence/arrivals.ts";
import type { TalliedFinding, Tally } from "../findings/findings.ts";
import { ABSENCE_TERMS, type AbsenceTerm, type AuditTotals } from "../results/types.ts";

type Sum = Pick<AuditTotals, "accepted" | "arrived" | "alternatives" | "absent" | "apart">;

/** The results of the checks for the inputs of a run that has a sink. */
export interface InputResults {
  readonly arrivals: Arrivals;
  /** For each input that is missing, lost or stalled, the finding that counts it. */
  readonly findingsByInput: ReadonlyMap<number, TalliedFinding>;
}

/** Pairs each input of `talliesByInput` with the one of `findings` that was made from its tally. */
export function inputResultsOf(
  arrivals: Arrivals,
  findings: readonly TalliedFinding[],
  talliesByInput: ReadonlyMap<number, Tally>,
): InputResults {
  const findingsByTally = new Map(findings.map((finding) => [finding.tally, finding]));
  const findingsByInput = new Map<number, TalliedFinding>();
  for (const [input, tally] of talliesByInput) {
    const finding = findingsByTally.get(tally);
    if (finding !== undefined) findingsByInput.set(input, finding);
  }
  return { arrivals, findingsByInput };
}

/** Returns the term of an ordinary, accepted input. Each term needs evidence, and an input without any is `undecided`. */
export function termOf(
  { arrivals, findingsByInput }: InputResults,
  input: number,
): AbsenceTerm | "arrived" {
  const finding = findingsByInput.get(input);
  if (finding !== undefined) return termOfFinding(finding);
  // A record with a shared id may belong to another input, so it is no evidence.
  if (arrivals.shared.has(input)) return "undecided";
  if (arrivals.arrived.has(input)) return "arrived";
  const absence = arrivals.absences.get(input);
  return ABSENCE_TERMS.find((term) => term === absence) ?? "undecided";
}

/** Adds up the inputs of a run by their terms. It splits those that have arrived by their sinks. */
export function sumOf(results: InputResults): Sum {
  const { arrivals } = results;
  const { deliveries } = arrivals;
  const alternatives = deliveries.sinks
    .filter(({ isAlternative }) => isAlternative)
    .map((sink) => ({ sink, count: 0 }));
  const absent = Object.fromEntries(ABSENCE_TERMS.map((term) => [term, 0])) as Record<
    AbsenceTerm,
    number
  >;
  const apart = { invalid: 0, aborted: 0, unusual: 0 };
  let accepted = 0;
  let arrived = 0;
  for (const input of deliveries.ids.keys()) {
    const kind = deliveries.kindOf(input);
    if (kind === "unaccepted") continue;
    if (kind !== "ordinary") {
      apart[kind] += 1;
      continue;
    }
    accepted += 1;
    const term = termOf(results, input);
    if (term === "arrived") {
      const alternative = alternatives.find(({ sink }) => sink.seenCount(input) > 0);
      if (alternative === undefined || arrivals.sinksLacking(input).length === 0) arrived += 1;
      else alternative.count += 1;
    } else absent[term] += 1;
  }
  return {
    accepted,
    arrived,
    alternatives: alternatives.map(({ sink, count }) => ({ sink: sink.name, count })),
    absent,
    apart,
  };
}

/** The loss of an ordinary input is a warning only if a step has forced the unclean election that destroyed it. */
function termOfFinding({ kind, severity }: TalliedFinding): AbsenceTerm {
  if (severity === "known") return "known";
  if (severity === "warning") return "removed";
  return kind === "stalled" ? "stalled" : "missing";
}
