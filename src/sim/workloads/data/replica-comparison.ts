import type { PartitionLog } from "../../../replica/partition/partition-log.ts";
import type { DataCluster, Place } from "./cluster.ts";

const MAX_BYTES = 1_000_000;

/**
 * replicas are equal, byte for byte, from the greatest of their starts to the least of their high
 * watermarks. To be called when all is in sync.
 */
export async function compareReplicas(cluster: DataCluster): Promise<void> {
  for (const place of cluster.places) await comparePlace(cluster, place);
}

async function comparePlace(cluster: DataCluster, place: Place): Promise<void> {
  const { verdict } = cluster.world;
  const replicas = (cluster.partition(place)?.replicas ?? []).flatMap((id) => {
    const replica = cluster.replica(cluster.node(id), place);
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
