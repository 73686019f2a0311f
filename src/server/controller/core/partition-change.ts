import type { Uuid } from "../../../base/ids.ts";
import type { Switches } from "../../config/switches.ts";
import { metadataRecord } from "./controller.ts";
import {
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
  type TopicImage,
  topicOverrides,
  UNASSIGNED_DIRECTORY,
} from "../../metadata/image.ts";
import {
  type CandidateSets,
  type CanLead,
  type Election,
  electLeader,
  electWithLastKnownLeader,
} from "./leader-election.ts";
import { directoriesFor } from "./placement.ts";
import { isReplicaDirectoryOnline, mayHaveReplica } from "../../metadata/replica-directories.ts";
import type { TopicConfigs } from "../../metadata/topic-configs.ts";

/**
 * The desired changes to a partition. Omitted fields keep their value unless the election or ELR
 * rules require a change.
 */
export interface PartitionTarget {
  readonly isr?: readonly number[];
  readonly replicas?: readonly number[];
  readonly removingReplicas?: readonly number[];
  readonly addingReplicas?: readonly number[];
  /** Assigns one broker's replica to a log directory. */
  readonly directory?: { readonly brokerId: number; readonly directoryId: Uuid };
  readonly leaderRecoveryState?: number;
  /**
   * A replica that may have lost unsynced records, through an unclean shutdown or a failed log
   * directory. It moves to the last known ELR.
   */
  readonly uncleanReplica?: number;
  /**
   * A replica whose broker has died. With the ELR disabled, it joins the last known ELR if the ISR
   * falls below min ISR, because the remaining members may have died with it and lost more.
   */
  readonly deadReplica?: number;
  /**
   * A replica whose data is gone. It leaves the ISR, ELR and last known ELR, even as the last
   * member (rule `restart-fencing`).
   */
  readonly lostReplica?: number;
  /** A replica that has reported a loss of records, and so is no longer a complete copy. */
  readonly incompleteReplica?: number;
  /** Replicas that join the last known ELR, so that a best-log election compares their logs too. */
  readonly addedCandidates?: readonly number[];
  /** Whether to increment the leader epoch even if the leader does not change. */
  readonly bumpsLeaderEpoch?: boolean;
  readonly election?: Election;
}

/** The fields of a PartitionChangeRecord that differ from the partition's current state. */
export type PartitionChange = Omit<
  Parameters<typeof metadataRecord<"partitionChange">>[1],
  "topicId" | "partitionId"
>;

/**
 * Overrides for brokers whose state the image does not reflect, mostly because the current operation
 * is changing it.
 */
export interface BrokerOverrides {
  /** A broker that is being unfenced. It may lead although the image still shows it as fenced. */
  readonly joining?: number;
  /**
   * A broker that is being fenced or shut down. It may not lead although the image still shows it
   * as active.
   */
  readonly leaving?: number;
  /** Brokers that are behind the metadata log, and so might not learn of their election. */
  readonly lagging?: readonly number[];
}

/**
 * Returns a test for whether a broker can lead the partition: it must be active and have the
 * replica's log directory online.
 */
export function canLeadIn(
  image: MetadataImage,
  partition: PartitionImage,
  { joining, leaving, lagging = [] }: BrokerOverrides = {},
): CanLead {
  return (brokerId) => {
    const broker = image.brokers.get(brokerId);
    if (broker === undefined || brokerId === leaving || lagging.includes(brokerId)) return false;
    const isActive = !broker.isFenced && !broker.isInControlledShutdown;
    if (!isActive && brokerId !== joining) return false;
    // A sole replica may lead even while its directory is offline, so that it is served as soon as
    // the directory is back.
    const isSole = partition.replicas.length === 1;
    return isSole ? mayHaveReplica(broker, partition) : isReplicaDirectoryOnline(broker, partition);
  };
}

/** Encodes a partition change as a PartitionChangeRecord. */
export function partitionChangeRecord(
  topic: TopicImage,
  { partitionIndex }: PartitionImage,
  change: PartitionChange,
): Buffer {
  return metadataRecord("partitionChange", {
    ...change,
    topicId: topic.topicId,
    partitionId: partitionIndex,
  });
}

/**
 * Computes the change that takes a partition to `target`, or null if nothing changes (Kafka's
 * PartitionChangeBuilder). It completes a reassignment whose new replicas have caught up, maintains
 * the ELR and last known ELR, and elects a leader if the current one cannot stay.
 */
export function changePartition(
  image: MetadataImage,
  partition: PartitionImage,
  rules: PartitionRules,
  target: PartitionTarget,
  overrides: BrokerOverrides = {},
): PartitionChange | null {
  const assigned = targetAssignment(image, partition, rules, target);
  const members = candidateSetsAfter(partition, assigned, rules, target);
  const elected = electorOf(rules)(partition, members, {
    replicas: assigned.replicas,
    election: target.election ?? { kind: "online" },
    isUncleanElectionEnabled: rules.isUncleanElectionEnabled,
    canLead: canLeadIn(image, { ...partition, ...assigned }, overrides),
  });
  // A leader elected from outside the ISR may meet min ISR by itself. It can then commit, so the other
  // replicas are no longer candidates.
  const canCommit =
    elected.leader !== NO_LEADER && meetsMinIsr(elected.isr, assigned.replicas, rules);
  const { eligibleLeaderReplicas, lastKnownElr, completeReplicas } = canCommit
    ? { eligibleLeaderReplicas: [], lastKnownElr: [], completeReplicas: [] }
    : { ...elected, completeReplicas: completeReplicasAfter(partition, assigned, elected, target) };
  const isReplicaRemoved = partition.replicas.some((id) => !assigned.replicas.includes(id));
  const isRaised = isReplicaRemoved || target.bumpsLeaderEpoch === true;
  const recoveryState = elected.recoveryState ?? target.leaderRecoveryState;
  const change: PartitionChange = {
    ...changed("replicas", partition.replicas, assigned.replicas),
    ...changed("directories", partition.directories, assigned.directories),
    ...changed("removingReplicas", partition.removingReplicas, assigned.removingReplicas),
    ...changed("addingReplicas", partition.addingReplicas, assigned.addingReplicas),
    ...changed("isr", partition.isr, elected.isr),
    ...changed("eligibleLeaderReplicas", partition.eligibleLeaderReplicas, eligibleLeaderReplicas),
    ...changed("lastKnownElr", partition.lastKnownElr, lastKnownElr),
    ...changed("completeReplicas", partition.completeReplicas, completeReplicas),
    ...(elected.leader !== partition.leader || isRaised ? { leader: elected.leader } : {}),
    ...(recoveryState === undefined || recoveryState === partition.leaderRecoveryState
      ? {}
      : { leaderRecoveryState: recoveryState }),
  };
  return Object.keys(change).length === 0 ? null : change;
}

/**
 * Computes the change that moves leadership to another replica with all committed records, and sets
 * the ISR to `isr`. If that is empty, an ELR member is elected. Returns null if there is no successor.
 *
 * With `handsOverUncleanly`, the election is unclean if the topic allows that. Kafka takes a log
 * directory offline if it cannot open a log in it, and replaces its leaders as after a crash.
 */
export function handOverLeadership(
  image: MetadataImage,
  partition: PartitionImage,
  rules: PartitionRules,
  { isr, lagging = [] }: Pick<PartitionImage, "isr"> & Pick<BrokerOverrides, "lagging">,
): PartitionChange | null {
  const target = {
    isr,
    election: { kind: rules.switches.handsOverUncleanly ? "online" : "clean" },
  } as const;
  const overrides = { leaving: partition.leader, lagging };
  const change = changePartition(image, partition, rules, target, overrides);
  return change?.leader === undefined || change.leader === NO_LEADER ? null : change;
}

function electorOf({ switches }: PartitionRules): typeof electLeader {
  return switches.electsLastKnownLeader ? electWithLastKnownLeader : electLeader;
}

/** A partition's replica assignment and ISR. */
type Assigned = Pick<
  PartitionImage,
  "replicas" | "directories" | "removingReplicas" | "addingReplicas" | "isr"
>;

/**
 * Returns the target replica assignment and ISR. If a reassignment can complete, the replicas being
 * removed are dropped (invariant `reassignment-keeps-replicas`).
 */
function targetAssignment(
  image: MetadataImage,
  partition: PartitionImage,
  rules: PartitionRules,
  target: PartitionTarget,
): Assigned {
  const replicas = target.replicas ?? partition.replicas;
  const removingReplicas = target.removingReplicas ?? partition.removingReplicas;
  const addingReplicas = target.addingReplicas ?? partition.addingReplicas;
  const isr = (target.isr ?? partition.isr).filter(
    (id) => id !== target.uncleanReplica && id !== target.lostReplica,
  );
  const isReassigned = removingReplicas.length + addingReplicas.length > 0;
  const staying = without(replicas, removingReplicas);
  const isComplete =
    isReassigned && canCompleteReassignment(removingReplicas, addingReplicas, staying, isr, rules);
  const next = isComplete ? staying : replicas;
  return {
    replicas: next,
    directories: directoriesOf(image, partition, next, target),
    removingReplicas: isComplete ? [] : removingReplicas,
    addingReplicas: isComplete ? [] : addingReplicas,
    isr: isr.filter((brokerId) => next.includes(brokerId)),
  };
}

/**
 * Whether a reassignment can complete. As in Kafka, all added replicas must be in the ISR. If the
 * replication factor decreases, all remaining replicas must be, so that the ISR does not shrink
 * needlessly. Otherwise a remaining replica that is offline does not block completion, as long as
 * enough copies remain.
 */
function canCompleteReassignment(
  removing: readonly number[],
  adding: readonly number[],
  staying: readonly number[],
  isr: readonly number[],
  rules: PartitionRules,
): boolean {
  const isInSync = (brokerId: number): boolean => isr.includes(brokerId);
  const awaited = adding.length < removing.length ? staying : adding;
  return keepsEnoughCopies(staying, isr, rules) && awaited.every(isInSync);
}

/**
 * Whether a partition may drop all replicas except `staying`, given the replicas that have every
 * committed record. Those records were acknowledged with min.insync.replicas copies, and must keep
 * as many to survive the loss of a disk (invariant `reassignment-keeps-replicas`). Kafka requires one.
 */
export function keepsEnoughCopies(
  staying: readonly number[],
  copies: readonly number[],
  rules: PartitionRules,
): boolean {
  const kept = staying.filter((id) => copies.includes(id));
  return (
    kept.length > 0 && (rules.switches.reassignsBelowMinIsr || meetsMinIsr(kept, staying, rules))
  );
}

function directoriesOf(
  image: MetadataImage,
  partition: PartitionImage,
  replicas: readonly number[],
  { directory }: PartitionTarget,
): readonly Uuid[] {
  const fresh = directoriesFor(image, replicas);
  return replicas.map((brokerId, index) => {
    if (brokerId === directory?.brokerId) return directory.directoryId;
    const before = partition.directories[partition.replicas.indexOf(brokerId)];
    return before ?? fresh[index] ?? UNASSIGNED_DIRECTORY;
  });
}

/**
 * Computes the ISR, ELR and last known ELR after a change (KIP-966).
 *
 * - Nothing is committed while the ISR is below min.insync.replicas (rule `strict-min-isr`). A
 *   replica that leaves it then has all committed records, and joins the ELR.
 * - A replica that restarted uncleanly may have lost records, and joins the last known ELR.
 * - An ISR that meets min ISR empties both sets. A replica that misses a commit must not stay a
 *   candidate: an uncommitted record of a later epoch would win it the best-log election (Figure 8
 *   of the Raft paper).
 */
function candidateSetsAfter(
  partition: PartitionImage,
  { replicas, isr: wantedIsr }: Assigned,
  rules: PartitionRules,
  target: PartitionTarget,
): CandidateSets {
  const { uncleanReplica, deadReplica, lostReplica } = target;
  const isGone = (id: number) => id === lostReplica || !replicas.includes(id);
  const isUnsafe = (id: number) => isGone(id) || id === uncleanReplica;
  // With ELR disabled the ISR never becomes empty: its last members stay, even if they are offline.
  const last = partition.isr.filter((id) => !isUnsafe(id));
  const isr = wantedIsr.length === 0 && !rules.isElrEnabled ? last : wantedIsr;
  if (meetsMinIsr(isr, replicas, rules))
    return { isr, eligibleLeaderReplicas: [], lastKnownElr: [] };
  const safe = union(partition.eligibleLeaderReplicas, partition.isr);
  // Disabling the ELR only stops it from growing: an offline partition may have no other candidate.
  const tracked = rules.isElrEnabled ? safe : partition.eligibleLeaderReplicas;
  const eligibleLeaderReplicas = without(tracked, isr).filter((id) => !isUnsafe(id));
  const doubtful = [...safe, partition.leader].filter(
    (id) => id === uncleanReplica || id === deadReplica,
  );
  const unsafe = union(partition.lastKnownElr, [...doubtful, ...(target.addedCandidates ?? [])]);
  const lastKnownElr = without(unsafe, [...isr, ...eligibleLeaderReplicas]).filter(
    (id) => !isGone(id),
  );
  return { isr, eligibleLeaderReplicas, lastKnownElr };
}

/** Returns `completeReplicas` after a change that leaves the partition unable to commit. */
function completeReplicasAfter(
  { isr, eligibleLeaderReplicas, completeReplicas }: PartitionImage,
  { replicas }: Assigned,
  next: CandidateSets,
  { lostReplica, incompleteReplica }: PartitionTarget,
): number[] {
  const complete = union(completeReplicas, [...eligibleLeaderReplicas, ...isr]);
  return without(complete, [...next.isr, ...next.eligibleLeaderReplicas]).filter(
    (id) => replicas.includes(id) && id !== lostReplica && id !== incompleteReplica,
  );
}

/**
 * Whether the ISR is large enough to commit: it has min.insync.replicas members, or all replicas if
 * there are fewer.
 */
export function meetsMinIsr(
  isr: readonly number[],
  replicas: readonly number[],
  { minInsyncReplicas }: PartitionRules,
): boolean {
  return isr.length >= Math.min(minInsyncReplicas, replicas.length);
}

function changed<K extends keyof PartitionChange, T extends string | number>(
  field: K,
  before: readonly T[],
  after: readonly T[],
): { readonly [F in K]?: readonly T[] } {
  const isSame = before.length === after.length && before.every((id, i) => id === after[i]);
  return isSame ? {} : ({ [field]: after } as { readonly [F in K]?: readonly T[] });
}

function union(ids: readonly number[], others: readonly number[]): number[] {
  return [...new Set([...ids, ...others])];
}

function without(ids: readonly number[], others: readonly number[]): number[] {
  return ids.filter((id) => !others.includes(id));
}

/** The topic configs and feature flags that govern leader elections for a topic's partitions. */
export interface PartitionRules {
  readonly minInsyncReplicas: number;
  /**
   * Whether a replica that may lack committed records can be elected as a last resort
   * (unclean.leader.election.enable).
   */
  readonly isUncleanElectionEnabled: boolean;
  /**
   * Whether eligible leader replicas are tracked: replicas that left the ISR but have all committed
   * records (KIP-966).
   */
  readonly isElrEnabled: boolean;
  readonly switches: Switches;
}

export type RulesOf = (topic: TopicImage) => PartitionRules;

const ELR_FEATURE = "eligible.leader.replicas.version";

/**
 * Returns a memoized lookup of each topic's election rules in `image`. `topicConfigs` supplies the
 * controller's defaults.
 */
export function partitionRules(image: MetadataImage, topicConfigs: TopicConfigs): RulesOf {
  const resolver = topicConfigs.forImage(image);
  const isElrEnabled = (image.features.get(ELR_FEATURE) ?? 0) > 0;
  const known = new Map<Uuid, PartitionRules>();
  return ({ name, topicId }) => {
    let rules = known.get(topicId);
    if (rules === undefined) {
      const config = resolver.effective(topicOverrides(image, name));
      rules = {
        minInsyncReplicas: config["min.insync.replicas"],
        isUncleanElectionEnabled: config["unclean.leader.election.enable"],
        isElrEnabled,
        switches: topicConfigs.switches,
      };
      known.set(topicId, rules);
    }
    return rules;
  };
}

/** Returns the desired changes to a partition, or null to leave it unchanged. */
export type TargetOf = (topic: TopicImage, partition: PartitionImage) => PartitionTarget | null;

/**
 * Calls `targetOf` for every partition in the cluster and returns the resulting
 * PartitionChangeRecords.
 */
export function updatePartitions(
  image: MetadataImage,
  topicConfigs: TopicConfigs,
  targetOf: TargetOf,
  overrides: BrokerOverrides = {},
): Buffer[] {
  const rulesOf = partitionRules(image, topicConfigs);
  const records: Buffer[] = [];
  for (const topic of image.topicsById.values()) {
    for (const partition of topic.partitions) {
      const target = targetOf(topic, partition);
      if (target === null) continue;
      const change = changePartition(image, partition, rulesOf(topic), target, overrides);
      if (change !== null) records.push(partitionChangeRecord(topic, partition, change));
    }
  }
  return records;
}
