import { CONTROLLER_APIS } from "../../protocol/apis.ts";
import { errorCode, type ErrorName } from "../../protocol/errors/kafka-error.ts";
import { decodeMetadataRecord } from "../../protocol/metadata-records.ts";
import type { Infer } from "../../protocol/codec/schema.ts";
import { checkBrokerEpoch } from "./fencing/operations.ts";
import type { ControllerResult } from "./core/controller.ts";
import { type MetadataImage, type PartitionImage, type TopicImage } from "../metadata/image.ts";
import { partitionRecord } from "./image-records.ts";
import { RECOVERING } from "./core/leader-election.ts";
import {
  changePartition,
  handOverLeadership,
  partitionChangeRecord,
  partitionRules,
  type RulesOf,
} from "./core/partition-change.ts";
import { mergeChange } from "../metadata/record-replay.ts";
import { isReplicaDirectoryOnline } from "../metadata/replica-directories.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";

export type AlterPartitionCommand = Infer<typeof CONTROLLER_APIS.alterPartition.request>;
type Response = Infer<typeof CONTROLLER_APIS.alterPartition.response>;
export type AlteredTopics = Response["topics"];
type PartitionRequest = AlterPartitionCommand["topics"][number]["partitions"][number];
type PartitionResponse = AlteredTopics[number]["partitions"][number];

/**
 * Kafka's LeaderRecoveryState.RECOVERED: the leader is not, or no longer, recovering from an
 * unclean election.
 */
const RECOVERED = 0;
/** Kafka's default for the broker epoch of an ISR member in the request. */
const NO_EPOCH = -1;
/** The highest leader epoch that a leader can request. The rest of the int32 range is for elections. */
const MAX_REQUESTED_LEADER_EPOCH = 2 ** 30;

/**
 * Handles AlterPartition, with which a leader changes the ISR of its partitions. Errors match
 * Kafka's ReplicationControlManager.
 *
 * - The leader epoch and partition epoch must be current (invariant `partition-epoch-increases`).
 * - Each ISR member must have the broker epoch that the leader saw, be active, and have its log
 *   directory online (KIP-903, invariant `isr-join-caught-up`).
 * - A reassignment is completed once its new replicas are in the ISR.
 *
 * Extensions to Kafka:
 * - Requesting the current ISR increments the partition epoch, which invalidates the leader's
 *   earlier requests.
 * - Requesting the current ISR minus the leader is a resignation: another ISR member, or else an
 *   ELR member, is elected. The old leader leaves the ISR (rule `resign-on-disk-failure`), unless
 *   the request omits the broker epochs (rule `repair-from-replica`).
 * - A resignation in state RECOVERING reports that the leader lost records that
 *   followers may have. A new leader epoch always begins, if necessary through a best-log election
 *   (rule `best-log-election`).
 * - Requesting a higher leader epoch without any ISR raises the partition's leader epoch to it. A
 *   leader does so if its log already contains higher epochs.
 *
 * Throws KafkaError STALE_BROKER_EPOCH.
 */
export function alterPartition(
  image: MetadataImage,
  { brokerId, brokerEpoch, topics }: AlterPartitionCommand,
  topicConfigs: TopicConfigs,
): ControllerResult<AlteredTopics> {
  checkBrokerEpoch(image, { brokerId, brokerEpoch });
  const rulesOf = partitionRules(image, topicConfigs);
  const records: Buffer[] = [];
  const seen = new Set<PartitionImage>();
  const response = topics.map(({ topicId, partitions }) => {
    const topic = image.topicsById.get(topicId);
    const altered = partitions.map((requested) => {
      if (topic === undefined) return errorResult(requested, "UNKNOWN_TOPIC_ID");
      const partition = topic.partitions[requested.partitionIndex];
      if (partition === undefined) return errorResult(requested, "UNKNOWN_TOPIC_OR_PARTITION");
      // Reject a duplicate: it would be validated against state that the first entry has already
      // changed.
      const error = seen.has(partition)
        ? "INVALID_UPDATE_VERSION"
        : validateRequest(image, brokerId, partition, requested);
      if (error !== null) return errorResult(requested, error);
      seen.add(partition);
      const { record, result } = alter(image, { topic, partition, requested, rulesOf });
      if (record !== null) records.push(record);
      return result;
    });
    return { topicId, partitions: altered };
  });
  return { records, response };
}

interface Alteration {
  readonly topic: TopicImage;
  readonly partition: PartitionImage;
  readonly requested: PartitionRequest;
  readonly rulesOf: RulesOf;
}

function alter(
  image: MetadataImage,
  { topic, partition, requested, rulesOf }: Alteration,
): { readonly record: Buffer | null; readonly result: PartitionResponse } {
  if (raisesLeaderEpoch(partition, requested)) {
    const { leaderEpoch, partitionEpoch } = requested;
    const raised = { ...partition, leaderEpoch, partitionEpoch: partitionEpoch + 1 };
    // A PartitionChangeRecord can only increment the leader epoch, so replace the whole partition.
    return { record: partitionRecord(topic.topicId, raised), result: stateOf(raised) };
  }
  if (isResignation(partition, requested)) {
    const record = resignationRecord(image, { topic, partition, requested, rulesOf });
    return {
      record,
      result: errorResult(requested, record ? "NEW_LEADER_ELECTED" : "INELIGIBLE_REPLICA"),
    };
  }
  const change = changePartition(image, partition, rulesOf(topic), {
    isr: requested.newIsrWithEpochs.map(({ brokerId }) => brokerId),
    leaderRecoveryState: requested.leaderRecoveryState,
  });
  const record = partitionChangeRecord(topic, partition, change ?? { isr: partition.isr });
  const next = mergedWith(partition, record);
  // The leader changes if this request completed a reassignment that removes it.
  const result =
    next.leader === partition.leader ? stateOf(next) : errorResult(requested, "NEW_LEADER_ELECTED");
  return { record, result };
}

function raisesLeaderEpoch(partition: PartitionImage, requested: PartitionRequest): boolean {
  return requested.leaderEpoch > partition.leaderEpoch && requested.newIsrWithEpochs.length === 0;
}

/**
 * Whether the request is a leader's resignation: the new ISR is exactly the current one without the
 * leader.
 */
function isResignation(
  { leader, isr }: PartitionImage,
  { newIsrWithEpochs }: Pick<PartitionRequest, "newIsrWithEpochs">,
): boolean {
  const named = new Set(newIsrWithEpochs.map(({ brokerId }) => brokerId));
  const others = isr.filter((id) => id !== leader);
  const areAll = named.size === others.length && others.every((id) => named.has(id));
  return areAll && named.size === newIsrWithEpochs.length;
}

/**
 * Returns the record that takes the partition from a resigning leader, or null if no other replica
 * can be elected.
 */
function resignationRecord(
  image: MetadataImage,
  { topic, partition, requested, rulesOf }: Alteration,
): Buffer | null {
  const { newIsrWithEpochs, leaderRecoveryState } = requested;
  if (leaderRecoveryState === RECOVERING) {
    const target = { uncleanReplica: partition.leader, bumpsLeaderEpoch: true };
    const lost = changePartition(image, partition, rulesOf(topic), target);
    return lost && partitionChangeRecord(topic, partition, lost);
  }
  const staysMember = newIsrWithEpochs.some(({ brokerEpoch }) => brokerEpoch === NO_EPOCH);
  const isr = staysMember ? partition.isr : newIsrWithEpochs.map(({ brokerId }) => brokerId);
  const change = handOverLeadership(image, partition, rulesOf(topic), { isr });
  return change && partitionChangeRecord(topic, partition, change);
}

function mergedWith(partition: PartitionImage, value: Buffer): PartitionImage {
  const entry = decodeMetadataRecord(value);
  return entry.kind === "partitionChange" ? mergeChange(partition, entry.record) : partition;
}

function validateRequest(
  image: MetadataImage,
  brokerId: number,
  partition: PartitionImage,
  requested: PartitionRequest,
): ErrorName | null {
  const { leaderEpoch, partitionEpoch } = requested;
  const isRaise = raisesLeaderEpoch(partition, requested);
  // The broker has seen newer metadata than this node, so another controller must be active.
  if (leaderEpoch > partition.leaderEpoch && !isRaise) return "NOT_CONTROLLER";
  if (partitionEpoch > partition.partitionEpoch) return "NOT_CONTROLLER";
  if (leaderEpoch < partition.leaderEpoch) return "FENCED_LEADER_EPOCH";
  if (brokerId !== partition.leader) return "INVALID_REQUEST";
  if (partitionEpoch < partition.partitionEpoch) return "INVALID_UPDATE_VERSION";
  if (isRaise) return leaderEpoch > MAX_REQUESTED_LEADER_EPOCH ? "INVALID_REQUEST" : null;
  return isResignation(partition, requested) ? null : validateIsr(image, partition, requested);
}

function validateIsr(
  image: MetadataImage,
  partition: PartitionImage,
  { newIsrWithEpochs, leaderRecoveryState }: PartitionRequest,
): ErrorName | null {
  const ids = newIsrWithEpochs.map(({ brokerId }) => brokerId);
  const isSet = ids.length > 0 && new Set(ids).size === ids.length;
  if (!isSet || !ids.every((id) => partition.replicas.includes(id))) return "INVALID_REQUEST";
  if (!ids.includes(partition.leader)) return "INVALID_REQUEST";
  if (leaderRecoveryState !== RECOVERED && leaderRecoveryState !== RECOVERING) {
    return "INVALID_REQUEST";
  }
  const isRecovering = leaderRecoveryState === RECOVERING;
  // No follower can be in sync with a leader that is still recovering.
  if (isRecovering && ids.length > 1) return "INVALID_REQUEST";
  if (isRecovering && partition.leaderRecoveryState === RECOVERED) return "INVALID_REQUEST";
  const isEligible = newIsrWithEpochs.every(({ brokerId, brokerEpoch }) => {
    const broker = image.brokers.get(brokerId);
    if (broker?.brokerEpoch !== brokerEpoch) return false;
    return (
      !broker.isFenced &&
      !broker.isInControlledShutdown &&
      isReplicaDirectoryOnline(broker, partition)
    );
  });
  return isEligible ? null : "INELIGIBLE_REPLICA";
}

function stateOf(partition: PartitionImage): PartitionResponse {
  return {
    partitionIndex: partition.partitionIndex,
    errorCode: 0,
    leaderId: partition.leader,
    leaderEpoch: partition.leaderEpoch,
    isr: [...partition.isr],
    leaderRecoveryState: partition.leaderRecoveryState,
    partitionEpoch: partition.partitionEpoch,
  };
}

function errorResult({ partitionIndex }: PartitionRequest, error: ErrorName): PartitionResponse {
  return {
    partitionIndex,
    errorCode: errorCode(error),
    leaderId: 0,
    leaderEpoch: 0,
    isr: [],
    leaderRecoveryState: 0,
    partitionEpoch: 0,
  };
}
