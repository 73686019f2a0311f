// Rule `required-arrives`: each accepted input is in exactly one term of a sum, so that none can drop out of a report.
import type { Arrivals } from "./evidence/arrivals.ts";
import type { TalliedFinding, Tally } from "./findings/findings.ts";
import { ABSENCE_TERMS, type AbsenceTerm, type AuditTotals } from "./types.ts";

type Sum = Pick<AuditTotals, "accepted" | "arrived" | "alternatives" | "absent" | "apart">;

/** Adds up the inputs of a run. `talliesByInput` has the inputs that one of `findings` counts. */
export function sumOf(
  arrivals: Arrivals,
  findings: readonly TalliedFinding[],
  talliesByInput: ReadonlyMap<number, Tally>,
): Sum {
  const { deliveries, absences } = arrivals;
  const termsByTally = new Map(findings.map((finding) => [finding.tally, termOf(finding)]));
  const doubtful = new Set([...arrivals.absent, ...arrivals.shared]);
  const absenceTermOf = (input: number): AbsenceTerm | undefined => {
    const tally = talliesByInput.get(input);
    const absence = absences.get(input);
    if (tally !== undefined) return termsByTally.get(tally);
    if (absence === "held-up" || absence === "unread" || doubtful.has(input)) return "undecided";
    return absence;
  };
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
    const term = absenceTermOf(input);
    const alternative = alternatives.find(({ sink }) => sink.seenCount(input) > 0);
    if (term !== undefined) absent[term] += 1;
    else if (alternative !== undefined && arrivals.sinksLacking(input).length > 0)
      alternative.count += 1;
    else arrived += 1;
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
function termOf({ kind, severity }: TalliedFinding): AbsenceTerm {
  if (severity === "known") return "known";
  if (severity === "warning") return "removed";
  return kind === "stalled" ? "stalled" : "missing";
}
