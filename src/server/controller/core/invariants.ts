import { assert } from "../../../base/assert.ts";
import { type MetadataImage, NO_LEADER, type PartitionImage } from "../../metadata/image.ts";
import type { MetadataDelta } from "../../metadata/image-builder.ts";
import type { TopicConfigs } from "../../metadata/topic-configs.ts";
import { RECOVERING } from "./leader-election.ts";
import {
  keepsEnoughCopies,
  meetsMinIsr,
  type PartitionRules,
  partitionRules,
} from "./partition-change.ts";

/** A partition that a batch has created or changed. */
interface State {
  readonly after: PartitionImage;
  readonly rules: PartitionRules;
  readonly details: () => unknown;
}

/** A partition that existed before the batch. */
interface Transition extends State {
  readonly before: PartitionImage;
}

/**
 * Asserts the invariants of the brokers and partitions that a batch changes, before the active
 * controller appends it. Replay must not call this: a committed record cannot be taken back, and
 * would stop every node at every start.
 */
export function assertInvariants(delta: MetadataDelta, topicConfigs: TopicConfigs): void {
  const { previous, image, changedTopics } = delta;
  assertBrokers(delta);
  const rulesOf = partitionRules(image, topicConfigs);
  for (const topic of changedTopics) {
    const partitionsBefore = previous.topicsById.get(topic.topicId)?.partitions;
    for (const after of topic.partitions) {
      const before = partitionsBefore?.[after.partitionIndex];
      if (before === after) continue;
      const details = () => ({ topic: topic.name, before, after });
      const state = { after, rules: rulesOf(topic), details };
      assertAssignment(state);
      assertCandidateSets(state);
      if (before === undefined) continue;
      const transition = { before, ...state };
      assertEpochs(transition);
      assertPromotions(transition, image);
      assertRemovals(transition);
    }
  }
}

/** Invariant `fencing-follows-log` and rule `restart-fencing`. */
function assertBrokers({ previous, image }: MetadataDelta): void {
  for (const { brokerId, brokerEpoch, isFenced } of image.brokers.values()) {
    const before = previous.brokers.get(brokerId);
    const details = () => ({ brokerId, brokerEpoch });
    if (before?.brokerEpoch !== brokerEpoch) {
      assert(isFenced, "a broker must register as fenced", details);
      assert(
        brokerEpoch === previous.offset + 1,
        "a broker epoch must be the offset of its registration",
        details,
      );
    } else if (isFenced && !before.isFenced) {
      assert(!leadsAny(image, brokerId), "fencing must end all leaderships of a broker", details);
    }
  }
}

function assertAssignment({ after, details }: State): void {
  const { replicas, directories, addingReplicas, removingReplicas } = after;
  const moving = [...addingReplicas, ...removingReplicas];
  assert(replicas.length > 0, "a partition must have a replica", details);
  assert(areDistinct(replicas), "replicas must be distinct", details);
  assert(directories.length === replicas.length, "each replica must have a directory", details);
  assert(isSubset(moving, replicas), "only replicas can be added or removed", details);
  assert(areDistinct(moving), "a replica must not be both added and removed", details);
}

/** Invariants `leader-in-isr` and `elr-has-committed`. */
function assertCandidateSets({ after, rules, details }: State): void {
  const { replicas, leader, isr, lastKnownElr } = after;
  const copies = copiesOf(after);
  assert(isSubset([...copies, ...lastKnownElr], replicas), "candidates must be replicas", details);
  assert(areDistinct(copies), "the ISR, ELR and complete replicas must be disjoint", details);
  // With `electsLastKnownLeader`, an offline partition's last leader can be in both kinds of ELR.
  if (leader === NO_LEADER) return;
  assert(isr.includes(leader), "the leader must be in the ISR", details);
  assert(
    areDistinct([...eligibleOf(after), ...lastKnownElr]),
    "the last known ELR must not overlap the ISR or ELR",
    details,
  );
  if (!meetsMinIsr(isr, replicas, rules)) return;
  assert(
    isSubset([...copies, ...lastKnownElr], isr),
    "no replica outside an ISR that can commit may count as complete or be a candidate",
    details,
  );
}

/** Invariants `partition-epoch-increases` and `one-leader-per-epoch`. */
function assertEpochs({ before, after, details }: Transition): void {
  assert(
    after.partitionEpoch > before.partitionEpoch,
    "the partition epoch must increase",
    details,
  );
  assert(after.leaderEpoch >= before.leaderEpoch, "the leader epoch must not decrease", details);
  if (after.leaderEpoch > before.leaderEpoch) return;
  assert(after.leader === before.leader, "a new leader must begin a leader epoch", details);
  assert(
    isSubset(before.replicas, after.replicas),
    "removing a replica must begin a leader epoch",
    details,
  );
}

/** Invariants `isr-join-caught-up` and `elr-has-committed`. */
function assertPromotions({ before, after, details }: Transition, image: MetadataImage): void {
  const isActive = (brokerId: number): boolean => {
    const broker = image.brokers.get(brokerId);
    return broker !== undefined && !broker.isFenced && !broker.isInControlledShutdown;
  };
  if (after.leader !== before.leader && after.leader !== NO_LEADER) {
    assert(isActive(after.leader), "only an active broker may be elected", details);
  }
  const joining = after.isr.filter((id) => !before.isr.includes(id));
  assert(joining.every(isActive), "only an active broker may join the ISR", details);
  if (before.leader === NO_LEADER) {
    assert(
      isSubset(joining, [after.leader]),
      "a follower cannot catch up without a leader",
      details,
    );
  }
  assert(
    isSubset(after.eligibleLeaderReplicas, eligibleOf(before)),
    "only an ISR member may join the ELR",
    details,
  );
  assert(
    isSubset(after.completeReplicas, copiesOf(before)),
    "only an ISR or ELR member may become a complete replica",
    details,
  );
}

/** Invariant `reassignment-keeps-replicas`. An unclean election may give up any copy. */
function assertRemovals({ before, after, rules, details }: Transition): void {
  if (rules.isUncleanElectionEnabled || after.leaderRecoveryState === RECOVERING) return;
  if (isSubset(eligibleOf(before), after.replicas)) return;
  const added = before.addingReplicas.filter((id) => after.replicas.includes(id));
  assert(
    isSubset(added, after.isr),
    "new replicas must be in sync before old ones are removed",
    details,
  );
  assert(
    keepsEnoughCopies(after.replicas, copiesOf(after), rules),
    "removing a replica must leave enough copies of the committed records",
    details,
  );
}

function leadsAny({ topicsById }: MetadataImage, brokerId: number): boolean {
  return [...topicsById.values()].some(({ partitions }) =>
    partitions.some(({ leader }) => leader === brokerId),
  );
}

/** Returns the replicas that a clean election can choose from. */
function eligibleOf({ isr, eligibleLeaderReplicas }: PartitionImage): number[] {
  return [...isr, ...eligibleLeaderReplicas];
}

/** Returns the replicas that have received every committed record. */
function copiesOf(partition: PartitionImage): number[] {
  return [...eligibleOf(partition), ...partition.completeReplicas];
}

function isSubset(ids: readonly number[], others: readonly number[]): boolean {
  return ids.every((id) => others.includes(id));
}

function areDistinct(ids: readonly number[]): boolean {
  return new Set(ids).size === ids.length;
}
