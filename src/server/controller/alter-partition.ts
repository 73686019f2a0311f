import { CONTROLLER_APIS } from "../../protocol/apis.ts";
import { errorCode, type ErrorName } from "../../protocol/errors/kafka-error.ts";
import { decodeMetadataRecord } from "../../protocol/metadata-records.ts";
import type { Infer } from "../../protocol/codec/schema.ts";
import { currentIncarnation } from "./broker-fencing.ts";
import type { ControllerResult } from "./controller.ts";
import {
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
  type TopicImage,
} from "../metadata/image.ts";
import { RECOVERING } from "./leader-election.ts";
import { changePartition, partitionChangeRecord } from "./partition-change.ts";
import { partitionRules, type RulesOf } from "./partition-rules.ts";
import { mergeChange } from "../metadata/record-replay.ts";
import { holdsReplica } from "../metadata/replica-directories.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";

export type AlterPartitionCommand = Infer<typeof CONTROLLER_APIS.alterPartition.request>;
type Response = Infer<typeof CONTROLLER_APIS.alterPartition.response>;
export type AlteredTopics = Response["topics"];
type Wanted = AlterPartitionCommand["topics"][number]["partitions"][number];
type Altered = AlteredTopics[number]["partitions"][number];

/** Kafka's LeaderRecoveryState of a leader that has settled what is committed. */
const RECOVERED = 0;
/** Kafka's default of a member's epoch. */
const NO_EPOCH = -1;

/**
 * AlterPartition: a leader changes the ISR of what it leads, if nothing has changed since it looked: leader
 * epoch and partition epoch are compared, and each member must be the incarnation that the leader has
 * heard, active, and with its directory (R-12, KIP-903). Refusals are Kafka's (ReplicationControlManager).
 * Completes a reassignment that has caught up. Beyond Kafka, asking for the ISR that holds raises the partition epoch, which
 * voids what the leader has asked for before. Also beyond Kafka, a leader that names all members but itself has one of
 * them lead, or else of the ELR. It leaves the ISR (R13), unless it names them without their epochs: then the ISR is
 * not what it asks about (R10). Naming them as RECOVERING, it says that it has lost records of this leader epoch which
 * others may have: a new epoch begins in any case, led by whom R11 finds. Throws KafkaError STALE_BROKER_EPOCH.
 */
export function alterPartition(
  image: MetadataImage,
  { brokerId, brokerEpoch, topics }: AlterPartitionCommand,
  topicConfigs: TopicConfigs,
): ControllerResult<AlteredTopics> {
  currentIncarnation(image, { brokerId, brokerEpoch });
  const rulesOf = partitionRules(image, topicConfigs);
  const records: Buffer[] = [];
  const seen = new Set<PartitionImage>();
  const answer = topics.map(({ topicId, partitions }) => {
    const topic = image.topicsById.get(topicId);
    const altered = partitions.map((wanted) => {
      if (topic === undefined) return refusal(wanted, "UNKNOWN_TOPIC_ID");
      const partition = topic.partitions[wanted.partitionIndex];
      if (partition === undefined) return refusal(wanted, "UNKNOWN_TOPIC_OR_PARTITION");
      // Named twice: the second would be compared with what the first has already changed.
      const error = seen.has(partition)
        ? "INVALID_UPDATE_VERSION"
        : problemOf(image, brokerId, partition, wanted);
      if (error !== null) return refusal(wanted, error);
      seen.add(partition);
      const { record, result } = alter(image, { topic, partition, wanted, rulesOf });
      if (record !== null) records.push(record);
      return result;
    });
    return { topicId, partitions: altered };
  });
  return { records, answer };
}

interface Alteration {
  readonly topic: TopicImage;
  readonly partition: PartitionImage;
  readonly wanted: Wanted;
  readonly rulesOf: RulesOf;
}

function alter(
  image: MetadataImage,
  { topic, partition, wanted, rulesOf }: Alteration,
): { readonly record: Buffer | null; readonly result: Altered } {
  if (isResignation(partition, wanted)) {
    const record = resignationRecord(image, { topic, partition, wanted, rulesOf });
    return {
      record,
      result: refusal(wanted, record ? "NEW_LEADER_ELECTED" : "INELIGIBLE_REPLICA"),
    };
  }
  const change = changePartition(image, partition, rulesOf(topic), {
    isr: wanted.newIsrWithEpochs.map(({ brokerId }) => brokerId),
    leaderRecoveryState: wanted.leaderRecoveryState,
    isIsrConfirmed: true,
  });
  const record = partitionChangeRecord(topic, partition, change ?? { isr: partition.isr });
  const next = mergedWith(partition, record);
  // It has completed a reassignment that takes the leader itself away.
  const result =
    next.leader === partition.leader ? stateOf(next) : refusal(wanted, "NEW_LEADER_ELECTED");
  return { record, result };
}

/** All members but the leader. */
function isResignation(
  { leader, isr }: PartitionImage,
  { newIsrWithEpochs }: Pick<Wanted, "newIsrWithEpochs">,
): boolean {
  const named = new Set(newIsrWithEpochs.map(({ brokerId }) => brokerId));
  const others = isr.filter((id) => id !== leader);
  const areAll = named.size === others.length && others.every((id) => named.has(id));
  return areAll && named.size === newIsrWithEpochs.length;
}

/** null: nobody else can lead who has all that is committed. */
function resignationRecord(
  image: MetadataImage,
  { topic, partition, wanted, rulesOf }: Alteration,
): Buffer | null {
  const { newIsrWithEpochs, leaderRecoveryState } = wanted;
  if (leaderRecoveryState === RECOVERING) {
    const target = { uncleanReplica: partition.leader, raisesLeaderEpoch: true };
    const lost = changePartition(image, partition, rulesOf(topic), target);
    return lost && partitionChangeRecord(topic, partition, lost);
  }
  const staysMember = newIsrWithEpochs.some(({ brokerEpoch }) => brokerEpoch === NO_EPOCH);
  // Where it is the last one, members of the ELR may lead.
  const isr = staysMember ? partition.isr : newIsrWithEpochs.map(({ brokerId }) => brokerId);
  const terms = { isr, election: { kind: "clean" } as const };
  const candidates = { leaving: partition.leader };
  const change = changePartition(image, partition, rulesOf(topic), terms, candidates);
  const isLed = change?.leader !== undefined && change.leader !== NO_LEADER;
  return isLed ? partitionChangeRecord(topic, partition, change) : null;
}

function mergedWith(partition: PartitionImage, value: Buffer): PartitionImage {
  const entry = decodeMetadataRecord(value);
  return entry.kind === "partitionChange" ? mergeChange(partition, entry.record) : partition;
}

function problemOf(
  image: MetadataImage,
  brokerId: number,
  partition: PartitionImage,
  wanted: Wanted,
): ErrorName | null {
  const { leaderEpoch, partitionEpoch } = wanted;
  // The leader knows more than this node: another controller is active.
  if (leaderEpoch > partition.leaderEpoch) return "NOT_CONTROLLER";
  if (partitionEpoch > partition.partitionEpoch) return "NOT_CONTROLLER";
  if (leaderEpoch < partition.leaderEpoch) return "FENCED_LEADER_EPOCH";
  if (brokerId !== partition.leader) return "INVALID_REQUEST";
  if (partitionEpoch < partition.partitionEpoch) return "INVALID_UPDATE_VERSION";
  return isResignation(partition, wanted) ? null : isrProblem(image, partition, wanted);
}

function isrProblem(
  image: MetadataImage,
  partition: PartitionImage,
  { newIsrWithEpochs, leaderRecoveryState }: Wanted,
): ErrorName | null {
  const ids = newIsrWithEpochs.map(({ brokerId }) => brokerId);
  const isSet = ids.length > 0 && new Set(ids).size === ids.length;
  if (!isSet || !ids.every((id) => partition.replicas.includes(id))) return "INVALID_REQUEST";
  if (!ids.includes(partition.leader)) return "INVALID_REQUEST";
  if (leaderRecoveryState !== RECOVERED && leaderRecoveryState !== RECOVERING) {
    return "INVALID_REQUEST";
  }
  const isRecovering = leaderRecoveryState === RECOVERING;
  // Until it has settled what is committed, nobody can be in sync with it.
  if (isRecovering && ids.length > 1) return "INVALID_REQUEST";
  if (isRecovering && partition.leaderRecoveryState === RECOVERED) return "INVALID_REQUEST";
  const isEligible = newIsrWithEpochs.every(({ brokerId, brokerEpoch }) => {
    const broker = image.brokers.get(brokerId);
    if (broker?.brokerEpoch !== brokerEpoch) return false;
    return !broker.isFenced && !broker.isInControlledShutdown && holdsReplica(broker, partition);
  });
  return isEligible ? null : "INELIGIBLE_REPLICA";
}

function stateOf(partition: PartitionImage): Altered {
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

function refusal({ partitionIndex }: Wanted, error: ErrorName): Altered {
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
