import { expect, test } from "vitest";
import { InlineOffload } from "../../../../src/server/process/offload.ts";
import { batchOf, CLIENT, DIRECTORY, logWorld } from "../support/log-world.ts";

const T0 = 1_800_000_000_000;
const COUNT = 40;
const CONFIG = { segmentBytes: 2000, indexIntervalBytes: 300 };
const FIRST = `${DIRECTORY}/00000000000000000000`;

function timeOf(batch: number): number {
  return T0 + 10 * batch - (batch % 3) * 25;
}

/** Creates a log of several segments, with timestamps that fluctuate but trend upward. */
async function stored() {
  const offload = new InlineOffload();
  const world = logWorld();
  const log = await world.open(CONFIG);
  for (let i = 0; i < COUNT; i += 1) {
    log.append(batchOf(2, 20, { timestampMs: timeOf(i) }), CLIENT);
  }
  await log.close();
  /** Runs lookups across the whole time range. Returns each offset found, or the error name. */
  const lookUpAll = async () => {
    const opened = await world.open(CONFIG, { isClean: true });
    const all: unknown[] = [];
    for (let time = T0 - 60; time < T0 + 10 * COUNT + 20; time += 10) {
      const found = opened.findByTimestamp(BigInt(time), opened.logEndOffset, offload);
      all.push(await found.then((value) => value?.offset ?? null, nameOf));
    }
    all.push(await opened.findMaxTimestamp(COUNT, offload).then((one) => one?.offset, nameOf));
    await opened.close();
    return all;
  };
  return { ...world, lookUpAll };
}

function nameOf(error: unknown): unknown {
  return (error as { errorName?: unknown }).errorName;
}

test("a flipped bit in a time index never changes a lookup result", async () => {
  const { disk, lookUpAll } = await stored();
  const expectedResults = await lookUpAll();
  const index = disk.content(`${FIRST}.timeindex`);
  expect(index.length).toBeGreaterThanOrEqual(36);
  const batches = disk.content(`${FIRST}.log`);
  for (let bit = 0; bit < 8 * index.length; bit += 3) {
    const bytes = Buffer.from(index);
    bytes[bit >> 3]! ^= 1 << (bit & 7);
    disk.put(`${FIRST}.timeindex`, bytes);
    expect(await lookUpAll(), `bit ${bit}`).toEqual(expectedResults);
  }
  expect(disk.content(`${FIRST}.log`).equals(batches)).toBe(true);
});

test("a lookup never returns or skips a corrupt batch, and still finds those before it", async () => {
  const { disk, lookUpAll } = await stored();
  const expectedResults = await lookUpAll();
  const log = disk.content(`${FIRST}.log`);
  const sizeBytes = batchOf(2).length;
  // Corrupt the max timestamp in the header of the fourth batch, which no index entry records.
  log[3 * sizeBytes + 40]! ^= 0x10;
  disk.put(`${FIRST}.log`, log);
  const now = await lookUpAll();
  const corruptOffset = 6;
  expect(now).toEqual(
    expectedResults.map((offset) =>
      typeof offset === "number" && offset < corruptOffset ? offset : "CORRUPT_MESSAGE",
    ),
  );
});

test("finds timestamps beyond 2^53 exactly, across segments and after a restart", async () => {
  const offload = new InlineOffload();
  const world = logWorld();
  const config = { ...CONFIG, timestampAfterMaxMs: Infinity };
  const log = await world.open(config);
  const times = Array.from({ length: COUNT }, (_, i) => 2n ** 62n + BigInt(timeOf(i)));
  for (const timestamp of times) {
    const records = [{ key: null, value: Buffer.alloc(100), timestamp }];
    log.append(batchOf(1, 0, { records }), CLIENT);
  }
  await log.close();
  const opened = await world.open(config, { isClean: true });
  const firstAtOrAfter = (target: bigint) => {
    const offset = times.findIndex((time) => time >= target);
    return { offset, timestampMs: times[offset] };
  };
  for (const time of times) {
    expect(await opened.findByTimestamp(time, COUNT, offload)).toMatchObject(firstAtOrAfter(time));
  }
  const max = times.reduce((a, b) => (a > b ? a : b));
  expect(await opened.findMaxTimestamp(COUNT, offload)).toMatchObject(firstAtOrAfter(max));
  expect(await opened.findByTimestamp(max + 1n, COUNT, offload)).toBeNull();
  await opened.close();
});
