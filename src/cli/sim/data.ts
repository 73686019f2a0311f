import { faultCountOf, type Workload } from "./run-seeds.ts";
import { underLoad } from "../../sim/workloads/data/plan.ts";
import { type DataRunResult, runDataSeed } from "../../sim/workloads/data/run.ts";

/** `npm run sim -- --workload data`. */
export const DATA_WORKLOAD: Workload<DataRunResult> = {
  name: "data",
  run: runDataSeed,
  describe: (result) => {
    const operations = [...result.operations].map(([name, count]) => `${count} ${name}`);
    return (
      `${result.plan.nodes.length} nodes, ${result.eventCount} events, ` +
      `${Math.round(result.virtualMs / 1000)} s, ${faultCountOf(result)} faults, ` +
      `${result.electionCount} elections, ${operations.join(", ")}, ` +
      `${result.acked.length} records acked, ${result.lost.length} of them lost`
    );
  },
  countsOf: ({ ackedOperationCount }) => ({ "acked operations": ackedOperationCount }),
};

/** `npm run sim -- --workload load`: the same with 500 operations a second. */
export const LOAD_WORKLOAD: Workload<DataRunResult> = {
  ...DATA_WORKLOAD,
  name: "load",
  run: (options) => runDataSeed({ ...options, plan: (drawn) => underLoad(drawn, 500) }),
};
