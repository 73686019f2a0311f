import { describe, expect, test } from "vitest";
import { InvariantError } from "../../../../src/base/assert.ts";
import { stampBatch } from "../../../../src/protocol/records/batch.ts";
import type { Log } from "../../../../src/storage/log/log.ts";
import { batchOf, logWorld, readAll } from "../support/log-world.ts";

/** Builds a batch with the offsets and epoch that a leader would have assigned. */
function stamped(baseOffset: number, leaderEpoch: number, recordCount = 2): Buffer {
  const batch = batchOf(recordCount, 30, { producerId: 7, producerEpoch: 0, baseSequence: 0 });
  stampBatch(batch, 0, baseOffset, leaderEpoch);
  return batch;
}

const epochsOf = (log: Log) => [0, 3, 5].map((epoch) => log.endOffsetForEpoch(epoch));

describe("Log.appendReplicated", () => {
  test("keeps the leader's bytes, offsets and epochs across a restart", async () => {
    const { open } = logWorld();
    const log = await open();
    const batches = [stamped(0, 0), stamped(2, 3), stamped(4, 3), stamped(6, 5)];
    for (const batch of batches) log.appendReplicated(batch);
    expect(log.logEndOffset).toBe(8);
    await log.flush();
    const epochs = [
      { leaderEpoch: 0, endOffset: 2 },
      { leaderEpoch: 3, endOffset: 6 },
      { leaderEpoch: 5, endOffset: 8 },
    ];
    expect(epochsOf(log)).toEqual(epochs);
    expect(await readAll(log)).toEqual(batches);
    await log.close();
    const again = await open({}, { isClean: false });
    expect(epochsOf(again)).toEqual(epochs);
    expect(await readAll(again)).toEqual(batches);
    await again.close();
  });

  test("keeps the offset gaps of a compacted leader log", async () => {
    const { open } = logWorld();
    const log = await open();
    const batches = [stamped(0, 0), stamped(10, 3), stamped(40, 3)];
    for (const batch of batches) log.appendReplicated(batch);
    expect(log.logEndOffset).toBe(42);
    // An epoch starts at its first batch, not at the end of the previous epoch.
    expect(log.leaderEpochAt(9)).toBe(0);
    await log.flush();
    expect(await readAll(log)).toEqual(batches);
    await log.close();
    const recoveryPoint = log.logEndOffset;
    const again = await open({}, { isClean: false, recoveryPoint, cleanedOffset: recoveryPoint });
    expect(await readAll(again)).toEqual(batches);
    await again.close();
  });

  test("updates producer state without validating sequences", async () => {
    const { open } = logWorld();
    const log = await open();
    // The leader expired the producer in between and let it start again at sequence 0.
    log.appendReplicated(stamped(0, 0));
    log.appendReplicated(stamped(2, 0));
    expect(log.producerEntries().at(-1)).toMatchObject({ producerId: 7, lastOffset: 3 });
    await log.close();
  });

  test("asserts that a batch does not start below the log end offset", async () => {
    const { open } = logWorld();
    const log = await open();
    log.appendReplicated(stamped(0, 0));
    expect(() => log.appendReplicated(stamped(1, 0))).toThrow(InvariantError);
    await log.close();
  });
});
