import { expect, test } from "vitest";
import type { Log } from "../../../../src/storage/log/log.ts";
import { batchOf, CLIENT, DIRECTORY, logWorld } from "../support/log-world.ts";

const PRODUCER = 7;
const ROLLING = { segmentBytes: 200 };

/** Writes one batch of `PRODUCER`, and then more segments without it. */
async function fill(log: Log): Promise<void> {
  log.append(batchOf(1, 100, { producerId: PRODUCER, producerEpoch: 0, baseSequence: 0 }), CLIENT);
  for (let count = 0; count < 2; count += 1) log.append(batchOf(1, 100), CLIENT);
  await log.flush();
}

function forgotten(log: Log): boolean[] {
  return [PRODUCER, PRODUCER + 1].map((id) => log.mayHaveForgottenProducer(id));
}

test("a log forgets no producer when its first segments are deleted", async () => {
  const { open } = logWorld();
  const log = await open(ROLLING);
  await fill(log);
  await log.advanceLogStartOffset(2);
  await log.close();
  const again = await open(ROLLING, { logStartOffset: 2 });
  expect(again.segmentBaseOffsets).toEqual([2]);
  expect([again.hasSeenProducer(PRODUCER), ...forgotten(again)]).toEqual([true, false, false]);
  await again.close();
});

test.each([true, false])(
  "a log knows the max expired producer id after a restart (clean: %s)",
  async (isClean) => {
    const { open } = logWorld();
    const log = await open(ROLLING);
    await fill(log);
    log.expireProducers(-1);
    log.append(batchOf(1, 100), CLIENT);
    await log.close();
    const again = await open(ROLLING, { isClean, recoveryPoint: 4 });
    expect([again.hasSeenProducer(PRODUCER), ...forgotten(again)]).toEqual([false, true, false]);
    expect(again.producerEntries()).toEqual([]);
    await again.close();
  },
);

test("a replica that starts above offset 0 may lack any producer, also after a restart", async () => {
  const { open } = logWorld();
  const log = await open(ROLLING);
  await log.truncateFullyAndStartAt(50);
  expect(forgotten(log)).toEqual([true, true]);
  await fill(log);
  await log.close();
  const again = await open(ROLLING, { logStartOffset: 50 });
  expect(again.mayHaveForgottenProducer(PRODUCER + 1)).toBe(true);
  await again.close();
});

test("a log that lost its snapshots after deleting segments may lack any producer", async () => {
  const { open, disk } = logWorld();
  const log = await open(ROLLING);
  await fill(log);
  await log.advanceLogStartOffset(2);
  await log.close();
  for (const name of await disk.list(DIRECTORY)) {
    if (name.endsWith(".snapshot")) await disk.remove(`${DIRECTORY}/${name}`);
  }
  const again = await open(ROLLING, { logStartOffset: 2 });
  expect(forgotten(again)).toEqual([true, true]);
  await again.close();
});

test("a compacted log may lack any producer once it has records", async () => {
  const log = await logWorld().open({ cleanupPolicy: { compacts: true, deletes: false } });
  expect(forgotten(log)).toEqual([false, false]);
  await fill(log);
  expect(log.mayHaveForgottenProducer(PRODUCER + 1)).toBe(true);
  await log.close();
});
