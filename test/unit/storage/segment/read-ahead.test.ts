import { describe, expect, test } from "vitest";
import { eventLoopTick } from "../../../../src/base/clock.ts";
import { Log } from "../../../../src/storage/log/log.ts";
import { TailCache } from "../../../../src/storage/segment/tail-cache.ts";
import { batchOf, CLIENT, CONFIG, DIRECTORY, logWorld } from "../support/log-world.ts";

const VALUE_BYTES = 300_000;
const BATCH_BYTES = batchOf(1, VALUE_BYTES).length;
const PATH = `${DIRECTORY}/00000000000000000000.log`;

async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn += 1) await eventLoopTick();
}

/** Logs of one node with five batches of one record, none cached; a fetch has room for one. */
function node() {
  const world = logWorld();
  const dependencies = { ...world.dependencies, tailCache: new TailCache({ capacityBytes: 0 }) };
  const open = async (directory = DIRECTORY): Promise<Log> => {
    const config = { ...CONFIG, segmentBytes: 10 * BATCH_BYTES };
    const log = await Log.open(dependencies, { directory, config });
    for (let count = 0; count < 5; count += 1) log.append(batchOf(1, VALUE_BYTES), CLIENT);
    await settle();
    return log;
  };
  /** How often the disk is read while it happens, and in its wake. */
  const readsOf = async (happen: () => unknown): Promise<number> => {
    const before = world.disk.count("read", ".log");
    await happen();
    await settle();
    return world.disk.count("read", ".log") - before;
  };
  return { ...world, open, readsOf };
}

function read(log: Log, offset: number, maxBytes = BATCH_BYTES) {
  return log.read({ offset, endOffset: log.logEndOffset, maxBytes, minOneBatch: true });
}

/** As a consumer: each is sent before he asks for the next. */
async function consume(log: Log, ...offsets: number[]): Promise<void> {
  for (const offset of offsets) {
    (await read(log, offset)).release?.();
    await settle();
  }
}

describe("reading ahead", () => {
  test("who goes on where he ended finds his next batch read, and each is read once", async () => {
    const { open, readsOf, disk } = node();
    const log = await open();
    expect(await readsOf(() => consume(log, 0))).toBe(1);
    expect(await readsOf(() => consume(log, 1))).toBe(2);
    expect(await readsOf(() => consume(log, 2, 3))).toBe(2);
    disk.fail("read", ".log", "EIO");
    const { records } = await read(log, 4);
    expect(records.equals(disk.content(PATH).subarray(4 * BATCH_BYTES))).toBe(true);
  });

  test("he may ask for more than the time before", async () => {
    const log = await node().open();
    await consume(log, 0, 1);
    expect((await read(log, 2, 2 * BATCH_BYTES)).nextOffset).toBe(4);
  });

  test("what waits already is not read again for one who repeats his fetch", async () => {
    const { open, readsOf } = node();
    const log = await open();
    await consume(log, 0, 1);
    expect(await readsOf(() => consume(log, 1))).toBe(1);
  });

  test("what was cut off meanwhile is not served: its successor is", async () => {
    const log = await node().open();
    await consume(log, 0, 1);
    await log.truncateTo(2);
    log.append(batchOf(2, VALUE_BYTES), CLIENT);
    await settle();
    await consume(log, 1);
    expect((await read(log, 2)).nextOffset).toBe(4);
  });

  test("damage in it is refused as any other (R10)", async () => {
    const { open, disk } = node();
    const log = await open();
    const bytes = disk.content(PATH);
    bytes[2 * BATCH_BYTES + 100]! ^= 1;
    disk.put(PATH, bytes);
    await consume(log, 0, 1);
    await expect(read(log, 2)).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
  });

  test("a read that fails harms nobody, nor does one of a log that is closed", async () => {
    const { open, disk, readsOf } = node();
    const log = await open();
    await consume(log, 0);
    const sent = await read(log, 1);
    disk.fail("read", ".log", "EIO");
    expect(await readsOf(() => sent.release?.())).toBe(1);
    disk.allow();
    const next = await read(log, 2);
    expect(next.nextOffset).toBe(3);
    await log.close();
    expect(await readsOf(() => next.release?.())).toBe(0);
  });

  test("eight readers have a place; another gets that of one who has not come for a second", async () => {
    const { open, readsOf, clock } = node();
    for (let index = 1; index <= 8; index += 1) {
      const log = await open(`/data/topic-${index}`);
      expect(await readsOf(() => consume(log, 0, 1))).toBe(3);
    }
    const ninth = await open();
    expect(await readsOf(() => consume(ninth, 0, 1))).toBe(2);
    await clock.advance(1_000);
    expect(await readsOf(() => consume(ninth, 2))).toBe(2);
  });
});
