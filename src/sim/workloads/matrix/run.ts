import { must } from "../../../base/assert.ts";
import type { Offload } from "../../../base/offload.ts";
import { SeededRandom } from "../../../base/random.ts";
import {
  type Variant,
  VARIANTS,
  type FaultKind,
  type Row,
  type StartIsr,
  topicOf,
} from "../../../lab/matrix/cells.ts";
import { checkRun, type CheckResult } from "../../../lab/matrix/check-run.ts";
import { createWorld, driveWorld } from "../../cluster/drive.ts";
import {
  clusterPlanOf,
  type ColumnPlan,
  MatrixScenario,
  type PartitionOutcome,
} from "./scenario.ts";

/**
 * The cells that one simulated cluster runs together: one fault, and all rows with the same initial
 * state.
 */
export interface Column {
  readonly kind: FaultKind;
  readonly startIsr: StartIsr;
  readonly isElrEnabled: boolean;
  readonly rows: readonly Row[];
}

/** The checked outcome of one row in one run. */
export interface CellRun extends CheckResult {
  readonly row: Row;
  readonly outcome: PartitionOutcome;
}

/** The result of running a column with one seed. */
export interface ColumnRun {
  readonly column: Column;
  readonly variant: Variant;
  readonly seed: number;
  readonly hash: string;
  readonly eventCount: number;
  readonly cells: readonly CellRun[];
  /** Invariant violations that do not belong to a single cell. */
  readonly findings: readonly string[];
  readonly events: readonly string[];
}

/** Runs a column in a new simulated cluster. The same seed always gives the same result. */
export async function runColumn(
  column: Column,
  seed: number,
  offload: Offload,
): Promise<ColumnRun> {
  const { kind, startIsr, isElrEnabled } = column;
  const plan = planOf(column, seed);
  const random = new SeededRandom(`matrix-${kind}-${startIsr}-${isElrEnabled}-${seed}`);
  const world = createWorld(clusterPlanOf(plan), random, { offload });
  const scenario = new MatrixScenario(world, plan, random.fork("scenario"));
  const { hash, eventCount, events, findings } = await driveWorld(
    world,
    random.fork("stalls"),
    () => scenario.run(),
  );
  const cells = column.rows.flatMap((row) => {
    const outcome = scenario.outcomes.get(topicOf(row));
    return outcome === undefined ? [] : [{ row, outcome, ...checkRun(outcome) }];
  });
  return {
    column,
    variant: plan.fault.variant,
    seed,
    hash,
    cells,
    findings: findings.map(({ rule, detail }) => `${rule}: ${detail}`),
    eventCount,
    events,
  };
}

/**
 * Plans a run. Consecutive seeds rotate through the fault's variants, then through each row's
 * configurations.
 */
function planOf({ kind, startIsr, isElrEnabled, rows }: Column, seed: number): ColumnPlan {
  const variants: readonly Variant[] = VARIANTS[kind];
  const seedIndex = seed - 1;
  const variantIndex = seedIndex % variants.length;
  const variant = must(variants[variantIndex], "a fault must have a variant");
  const topics = rows.map((row) => {
    const possible = row.configs.filter((each) => each.isElrEnabled === isElrEnabled);
    // The later variants mostly need an unclean election to lose records, so start with the last
    // configuration, which enables it.
    const first = variantIndex > 0 ? possible.length - 1 : 0;
    const index = (first + Math.floor(seedIndex / variants.length)) % possible.length;
    return { name: topicOf(row), config: must(possible[index], "a row must have a configuration") };
  });
  return { startIsr, isElrEnabled, fault: { kind, variant }, isSlow: seed % 2 === 0, topics };
}
