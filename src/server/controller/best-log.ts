import { assert } from "../../base/assert.ts";
import { type ControllerResult, type ApiError, apiError } from "./core/controller.ts";
import { electionRecord } from "./elect-leaders.ts";
import {
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
  type TopicImage,
} from "../metadata/image.ts";
import { canLeadIn, type PartitionRules, partitionRules } from "./core/partition-change.ts";
import { isReplicaDirectoryOnline } from "../metadata/replica-directories.ts";
import type { TopicConfigs } from "../metadata/topic-configs.ts";
import type { Uuid } from "../../base/ids.ts";

/** The end of one replica's log, as reported by its broker for a best-log election. */
export interface ReportedLogEnd {
  /** Broker epoch of the reporting broker. The report is void once the broker has restarted. */
  readonly brokerEpoch: number;
  /** Leader epoch of the last record, or -1 if the log is empty. */
  readonly lastEpoch: number;
  readonly endOffset: number;
  /** The replica's high watermark. Later records may be committed too. */
  readonly highWatermark: number;
  /** Whether part of the log is corrupt and cannot be read. */
  readonly isCorrupt: boolean;
  /** Whether the log cannot be opened or has failed, so that its end is unknown. */
  readonly isOffline: boolean;
}

/** The outcome of comparing the candidates' logs in a best-log election. */
export type BestLog =
  /** The logs of the awaited replicas can change the outcome. */
  | { readonly kind: "wait"; readonly awaited: readonly number[] }
  /** The election may not wait, and no candidate that responded can lead. */
  | { readonly kind: "noCandidate" }
  /** Elect this broker. `mayLoseData` is true unless all candidates reported an intact log. */
  | { readonly kind: "elect"; readonly brokerId: number; readonly mayLoseData: boolean };

export interface BestLogOptions {
  /** The number of corrupt or offline logs at which the intact ones may lack committed records. */
  readonly copyCount: number;
  /** Whether to elect from the available logs even if that can lose committed records. */
  readonly isUnclean: boolean;
}

/**
 * Chooses the last known ELR member with the most complete log, ordered by last epoch and then end
 * offset (rule `best-log-election`). Ties go to an intact log, and then to the first member.
 *
 * - Every member must respond.
 * - Corrupt and offline logs are left out if there are fewer than `copyCount` of them, because one
 *   of the intact logs then has every committed record. A corrupt log whose high watermark is
 *   beyond the best intact log disproves that, and stays in.
 * - Otherwise they may be the only copies. Offline logs are awaited, and a corrupt log can win: it
 *   is repaired from the other replicas, whereas electing a shorter log would truncate it.
 */
export function chooseBestLog(
  lastKnown: readonly number[],
  logEnds: ReadonlyMap<number, ReportedLogEnd>,
  { copyCount, isUnclean }: BestLogOptions,
): BestLog {
  const responded = lastKnown.flatMap((brokerId) => {
    const logEnd = logEnds.get(brokerId);
    return logEnd === undefined ? [] : [{ brokerId, ...logEnd }];
  });
  const online = responded.filter(({ isOffline }) => !isOffline);
  const intact = online.filter(({ isCorrupt }) => !isCorrupt);
  const hasIntactCopy = intact.length > 0 && lastKnown.length - intact.length < copyCount;
  const isTolerated = intact.length > 0 && responded.length - intact.length < copyCount;
  const settled = isTolerated ? responded : online;
  const awaited = lastKnown.filter((id) => !settled.some(({ brokerId }) => brokerId === id));
  if (awaited.length > 0 && !isUnclean) return { kind: "wait", awaited };
  const completeCopy = hasIntactCopy ? mostComplete(intact) : null;
  const corrupt = online.filter(
    ({ isCorrupt, highWatermark }) =>
      isCorrupt && (completeCopy === null || highWatermark > completeCopy.endOffset),
  );
  const best = mostComplete([...intact, ...corrupt]);
  if (best === null) return { kind: "noCandidate" };
  const mayLoseData = intact.length < lastKnown.length;
  return { kind: "elect", brokerId: best.brokerId, mayLoseData };
}

/**
 * Runs `chooseBestLog` on the partition's last known ELR. The deadline counts only if the topic
 * allows unclean elections (invariant `unclean-election-opt-in`).
 */
export function chooseBestLeader(
  image: MetadataImage,
  partition: PartitionImage,
  rules: PartitionRules,
  { logEnds, isDeadlinePassed }: Pick<ElectBestLogCommand, "logEnds" | "isDeadlinePassed">,
): BestLog {
  const current = currentLogEnds(image, partition, logEnds);
  return chooseBestLog(partition.lastKnownElr, current, {
    copyCount: copyCountOf(partition, rules, current),
    isUnclean: isDeadlinePassed && rules.isUncleanElectionEnabled,
  });
}

/**
 * Chooses the winner of a forced election, or returns null if it knows nothing of any running replica's log.
 *
 * An intact replica that has received every committed record is preferred. A replica that has missed
 * a commit could otherwise win with an uncommitted record of a later epoch (Figure 8 of the Raft paper).
 */
export function chooseBestAvailable(
  image: MetadataImage,
  partition: PartitionImage,
  logEnds: ReadonlyMap<number, ReportedLogEnd>,
): number | null {
  const current = currentLogEnds(image, partition, logEnds);
  const completeCopy = mostComplete(
    partition.completeReplicas.flatMap((id) => current.get(id) ?? []).filter(isIntactLog),
  );
  // A forced election waits for the reports only for a limited time.
  const unreported = unreportedReplicas(image, partition, logEnds).find((id) =>
    partition.completeReplicas.includes(id),
  );
  if (completeCopy === null && unreported !== undefined) return unreported;
  const candidates = partition.replicas.filter((id) => {
    const logEnd = current.get(id);
    return logEnd !== undefined && (completeCopy === null || mayReplace(logEnd, completeCopy));
  });
  const best = chooseBestLog(candidates, current, { copyCount: 1, isUnclean: true });
  return best.kind === "elect" ? best.brokerId : null;
}

/** Lists the replicas that could lead, but have not reported their log end since their broker started. */
export function unreportedReplicas(
  image: MetadataImage,
  partition: PartitionImage,
  logEnds: ReadonlyMap<number, ReportedLogEnd>,
): number[] {
  const current = currentLogEnds(image, partition, logEnds);
  return partition.replicas.filter(canLeadIn(image, partition)).filter((id) => !current.has(id));
}

/**
 * Whether a log may be elected in place of a complete replica's, which may have lost unsynced
 * records. The log must either contain all of the complete replica's records, or prove such a loss.
 */
function mayReplace(log: ReportedLogEnd, { lastEpoch, endOffset }: ReportedLogEnd): boolean {
  if (endOffset === 0 || log.highWatermark > endOffset) return true;
  return isIntactLog(log) && log.lastEpoch === lastEpoch && log.endOffset >= endOffset;
}

function isIntactLog({ isCorrupt, isOffline }: ReportedLogEnd): boolean {
  return !isCorrupt && !isOffline;
}

/**
 * Returns the reports of active brokers that have not restarted since they reported. A replica in a
 * failed log directory counts as offline.
 */
function currentLogEnds(
  image: MetadataImage,
  partition: PartitionImage,
  logEnds: ReadonlyMap<number, ReportedLogEnd>,
): Map<number, ReportedLogEnd> {
  const canLead = canLeadIn(image, partition);
  const current = new Map<number, ReportedLogEnd>();
  for (const [brokerId, logEnd] of logEnds) {
    const broker = image.brokers.get(brokerId);
    if (broker?.brokerEpoch !== logEnd.brokerEpoch || broker.isFenced) continue;
    if (canLead(brokerId)) current.set(brokerId, logEnd);
    else if (!isReplicaDirectoryOnline(broker, partition))
      current.set(brokerId, { ...logEnd, isOffline: true });
  }
  return current;
}

/**
 * Returns the `copyCount` of a partition's election: min ISR (rule `strict-min-isr`), or 1 if no log
 * may be left out.
 *
 * Min ISR alone proves nothing. It may have been raised since the records were committed, and a
 * reassignment or a wiped disk may have removed copies. One of the intact candidates must therefore
 * be known to have received every committed record. Without the ELR, every replica must be compared.
 */
function copyCountOf(
  { replicas, lastKnownElr, completeReplicas }: PartitionImage,
  { minInsyncReplicas, isElrEnabled }: PartitionRules,
  logEnds: ReadonlyMap<number, ReportedLogEnd>,
): number {
  const isCompared = (id: number): boolean =>
    lastKnownElr.includes(id) && logEnds.get(id)?.isOffline === false;
  const isIntact = (id: number): boolean => isCompared(id) && logEnds.get(id)?.isCorrupt === false;
  if (!completeReplicas.some(isIntact)) return 1;
  if (!isElrEnabled && !replicas.every(isCompared)) return 1;
  return Math.min(minInsyncReplicas, replicas.length);
}

/** Returns the first of the most complete logs, or null if there is none. */
function mostComplete<T extends ReportedLogEnd>([first, ...others]: readonly T[]): T | null {
  if (first === undefined) return null;
  return others.reduce((known, other) => (isGreater(other, known) ? other : known), first);
}

function isGreater(a: ReportedLogEnd, b: ReportedLogEnd): boolean {
  return a.lastEpoch === b.lastEpoch ? a.endOffset > b.endOffset : a.lastEpoch > b.lastEpoch;
}

/** A partition without a leader. */
export interface LeaderlessPartition {
  readonly topic: TopicImage;
  readonly partition: PartitionImage;
}

/** Lists the partitions that have no leader. */
export function leaderlessPartitions(image: MetadataImage): LeaderlessPartition[] {
  return [...image.topicsById.values()].flatMap((topic) =>
    topic.partitions
      .filter(({ leader }) => leader === NO_LEADER)
      .map((partition) => ({ topic, partition })),
  );
}

/** Whether the partition has no leader, an empty ISR and ELR, and a last known ELR member. */
export function needsBestLogElection(partition: PartitionImage): boolean {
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
  const { topicId, partitionIndex, partitionEpoch } = command;
  const topic = image.topicsById.get(topicId);
  const partition = topic?.partitions[partitionIndex];
  if (topic === undefined || partition === undefined)
    return errorResult("UNKNOWN_TOPIC_OR_PARTITION");
  if (partition.partitionEpoch !== partitionEpoch) return errorResult("INVALID_UPDATE_VERSION");
  if (!needsBestLogElection(partition)) return errorResult("ELECTION_NOT_NEEDED");
  const rules = partitionRules(image, topicConfigs)(topic);
  const best = chooseBestLeader(image, partition, rules, command);
  if (best.kind === "wait") return errorResult("ELIGIBLE_LEADERS_NOT_AVAILABLE");
  if (!rules.isUncleanElectionEnabled) {
    const details = () => ({ topic: topic.name, partition, logEnds: [...command.logEnds] });
    const haveAllReported = partition.lastKnownElr.every((id) => command.logEnds.has(id));
    assert(haveAllReported, "a clean best-log election must compare all candidates", details);
    assert(best.kind === "elect", "a clean best-log election must elect a candidate", details);
  }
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
