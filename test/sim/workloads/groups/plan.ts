import { type Random, randomBelow } from "../../../../src/base/random.ts";
import {
  GROUP_METADATA_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../../../src/protocol/topic-names.ts";
import { pick, type TopicPartition } from "../../../../src/sim/clients/cluster-client.ts";
import { DEFAULT_PLAN, type PlannedTopic } from "../../../../src/sim/cluster/plan.ts";
import { type DataPlan, planOf } from "../data/plan.ts";
import { COMPACTED, SMALL_SEGMENTS, storageConfig } from "../data/storage-plan.ts";

/** The cluster and the consumer group of one run of the groups workload. */
export interface ConsumerGroupPlan extends DataPlan {
  readonly memberCount: number;
  /** How many of the members have a group.instance.id. */
  readonly staticCount: number;
  /**
   * - `none`: all members use the consumer protocol.
   * - `rolling`: rolling restarts switch all members between the two protocols.
   * - `canary`: only one member switches, so that each of its restarts may convert the group.
   */
  readonly migration: "none" | "rolling" | "canary";
  /** Whether classic members keep their partitions during a rebalance (KIP-429). */
  readonly isCooperative: boolean;
  /** Whether subscriptions differ and change. Otherwise all members subscribe to all topics. */
  readonly variesSubscriptions: boolean;
}

export const GROUP_ID = "consumers";
/** The partition whose leader is the group's coordinator. */
export const GROUP_PARTITION: TopicPartition = {
  topic: GROUP_METADATA_TOPIC,
  partitionIndex: 0,
  key: `${GROUP_METADATA_TOPIC}-0`,
};
/** The session timeout and the rebalance timeout of every member. */
export const MEMBER_TIMEOUT_MS = 2_000;
export const HEARTBEAT_INTERVAL_MS = 300;

/** The topic that is deleted and created again during a run. */
export const RECREATED_TOPIC = emptyTopic("orders-retry", 2);
/** The topic that is created after the faults. Only the regex subscriptions include it. */
export const LATE_TOPIC = emptyTopic("orders-late", 1);
export const SUBSCRIBED_TOPICS = [
  emptyTopic("orders", 4),
  emptyTopic("events", 2),
  RECREATED_TOPIC,
];

/** Draws a random plan for three nodes. */
export function groupPlanOf(random: Random): ConsumerGroupPlan {
  const cluster = planOf(random.fork("cluster"));
  const internal = { partitionCount: 1, replicationFactor: 3, hasCleanup: true };
  const config = { ...COMPACTED, "min.insync.replicas": "2", "delete.retention.ms": "4000" };
  return {
    ...cluster,
    memberCount: 2 + randomBelow(random, 3),
    staticCount: randomBelow(random, 3),
    migration: pick(random, ["none", "rolling", "canary"]),
    isCooperative: randomBelow(random, 2) === 0,
    variesSubscriptions: randomBelow(random, 3) > 0,
    nodes: DEFAULT_PLAN.nodes,
    hasSecondDisk: false,
    topics: [
      { name: GROUP_METADATA_TOPIC, config: { ...config, ...SMALL_SEGMENTS }, ...internal },
      { name: TRANSACTION_STATE_TOPIC, config, ...internal },
    ],
    groups: { ...cluster.groups, memberCount: 0 },
    clients: { ...cluster.clients, requestTimeoutMs: MEMBER_TIMEOUT_MS + 500 },
    config: {
      ...cluster.config,
      ...storageConfig({ hasCleanup: true }),
      "group.initial.rebalance.delay.ms": "0",
      "group.consumer.assignors": pick(random, ["uniform,range", "range,uniform"]),
      "group.consumer.assignment.interval.ms": pick(random, ["0", "0", "500"]),
      "group.consumer.heartbeat.interval.ms": String(HEARTBEAT_INTERVAL_MS),
      "group.consumer.min.heartbeat.interval.ms": String(HEARTBEAT_INTERVAL_MS),
      "group.consumer.session.timeout.ms": String(MEMBER_TIMEOUT_MS),
      "group.consumer.min.session.timeout.ms": String(MEMBER_TIMEOUT_MS),
      "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
    },
  };
}

/** The members fetch no records, so one replica is enough. */
function emptyTopic(name: string, partitionCount: number): PlannedTopic {
  return { name, partitionCount, replicationFactor: 1, config: {} };
}
