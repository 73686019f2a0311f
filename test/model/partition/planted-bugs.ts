import type { PlantedBug } from "../sim/planted-quorum-bugs.ts";
import type { SearchName } from "./searches.ts";

/** Bugs that a search must find. All but the last four were once in the broker. */
export const PLANTED_ELECTION_BUGS: readonly (PlantedBug & { readonly search: SearchName })[] = [
  {
    name: "the best-log election stops waiting for a candidate at its deadline",
    search: "power-loss",
    file: "server/controller/best-log.ts",
    from: "isUnclean: isDeadlinePassed && rules.isUncleanElectionEnabled,",
    to: "isUnclean: isDeadlinePassed,",
  },
  {
    name: "an offline log is left out although no intact log is known to be complete",
    search: "offline-log",
    file: "server/controller/best-log.ts",
    from: "if (!completeReplicas.some(isIntact)) return 1;",
    to: "",
  },
  {
    name: "records that are not fsynced count in a best-log election",
    search: "power-loss",
    file: "replica/partition/log-ends.ts",
    from: "log.maxSafeEndOffset",
    to: "log.logEndOffset",
  },
  {
    name: "a reassignment may leave a single copy",
    search: "wide-reassignment",
    file: "server/controller/core/partition-change.ts",
    from: "(rules.switches.reassignsBelowMinIsr || meetsMinIsr(kept, staying, rules))",
    to: "true",
  },
  {
    name: "a reassignment can be cancelled while the ISR is empty",
    search: "wide-reassignment",
    file: "server/controller/partition-reassignments.ts",
    from: "[...copies, ...lastKnownElr].every(isOld)",
    to: "isr.length === 0",
  },
  {
    name: "a change of min ISR forgets the other copies",
    search: "higher-min-isr",
    file: "server/controller/alter-configs.ts",
    from: "(isr.length >= minIsr || switches.clearsElrBelowMinIsr)",
    to: "true",
  },
  {
    name: "a change of min ISR forgets which candidates are complete",
    search: "higher-min-isr",
    file: "server/controller/alter-configs.ts",
    from: "...(completeReplicas.length > 0 && { completeReplicas }),",
    to: "",
  },
  {
    name: "a replica stays a candidate when an elected leader can commit without it",
    search: "lower-min-isr",
    file: "server/controller/core/partition-change.ts",
    from: "lastKnownElr: [], completeReplicas: []",
    to: "lastKnownElr: elected.lastKnownElr, completeReplicas: []",
  },
  {
    name: "a leader whose log has no epoch accepts a follower of any epoch",
    search: "log-start",
    file: "replica/partition/reconcile.ts",
    from: "startsInGap ? firstEpoch",
    to: "startsInGap ? log.earliestLeaderEpoch",
  },
  {
    name: "a follower whose log has no epoch keeps its log start offset after an unclean election",
    search: "forced-election",
    file: "replica/partition/reconcile.ts",
    from: "fetchOffset > logStartOffset && !isElectable",
    to: "false",
  },
  {
    name: "a replica joins the ISR with a stale broker epoch",
    search: "late-proposal",
    file: "server/controller/alter-partition.ts",
    from: "if (broker?.brokerEpoch !== brokerEpoch) return false;",
    to: "",
  },
  {
    name: "a proposal with a stale partition epoch is accepted",
    search: "late-proposal",
    file: "server/controller/alter-partition.ts",
    from: 'if (partitionEpoch < partition.partitionEpoch) return "INVALID_UPDATE_VERSION";',
    to: "",
  },
  {
    name: "the high watermark advances below min ISR",
    search: "kill",
    file: "replica/partition/high-watermark.ts",
    from: "if (!hasEnoughInsyncReplicas(sizes)) return highWatermark;",
    to: "",
  },
  {
    name: "a controlled shutdown hands over to a replica that is out of sync",
    search: "controlled-shutdown",
    file: "server/controller/fencing/operations.ts",
    from: '{ isr: partition.isr.filter((id) => id !== brokerId), election: { kind: "clean" } }',
    to: '{ isr: partition.replicas.filter((id) => id !== brokerId), election: { kind: "clean" } }',
  },
];
