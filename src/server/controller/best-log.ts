import { type ControllerResult, type ApiError, apiError } from "./controller.ts";
import { electionRecord } from "./elect-leaders.ts";
import {
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
  type TopicImage,
} from "../metadata/image.ts";
import { canLeadIn, partitionRules } from "./partition-change.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";
import type { Uuid } from "../../base/ids.ts";

/** The end of one replica's log, as reported by its broker for a best-log election. */
export interface ReportedLogEnd {
  /** Broker epoch of the reporting broker. The report is void once the broker has restarted. */
  readonly brokerEpoch: number;
  /** Leader epoch of the last record, or -1 if the log is empty. */
  readonly lastEpoch: number;
  readonly endOffset: number;
  /** Whether part of the log is corrupt and cannot be read. */
  readonly isCorrupt: boolean;
}

/** The outcome of comparing the candidates' logs in a best-log election. */
export type BestLog =
  /** Some candidates have not responded, and the deadline has not passed. */
  | { readonly kind: "wait" }
  /** No candidate that responded can lead. */
  | { readonly kind: "noCandidate" }
  /**
   * Elect this broker. `mayLoseData` is true if a candidate did not respond or has a corrupt log.
   */
  | { readonly kind: "elect"; readonly brokerId: number; readonly mayLoseData: boolean };

/**
 * Chooses the last known ELR member with the most complete log, ordered by last epoch and then end
 * offset (rule `best-log-election`). Waits for all members to respond until the deadline has
 * passed. Corrupt logs are considered only if all logs are corrupt. Ties go to the first member.
 */
export function chooseBestLog(
  lastKnown: readonly number[],
  logEnds: ReadonlyMap<number, ReportedLogEnd>,
  isDeadlinePassed: boolean,
): BestLog {
  const responded = lastKnown.flatMap((brokerId) => {
    const logEnd = logEnds.get(brokerId);
    return logEnd === undefined ? [] : [{ brokerId, ...logEnd }];
  });
  if (responded.length < lastKnown.length && !isDeadlinePassed) return { kind: "wait" };
  const intact = responded.filter(({ isCorrupt }) => !isCorrupt);
  // If every copy is corrupt, still elect one: its intact records can be served, and the other
  // replicas may have the rest.
  const [first, ...others] = intact.length > 0 ? intact : responded;
  if (first === undefined) return { kind: "noCandidate" };
  const best = others.reduce((known, other) => (isGreater(other, known) ? other : known), first);
  const mayLoseData = intact.length < lastKnown.length;
  return { kind: "elect", brokerId: best.brokerId, mayLoseData };
}

/**
 * Runs `chooseBestLog` on the reports of brokers that can lead now and have not restarted since
 * they reported.
 */
export function chooseBestLeader(
  image: MetadataImage,
  partition: PartitionImage,
  logEnds: ReadonlyMap<number, ReportedLogEnd>,
  isDeadlinePassed: boolean,
): BestLog {
  const canLead = canLeadIn(image, partition);
  const counting = [...logEnds].filter(([brokerId, { brokerEpoch }]) => {
    return image.brokers.get(brokerId)?.brokerEpoch === brokerEpoch && canLead(brokerId);
  });
  return chooseBestLog(partition.lastKnownElr, new Map(counting), isDeadlinePassed);
}

function isGreater(a: ReportedLogEnd, b: ReportedLogEnd): boolean {
  return a.lastEpoch === b.lastEpoch ? a.endOffset > b.endOffset : a.lastEpoch > b.lastEpoch;
}

/** A partition that is waiting for a best-log election. */
export interface AwaitedPartition {
  readonly topic: TopicImage;
  readonly partition: PartitionImage;
}

/**
 * Lists the partitions that need a best-log election: no leader, an empty ISR and ELR, and at least
 * one last known ELR member.
 */
export function partitionsAwaitingBestLog(image: MetadataImage): AwaitedPartition[] {
  return [...image.topicsById.values()].flatMap((topic) =>
    topic.partitions.filter(isAwaiting).map((partition) => ({ topic, partition })),
  );
}

function isAwaiting(partition: PartitionImage): boolean {
  const { leader, isr, eligibleLeaderReplicas, lastKnownElr } = partition;
  const isStranded = leader === NO_LEADER && isr.length + eligibleLeaderReplicas.length === 0;
  return isStranded && lastKnownElr.length > 0;
}

export interface ElectBestLogCommand {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  /**
   * The partition epoch at the time the log ends were collected. The election is rejected if it has
   * changed.
   */
  readonly partitionEpoch: number;
  readonly logEnds: ReadonlyMap<number, ReportedLogEnd>;
  readonly isDeadlinePassed: boolean;
}

/**
 * Elects the replica with the most complete log, provided that the partition epoch is unchanged
 * (rule `best-log-election`). If no eligible candidate responded by the deadline and unclean
 * elections are enabled, any live replica is elected. An election that may lose data marks the
 * leader RECOVERING. The response is null on success, or else the error.
 */
export function electBestLog(
  image: MetadataImage,
  command: ElectBestLogCommand,
  topicConfigs: TopicConfigs,
): ControllerResult<ApiError | null> {
  const { topicId, partitionIndex, partitionEpoch, isDeadlinePassed } = command;
  const topic = image.topicsById.get(topicId);
  const partition = topic?.partitions[partitionIndex];
  if (topic === undefined || partition === undefined)
    return errorResult("UNKNOWN_TOPIC_OR_PARTITION");
  if (partition.partitionEpoch !== partitionEpoch) return errorResult("INVALID_UPDATE_VERSION");
  if (!isAwaiting(partition)) return errorResult("ELECTION_NOT_NEEDED");
  const best = chooseBestLeader(image, partition, command.logEnds, isDeadlinePassed);
  const rules = partitionRules(image, topicConfigs)(topic);
  const isUnclean =
    best.kind === "noCandidate" && isDeadlinePassed && rules.isUncleanElectionEnabled;
  if (best.kind !== "elect" && !isUnclean) return errorResult("ELIGIBLE_LEADERS_NOT_AVAILABLE");
  const record = electionRecord(
    image,
    topic,
    partition,
    rules,
    best.kind === "elect"
      ? { kind: "bestLog", leader: best.brokerId, mayLoseData: best.mayLoseData }
      : { kind: "unclean" },
  );
  if (record === null) return errorResult("ELIGIBLE_LEADERS_NOT_AVAILABLE");
  return { records: [record], response: null };
}

function errorResult(name: ApiError["name"]): ControllerResult<ApiError> {
  return { records: [], response: apiError(name) };
}
