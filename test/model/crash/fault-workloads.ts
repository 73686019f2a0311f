import { assert } from "../../../src/base/assert.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import type { PartitionId } from "../../../src/storage/manager/log-manager.ts";
import type { FaultRule } from "./recorder.ts";
import type { Workload } from "./workload.ts";
import type { World } from "./world.ts";

const LOG_SYNC: FaultRule = { operation: "datasync", path: /t-0\/.*\.log$/ };

/**
 * Builds a workload in which the first matching disk call on partition t-0 fails. Pending and later
 * writes to it must be rejected, while the partition in the other log directory keeps working
 * (invariant `no-ack-after-io-error`, rule `fsync-failure-is-final`).
 */
function failing(
  name: string,
  fault: FaultRule,
  before: (world: World, id: PartitionId) => Promise<void> = () => Promise.resolve(),
): Workload {
  return {
    name: `fault-${name}`,
    kind: "fault",
    setup: { logDirs: ["/one", "/two"], hasMetadata: false, configs: {} },
    script: async (world) => {
      await world.start();
      const id = await world.create("t", 0);
      const other = await world.create("t", 1);
      for (const each of [id, other]) world.append(each, { isIdempotent: true });
      await world.settle();
      await world.advance(60_000);
      await before(world, id);
      world.disk.fault = fault;
      world.disk.heldSyncs = null;
      // Append enough to roll a segment.
      for (let count = 0; count < 4; count += 1) {
        world.append(id, { valueBytes: 150, isIdempotent: true });
        world.append(other, { valueBytes: 150 });
      }
      await expectStorageError(world.flush(id));
      assert(world.disk.faultCount === 1, "exactly one disk call must have failed");
      await world.flush(other);
      await expectStorageError(appended(world, id));
      world.append(other);
      await world.settle();
      await world.advance(60_000);
    },
  };
}

/**
 * Extends a workload with a kill and a restart. The new process finds data in the page cache that
 * never reached the disk (rule `fsync-failure-is-final`).
 */
export function killed(workload: Workload): Workload {
  return {
    ...workload,
    name: `${workload.name}-killed`,
    script: async (world) => {
      await workload.script(world);
      world.kill();
      await world.start();
      for (const { id } of world.logs) world.append(id);
      await world.settle();
      await world.advance(60_000);
    },
  };
}

const SYNC = failing("sync", LOG_SYNC);
const INDEX_SYNC = failing("index-sync", { operation: "datasync", path: /t-0\/.*\.index$/ });
const SNAPSHOT_SYNC = failing("snapshot-sync", {
  operation: "datasync",
  path: /t-0\/.*\.snapshot$/,
});

export const FAULT_WORKLOADS: readonly Workload[] = [
  failing("write", { operation: "write", path: /t-0\/.*\.log$/ }),
  ...[SYNC, INDEX_SYNC, SNAPSHOT_SYNC].flatMap((workload) => [workload, killed(workload)]),
  failing("first-sync-of-two", LOG_SYNC, (world, id) => world.overlapSyncs(id)),
  failing("second-sync-of-two", { ...LOG_SYNC, skipCount: 1 }, (world, id) =>
    world.overlapSyncs(id),
  ),
  failing("directory-sync", { operation: "syncDir", path: /t-0$/ }),
];

async function appended(world: World, id: Parameters<World["append"]>[0]): Promise<void> {
  await Promise.resolve();
  world.append(id);
}

/** Throws unless the promise rejects with KAFKA_STORAGE_ERROR. */
export async function expectStorageError(promise: Promise<void>): Promise<void> {
  try {
    await promise;
  } catch (error) {
    if (error instanceof KafkaError && error.errorName === "KAFKA_STORAGE_ERROR") return;
    throw error;
  }
  throw new Error("no-ack-after-io-error: a disk call failed, but the operation succeeded");
}
