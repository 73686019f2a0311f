import { APIS } from "../protocol/apis.ts";
import { batchRecordCount } from "../protocol/records/batch.ts";
import { checked } from "./checked.ts";
import type { Broker, ClusterClient } from "./cluster-client.ts";
import { CommittedReader } from "./committed-reader.ts";
import { readSharePositions } from "./share-offsets.ts";
import { Deadline, within } from "./wait.ts";

/** How far a group is behind. A share group has "committed" the offsets below which it has finished every record. */
export interface GroupLag {
  /** Committed data records beyond the group's offsets. A partition without an offset counts from its start. */
  readonly pending: number;
  /** The sum of the group's offsets, which changes when the group makes progress. */
  readonly committed: number;
  /** The offsets that the group has committed for the topics. */
  readonly offsets: readonly CommittedOffset[];
}

export interface CommittedOffset {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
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
  { isShareGroup = false } = {},
): Promise<GroupLag | null> {
  const readOffsets = (deadline: Deadline) =>
    client.withCoordinator(deadline, { type: "group", key: group }, (coordinator) =>
      isShareGroup
        ? readSharePositions(coordinator, group, client.brokers)
        : readCommits(coordinator, group),
    );
  const ended = new AbortController();
  const reading = readLag(client, readOffsets, topics, ended.signal).catch(() => null);
  const lag = await within(TIMEOUT_MS, reading);
  ended.abort();
  return lag ?? null;
}

async function readLag(
  client: ClusterClient,
  readOffsets: (deadline: Deadline) => Promise<readonly CommittedOffset[]>,
  topics: readonly string[],
  signal: AbortSignal,
): Promise<GroupLag> {
  const deadline = new Deadline(signal, TIMEOUT_MS);
  const offsets = (await readOffsets(deadline)).filter(({ topic }) => topics.includes(topic));
  let pending = 0;
  let committed = 0;
  for (const topic of new Set(topics)) {
    const own = offsets.filter((each) => each.topic === topic && each.offset > 0);
    const positions = new Map(own.map(({ partition, offset }) => [partition, offset]));
    for (const { offset } of own) committed += offset;
    pending += await countRead(new CommittedReader(client, topic, positions), deadline, signal);
  }
  return { pending, committed, offsets };
}

async function readCommits({ send }: Broker, groupId: string): Promise<CommittedOffset[]> {
  const { groups } = await send(APIS.offsetFetch, 8, { groups: [{ groupId, topics: null }] });
  return checked(groups[0]).topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(checked).map(({ partitionIndex: partition, committedOffset }) => ({
      topic,
      partition,
      offset: Number(committedOffset),
    })),
  );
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
