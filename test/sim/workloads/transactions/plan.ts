import { type Random, randomBelow } from "../../../../src/base/random.ts";
import {
  GROUP_METADATA_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../../../src/protocol/topic-names.ts";
import { pick, type TopicPartition } from "../../../../src/sim/clients/cluster-client.ts";
import type { TransactionalOptions } from "../../../../src/sim/clients/transactional-producer.ts";
import type { PlannedTopic } from "../../../../src/sim/cluster/plan.ts";
import { type DataPlan, planOf } from "../data/plan.ts";
import { COMPACTED, SMALL_SEGMENTS, storageConfig } from "../data/storage-plan.ts";

/** The cluster and clients of one run of the transactions workload. */
export interface TransactionPlan extends DataPlan {
  /** The level of the `transaction.version` feature. Below 2, all producers are classic. */
  readonly transactionVersion: 0 | 1 | 2;
  /** Producers that write to all topics, and commit, abort or abandon their transactions. */
  readonly writers: readonly TransactionalOptions[];
  /** The application that copies `INPUT` to `OUTPUT`. */
  readonly processor: ProcessorOptions;
}

export interface ProcessorOptions extends TransactionalOptions {
  /**
   * How a new instance fences the old one: by using the same transactional id, or by replacing it
   * in the consumer group (KIP-447).
   */
  readonly fencesBy: "transactional id" | "group";
}

export const INPUT: TopicPartition = { topic: "input", partitionIndex: 0, key: "input-0" };
export const OUTPUT = { name: "output", partitionCount: 2 };
/** The max transaction.timeout.ms of any producer. */
export const MAX_TIMEOUT_MS = 4_000;
/** How often a coordinator looks for transactions that have timed out. */
export const TIMEOUT_SCAN_MS = 1_000;

/** Draws a random plan on the cluster of the data workload. */
export function transactionPlanOf(random: Random): TransactionPlan {
  const cluster = planOf(random.fork("cluster"));
  const transactionVersion = pick(random, [0, 1, 2, 2, 2, 2, 2, 2] as const);
  const newest = transactionVersion === 2 ? "v2" : "classic";
  const losesFiles = randomBelow(random, 3) === 0;
  const compacts = randomBelow(random, 3) === 0;
  const producer = (transactionalId: string, protocol: TransactionalOptions["protocol"]) => ({
    transactionalId,
    protocol,
    timeoutMs: pick(random, [1_000, 2_000, MAX_TIMEOUT_MS]),
    strayOneIn: pick(random, [8, 20, 50]),
    fencesStrays: randomBelow(random, 2) === 0,
  });
  return {
    ...cluster,
    // Five nodes take half as long again.
    nodes: randomBelow(random, 2) === 0 ? cluster.nodes : cluster.nodes.slice(0, 3),
    transactionVersion,
    losesFiles,
    topics: topicsOf({ rolls: losesFiles || compacts, compacts }),
    writers: [producer("first", "classic"), producer("second", newest)],
    processor: {
      ...producer("processor", pick(random, ["classic", newest, newest])),
      // Otherwise the classic protocol does not guarantee exactly-once output.
      fencesStrays: true,
      fencesBy: pick(random, ["transactional id", "group"]),
    },
    producers: [{ name: "plain", acks: -1, isIdempotent: true, batchesPerSecond: 0.5 }],
    groups: { ...cluster.groups, memberCount: 0 },
    hasRecreatedTopics: false,
    clients: {
      ...cluster.clients,
      requestTimeoutMs: 2_500,
      retryBackoffMs: 50,
      variesRequests: true,
      isolation: "read_committed",
    },
    config: {
      ...cluster.config,
      ...storageConfig({ hasCleanup: compacts }),
      "group.initial.rebalance.delay.ms": "0",
      "transaction.state.log.num.partitions": "2",
      "transaction.abort.timed.out.transaction.cleanup.interval.ms": String(TIMEOUT_SCAN_MS),
    },
  };
}

/** The internal topics are part of the plan, so that the faults and the log checks include them. */
function topicsOf({ rolls, compacts }: { rolls: boolean; compacts: boolean }): PlannedTopic[] {
  const config = { "min.insync.replicas": "2", ...(rolls && SMALL_SEGMENTS) };
  const plain = { replicationFactor: 3, config };
  const compacted = {
    replicationFactor: 3,
    hasCleanup: true,
    config: { ...config, ...COMPACTED },
  };
  return [
    { name: INPUT.topic, partitionCount: 1, ...plain },
    { ...OUTPUT, ...(compacts ? compacted : plain) },
    { name: GROUP_METADATA_TOPIC, partitionCount: 1, ...compacted },
    { name: TRANSACTION_STATE_TOPIC, partitionCount: 2, ...compacted },
  ];
}
