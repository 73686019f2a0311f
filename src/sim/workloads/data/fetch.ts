import { ZERO_UUID } from "../../../base/ids.ts";
import { APIS } from "../../../protocol/apis.ts";
import { type ErrorName, errorName } from "../../../protocol/errors/kafka-error.ts";
import type { FetchResponse } from "../../../protocol/messages/01-fetch.ts";
import {
  batchBaseOffset,
  batchNextOffset,
  batchSizeBytes,
  completeBatchesBytes,
  isBatchCrcValid,
  isControl,
} from "../../../protocol/records/batch.ts";
import { decompressSync } from "../../../protocol/records/compression.ts";
import { batchBody, iterateBatchRecords } from "../../../protocol/records/record.ts";
import type { ClusterClient, KnownLeader } from "./cluster-client.ts";

/** Topics go by their ids from this one on. */
const VERSION = 13;
const MAX_INFLATED_BYTES = 1_000_000;

/** Where a consumer stands in a partition. */
export interface Position {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly key: string;
  offset: number;
}

export interface Fetched {
  readonly position: Position;
  readonly error: ErrorName;
  readonly highWatermark: number;
  readonly logStartOffset: number;
  readonly leader: KnownLeader;
  readonly records: readonly { readonly offset: number; readonly value: string }[];
  /** Where the next fetch goes on. */
  readonly nextOffset: number;
}

export interface FetchWorld {
  /** S1, S2 and S18, as far as a client sees them. */
  that(rule: "S1" | "S2" | "S18", condition: boolean, detail: () => string): void;
}

/** One Fetch of partitions that the broker leads. Throws ConnectionLostError. */
export async function fetchFrom(
  world: FetchWorld,
  client: ClusterClient,
  call: {
    readonly brokerId: number;
    readonly positions: readonly Position[];
    readonly maxWaitMs: number;
  },
): Promise<readonly Fetched[]> {
  const { brokerId, positions, maxWaitMs } = call;
  const names = [...new Set(positions.map(({ topic }) => topic))];
  const body = {
    maxWaitMs,
    minBytes: 1,
    maxBytes: 1_000_000,
    isolationLevel: 0,
    topics: names.map((topic) => ({
      topicId: client.topic(topic)?.topicId ?? ZERO_UUID,
      partitions: positions
        .filter((position) => position.topic === topic)
        .map(({ partitionIndex, offset }) => ({
          partition: partitionIndex,
          currentLeaderEpoch: client.leaderOf(topic, partitionIndex)?.leaderEpoch ?? -1,
          fetchOffset: offset,
          partitionMaxBytes: 100_000,
        })),
    })),
    forgottenTopicsData: [],
  };
  const connection = await client.broker(brokerId);
  const answer = await client.request(connection, APIS.fetch, { version: VERSION, body });
  return positions.flatMap((position) => {
    const found = answer.responses
      .find(({ topicId }) => topicId === client.topic(position.topic)?.topicId)
      ?.partitions.find(({ partitionIndex }) => partitionIndex === position.partitionIndex);
    return found === undefined ? [] : [fetchedOf(position, found, world)];
  });
}

function fetchedOf(
  position: Position,
  partition: FetchResponse["responses"][number]["partitions"][number],
  world: FetchWorld,
): Fetched {
  const { key, offset } = position;
  const { highWatermark, logStartOffset, currentLeader: leader } = partition;
  const bytes = partition.records ?? Buffer.alloc(0);
  const records: { offset: number; value: string }[] = [];
  let nextOffset = offset;
  // The last batch may be cut off by the bound; a client drops it.
  const end = completeBatchesBytes(bytes);
  for (let at = 0; at < end; at += batchSizeBytes(bytes, at)) {
    const baseOffset = batchBaseOffset(bytes, at);
    const before = at === 0 ? baseOffset : nextOffset;
    world.that("S1", baseOffset >= before, () => `${key}: ${baseOffset} after ${before}`);
    world.that("S2", isBatchCrcValid(bytes, at), () => `${key}: at ${baseOffset}`);
    nextOffset = batchNextOffset(bytes, at);
    if (isControl(bytes, at)) continue;
    const { type, body } = batchBody(bytes, at);
    const inflated = decompressSync(type, body, MAX_INFLATED_BYTES);
    for (const record of iterateBatchRecords(bytes, at, inflated)) {
      if (record.offset < offset) continue;
      records.push({ offset: record.offset, value: identityOf(record.value) });
    }
  }
  const isCommitted = records.length === 0 || nextOffset <= highWatermark;
  world.that("S18", isCommitted, () => `${key}: ${nextOffset} is read of ${highWatermark}`);
  const error = errorName(partition.errorCode);
  return { position, error, highWatermark, logStartOffset, leader, records, nextOffset };
}

/** Producers put filler behind it. */
function identityOf(value: Buffer | null): string {
  const text = value?.toString("latin1") ?? "";
  const end = text.indexOf(" ");
  return end < 0 ? text : text.slice(0, end);
}
