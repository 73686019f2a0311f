import type { PlantedBug } from "./planted-quorum-bugs.ts";

/**
 * Replication bugs that the data workload must find. A bug that breaks a rule of
 * docs/internals/durability-rules.md starts with the rule's name.
 */
export const PLANTED_DATA_BUGS: readonly PlantedBug[] = [
  {
    name: "R1: acks=1 is given before the record is written",
    file: "replica/partition/acks.ts",
    from: "return kind === -1 ? marks.highWatermark : marks.log.safeEndOffset;",
    to: "return kind === -1 ? marks.highWatermark : marks.log.logEndOffset;",
  },
  {
    name: "R2: a follower keeps what its leader has not",
    file: "replica/partition/reconcile.ts",
    from: "if (epoch < lastFetchedEpoch || endOffset < fetchOffset) {",
    to: "if (epoch < -5) {",
  },
  {
    name: "R3: acks=all is given when the leader has it",
    file: "replica/partition/acks.ts",
    from: "return kind === -1 ? marks.highWatermark : marks.log.safeEndOffset;",
    to: "return marks.log.safeEndOffset;",
  },
  {
    name: "R4: a follower counts as safe what is only written",
    file: "replica/partition/followed-partition.ts",
    from: "return Math.min(this.#log.safeEndOffset, this.#gapOffset ?? Infinity);",
    to: "return this.#log.writtenEndOffset;",
  },
  {
    name: "R5: an unclean restart costs no place in the ISR",
    file: "server/controller/broker-registration.ts",
    from: "if (isClean && !isLost) return null;",
    to: "if (!isLost) return null;",
  },
  {
    name: "R6: the high watermark moves with too small an ISR",
    file: "replica/partition/high-watermark.ts",
    from: "if (!hasEnoughInsyncReplicas(sizes)) return highWatermark;",
    to: "",
  },
  {
    name: "R7: an unclean election where none is allowed",
    file: "server/controller/leader-election.ts",
    from: '(isUncleanElectionEnabled && election.kind === "online" && !isAwaited);',
    to: 'election.kind === "online";',
  },
  {
    name: "R8: a leader goes by the ISR that it has asked for",
    file: "replica/partition/isr-state.ts",
    from: "    this.#isAsking = true;\n",
    to:
      "    this.#isAsking = true;\n" +
      "    this.#committed = { ...this.#committed, isr: members.map(({ brokerId }) => brokerId) };\n",
  },
  {
    name: "R9: a failed sync is taken for a good one",
    file: "storage/log/writer.ts",
    from: "(one.isFinishable ? one.finish() : one.datasync())",
    to: "(one.isFinishable ? one.finish() : one.datasync()).catch(() => undefined)",
  },
  {
    name: "R10: nobody looks at the checksums of what is read from the disk",
    file: "storage/segment/batch-reader.ts",
    from: 'if (!isBatchCrcValid(bytes, at)) return "the checksum of a batch is wrong";',
    to: "",
  },
  {
    name: "R11: the worst log leads",
    file: "server/controller/best-log.ts",
    from: "(isGreater(other, known) ? other : known)",
    to: "(isGreater(other, known) ? known : other)",
  },
  {
    name: "R12: a controller counts its own log before it is synced",
    file: "raft/core/leader.ts",
    from: "? log.flushedEndOffset",
    to: "? log.endOffset",
  },
  {
    name: "R15: a leader needs nobody to know it",
    file: "server/peers/replication.ts",
    from: "clock.nowMs() - lifecycle.confirmedMs < leaseMs",
    to: "clock.nowMs() - lifecycle.confirmedMs < Infinity * leaseMs",
  },
  {
    name: "R16: a broken control stream says nothing",
    file: "server/controller/periodic-tasks.ts",
    from: 'this.#fence(incarnation, "its process is gone");',
    to: "void incarnation;",
  },
  {
    name: "members of an ISR that was asked for do not count",
    file: "replica/partition/isr-state.ts",
    from: "new Set([...isr, ...this.#pending])",
    to: "new Set(isr)",
  },
  {
    name: "a follower enters the ISR before it has the start of the leader's epoch",
    file: "replica/partition/isr-state.ts",
    from: "if (follower.safeOffset < Math.max(highWatermark, leaderEpochStartOffset)) return false;",
    to: "if (follower.safeOffset < Math.min(highWatermark, leaderEpochStartOffset)) return false;",
  },
  {
    name: "positions of an older epoch count",
    file: "replica/partition/isr-state.ts",
    from: "      this.#followers.clear();\n",
    to: "",
  },
  {
    name: "a leader that is none any more goes on",
    file: "replica/partition/partition.ts",
    from: "    this.#isLeader = false;\n",
    to: "",
  },
  {
    name: "a follower cuts to where the leader's epoch ends, not its own",
    file: "replica/partition/reconcile.ts",
    from: "return Math.min(endOffset, ownEnd, log.logEndOffset);",
    to: "return Math.min(endOffset, log.logEndOffset);",
  },
  {
    name: "clients read what is not committed",
    file: "replica/fetch/delayed-fetch.ts",
    from: "        : answer.highWatermark;",
    to: "        : partition.logEndOffset;",
  },
  {
    name: "a repeated batch is written again",
    file: "storage/log/log.ts",
    from: "const duplicate = this.#state.producers.check(batch);",
    to: "const duplicate = null as ReturnType<typeof this.#state.producers.check>;",
  },
  {
    name: "a commit is answered when the coordinator has it",
    file: "server/coordinator/partition-log.ts",
    from: "        requiredAcks: -1,",
    to: "        requiredAcks: 1,",
  },
  {
    name: "an old topic's log serves the new one of its name",
    file: "storage/manager/log-placement.ts",
    from: "({ partitions }) => partitions.get(key)?.topicId === topicId,",
    to: "({ partitions }) => partitions.has(key),",
  },
  {
    name: "old replicas go before the new ones have caught up",
    file: "server/controller/partition-change.ts",
    from: "return staying.some(isInSync) && awaited.every(isInSync);",
    to: "return staying.some(isInSync);",
  },
];
