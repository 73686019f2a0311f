import { type Random, randomBelow } from "../../../../src/base/random.ts";
import type { ProducerOptions } from "../../../../src/sim/clients/producer.ts";
import type { GroupPlan } from "../../cluster/groups.ts";
import {
  type ClusterPlan,
  DEFAULT_PLAN,
  type PlannedNode,
} from "../../../../src/sim/cluster/plan.ts";

/** The cluster and clients of one run of the data workload. Faults are chosen separately. */
export interface DataPlan extends ClusterPlan {
  readonly producers: readonly ProducerOptions[];
  /** The number of consumers. Each reads all partitions from the beginning. */
  readonly readerCount: number;
  readonly groups: GroupPlan;
  /** Whether extra topics are repeatedly created and deleted during the run. */
  readonly hasRecreatedTopics: boolean;
  /** Whether the faults include the loss of files. */
  readonly losesFiles: boolean;
  /** The topic whose old segments get corrupted on one broker. Default: none. */
  readonly corruptedTopic?: string | undefined;
}

/** Draws a random plan. Callers that need a specific case spread the result and override fields. */
export function planOf(random: Random): DataPlan {
  const nodeCount = randomBelow(random, 4) === 0 ? 5 : 3;
  const nodes = Array.from({ length: nodeCount }, (_, index): PlannedNode => {
    return { nodeId: index + 1, isBroker: true, isController: index < 3 };
  });
  // These topics make the broker decompress or recompress batches, so other events can happen
  // between receiving a batch and appending it.
  const uncompressed = { "min.insync.replicas": "2", "compression.type": "uncompressed" };
  const compressed = { "min.insync.replicas": "2", "compression.type": "lz4" };
  // An idempotent producer must check leader epochs: a deposed leader lacks its latest sequence
  // numbers and may still hold its lease.
  const plain = {
    isIdempotent: false,
    returnsToOldLeaders: randomBelow(random.fork("old leaders"), 2) === 0,
  };
  return {
    ...DEFAULT_PLAN,
    nodes,
    splitOneIn: 20,
    topics: [
      { name: "orders", partitionCount: 2, replicationFactor: 3, config: uncompressed },
      { name: "events", partitionCount: 1, replicationFactor: 3, config: compressed },
    ],
    producers: [
      {
        name: "idempotent",
        acks: -1,
        isIdempotent: true,
        batchesPerSecond: 7,
        compression: "lz4",
      },
      { name: "plain", acks: -1, batchesPerSecond: 4, ...plain },
      { name: "leader-only", acks: 1, batchesPerSecond: 2, ...plain },
      { name: "careless", acks: 0, isIdempotent: false, batchesPerSecond: 1 },
    ],
    readerCount: 1,
    groups: {
      memberCount: randomBelow(random, 4),
      staticCount: 1,
      outsiderCount: 0,
      // Each member performs two or three operations per second.
      pauseMs: 700,
      sessionTimeoutMs: 3_000,
      rebalanceTimeoutMs: 2_000,
      expiryMs: null,
    },
    hasRecreatedTopics: randomBelow(random, 2) === 0,
    losesFiles: false,
    isElrEnabled: randomBelow(random, 5) > 0,
    config: {
      "log.flush.interval.messages": "1",
      "min.insync.replicas": "2",
      // Shorter than many faults, so that leaders also shrink the ISR.
      "replica.lag.time.max.ms": "4000",
      // Shorter than many faults too, although it must have no effect without unclean elections.
      "holdfast.recovery.wait.ms": "2000",
      "group.min.session.timeout.ms": "1000",
      // Without the tail cache, every read goes to the disk and can hit corruption (rule
      // `repair-from-replica`).
      ...(randomBelow(random, 2) === 0 && { "holdfast.tail.cache.bytes": "0" }),
      // With frequent snapshots, a returning node loads one, and a snapshot does not list deleted
      // topics (invariant `deleted-topic-stays-deleted`).
      ...(randomBelow(random, 2) === 0 && {
        "metadata.log.max.record.bytes.between.snapshots": "300",
      }),
    },
    hasSecondDisk: randomBelow(random, 2) === 0,
  };
}

/**
 * Returns the plan with its producers scaled to a total of `batchesPerSecond`. Compression is
 * turned off, because the simulated worker threads are slow.
 */
export function underLoad(plan: DataPlan, batchesPerSecond: number): DataPlan {
  const usual = plan.producers.reduce((sum, producer) => sum + producer.batchesPerSecond, 0);
  return {
    ...plan,
    topics: plan.topics.map((topic) => ({ ...topic, config: { "min.insync.replicas": "2" } })),
    producers: plan.producers.map((producer) => ({
      ...producer,
      compression: "none",
      batchesPerSecond: (producer.batchesPerSecond * batchesPerSecond) / usual,
    })),
  };
}
