import { expect, test } from "vitest";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { SegmentIndexes } from "../../../../src/storage/segment/indexes.ts";
import { settle } from "../../../support/manual-clock.ts";
import { CLIENT, logWorld } from "../support/log-world.ts";

function batchAt(baseOffset: number, timestampMs: number): Buffer {
  return buildBatch({ records: [{ key: null, value: Buffer.alloc(50) }], baseOffset, timestampMs });
}

function indexAll(batches: readonly Buffer[]): SegmentIndexes {
  const indexes = SegmentIndexes.empty(0);
  let position = 0;
  for (const batch of batches) {
    indexes.addBatch(batch, 0, position, 0);
    position += batch.length;
  }
  return indexes;
}

test("rebuilt indexes drop the max timestamp of a batch that turned out to be corrupt", () => {
  const batches = [batchAt(0, 10), batchAt(1, 99), batchAt(2, 20), batchAt(3, 30)];
  const older = indexAll(batches);
  const [first, , third, fourth] = batches;
  if (first === undefined || third === undefined || fourth === undefined) throw new Error("four");

  const rebuilt = indexAll([first, third, fourth]);
  rebuilt.addTail(older, 4 * first.length, 4);
  rebuilt.appendMaxTimestamp();

  expect(rebuilt.times.last()).toEqual({ timestampMs: 30, offset: 3 });
});

test("an index is not fsynced while an earlier store is still writing it", async () => {
  const { open, disk } = logWorld();
  const log = await open({ indexIntervalBytes: 0 });
  for (const offset of [0, 1]) log.append(batchAt(offset, 10), CLIENT);
  await log.flush();
  const release = disk.hold("writev", ".index");
  const { active } = log.segments;
  const stores = [active.storeIndexes(false), active.storeIndexes(true, true)];
  await settle();
  expect(disk.count("datasync", ".index")).toBe(0);
  release();
  await Promise.all(stores);
  expect(disk.count("datasync", ".index")).toBe(1);
});
