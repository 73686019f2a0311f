import type { PlantedBug } from "./planted-quorum-bugs.ts";

/**
 * Replication bugs that the data workload must find. A bug that breaks a rule of
 * docs/internals/durability-rules.md starts with the rule's name.
 */
export const PLANTED_DATA_BUGS: readonly PlantedBug[] = [
  {
    name: "write-before-ack: acks=1 is acknowledged before the record is written",
    file: "replica/partition/acks.ts",
    from: "return kind === -1 ? offsets.highWatermark : offsets.log.safeEndOffset;",
    to: "return kind === -1 ? offsets.highWatermark : offsets.log.logEndOffset;",
  },
  {
    name: "leader-epoch-truncation: a follower keeps records that diverge from the leader",
    file: "replica/partition/reconcile.ts",
    from: "if (epoch < lastFetchedEpoch || endOffset < fetchOffset) {",
    to: "if (epoch < -5) {",
  },
  {
    name: "commit-on-full-isr: acks=all waits only for the leader",
    file: "replica/partition/acks.ts",
    from: "return kind === -1 ? offsets.highWatermark : offsets.log.safeEndOffset;",
    to: "return offsets.log.safeEndOffset;",
  },
  {
    name: "flush-on-followers: a follower reports records as safe before their fsync",
    file: "replica/partition/follower-partition.ts",
    from: "return Math.min(this.#log.safeEndOffset, this.#gapOffset ?? Infinity);",
    to: "return this.#log.writtenEndOffset;",
  },
  {
    name: "restart-fencing: a broker stays in the ISR after an unclean restart",
    file: "server/controller/broker-registration.ts",
    from: "if (isClean && !isLost) return null;",
    to: "if (!isLost) return null;",
  },
  {
    name: "strict-min-isr: the high watermark advances below min ISR",
    file: "replica/partition/high-watermark.ts",
    from: "if (!hasEnoughInsyncReplicas(sizes)) return highWatermark;",
    to: "",
  },
  {
    name: "unclean-election-truncates: an unclean election is held although it is disabled",
    file: "server/controller/core/leader-election.ts",
    from: '(isUncleanElectionEnabled && election.kind === "online" && !isAwaited);',
    to: 'election.kind === "online";',
  },
  {
    name: "controller-approves-isr: a leader uses a proposed ISR before it is committed",
    file: "replica/partition/isr-state.ts",
    from: "    this.#isProposing = true;\n",
    to:
      "    this.#isProposing = true;\n" +
      "    this.#committed = { ...this.#committed, isr: members.map(({ brokerId }) => brokerId) };\n",
  },
  {
    name: "fsync-failure-is-final: a failed fsync is treated as successful",
    file: "storage/manager/monitored-disk.ts",
    from: "    return this.#monitor(this.#inner.datasync());\n",
    to:
      'if (this.path.endsWith(".log")) return this.#inner.datasync().catch(() => undefined);\n' +
      "return this.#monitor(this.#inner.datasync());\n",
  },
  {
    name: "repair-from-replica: checksums are not verified on reads from disk",
    file: "storage/segment/batch-reader.ts",
    from: 'if (!isBatchCrcValid(bytes, at)) return "batch checksum mismatch";',
    to: "",
  },
  {
    name: "best-log-election: the replica with the worst log is elected",
    file: "server/controller/best-log.ts",
    from: "(isGreater(other, known) ? other : known)",
    to: "(isGreater(other, known) ? known : other)",
  },
  {
    name: "metadata-always-fsynced: the Raft leader counts its own log before the fsync",
    file: "raft/core/leader.ts",
    from: "? log.flushedEndOffset",
    to: "? log.endOffset",
  },
  {
    name: "leader-lease: the lease never expires",
    file: "server/peers/replication.ts",
    from: "clock.nowMs() - lifecycle.confirmedMs < lifecycle.leaseMs",
    to: "lifecycle.leaseMs >= 0",
  },
  {
    name: "fast-failure-detection: a broker is not fenced when its process exits",
    file: "server/controller/fencing/broker-fencer.ts",
    from: 'this.#fence(broker, "it is disconnected and cannot be reached");',
    to: "void broker;",
  },
  {
    name: "local-loss-stays-local: missing first segments are not detected",
    file: "storage/log/missing-segments.ts",
    from: "return [{ offset: Math.min(epochOffset, startOffset), endOffset }];",
    to: "return [];",
  },
  {
    name: "local-loss-stays-local: deleted segments count as missing until the next checkpoint",
    file: "storage/log/missing-segments.ts",
    from: "const markerOffset = evidence.startMarkerOffset ?? 0;",
    to: "const markerOffset = 0;",
  },
  {
    name: "local-loss-stays-local: missing middle segments are not detected",
    file: "storage/log/missing-segments.ts",
    from: "const endPosition = await file.size();",
    to: "const endPosition = await file.size();\nif (endPosition !== MISSING_SEGMENT_PLACEHOLDER.length) return endOffset;",
  },
  {
    name: "local-loss-stays-local: a log without any segment is not detected",
    file: "storage/manager/log-directory.ts",
    from: "return [...removed, ...emptied.flat()];",
    to: "return removed;",
  },
  {
    name: "local-loss-stays-local: a missing partition directory is not detected",
    file: "storage/manager/log-directory.ts",
    from: "return [...removed, ...emptied.flat()];",
    to: "return emptied.flat();",
  },
  {
    name: "local-loss-stays-local: a replica joins the ISR before it is repaired",
    file: "replica/partition/follower-partition.ts",
    from: " || this.#log.corruptRanges.some(isMissingRange)",
    to: "",
  },
  {
    name: "local-loss-stays-local: a follower expires records on its own",
    file: "storage/manager/log-manager.ts",
    from: 'const isFollower = this.#roleOf(partition) === "follower";',
    to: "const isFollower = false;",
  },
  {
    name: "verify-before-delete: retention trusts the time index of a corrupt segment",
    file: "storage/log/reads.ts",
    from: "    await segment.loadMaxTimestamp();\n",
    to:
      "    await segment.loadMaxTimestamp();\n" +
      "    const { baseOffset, sizeBytes, maxTimestampMs, state } = segment;\n" +
      "    const { endOffset } = this.#limitsOf(segment, list);\n" +
      '    const isActive = state !== "inactive";\n' +
      "    return { baseOffset, endOffset, sizeBytes, maxTimestampMs, isActive, isVerified: true };\n",
  },
  {
    name: "best-log-election: a log that cannot be opened is awaited",
    file: "replica/manager.ts",
    from: "return [hosted.log === null ? offlineLogEnd(log) : logEndOf(log, hosted)];",
    to: "return hosted.log === null ? [] : [logEndOf(log, hosted)];",
  },
  {
    name: "resign-on-disk-failure: a replica that cannot be opened stays the leader",
    file: "replica/stuck-leaders.ts",
    from: "log === null ? this.#dependencies.needsBestLogElection(partition) : partition.hasLostRecords;",
    to: "partition.hasLostRecords;",
  },
  {
    name: "the max timestamp in the header of a compressed batch is trusted",
    file: "replica/client-batches.ts",
    from: 'if (config.timestampType === "CreateTime") stampMaxTimestamp',
    to: 'if (batchCompression(batch) === "none") stampMaxTimestamp',
  },
  {
    name: "retention by size deletes a segment too early",
    file: "storage/manager/retention.ts",
    from: "if (excessBytes >= segment.sizeBytes) {",
    to: "if (excessBytes > 0) {",
  },
  {
    name: "compaction drops a tombstone before its delete horizon",
    file: "storage/cleaner/compaction.ts",
    from: "const dropsTombstones = mayPurge(bytes, at, rules);",
    to: "const dropsTombstones = horizonMs !== null;",
  },
  {
    name: "the high watermark ignores pending ISR members",
    file: "replica/partition/isr-state.ts",
    from: "[...isr, ...this.#pending]",
    to: "isr",
  },
  {
    name: "a follower joins the ISR before it reaches the start of the leader epoch",
    file: "replica/partition/isr-state.ts",
    from: "if (follower.safeOffset < Math.max(highWatermark, leaderEpochStartOffset)) return false;",
    to: "if (follower.safeOffset < Math.min(highWatermark, leaderEpochStartOffset)) return false;",
  },
  {
    name: "follower progress from an older leader epoch is kept",
    file: "replica/partition/isr-state.ts",
    from: "      this.#followers.clear();\n",
    to: "",
  },
  {
    name: "a leader keeps leading after it resigns",
    file: "replica/partition/leader-partition.ts",
    from: "    this.#isLeader = false;\n",
    to: "",
  },
  {
    name: "KIP-279: a follower truncates to the leader's epoch end offset, ignoring its own",
    file: "replica/partition/reconcile.ts",
    from: "return Math.min(endOffset, ownEnd, log.logEndOffset);",
    to: "return Math.min(endOffset, log.logEndOffset);",
  },
  {
    name: "consumers read beyond the high watermark",
    file: "replica/fetch/delayed-fetch.ts",
    from: "        : response.highWatermark;",
    to: "        : partition.logEndOffset;",
  },
  {
    name: "a duplicate batch is appended again",
    file: "storage/log/log.ts",
    from: "const duplicate = this.#state.producers.check(batch, options);",
    to: "const duplicate = null as ReturnType<typeof this.#state.producers.check>;",
  },
  {
    name: "an offset commit is acknowledged before it is replicated",
    file: "server/coordinator/partition-log.ts",
    from: "        requiredAcks: -1,",
    to: "        requiredAcks: 1,",
  },
  {
    name: "a recreated topic reuses the log of the deleted one",
    file: "storage/manager/log-placement.ts",
    from: "({ partitions }) => partitions.get(key)?.topicId === topicId,",
    to: "({ partitions }) => partitions.has(key),",
  },
  {
    name: "a reassignment completes before the new replicas have caught up",
    file: "server/controller/core/partition-change.ts",
    from: "return keepsEnoughCopies(staying, isr, rules) && awaited.every(isInSync);",
    to: "return staying.some(isInSync);",
  },
  {
    name: "KIP-279: a leader accepts a follower whose last epoch it never had",
    file: "replica/partition/reconcile.ts",
    from: "if (epoch < lastFetchedEpoch || endOffset < fetchOffset) {",
    to: "if (endOffset < fetchOffset) {",
  },
  {
    name: "AlterPartition is accepted with an outdated partition epoch",
    file: "server/controller/alter-partition.ts",
    from: 'if (partitionEpoch < partition.partitionEpoch) return "INVALID_UPDATE_VERSION";',
    to: "",
  },
  {
    name: "an offset tombstone is skipped when the coordinator loads",
    file: "server/coordinator/loader.ts",
    from: "      this.count += 1;\n",
    to: "      this.count += 1;\n      if (value === null) continue;\n",
  },
  {
    name: "best-log-election: the election stops waiting for an absent replica",
    file: "server/controller/best-log.ts",
    from: "isUnclean: isDeadlinePassed && rules.isUncleanElectionEnabled,",
    to: "isUnclean: isDeadlinePassed,",
  },
  {
    name: "leader-lease: the lease is renewed although the broker's metadata is stale",
    file: "server/lifecycle/broker-lifecycle.ts",
    from: "offset: lastOffset });",
    to: "offset: -1 });",
  },
  {
    name: "first-batch-first: a producer's second batch overtakes its first",
    file: "replica/partition/leader-partition.ts",
    from: "    this.#checkFirstSequence(batch, options);\n",
    to: "",
  },
  {
    name: "a large batch takes all the credit of its replication window",
    file: "replica/stream/outbound-session.ts",
    from: "const usedBytes = this.#isOverflowing ? 0 : heldBytes;",
    to: "const usedBytes = heldBytes;",
  },
  {
    name: "members-only-elections: a non-member takes part in elections",
    file: "raft/message-filter.ts",
    from: "return this.#dependencies.isRegistered(from);",
    to: "return true;",
  },
  {
    name: "a recreated topic inherits a log start offset that went stale during a checkpoint write",
    file: "storage/manager/directory-checkpoints.ts",
    from: "this.#isStale(name, key))) await this.#write(name);\n      }\n",
    to:
      "this.#isStale(name, key))) await this.#write(name);\n      }\n" +
      "for (const [name, values] of this.#entries) this.#listed.set(name, new Set(values.keys()));",
  },
  {
    name: "local-loss-stays-local: a reopened log is not checked for missing segments",
    file: "storage/log/changes.ts",
    from: "    // The report is for the recovery at startup.\n",
    to:
      "const hasHole = old.segments.list.some((each) => each.corruptRanges.all.length > 0);\n" +
      "if (!hasHole) Object.assign(options, { replicaRole: undefined, knownEpochs: undefined });\n" +
      "old.truncationOffset = 0;\n",
  },
  {
    name: "local-loss-stays-local: a truncation also drops the corrupt records below its offset",
    file: "storage/log/truncation.ts",
    from: "position: point.position, endOffset: point.endOffset }",
    to: "position: point.position, endOffset: nextOffset }",
  },
];
