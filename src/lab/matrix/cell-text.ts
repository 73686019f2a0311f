import { VARIANTS, type Variant, type FaultKind, type Row } from "./cells.ts";
import { expect, type Expectation, type Loss, type Rule } from "./expectation.ts";

/** The rules that a "no loss" cell names: a broker without them would lose records in that cell. */
const NOTABLE_RULES: ReadonlySet<Rule> = new Set([
  "flush-on-followers",
  "restart-fencing",
  "strict-min-isr",
  "repair-from-replica",
  "local-loss-stays-local",
  "best-log-election",
]);
const LOSS_ORDER: readonly Loss[] = [
  "unreplicated-tail",
  "unsynced",
  "unclean-election",
  "corrupt-only-copy",
  "deposed-leader-ack",
];

/**
 * Returns the combined expectation of all configurations of a row, under one variant of a fault.
 */
export function expectationOf(row: Row, kind: FaultKind, variant: Variant): Expectation {
  const all = row.configs.map((config) => expect(config, row.startIsr, { kind, variant }));
  return {
    allowed: LOSS_ORDER.filter((loss) => all.some(({ allowed }) => allowed.includes(loss))),
    bound: all.map(({ bound }) => bound).find((bound) => bound !== null) ?? null,
    availability: all.some(({ availability }) => availability === "stops") ? "stops" : "continues",
    rules: [...new Set(all.flatMap(({ rules }) => rules))],
  };
}

/** Formats a cell's expected outcome as it appears in the tables of docs/guide/durability.md. */
export function cellText(row: Row, kind: FaultKind): string {
  if (row.configs.every(({ acks }) => acks === 0)) return "no guarantee";
  const variants = VARIANTS[kind].map((variant) => ({
    variant,
    ...expectationOf(row, kind, variant),
  }));
  const [usual, ...others] = variants;
  if (usual === undefined) return "";
  const isStopped = variants.some(
    ({ allowed, availability }) => allowed.length === 0 && availability === "stops",
  );
  const extraLosses = new Map<Loss, Variant[]>();
  for (const { variant, allowed } of others) {
    for (const loss of allowed.filter((each) => !usual.allowed.includes(each))) {
      extraLosses.set(loss, [...(extraLosses.get(loss) ?? []), variant]);
    }
  }
  const clean = { ...row, configs: row.configs.filter((each) => !each.isUncleanElectionEnabled) };
  const conditions = [...extraLosses].map(([loss, when]) => {
    const isUncleanOnly =
      clean.configs.length > 0 &&
      when.every((variant) => !expectationOf(clean, kind, variant).allowed.includes(loss));
    return `${loss} if ${isUncleanOnly ? "unclean=on and " : ""}${conditionText(when)}`;
  });
  return [outcomeText(usual, isStopped), ...conditions].join("; ");
}

function outcomeText({ allowed, bound, rules }: Expectation, isStopped: boolean): string {
  if (allowed.length > 0) {
    return allowed
      .map((loss) => (loss === "unsynced" && bound !== null ? `${loss} (within flush.ms)` : loss))
      .join(" + ");
  }
  const notable = rules.filter((rule) => NOTABLE_RULES.has(rule));
  const text = isStopped ? "no loss, writes stop" : "no loss";
  return notable.length === 0 ? text : `${text} (${notable.join(", ")})`;
}

function conditionText(variants: readonly Variant[]): string {
  if (variants.length === 2) return "the leader stays down";
  return variants[0] === "not replicated" ? "only the leader had the batch" : variants.join();
}
