import { expect, test } from "vitest";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { batchRecordCount } from "../../../../src/protocol/records/batch.ts";
import { encodeBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { readRecords } from "../../../../src/replica/fetch/read-records.ts";
import type { Log, LogReadOptions } from "../../../../src/storage/log/log.ts";
import { COMPACTED, CompactionWorld } from "../../storage/support/compaction-world.ts";
import { batch } from "../support.ts";

/**
 * Builds the empty batch that compaction leaves when all of a producer's records are superseded.
 */
function emptied(baseOffset: number): Buffer {
  return encodeBatch(
    {
      baseOffset,
      leaderEpoch: 0,
      attributes: 0,
      lastOffsetDelta: 0,
      recordCount: 0,
      baseTimestamp: 1,
      maxTimestamp: -1,
      producerId: 1,
      producerEpoch: 0,
      baseSequence: 0,
    },
    Buffer.alloc(0),
  );
}

/** Creates a fake log with one ten-offset segment per entry, and counts its unreleased buffers. */
function logOf(segments: readonly (Buffer | KafkaError)[]) {
  const lent = { now: 0 };
  const read = ({ offset }: LogReadOptions) => {
    const content = segments[offset / 10];
    if (content === undefined) {
      return Promise.resolve({ records: Buffer.alloc(0), nextOffset: offset });
    }
    if (content instanceof KafkaError) return Promise.reject(content);
    lent.now += 1;
    const release = () => void (lent.now -= 1);
    return Promise.resolve({ records: content, nextOffset: offset + 10, release });
  };
  return { lent, log: { read } };
}

const FROM_START = { offset: 0, endOffset: 1000, maxBytes: 1000, minOneBatch: true };
const full = batch();

test("skips empty batches and releases their buffers", async () => {
  const { lent, log } = logOf([emptied(0), Buffer.concat([emptied(10), emptied(11)]), full, full]);
  expect(await readRecords(log, FROM_START)).toMatchObject({ records: full, nextOffset: 30 });
  expect(lent.now).toBe(1);
});

// In a layout, "R" is a batch with a record and "-" is an empty batch.
test.each([
  ["----R", 1000, "R"],
  ["R--R-R", 1000, "RRR"],
  ["R--", 1000, "R"],
  ["R--", 10, "R-"],
  ["---", 10, "-"],
  ["---", 1000, "-"],
])("reads %s, with the readable log ending at %i, as %s", async (stored, endOffset, expected) => {
  const bytesOf = (layout: string) =>
    Buffer.concat(layout.split("").map((kind) => (kind === "R" ? full : emptied(0))));
  const { lent, log } = logOf([bytesOf(stored)]);
  const found = await readRecords(log, { ...FROM_START, endOffset });
  expect(found).toMatchObject({ records: bytesOf(expected), nextOffset: 10 });
  found.release?.();
  expect(lent.now).toBe(0);
});

test("returns the last empty batch when nothing follows, so that the consumer advances", async () => {
  const { lent, log } = logOf([emptied(0), Buffer.concat([emptied(10), emptied(19)])]);
  expect(await readRecords(log, FROM_START)).toEqual({ records: emptied(19), nextOffset: 20 });
  expect(lent.now).toBe(0);
});

test("defers an error after empty batches until the consumer fetches that offset", async () => {
  const { log } = logOf([emptied(0), new KafkaError("CORRUPT_MESSAGE", "corrupt"), full]);
  expect(await readRecords(log, FROM_START)).toMatchObject({ nextOffset: 10 });
  await expect(readRecords(log, { ...FROM_START, offset: 10 })).rejects.toThrow("corrupt");
});

/** Reads the whole log and returns the record count of each response. */
async function recordCounts(
  world: CompactionWorld,
  log: Log,
  read: (options: LogReadOptions) => ReturnType<Log["read"]>,
): Promise<number[]> {
  const counts: number[] = [];
  for (let offset = 0; offset < log.logEndOffset;) {
    const endOffset = log.logEndOffset;
    const found = await world.run(read({ ...FROM_START, offset, endOffset }));
    counts.push(found.records.length === 0 ? 0 : batchRecordCount(found.records));
    expect(found.nextOffset).toBeGreaterThan(offset);
    offset = found.nextOffset;
  }
  return counts;
}

test("returns no empty responses from an almost fully compacted log", async () => {
  const world = new CompactionWorld(1);
  await world.start();
  // Each batch fills a segment.
  const log = await world.open("topic", { ...COMPACTED, segmentBytes: 200 });
  for (let n = 0; n < 20; n += 1) {
    const records = [{ key: Buffer.from("key"), value: Buffer.alloc(100, n) }];
    const producer = { producerId: n, producerEpoch: 0, baseSequence: 0 };
    log.append(batch(1, { records, ...producer }), { leaderEpoch: 0, origin: "client" });
  }
  while ((await world.cleanedOffset("topic")) < 19) await world.advance(20);
  const plain = await recordCounts(world, log, (options) => log.read(options));
  expect(plain.filter((count) => count === 0).length).toBeGreaterThan(10);
  expect(await recordCounts(world, log, (options) => readRecords(log, options))).toEqual([1]);
});

test("hides a producer's emptied batches from consumers but keeps them for followers", async () => {
  const world = new CompactionWorld(1);
  await world.start();
  const log = await world.open("topic", { ...COMPACTED, segmentBytes: 10_000 });
  for (let baseSequence = 0; baseSequence < 8; baseSequence += 1) {
    const records = [{ key: Buffer.from("key"), value: Buffer.from("value") }];
    const producer = { producerId: 1, producerEpoch: 0, baseSequence };
    log.append(batch(1, { records, ...producer }), { leaderEpoch: 0, origin: "client" });
  }
  log.rollSegment();
  while ((await world.cleanedOffset("topic")) < 8) await world.advance(20);
  const { batches } = await world.read(log);
  expect(batches.map((each) => batchRecordCount(each))).toEqual([0, 0, 0, 0, 1]);
  const found = await world.run(readRecords(log, { ...FROM_START, endOffset: 8 }));
  expect(found.records).toEqual(batches.at(-1));
});
