import type { CompressionType } from "../../../../src/base/offload.ts";
import type { SendRequest } from "../../../../src/client/send-request.ts";
import type { TopicRecord } from "../../../../src/console/api/records.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import type { FetchRequest } from "../../../../src/protocol/messages/01-fetch.ts";
import type { ListOffsetsRequest } from "../../../../src/protocol/messages/02-list-offsets.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import {
  batchBaseOffset,
  batchNextOffset,
  stampBatch,
} from "../../../../src/protocol/records/batch.ts";
import { buildMarkerBatch } from "../../../../src/protocol/records/marker-batch.ts";

/** A record as the console must report it. */
export type Expected = Pick<TopicRecord, "partition" | "offset" | "timestampMs" | "transaction">;

interface AppendOptions {
  readonly compression?: CompressionType;
  /** The number of empty headers in each record. */
  readonly headerCount?: number;
  /** Makes the batch part of this producer's transaction. */
  readonly producerId?: number | undefined;
}

/** A partition's log, and the true outcome of each record in it. */
export class FakeLog {
  readonly batches: Buffer[] = [];
  readonly aborted: { producerId: number; firstOffset: number; lastOffset: number }[] = [];
  startOffset = 0;
  endOffset = 0;
  /** The end offset of the first leader epoch, if there is a second. */
  epochEndOffset: number | undefined;
  readonly #partition: number;
  readonly #nextTimeMs: () => number;
  readonly #records: { -readonly [Key in keyof Expected]: Expected[Key] }[] = [];
  /** The offsets of each producer's open transaction. */
  readonly #open = new Map<number, number[]>();

  constructor(partition: number, nextTimeMs: () => number) {
    this.#partition = partition;
    this.#nextTimeMs = nextTimeMs;
  }

  get stableOffset(): number {
    return Math.max(this.startOffset, Math.min(this.endOffset, ...[...this.#open.values()].flat()));
  }

  get expected(): Expected[] {
    const { startOffset, stableOffset } = this;
    return this.#records
      .filter(({ offset }) => offset >= startOffset)
      .map((record) => {
        const isDecided = record.transaction === "committed" || record.transaction === "aborted";
        return isDecided && record.offset >= stableOffset
          ? { ...record, transaction: "pending" }
          : record;
      });
  }

  append(
    values: readonly Buffer[],
    { compression = "none", headerCount = 0, producerId }: AppendOptions = {},
  ): void {
    const isTransactional = producerId !== undefined;
    const baseOffset = this.endOffset;
    const headers = Array.from({ length: headerCount }, () => ({ key: "", value: null }));
    const records = values.map((value) => {
      if (isTransactional) {
        this.#open.set(producerId, [...(this.#open.get(producerId) ?? []), this.endOffset]);
      }
      return {
        key: null,
        value,
        headers,
        timestamp: this.#add(isTransactional ? "pending" : null),
      };
    });
    const options = { baseOffset, compression, isTransactional, producerId: producerId ?? -1 };
    this.batches.push(buildBatch({ records, timestampMs: 0, ...options }));
  }

  /** Ends the producer's transaction, if it has one. */
  end(producerId: number, isCommit: boolean): void {
    const offsets = this.#open.get(producerId);
    if (offsets === undefined) return;
    this.#open.delete(producerId);
    for (const record of this.#records.filter(({ offset }) => offsets.includes(offset))) {
      record.transaction = isCommit ? "committed" : "aborted";
    }
    const lastOffset = this.endOffset;
    if (!isCommit) this.aborted.push({ producerId, firstOffset: offsets[0]!, lastOffset });
    const batch = buildMarkerBatch(
      { producerId, producerEpoch: 0, coordinatorEpoch: 0, isCommit },
      this.#add(isCommit ? "commit-marker" : "abort-marker"),
    );
    stampBatch(batch, 0, lastOffset, 0);
    this.batches.push(batch);
  }

  #add(transaction: Expected["transaction"]): number {
    const timestampMs = this.#nextTimeMs();
    const offset = this.endOffset++;
    this.#records.push({ partition: this.#partition, offset, timestampMs, transaction });
    return timestampMs;
  }
}

/** The leader of all partitions of a topic. It serves ListOffsets, OffsetForLeaderEpoch and Fetch with Kafka's size limits. */
export class FakeLeader {
  readonly logs: readonly FakeLog[];
  requestCount = 0;
  sentBytes = 0;

  constructor(partitionCount: number) {
    let timeMs = 0;
    this.logs = Array.from({ length: partitionCount }, (_, i) => new FakeLog(i, () => ++timeMs));
  }

  readonly send = ((api: unknown, _version: number, body: never) => {
    this.requestCount += 1;
    if (api === APIS.offsetForLeaderEpoch) return Promise.resolve(this.#epochEnds(body));
    return Promise.resolve(api === APIS.fetch ? this.#fetch(body) : this.#listOffsets(body));
  }) as unknown as SendRequest;

  #epochEnds({ topics: [topic] }: { topics: { partitions: { partition: number }[] }[] }) {
    const partitions = topic!.partitions.map(({ partition }) => {
      const log = this.logs[partition]!;
      return { partition, leaderEpoch: 0, endOffset: log.epochEndOffset ?? log.endOffset };
    });
    return { topics: [{ partitions }] };
  }

  #listOffsets({ topics: [topic], isolationLevel }: ListOffsetsRequest) {
    const partitions = topic!.partitions.map(({ partitionIndex, timestamp }) => {
      const log = this.logs[partitionIndex]!;
      const endOffset = isolationLevel === 0 ? log.endOffset : log.stableOffset;
      return {
        partitionIndex,
        errorCode: 0,
        offset: timestamp === -1n ? endOffset : log.startOffset,
      };
    });
    return { topics: [{ name: topic!.name, partitions }] };
  }

  #fetch({ topics: [topic], isolationLevel, maxBytes }: FetchRequest) {
    let sizeBytes = 0;
    const partitions = topic!.partitions.map(({ partition, fetchOffset, partitionMaxBytes }) => {
      const log = this.logs[partition]!;
      const endOffset = isolationLevel === 0 ? log.endOffset : log.stableOffset;
      const batches = log.batches.filter(
        (batch) => batchNextOffset(batch) > fetchOffset && batchBaseOffset(batch) < endOffset,
      );
      // The limit may split a batch, except for the first of the response.
      const minBytes = sizeBytes === 0 ? (batches[0]?.length ?? 0) : 0;
      const limit = Math.max(minBytes, Math.min(partitionMaxBytes, maxBytes - sizeBytes));
      const availableBytes = batches.reduce((sum, { length }) => sum + length, 0);
      const records = Buffer.concat(batches, Math.min(limit, availableBytes));
      sizeBytes += records.length;
      const aborted = log.aborted.filter(({ lastOffset }) => lastOffset >= fetchOffset);
      return {
        partitionIndex: partition,
        errorCode: 0,
        highWatermark: log.endOffset,
        lastStableOffset: log.stableOffset,
        abortedTransactions: isolationLevel === 0 ? null : aborted,
        records,
      };
    });
    this.sentBytes += sizeBytes;
    return { responses: [{ partitions }] };
  }
}
