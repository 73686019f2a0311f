import { expect, test } from "vitest";
import type { ClusterNode } from "../../../../../src/sim/cluster/node.ts";
import { MemoryDisk } from "../../../../../src/sim/runtime/memory-disk.ts";
import { soundEndOffset } from "../../../../sim/workloads/data/stored-log.ts";
import { offsetFileName } from "../../../../../src/storage/format/file-names.ts";
import { addCompactionGaps } from "../../../../../src/storage/log/compaction-gaps.ts";
import { batchOf } from "../../../storage/support/log-world.ts";

test("a log is sound beyond a gap between segments only if compaction has left it", async () => {
  const durable = new MemoryDisk();
  const node = { disk: { durable } } as ClusterNode;
  const log = { directory: "/events-0", names: [], baseOffsets: [0, 4] };
  await durable.mkdir(log.directory);
  for (const baseOffset of log.baseOffsets) {
    const batch = batchOf(2);
    batch.writeBigInt64BE(BigInt(baseOffset));
    const path = `${log.directory}/${offsetFileName(baseOffset, ".log")}`;
    durable.openNow(path, { create: true }).writeNow([batch], 0);
  }
  expect(soundEndOffset(node, log, 0)).toBe(2);

  await addCompactionGaps(durable, log.directory, [{ offset: 2, endOffset: 4 }]);
  expect(soundEndOffset(node, log, 0)).toBe(6);
});
