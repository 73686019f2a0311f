import { must } from "../../../../src/base/assert.ts";
import { isInternalTopic } from "../../../../src/protocol/topic-names.ts";
import type { Replica } from "../../../../src/replica/hosted-topic.ts";
import { isInIsrOrElr } from "../../../../src/server/controller/fencing/operations.ts";
import type { PartitionImage } from "../../../../src/server/metadata/image.ts";
import { partitionDirectoryName } from "../../../../src/storage/format/file-names.ts";
import { isMissingRange } from "../../../../src/storage/segment/corruption.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { ClusterWorld, PartitionRef } from "../../../../src/sim/cluster/world.ts";
import { plannedMinIsr } from "../../cluster/planned-topics.ts";
import type { PartitionTracker } from "./partition-tracker.ts";
import { soundEndOffset, storedLog } from "./stored-log.ts";

/** The records that a replica loses with its files. The range is empty if it loses none. */
export interface Loss {
  readonly node: ClusterNode;
  readonly partition: PartitionRef;
  readonly offset: number;
  /** Infinity if the end of the log is lost. */
  readonly endOffset: number;
  /** The checkpointed recovery point that survives. A loss above it looks like a power loss. */
  readonly recoveryPoint: number;
}

type TrackerOf = (partition: PartitionRef) => PartitionTracker | undefined;

interface PendingLoss extends Loss {
  isOpened: boolean;
  /** Whether the broker has logged an error that names the partition. */
  isLogged: boolean;
  /** Whether the replica was elected for having the best log. It is then repaired in the ISR. */
  hasWonElection: boolean;
}

/** A replica whose files were removed or corrupted while its broker ran. It may not have noticed. */
interface FaultyReplica {
  readonly node: ClusterNode;
  readonly partition: PartitionRef;
  /** The log end offset at that time, or Infinity while the fault is in progress. */
  endOffset: number;
}

/**
 * Follows each replica that has lost files until it is repaired (rule `local-loss-stays-local`),
 * and tells the faults which losses the cluster must survive.
 */
export class LossChecks {
  readonly #world: ClusterWorld;
  readonly #trackerOf: TrackerOf;
  readonly #losses = new Map<PartitionTracker, PendingLoss>();
  readonly #faulty = new Map<PartitionTracker, FaultyReplica>();
  /** The nodes from which a fault has ever removed files. */
  readonly #struckNodes = new Set<ClusterNode>();

  constructor(world: ClusterWorld, trackerOf: TrackerOf) {
    this.#world = world;
    this.#trackerOf = trackerOf;
  }

  /**
   * Whether the loss leaves a sound copy that the controller is bound to find, so that invariant
   * `sound-copy-survives` applies. That requires the partition's previous loss to be repaired.
   */
  leavesSoundCopy({ node, partition, offset, endOffset, recoveryPoint }: Loss): boolean {
    const state = this.#world.partition(partition);
    const tracker = this.#trackerOf(partition);
    if (state === undefined || tracker === undefined || this.#losses.has(tracker)) return false;
    if (tracker.mayLose || this.nodeWithBadFiles(partition) !== null) return false;
    if (offset === endOffset) return true;
    const isCopiedUpTo = (end: number, ids: readonly number[]): boolean =>
      ids.some((id) => id !== node.id && tracker.shadow(id).mustKeepOffset >= end);
    const members = [...state.isr, ...state.eligibleLeaderReplicas, ...state.lastKnownElr];
    // The controller may be about to drop the other members, unless it always keeps two.
    const keepsOtherMember = this.tracksTwoCopies(partition) || !members.includes(node.id);
    if (keepsOtherMember && isCopiedUpTo(tracker.committedEndOffset, members)) return true;
    if (offset >= recoveryPoint) return false;
    // The broker reports this loss, and the controller then compares all replicas.
    const neededOffset = endOffset <= recoveryPoint ? endOffset : tracker.committedEndOffset;
    const staying = state.replicas.filter((id) => !state.addingReplicas.includes(id));
    return isCopiedUpTo(neededOffset, staying);
  }

  /** Whether the ISR, ELR and last known ELR always have two replicas with all committed records. */
  tracksTwoCopies({ topic }: Pick<PartitionRef, "topic">): boolean {
    const { plan } = this.#world;
    // The config of a recreated topic can get weaker at any time.
    const isPlanned = isInternalTopic(topic) || plan.topics.some(({ name }) => name === topic);
    return plan.isElrEnabled && isPlanned && plannedMinIsr(plan, topic) > 1;
  }

  /** Whether a running replica may lose or corrupt any of its files, because all others are sound. */
  mayStrike(node: ClusterNode, partition: PartitionRef): boolean {
    const tracker = this.#trackerOf(partition);
    if (tracker === undefined || this.#losses.has(tracker)) return false;
    if (this.#world.replica(node, partition) === undefined) return false;
    return this.tracksTwoCopies(partition) && (this.nodeWithBadFiles(partition) ?? node) === node;
  }

  /** Runs a fault that `mayStrike` has allowed. */
  async whileStriking(
    node: ClusterNode,
    partition: PartitionRef,
    fault: () => Promise<void>,
  ): Promise<void> {
    const tracker = must(this.#trackerOf(partition), "an open partition is tracked");
    const shadow = tracker.shadow(node.id);
    const faulty = { node, partition, endOffset: Infinity };
    this.#faulty.set(tracker, faulty);
    this.#struckNodes.add(node);
    tracker.onFilesLost(node.id);
    shadow.hasBadFiles = true;
    await fault();
    faulty.endOffset = shadow.endOffset;
  }

  /** The node that lost files while it ran, or null once it is in the ISR with intact files. */
  nodeWithBadFiles(partition: PartitionRef): ClusterNode | null {
    const tracker = this.#trackerOf(partition);
    const faulty = tracker && this.#faulty.get(tracker);
    if (tracker === undefined || faulty === undefined) return null;
    if (!this.#isSoundAgain(tracker, faulty)) return faulty.node;
    this.#faulty.delete(tracker);
    Object.assign(tracker.shadow(faulty.node.id), { hasBadFiles: false, hasLostFiles: false });
    return null;
  }

  /** Call it when the files have been removed from a node that is down. */
  onLoss(loss: Loss): void {
    this.#struckNodes.add(loss.node);
    const tracker = this.#trackerOf(loss.partition);
    if (tracker === undefined) return;
    if (loss.offset < loss.endOffset) tracker.onFilesLost(loss.node.id);
    this.#losses.set(tracker, { isOpened: false, isLogged: false, hasWonElection: false, ...loss });
  }

  /** Call it after a metadata batch is committed, with the state of a partition before and after. */
  onChange(tracker: PartitionTracker, old: PartitionImage, { leader }: PartitionImage): void {
    const loss = this.#losses.get(tracker);
    if (loss?.node.id === leader && old.lastKnownElr.includes(leader)) loss.hasWonElection = true;
  }

  onError(node: ClusterNode, fields: object): void {
    // The other replicas hide a false report, unless they all make the same one.
    this.#world.result.check(
      "local-loss-stays-local",
      !("missingOffsets" in fields) || this.#struckNodes.has(node),
      () => `node ${node.id} has lost no file, but reports a loss: ${JSON.stringify(fields)}`,
    );
    const names: unknown = Reflect.get(fields, "partitions");
    if (!Array.isArray(names)) return;
    for (const loss of this.#losses.values()) {
      const name = partitionDirectoryName(loss.partition.topic, loss.partition.partitionIndex);
      if (loss.node === node && names.includes(name)) loss.isLogged = true;
    }
  }

  afterEvent(): void {
    for (const [tracker, loss] of this.#losses) {
      const { node, partition } = loss;
      const state = this.#world.partition(partition);
      if (state === undefined || this.#trackerOf(partition) !== tracker) {
        this.#losses.delete(tracker);
        continue;
      }
      const replica = this.#world.replica(node, partition);
      // A broker deletes the log of a partition that was reassigned to other brokers.
      if (node.process?.isStarted === true && !state.replicas.includes(node.id))
        this.#losses.delete(tracker);
      if (replica === undefined) continue;
      if (!loss.isOpened) this.#onOpened(tracker, loss, replica, state);
      // A broker reports its losses during startup.
      if (node.process?.isStarted === true && isInIsrOrElr(state, node.id))
        this.#checkRepaired(tracker, loss, replica);
    }
  }

  #isSoundAgain(
    { cleanup }: PartitionTracker,
    { node, partition, endOffset }: FaultyReplica,
  ): boolean {
    const world = this.#world;
    const stored = storedLog(world, node, partition);
    return (
      stored !== null &&
      world.partition(partition)?.isr.includes(node.id) === true &&
      world.replica(node, partition)?.log.corruptRanges.length === 0 &&
      soundEndOffset(node, stored, cleanup.deletedEndOffset) > endOffset
    );
  }

  #onOpened(
    tracker: PartitionTracker,
    loss: PendingLoss,
    replica: Replica,
    state: PartitionImage,
  ): void {
    loss.isOpened = true;
    this.#checkDetected(tracker, loss, replica);
    const { node, offset, endOffset, recoveryPoint } = loss;
    // An empty log looks like that of a new replica, so only the checkpoints reveal this loss.
    const hasVanished = offset === 0 && endOffset === Infinity && replica.log.logEndOffset === 0;
    const wasCheckpointed = recoveryPoint > tracker.cleanup.deletedEndOffset;
    if (!hasVanished || !wasCheckpointed || state.addingReplicas.includes(node.id)) return;
    this.#world.result.check(
      "local-loss-stays-local",
      loss.isLogged,
      () =>
        `${tracker.name}: node ${node.id} lost its whole log, and starts with an empty one without reporting that`,
    );
  }

  /** Checks that the log either ends before the lost records or knows that they are missing. */
  #checkDetected(tracker: PartitionTracker, loss: Loss, { log }: Replica): void {
    const offset = Math.max(loss.offset, tracker.cleanup.deletedEndOffset);
    const endOffset = Math.min(loss.endOffset, log.logEndOffset);
    this.#world.result.check(
      "local-loss-stays-local",
      offset >= endOffset ||
        log.corruptRanges.some((range) => range.offset < endOffset && offset < range.endOffset),
      () =>
        `${tracker.name}: node ${loss.node.id} opened its log without noticing that offsets ${offset} to ${endOffset - 1} are missing`,
    );
  }

  /** Checks that a replica in the ISR or ELR has its records back. */
  #checkRepaired(tracker: PartitionTracker, loss: PendingLoss, { log }: Replica): void {
    const text = (): string =>
      `${tracker.name}: node ${loss.node.id} lost files, and is in the ISR or ELR before it is repaired`;
    const isWhole = !log.corruptRanges.some(isMissingRange);
    tracker.checkHasCommitted("local-loss-stays-local", loss.node.id, text);
    this.#world.result.check("local-loss-stays-local", isWhole || loss.hasWonElection, text);
    if (isWhole) this.#losses.delete(tracker);
  }
}
