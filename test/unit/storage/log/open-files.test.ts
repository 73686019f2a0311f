import { describe, expect, test } from "vitest";
import { DiskError, type DiskFile, type OpenOptions } from "../../../../src/base/disk.ts";
import { InlineOffload } from "../../../../src/server/process/offload.ts";
import { Log } from "../../../../src/storage/log/log.ts";
import { SegmentCache } from "../../../../src/storage/segment/cache.ts";
import { batchOf, CLIENT, CONFIG, DIRECTORY, logWorld } from "../support/log-world.ts";
import { ScriptedDisk } from "../support/scripted-disk.ts";

const MAX_OPEN_FILES = 10;
const SEGMENT_COUNT = 4 * MAX_OPEN_FILES;

/** A disk with a limit on open files, like that of `ulimit -n`. */
class LimitedDisk extends ScriptedDisk {
  override async open(path: string, options?: OpenOptions): Promise<DiskFile> {
    const file = await super.open(path, options);
    if (this.openFiles.size <= MAX_OPEN_FILES) return file;
    await file.close();
    throw new DiskError("EMFILE", path, "open");
  }
}

/** Writes a log with one record in each segment, and returns its files on a LimitedDisk. */
async function longLog() {
  const { open, disk } = logWorld();
  const log = await open();
  for (let index = 0; index < SEGMENT_COUNT; index += 1) {
    log.rollSegment();
    log.append(batchOf(1), CLIENT);
  }
  await log.close();
  return logWorld(new LimitedDisk(disk.memory));
}

describe("a log with more segments than the limit on open files", () => {
  test.each([
    ["a clean shutdown", { isClean: true, recoveryPoint: SEGMENT_COUNT }],
    ["a crash", { recoveryPoint: SEGMENT_COUNT }],
    ["a crash before its first checkpoint", {}],
  ])("opens after %s", async (_name, options) => {
    const { open } = await longLog();
    const log = await open({}, { replicaRole: "follower", ...options });
    expect(log.logEndOffset).toBe(SEGMENT_COUNT);
    expect(log.sizeBytes).toBe(SEGMENT_COUNT * batchOf(1).length);
  });

  test("rebuilds a lost leader epoch checkpoint", async () => {
    const { open, disk } = await longLog();
    await disk.remove(`${DIRECTORY}/leader-epoch-checkpoint`);
    const log = await open({}, { recoveryPoint: SEGMENT_COUNT });
    expect(log.endOffsetForEpoch(0)).toEqual({ leaderEpoch: 0, endOffset: SEGMENT_COUNT });
  });

  test("can be truncated", async () => {
    const { open } = await longLog();
    const log = await open({}, { recoveryPoint: SEGMENT_COUNT });
    await log.truncateTo(SEGMENT_COUNT / 2);
    expect(log.logEndOffset).toBe(SEGMENT_COUNT / 2);
  });
});

describe("a timestamp lookup in a log with more segments than the cache keeps open", () => {
  const LAST = SEGMENT_COUNT - 1;

  /** Writes and reopens a log with one batch for each timestamp. `segments` has those of each segment. */
  async function logOf(
    segments: readonly (readonly number[])[],
    edit?: (disk: ScriptedDisk) => void,
  ) {
    const { open, disk, dependencies } = logWorld();
    const config = { ...CONFIG, indexIntervalBytes: 0 };
    const written = await open(config);
    for (const timestamps of segments) {
      for (const timestampMs of timestamps) written.append(batchOf(1, 20, { timestampMs }), CLIENT);
      written.rollSegment();
    }
    await written.close();
    edit?.(disk);
    const log = await Log.open(
      { ...dependencies, segmentCache: new SegmentCache(2) },
      { directory: DIRECTORY, config, isClean: true, recoveryPoint: written.logEndOffset },
    );
    const offload = new InlineOffload();
    return {
      disk,
      at: (timestampMs: number) =>
        log.findByTimestamp(BigInt(timestampMs), log.logEndOffset, offload),
      max: () => log.findMaxTimestamp(log.logEndOffset, offload),
    };
  }

  describe.each([
    ["ascending", (index: number) => 1000 + index, LAST],
    ["descending", (index: number) => 1000 - index, 0],
    ["equal", () => 1000, 0],
  ])("with %s timestamps", (_order, timestampOf, offset) => {
    const segments = Array.from({ length: SEGMENT_COUNT }, (_, index) => [timestampOf(index)]);
    const emptyIndexes = (disk: ScriptedDisk): void => {
      for (const name of disk.names(DIRECTORY).filter((each) => each.endsWith(".timeindex")))
        disk.put(`${DIRECTORY}/${name}`, Buffer.alloc(0));
    };

    test.each([
      ["stored", undefined],
      ["rebuilt", emptyIndexes],
    ])("and %s indexes opens only the segment of its result", async (_kind, edit) => {
      const { disk, at, max } = await logOf(segments, edit);
      await max();
      for (const lookUp of [() => at(timestampOf(offset)), max]) {
        const before = disk.count("open", ".log");
        expect(await lookUp()).toMatchObject({ offset });
        expect(disk.count("open", ".log") - before).toBeLessThanOrEqual(1);
      }
    });
  });

  test("does not skip a segment whose max timestamp a rebuild has raised", async () => {
    const path = `${DIRECTORY}/00000000000000000000.timeindex`;
    const { at, max } = await logOf([[100, 200, 300, 900, 100, 100], [500]], (disk) => {
      // The index loses its entry for 900, and the one for 200 gets a timestamp that no batch has.
      const index = disk.content(path).subarray(0, 24);
      index.writeBigInt64BE(150n);
      disk.put(path, index);
    });
    expect(await at(160)).toMatchObject({ offset: 1 });
    expect(await at(400)).toMatchObject({ offset: 3 });
    expect(await max()).toMatchObject({ offset: 3 });
  });
});
