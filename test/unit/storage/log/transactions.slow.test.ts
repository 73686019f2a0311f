import { describe, expect, test } from "vitest";
import { MAX_UNREPLICATED_ENTRIES } from "../../../../src/storage/format/producer-state.ts";
import { decodeTxnIndex } from "../../../../src/storage/format/txn-index.ts";
import type { Log } from "../../../../src/storage/log/log.ts";
import { batchOf, CLIENT, DIRECTORY, logWorld } from "../support/log-world.ts";
import { settle } from "../../../support/manual-clock.ts";
import { abortMarker, commitMarker } from "../support/markers.ts";

const COORDINATOR = { leaderEpoch: 0, origin: "coordinator" } as const;
const TXN_INDEX = `${DIRECTORY}/00000000000000000000.txnindex`;

/** Returns helpers that append single-record batches and markers for a producer id. */
function writer(log: Log) {
  const sequences = new Map<number, number>();
  const append = (producerId: number, isTransactional = true, producerEpoch = 0): number => {
    const baseSequence = sequences.get(producerId) ?? 0;
    sequences.set(producerId, baseSequence + 1);
    const producer = { producerId, producerEpoch, baseSequence, isTransactional };
    return log.append(batchOf(1, 20, producer), CLIENT).baseOffset;
  };
  const abort = (producerId: number): number =>
    log.append(abortMarker({ producerId, producerEpoch: 0 }), COORDINATOR).baseOffset;
  const commit = (producerId: number): number =>
    log.append(commitMarker({ producerId, producerEpoch: 0 }), COORDINATOR).baseOffset;
  return { append, abort, commit };
}

async function opened(config = {}) {
  const world = logWorld();
  const log = await world.open(config);
  return { ...world, log, ...writer(log) };
}

describe("firstUnstableOffset", () => {
  test("is the first offset of the oldest open transaction", async () => {
    const { log, append, commit } = await opened();
    append(1, false);
    expect(log.firstUnstableOffset(1)).toBeNull();
    append(2);
    append(3);
    expect(log.firstUnstableOffset(3)).toBe(1);
    commit(2);
    expect(log.firstUnstableOffset(4)).toBe(2);
    commit(3);
    expect(log.firstUnstableOffset(5)).toBeNull();
  });

  test("does not advance while the marker is at or above the high watermark", async () => {
    const { log, append, commit } = await opened();
    append(2);
    const marker = commit(2);
    expect(log.firstUnstableOffset(0)).toBe(0);
    expect(log.firstUnstableOffset(marker)).toBe(0);
    expect(log.firstUnstableOffset(marker + 1)).toBeNull();
  });

  test.each([true, false])("survives a restart (clean shutdown: %s)", async (isClean) => {
    const { log, append, commit, disk } = await opened({ segmentBytes: 300 });
    append(1);
    for (let i = 0; i < 5; i += 1) append(2);
    commit(2);
    await log.flush();
    if (isClean) await log.close();
    const end = log.logEndOffset;
    const again = await logWorld(disk.clone()).open(
      { segmentBytes: 300 },
      { isClean, recoveryPoint: end },
    );
    expect(again.firstUnstableOffset(end)).toBe(0);
    writer(again).commit(1);
    expect(again.firstUnstableOffset(end + 1)).toBeNull();
  });

  describe("waits for a marker that a producer snapshot covers", () => {
    /** Returns a log with a transaction from offset 1 to its marker at 2, and a later segment. */
    async function withRolledMarker() {
      const world = await opened();
      world.append(1, false);
      world.append(2);
      world.commit(2);
      for (let count = 0; count < 2; count += 1) {
        world.log.rollSegment();
        world.append(1, false);
        world.append(1, false);
      }
      await world.log.flush();
      return world;
    }

    test.each([true, false])("after a restart (clean shutdown: %s)", async (isClean) => {
      const { log, disk } = await withRolledMarker();
      if (isClean) await log.close();
      const options = { isClean, recoveryPoint: log.logEndOffset };
      const again = await logWorld(disk.clone()).open({}, options);
      expect(again.firstUnstableOffset(2)).toBe(1);
      expect(again.firstUnstableOffset(3)).toBeNull();
    });

    test("after a truncation", async () => {
      const { log } = await withRolledMarker();
      await log.truncateTo(log.logEndOffset - 1);
      expect(log.firstUnstableOffset(2)).toBe(1);
      expect(log.firstUnstableOffset(3)).toBeNull();
    });

    test("with more such markers than a snapshot lists", async () => {
      const { log, append, commit, disk } = await opened();
      for (let count = 0; count < MAX_UNREPLICATED_ENTRIES + 2; count += 1) {
        append(2);
        commit(2);
      }
      await log.close();
      const options = { isClean: true, recoveryPoint: log.logEndOffset };
      const again = await logWorld(disk.clone()).open({}, options);
      // The first three transactions share an entry, which ends with the marker at offset 5.
      const offsets = [1, 5, 6].map((highWatermark) => again.firstUnstableOffset(highWatermark));
      expect(offsets).toEqual([0, 0, 6]);
    });
  });

  test("ignores an abort marker for a producer without an open transaction", async () => {
    const { log, append, abort, disk } = await opened();
    abort(5);
    append(5, false);
    expect(log.firstUnstableOffset(2)).toBeNull();
    expect(await log.abortedTransactions(0, 2)).toEqual([]);
    await log.close();
    expect(disk.exists(TXN_INDEX)).toBe(false);
  });
});

describe("abortedTransactions", () => {
  test("returns the transactions that overlap the range, in marker order", async () => {
    const { log, append, abort, commit } = await opened({ segmentBytes: 400 });
    append(1); // 0
    append(2); // 1
    append(3); // 2
    abort(2); // 3
    commit(3); // 4
    append(2); // 5
    abort(1); // 6
    abort(2); // 7
    await log.flush();
    expect(log.segmentBaseOffsets.length).toBeGreaterThan(1);
    const first = { producerId: 2, firstOffset: 1, lastOffset: 3, lastStableOffset: 0 };
    const second = { producerId: 1, firstOffset: 0, lastOffset: 6, lastStableOffset: 5 };
    const third = { producerId: 2, firstOffset: 5, lastOffset: 7, lastStableOffset: 8 };
    expect(await log.abortedTransactions(0, 8)).toMatchObject([first, second, third]);
    expect(await log.abortedTransactions(0, 1)).toMatchObject([second]);
    expect(await log.abortedTransactions(4, 5)).toMatchObject([second]);
    expect(await log.abortedTransactions(7, 8)).toMatchObject([third]);
    expect(await log.abortedTransactions(8, 8)).toEqual([]);
  });

  test("are stored in Kafka's format in the marker's segment and fsynced when it rolls", async () => {
    const { log, append, abort, disk } = await opened();
    append(1);
    abort(1);
    await settle();
    // The entry is written at once, as in Kafka, but fsynced only with the segment.
    expect(decodeTxnIndex(disk.content(TXN_INDEX))).toEqual([
      { producerId: 1, firstOffset: 0, lastOffset: 1, lastStableOffset: 2 },
    ]);
    expect(disk.count("datasync", ".txnindex")).toBe(0);
    log.rollSegment();
    await settle();
    expect(disk.count("datasync", ".txnindex")).toBe(1);
    expect(disk.content(TXN_INDEX).length).toBe(34);
  });

  test.each(["clean", "killed", "index lost", "any bit of the index flipped"])(
    "are found again after a restart: %s",
    async (how) => {
      const { log, append, abort, disk } = await opened({ segmentBytes: 300 });
      append(1);
      for (let i = 0; i < 3; i += 1) append(2);
      abort(2);
      abort(1);
      for (let i = 0; i < 4; i += 1) append(3);
      abort(3);
      const end = log.logEndOffset;
      const expected = await log.abortedTransactions(0, end);
      expect(expected.map(({ producerId }) => producerId)).toEqual([2, 1, 3]);
      await (how === "killed" || how === "index lost" ? log.flush() : log.close());
      const names = disk.names(DIRECTORY).filter((name) => name.endsWith(".txnindex"));
      expect(names.length).toBeGreaterThan(1);
      const reopened = async (image: typeof disk): Promise<unknown> => {
        const isClean = how !== "killed" && how !== "index lost";
        const recoveryPoint = how === "index lost" ? 0 : end;
        const again = await logWorld(image).open({ segmentBytes: 300 }, { isClean, recoveryPoint });
        return await again.abortedTransactions(0, end);
      };
      if (how === "any bit of the index flipped") {
        for (const name of names) {
          const path = `${DIRECTORY}/${name}`;
          for (let bit = 0; bit < 34 * 8; bit += 1) {
            const image = disk.clone();
            const content = image.content(path);
            content[bit >> 3]! ^= 1 << (bit & 7);
            image.put(path, content);
            expect(await reopened(image), `${name} bit ${bit}`).toEqual(expected);
          }
        }
        return;
      }
      const image = disk.clone();
      if (how === "index lost") {
        for (const name of names) await image.remove(`${DIRECTORY}/${name}`);
      }
      expect(await reopened(image)).toEqual(expected);
    },
  );

  test.each([
    ["the transaction indexes", /\.txnindex$/],
    ["the transaction indexes and the snapshots", /\.(txnindex|snapshot)$/],
  ])("are found after a clean restart without %s", async (_what, lost) => {
    const { log, append, abort, disk } = await opened({ segmentBytes: 300 });
    append(1);
    for (let i = 0; i < 6; i += 1) append(2);
    abort(2);
    for (let i = 0; i < 4; i += 1) append(1);
    abort(1);
    const end = log.logEndOffset;
    const expected = await log.abortedTransactions(0, end);
    expect(expected.map(({ firstOffset }) => firstOffset)).toEqual([1, 0]);
    // No snapshot at the log end then shows that the log has had transactions.
    log.expireProducers(-1);
    await log.close();
    for (const name of disk.names(DIRECTORY).filter((each) => lost.test(each)))
      await disk.remove(`${DIRECTORY}/${name}`);
    const options = { isClean: true, recoveryPoint: end };
    const again = await logWorld(disk.clone()).open({ segmentBytes: 300 }, options);
    expect(await again.abortedTransactions(0, end)).toEqual(expected);
    expect(await again.abortedTransactions(0, 1)).toEqual([expected[1]]);
  });
});

describe.each([true, false])("lost files (clean shutdown: %s)", (isClean) => {
  const CONFIG = { segmentBytes: 300 };

  /** Writes transactions that span segments, changes the files with the suffixes, and restarts. */
  async function restarted(suffixes: RegExp, change: (content: Buffer) => Buffer | null) {
    const { log, append, abort, commit, disk } = await opened(CONFIG);
    for (let i = 0; i < 3; i += 1) {
      for (const producerId of [1, 2, 3, 2, 2]) append(producerId);
      abort(2);
      abort(1);
      commit(3);
    }
    const openOffset = append(4);
    for (let i = 0; i < 3; i += 1) append(1);
    abort(1);
    const end = log.logEndOffset;
    const aborted = await log.abortedTransactions(0, end);
    await (isClean ? log.close() : log.flush());
    const image = disk.clone();
    for (const name of image.names(DIRECTORY).filter((each) => suffixes.test(each))) {
      const content = change(image.content(`${DIRECTORY}/${name}`));
      if (content === null) await image.remove(`${DIRECTORY}/${name}`);
      else image.put(`${DIRECTORY}/${name}`, content);
    }
    const again = await logWorld(image).open(CONFIG, { isClean, recoveryPoint: end });
    return { log: again, aborted, openOffset, end };
  }

  test.each([
    ["no .txnindex", /txnindex$/, () => null],
    ["an empty .txnindex", /txnindex$/, () => Buffer.alloc(0)],
    ["a truncated .txnindex", /txnindex$/, (content: Buffer) => content.subarray(0, -1)],
    ["no .snapshot", /snapshot$/, () => null],
    ["neither file", /(txnindex|snapshot)$/, () => null],
    ["both truncated", /(txnindex|snapshot)$/, (content: Buffer) => content.subarray(0, -1)],
  ])("finds all transactions with %s", async (_name, suffixes, change) => {
    const { log, aborted, openOffset, end } = await restarted(suffixes, change);
    expect(log.firstUnstableOffset(end)).toBe(openOffset);
    for (let offset = end - 1; offset >= 0; offset -= 1) {
      expect(await log.abortedTransactions(offset, offset + 1)).toEqual(
        aborted.filter(
          ({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset,
        ),
      );
    }
  });

  test("keeps an abort that is appended before the index has been rebuilt", async () => {
    const { log, aborted, openOffset, end } = await restarted(/txnindex$/, () => null);
    log.updateConfig({ ...log.config, segmentBytes: 10_000 });
    writer(log).abort(4);
    expect(await log.abortedTransactions(0, end + 1)).toMatchObject([
      ...aborted,
      { producerId: 4, firstOffset: openOffset },
    ]);
  });
});

test("scans only the segments in which a transaction of the range can end", async () => {
  const { log, append, commit, disk } = await opened({ segmentBytes: 300 });
  for (let i = 0; i < 20; i += 1) {
    append(1);
    commit(1);
  }
  await log.close();
  const again = await logWorld(disk.clone()).open({}, { isClean: true });
  expect(await again.abortedTransactions(0, 2)).toEqual([]);
  expect(again.segments.list.filter((segment) => segment.isTxnIndexVerified)).toHaveLength(1);
});

describe("transactional validation on append", () => {
  test("rejects a non-transactional batch while the producer has an open transaction", async () => {
    const { append, commit } = await opened();
    append(1);
    expect(() => append(1, false)).toThrow(
      expect.objectContaining({ errorName: "INVALID_TXN_STATE" }),
    );
    commit(1);
    const next = batchOf(1, 20, { producerId: 1, producerEpoch: 0, baseSequence: 1 });
    const { log, append: other } = await opened();
    other(1);
    writer(log).commit(1);
    expect(log.append(next, CLIENT).baseOffset).toBe(2);
  });

  test("rejects a marker with an older producer epoch or coordinator epoch", async () => {
    const { log, append } = await opened();
    append(1, true, 3);
    const marker = (producerEpoch: number, coordinatorEpoch: number) => () =>
      log.append(commitMarker({ producerId: 1, producerEpoch, coordinatorEpoch }), COORDINATOR);
    expect(marker(2, 0)).toThrow(expect.objectContaining({ errorName: "INVALID_PRODUCER_EPOCH" }));
    marker(3, 7)();
    expect(marker(3, 6)).toThrow(
      expect.objectContaining({ errorName: "TRANSACTION_COORDINATOR_FENCED" }),
    );
    marker(4, 7)();
    // The marker bumped the producer epoch, so the old epoch is fenced.
    expect(() => append(1, true, 3)).toThrow(
      expect.objectContaining({ errorName: "INVALID_PRODUCER_EPOCH" }),
    );
    expect(append(9, true)).toBe(3);
  });

  test("accepts a retried transaction.version=2 marker only until the next transaction opens", async () => {
    const { log, append } = await opened();
    const marker = (producerEpoch: number) => () =>
      log.append(commitMarker({ producerId: 1, producerEpoch }), {
        transactionVersion: 2,
        ...COORDINATOR,
      });
    append(1, true, 3);
    marker(4)();
    marker(4)();
    const next = writer(log).append(1, true, 4);
    expect(marker(4)).toThrow(expect.objectContaining({ errorName: "INVALID_PRODUCER_EPOCH" }));
    expect(log.firstUnstableOffset(log.logEndOffset)).toBe(next);
    marker(5)();
    writer(log).append(1, true, 32_767);
    marker(32_767)();
    expect(log.firstUnstableOffset(log.logEndOffset)).toBeNull();
  });

  test("checks the epoch of a coordinator's batch, but not its sequence number", async () => {
    const { log } = await opened();
    const append = (producerEpoch: number) => {
      const producer = { producerId: 1, producerEpoch, baseSequence: 0, isTransactional: true };
      return log.append(batchOf(1, 20, producer), COORDINATOR).baseOffset;
    };
    expect([append(1), append(1)]).toEqual([0, 1]);
    expect(() => append(0)).toThrow(
      expect.objectContaining({ errorName: "INVALID_PRODUCER_EPOCH" }),
    );
  });
});
