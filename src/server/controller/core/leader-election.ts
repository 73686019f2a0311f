import { assert } from "../../../base/assert.ts";
import { NO_LEADER, type PartitionImage } from "../../metadata/image.ts";

/**
 * The three disjoint sets of leader candidates. ISR and ELR members have all committed records, and
 * last known ELR members may have them.
 */
export type CandidateSets = Pick<PartitionImage, "isr" | "eligibleLeaderReplicas" | "lastKnownElr">;

/** Tests whether a broker is currently able to lead the partition. */
export type CanLead = (brokerId: number) => boolean;

/** The type of a leader election. */
export type Election =
  /**
   * Keeps the current leader if it can still lead, or else elects a replica with all committed
   * records. Falls back to an unclean election if the topic allows it.
   */
  | { readonly kind: "online" }
  /** Elects the preferred (first) replica if it has all committed records. */
  | { readonly kind: "preferred" }
  /**
   * Elects any live replica if no clean candidate exists, even if that loses records. `best` is the
   * replica with the most complete log, if that is known.
   */
  | { readonly kind: "unclean"; readonly best?: number | null }
  /** Like `online`, but never falls back to an unclean election, whatever the topic's config. */
  | { readonly kind: "clean" }
  /**
   * Elects the winner of a best-log election. `mayLoseData` is true if some candidate's log could
   * not be compared.
   */
  | { readonly kind: "bestLog"; readonly leader: number; readonly mayLoseData: boolean };

/** Kafka's LeaderRecoveryState.RECOVERING: the leader may lack committed records. */
export const RECOVERING = 1;

export interface ElectionResult extends CandidateSets {
  /** The elected leader, or NO_LEADER if no replica is eligible. */
  readonly leader: number;
  /** The new leader recovery state, or undefined to keep the current one. */
  readonly recoveryState?: number;
}

export interface ElectionParams {
  readonly replicas: PartitionImage["replicas"];
  readonly election: Election;
  readonly isUncleanElectionEnabled: boolean;
  readonly canLead: CanLead;
}

/**
 * Elects a partition's leader. The candidates, in order:
 * 1. An ISR member.
 * 2. An ELR member, if the ISR is empty.
 * 3. If both are empty, the only last known ELR member or the winner of a best-log election.
 * 4. Any live replica, if an unclean election is allowed (invariant `unclean-election-opt-in`).
 */
export function electLeader(
  { leader }: PartitionImage,
  members: CandidateSets,
  params: ElectionParams,
): ElectionResult {
  const { replicas, election, canLead } = params;
  const { isr, eligibleLeaderReplicas: elr } = members;
  const isValid = (id: number): boolean =>
    (isr.includes(id) || (isr.length === 0 && elr.includes(id))) && canLead(id);
  const [preferred] = replicas;
  const inOrder =
    election.kind === "preferred" && preferred !== undefined
      ? [preferred, leader, ...replicas]
      : [leader, ...replicas];
  const clean = inOrder.find(isValid);
  if (clean !== undefined) return electClean(members, clean);
  const fallback = electFromLastKnownElr(members, params) ?? electUnclean(members, params);
  if (fallback === null) return leaderless(members);
  assertFallback(members, params, fallback);
  return fallback;
}

/**
 * Asserts that a leader from outside the ISR and ELR was a legitimate choice (invariant
 * `unclean-election-opt-in`). The records alone do not show whether an operator requested it.
 */
function assertFallback(
  members: CandidateSets,
  params: ElectionParams,
  elected: ElectionResult,
): void {
  const { election, isUncleanElectionEnabled } = params;
  const details = () => ({ members, election, elected });
  assert(
    elected.isr.length + elected.eligibleLeaderReplicas.length === 1,
    "a leader from outside the ISR and ELR must become their only member",
    details,
  );
  const hasEligible = members.isr.length + members.eligibleLeaderReplicas.length > 0;
  if (!hasEligible && members.lastKnownElr.includes(elected.leader)) return;
  assert(
    isUncleanElectionEnabled || election.kind === "unclean",
    "an unclean election must be enabled or requested",
    details,
  );
  assert(elected.recoveryState === RECOVERING, "an unclean leader must be RECOVERING", details);
}

/**
 * Elects a leader as Kafka does (`electsLastKnownLeader`). The last known ELR is the last leader of an
 * offline partition, and is empty otherwise. Once the ISR and ELR are empty, that replica is elected
 * however many records it has lost, so there is no best-log election. An unclean election does not wait
 * for it, and takes the first live replica (Kafka's PartitionChangeBuilder.electAnyLeader).
 */
export function electWithLastKnownLeader(
  partition: PartitionImage,
  members: CandidateSets,
  params: ElectionParams,
): ElectionResult {
  const lastLeaders = partition.leader === NO_LEADER ? partition.lastKnownElr : [partition.leader];
  const lastKnownElr = lastLeaders.filter((id) => params.replicas.includes(id));
  const eligible = [...members.isr, ...members.eligibleLeaderReplicas];
  const electable = eligible.length === 0 ? lastKnownElr.filter(params.canLead) : [];
  const elected = electLeader(partition, { ...members, lastKnownElr: electable }, params);
  if (elected.leader === NO_LEADER) return { ...elected, lastKnownElr };
  const isClean = eligible.includes(elected.leader);
  return { ...elected, lastKnownElr: [], ...(!isClean && { recoveryState: RECOVERING }) };
}

function electClean(members: CandidateSets, leader: number): ElectionResult {
  if (members.isr.includes(leader)) return { ...members, leader };
  const eligibleLeaderReplicas = members.eligibleLeaderReplicas.filter((id) => id !== leader);
  return { ...members, isr: [leader], eligibleLeaderReplicas, leader };
}

/**
 * Elects a last known ELR member (rule `best-log-election`). Returns null while the ISR or ELR has
 * any member, even an offline one, because the partition waits for those.
 */
function electFromLastKnownElr(
  members: CandidateSets,
  { election, canLead }: ElectionParams,
): ElectionResult | null {
  const { isr, eligibleLeaderReplicas, lastKnownElr } = members;
  if (isr.length + eligibleLeaderReplicas.length > 0) return null;
  const [only, ...others] = lastKnownElr;
  const sole = others.length === 0 ? only : undefined;
  const leader = election.kind === "bestLog" ? election.leader : sole;
  if (leader === undefined || !lastKnownElr.includes(leader) || !canLead(leader)) return null;
  const mayLoseData = election.kind === "bestLog" && election.mayLoseData;
  return {
    isr: [leader],
    eligibleLeaderReplicas: [],
    // The others stay candidates until the ISR can commit, in case the new leader fails first.
    lastKnownElr: lastKnownElr.filter((id) => id !== leader),
    leader,
    ...(mayLoseData ? { recoveryState: RECOVERING } : {}),
  };
}

function electUnclean(
  { isr, eligibleLeaderReplicas, lastKnownElr }: CandidateSets,
  { replicas, election, isUncleanElectionEnabled, canLead }: ElectionParams,
): ElectionResult | null {
  const isAwaited = isr.length + eligibleLeaderReplicas.length === 0 && lastKnownElr.length > 0;
  const isAllowed =
    election.kind === "unclean" ||
    // The config alone does not allow an unclean election while a best-log election is pending.
    (isUncleanElectionEnabled && election.kind === "online" && !isAwaited);
  if (!isAllowed) return null;
  const best = election.kind === "unclean" ? (election.best ?? []) : [];
  const leader = [best, lastKnownElr, replicas].flat().find(canLead);
  if (leader === undefined) return null;
  return {
    isr: [leader],
    eligibleLeaderReplicas: [],
    lastKnownElr: [],
    leader,
    recoveryState: RECOVERING,
  };
}

function leaderless(members: CandidateSets): ElectionResult {
  return { ...members, leader: NO_LEADER };
}
