import { must } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { decodeMetadataRecord } from "../../protocol/metadata-records.ts";
import type { SnapshotPart } from "../../raft/raft-client.ts";
import type { CommittedBatch } from "../../raft/log/committed-batches.ts";
import { type ReplicaDirectory, replicaDirectory } from "../metadata/replica-directories.ts";
import { EMPTY_IMAGE, type MetadataImage } from "../metadata/image.ts";
import {
  deltaBetween,
  deltaFromEmpty,
  ImageBuilder,
  type MetadataDelta,
} from "../metadata/image-builder.ts";
import type { MetadataPublisher } from "./publisher.ts";

type Listener = (image: MetadataImage, delta: MetadataDelta) => void;

interface Target {
  readonly publisher: MetadataPublisher;
  readonly directoryOf: (topic: string, partitionIndex: number) => Uuid | null;
  readonly assignDirectories: (replicas: readonly ReplicaDirectory[]) => Promise<void>;
}

/**
 * Builds images from committed metadata records and publishes them to this broker, one delta at a
 * time (Kafka's MetadataLoader). Records that commit while a delta is being applied form the next
 * delta. `image` advances only after its delta has been applied, because clients act immediately on
 * the metadata that they receive.
 */
export class MetadataLoader {
  readonly #nodeId: number;
  readonly #listeners = new Set<Listener>();
  readonly #waiters = new OffsetWaiters();
  readonly #committedWaiters = new OffsetWaiters();
  #image = EMPTY_IMAGE;
  #pendingImage = EMPTY_IMAGE;
  /** Accumulates the committed records that follow `#pendingImage`. Null if there are none. */
  #next: ImageBuilder | null = null;
  /**
   * Whether `#next` is based on an image other than `#pendingImage`, so that its delta must be
   * computed by comparison.
   */
  #needsFullDiff = false;
  /** Accumulates the parts of a snapshot that is being loaded. */
  #loading: ImageBuilder | null = null;
  #committedTimestampMs = -1;
  /** Whether `start` has taken its first image. Every later change must then be published. */
  #isStarted = false;
  #target: Target | null = null;
  #running: Promise<void> | null = null;
  #isClosed = false;
  /**
   * Ids of topics that were deleted before startup. Their directories may have survived a crash.
   */
  #removedTopicIds: ReadonlySet<Uuid> = new Set();

  constructor(options: { readonly nodeId: number }) {
    this.#nodeId = options.nodeId;
  }

  get image(): MetadataImage {
    return this.#image;
  }

  /**
   * The image that is being applied, or else the last one applied. Partitions may already act on it
   * before `image` advances.
   */
  get pendingImage(): MetadataImage {
    return this.#pendingImage;
  }

  /** Returns an image of all committed records, including those not yet applied to this broker. */
  committedImage(): MetadataImage {
    if (this.#next === null) return this.#pendingImage;
    const { image } = this.#takeNext();
    if (this.#isStarted) {
      // This image still has to be published, so keep building on top of it.
      this.#next = new ImageBuilder(image);
      this.#needsFullDiff = true;
    } else {
      this.#pendingImage = image;
    }
    return image;
  }

  /** Timestamp of the last committed batch, or -1 if there is none. */
  get committedTimestampMs(): number {
    return this.#committedTimestampMs;
  }

  /** Accepts committed batches, in log order. */
  add(batches: readonly CommittedBatch[]): void {
    this.#next ??= new ImageBuilder(this.#pendingImage);
    for (const batch of batches) {
      this.#next.replayBatch(batch);
      this.#committedTimestampMs = batch.timestampMs;
      this.#committedWaiters.reach(batch.lastOffset);
    }
    if (this.#target !== null) this.#run(this.#target);
  }

  /**
   * Accepts one part of a snapshot. The complete snapshot replaces all previously committed state.
   */
  load({ endOffset, leaderEpoch, timestampMs, records, isFirst, isLast }: SnapshotPart): void {
    if (isFirst) this.#loading = new ImageBuilder(EMPTY_IMAGE);
    const loading = must(this.#loading, "the first part of a snapshot must be loaded first");
    for (const value of records) loading.replay(decodeMetadataRecord(value));
    if (!isLast) return;
    this.#loading = null;
    loading.setOffsetAndEpoch(endOffset - 1, leaderEpoch);
    this.#next = new ImageBuilder(loading.build().image);
    this.#needsFullDiff = true;
    this.#committedTimestampMs = timestampMs;
    this.#committedWaiters.reach(endOffset - 1);
    if (this.#target !== null) this.#run(this.#target);
  }

  /**
   * Runs `prepare`, publishes all committed metadata, and then keeps publishing new changes as they
   * commit.
   */
  async start(
    target: Target,
    prepare: (state: {
      readonly image: MetadataImage;
      readonly removedTopicIds: ReadonlySet<Uuid>;
    }) => Promise<void>,
  ): Promise<void> {
    const image = this.committedImage();
    // The following steps are slow, and the controller on this node may call `committedImage` in
    // the meantime.
    this.#isStarted = true;
    await prepare({ image, removedTopicIds: this.#removedTopicIds });
    this.#removedTopicIds = new Set();
    await this.#apply(target, deltaFromEmpty(image));
    this.#target = target;
    if (this.#next !== null) this.#run(target);
  }

  /**
   * Resolves when this broker has applied the metadata up to `offset`. Rejects with the error
   * passed to `fail`.
   */
  whenApplied(offset: number): Promise<void> {
    return this.#waiters.wait(offset);
  }

  /**
   * Resolves when this node learns that `offset` is committed. Rejects with the error passed to
   * `fail`.
   */
  whenCommitted(offset: number): Promise<void> {
    return this.#committedWaiters.wait(offset);
  }

  subscribe(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Rejects all current and future waits until `resume` is called. Used when the metadata log
   * fails.
   */
  fail(error: KafkaError): void {
    this.#waiters.fail(error);
    this.#committedWaiters.fail(error);
  }

  /** Accepts waits again after the metadata log has recovered. */
  resume(): void {
    this.#waiters.resume();
    this.#committedWaiters.resume();
  }

  /**
   * Rejects all waits and resolves once the delta in progress has been applied. Later deltas are
   * dropped.
   */
  async close(error: KafkaError): Promise<void> {
    this.#isClosed = true;
    this.fail(error);
    await this.#running;
  }

  #run(target: Target): void {
    this.#running ??= this.#applyAll(target).finally(() => {
      this.#running = null;
      // Records may have committed between the end of the loop and this callback.
      if (this.#next !== null && !this.#isClosed) this.#run(target);
    });
  }

  async #applyAll(target: Target): Promise<void> {
    while (this.#next !== null && !this.#isClosed) {
      const delta = this.#takeNext();
      this.#pendingImage = delta.image;
      await this.#apply(target, delta);
    }
  }

  #takeNext(): MetadataDelta {
    const built = must(this.#next, "there must be unpublished metadata").build();
    const delta = this.#needsFullDiff ? deltaBetween(this.#pendingImage, built.image) : built;
    this.#next = null;
    this.#needsFullDiff = false;
    if (!this.#isStarted) {
      // Count explicit deletions only. A snapshot restored from a backup may lack topics that were
      // never deleted.
      this.#removedTopicIds = this.#removedTopicIds.union(built.removedTopicIds);
    }
    return delta;
  }

  async #apply({ publisher, ...target }: Target, delta: MetadataDelta): Promise<void> {
    await publisher.apply(delta);
    await this.#assignDirectories(delta, target);
    this.#image = delta.image;
    for (const listener of this.#listeners) listener(delta.image, delta);
    this.#waiters.reach(delta.image.offset);
    await publisher.finish();
  }

  /**
   * Reports to the controller every replica whose actual log directory differs from the metadata:
   * new replicas on a broker with several directories, and interrupted moves between directories.
   * This commits before clients learn of the partition, because a wiped disk cannot be detected for
   * a replica with no assigned directory (rule `restart-fencing`).
   */
  async #assignDirectories(
    { changedTopics }: MetadataDelta,
    { directoryOf, assignDirectories }: Omit<Target, "publisher">,
  ): Promise<void> {
    const replicas: ReplicaDirectory[] = [];
    for (const { name, topicId, partitions } of changedTopics) {
      for (const partition of partitions) {
        if (!partition.replicas.includes(this.#nodeId)) continue;
        const directoryId = directoryOf(name, partition.partitionIndex);
        if (directoryId === null) continue;
        if (replicaDirectory(partition, this.#nodeId) === directoryId) continue;
        replicas.push({ topicId, partitionIndex: partition.partitionIndex, directoryId });
      }
    }
    if (replicas.length === 0) return;
    try {
      await assignDirectories(replicas);
    } catch (error) {
      // Safe to ignore: the node is shutting down, or a newer incarnation has replaced it.
      if (!(error instanceof KafkaError)) throw error;
    }
  }
}

interface Waiter {
  readonly offset: number;
  readonly resolve: () => void;
  readonly reject: (error: KafkaError) => void;
}

/** Lets callers wait until a log has reached a given offset. */
class OffsetWaiters {
  /** The pending waiters, sorted by offset. */
  readonly #queue: Waiter[] = [];
  #reachedOffset = -1;
  #failure: KafkaError | null = null;

  /** Resolves once `reach` has been called with this offset or a later one. */
  wait(offset: number): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    if (offset <= this.#reachedOffset) return Promise.resolve();
    return new Promise((resolve, reject) => {
      // Search from the end, since a new waiter nearly always has the highest offset.
      const before = this.#queue.findLastIndex((waiter) => waiter.offset <= offset);
      this.#queue.splice(before + 1, 0, { offset, resolve, reject });
    });
  }

  reach(offset: number): void {
    this.#reachedOffset = offset;
    const count = this.#queue.findIndex((waiter) => waiter.offset > offset);
    const done = this.#queue.splice(0, count === -1 ? this.#queue.length : count);
    for (const { resolve } of done) resolve();
  }

  /** Rejects all pending waits, and all new ones until `resume` is called. */
  fail(error: KafkaError): void {
    this.#failure ??= error;
    for (const { reject } of this.#queue.splice(0)) reject(error);
  }

  /** Accepts new waits again after `fail`. */
  resume(): void {
    this.#failure = null;
  }
}
