import type { PlantedBug } from "./planted-quorum-bugs.ts";

/** Bugs in the coordinators, the partition leaders and storage that the transactions workload must find. */
export const PLANTED_TRANSACTION_BUGS: readonly PlantedBug[] = [
  {
    name: "a new coordinator does not resume prepared transactions",
    file: "server/transaction/core.ts",
    from: "return { ...NOTHING, effects, timers }",
    to: "return { ...NOTHING, timers }",
  },
  {
    name: "transactions never time out",
    file: "server/transaction/core.ts",
    from: "if (current === undefined || !hasTimedOut(current, nowMs)) return NOTHING;",
    to: "if (current === undefined || nowMs > 0) return NOTHING;",
  },
  {
    name: "a transaction that times out or is fenced is committed",
    file: "server/transaction/transitions.ts",
    from: "return prepareWithEpochBump(current, false, context);",
    to: "return prepareWithEpochBump(current, true, context);",
  },
  {
    name: "InitProducerId does not abort the open transaction",
    file: "server/transaction/transitions.ts",
    from: 'if (current.state === "Ongoing") {\n    // The request must',
    to: "if (false) {\n    // The request must",
  },
  {
    name: "the coordinator accepts requests with an old epoch",
    file: "server/transaction/transitions.ts",
    from: 'return producerEpoch === current.producerEpoch ? null : "PRODUCER_FENCED";',
    to: "return null;",
  },
  {
    name: "KAFKA-17754: a delayed EndTxn v5 ends the next transaction",
    file: "server/transaction/transitions.ts",
    from: 'if (current.state === "Empty" || current.state === "Ongoing") return reject("PRODUCER_FENCED");',
    to: 'if (current.state === "Ongoing") return prepareWithEpochBump(current, isCommit, context);',
  },
  {
    name: "a commit of an aborted transaction is acknowledged as a retry",
    file: "server/transaction/transitions.ts",
    from: 'return hasOutcome(current, isCommit) ? repeat(current) : reject("INVALID_TXN_STATE");',
    to: "return repeat(current);",
  },
  {
    name: "adding a partition drops the earlier ones",
    file: "server/transaction/transitions.ts",
    from: "partitionSetOf([...current.partitions, ...command.partitions])",
    to: "command.partitions",
  },
  {
    name: "a marker that fails is not sent again",
    file: "server/transaction/marker-sender.ts",
    from: 'if (error === "NONE") {',
    to: "if (error.length > 0) {",
  },
  {
    name: "markers are sent before the Prepare record is committed",
    file: "server/coordinator/shard.ts",
    from: "entry.effects.push(...effects);",
    to: "this.#deliver({ replies: [], effects });",
  },
  {
    name: "a marker is acknowledged before it is replicated",
    file: "server/transaction/marker-writer.ts",
    from: "acks.add(partition, lastOffset + 1, -1);",
    to: "acks.add(partition, lastOffset + 1, 1);",
  },
  {
    name: "KIP-890: classic writes are not verified",
    file: "server/transaction/verifier.ts",
    from: "if (!write.addsPartition && !this.#dependencies.isEnabled()) return ignore;",
    to: "if (!write.addsPartition) return ignore;",
  },
  {
    name: "read_committed consumers read up to the high watermark",
    file: "replica/fetch/delayed-fetch.ts",
    from: "? response.lastStableOffset",
    to: "? response.highWatermark",
  },
  {
    name: "the last stable offset passes a transaction whose marker is not committed",
    file: "storage/format/producer-state.ts",
    from: "this.#unreplicated.push(completed);",
    to: "",
  },
  {
    name: "a producer snapshot loses the open transactions",
    file: "storage/format/producer-state.ts",
    from: "producer.currentTxnFirstOffset = entry.currentTxnFirstOffset;",
    to: "",
  },
  {
    name: "Fetch omits aborted transactions that start before the fetch offset",
    file: "storage/log/reads.ts",
    from: "if (firstOffset < endOffset) found.push(aborted);",
    to: "if (firstOffset >= startOffset && firstOffset < endOffset) found.push(aborted);",
  },
  {
    name: "the offsets of an aborted transaction take effect",
    file: "server/group/offsets.ts",
    from: "state.completeTransaction(marker.producerId, marker.isCommit);",
    to: "state.completeTransaction(marker.producerId, true);",
  },
  {
    name: "a loading group coordinator treats transactional offsets as committed",
    file: "server/coordinator/loader.ts",
    from: "isTransactional(bytes, position) ? batchProducerId(bytes, position) : null;",
    to: "null;",
  },
  {
    name: "KIP-447: OffsetFetch ignores pending offsets",
    file: "server/group/offsets.ts",
    from: "!isCommitted && state.pending(",
    to: "false && state.pending(",
  },
  {
    name: "KIP-447: TxnOffsetCommit is accepted from a fenced member",
    file: "server/group/offsets.ts",
    from: "return validateGeneration(group, command);",
    to: "return null;",
  },
];
