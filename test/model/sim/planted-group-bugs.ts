import type { PlantedBug } from "./planted-quorum-bugs.ts";

/** Bugs in the KIP-848 coordinator that the groups workload must find. */
export const PLANTED_GROUP_BUGS: readonly PlantedBug[] = [
  {
    name: "a partition is assigned before its owner has released it",
    file: "server/group/consumer/reconciliation.ts",
    from: "isOwn || !group.ownedPartitions.has(key)",
    to: "true",
  },
  {
    name: "a heartbeat that omits the owned partitions counts as a revocation",
    file: "server/group/consumer/reconciliation.ts",
    from: "owned === null || owned.some(",
    to: "owned !== null && owned.some(",
  },
  {
    name: "a partition that is being revoked counts as free",
    file: "server/group/shard/consumer-group.ts",
    from: "...assigned.keys(), ...pendingRevocation.keys()",
    to: "...assigned.keys()",
  },
  {
    name: "a member that never revokes is not expelled",
    file: "server/group/consumer/reconciliation.ts",
    from: 'if (value.state === "unrevoked") update.startRebalanceTimeout(memberId);',
    to: "",
  },
  {
    name: "a new coordinator starts no session timers",
    file: "server/group/consumer/members.ts",
    from: "update.renewSession(memberId);",
    to: "",
  },
  {
    name: "an assignment is not sent again after a lost response",
    file: "server/group/consumer/heartbeat.ts",
    from: "mayLackAssignment(update, member, request) ||",
    to: "",
  },
  {
    name: "a commit with an old epoch is accepted for any partition",
    file: "server/group/consumer/offset-validation.ts",
    from: "epoch < memberEpoch && hasOwnedAll",
    to: "epoch < memberEpoch",
  },
  {
    name: "a transactional commit is not fenced by its member epoch",
    file: "server/group/consumer/offset-validation.ts",
    from: "if (epoch === memberEpoch) return null;",
    to: 'if (epoch === memberEpoch || command.kind !== "commit") return null;',
  },
  {
    name: "a new partition does not start a rebalance",
    file: "server/group/shard/topic-catalog.ts",
    from: "${topicId}:${partitions.length}",
    to: "${topicId}",
  },
  {
    name: "a regular expression is not matched against new topics",
    file: "server/group/consumer/subscriptions.ts",
    from: "resolved.version < context.topics.version()",
    to: "false",
  },
  {
    name: "a removed member's target assignment stays in the log",
    file: "server/group/consumer/members.ts",
    from: 'update.write({ kind: "targetAssignment", memberId, value: null });',
    to: "",
  },
  {
    name: "an upgrade forgets the assignments of the classic members",
    file: "server/group/consumer/upgrade.ts",
    from: "assigned: withEpoch(target, epoch),",
    to: "assigned: new Map(),",
  },
];
