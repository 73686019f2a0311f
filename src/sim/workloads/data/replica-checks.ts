import type { Uuid } from "../../../base/ids.ts";
import type { Rpc, RpcStream } from "../../../base/rpc.ts";
import { CONTROLLER_APIS } from "../../../protocol/apis.ts";
import { batchSizeBytes, isBatchCrcValid } from "../../../protocol/records/batch.ts";
import {
  type HostedPartition,
  type HostedTopic,
  OfflinePartition,
  type Replica,
} from "../../../replica/hosted-topic.ts";
import { FollowedPartition } from "../../../replica/partition/followed-partition.ts";
import type { PartitionLog } from "../../../replica/partition/partition-log.ts";
import { Partition } from "../../../replica/partition/partition.ts";
import { findPartition } from "../../../server/metadata/image-queries.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../../../server/metadata/image.ts";
import {
  CONTROL_SERVICE,
  decodeControlResponse,
  decodeControlRequest,
} from "../../../server/peers/control-codec.ts";
import type { Ack } from "../../clients/producer.ts";
import type { ClusterNode, NodeProcess } from "../../cluster/node.ts";
import type { ClusterWorld, Place } from "../../cluster/world.ts";
import { PartitionStory } from "./partition-story.ts";

/** The leader lease: broker.session.timeout.ms minus two seconds (rule `leader-lease`). */
const LEASE_MS = 7_000;
/** Allowance for the time an acknowledgement is in transit, including event loop stalls. */
const SLACK_MS = 1_000;

/** The state of a replica at its last check. */
interface Seen {
  readonly story: PartitionStory;
  log: PartitionLog;
  highWatermark: number;
  leaderEpoch: number;
}

/** Checks the replication invariants on all replicas after each simulated event. */
export class ReplicaChecks {
  readonly #world: ClusterWorld;
  /**
   * Whether the config and the faults permit losing committed records. If so, only the invariants
   * that still hold are checked.
   */
  readonly #mayLose: boolean;
  /** Keyed by "topic id/partition index". */
  readonly #stories = new Map<string, PartitionStory>();
  readonly #seen = new WeakMap<Replica, Seen>();
  readonly #leases = new LeaseWatch(() => this.#world.clock.nowMs);
  readonly #watchedLogs = new WeakSet<PartitionLog>();

  constructor(world: ClusterWorld) {
    this.#world = world;
    this.#mayLose = world.plan.mayLose;
  }

  look(nodes: readonly ClusterNode[]): void {
    for (const node of nodes) {
      const { process } = node;
      if (process === null || process.replicas === null) continue;
      // The quorum leader is the active controller, so its own lease needs no heartbeat.
      if (process.raft?.leader.leaderId === node.id) this.#leases.confirm(process);
      for (const topic of process.replicas.topics) {
        for (const [partitionIndex, hosted] of topic.partitions) {
          this.#lookAt(node, topic, partitionIndex, hosted);
        }
      }
    }
  }

  watchRpc(node: ClusterNode, rpc: Rpc): Rpc {
    return this.#leases.watch(node, rpc);
  }

  /**
   * Checks an acknowledgement that a producer received: the batch is written (rule
   * `write-before-ack`), with acks=all it is committed, and the leader's lease was valid (invariant
   * `no-deposed-leader-ack`).
   */
  onAck(ack: Ack): void {
    const { brokerId, topicId, partitionIndex, endOffset, acks } = ack;
    const { verdict, nodes } = this.#world;
    const story = this.#stories.get(`${topicId}/${partitionIndex}`);
    if (story === undefined) return;
    const text = (): string =>
      `${story.name}: node ${brokerId} has acked ${endOffset - 1} with acks ${acks}`;
    if (acks === -1 && !this.#mayLose) {
      verdict.that("R-17", story.committedEndOffset >= endOffset, text);
    }
    for (const { id, process } of nodes) {
      if (id === brokerId && process !== null) this.#checkLeader(process, ack, text);
    }
  }

  #checkLeader(process: NodeProcess, ack: Ack, text: () => string): void {
    const { topicId, partitionIndex, endOffset, maxAgeMs } = ack;
    const hosted = process.replicas?.replica(topicId, partitionIndex);
    if (!(hosted instanceof Partition) || !hosted.isLeader) return;
    // Skip a delayed acknowledgement: since it was sent, the broker may have truncated its log and
    // become the leader again.
    const isWritten = maxAgeMs > 0 || hosted.log.writtenEndOffset >= endOffset;
    this.#world.verdict.that("R1", isWritten, text);
    // If the leader is the only ISR member, no other broker can have been elected.
    if (hosted.isr.length > 1) this.#checkLease(process, maxAgeMs, text);
  }

  /**
   * Checks that the controller had confirmed the broker recently enough when it acknowledged (rule
   * `leader-lease`).
   */
  #checkLease(process: NodeProcess, maxAgeMs: number, text: () => string): void {
    const { verdict, clock } = this.#world;
    const silentMs = clock.nowMs - this.#leases.confirmedMs(process);
    verdict.that(
      "R-17",
      silentMs - maxAgeMs < LEASE_MS + SLACK_MS,
      () => `${text()}, and no controller has known it for ${Math.round(silentMs)} ms`,
    );
  }

  /**
   * Checks the ISR, ELR and replica changes in a committed metadata batch (invariants
   * `isr-join-caught-up`, `elr-has-committed` and `reassignment-keeps-replicas`).
   */
  onApplied(before: MetadataImage, after: MetadataImage): void {
    for (const topic of after.topicsById.values()) {
      const known = before.topicsById.get(topic.topicId);
      if (known === undefined || known === topic) continue;
      for (const partition of topic.partitions) {
        const old = known.partitions[partition.partitionIndex];
        if (old !== undefined && old !== partition) this.#onChange(topic, old, partition);
      }
    }
  }

  #lookAt(
    node: ClusterNode,
    topic: HostedTopic,
    partitionIndex: number,
    hosted: HostedPartition,
  ): void {
    if (hosted instanceof OfflinePartition) return;
    const seen = this.#seen.get(hosted) ?? this.#begin(node, topic, partitionIndex, hosted);
    if (seen.log !== hosted.log) this.#watchLog(node, seen, hosted);
    const { highWatermark } = hosted;
    if (hosted instanceof FollowedPartition) {
      if (highWatermark !== seen.highWatermark) this.#onFollowerMark(node, seen, highWatermark);
      seen.highWatermark = highWatermark;
      return;
    }
    if (!hosted.isLeader) return;
    if (hosted.leaderEpoch !== seen.leaderEpoch) this.#onLeader(node, seen, hosted);
    if (highWatermark !== seen.highWatermark) this.#onLeaderMark(node, seen, hosted);
  }

  #begin(
    node: ClusterNode,
    { name, topicId }: HostedTopic,
    partitionIndex: number,
    hosted: Replica,
  ): Seen {
    const key = `${topicId}/${partitionIndex}`;
    let story = this.#stories.get(key);
    if (story === undefined) {
      const { verdict } = this.#world;
      story = new PartitionStory(verdict, {
        topicId,
        partitionIndex,
        name,
        mayLose: this.#mayLose,
      });
      this.#stories.set(key, story);
    }
    const { log, highWatermark, leaderEpoch } = hosted;
    const seen: Seen = { story, log, highWatermark, leaderEpoch };
    this.#seen.set(hosted, seen);
    this.#watchLog(node, seen, hosted);
    if (hosted instanceof Partition) {
      this.#onLeader(node, seen, hosted);
      this.#watchProposals(story, hosted);
      this.#watchEnd(node, seen, hosted);
    } else {
      story.onFollower(node.id, leaderEpoch);
    }
    return seen;
  }

  /**
   * Checks the high watermark when a leader resigns. The check after the event would miss an
   * advance made in the same event.
   */
  #watchEnd(node: ClusterNode, seen: Seen, partition: Partition): void {
    const resign = partition.resign.bind(partition);
    partition.resign = () => {
      if (partition.highWatermark !== seen.highWatermark) this.#onLeaderMark(node, seen, partition);
      resign();
    };
  }

  #watchProposals(story: PartitionStory, partition: Partition): void {
    const propose = partition.proposeIsr.bind(partition);
    partition.proposeIsr = (lagMaxMs, brokers) => {
      const proposal = propose(lagMaxMs, brokers);
      for (const { brokerId } of proposal?.members ?? []) {
        if (!partition.isr.includes(brokerId)) this.#onProposed(story, partition, brokerId);
      }
      return proposal;
    };
  }

  /**
   * Checks that a replica proposed for the ISR has every committed record, fsynced if the flush
   * policy requires it (invariant `isr-join-caught-up`, rule `flush-on-followers`).
   */
  #onProposed(story: PartitionStory, partition: Partition, nodeId: number): void {
    const { topicId, partitionIndex, leaderEpoch } = partition;
    // The controller rejects proposals from a deposed leader.
    if (this.#mayLose || this.#agreed(partition)?.leaderEpoch !== leaderEpoch) return;
    const replica = this.#replica(nodeId, topicId, partitionIndex);
    // A replica that has crashed since is rejected, or is removed from the ISR again (rule
    // `restart-fencing`).
    if (replica === undefined) return;
    const { safeEndOffset } = replica.log;
    const { committedEndOffset, name } = story;
    this.#world.verdict.that(
      "R-12",
      safeEndOffset >= committedEndOffset,
      () => `${name}: node ${nodeId} is to join with ${safeEndOffset} of ${committedEndOffset}`,
    );
  }

  #replica(nodeId: number, topicId: Uuid, partitionIndex: number): Replica | undefined {
    const node = this.#world.nodes.find(({ id }) => id === nodeId);
    return node?.process?.replicas?.replica(topicId, partitionIndex);
  }

  /** Intercepts the log's appends and truncations and mirrors them in the replica's shadow log. */
  #watchLog(node: ClusterNode, seen: Seen, hosted: Replica): void {
    const { log, topicId, partitionIndex } = hosted;
    seen.log = log;
    if (this.#watchedLogs.has(log)) return;
    this.#watchedLogs.add(log);
    this.#watchReads(node, seen, log);
    const { story } = seen;
    story.onOpen(node.id, log.logEndOffset);
    const append = log.append.bind(log);
    log.append = (batch, options) => {
      const result = append(batch, options);
      if (result.kind !== "appended") return result;
      this.#world.verdict.that(
        "R-9",
        this.#replica(node.id, topicId, partitionIndex) instanceof Partition,
        () => `${story.name}: node ${node.id} follows, and appends as leader`,
      );
      story.onAppend(node.id, batch);
      return result;
    };
    const appendReplicated = log.appendReplicated.bind(log);
    log.appendReplicated = (batch) => {
      appendReplicated(batch);
      story.onAppend(node.id, batch);
    };
    const truncateTo = log.truncateTo.bind(log);
    log.truncateTo = async (endOffset) => {
      story.onCut(node.id, endOffset);
      await truncateTo(endOffset);
      story.ghost(node.id).cutTo(log.logEndOffset);
    };
    const startAt = log.truncateFullyAndStartAt.bind(log);
    log.truncateFullyAndStartAt = async (offset) => {
      story.onCut(node.id, offset);
      await startAt(offset);
      story.ghost(node.id).beginAt(offset);
    };
  }

  /**
   * Checks that no read, for a client or a follower, returns a corrupt batch (invariant
   * `batch-checksum-valid`).
   */
  #watchReads(node: ClusterNode, { story }: Seen, log: PartitionLog): void {
    const read = log.read.bind(log);
    log.read = async (options) => {
      const result = await read(options);
      const { records } = result;
      for (let at = 0; at < records.length; at += batchSizeBytes(records, at)) {
        this.#world.verdict.that(
          "S2",
          isBatchCrcValid(records, at),
          () => `${story.name}: node ${node.id} reads a damaged batch at ${options.offset}`,
        );
      }
      return result;
    };
  }

  #onLeader(node: ClusterNode, seen: Seen, partition: Partition): void {
    seen.leaderEpoch = partition.leaderEpoch;
    seen.story.onLeader(node.id, partition.leaderEpoch);
  }

  /**
   * Checks that a follower's high watermark does not exceed what a leader has committed (invariant
   * `follower-high-watermark-bounded`).
   */
  #onFollowerMark(node: ClusterNode, { story }: Seen, highWatermark: number): void {
    const { committedEndOffset } = story;
    if (this.#mayLose) return;
    this.#world.verdict.that(
      "R-14",
      highWatermark <= committedEndOffset,
      () => `${story.name}: node ${node.id} follows to ${highWatermark} of ${committedEndOffset}`,
    );
  }

  #onLeaderMark(node: ClusterNode, seen: Seen, partition: Partition): void {
    const { verdict } = this.#world;
    const { story } = seen;
    const { highWatermark, leaderEpoch, isr, isrSizes } = partition;
    const text = (): string =>
      `${story.name}: leader ${node.id} of ${leaderEpoch} with ${isr.join()} goes ` +
      `from ${seen.highWatermark} to ${highWatermark}`;
    verdict.that("R-8", highWatermark > seen.highWatermark, text);
    const needed = Math.min(isrSizes.minInsyncReplicas, partition.replicas.length);
    verdict.that("R-15", isr.length >= needed, text);
    seen.highWatermark = highWatermark;
    const agreed = this.#agreed(partition);
    story.onCommitted(node.id, { highWatermark, leaderEpoch, isr, agreed, text });
  }

  #agreed(partition: Partition): PartitionImage | undefined {
    return findPartition(this.#world.reference.image, partition);
  }

  #onChange(topic: TopicImage, old: PartitionImage, partition: PartitionImage): void {
    const story = this.#stories.get(`${topic.topicId}/${partition.partitionIndex}`);
    if (story === undefined) return;
    const text = (): string =>
      `${story.name}: ${JSON.stringify(old)} to ${JSON.stringify(partition)}`;
    story.onReplicas(partition.replicas);
    for (const id of partition.isr) {
      if (!old.isr.includes(id)) story.hasCommitted("R-12", id, text);
    }
    for (const id of partition.eligibleLeaderReplicas) story.hasCommitted("R-16", id, text);
    const gone = old.replicas.filter((id) => !partition.replicas.includes(id));
    const wasNew = (id: number): boolean => old.addingReplicas.includes(id);
    // No replica was removed, or only those being added, because the reassignment was cancelled.
    if (gone.every(wasNew)) return;
    const added = partition.replicas.filter((id) => !old.replicas.includes(id) || wasNew(id));
    const awaited = added.length < gone.length ? partition.replicas : added;
    this.#world.verdict.that(
      "R-20",
      awaited.every((id) => partition.isr.includes(id)),
      text,
    );
  }
}

/**
 * Tracks, from each process's RPC traffic, when it sent the last heartbeat that the controller
 * responded to (rule `leader-lease`).
 */
class LeaseWatch {
  readonly #confirmedMs = new WeakMap<NodeProcess, number>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Records that the process's lease is confirmed as of now. */
  confirm(process: NodeProcess): void {
    this.#confirmedMs.set(process, this.#nowMs());
  }

  /** When the last confirmed heartbeat was sent, or -Infinity if there is none. */
  confirmedMs(process: NodeProcess): number {
    return this.#confirmedMs.get(process) ?? -Infinity;
  }

  watch({ process }: ClusterNode, rpc: Rpc): Rpc {
    if (process === null) return rpc;
    return {
      listen: (address, services) => rpc.listen(address, services),
      open: (address, service, opening, listener) => {
        if (service !== CONTROL_SERVICE) return rpc.open(address, service, opening, listener);
        const sentMs = new Map<number, number>();
        const stream = rpc.open(address, service, opening, {
          onOpen: (answer) => listener.onOpen?.(answer),
          onMessage: (message) => {
            this.#onAnswer(process, sentMs, message);
            listener.onMessage(message);
          },
          onDrain: () => listener.onDrain?.(),
          onEnd: (end) => listener.onEnd(end),
        });
        return this.#noting(stream, sentMs);
      },
    };
  }

  #noting(stream: RpcStream, sentMs: Map<number, number>): RpcStream {
    return {
      remote: stream.remote,
      get queuedBytes() {
        return stream.queuedBytes;
      },
      send: (message) => {
        const { apiKey, correlationId } = decodeControlRequest(message);
        if (apiKey === CONTROLLER_APIS.brokerHeartbeat.key) {
          sentMs.set(correlationId, this.#nowMs());
        }
        stream.send(message);
      },
      end: () => stream.end(),
      destroy: () => stream.destroy(),
    };
  }

  #onAnswer(process: NodeProcess, sentMs: Map<number, number>, message: Buffer): void {
    const { correlationId, outcome } = decodeControlResponse(message);
    const heartbeatMs = sentMs.get(correlationId);
    if (heartbeatMs === undefined || outcome.kind !== "success") return;
    this.#confirmedMs.set(process, Math.max(heartbeatMs, this.confirmedMs(process)));
  }
}

const MAX_BYTES = 1_000_000;

/**
 * Checks that the replicas of each partition are byte-for-byte equal, from the highest log start
 * offset to the lowest high watermark (invariant `replica-log-matching`). Call it once all replicas
 * are in sync.
 */
export async function compareReplicas(world: ClusterWorld): Promise<void> {
  for (const place of world.places) await comparePlace(world, place);
}

async function comparePlace(world: ClusterWorld, place: Place): Promise<void> {
  const { verdict } = world;
  const replicas = (world.partition(place)?.replicas ?? []).flatMap((id) => {
    const replica = world.replica(world.node(id), place);
    return replica === undefined ? [] : [{ id, replica }];
  });
  const from = Math.max(...replicas.map(({ replica }) => replica.log.logStartOffset));
  const to = Math.min(...replicas.map(({ replica }) => replica.highWatermark));
  let first: { readonly id: number; readonly bytes: Buffer } | null = null;
  for (const { id, replica } of replicas) {
    const bytes = await readBetween(replica.log, from, to);
    first ??= { id, bytes };
    const { id: other, bytes: expected } = first;
    verdict.that(
      "R-1",
      bytes.equals(expected),
      () => `${place.topic}-${place.partitionIndex} of ${id} is not that of ${other}`,
    );
  }
}

async function readBetween(log: PartitionLog, from: number, to: number): Promise<Buffer> {
  const parts: Buffer[] = [];
  for (let offset = from; offset < to;) {
    const options = { offset, endOffset: to, maxBytes: MAX_BYTES, minOneBatch: true };
    const { records, nextOffset } = await log.read(options);
    if (nextOffset === offset) break;
    parts.push(Buffer.from(records));
    offset = nextOffset;
  }
  return Buffer.concat(parts);
}
