import { isUtf8 } from "node:buffer";
import { inspect } from "node:util";
import { KafkaError } from "../protocol/errors/kafka-error.ts";
import type { LogRecord } from "../protocol/records/record.ts";
import type { ClusterClient } from "./cluster-client.ts";
import {
  CommittedReader,
  pendingIfTransient,
  type ReadBatch,
  recordsOf,
} from "./committed-reader.ts";
import { ClusterError } from "./errors.ts";
import { findIds, type FoundIds } from "./record-ids.ts";
import type { SendRequest } from "./send-request.ts";
import { nameOf, type PartitionId, type PartitionMetadata } from "./topic-problems.ts";
import { Pending } from "./wait.ts";

/** A committed record, from {@link Cluster.readTopic}. */
export interface TopicRecord {
  readonly partition: number;
  readonly offset: number;
  readonly key: string | null;
  /** Null for a tombstone. */
  readonly value: string | null;
  /** The headers in the producer's order. A key may occur more than once. */
  readonly headers: readonly { readonly key: string; readonly value: string | null }[];
}

/** How the bytes of keys, values and header values become strings. */
export type Encoding = "utf8" | "base64";

/** The result of an attempt that has to wait for a partition's high watermark. The test kit then checks whether that can advance. */
export class Uncommitted extends Pending {}

/** The position of a record in a topic. */
export interface Position {
  readonly partition: number;
  readonly offset: number;
}

/** A record, reduced to what a traffic compares. */
export interface IdRecord extends Position, FoundIds {
  /** The start of each field, on one line. Only the record at which a page was asked to begin has it. */
  readonly text?: string | undefined;
  /** The key, the value and the values of the headers, if the reading has asked for them. */
  readonly texts?: readonly string[] | undefined;
}

/** A part of a topic's committed records. */
export interface IdPage {
  readonly records: readonly IdRecord[];
  /** The position at which the next page begins, or null if this page is the last. */
  readonly next: Position | null;
}

/** Finds the current leader of each partition that `read` still needs, and adds it. */
export type Fill = (read: TopicRead<unknown>) => Promise<unknown>;

/** Max size of the records as JSON. They are all in memory at once, and the supervisor sends them as one message. */
const MAX_RESULT_MIB = 64;
const ID_PAGE_MIB = 1;

/** Returns a topic's committed records, as `Cluster.readTopic` documents. */
export async function readRecords(
  topic: string,
  fill: Fill,
  encoding: Encoding = "utf8",
): Promise<TopicRecord[]> {
  const read = new TopicRead({ partition: 0, offset: 0 }, MAX_RESULT_MIB, (id, record) =>
    decode(id, record, encoding),
  );
  await fill(read);
  if (!read.isFull) return read.items;
  throw new ClusterError(
    "INVALID_STATE",
    `The records of topic ${topic} exceed the limit of ${MAX_RESULT_MIB} MiB as JSON. Read it with a consumer.`,
  );
}

/** Returns the ids in the committed records from a position on. */
export async function readIdPage(fill: Fill, from: Position, withTexts = false): Promise<IdPage> {
  const read = new TopicRead(from, ID_PAGE_MIB, ({ partition }, record): IdRecord => {
    const { offset, key, value, headers } = record;
    const fields = [key, value, ...headers.flatMap((each) => [Buffer.from(each.key), each.value])];
    const { ids, checksum } = findIds(fields);
    const found = { partition, offset, ids, checksum };
    if (withTexts)
      return {
        ...found,
        texts: [key, value, ...headers.map((at) => at.value)].map((at) => at?.toString() ?? ""),
      };
    const isFirst = partition === from.partition && offset === from.offset;
    return isFirst ? { ...found, text: describe(record) } : found;
  });
  await fill(read);
  return { records: read.items, next: read.isFull ? read.next : null };
}

/** The progress of one reading of a topic. It takes the partitions in order, until its items exceed a size as JSON. */
export class TopicRead<Item> {
  readonly items: Item[] = [];
  next: Position;
  readonly #itemOf: (id: PartitionId, record: LogRecord) => Item;
  #freeBytes: number;
  /**
   * The offset up to which the next partition must be committed before it is read: the min log end offset that its
   * leaders have reported. The latest log end would not do, because traffic can keep it above the high watermark
   * forever. Neither would the first, because a new leader's log can be shorter.
   */
  #endOffset = Infinity;

  constructor(
    from: Position,
    maxMib: number,
    itemOf: (id: PartitionId, record: LogRecord) => Item,
  ) {
    this.next = from;
    this.#freeBytes = maxMib * 1024 * 1024;
    this.#itemOf = itemOf;
  }

  get isFull(): boolean {
    return this.#freeBytes < 0;
  }

  /** Calls `addOne` for each of the topic's partitions that is still needed, until one of them has to wait. */
  async addEach<Partition>(
    partitions: readonly Partition[],
    addOne: (partition: Partition) => Pending | Promise<Pending | null>,
  ): Promise<Pending | null> {
    for (const partition of partitions.slice(this.next.partition)) {
      if (this.isFull) break;
      const pending = await addOne(partition);
      if (pending !== null) return pending;
    }
    return null;
  }

  /**
   * Adds all records of the next partition that fit, or none, so that the logs of two leaders are never mixed.
   * `send` goes to the partition's leader, which the caller knows to be current.
   */
  async add(
    client: ClusterClient,
    send: SendRequest,
    view: PartitionMetadata,
  ): Promise<Pending | null> {
    const { partition, offset } = this.next;
    const reader = new CommittedReader(client, view.topic, new Map([[partition, offset]]));
    try {
      const { logEndOffset, highWatermark, lastStableOffset } = await reader.endOffsets(
        send,
        partition,
      );
      this.#endOffset = Math.min(this.#endOffset, logEndOffset);
      if (highWatermark < this.#endOffset) {
        const problem = `has records from offset ${highWatermark} on that are not committed`;
        return uncommitted(view, problem);
      }
      if (lastStableOffset < this.#endOffset) return openTransaction(view, lastStableOffset);

      const batches: Item[][] = [];
      let freeBytes = this.#freeBytes;
      let nextOffset = offset;
      const visit = (batch: ReadBatch): void => {
        if (freeBytes < 0) return;
        const items = recordsOf(batch).map((record) => this.#itemOf(view, record));
        freeBytes -= Buffer.byteLength(JSON.stringify(items));
        nextOffset = batch.nextOffset;
        batches.push(items);
      };
      await reader.readPartition(send, { partition, lastStableOffset }, visit, () => freeBytes < 0);
      for (const items of batches) for (const item of items) this.items.push(item);
      this.#freeBytes = freeBytes;
      this.next = this.isFull
        ? { partition, offset: nextOffset }
        : { partition: partition + 1, offset: 0 };
      this.#endOffset = Infinity;
      return null;
    } catch (error) {
      if (error instanceof KafkaError && error.errorName === "OFFSET_NOT_AVAILABLE") {
        const problem = "has a new leader, whose high watermark is not current";
        return uncommitted(view, problem);
      }
      return new Pending(
        `${nameOf(view)} cannot be read from its leader, node ${view.leader}. ${pendingIfTransient(error).reason}`,
      );
    }
  }
}

/** `problem` is the sentence's predicate. */
function uncommitted(view: PartitionMetadata, problem: string): Uncommitted {
  return new Uncommitted(
    `${nameOf(view)} ${problem} (the leader is node ${view.leader}, and the ISR is [${view.isr.join(", ")}]).`,
  );
}

function decode(
  id: PartitionId,
  { offset, key, value, headers }: LogRecord,
  encoding: Encoding,
): TopicRecord {
  const textOf = (bytes: Buffer | null, field: string): string | null => {
    if (bytes === null) return null;
    if (encoding !== "utf8" || isUtf8(bytes)) return bytes.toString(encoding);
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `${nameOf(id)} has a record at offset ${offset} whose ${field} is not valid UTF-8. ` +
        'To read binary data, set the encoding to "base64".',
    );
  };
  return {
    partition: id.partition,
    offset,
    key: textOf(key, "key"),
    value: textOf(value, "value"),
    headers: headers.map((each) => ({
      key: each.key,
      value: textOf(each.value, `header ${each.key}`),
    })),
  };
}

function openTransaction(id: PartitionId, firstOffset: number): Pending {
  return new Pending(
    `${nameOf(id)} has an open transaction from offset ${firstOffset}. Commit or abort it, start another ` +
      "producer with its transactional id, or wait longer than its transaction.timeout.ms.",
  );
}

function describe({ key, value, headers }: LogRecord): string {
  const texts = {
    key: key && key.toString(),
    value: value && value.toString(),
    headers: headers.map((each) => [each.key, each.value && each.value.toString()]),
  };
  const limits = { maxStringLength: 200, maxArrayLength: 5 };
  return inspect(texts, { ...limits, breakLength: Infinity, compact: true });
}
