import { must } from "../../base/assert.ts";
import { decodeMetadataRecord, type MetadataRecord } from "../../protocol/metadata-records.ts";
import type { CommittedBatch } from "../../raft/log/committed-batches.ts";
import { EMPTY_IMAGE, type MetadataImage } from "../../server/metadata/image.ts";
import { ImageBuilder } from "../../server/metadata/image-builder.ts";
import type { ClusterNode } from "./node.ts";

/** A metadata record that has just been committed, with the images before and after it. */
export interface CommittedRecord {
  readonly offset: number;
  readonly entry: MetadataRecord;
  readonly before: MetadataImage;
  readonly after: MetadataImage;
}

export interface ReferenceListener {
  onBatch(node: ClusterNode, batch: CommittedBatch): void;
  onRecord(record: CommittedRecord): void;
  /** Called after all records of a batch, with the images before and after the batch. */
  onApplied(before: MetadataImage, after: MetadataImage): void;
}

/**
 * The committed metadata log, against which all nodes are checked. Each batch is added by the first
 * node that learns it is committed.
 */
export class ReferenceLog {
  readonly #listener: ReferenceListener;
  readonly #texts = new Map<number, string>();
  /** The image after each batch, by the batch's end offset. */
  readonly #images = new Map<number, MetadataImage>([[0, EMPTY_IMAGE]]);
  /** The committed end offset of each leader epoch. */
  readonly #endsOfEpochs = new Map<number, number>();
  #image: MetadataImage = EMPTY_IMAGE;
  #endOffset = 0;
  #commandCount = 0;

  constructor(listener: ReferenceListener) {
    this.#listener = listener;
  }

  get image(): MetadataImage {
    return this.#image;
  }

  get endOffset(): number {
    return this.#endOffset;
  }

  /** The number of committed batches with metadata records: one per controller operation. */
  get commandCount(): number {
    return this.#commandCount;
  }

  imageAt(endOffset: number): MetadataImage {
    return must(this.#images.get(endOffset), "a snapshot ends at a batch boundary");
  }

  /** The end offset of everything committed in epochs before `leaderEpoch`. */
  endBefore(leaderEpoch: number): number {
    const ends = [...this.#endsOfEpochs].filter(([epoch]) => epoch < leaderEpoch);
    return Math.max(0, ...ends.map(([, end]) => end));
  }

  isNew({ baseOffset }: CommittedBatch): boolean {
    return baseOffset >= this.#endOffset;
  }

  has(batch: CommittedBatch): boolean {
    return this.#texts.get(batch.baseOffset) === textOf(batch);
  }

  add(node: ClusterNode, batch: CommittedBatch): void {
    this.#texts.set(batch.baseOffset, textOf(batch));
    this.#listener.onBatch(node, batch);
    if (batch.records.length > 0) this.#commandCount += 1;
    const beforeBatch = this.#image;
    for (const [index, value] of batch.records.entries()) {
      const entry = decodeMetadataRecord(value);
      const before = this.#image;
      const builder = new ImageBuilder(before);
      builder.replay(entry);
      this.#image = builder.build().image;
      const offset = batch.baseOffset + index;
      this.#listener.onRecord({ offset, entry, before, after: this.#image });
    }
    const builder = new ImageBuilder(this.#image);
    builder.setOffsetAndEpoch(batch.lastOffset, batch.leaderEpoch);
    this.#image = builder.build().image;
    this.#endOffset = batch.lastOffset + 1;
    this.#images.set(this.#endOffset, this.#image);
    this.#endsOfEpochs.set(batch.leaderEpoch, this.#endOffset);
    this.#listener.onApplied(beforeBatch, this.#image);
  }
}

function textOf({ leaderEpoch, lastOffset, records }: CommittedBatch): string {
  return `${leaderEpoch}/${lastOffset}: ${records.map((record) => record.toString("hex")).join()}`;
}
