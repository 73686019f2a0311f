import { beforeEach, describe, expect, test, vi } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { stampBatch } from "../../../../src/protocol/records/batch.ts";
import { FollowedPartition } from "../../../../src/replica/partition/followed-partition.ts";
import { LogStarts } from "../../../../src/replica/partition/log-starts.ts";
import { Partition } from "../../../../src/replica/partition/partition.ts";
import type { Frame } from "../../../../src/replica/stream/replication-messages.ts";
import {
  assignmentOf,
  batch,
  FakeLog,
  FakeLogStore,
  leaderContext,
  PARTITION_CONFIG,
  settle,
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
  const marks = { highWatermark: 0, logStartOffset: 0 };
  return { slot: 1, session: 1, leaderEpoch: 5, ...marks, records, ...fields };
}

function take(partition: FollowedPartition, each: Frame): void {
  expect(partition.appendFrame(each)).toBe("taken");
}

describe("a partition that is followed", () => {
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

  function followed(highWatermark = 0) {
    return new FollowedPartition(log, IDENTITY, highWatermark, {
      logger: SILENT_LOGGER,
      logStarts,
      checkpointRecoveryPoint: () => checkpoint(),
      onFailed: vi.fn(),
      onReady: vi.fn(),
    });
  }

  test("takes in what comes behind its end, and states where it stands", () => {
    const partition = followed();
    expect(partition.position).toEqual({ fetchOffset: 0, lastFetchedEpoch: -1, logStartOffset: 0 });
    const records = Buffer.concat([stamped(0, 2, 4), stamped(2, 3)]);
    expect(partition.appendFrame(frame(records))).toBe("taken");
    expect(partition.position).toEqual({ fetchOffset: 5, lastFetchedEpoch: 5, logStartOffset: 0 });
  });

  test("R-14: its high watermark is never above its own end, nor does it fall", () => {
    const partition = followed();
    take(partition, frame(stamped(0, 2), { highWatermark: 9 }));
    expect(partition.highWatermark).toBe(2);
    take(partition, frame(stamped(2, 2), { highWatermark: 1 }));
    expect(partition.highWatermark).toBe(2);
  });

  test.each([
    ["damaged on the way", () => flipped(stamped(2, 1))],
    ["cut short", () => stamped(2, 1).subarray(0, 40)],
    ["of a newer epoch than its leader's", () => stamped(2, 1, 6)],
    ["of an older epoch than the log's last", () => stamped(2, 1, 4)],
    ["below the log's end", () => stamped(1, 1)],
  ])("takes nothing of a frame that is %s, and asks anew", async (_name, records) => {
    const partition = followed();
    take(partition, frame(stamped(0, 2)));
    const answer = partition.appendFrame(frame(records()));
    expect(answer).toBeInstanceOf(Promise);
    await answer;
    expect(partition.position.fetchOffset).toBe(2);
  });

  test("R4: safe is what the flush policy says, not what was received", () => {
    const partition = followed();
    take(partition, frame(stamped(0, 2)));
    const onProgress = vi.fn();
    partition.setProgressListener(onProgress);
    log.makeSafe(1);
    expect(onProgress).toHaveBeenCalled();
    expect([partition.receivedOffset, partition.safeOffset]).toEqual([2, 1]);
  });

  test("R-11: cuts where the leader says that they part, and goes on from there", async () => {
    const partition = followed();
    take(partition, frame(Buffer.concat([stamped(0, 2, 3), stamped(2, 2, 4)])));
    expect(await partition.reconcile({ kind: "diverging", epoch: 3, endOffset: 2 })).toBe("now");
    expect(partition.position).toEqual({ fetchOffset: 2, lastFetchedEpoch: 3, logStartOffset: 0 });
  });

  test("takes nothing in while it is cut", async () => {
    const partition = followed();
    take(partition, frame(stamped(0, 2)));
    let open = (): void => undefined;
    log.cutGate = new Promise((resolve) => (open = resolve));
    const cut = partition.reconcile({ kind: "diverging", epoch: 5, endOffset: 0 });
    const answer = partition.appendFrame(frame(stamped(2, 1)));
    expect(answer).toBeInstanceOf(Promise);
    open();
    expect(await cut).toBe("now");
    await answer;
    expect(partition.position.fetchOffset).toBe(0);
  });

  test("begins anew where the leader's log begins", async () => {
    const partition = followed();
    take(partition, frame(stamped(0, 2)));
    const answer = { kind: "outOfRange", logStartOffset: 40, logEndOffset: 90 } as const;
    expect(await partition.reconcile(answer)).toBe("now");
    expect(partition.position).toEqual({
      ...{ fetchOffset: 40, lastFetchedEpoch: -1, logStartOffset: 40 },
    });
  });

  test.each([
    ["is new", []],
    ["ends before that", [stamped(0, 38)]],
  ])("gets in sync where the leader's log starts within a batch, if it %s", async (_name, has) => {
    const led = new FakeLog();
    const leadership = assignmentOf({ leaderEpoch: 5, replicas: [1, 2] });
    const start = { ...PARTITION_CONFIG, highWatermark: 0 };
    const leader = new Partition(led, IDENTITY, leadership, start, leaderContext());
    for (const count of [38, 4]) leader.append(batch(count), { requiredAcks: 1, origin: "client" });
    led.makeSafe();
    await led.advanceLogStartOffset(40);
    const partition = followed();
    for (const records of has) take(partition, frame(records));
    const watcher = { onUpdate: vi.fn(), onEnd: vi.fn() };
    // It hears that it is out of range, takes the batch in, and goes on behind it.
    for (let statements = 0; statements < 3; statements += 1) {
      const statement = { ...partition.position, leaderEpoch: 5 };
      const session = leader.follow({ brokerId: 2, brokerEpoch: 20 }, statement, watcher);
      if ("kind" in session) {
        expect(await partition.reconcile(session)).toBe("now");
        continue;
      }
      const from = { offset: statement.fetchOffset, maxBytes: 1_000, minOneBatch: true };
      const { records } = await session.read(from);
      const { highWatermark, logStartOffset } = session;
      await partition.appendFrame(frame(records, { highWatermark, logStartOffset }));
    }
    expect(partition.position).toEqual({
      ...{ fetchOffset: 42, lastFetchedEpoch: 5, logStartOffset: 40 },
    });
  });

  test("what comes behind a gap is safe when a checkpoint covers it", async () => {
    let note = (): void => undefined;
    const noted = new Promise<void>((resolve) => (note = resolve));
    checkpoint = () => noted;
    const partition = followed();
    take(partition, frame(Buffer.concat([stamped(0, 2), stamped(10, 2)])));
    log.makeSafe();
    await settle();
    expect([partition.receivedOffset, partition.safeOffset]).toEqual([12, 2]);
    note();
    await settle();
    expect(partition.safeOffset).toBe(12);
  });

  test("a gap is covered once, however much comes behind it meanwhile", async () => {
    let note = (): void => undefined;
    const noted = new Promise<void>((resolve) => (note = resolve));
    checkpoint = () => noted;
    const partition = followed();
    take(partition, frame(Buffer.concat([stamped(0, 2), stamped(10, 2)])));
    log.makeSafe();
    take(partition, frame(stamped(12, 2)));
    await settle();
    note();
    await settle();
    log.makeSafe();
    expect(partition.safeOffset).toBe(14);
  });

  test("who has the log next finds a gap covered by a checkpoint", async () => {
    let covered = 0;
    checkpoint = () => {
      covered += 1;
      return Promise.resolve();
    };
    const partition = followed();
    take(partition, frame(Buffer.concat([stamped(0, 2), stamped(10, 2)])));
    await partition.close();
    expect(covered).toBe(1);
    expect(log.safeEndOffset).toBe(12);
  });

  test("what the leader has deleted goes here, too, as far as it is committed (S13)", async () => {
    const partition = followed();
    take(partition, frame(stamped(0, 2), { highWatermark: 1, logStartOffset: 2 }));
    await settle();
    expect(partition.position.logStartOffset).toBe(1);
  });

  test("the leader hears of a deletion when no crash brings the records back here", async () => {
    let note = (): void => undefined;
    logs.checkpointGate = new Promise((resolve) => (note = resolve));
    take(followed(), frame(stamped(0, 2), { highWatermark: 2, logStartOffset: 1 }));
    await settle();
    expect(log.logStartOffset).toBe(1);
    // Nor does another leader hear of it before.
    const partition = followed(2);
    const onProgress = vi.fn();
    partition.setProgressListener(onProgress);
    expect(partition.position.logStartOffset).toBe(0);
    take(partition, frame(NO_RECORDS, { highWatermark: 2, logStartOffset: 1 }));
    onProgress.mockClear();
    note();
    await settle();
    expect(onProgress).toHaveBeenCalled();
    expect(partition.position.logStartOffset).toBe(1);
  });

  test("a log that has failed takes nothing, nor does one that was closed", async () => {
    const partition = followed();
    log.fail();
    expect(partition.appendFrame(frame(stamped(0, 1)))).toBe("failed");
    log.failure = null;
    await partition.close();
    expect(partition.appendFrame(frame(stamped(0, 1)))).toBe("failed");
    expect(await partition.reconcile({ kind: "refused", error: "NOT_CONTROLLER" })).toBe("never");
  });

  test.each([
    ["FENCED_LEADER_EPOCH", "never"],
    ["UNKNOWN_LEADER_EPOCH", "later"],
    ["NOT_LEADER_OR_FOLLOWER", "later"],
    ["KAFKA_STORAGE_ERROR", "later"],
  ] as const)("after %s it asks %s", async (error, expected) => {
    expect(await followed().reconcile({ kind: "refused", error })).toBe(expected);
  });
});

function flipped(bytes: Buffer): Buffer {
  bytes[bytes.length - 1]! ^= 1;
  return bytes;
}
