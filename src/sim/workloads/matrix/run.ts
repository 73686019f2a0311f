import type { Offload } from "../../../base/offload.ts";
import { SeededRandom } from "../../../base/random.ts";
import {
  cellName,
  faultOf,
  type GroupTask,
  type RecordGroup,
  topicsOf,
  type TransactionGroup,
} from "../../../lab/matrix/grid.ts";
import {
  type CellRun,
  checkedRun,
  countEach,
  failedRun,
  type GroupRun,
  measureAcks,
} from "../../../lab/matrix/results.ts";
import { allowedAnomalies, anomaliesOf } from "../../../lab/matrix/transactions.ts";
import { createWorld, driveWorld, type WorldRunResult } from "../../cluster/drive.ts";
import { clusterPlanOf, MatrixScenario, type PartitionOutcome } from "./scenario.ts";
import { transactionClusterOf, TransactionMatrixScenario } from "./transaction-scenario.ts";

/** The result of a simulated run, with the hash of its trace. */
export interface SimulatedRun extends GroupRun {
  readonly hash: string;
}

/** Runs a group of cells in a new simulated cluster. */
export function simulateGroup(
  { group, seed, profile }: GroupTask,
  offload: Offload,
): Promise<SimulatedRun> {
  return group.type === "records"
    ? simulateRecords({ group, seed, profile }, offload)
    : simulateTransactions({ group, seed, profile }, offload);
}

async function simulateRecords(
  { group, seed, profile }: GroupTask<RecordGroup>,
  offload: Offload,
): Promise<SimulatedRun> {
  const { kind, startIsr, isElrEnabled } = group;
  const fault = faultOf(kind, seed);
  const topics = topicsOf(group, seed);
  const plan = { profile, startIsr, isElrEnabled, fault, isSlow: seed % 2 === 0, topics };
  const random = new SeededRandom(`matrix-${kind}-${startIsr}-${isElrEnabled}-${seed}`);
  const world = createWorld(clusterPlanOf(plan), random, { offload });
  const scenario = new MatrixScenario(world, plan, random.fork("scenario"));
  const result = await driveWorld(world, random.fork("stalls"), () => scenario.run());
  const cells = topics.map(({ cell, name }) => {
    const outcome = scenario.outcomes.get(name);
    return outcome === undefined
      ? failedRun({ cell, seed, variant: fault.variant, violations: [] })
      : { ...checkedRun({ cell, seed }, outcome), ...countUnacknowledged(outcome) };
  });
  return withFindings(cells, result);
}

async function simulateTransactions(
  { group: { kind, rows }, seed, profile }: GroupTask<TransactionGroup>,
  offload: Offload,
): Promise<SimulatedRun> {
  const [row] = rows;
  const cell = cellName({ row, kind });
  const fault = faultOf(kind, seed);
  const random = new SeededRandom(`matrix-${cell}-${seed}`);
  const world = createWorld(transactionClusterOf(row, { fault, seed, profile }), random, {
    offload,
  });
  const scenario = new TransactionMatrixScenario(world, random.fork("scenario"));
  let run = failedRun({ cell, seed, variant: fault.variant, violations: [] });
  const result = await driveWorld(world, random.fork("stalls"), async () => {
    const outcome = await scenario.run(fault, profile);
    const anomalies = anomaliesOf(outcome);
    const allowed = allowedAnomalies(row, kind);
    run = {
      ...run,
      allowed,
      observed: countEach(anomalies),
      violations: [...new Set(anomalies)]
        .filter((anomaly) => !allowed.includes(anomaly))
        .map((anomaly) => `${anomaly} is not allowed`),
      ...measureAcks(outcome.commits, outcome),
    };
  });
  return withFindings([run], result);
}

/** With acks=0 nothing is guaranteed, so the missing records are only counted. */
function countUnacknowledged({
  config,
  sentCount,
  found,
}: PartitionOutcome): Pick<CellRun, "unacknowledged"> {
  if (config.acks !== 0) return {};
  // The log also ends with one record that the scenario wrote to find the log end.
  return { unacknowledged: { sentCount, missingCount: sentCount - (found.size - 1) } };
}

/** A violated invariant ends the whole run, so it counts against every cell in it. */
function withFindings(
  cells: readonly CellRun[],
  { hash, events, findings }: WorldRunResult,
): SimulatedRun {
  const texts = findings.map(({ rule, detail }) => `${rule}: ${detail}`);
  return {
    hash,
    events,
    cells: cells.map((run) => ({ ...run, violations: [...run.violations, ...texts] })),
  };
}
