import { type Random, randomBelow } from "../../../base/random.ts";
import type { ProducerOptions } from "../../clients/producer.ts";
import type { GroupPlan } from "../../cluster/groups.ts";
import { type ClusterPlan, DEFAULT_PLAN, type PlannedNode } from "../../cluster/plan.ts";

/** What a run of the data workload stands for, but for the faults. */
export interface DataPlan extends ClusterPlan {
  readonly producers: readonly ProducerOptions[];
  /** Each reads all partitions, from their start on. */
  readonly readerCount: number;
  readonly groups: GroupPlan;
  /** Whether a topic comes and goes all the time. */
  readonly hasFleetingTopic: boolean;
}

/** What each seed draws; callers with a case of their own spread it and replace what they want. */
export function planOf(random: Random): DataPlan {
  const nodeCount = randomBelow(random, 4) === 0 ? 5 : 3;
  const nodes = Array.from({ length: nodeCount }, (_, index): PlannedNode => {
    return { nodeId: index + 1, isBroker: true, isController: index < 3 };
  });
  // Where batches are opened or packed anew, much may happen before they are appended.
  const unpacked = { "min.insync.replicas": "2", "compression.type": "uncompressed" };
  const packed = { "min.insync.replicas": "2", "compression.type": "lz4" };
  return {
    ...DEFAULT_PLAN,
    nodes,
    cutOneIn: 20,
    topics: [
      { name: "orders", partitionCount: 2, replicationFactor: 3, config: unpacked },
      { name: "events", partitionCount: 1, replicationFactor: 3, config: packed },
    ],
    producers: [
      {
        name: "idempotent",
        acks: -1,
        isIdempotent: true,
        batchesPerSecond: 7,
        compression: "lz4",
      },
      { name: "plain", acks: -1, isIdempotent: false, batchesPerSecond: 4 },
      { name: "leader-only", acks: 1, isIdempotent: false, batchesPerSecond: 2 },
      { name: "careless", acks: 0, isIdempotent: false, batchesPerSecond: 1 },
    ],
    readerCount: 1,
    groups: {
      memberCount: randomBelow(random, 4),
      staticCount: 1,
      outsiderCount: 0,
      // Two or three operations a second of each member.
      pauseMs: 700,
      sessionTimeoutMs: 3_000,
      rebalanceTimeoutMs: 2_000,
      expiryMs: null,
    },
    hasFleetingTopic: randomBelow(random, 2) === 0,
    isElrEnabled: randomBelow(random, 5) > 0,
    settings: {
      "log.flush.interval.messages": "1",
      "min.insync.replicas": "2",
      // Shorter than many faults, so that leaders shrink ISRs as well.
      "replica.lag.time.max.ms": "4000",
      "group.min.session.timeout.ms": "1000",
      // All that is read comes from the disk (R10).
      ...(randomBelow(random, 2) === 0 && { "holdfast.tail.cache.bytes": "0" }),
      // Whoever was away goes on with a snapshot, which does not say what was deleted (E16).
      ...(randomBelow(random, 2) === 0 && {
        "metadata.log.max.record.bytes.between.snapshots": "300",
      }),
    },
    hasSecondDisk: randomBelow(random, 2) === 0,
  };
}

/** The same with so many batches a second, none of which is opened or packed anew: the threads for that are slow here. */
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
