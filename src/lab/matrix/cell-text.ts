// Describes expected and observed outcomes in words, for the terminal, the HTML page and the guide.
import { must } from "../../base/assert.ts";
import type { Profile } from "../../server/config/profiles.ts";
import { type CellFaultKind, type Row, type Variant, VARIANTS } from "./cells.ts";
import { expect, type Expectation, type Loss, LOSSES } from "./expectation.ts";
import type { Cell } from "./grid.ts";
import { type CellReport, type CellRun, hasLoss } from "./results.ts";
import { allowedAnomalies, ANOMALIES, type Anomaly } from "./transactions.ts";

/** The configurations of a row, or a single one, with the ISR size at the time of the fault. */
type Situation = Pick<Row, "configs" | "startIsr">;

// Object.keys loses the type of the keys.
const LOSS_ORDER = Object.keys(LOSSES) as readonly Loss[];
const NAMES: Readonly<Record<Loss | Anomaly, string>> = { ...LOSSES, ...ANOMALIES };

/** Describes a cell's expected outcome. */
export function cellText({ row, kind }: Cell, profile: Profile): string {
  if ("configs" in row) return expectedText(row, kind, profile);
  const anomalies = allowedAnomalies(row, kind).map((anomaly) => ANOMALIES[anomaly]);
  return anomalies.join(", ") || "atomic and durable";
}

/** Returns whether a cell may lose records under any variant of its fault. */
export function guaranteeOf({ row, kind }: Cell, profile: Profile): CellReport["guarantee"] {
  if (!("configs" in row)) return allowedAnomalies(row, kind).length > 0 ? "may-lose" : "keeps-all";
  if (row.configs.every(({ acks }) => acks === 0)) return "none";
  const mayLose = expectationsOf(row, kind, profile).some(({ allowed }) => allowed.length > 0);
  return mayLose ? "may-lose" : "keeps-all";
}

/** Describes the outcome of a fault's mildest variant, and then what the other variants add. */
export function expectedText(situation: Situation, kind: CellFaultKind, profile: Profile): string {
  if (situation.configs.every(({ acks }) => acks === 0)) return "no guarantee";
  const variants = expectationsOf(situation, kind, profile);
  const usual = must(variants[0], "a fault must have a variant");
  const isStopped = variants.some(
    ({ allowed, availability }) => allowed.length === 0 && availability === "stops",
  );
  const configs = situation.configs.filter((each) => !each.isUncleanElectionEnabled);
  const ifClean = expectationsOf({ ...situation, configs }, kind, profile);
  const conditions = LOSS_ORDER.filter((loss) => !usual.allowed.includes(loss)).flatMap((loss) => {
    const when = variants.filter(({ allowed }) => allowed.includes(loss));
    if (when.length === 0) return [];
    const isUncleanOnly =
      configs.length > 0 && !ifClean.some(({ allowed }) => allowed.includes(loss));
    const condition = conditionText(when.map(({ variant }) => variant));
    return `loses ${LOSSES[loss]} if ${isUncleanOnly ? "unclean election is on and " : ""}${condition}`;
  });
  return [outcomeText(usual, isStopped), ...conditions].join("; ");
}

/** Describes what the runs of a cell lost, such as "lost 24 records not fsynced in 2 of 3 runs". */
export function observedText(runs: readonly CellRun[]): string {
  const sum = (countOf: (run: CellRun) => number | undefined): number =>
    runs.reduce((total, run) => total + (countOf(run) ?? 0), 0);
  if (runs.every(({ timeline }) => timeline === null)) return "the run failed";
  const sentCount = sum(({ unacknowledged }) => unacknowledged?.sentCount);
  if (sentCount > 0) {
    return `${sum(({ unacknowledged }) => unacknowledged?.missingCount)} of ${sentCount} sent records missing`;
  }
  const runCount = countText(runs.length, "run");
  const losingCount = runs.filter(hasLoss).length;
  if (losingCount === 0) {
    return `all ${sum(({ ackedCount }) => ackedCount)} acks kept in ${runCount}`;
  }
  const counts = Object.entries(NAMES).flatMap(([name, text]) => {
    // Object.entries loses the type of the keys.
    const count = sum(({ observed }) => observed[name as Loss | Anomaly]);
    return count === 0 ? [] : `${text} (${count})`;
  });
  const verb = runs.some(({ lostOffsets }) => lostOffsets.length > 0) ? "lost " : "";
  return `${verb}${counts.join(", ")} in ${losingCount} of ${runCount}`;
}

/** Formats a count with its noun, such as "1 run" or "3 runs". */
export function countText(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Returns, for each variant of a fault, the combined expectation of all configurations. */
function expectationsOf({ configs, startIsr }: Situation, kind: CellFaultKind, profile: Profile) {
  return VARIANTS[kind].map((variant) => {
    const all = configs.map((config) => expect(config, startIsr, { kind, variant }, profile));
    return {
      variant,
      allowed: LOSS_ORDER.filter((loss) => all.some(({ allowed }) => allowed.includes(loss))),
      bound: all.map(({ bound }) => bound).find((bound) => bound !== null) ?? null,
      availability: all.some(({ availability }) => availability === "stops")
        ? "stops"
        : "continues",
    };
  });
}

function outcomeText(
  { allowed, bound }: Pick<Expectation, "allowed" | "bound">,
  isStopped: boolean,
): string {
  if (allowed.length === 0) return isStopped ? "no loss, writes stop" : "no loss";
  const limitOf = (loss: Loss): string => {
    if (loss === "not-fsynced" && bound === "flush interval") return " (up to flush.ms)";
    return loss === "acked-by-deposed-leader" && bound === "lease" ? " (until its lease ends)" : "";
  };
  return `loses ${allowed.map((loss) => LOSSES[loss] + limitOf(loss)).join(" and ")}`;
}

function conditionText(variants: readonly Variant[]): string {
  if (variants.length === 2) return "the leader stays down";
  return variants[0] === "not replicated" ? "only the leader had the batch" : variants.join();
}
