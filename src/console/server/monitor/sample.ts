// Turns the cluster's responses into the views that the pages show. There is no I/O here.
import type { Uuid } from "../../../base/ids.ts";
import type { NodeRole } from "../../../kit/control/api/types.ts";
import type { MetadataResponse } from "../../../protocol/messages/03-metadata.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../../protocol/topic-names.ts";
import type {
  NodeSummary,
  OpenTransaction,
  PartitionProblem,
  PartitionSummary,
  Quorum,
  TopicSummary,
} from "../../api/types.ts";
import { addressText } from "../../../base/address.ts";
import { type SampledGroup, sampleGroup } from "./lag.ts";
import type { Reading } from "./reader.ts";

/** The state of a cluster at one time. Its maps and lists are in the order in which the pages show them. */
export interface Sample {
  /** Null for the empty sample that precedes the first. */
  readonly timeMs: number | null;
  /** Whether the metadata is from a broker that reaches the active controller. */
  readonly isCurrent: boolean;
  /** Whether every coordinator has listed its groups, or its transactions. */
  readonly hasAllGroups: boolean;
  readonly hasAllTransactions: boolean;
  readonly clusterId: string | null;
  readonly nodes: readonly Omit<NodeSummary, "state">[];
  readonly quorum: Quorum | null;
  readonly topics: ReadonlyMap<string, SampledTopic>;
  /** The partitions of all topics. */
  readonly partitions: readonly PartitionSummary[];
  readonly groups: ReadonlyMap<string, SampledGroup>;
  readonly transactions: readonly OpenTransaction[];
}

export interface SampledTopic {
  readonly topicId: Uuid;
  readonly summary: TopicSummary;
  /** By partition index. */
  readonly partitions: readonly PartitionSummary[];
}

export const EMPTY_SAMPLE: Sample = {
  timeMs: null,
  isCurrent: false,
  hasAllGroups: false,
  hasAllTransactions: false,
  clusterId: null,
  nodes: [],
  quorum: null,
  topics: new Map(),
  partitions: [],
  groups: new Map(),
  transactions: [],
};

/** Samples that are further apart are not consecutive: the server was idle or disconnected between them. */
export const MAX_SAMPLE_GAP_MS = 30_000;
/** A controller that has not fetched from the active controller for this long is offline. */
const MAX_FETCH_AGE_MS = 5000;

type TopicMetadata = MetadataResponse["topics"][number];

/** Builds the sample that follows `previous`, which supplies what a broker did not report this time. */
export function nextSample(previous: Sample, reading: Reading, timeMs: number): Sample {
  const { metadata, isCurrent, quorum, brokers } = reading;
  const elapsedMs = timeMs - (previous.timeMs ?? -Infinity);
  const topics = new Map(
    metadata.topics
      .filter(({ partitions }) => partitions.length > 0)
      .map((topic) => sampleTopic(topic, reading, previous, elapsedMs))
      .map((topic) => [topic.summary.name, topic] as const)
      .sort(([a], [b]) => (a < b ? -1 : 1)),
  );
  const partitions = [...topics.values()].flatMap((topic) => topic.partitions);
  const hasAll = (list: "groups" | "transactions", topic: string): boolean =>
    [...brokers.values()].every((broker) => broker[list] !== null) &&
    (topics.get(topic)?.summary.problemCounts.offline ?? 0) === 0;
  const hasAllGroups = hasAll("groups", GROUP_METADATA_TOPIC);
  const hasAllTransactions = hasAll("transactions", TRANSACTION_STATE_TOPIC);
  return {
    timeMs,
    isCurrent,
    hasAllGroups,
    hasAllTransactions,
    clusterId: metadata.clusterId,
    nodes: nodesOf(reading, previous, partitions),
    quorum,
    topics,
    partitions,
    groups: groupsOf(reading, hasAllGroups ? EMPTY_SAMPLE : previous, topics),
    transactions: transactionsOf(reading, hasAllTransactions ? EMPTY_SAMPLE : previous).sort(
      (a, b) => a.startMs - b.startMs,
    ),
  };
}

/** Counts the partitions with each problem. */
export function countProblems(
  partitions: readonly PartitionSummary[],
): Record<PartitionProblem, number> {
  const counts = { offline: 0, "under-min-isr": 0, "under-replicated": 0 };
  for (const { problems } of partitions) for (const problem of problems) counts[problem] += 1;
  return counts;
}

function sampleTopic(
  topic: TopicMetadata,
  reading: Reading,
  previous: Sample,
  elapsedMs: number,
): SampledTopic {
  const { topicId, isInternal } = topic;
  const name = topic.name ?? "";
  const known = previous.topics.get(name);
  // A topic with another id has been deleted and created again, and its offsets start over.
  const before = known?.topicId === topicId ? known.partitions : [];
  const partitions = topic.partitions
    .toSorted((a, b) => a.partitionIndex - b.partitionIndex)
    .map((each) => samplePartition(name, each, reading, before[each.partitionIndex]));
  let growth = 0;
  let replicationFactor = Infinity;
  for (const { partition, replicas, highWatermark } of partitions) {
    replicationFactor = Math.min(replicationFactor, replicas.length);
    if (highWatermark === null) continue;
    growth += Math.max(0, highWatermark - (before[partition]?.highWatermark ?? highWatermark));
  }
  const hasRate = before.length > 0 && elapsedMs > 0 && elapsedMs <= MAX_SAMPLE_GAP_MS;
  const summary = {
    name,
    isInternal,
    partitionCount: partitions.length,
    replicationFactor,
    problemCounts: countProblems(partitions),
    offsetCount: offsetCountOf(partitions),
    recordsPerSecond: hasRate ? (growth * 1000) / elapsedMs : null,
  };
  return { topicId, summary, partitions };
}

function offsetCountOf(partitions: readonly PartitionSummary[]): number | null {
  let count = 0;
  for (const { logStartOffset, highWatermark } of partitions) {
    if (highWatermark === null) return null;
    count += Math.max(0, highWatermark - (logStartOffset ?? 0));
  }
  return count;
}

function samplePartition(
  topic: string,
  metadata: TopicMetadata["partitions"][number],
  { brokers, minIsrs }: Reading,
  before: PartitionSummary | undefined,
): PartitionSummary {
  const { partitionIndex: partition, leaderId, leaderEpoch, replicaNodes, isrNodes } = metadata;
  const offsets = brokers.get(leaderId)?.offsets;
  const offsetOf = (table: "logStart" | "highWatermark") =>
    offsets?.[table].get(topic)?.get(partition);
  const configured = minIsrs.get(topic);
  const minIsr = configured === undefined ? null : Math.min(configured, replicaNodes.length);
  return {
    topic,
    partition,
    leader: leaderId < 0 ? null : leaderId,
    leaderEpoch,
    replicas: replicaNodes,
    isr: isrNodes,
    minIsr,
    problems: problemsOf(metadata, minIsr),
    logStartOffset: offsetOf("logStart") ?? before?.logStartOffset ?? null,
    highWatermark: offsetOf("highWatermark") ?? before?.highWatermark ?? null,
  };
}

function problemsOf(
  { leaderId, replicaNodes, isrNodes }: TopicMetadata["partitions"][number],
  minIsr: number | null,
): readonly PartitionProblem[] {
  if (leaderId < 0) return ["offline"];
  if (isrNodes.length < (minIsr ?? 0)) return ["under-min-isr", "under-replicated"];
  return isrNodes.length < replicaNodes.length ? ["under-replicated"] : [];
}

/** Returns the listed groups, and as last known the others of `retained`. */
function groupsOf(reading: Reading, retained: Sample, topics: Sample["topics"]): Sample["groups"] {
  const listed = [...reading.brokers.values()].flatMap(({ groups }) => groups ?? []);
  const all = new Map<string, SampledGroup>();
  for (const [id, { group }] of retained.groups)
    all.set(id, sampleGroup(group, topics, reading, false));
  for (const group of listed) all.set(group.groupId, sampleGroup(group, topics, reading, true));
  return new Map([...all].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Returns the listed transactions, and those of `retained` whose coordinator does not respond. */
function transactionsOf({ brokers }: Reading, retained: Sample): OpenTransaction[] {
  const all = [
    ...retained.transactions.filter(
      ({ coordinator }) => (brokers.get(coordinator)?.transactions ?? null) === null,
    ),
    ...[...brokers.values()].flatMap(({ transactions }) => transactions ?? []),
  ];
  return [...new Map(all.map((each) => [each.transactionalId, each])).values()];
}

/** Metadata lists only the unfenced brokers, so the others are known from their replicas or from before. */
function nodesOf(
  { metadata, quorum, brokers }: Reading,
  previous: Sample,
  partitions: readonly PartitionSummary[],
): Sample["nodes"] {
  const leaderCounts = countEach(partitions.flatMap(({ leader }) => leader ?? []));
  const replicaCounts = countEach(partitions.flatMap(({ replicas }) => replicas));
  const idsBefore = (role: NodeRole) =>
    previous.nodes.filter(({ roles }) => roles.includes(role)).map(({ id }) => id);
  const voterIds = quorum?.members.filter(({ role }) => role !== "observer").map(({ id }) => id);
  const ids = {
    broker: new Set([...brokers.keys(), ...replicaCounts.keys(), ...idsBefore("broker")]),
    controller: new Set(voterIds ?? idsBefore("controller")),
  };
  return [...new Set([...ids.broker, ...ids.controller])]
    .sort((a, b) => a - b)
    .map((id) => {
      const listed = metadata.brokers.find(({ nodeId }) => nodeId === id);
      const { address = null, rack = null } =
        listed === undefined
          ? (previous.nodes.find((node) => node.id === id) ?? {})
          : { address: addressText(listed), rack: listed.rack };
      return {
        id,
        roles: (["broker", "controller"] as const).filter((role) => ids[role].has(id)),
        address,
        rack,
        isOnline: ids.broker.has(id)
          ? brokers.get(id)?.isResponding === true
          : isFetching(quorum, id),
        leaderCount: leaderCounts.get(id) ?? 0,
        replicaCount: replicaCounts.get(id) ?? 0,
      };
    });
}

function isFetching(quorum: Quorum | null, nodeId: number): boolean {
  if (quorum === null) return false;
  // The leader reports the time on its own clock as its last fetch.
  const [leaderMs, memberMs] = [quorum.leaderId, nodeId].map(
    (wanted) => quorum.members.find(({ id }) => id === wanted)?.lastFetchMs,
  );
  return nodeId === quorum.leaderId || (leaderMs ?? 0) - (memberMs ?? -Infinity) < MAX_FETCH_AGE_MS;
}

function countEach(ids: readonly number[]): ReadonlyMap<number, number> {
  const counts = new Map<number, number>();
  for (const id of ids) counts.set(id, (counts.get(id) ?? 0) + 1);
  return counts;
}
