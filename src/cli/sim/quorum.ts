import { faultCountOf, type Workload } from "./run-seeds.ts";
import { type QuorumRunResult, runQuorumSeed } from "../../sim/workloads/quorum/run.ts";

/** `npm run sim -- --workload quorum`. */
export const QUORUM_WORKLOAD: Workload<QuorumRunResult> = {
  name: "quorum",
  run: runQuorumSeed,
  describe: (result) => {
    const { nodes } = result.plan;
    const voterCount = nodes.filter(({ isController }) => isController).length;
    return (
      `${nodes.length} nodes, ${voterCount} voters, ` +
      `${result.eventCount} events, ${Math.round(result.virtualMs / 1000)} s, ` +
      `${faultCountOf(result)} faults, ${result.epochCount} leaders, ${result.commandCount} commands, ` +
      `${result.answeredCount} changes answered, ${result.unknownCount} not, ` +
      `${result.electionCount} elections, ${result.uncleanStartCount} unclean restarts`
    );
  },
  countsOf: ({ commandCount, answeredCount }) => ({
    commands: commandCount,
    "answered changes": answeredCount,
  }),
};
