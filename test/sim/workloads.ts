import { FINDING_KINDS } from "../../src/audit/checks/results/types.ts";
import { type AuditRunResult, runAuditSeed } from "./workloads/audit/run.ts";
import { underLoad } from "./workloads/data/plan.ts";
import { type DataRunResult, runDataSeed } from "./workloads/data/run.ts";
import { type GroupRunResult, runGroupSeed } from "./workloads/groups/run.ts";
import { type NodeRunResult, runNodeSeed } from "./workloads/node/run.ts";
import { type QuorumRunResult, runQuorumSeed } from "./workloads/quorum/run.ts";
import { emptyCoverage } from "./workloads/share/coverage.ts";
import { runShareSeed, type ShareRunResult } from "./workloads/share/run.ts";
import { runTransactionSeed, type TransactionRunResult } from "./workloads/transactions/run.ts";
import { faultCountOf, type SeedResult, type Workload } from "./run-seeds.ts";

/**
 * `--workload data`: clients produce to and consume from replicated partitions under random faults.
 */
const DATA_WORKLOAD: Workload<DataRunResult> = {
  defaultSeeds: "1-20",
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

/** `--workload load`: the data workload at 500 operations per second. */
const LOAD_WORKLOAD: Workload<DataRunResult> = {
  ...DATA_WORKLOAD,
  defaultSeeds: "1-5",
  run: (options) => runDataSeed({ ...options, plan: (drawn) => underLoad(drawn, 500) }),
};

/** `--workload quorum`: clients change the cluster metadata under random faults. */
const QUORUM_WORKLOAD: Workload<QuorumRunResult> = {
  defaultSeeds: "1-20",
  run: runQuorumSeed,
  describe: (result) => {
    const { nodes } = result.plan;
    const voterCount = nodes.filter(({ isController }) => isController).length;
    return (
      `${nodes.length} nodes, ${voterCount} voters, ${result.voterChangeCount} voter changes, ` +
      `${result.eventCount} events, ${Math.round(result.virtualMs / 1000)} s, ` +
      `${faultCountOf(result)} faults, ${result.epochCount} leaders, ${result.commandCount} commands, ` +
      `${result.ackedCount} changes completed, ${result.unknownCount} with unknown outcome, ` +
      `${result.electionCount} elections, ${result.uncleanStartCount} unclean restarts`
    );
  },
  countsOf: ({ commandCount, ackedCount }) => ({
    commands: commandCount,
    "completed changes": ackedCount,
  }),
};

/** `--workload node`: a single node crashes and loses power while clients produce and consume. */
const NODE_WORKLOAD: Workload<NodeRunResult> = {
  defaultSeeds: "1-100",
  run: runNodeSeed,
  describe: (result) => {
    const { plan, faults, groups } = result;
    const crashes = Object.entries(faults).map(([name, count]) => `${count} ${name}`);
    const loss = plan.mayLose
      ? `, ${result.lostCount} lost (allowed: power loss without fsync)`
      : "";
    return (
      `flush ${plan.flushesEveryBatch ? "1" : "never"}, ${result.eventCount} events, ${crashes.join(", ")}; ` +
      `${result.sentCount} records sent, ${result.ackedCount} acked${loss}; ` +
      `groups: ${groups.generations} generations, ${groups.acked} offsets acked, ` +
      `${groups.rejected} rejected, ${groups.reads} fetched`
    );
  },
  countsOf: ({ ackedCount }) => ({ "acked records": ackedCount }),
};

/** `--workload transactions`: transactional producers and their consumers under random faults. */
const TRANSACTIONS_WORKLOAD: Workload<TransactionRunResult> = {
  defaultSeeds: "1-20",
  run: runTransactionSeed,
  describe: (result) =>
    `${result.plan.nodes.length} nodes, transaction.version=${result.plan.transactionVersion}, ` +
    `${result.eventCount} events, ${Math.round(result.virtualMs / 1000)} s, ` +
    `${faultCountOf(result)} faults, ${result.transactionCount} transactions, ` +
    `${result.committedCount} commits acked, ${result.brokenCount} classic ones hit by KAFKA-17754`,
  countsOf: ({ committedCount }) => ({ "acked commits": committedCount }),
};

/** `--workload groups`: a KIP-848 group changes and migrates while its coordinator fails. */
const GROUPS_WORKLOAD: Workload<GroupRunResult> = {
  defaultSeeds: "1-40",
  run: runGroupSeed,
  describe: (result) =>
    `${result.plan.memberCount} members, ${result.eventCount} events, ` +
    `${Math.round(result.virtualMs / 1000)} s, ${faultCountOf(result)} faults, ` +
    `${result.coverage["partition handed over"]} handovers, ` +
    `${result.coverage["group upgraded"]} upgrades, ${result.coverage["group downgraded"]} downgrades`,
  countsOf: ({ coverage }) => ({ handovers: coverage["partition handed over"] }),
};

/** `--workload share`: a share group consumes while its leaders and both coordinators fail. */
const SHARE_WORKLOAD: Workload<ShareRunResult> = {
  defaultSeeds: "1-50",
  run: runShareSeed,
  describe: (result) => {
    const { plan, coverage } = result;
    const waiver =
      coverage["checks waived after a power loss"] > 0 ? ", waived by a power loss" : "";
    return (
      `${plan.profile} profile, ${plan.memberCount} members, ${result.eventCount} events, ` +
      `${Math.round(result.virtualMs / 1000)} s, ${faultCountOf(result)} faults, ` +
      `${coverage["record delivered"]} deliveries, ${coverage.accept} accepts${waiver}`
    );
  },
  countsOf: ({ coverage }) => ({ accepts: coverage.accept }),
  requiredCoverage: { names: Object.keys(emptyCoverage()), minSeeds: 200 },
};

/** `--workload audit`: the findings of an audit are compared with what the clients know. */
const AUDIT_WORKLOAD: Workload<AuditRunResult> = {
  defaultSeeds: "1-50",
  run: runAuditSeed,
  describe: (result) => {
    const { isSafe, mayLose } = result.plan;
    const compared = Object.entries(result.coverage).filter(([, count]) => count > 0);
    return (
      `${mayLose ? "lossy" : "durable"} cluster, ${isSafe ? "safe" : "careless"} clients, ` +
      `${result.eventCount} events, ${Math.round(result.virtualMs / 1000)} s, ` +
      `${faultCountOf(result)} faults, ${result.storedCount} records stored; ` +
      (compared.map(([kind, count]) => `${count} ${kind}`).join(", ") || "no findings")
    );
  },
  countsOf: ({ storedCount }) => ({ "stored records": storedCount }),
  // The simulation has no --check, no invalid input and no backlog, so it cannot cause these three.
  requiredCoverage: {
    names: FINDING_KINDS.filter(
      (kind) => !["wrong-output", "blocked", "overloaded"].includes(kind),
    ),
    minSeeds: 50,
  },
};

/** The workloads, by the name that `--workload` takes. */
export const WORKLOADS: Readonly<Record<string, Workload<SeedResult>>> = {
  audit: AUDIT_WORKLOAD,
  data: DATA_WORKLOAD,
  groups: GROUPS_WORKLOAD,
  load: LOAD_WORKLOAD,
  node: NODE_WORKLOAD,
  quorum: QUORUM_WORKLOAD,
  share: SHARE_WORKLOAD,
  transactions: TRANSACTIONS_WORKLOAD,
};
