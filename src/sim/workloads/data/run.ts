import type { Offload } from "../../../base/offload.ts";
import { SeededRandom } from "../../../base/random.ts";
import type { Report } from "../../../lab/checker/report.ts";
import { type DrivenWorld, driveWorld } from "../../cluster/drive.ts";
import { ClusterWorld } from "../../cluster/world.ts";
import { Trace } from "../../runtime/trace.ts";
import type { AckedRecord } from "./history.ts";
import { type DataPlan, planOf } from "./plan.ts";
import { DataScenario, type DataScript } from "./scenario.ts";

export interface DataRunOptions {
  readonly seed: number;
  readonly offload: Offload;
  readonly keepsLines?: boolean;
  /** What the run stands for, from what the seed has drawn; default: just that. */
  readonly plan?: (drawn: DataPlan) => DataPlan;
  /** What goes wrong; default: faults by chance. */
  readonly script?: DataScript;
}

export interface DataRunResult extends DrivenWorld {
  readonly seed: number;
  readonly plan: DataPlan;
  /** How long faults went on. */
  readonly faultyMs: number;
  readonly faults: Readonly<Record<string, number>>;
  /** Produces that were acked, with acks 1 or all. */
  readonly ackedOperationCount: number;
  readonly acked: readonly AckedRecord[];
  /** Acked, and not there when all was well again: with `mayLose` no finding. */
  readonly lost: readonly AckedRecord[];
  /** By kind and outcome. */
  readonly operations: ReadonlyMap<string, number>;
  /** What the history checker says; null: the run has not come so far. */
  readonly report: Report | null;
}

/** Runs the data workload in a world of its own. The same seed, plan and script give the same result. */
export async function runDataSeed(options: DataRunOptions): Promise<DataRunResult> {
  const { seed, offload, script = null } = options;
  const random = new SeededRandom(`data-${seed}`);
  const drawn = planOf(random.fork("plan"));
  const plan = options.plan?.(drawn) ?? drawn;
  const trace = new Trace({ keepsLines: options.keepsLines ?? false });
  const world = new ClusterWorld({ random: random.fork("world"), offload, trace }, plan);
  const scenario = new DataScenario(world, plan, random.fork("scenario"));
  const driven = await driveWorld(world, random.fork("stalls"), () => scenario.run(script));
  const { history, report, faultyMs, faults } = scenario;
  return {
    ...driven,
    seed,
    plan,
    faultyMs,
    report,
    faults: Object.fromEntries(faults.counts),
    ackedOperationCount: history.ackedOperationCount,
    acked: history.acked,
    lost: report === null ? [] : history.lost(),
    operations: history.counts,
  };
}
