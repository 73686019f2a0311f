import { type Random, randomBelow } from "../../../../src/base/random.ts";
import {
  GROUP_METADATA_TOPIC,
  SHARE_GROUP_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../../../src/protocol/topic-names.ts";
import { partitionsOf, pick } from "../../../../src/sim/clients/cluster-client.ts";
import type { ProducerOptions } from "../../../../src/sim/clients/producer.ts";
import type { TransactionalOptions } from "../../../../src/sim/clients/transactional-producer.ts";
import { DEFAULT_PLAN, type PlannedTopic } from "../../../../src/sim/cluster/plan.ts";
import { type DataPlan, planOf } from "../data/plan.ts";
import { COMPACTED, SMALL_SEGMENTS, storageConfig } from "../data/storage-plan.ts";

/** The configs of the share group. */
export interface GroupOptions {
  readonly deliveryLimit: number;
  readonly lockMs: number;
  readonly isReadCommitted: boolean;
  readonly offsetReset: "earliest" | "latest";
  readonly hasDeadLetters: boolean;
}

/** The cluster and the clients of one run of the share workload. */
export interface SharePlan extends DataPlan {
  readonly profile: "durable" | "kafka";
  /** Always true in the durable profile. The kafka profile can lose acknowledged writes to one. */
  readonly hasPowerLosses: boolean;
  /** Whether the faults include long outages of `__share_group_state`, which double the length of a run. */
  readonly hasStateOutages: boolean;
  /** The topic that the group consumes. */
  readonly topic: PlannedTopic;
  /** The mechanism that removes records from the topic. */
  readonly removal: "none" | "compaction" | "DeleteRecords";
  readonly statePartitionCount: number;
  readonly group: GroupOptions;
  readonly memberCount: number;
  /** The transactional producer, if there is one. */
  readonly writer: TransactionalOptions | null;
}

export const GROUP_ID = "workers";
export const DEAD_LETTER_TOPIC = "dlq.jobs";
export const HEARTBEAT_INTERVAL_MS = 1_000;
const SESSION_TIMEOUT_MS = 3_000;

/** Draws a random plan for three nodes. */
export function sharePlanOf(random: Random): SharePlan {
  const oneIn = (count: number): boolean => randomBelow(random, count) === 0;
  const cluster = planOf(random.fork("cluster"));
  const profile = oneIn(3) ? "kafka" : "durable";
  const removal = pick(random, ["none", "none", "compaction", "DeleteRecords"] as const);
  const compacts = removal === "compaction";
  const topic = {
    ...replicated("jobs", pick(random, [1, 2])),
    config: compacts ? { ...COMPACTED, ...SMALL_SEGMENTS } : {},
  };
  const writer = oneIn(2) ? writerOf(random) : null;
  const group: GroupOptions = {
    deliveryLimit: pick(random, [2, 3, 5]),
    lockMs: pick(random, [1_000, 1_000, 2_500]),
    isReadCommitted: !oneIn(3),
    offsetReset: oneIn(6) ? "latest" : "earliest",
    hasDeadLetters: oneIn(3),
  };
  const plan = {
    ...cluster,
    profile,
    hasPowerLosses: profile === "durable" || oneIn(3),
    hasStateOutages: oneIn(2),
    nodes: DEFAULT_PLAN.nodes,
    hasSecondDisk: false,
    hasRecreatedTopics: false,
    topic,
    removal,
    // The brokers create __share_group_state themselves, among the faults.
    topics: [
      topic,
      replicated(GROUP_METADATA_TOPIC),
      ...(writer === null ? [] : [replicated(TRANSACTION_STATE_TOPIC)]),
      ...(group.hasDeadLetters ? [deadLetterTopic()] : []),
    ],
    statePartitionCount: pick(random, [1, 1, 2]),
    group,
    memberCount: pick(random, [2, 3, 4]),
    writer,
    producers: producersOf(random, { compacts }),
    groups: { ...cluster.groups, memberCount: 0 },
    clients: { ...cluster.clients, requestTimeoutMs: 2_500 },
  } as const;
  return { ...plan, config: brokerConfigOf(plan, random) };
}

/** The partitions of `__share_group_state`. */
export function statePartitionsOf({ statePartitionCount: partitionCount }: SharePlan) {
  return partitionsOf([{ name: SHARE_GROUP_STATE_TOPIC, partitionCount }]);
}

/** The group's configs, as IncrementalAlterConfigs takes them. */
export function groupConfigOf({ group }: SharePlan): Record<string, string> {
  return {
    "share.auto.offset.reset": group.offsetReset,
    "share.isolation.level": group.isReadCommitted ? "read_committed" : "read_uncommitted",
    ...(group.hasDeadLetters && {
      "errors.deadletterqueue.topic.name": DEAD_LETTER_TOPIC,
      "errors.deadletterqueue.copy.record.enable": "true",
    }),
  };
}

function brokerConfigOf(plan: SharePlan, random: Random): Record<string, string> {
  const { profile, group } = plan;
  return {
    "holdfast.profile": profile,
    // A crashed broker keeps its partitions for this long, which by default is most of the run.
    ...(profile === "kafka" && {
      "broker.session.timeout.ms": "3000",
      "broker.heartbeat.interval.ms": "1000",
    }),
    "replica.lag.time.max.ms": "4000",
    ...storageConfig({ hasCleanup: plan.removal === "compaction" }),
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
    "group.share.assignment.interval.ms": pick(random, ["0", "1000"]),
    "group.share.heartbeat.interval.ms": String(HEARTBEAT_INTERVAL_MS),
    "group.share.min.heartbeat.interval.ms": String(HEARTBEAT_INTERVAL_MS),
    "group.share.session.timeout.ms": String(SESSION_TIMEOUT_MS),
    "group.share.min.session.timeout.ms": String(SESSION_TIMEOUT_MS),
    "group.share.initialize.retry.interval.ms": "5000",
    "group.share.delivery.count.limit": String(group.deliveryLimit),
    "group.share.record.lock.duration.ms": String(group.lockMs),
    "group.share.min.record.lock.duration.ms": "1000",
    "group.share.partition.max.record.locks": pick(random, ["100", "100", "2000"]),
    "share.coordinator.state.topic.num.partitions": String(plan.statePartitionCount),
    "share.coordinator.write.timeout.ms": pick(random, ["500", "5000"]),
    "share.coordinator.snapshot.update.records.per.snapshot": pick(random, ["0", "3", "20", "500"]),
    "share.coordinator.cold.partition.snapshot.interval.ms": pick(random, ["2000", "300000"]),
    "share.coordinator.state.topic.prune.interval.ms": pick(random, ["1500", "1500", "300000"]),
  };
}

/** One producer of single records, and one whose batches can exceed the limit on locks. */
function producersOf(random: Random, { compacts }: { compacts: boolean }): ProducerOptions[] {
  const shared = { acks: -1, maxFillerBytes: 10, keyCount: compacts ? 200 : 0 } as const;
  return [
    { ...shared, name: "plain", isIdempotent: false, batchesPerSecond: 2, maxBatchRecords: 1 },
    {
      ...shared,
      name: "batched",
      isIdempotent: true,
      batchesPerSecond: 1.5,
      maxBatchRecords: pick(random, [8, 30, 120]),
      compression: pick(random, ["none", "lz4"] as const),
    },
  ];
}

function writerOf(random: Random): TransactionalOptions {
  return {
    transactionalId: "writer",
    protocol: pick(random, ["classic", "v2"] as const),
    timeoutMs: 1_000,
    strayOneIn: null,
    fencesStrays: true,
  };
}

function deadLetterTopic(): PlannedTopic {
  const config = { "errors.deadletterqueue.group.enable": "true" };
  return { ...replicated(DEAD_LETTER_TOPIC), config };
}

function replicated(name: string, partitionCount = 1): PlannedTopic {
  return { name, partitionCount, replicationFactor: 3, config: {} };
}
