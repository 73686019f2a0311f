import type { Offload } from "../../../base/offload.ts";
import { SeededRandom } from "../../../base/random.ts";
import { Trace } from "../../runtime/trace.ts";
import { type DrivenWorld, driveWorld } from "../../cluster/drive.ts";
import { type QuorumPlan, planOf } from "./plan.ts";
import { QuorumScenario } from "./scenario.ts";
import { ClusterWorld } from "../../cluster/world.ts";

export interface QuorumRunOptions {
  readonly seed: number;
  readonly offload: Offload;
  readonly keepsLines?: boolean;
}

export interface QuorumRunResult extends DrivenWorld {
  readonly seed: number;
  readonly plan: QuorumPlan;
  /** How long faults went on. */
  readonly faultyMs: number;
  readonly commandCount: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly epochCount: number;
  readonly answeredCount: number;
  readonly unknownCount: number;
  readonly uncleanStartCount: number;
}

/** Runs the workload of several nodes in a world of its own. The same seed gives the same result. */
export async function runQuorumSeed(options: QuorumRunOptions): Promise<QuorumRunResult> {
  const { seed, offload } = options;
  const random = new SeededRandom(`quorum-${seed}`);
  const plan = planOf(random.fork("plan"));
  const trace = new Trace({ keepsLines: options.keepsLines ?? false });
  const world = new ClusterWorld({ random: random.fork("world"), offload, trace }, plan);
  const scenario = new QuorumScenario(world, plan, random.fork("scenario"));
  const driven = await driveWorld(world, random.fork("stalls"), () => scenario.run());
  return {
    ...driven,
    seed,
    plan,
    faultyMs: scenario.faultyMs,
    commandCount: world.reference.commandCount,
    faults: Object.fromEntries(scenario.faults),
    epochCount: world.wire.epochCount,
    answeredCount: scenario.history.answeredCount,
    unknownCount: scenario.history.unknownCount,
    uncleanStartCount: world.images.uncleanStartCount,
  };
}
