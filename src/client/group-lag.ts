import { APIS } from "../protocol/apis.ts";
import type { OffsetFetchResponse } from "../protocol/messages/09-offset-fetch.ts";
import { batchRecordCount } from "../protocol/records/batch.ts";
import { checked } from "./checked.ts";
import type { ClusterClient } from "./cluster-client.ts";
import { CommittedReader } from "./committed-reader.ts";
import { Deadline, within } from "./wait.ts";

/** How far a consumer group is behind. */
export interface GroupLag {
  /** Committed data records beyond the group's offsets. A partition without an offset counts from its start. */
  readonly pending: number;
  /** The sum of the group's offsets, which changes when the group makes progress. */
  readonly committed: number;
  /** With a scope, a sum that grows while the group works off the records from before the start offsets. */
  readonly committedBacklog?: number;
  /** The offsets that the group has committed for the topics. */
  readonly offsets: readonly CommittedOffset[];
}

export interface CommittedOffset {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

/** Some records of a topic. The lists have one entry for each record. */
export interface RecordPositions {
  readonly topic: string;
  readonly partitions: readonly number[];
  readonly offsets: readonly number[];
}

/** Limits `pending` and `committed` to some of the records, on a cluster that other clients use too. */
export interface LagScope {
  /** Returns the first offset that counts, by partition. It may be Infinity. Default: 0. */
  readonly startOffsetsOf: (topic: string) => ReadonlyMap<number, number>;
  /** Returns the only records of a topic that count, or null if all from the start offsets on do. */
  readonly recordsOf: (topic: string) => RecordPositions | null;
}

interface LagQuery {
  readonly group: string;
  readonly topics: readonly string[];
  readonly scope: LagScope | undefined;
}

const TIMEOUT_MS = 2_000;

/**
 * Returns a group's lag in some topics, or null if it cannot be read in time. It reads the pending batches,
 * because a difference of offsets would include transaction markers and aborted records. Never rejects.
 */
export async function groupLag(
  client: ClusterClient,
  group: string,
  topics: readonly string[],
  scope?: LagScope,
): Promise<GroupLag | null> {
  const ended = new AbortController();
  const reading = readLag(client, { group, topics, scope }, ended.signal).catch(() => null);
  const lag = await within(TIMEOUT_MS, reading);
  ended.abort();
  return lag ?? null;
}

async function readLag(
  client: ClusterClient,
  { group: groupId, topics, scope }: LagQuery,
  signal: AbortSignal,
): Promise<GroupLag> {
  const deadline = new Deadline(signal, TIMEOUT_MS);
  const offsets = await client.withCoordinator(
    deadline,
    { type: "group", key: groupId },
    async ({ send }) => {
      const { groups } = await send(APIS.offsetFetch, 8, { groups: [{ groupId, topics: null }] });
      return checked(groups[0]).topics;
    },
  );
  let [pending, committed, committedBacklog] = [0, 0, 0];
  for (const topic of new Set(topics)) {
    const { positions, sinceStart, beforeStart } = positionsOf(
      offsets.find(({ name }) => name === topic)?.partitions ?? [],
      scope?.startOffsetsOf(topic),
    );
    committedBacklog += beforeStart;
    const records = scope?.recordsOf(topic) ?? null;
    const count =
      records === null
        ? await countRead(new CommittedReader(client, topic, positions), deadline, signal)
        : countListed(records, positions);
    pending += count;
    committed += records === null ? sinceStart : records.offsets.length - count;
  }
  const listed = offsets
    .filter(({ name }) => topics.includes(name))
    .flatMap(({ name: topic, partitions }) =>
      partitions.map((each) => ({
        topic,
        partition: each.partitionIndex,
        offset: Number(each.committedOffset),
      })),
    );
  return { pending, committed, offsets: listed, ...(scope && { committedBacklog }) };
}

/** Returns the first pending offset of each partition, and the sums of the committed offsets on either side of the start. */
function positionsOf(
  partitions: OffsetFetchResponse["groups"][number]["topics"][number]["partitions"],
  startOffsets: ReadonlyMap<number, number> | undefined,
) {
  const positions = new Map(startOffsets);
  let [sinceStart, beforeStart] = [0, 0];
  for (const partition of partitions) {
    const offset = Math.max(0, Number(checked(partition).committedOffset));
    const startOffset = positions.get(partition.partitionIndex) ?? 0;
    if (startOffset < Infinity) beforeStart += Math.min(offset, startOffset);
    if (offset <= startOffset) continue;
    positions.set(partition.partitionIndex, offset);
    sinceStart += offset - startOffset;
  }
  return { positions, sinceStart, beforeStart };
}

async function countRead(
  reader: CommittedReader,
  deadline: Deadline,
  signal: AbortSignal,
): Promise<number> {
  let count = 0;
  await reader.read(deadline, (batch) => {
    signal.throwIfAborted();
    count += Math.min(batchRecordCount(batch.bytes), batch.nextOffset - batch.fromOffset);
  });
  return count;
}

function countListed(
  { partitions, offsets }: RecordPositions,
  positions: ReadonlyMap<number, number>,
): number {
  return offsets.filter((offset, index) => offset >= (positions.get(partitions[index] ?? -1) ?? 0))
    .length;
}
