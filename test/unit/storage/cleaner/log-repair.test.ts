import { describe, expect, test, vi } from "vitest";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { readMissing } from "../../../../src/replica/missing-batches.ts";
import { FaultyDisk } from "../../../../src/storage/disk/faulty-disk.ts";
import { encodeEpochCheckpoint } from "../../../../src/storage/format/checkpoint.ts";
import { Log, type LogConfig, type LogOptions } from "../../../../src/storage/log/log.ts";
import { repairLog } from "../../../../src/storage/cleaner/log-repair.ts";
import type { FetchMissing } from "../../../../src/storage/cleaner/segment-repair.ts";
import { settle } from "../../../support/manual-clock.ts";
import { batchOf, CLIENT, CONFIG, DIRECTORY, logWorld, readAll } from "../support/log-world.ts";
import { abortMarker, commitMarker } from "../support/markers.ts";

const COUNT = 12;
const SIZE_BYTES = batchOf(2, 60).length;
/** Four batches per segment. */
const SEGMENTED = { segmentBytes: 4 * SIZE_BYTES };
const BODY_POSITION = 70;

const pathOf = (baseOffset: number): string =>
  `${DIRECTORY}/${String(baseOffset).padStart(20, "0")}.log`;

const textOf = (batches: readonly Buffer[]): string[] =>
  batches.map((each) => each.toString("hex"));

/** Returns a fetch function that serves missing ranges from `log`, as another replica would. */
function fetchFrom(log: Log): FetchMissing {
  return (range, offset) =>
    readMissing(log, { topicId: "" as never, partitionIndex: 0, range, offset });
}

/** Creates two identical replicas, with two-record batches from an idempotent producer. */
async function replicas(config: Partial<LogConfig> = {}) {
  const world = logWorld();
  const first = await world.open({ ...SEGMENTED, ...config });
  for (let i = 0; i < COUNT; i += 1) {
    const producer = { producerId: 7, producerEpoch: 0, baseSequence: 2 * i };
    first.append(batchOf(2, 60, producer), { ...CLIENT, leaderEpoch: i < 5 ? 1 : 2 });
  }
  await first.flush();
  const original = textOf(await readAll(first));
  await first.close();
  const other = logWorld(world.disk.clone());
  const healthy = await other.open({ ...SEGMENTED, ...config }, { isClean: true });
  /** Flips a bit in the batch with the given index in its segment. */
  const corrupt = (baseOffset: number, batch: number, at = BODY_POSITION): void => {
    const bytes = world.disk.content(pathOf(baseOffset));
    const position = batch * SIZE_BYTES + at;
    bytes[position] = bytes[position]! ^ 4;
    world.disk.put(pathOf(baseOffset), bytes);
  };
  const start = (options: Partial<LogOptions> = {}): Promise<Log> =>
    world.open({ ...SEGMENTED, ...config }, options);
  return { ...world, original, healthy, corrupt, start };
}

const LEADER = { ...CLIENT, leaderEpoch: 2 };
const AFTER_CRASH = { isClean: false, recoveryPoint: 2 * COUNT };

describe("repairLog", () => {
  test("repairs corruption found by a read and changes nothing else", async () => {
    const { original, healthy, corrupt, start, dependencies } = await replicas();
    corrupt(0, 1);
    const onCorruption = vi.fn();
    const log = await start({ isClean: true, onCorruption });
    expect(log.corruptRanges).toEqual([]);
    await expect(readAll(log)).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
    expect(onCorruption).toHaveBeenCalledOnce();
    expect(log.corruptRanges).toMatchObject([{ offset: 2, endOffset: 4 }]);
    expect(await repairLog(dependencies, log, fetchFrom(healthy))).toMatchObject([{ offset: 2 }]);
    expect(log.corruptRanges).toEqual([]);
    expect(textOf(await readAll(log))).toEqual(original);
    await log.close();
    expect(textOf(await readAll(await start()))).toEqual(original);
  });

  test.each([
    ["in its body", BODY_POSITION],
    ["in its length", 9],
    ["in its base offset", 6],
    ["in its leader epoch", 15],
    ["in its magic", 16],
    ["in the producer id", 48],
  ])("restores a batch, and its producer state, that recovery found corrupt %s", async (...c) => {
    const { original, healthy, corrupt, start, dependencies } = await replicas();
    // This is the producer's last batch.
    corrupt(16, 3, c[1]);
    const log = await start(AFTER_CRASH);
    expect(log.corruptRanges).toMatchObject([{ offset: 22, endOffset: 24 }]);
    const [repaired] = await repairLog(dependencies, log, fetchFrom(healthy));
    expect(repaired).toMatchObject({ offset: 22, endOffset: 24 });
    expect(textOf(await readAll(log))).toEqual(original);
    expect(log.producerEntries()).toEqual(healthy.producerEntries());
    const retry = batchOf(2, 60, { producerId: 7, producerEpoch: 0, baseSequence: 22 });
    expect(log.append(retry, { ...CLIENT, leaderEpoch: 2 })).toMatchObject({ kind: "duplicate" });
  });

  test("does not append a retry of a corrupt batch as new while the repair is pending", async () => {
    const { healthy, corrupt, start, dependencies } = await replicas();
    corrupt(16, 3);
    const log = await start(AFTER_CRASH);
    // The replica layer sets this flag during a repair.
    log.awaitsRepair = true;
    const send = (baseSequence: number) =>
      log.append(batchOf(2, 60, { producerId: 7, producerEpoch: 0, baseSequence }), LEADER);
    expect(() => send(22)).toThrow(
      expect.objectContaining({ errorName: "NOT_LEADER_OR_FOLLOWER" }),
    );
    expect(() => send(24)).toThrow(
      expect.objectContaining({ errorName: "NOT_LEADER_OR_FOLLOWER" }),
    );
    for (const each of [log, healthy]) each.append(batchOf(1), LEADER);
    await healthy.flush();
    await repairLog(dependencies, log, fetchFrom(healthy));
    expect(send(22)).toMatchObject({ kind: "duplicate", baseOffset: 22 });
    expect(send(24)).toMatchObject({ kind: "appended", baseOffset: 25 });
  });

  test.each([
    ["a crash", AFTER_CRASH],
    ["a clean shutdown", { ...AFTER_CRASH, isClean: true }],
  ])(
    "finds corruption that hides producer state in an older segment after %s",
    async (_what, options) => {
      const { healthy, corrupt, start, dependencies, disk } = await replicas();
      // Without these snapshots, recovery replays the previous segment for its producer state.
      for (const offset of [16, 24]) await disk.remove(pathOf(offset).replace(".log", ".snapshot"));
      corrupt(8, 3, 48);
      const log = await start(options);
      expect(log.corruptRanges).toMatchObject([{ offset: 14, endOffset: 16 }]);
      await repairLog(dependencies, log, fetchFrom(healthy));
      expect(log.corruptRanges).toEqual([]);
      expect(log.producerEntries()).toEqual(healthy.producerEntries());
    },
  );

  test.each(["recovery", "a roll", "a clean shutdown"])(
    "restores a transaction that began in a missing segment, after %s and another restart",
    async (step) => {
      const world = logWorld();
      const open = (options: Partial<LogOptions> = {}) =>
        world.open({}, { replicaRole: "sole", ...options });
      const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true };
      const first = await open();
      for (const batch of [batchOf(1), batchOf(1, 60, producer), batchOf(1)]) {
        first.append(batch, LEADER);
        first.rollSegment();
      }
      await first.close();
      const healthy = await logWorld(world.disk.clone()).open({}, { isClean: true });
      // The transaction's only batch is lost, with every snapshot that shows it as open.
      await world.disk.remove(pathOf(1));
      for (const offset of [2, 3]) {
        await world.disk.remove(pathOf(offset).replace(".log", ".snapshot"));
      }

      const incomplete = await open({ isClean: false, recoveryPoint: 3, scanOffset: 0 });
      for (const each of [incomplete, healthy]) {
        if (step !== "recovery") each.append(batchOf(1), LEADER);
        if (step === "a roll") each.rollSegment();
        await each.flush();
      }
      await incomplete.close();
      const log = await open({ isClean: true, recoveryPoint: healthy.logEndOffset });
      await repairLog(world.dependencies, log, fetchFrom(healthy));
      expect(log.corruptRanges).toEqual([]);
      expect(log.producerEntries()).toMatchObject([{ currentTxnFirstOffset: 1 }]);
    },
  );

  test("repairs one corrupt batch of a segment and keeps rejecting another that no replica has", async () => {
    const { healthy, corrupt, start, dependencies } = await replicas();
    corrupt(8, 0);
    corrupt(8, 2);
    const log = await start({ ...AFTER_CRASH, scanOffset: 0 });
    for (const offset of [8, 12]) {
      const read = log.read({ offset, endOffset: 24, maxBytes: 1, minOneBatch: true });
      await expect(read).rejects.toThrow(KafkaError);
    }
    const fetch = fetchFrom(healthy);
    const repaired = await repairLog(dependencies, log, (range, offset) =>
      range.offset === 8 ? Promise.resolve(null) : fetch(range, offset),
    );
    expect(repaired).toMatchObject([{ offset: 12, endOffset: 14 }]);
    expect(log.corruptRanges).toMatchObject([{ offset: 8, endOffset: 10 }]);
    const rest = await readAll(log, 10);
    expect(textOf(rest)).toEqual(textOf(await readAll(healthy, 10)));
  });

  test("drops the repaired copy of a segment that is deleted just before the swap", async () => {
    const { original, healthy, corrupt, start, dependencies, disk } = await replicas();
    corrupt(0, 1);
    const log = await start({ isClean: true });
    await expect(readAll(log)).rejects.toMatchObject({ errorName: "CORRUPT_MESSAGE" });
    const release = disk.hold("datasync", ".cleaned");
    const repair = repairLog(dependencies, log, fetchFrom(healthy));
    await settle();
    const deletion = log.advanceLogStartOffset(8);
    release();
    await deletion;
    expect(await repair).toEqual([]);
    expect(textOf(await readAll(log))).toEqual(original.slice(4));
  });

  test("restores a missing segment", async () => {
    const { original, healthy, disk, start, dependencies } = await replicas();
    await disk.remove(pathOf(8));
    const log = await start({ ...AFTER_CRASH, recoveryPoint: 24, scanOffset: 0 });
    expect(log.corruptRanges).toMatchObject([{ offset: 8, endOffset: 16 }]);
    await repairLog(dependencies, log, fetchFrom(healthy));
    expect(textOf(await readAll(log))).toEqual(original);
  });

  test("restores the leader epochs that were lost with a segment", async () => {
    const { original, healthy, start, dependencies, disk } = await replicas();
    await disk.remove(pathOf(8));
    await disk.remove(`${DIRECTORY}/leader-epoch-checkpoint`);
    const options = { ...AFTER_CRASH, replicaRole: "follower" } as const;
    const log = await start(options);
    await repairLog(dependencies, log, fetchFrom(healthy));
    expect(textOf(await readAll(log))).toEqual(original);
    await log.abandon();
    const restarted = await start(options);
    expect([0, 9, 10].map((offset) => restarted.leaderEpochAt(offset))).toEqual([1, 1, 2]);
  });

  test("does not check the repaired batches against a checkpoint that it could not read", async () => {
    const { original, healthy, dependencies, disk, clock } = await replicas();
    await disk.remove(pathOf(8));
    // This replica copied a compacted log, which lacked the first batches of epoch 2.
    const entries = [
      { epoch: 1, startOffset: 0 },
      { epoch: 2, startOffset: 16 },
    ];
    const path = `${DIRECTORY}/leader-epoch-checkpoint`;
    disk.put(path, encodeEpochCheckpoint(entries));
    const fault = { kind: "flipBit", position: 0, bit: 3 } as const;
    const faulty = new FaultyDisk({ disk, clock }, [
      { operations: ["read"], path, times: 1, fault },
    ]);
    const options = { ...AFTER_CRASH, directory: DIRECTORY, replicaRole: "follower" } as const;
    const config = { ...CONFIG, ...SEGMENTED };
    const log = await Log.open({ ...dependencies, disk: faulty }, { ...options, config });
    await repairLog(dependencies, log, fetchFrom(healthy));
    expect(textOf(await readAll(log))).toEqual(original);
  });

  test("keeps the evidence of lost leader epochs across restarts until the repair", async () => {
    const { healthy, corrupt, start, dependencies, disk } = await replicas();
    corrupt(8, 1);
    await disk.remove(`${DIRECTORY}/leader-epoch-checkpoint`);
    const first = await start(AFTER_CRASH);
    first.append(batchOf(1), { ...CLIENT, leaderEpoch: 3 });
    await first.truncateTo(2 * COUNT);
    await first.close();
    const log = await start(AFTER_CRASH);
    expect(log.mayLackEpochs).toBe(true);
    await repairLog(dependencies, log, fetchFrom(healthy));
    await log.close();
    expect((await start(AFTER_CRASH)).mayLackEpochs).toBe(false);
  });

  test("does not use a replica whose log diverges before the end of the corrupt range", async () => {
    const { healthy, corrupt, start, dependencies } = await replicas();
    corrupt(0, 1);
    await healthy.truncateTo(4);
    for (let i = 0; i < 5; i += 1) healthy.append(batchOf(2, 60), { ...CLIENT, leaderEpoch: 3 });
    await healthy.flush();
    const log = await start(AFTER_CRASH);
    await expect(readAll(log)).rejects.toThrow(KafkaError);
    expect(await repairLog(dependencies, log, fetchFrom(healthy))).toEqual([]);
    expect(log.corruptRanges).toHaveLength(1);
  });

  test("keeps batches appended during the repair of the active segment", async () => {
    const { original, healthy, corrupt, start, dependencies } = await replicas({
      segmentBytes: 1e6,
    });
    corrupt(0, 3);
    const log = await start(AFTER_CRASH);
    const fetch = fetchFrom(healthy);
    await repairLog(dependencies, log, (range, offset) => {
      log.append(batchOf(1), { ...CLIENT, leaderEpoch: 2 });
      return fetch(range, offset);
    });
    const batches = textOf(await readAll(log));
    expect(batches.slice(0, COUNT)).toEqual(original);
    expect(batches.length).toBeGreaterThan(COUNT);
    expect(log.corruptRanges).toEqual([]);
  });
});

describe("a transaction whose marker recovery found corrupt", () => {
  /** Producer 7 commits offset 0. Offsets 1 and 2 are corrupt. Producer 8 has offset 3 open. */
  async function recovered(logStartOffset = 0) {
    const world = logWorld();
    const first = await world.open();
    const producer = { producerEpoch: 0, baseSequence: 0, isTransactional: true };
    first.append(batchOf(1, 60, { producerId: 7, ...producer }), LEADER);
    const position = first.sizeBytes;
    const marker = commitMarker({ producerId: 7, producerEpoch: 0 });
    first.append(marker, { ...LEADER, origin: "coordinator" });
    first.append(batchOf(1), LEADER);
    const endPosition = first.sizeBytes;
    first.append(batchOf(1, 60, { producerId: 8, ...producer }), LEADER);
    await first.flush();
    const { disk, open, dependencies } = logWorld(world.disk.clone());
    disk.put(pathOf(0), Buffer.from(disk.content(pathOf(0))).fill(1, position, endPosition));
    const log = await open({}, { isClean: false, recoveryPoint: 4, logStartOffset });
    return { log, repair: () => repairLog(dependencies, log, fetchFrom(first)) };
  }

  test.each([0, 1, 2, 3, 4])(
    "ends if the log start moves to %i before the repair",
    async (offset) => {
      const { log, repair } = await recovered();
      expect(log.firstUnstableOffset(4)).toBe(0);
      await log.advanceLogStartOffset(offset);
      await repair();
      expect(log.corruptRanges).toEqual([]);
      expect(log.firstUnstableOffset(4)).toBe(3);
    },
  );

  test("ends if the marker was already below the log start", async () => {
    expect((await recovered(3)).log.firstUnstableOffset(4)).toBe(3);
  });

  test("ends if retention deletes the segment", async () => {
    const { log } = await recovered();
    await log.retireSegment(log.segments.active);
    await log.removeSegmentsBelow(4, "retention");
    expect(log.firstUnstableOffset(4)).toBe(3);
  });
});

describe("repairLog on a compacted log", () => {
  const COMPACTED = { cleanupPolicy: { compacts: true, deletes: false } };

  test("replaces only the corrupt batch if the replica has the identical one", async () => {
    const { original, healthy, corrupt, start, dependencies } = await replicas(COMPACTED);
    corrupt(0, 1);
    const lowerCleanerCheckpoint = vi.fn(() => Promise.resolve());
    const log = await start({
      ...AFTER_CRASH,
      scanOffset: 0,
      lowerCleanerCheckpoint,
    });
    await repairLog(dependencies, log, fetchFrom(healthy));
    expect(textOf(await readAll(log))).toEqual(original);
    expect(lowerCleanerCheckpoint).not.toHaveBeenCalled();
  });

  test.each(["the next segment", "the rest of its segment"])(
    "restores a corrupt batch together with %s, which is lost",
    async (lost) => {
      const { original, healthy, corrupt, start, dependencies, disk } = await replicas(COMPACTED);
      if (lost === "the next segment") await disk.remove(pathOf(8));
      else disk.put(pathOf(0), disk.content(pathOf(0)).subarray(0, 2 * SIZE_BYTES));
      corrupt(0, disk.content(pathOf(0)).length / SIZE_BYTES - 1);
      const log = await start({ ...AFTER_CRASH, scanOffset: 0, replicaRole: "follower" });
      await repairLog(dependencies, log, fetchFrom(healthy));
      expect(textOf(await readAll(log))).toEqual(original);
    },
  );

  test("restores no transaction without its purged marker after compaction was turned off", async () => {
    const healthy = await logWorld().open();
    const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true };
    healthy.append(batchOf(1, 60, producer), LEADER);
    healthy.append(batchOf(1, 60), LEADER);
    healthy.append(commitMarker(producer), { ...LEADER, origin: "coordinator" });
    for (let i = 0; i < 2; i += 1) healthy.append(batchOf(1, 60), LEADER);
    await healthy.flush();
    const batches = await readAll(healthy);
    const { open, disk, dependencies } = logWorld();
    const compacted = await open(COMPACTED);
    for (const offset of [1, 3, 4]) {
      compacted.rollSegment();
      compacted.appendReplicated(batches[offset]!);
    }
    await compacted.flush();
    await compacted.recordPurge(3);
    await compacted.close();
    disk.put(pathOf(0), Buffer.alloc(SIZE_BYTES));
    const log = await open({}, { recoveryPoint: 5, scanOffset: 0 });
    await repairLog(dependencies, log, fetchFrom(healthy));
    expect([log.corruptRanges, log.firstUnstableOffset(5)]).toEqual([[], null]);
  });

  test.each([
    { segment: "the corrupt segment", corruptBase: 1, purgedEndOffset: 0 },
    { segment: "a later segment", corruptBase: 0, purgedEndOffset: 0 },
    { segment: "an earlier segment", corruptBase: 3, purgedEndOffset: 4 },
  ])(
    "knows that a record is aborted if the repair brings it back to $segment",
    async ({ corruptBase, purgedEndOffset }) => {
      const healthy = await logWorld().open(COMPACTED);
      const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true };
      for (const batch of [batchOf(1), batchOf(1, 60, producer), batchOf(1), batchOf(1)]) {
        healthy.append(batch, LEADER);
      }
      healthy.append(abortMarker(producer), { ...LEADER, origin: "coordinator" });
      await healthy.flush();
      await healthy.recordPurge(purgedEndOffset);
      // This replica copied the log without the aborted record, so no snapshot has its transaction.
      const { open, disk, dependencies } = logWorld();
      const copy = await open(COMPACTED);
      for (const batch of (await readAll(healthy)).toSpliced(1, 1)) {
        copy.rollSegment();
        copy.appendReplicated(batch);
      }
      await copy.close();
      disk.put(pathOf(corruptBase), Buffer.alloc(SIZE_BYTES));
      const log = await open(COMPACTED, { isClean: true, recoveryPoint: 5 });
      await expect(readAll(log)).rejects.toThrow(KafkaError);
      await repairLog(dependencies, log, fetchFrom(healthy));
      expect(textOf(await readAll(log))).toEqual(textOf(await readAll(healthy)));
      expect(await log.abortedTransactions(0, 5)).toMatchObject([
        { firstOffset: 1, lastOffset: 4 },
      ]);
    },
  );

  test("does not take batches that the replica has yet to write for a gap of compaction", async () => {
    const { healthy } = await replicas(COMPACTED);
    const offset = healthy.logEndOffset;
    for (let i = 0; i < 2; i += 1) healthy.append(batchOf(1), LEADER);
    const range = { offset, endOffset: offset + 1, anchor: { offset: offset + 1, leaderEpoch: 2 } };
    expect(await fetchFrom(healthy)(range, offset)).toBeNull();
    await healthy.flush();
    expect(await fetchFrom(healthy)(range, offset)).toMatchObject({ nextOffset: offset + 1 });
  });

  test("stops if retention deletes the corrupt segment while a later one is replaced", async () => {
    const { original, healthy, corrupt, start, dependencies } = await replicas(COMPACTED);
    corrupt(0, 1, 20);
    const log = await start({ ...AFTER_CRASH, scanOffset: 0 });
    await repairLog(dependencies, log, async (range, offset) => {
      if (offset === 8) await log.advanceLogStartOffset(8);
      return await fetchFrom(healthy)(range, offset);
    });
    expect(log.corruptRanges).toEqual([]);
    expect(textOf(await readAll(log))).toEqual(original.slice(4));
  });

  test("otherwise replaces all inactive segments from the corrupt one on, newest first", async () => {
    const { original, healthy, corrupt, start, dependencies, disk } = await replicas(COMPACTED);
    // Corrupt the CRC field, so that the header no longer identifies the batch.
    corrupt(8, 1, 20);
    const lowerCleanerCheckpoint = vi.fn(() => Promise.resolve());
    const log = await start({
      ...AFTER_CRASH,
      scanOffset: 0,
      lowerCleanerCheckpoint,
    });
    expect(await log.retireSegment(log.segments.active)).toBe(true);
    disk.calls.length = 0;
    await repairLog(dependencies, log, fetchFrom(healthy));
    expect(textOf(await readAll(log))).toEqual(original);
    expect(log.corruptRanges).toEqual([]);
    expect(lowerCleanerCheckpoint).toHaveBeenCalledWith(8);
    const replaced = disk.calls.filter(
      ({ operation, path }) => operation === "rename" && path.endsWith(".log.swap"),
    );
    expect(replaced.map(({ path }) => path)).toEqual([`${pathOf(16)}.swap`, `${pathOf(8)}.swap`]);
  });
});
