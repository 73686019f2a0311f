import { beforeEach, describe, expect, test, vi } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { stampBatch } from "../../../../src/protocol/records/batch.ts";
import { FollowerPartition } from "../../../../src/replica/partition/follower-partition.ts";
import { LogStarts } from "../../../../src/replica/partition/log-starts.ts";
import { LeaderPartition } from "../../../../src/replica/partition/leader-partition.ts";
import type { PartitionLog } from "../../../../src/replica/partition/partition-log.ts";
import type { Frame } from "../../../../src/replica/stream/replication-messages.ts";
import { logWorld } from "../../storage/support/log-world.ts";
import { commitMarker } from "../../storage/support/markers.ts";
import { settle } from "../../../support/manual-clock.ts";
import {
  assignmentOf,
  batch,
  FakeLog,
  FakeLogStore,
  leaderContext,
  PARTITION_CONFIG,
  TOPIC_ID,
} from "../support.ts";

const IDENTITY = { topic: "t", partitionIndex: 0, topicId: TOPIC_ID, leaderId: 2, leaderEpoch: 5 };

const NO_RECORDS = Buffer.alloc(0);

function stamped(baseOffset: number, count: number, leaderEpoch = 5): Buffer {
  const bytes = batch(count);
  stampBatch(bytes, 0, baseOffset, leaderEpoch);
  return bytes;
}

function frame(records: Buffer, fields: Partial<Frame> = {}): Frame {
  const watermarks = { highWatermark: 0, logStartOffset: 0 };
  return { slot: 1, session: 1, leaderEpoch: 5, ...watermarks, records, ...fields };
}

function append(partition: FollowerPartition, each: Frame): void {
  expect(partition.appendFrame(each)).toBe("appended");
}

describe("FollowerPartition", () => {
  let log: FakeLog;
  let logs: FakeLogStore;
  let logStarts: LogStarts;
  let checkpoint: () => Promise<void>;

  beforeEach(() => {
    log = new FakeLog();
    logs = new FakeLogStore();
    logStarts = new LogStarts(logs);
    checkpoint = () => Promise.resolve();
  });

  function followed(highWatermark = 0, replicaLog: PartitionLog = log) {
    return new FollowerPartition(replicaLog, IDENTITY, highWatermark, {
      logger: SILENT_LOGGER,
      logStarts,
      checkpointRecoveryPoint: () => checkpoint(),
      onFailed: vi.fn(),
      onReady: vi.fn(),
    });
  }

  test("appends batches at its log end and reports its position", () => {
    const partition = followed();
    expect(partition.position).toEqual({ fetchOffset: 0, lastFetchedEpoch: -1, logStartOffset: 0 });
    const records = Buffer.concat([stamped(0, 2, 4), stamped(2, 3)]);
    expect(partition.appendFrame(frame(records))).toBe("appended");
    expect(partition.position).toEqual({ fetchOffset: 5, lastFetchedEpoch: 5, logStartOffset: 0 });
  });

  test("holds the last stable offset until it learns that the marker is committed", async () => {
    const partition = followed(0, await logWorld().open());
    const producer = { producerId: 7, producerEpoch: 0 };
    const data = batch(2, { ...producer, baseSequence: 0, isTransactional: true });
    const marker = commitMarker(producer);
    stampBatch(data, 0, 1, 5);
    stampBatch(marker, 0, 3, 5);
    const lastStableOffsetAfter = async (records: Buffer, highWatermark: number) => {
      append(partition, frame(records, { highWatermark }));
      await settle();
      return partition.reads.lastStableOffset;
    };
    expect(await lastStableOffsetAfter(Buffer.concat([stamped(0, 1), data]), 0)).toBe(0);
    expect(await lastStableOffsetAfter(marker, 3)).toBe(1);
    expect(await lastStableOffsetAfter(NO_RECORDS, 4)).toBe(4);
  });

  test("caps the high watermark at its log end and never lowers it", () => {
    const partition = followed();
    append(partition, frame(stamped(0, 2), { highWatermark: 9 }));
    expect(partition.highWatermark).toBe(2);
    append(partition, frame(stamped(2, 2), { highWatermark: 1 }));
    expect(partition.highWatermark).toBe(2);
  });

  test.each([
    ["corrupt", () => flipped(stamped(2, 1))],
    ["truncated", () => stamped(2, 1).subarray(0, 40)],
    ["from an epoch newer than the leader's", () => stamped(2, 1, 6)],
    ["from an epoch older than the log's last", () => stamped(2, 1, 4)],
    ["below the log end offset", () => stamped(1, 1)],
  ])(
    "appends nothing from a frame that is %s, and restarts the session",
    async (_name, records) => {
      const partition = followed();
      append(partition, frame(stamped(0, 2)));
      const result = partition.appendFrame(frame(records()));
      expect(result).toBeInstanceOf(Promise);
      await result;
      expect(partition.position.fetchOffset).toBe(2);
    },
  );

  test("derives the safe offset from the flush policy, not from what was received", () => {
    const partition = followed();
    append(partition, frame(stamped(0, 2)));
    const onProgress = vi.fn();
    partition.setProgressListener(onProgress);
    log.makeSafe(1);
    expect(onProgress).toHaveBeenCalled();
    expect([partition.receivedOffset, partition.safeOffset]).toEqual([2, 1]);
    expect(partition.isSafeOffsetHeldBack).toBe(false);
  });

  test("truncates to the point of divergence and continues from there", async () => {
    const partition = followed();
    append(partition, frame(Buffer.concat([stamped(0, 2, 3), stamped(2, 2, 4)])));
    expect(await partition.reconcile({ kind: "diverging", epoch: 3, endOffset: 2 })).toBe("now");
    expect(partition.position).toEqual({ fetchOffset: 2, lastFetchedEpoch: 3, logStartOffset: 0 });
  });

  test("appends nothing during a truncation", async () => {
    const partition = followed();
    append(partition, frame(stamped(0, 2)));
    let open = (): void => undefined;
    log.truncationGate = new Promise((resolve) => (open = resolve));
    const truncation = partition.reconcile({ kind: "diverging", epoch: 5, endOffset: 0 });
    const result = partition.appendFrame(frame(stamped(2, 1)));
    expect(result).toBeInstanceOf(Promise);
    open();
    expect(await truncation).toBe("now");
    await result;
    expect(partition.position.fetchOffset).toBe(0);
  });

  test("resets its log to the leader's log start offset when out of range", async () => {
    const partition = followed();
    append(partition, frame(stamped(0, 2)));
    const result = { kind: "outOfRange", logStartOffset: 40, logEndOffset: 90 } as const;
    expect(await partition.reconcile(result)).toBe("now");
    expect(partition.position).toEqual({
      fetchOffset: 40,
      lastFetchedEpoch: -1,
      logStartOffset: 40,
    });
  });

  test.each([
    ["is empty", []],
    ["ends before that batch", [stamped(0, 38)]],
  ])(
    "catches up with a leader whose log starts inside a batch, if its own log %s",
    async (_name, has) => {
      const led = new FakeLog();
      const leadership = assignmentOf({ leaderEpoch: 5, replicas: [1, 2] });
      const start = { ...PARTITION_CONFIG, highWatermark: 0 };
      const leader = new LeaderPartition(led, IDENTITY, leadership, start, leaderContext());
      for (const count of [38, 4])
        leader.append(batch(count), { requiredAcks: 1, origin: "client" });
      led.makeSafe();
      await led.advanceLogStartOffset(40);
      const partition = followed();
      for (const records of has) append(partition, frame(records));
      const watcher = { onUpdate: vi.fn(), onEnd: vi.fn() };
      // Three rounds: it is told it is out of range, appends the batch, and continues after it.
      for (let round = 0; round < 3; round += 1) {
        const position = { ...partition.position, leaderEpoch: 5 };
        const session = leader.openSession({ brokerId: 2, brokerEpoch: 20 }, position, watcher);
        if ("kind" in session) {
          expect(await partition.reconcile(session)).toBe("now");
          continue;
        }
        const from = {
          offset: position.fetchOffset,
          endOffset: Infinity,
          maxBytes: 1_000,
          minOneBatch: true,
        };
        const { records } = await session.read(from);
        const { highWatermark, logStartOffset } = session;
        await partition.appendFrame(frame(records, { highWatermark, logStartOffset }));
      }
      expect(partition.position).toEqual({
        fetchOffset: 42,
        lastFetchedEpoch: 5,
        logStartOffset: 40,
        committed: { leaderEpoch: 5, endOffset: 42 },
      });
    },
  );

  test("counts records after an offset gap as safe only once they are checkpointed", async () => {
    let finishCheckpoint = (): void => undefined;
    const checkpointed = new Promise<void>((resolve) => (finishCheckpoint = resolve));
    checkpoint = () => checkpointed;
    const partition = followed();
    append(partition, frame(Buffer.concat([stamped(0, 2), stamped(10, 2)])));
    log.makeSafe();
    await settle();
    expect([partition.receivedOffset, partition.safeOffset]).toEqual([12, 2]);
    expect(partition.isSafeOffsetHeldBack).toBe(true);
    finishCheckpoint();
    await settle();
    expect(partition.safeOffset).toBe(12);
  });

  test("checkpoints a gap once, however many records follow it", async () => {
    let finishCheckpoint = (): void => undefined;
    const checkpointed = new Promise<void>((resolve) => (finishCheckpoint = resolve));
    checkpoint = () => checkpointed;
    const partition = followed();
    append(partition, frame(Buffer.concat([stamped(0, 2), stamped(10, 2)])));
    log.makeSafe();
    append(partition, frame(stamped(12, 2)));
    await settle();
    finishCheckpoint();
    await settle();
    log.makeSafe();
    expect(partition.safeOffset).toBe(14);
  });

  test("checkpoints a pending gap that a truncation leaves in the log", async () => {
    checkpoint = vi.fn(() => Promise.resolve());
    const partition = followed();
    append(partition, frame(Buffer.concat([stamped(0, 2), stamped(10, 2), stamped(12, 2)])));
    await partition.reconcile({ kind: "diverging", epoch: 5, endOffset: 12 });
    expect(partition.logEndOffset).toBe(12);
    expect(checkpoint).toHaveBeenCalled();
  });

  test("checkpoints a pending gap on close", async () => {
    let covered = 0;
    checkpoint = () => {
      covered += 1;
      return Promise.resolve();
    };
    const partition = followed();
    append(partition, frame(Buffer.concat([stamped(0, 2), stamped(10, 2)])));
    await partition.close();
    expect(covered).toBe(1);
    expect(log.safeEndOffset).toBe(12);
  });

  test("follows the leader's log start offset up to the high watermark", async () => {
    const partition = followed();
    append(partition, frame(stamped(0, 2), { highWatermark: 1, logStartOffset: 2 }));
    await settle();
    expect(partition.position.logStartOffset).toBe(1);
  });

  test("reports a new log start offset only once it is checkpointed", async () => {
    let finishCheckpoint = (): void => undefined;
    logs.checkpointGate = new Promise((resolve) => (finishCheckpoint = resolve));
    append(followed(), frame(stamped(0, 2), { highWatermark: 2, logStartOffset: 1 }));
    await settle();
    expect(log.logStartOffset).toBe(1);
    // A new replica object for the same log does not report it early either.
    const partition = followed(2);
    const onProgress = vi.fn();
    partition.setProgressListener(onProgress);
    expect(partition.position.logStartOffset).toBe(0);
    append(partition, frame(NO_RECORDS, { highWatermark: 2, logStartOffset: 1 }));
    onProgress.mockClear();
    finishCheckpoint();
    await settle();
    expect(onProgress).toHaveBeenCalled();
    expect(partition.position.logStartOffset).toBe(1);
  });

  test("appends nothing once its log has failed or it is closed", async () => {
    const partition = followed();
    log.fail();
    expect(partition.appendFrame(frame(stamped(0, 1)))).toBe("failed");
    log.failure = null;
    await partition.close();
    expect(partition.appendFrame(frame(stamped(0, 1)))).toBe("failed");
    expect(await partition.reconcile({ kind: "rejected", error: "NOT_CONTROLLER" })).toBe("never");
  });

  test.each([
    ["FENCED_LEADER_EPOCH", "never"],
    ["UNKNOWN_LEADER_EPOCH", "later"],
    ["NOT_LEADER_OR_FOLLOWER", "later"],
    ["KAFKA_STORAGE_ERROR", "later"],
  ] as const)("after %s, retries: %s", async (error, expected) => {
    expect(await followed().reconcile({ kind: "rejected", error })).toBe(expected);
  });
});

function flipped(bytes: Buffer): Buffer {
  bytes[bytes.length - 1]! ^= 1;
  return bytes;
}
