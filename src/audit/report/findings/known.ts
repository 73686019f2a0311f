// The entries of `known` that a report offers for its errors.
import { allowsStep, FAULT_CLASSES, type KnownEntry } from "../../../timeline/known-entry.ts";
import type { Finding } from "../model/types.ts";

/** The note beside an entry. A run that ends at an error, or a race, may spare a step that would show the same bug. */
export const INCOMPLETE_ENTRY_NOTE =
  "This entry may be incomplete: it has only what this run has shown, and the next run may print another.";

/** A text that YAML reads without quotes, and as the same text. */
const PLAIN = /^(?!(?:true|false|null)$)[a-z][\w./+-]*$/i;

/** Returns the lines of YAML that mark a group of errors as known, once the user has filled in the reason. */
export function knownEntriesOf(findings: readonly Finding[]): string[] {
  const all = findings.flatMap(({ severity, signatures = [] }) =>
    severity === "error" ? signatures : [],
  );
  if (all.some(({ after }) => after === undefined)) return [];
  return Array.from(Map.groupBy(all, ({ principle }) => principle).values(), (same) => {
    const sinks = [...new Set(same.flatMap(({ sink }) => sink ?? []))];
    const after = fewestItemsFor([...new Set(same.flatMap((each) => each.after ?? []))]);
    const sink = sinks.length > 1 ? sinks : sinks[0];
    return `- { ${formatEntry({ ...same[0], sink, after })}, reason: "" }`;
  });
}

/** Leaves out `sigterm+dependency` if the harm also occurs after `sigterm` alone, which allows both. */
function fewestItemsFor(steps: readonly string[]): string[] {
  const rankOf = (item: string): number => FAULT_CLASSES.findIndex((kind) => item.startsWith(kind));
  return steps
    .filter((step) => !steps.some((other) => other !== step && allowsStep(other, step)))
    .sort((a, b) => rankOf(a) - rankOf(b));
}

/** Such as `principle: output-first, sink: orders, after: [sigkill]`. */
export function formatEntry({
  principle,
  process,
  sink,
  after,
}: Omit<KnownEntry, "reason">): string {
  return Object.entries({ principle, process, sink, after })
    .flatMap(([key, value]) => (value === undefined ? [] : `${key}: ${formatValue(value)}`))
    .join(", ");
}

function formatValue(value: string | readonly string[]): string {
  if (typeof value !== "string") return `[${value.map(formatValue).join(", ")}]`;
  return PLAIN.test(value) ? value : JSON.stringify(value);
}

/** Returns the reasons in the entries of these findings, or "" if none is known. */
export function knownReasonsOf(findings: readonly Finding[]): string {
  return [...new Set(findings.flatMap(({ knownReason }) => knownReason ?? []))].join("; ");
}
