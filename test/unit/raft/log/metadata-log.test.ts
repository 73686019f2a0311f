import { expect, test } from "vitest";
import type { Uuid } from "../../../../src/base/ids.ts";
import { openMetadataLog } from "../../../../src/raft/log/metadata-log.ts";
import { offsetFileName } from "../../../../src/storage/format/file-names.ts";
import { batchOf, logWorld } from "../../storage/support/log-world.ts";

const DIRECTORY = "/data/__cluster_metadata-0";
const VOTER = { nodeId: 1, directoryId: "rVOkE_ZvVwdXAkHJFrWK8g" as Uuid, endpoints: [] };
const HEAD = { voters: [VOTER], timestampMs: 0 };
const OPTIONS = { logDirectory: "/data", isSingleNode: false, onDiskFailure: () => undefined };

/** Writes segments at 0, 2, 4 and 6, and removes the one at 2. */
async function logWithHole(snapshotEndOffset = 0) {
  const { dependencies, disk } = logWorld();
  const { log, durablePoint, snapshots } = await openMetadataLog(dependencies, OPTIONS);
  for (let index = 0; index < 4; index += 1) {
    log.rollSegment();
    log.append(batchOf(2), { leaderEpoch: 1, origin: "raft" });
  }
  await log.close();
  durablePoint.advance(8);
  await durablePoint.write();
  if (snapshotEndOffset > 0) {
    const snapshot = { id: { endOffset: snapshotEndOffset, epoch: 1 }, head: HEAD };
    await snapshots.write(snapshot, []);
    await snapshots.keep(snapshot);
  }
  await disk.remove(`${DIRECTORY}/${offsetFileName(2, ".log")}`);
  return { disk, open: () => openMetadataLog(dependencies, OPTIONS) };
}

test("does not open a metadata log that lacks a middle segment", async () => {
  const { open } = await logWithHole();
  await expect(open()).rejects.toThrow(/offset 2: a segment is missing/);
});

test("does not truncate the log at the hole if the recovery point is lost too", async () => {
  const { open, disk } = await logWithHole();
  await disk.remove(`${DIRECTORY}/recovery-point-offset-checkpoint`);
  await expect(open()).rejects.toMatchObject({ code: "CORRUPT_METADATA" });
});

test("starts after a missing segment that a snapshot covers", async () => {
  const { log } = await (await logWithHole(6)).open();
  expect([log.logStartOffset, log.logEndOffset, log.corruptRanges]).toEqual([4, 8, []]);
});
