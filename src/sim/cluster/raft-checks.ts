import { decodeMetadataRecord } from "../../protocol/metadata-records.ts";
import type { ReplicaKey } from "../../raft/core/voters.ts";
import type { CommittedBatch } from "../../raft/log/committed-batches.ts";
import type { RaftClient, RaftListener, SnapshotPart } from "../../raft/raft-client.ts";
import { ImageBuilder } from "../../server/metadata/image-builder.ts";
import { EMPTY_IMAGE, type MetadataImage } from "../../server/metadata/image.ts";
import type { CheckResult } from "../runtime/check-result.ts";
import type { ClusterNode, NodeProcess } from "./node.ts";
import type { ReferenceLog } from "./reference-log.ts";
import type { VoterHistory } from "./voter-history.ts";
import type { WireChecks } from "./wire-checks.ts";

/**
 * A leader that has had no fetches from a majority for this long must have resigned (invariant
 * `pre-vote-and-check-quorum`).
 */
const MAX_WITHOUT_MAJORITY_MS = 4_500;

const CHECK_INTERVAL_MS = 20;

interface State {
  readonly highWatermark: number;
  readonly nextOffset: number;
  readonly epoch: number;
  readonly isLeader: boolean;
}

/** The Raft state of one process at its last check. */
interface Observation {
  readonly state: State;
  readonly voters: readonly ReplicaKey[];
  /** When the process got its current role, epoch and voters, or last resumed from a pause. */
  readonly sinceMs: number;
  readonly atMs: number;
}

interface Dependencies {
  readonly result: CheckResult;
  readonly wire: WireChecks;
  readonly reference: ReferenceLog;
  readonly nowMs: () => number;
  readonly voters: VoterHistory;
}

/**
 * Checks the Raft invariants on each node's calls to and callbacks from its Raft client, and on its
 * state after each event.
 */
export class RaftChecks {
  readonly #dependencies: Dependencies;
  readonly #observations = new WeakMap<NodeProcess, Observation>();
  /** Processes whose metadata log has failed at least once. */
  readonly #failed = new WeakSet<NodeProcess>();

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** Wraps a node's Raft client to check its snapshots, committed batches and leader changes. */
  watch(node: ClusterNode, raft: RaftClient): RaftClient {
    const { result, reference, voters } = this.#dependencies;
    voters.onOpened(node.id, raft.quorum.voters);
    return {
      get leader() {
        return raft.leader;
      },
      get nextOffset() {
        return raft.nextOffset;
      },
      get highWatermark() {
        return raft.highWatermark;
      },
      get quorum() {
        return raft.quorum;
      },
      start: (listener) => raft.start(this.#listener(node, raft, listener)),
      append: (leaderEpoch, values) => raft.append(leaderEpoch, values),
      changeVoters: (change) => {
        const before = raft.quorum;
        const append = raft.changeVoters(change);
        voters.onAppended(before, change);
        return append;
      },
      createSnapshot: (endOffset, timestampMs, records) => {
        const values = [...records];
        const expected = reference.imageAt(endOffset);
        result.check(
          "snapshot-matches-log",
          imageText(replayed(values)) === imageText(expected),
          () =>
            `Node ${node.id} took a snapshot at offset ${endOffset} that differs from the replayed log`,
        );
        result.logEvent(`node ${node.id} takes a snapshot at offset ${endOffset}`);
        return raft.createSnapshot(endOffset, timestampMs, values);
      },
      close: () => raft.close(),
    };
  }

  #listener(node: ClusterNode, raft: RaftClient, listener: RaftListener): RaftListener {
    const { result, reference, wire } = this.#dependencies;
    const delivered = { offset: 0, leads: false };
    let parts: Buffer[] = [];
    return {
      onCommitted: (batches) => {
        for (const batch of batches) this.#onDelivered(node, raft, delivered, batch);
        listener.onCommitted(batches);
      },
      onSnapshot: (part) => {
        result.check(
          "leader-loads-no-snapshot",
          !delivered.leads,
          () => `Node ${node.id} loaded a snapshot while it was the leader`,
        );
        if (part.isFirst) parts = [];
        parts.push(...part.records.map((record) => Buffer.from(record)));
        if (part.isLast) {
          this.#onLoaded(node, delivered.offset, part, parts);
          delivered.offset = part.endOffset;
        }
        listener.onSnapshot?.(part);
      },
      onSnapshotDue: () => listener.onSnapshotDue?.(),
      onLeaderChange: (leader) => {
        const { leaderId, leaderEpoch } = leader;
        if (leaderId !== null) wire.onLeader(`node ${node.id}`, leaderId, leaderEpoch);
        delivered.leads = leaderId === node.id;
        if (delivered.leads) {
          const needed = reference.endBefore(leaderEpoch);
          result.check(
            "leader-completeness",
            delivered.offset >= needed,
            () =>
              `Node ${node.id} became leader of epoch ${leaderEpoch} having applied up to offset ${delivered.offset}, but ${needed} is committed`,
          );
        }
        listener.onLeaderChange(leader);
      },
      onFailure: (error) => {
        delivered.leads = false;
        if (node.process !== null) this.#failed.add(node.process);
        result.logEvent(`node ${node.id}: the metadata log failed: ${error.message}`);
        listener.onFailure(error);
      },
    };
  }

  #onDelivered(
    node: ClusterNode,
    raft: RaftClient,
    delivered: { offset: number },
    batch: CommittedBatch,
  ): void {
    const { result, reference } = this.#dependencies;
    result.check(
      "applied-is-prefix",
      batch.baseOffset === delivered.offset,
      () =>
        `Node ${node.id} received a committed batch at offset ${batch.baseOffset}, expected ${delivered.offset}`,
    );
    delivered.offset = batch.lastOffset + 1;
    if (!reference.isNew(batch)) {
      result.check(
        "state-machine-safety",
        reference.has(batch),
        () =>
          `Node ${node.id} received a different committed batch at offset ${batch.baseOffset} than another node`,
      );
      return;
    }
    const { leader, highWatermark } = raft;
    if (leader.leaderId === node.id && highWatermark === delivered.offset) {
      result.check(
        "commit-own-epoch",
        batch.leaderEpoch === leader.leaderEpoch,
        () =>
          `The leader of epoch ${leader.leaderEpoch} advanced the high watermark to the batch at offset ${batch.baseOffset} of epoch ${batch.leaderEpoch}`,
      );
    }
    reference.add(node, batch);
  }

  #onLoaded(
    node: ClusterNode,
    before: number,
    part: SnapshotPart,
    values: readonly Buffer[],
  ): void {
    const { result, reference } = this.#dependencies;
    const { endOffset } = part;
    result.check(
      "applied-is-prefix",
      endOffset >= before,
      () => `Node ${node.id} loaded a snapshot at offset ${endOffset}, below what it had applied`,
    );
    const isSame = imageText(replayed(values)) === imageText(reference.imageAt(endOffset));
    result.check(
      "snapshot-matches-log",
      isSame,
      () =>
        `Node ${node.id} loaded a snapshot at offset ${endOffset} that differs from the replayed log`,
    );
    result.logEvent(`node ${node.id} loads the snapshot at offset ${endOffset}`);
  }

  /** Checks the nodes that took part in the last event. */
  afterEvent(nodes: readonly ClusterNode[]): void {
    for (const node of nodes) if (node.process?.raft) this.#checkNode(node, node.process);
  }

  #checkNode(node: ClusterNode, process: NodeProcess): void {
    const { raft } = process;
    if (raft === null) return;
    const { result, wire, nowMs } = this.#dependencies;
    const { leader, highWatermark, nextOffset } = raft;
    const before = this.#observations.get(process);
    const epoch = leader.leaderEpoch;
    const isLeader = leader.leaderId === node.id;
    const now = { highWatermark, nextOffset, epoch, isLeader };
    // With the state unchanged, only the time-based invariants can fail, and checking those
    // occasionally is enough.
    const isUnchanged = before !== undefined && isSame(before.state, now);
    if (isUnchanged && nowMs() - before.atMs < CHECK_INTERVAL_MS) return;
    const { voters } = isUnchanged ? before : raft.quorum;
    const sinceMs = before?.voters === voters ? this.#sinceMs(process, before, now) : nowMs();
    const observation = { state: now, voters, sinceMs, atMs: nowMs() };
    this.#observations.set(process, observation);
    result.check(
      "no-committed-metadata-truncation",
      nextOffset >= highWatermark,
      () =>
        `The log end offset ${nextOffset} of node ${node.id} is below its high watermark ${highWatermark}`,
    );
    this.#checkVoters(node, observation);
    if (before === undefined) return;
    this.#compare(node, process, before.state, now);
    if (!isLeader) return;
    if (!before.state.isLeader || epoch !== before.state.epoch) wire.onElected(node, epoch, voters);
    this.#checkQuorumContact(node, process, observation);
  }

  #sinceMs({ gate }: NodeProcess, before: Observation, now: State): number {
    const isUnchanged =
      before.state.isLeader === now.isLeader && before.state.epoch === now.epoch && !gate.isClosed;
    return isUnchanged ? before.sinceMs : this.#dependencies.nowMs();
  }

  #compare(node: ClusterNode, process: NodeProcess, before: State, now: State): void {
    const { result } = this.#dependencies;
    result.check(
      "majority-fsynced",
      now.highWatermark >= before.highWatermark,
      () =>
        `The high watermark of node ${node.id} fell from ${before.highWatermark} to ${now.highWatermark}`,
    );
    // An epoch that could not be persisted on a full disk was never sent to a peer, so after
    // recovery the node may fall back to the persisted one.
    const durableEpoch = this.#failed.has(process)
      ? (node.durableLog.state()?.leaderEpoch ?? 0)
      : Infinity;
    result.check(
      "epoch-monotonic",
      now.epoch >= Math.min(before.epoch, durableEpoch),
      () => `The epoch of node ${node.id} fell from ${before.epoch} to ${now.epoch}`,
    );
    if (!now.isLeader || !before.isLeader || now.epoch !== before.epoch) return;
    result.check(
      "leader-append-only",
      now.nextOffset >= before.nextOffset,
      () =>
        `Leader ${node.id} truncated its log from offset ${before.nextOffset} to ${now.nextOffset}`,
    );
  }

  #checkVoters(node: ClusterNode, { state, voters }: Observation): void {
    const { highWatermark, nextOffset } = state;
    const committedEnd = Math.min(highWatermark, this.#dependencies.reference.endOffset);
    if (nextOffset === 0 || nextOffset > committedEnd) return;
    this.#dependencies.voters.checkAt(node.id, nextOffset, voters);
  }

  #checkQuorumContact(
    node: ClusterNode,
    process: NodeProcess,
    { voters, sinceMs }: Observation,
  ): void {
    if (process.gate.isClosed) return;
    const { result, wire, nowMs } = this.#dependencies;
    const lastFetchMs = wire.lastFetchAtMs.get(process);
    const times = voters
      .map(({ nodeId }) => (nodeId === node.id ? nowMs() : (lastFetchMs?.get(nodeId) ?? 0)))
      .sort((a, b) => b - a);
    const lastMs = Math.max(sinceMs, times[Math.floor(voters.length / 2)] ?? 0);
    result.check(
      "pre-vote-and-check-quorum",
      nowMs() - lastMs < MAX_WITHOUT_MAJORITY_MS,
      () =>
        `Node ${node.id} is still the leader with no fetches from a majority since ${Math.round(lastMs)} ms`,
    );
  }
}

function isSame(one: State, other: State): boolean {
  return (
    one.highWatermark === other.highWatermark &&
    one.nextOffset === other.nextOffset &&
    one.epoch === other.epoch &&
    one.isLeader === other.isLeader
  );
}

function replayed(values: readonly Buffer[]): MetadataImage {
  const builder = new ImageBuilder(EMPTY_IMAGE);
  for (const value of values) builder.replay(decodeMetadataRecord(value));
  return builder.build().image;
}

/**
 * Cache for `imageText`: every node that takes or loads a snapshot is compared with the same image.
 */
const imageTexts = new WeakMap<MetadataImage, string>();

/**
 * A canonical text of the image's contents, excluding its offset and epoch. Equal states give equal
 * texts.
 */
function imageText(image: MetadataImage): string {
  const text = imageTexts.get(image) ?? serialize(image);
  imageTexts.set(image, text);
  return text;
}

function serialize(image: MetadataImage): string {
  const { features, brokers, controllers, topicsById, configs, nextProducerId } = image;
  return JSON.stringify({
    features: sorted(features),
    brokers: sorted(brokers),
    controllers: sorted(controllers),
    topics: sorted(topicsById),
    configs: sorted(configs).map(([key, config]) => [key, sorted(config)]),
    nextProducerId,
    acls: sorted(image.acls),
    scramCredentials: sorted(image.scramCredentials).map(([user, each]) => [user, sorted(each)]),
    clientQuotas: sorted(image.clientQuotas).map(([key, { values }]) => [key, sorted(values)]),
  });
}

function sorted<K extends string | number, V>(map: ReadonlyMap<K, V>): [string, V][] {
  return [...map]
    .map(([key, value]): [string, V] => [String(key), value])
    .sort(([a], [b]) => (a < b ? -1 : 1));
}
