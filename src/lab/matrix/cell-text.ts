import { COURSES, type Course, type FaultKind, type Row } from "./cells.ts";
import { expect, type Expectation, type Loss, type Rule } from "./expectation.ts";

/** The rules that a "no loss" cell names: a broker without them would lose records in that cell. */
const NOTABLE_RULES: ReadonlySet<Rule> = new Set(["R4", "R5", "R6", "R10", "R11"]);
const LOSS_ORDER: readonly Loss[] = ["T", "W", "B", "D", "Z"];

/**
 * Returns the combined expectation of all configurations of a row, under one variant of a fault.
 */
export function expectationOf(row: Row, kind: FaultKind, course: Course): Expectation {
  const all = row.settings.map((settings) => expect(settings, row.startIsr, { kind, course }));
  return {
    allowed: LOSS_ORDER.filter((loss) => all.some(({ allowed }) => allowed.includes(loss))),
    bound: all.map(({ bound }) => bound).find((bound) => bound !== null) ?? null,
    availability: all.some(({ availability }) => availability === "stops") ? "stops" : "goes on",
    rules: [...new Set(all.flatMap(({ rules }) => rules))],
  };
}

/** Formats a cell's expected outcome as it appears in the tables of docs/guide/durability.md. */
export function cellText(row: Row, kind: FaultKind): string {
  if (row.settings.every(({ acks }) => acks === 0)) return "n/a";
  const courses = COURSES[kind].map((course) => ({ course, ...expectationOf(row, kind, course) }));
  const [usual, ...others] = courses;
  if (usual === undefined) return "";
  const isStopped = courses.some(
    ({ allowed, availability }) => allowed.length === 0 && availability === "stops",
  );
  const extraLosses = new Map<Loss, Course[]>();
  for (const { course, allowed } of others) {
    for (const loss of allowed.filter((each) => !usual.allowed.includes(each))) {
      extraLosses.set(loss, [...(extraLosses.get(loss) ?? []), course]);
    }
  }
  const conditions = [...extraLosses].map(([loss, when]) => `${loss} if ${conditionText(when)}`);
  return [outcomeText(usual, isStopped), ...conditions].join("; ");
}

function outcomeText({ allowed, bound, rules }: Expectation, isStopped: boolean): string {
  if (allowed.length > 0) {
    return allowed.map((loss) => (loss === "W" && bound !== null ? "W≤T" : loss)).join("+");
  }
  const owed = rules.filter((rule) => NOTABLE_RULES.has(rule));
  const zero = isStopped ? "0s" : "0";
  return owed.length === 0 ? zero : `${zero}* ${owed.join(" ")}`;
}

function conditionText(courses: readonly Course[]): string {
  if (courses.length === 2) return "the leader stays down";
  switch (courses[0]) {
    case "just F1 returns":
    case "just F2 returns":
      return courses[0];
    default:
      return "only the leader had the batch";
  }
}
