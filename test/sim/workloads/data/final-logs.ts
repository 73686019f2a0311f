import { must } from "../../../../src/base/assert.ts";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import type { Replica } from "../../../../src/replica/hosted-topic.ts";
import { until } from "../../../../src/sim/cluster/convergence.ts";
import type { ClusterWorld, PartitionRef } from "../../../../src/sim/cluster/world.ts";
import { decodeRecords } from "./committed-log.ts";
import type { ReplicaChecks } from "./replica-checks.ts";

const MAX_BYTES = 1_000_000;

/** The batches that a replica has for a range of offsets. */
interface LogContent {
  readonly offset: number;
  readonly endOffset: number;
  readonly bytes: Buffer;
}

/**
 * Reads every replica once all are in sync. Each must hold the committed records, apart from what
 * retention and compaction may remove. The replicas of other topics must be equal byte for byte
 * (invariant `replica-log-matching`).
 */
export async function checkFinalLogs(world: ClusterWorld, checks: ReplicaChecks): Promise<void> {
  const isRepaired = (): boolean =>
    world.partitions.every((partition) =>
      replicasOf(world, partition).every(({ replica }) => replica.log.corruptRanges.length === 0),
    );
  if (!(await until(world, isRepaired, "all replicas to be repaired"))) return;
  for (const partition of world.partitions) {
    const { name, cleanup } = must(checks.trackerOf(partition), "an open partition is tracked");
    const replicas = replicasOf(world, partition);
    const highWatermark = Math.min(...replicas.map(({ replica }) => replica.highWatermark));
    let first: { readonly id: number; readonly bytes: Buffer } | null = null;
    for (const { id, replica } of replicas) {
      const { offset, endOffset, bytes } = await readBelow(world, replica, highWatermark);
      if (
        first === null ||
        cleanup.hasRetention ||
        cleanup.deletedEndOffset > 0 ||
        cleanup.policy.compacts
      ) {
        first = { id, bytes };
        const records = decodeRecords(bytes);
        cleanup.checkRead({ reader: `node ${id}`, offset, endOffset, records });
        continue;
      }
      const { id: other, bytes: expected } = first;
      world.result.check(
        "replica-log-matching",
        bytes.equals(expected),
        () => `The log of ${name} on node ${id} differs from that on node ${other}`,
      );
    }
  }
}

function replicasOf(world: ClusterWorld, partition: PartitionRef) {
  return (world.partition(partition)?.replicas ?? []).flatMap((id) => {
    const replica = world.replica(world.node(id), partition);
    return replica === undefined ? [] : [{ id, replica }];
  });
}

/**
 * Reads a log from its start. Starts over if retention overtakes the read, or once the corruption
 * that the read has found is repaired.
 */
export async function readBelow(
  world: ClusterWorld,
  replica: Replica,
  endOffset: number,
): Promise<LogContent> {
  const { log } = replica;
  const { logStartOffset } = log;
  const parts: Buffer[] = [];
  try {
    for (let offset = logStartOffset; offset < endOffset;) {
      const options = { offset, endOffset, maxBytes: MAX_BYTES, minOneBatch: true };
      const { records, nextOffset } = await log.read(options);
      if (nextOffset === offset) break;
      parts.push(Buffer.from(records));
      offset = nextOffset;
    }
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    const isSound = (): boolean => log.corruptRanges.length === 0;
    const mayRetry = isSound()
      ? log.logStartOffset > logStartOffset
      : await until(world, isSound, "the corruption that the final read found to be repaired");
    if (!mayRetry) throw error;
    return await readBelow(world, replica, endOffset);
  }
  return { offset: logStartOffset, endOffset, bytes: Buffer.concat(parts) };
}
