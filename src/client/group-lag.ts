import { APIS } from "../protocol/apis.ts";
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
): Promise<GroupLag | null> {
  const ended = new AbortController();
  const reading = readLag(client, group, topics, ended.signal).catch(() => null);
  const lag = await within(TIMEOUT_MS, reading);
  ended.abort();
  return lag ?? null;
}

async function readLag(
  client: ClusterClient,
  groupId: string,
  topics: readonly string[],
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
  let pending = 0;
  let committed = 0;
  for (const topic of new Set(topics)) {
    const positions = new Map<number, number>();
    for (const partition of offsets.find(({ name }) => name === topic)?.partitions ?? []) {
      const offset = Number(checked(partition).committedOffset);
      if (offset <= 0) continue;
      positions.set(partition.partitionIndex, offset);
      committed += offset;
    }
    pending += await countRead(new CommittedReader(client, topic, positions), deadline, signal);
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
  return { pending, committed, offsets: listed };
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
