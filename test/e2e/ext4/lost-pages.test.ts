// The pages of a failed fsync are readable, but ext4 may never write them, even if they change again.
import { randomBytes } from "node:crypto";
import { appendFile, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { SystemClock } from "../../../src/base/clock.ts";
import { Limiter } from "../../../src/base/limiter.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { NodeDisk } from "../../../src/storage/disk/node-disk.ts";
import { encodeLabel, FrameEncoder, journalFileName } from "../../../src/storage/journal/format.ts";
import { replayJournal } from "../../../src/storage/journal/replay.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { findLoopDiskProblem, LoopDisk } from "./loop-disk.ts";

const SEGMENT = `orders-0/${"0".repeat(20)}.log`;
const FSYNC = { flush: true };

const problem = await findLoopDiskProblem();
if (problem !== null) console.warn(`Skipping the ext4 tests: ${problem}`);

describe.skipIf(problem !== null)("replaying the journal after a segment's fsync failed", () => {
  test.each([
    { what: "several megabytes", durableBytes: 5000, lost: randomBytes(5_000_001) },
    { what: "a block that holds only a zero", durableBytes: 0, lost: Buffer.alloc(1) },
  ])("persists $what, and the next append", ({ durableBytes, lost }) =>
    withTemporaryFolder(async (folder) => {
      const disk = await LoopDisk.createThin(join(folder, "disk"));
      try {
        const path = join(disk.mountPoint, SEGMENT);
        const durable = randomBytes(durableBytes);
        const appended = randomBytes(100);
        await mkdir(join(path, ".."));
        await writeFile(path, durable, FSYNC);
        await disk.rejectNewBlocks();
        await expect(appendFile(path, lost, FSYNC)).rejects.toMatchObject({ syscall: "fsync" });
        await disk.acceptNewBlocks();

        await replayEntry(disk.mountPoint, durableBytes, lost);
        await appendFile(path, appended, FSYNC);

        await disk.losePower();
        const stored = await readFile(path);
        expect(stored.equals(Buffer.concat([durable, lost, appended]))).toBe(true);
      } finally {
        await disk.close();
      }
    }),
  );
});

/** Writes a journal with one entry for the segment, and replays it. */
async function replayEntry(directory: string, position: number, data: Buffer): Promise<void> {
  const marker = randomBytes(8);
  const frame = new FrameEncoder(marker);
  frame.add(encodeLabel({ path: SEGMENT, topicId: null, firstBatchCrc: null }), position, [data]);
  await writeFile(join(directory, journalFileName(marker)), frame.finish());
  const ports = { disk: new NodeDisk(), clock: new SystemClock(), logger: SILENT_LOGGER };
  await replayJournal({ ...ports, limiter: new Limiter(1) }, directory, false);
}
