import { describe, expect, test, vi } from "vitest";
import { InvariantError } from "../../../../src/base/assert.ts";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { batchLeaderEpoch } from "../../../../src/protocol/records/batch.ts";
import { LeaderPartition } from "../../../../src/replica/partition/leader-partition.ts";
import type { PartitionWatcher } from "../../../../src/replica/partition/readable-partition.ts";
import { settle } from "../../../support/manual-clock.ts";
import {
  assignmentOf,
  batch,
  FakeLog,
  leaderContext,
  LOG_CONFIG,
  PARTITION_CONFIG,
  stateOf,
  TOPIC_ID,
} from "../support.ts";

const CLIENT_ALL = { requiredAcks: -1, origin: "client" } as const;
const CLIENT_ONE = { requiredAcks: 1, origin: "client" } as const;

function lead(
  options: {
    log?: FakeLog;
    isr?: number[];
    replicas?: number[];
    minInsyncReplicas?: number;
    highWatermark?: number;
  } = {},
): { log: FakeLog; partition: LeaderPartition } {
  const log = options.log ?? new FakeLog();
  const { isr = [1], replicas = [1], minInsyncReplicas = 1 } = options;
  const partition = new LeaderPartition(
    log,
    { topic: "t", partitionIndex: 0, topicId: TOPIC_ID },
    assignmentOf({ isr, replicas }),
    { ...PARTITION_CONFIG, minInsyncReplicas, highWatermark: options.highWatermark ?? 0 },
    leaderContext(),
  );
  return { log, partition };
}

function watcher(): PartitionWatcher & { events: (number | "end")[] } {
  const events: (number | "end")[] = [];
  return {
    events,
    onCommitted: (bytes) => void events.push(bytes),
    onEnd: () => void events.push("end"),
  };
}

describe("LeaderPartition acks", () => {
  test.each([
    ["acks=1", CLIENT_ONE],
    ["acks=all", CLIENT_ALL],
  ])("%s waits until the records are safe, not just appended", async (_name, options) => {
    const { log, partition } = lead();
    const { result, acked } = partition.appendAsLeader(batch(3), options);
    expect(result).toMatchObject({ kind: "appended", baseOffset: 0, lastOffset: 2 });
    expect(await stateOf(acked)).toBe("pending");
    log.makeSafe(2);
    expect(await stateOf(acked)).toBe("pending");
    log.makeSafe(3);
    expect(await stateOf(acked)).toBe("resolved");
  });

  test("makes a retry of a batch that is not yet safe wait like the original", async () => {
    const { log, partition } = lead();
    const options = { producerId: 9, producerEpoch: 0, baseSequence: 0 };
    const first = partition.appendAsLeader(batch(2, options), CLIENT_ALL);
    partition.appendAsLeader(batch(1), CLIENT_ALL);
    const repeat = partition.appendAsLeader(batch(2, options), CLIENT_ALL);
    expect(repeat.result).toMatchObject({ kind: "duplicate", baseOffset: 0, lastOffset: 1 });
    expect(await stateOf(repeat.acked)).toBe("pending");
    log.makeSafe(2);
    expect(await stateOf(first.acked)).toBe("resolved");
    expect(await stateOf(repeat.acked)).toBe("resolved");
  });

  test("acknowledges a retry of a committed batch at once", async () => {
    const { log, partition } = lead();
    const options = { producerId: 9, producerEpoch: 0, baseSequence: 0 };
    partition.appendAsLeader(batch(2, options), CLIENT_ALL);
    log.makeSafe();
    const repeat = partition.appendAsLeader(batch(2, options), CLIENT_ALL);
    expect(await stateOf(repeat.acked)).toBe("resolved");
  });

  test("never acknowledges a produce after being deposed", async () => {
    const { log, partition } = lead();
    const all = partition.appendAsLeader(batch(), CLIENT_ALL).acked;
    const one = partition.appendAsLeader(batch(), CLIENT_ONE).acked;
    partition.resign();
    log.makeSafe();
    expect(await Promise.all([stateOf(all), stateOf(one)])).toEqual([
      "NOT_LEADER_OR_FOLLOWER",
      "NOT_LEADER_OR_FOLLOWER",
    ]);
    expect(() => partition.append(batch(), CLIENT_ONE)).toThrow(
      expect.objectContaining({ errorName: "NOT_LEADER_OR_FOLLOWER" }),
    );
    expect(await stateOf(partition.whenCommitted(1))).toBe("NOT_LEADER_OR_FOLLOWER");
  });

  test("fails waiting and later requests after a failed fsync", async () => {
    const { log, partition } = lead();
    const { acked } = partition.appendAsLeader(batch(), CLIENT_ALL);
    log.fail();
    log.makeSafe();
    expect(await stateOf(acked)).toBe("KAFKA_STORAGE_ERROR");
    expect(partition.highWatermark).toBe(0);
    expect(() => partition.append(batch(), CLIENT_ONE)).toThrow(
      expect.objectContaining({ errorName: "KAFKA_STORAGE_ERROR" }),
    );
  });

  test("resolves whenCommitted when the high watermark reaches the offset", async () => {
    const { log, partition } = lead();
    partition.append(batch(4), CLIENT_ONE);
    const committed = partition.whenCommitted(4);
    expect(await stateOf(committed)).toBe("pending");
    log.makeSafe();
    expect(await stateOf(committed)).toBe("resolved");
  });
});

describe("min.insync.replicas", () => {
  const UNDER_MIN = { isr: [1], replicas: [1, 2], minInsyncReplicas: 2 };

  test("rejects acks=all before appending when the ISR is too small", () => {
    const { log, partition } = lead(UNDER_MIN);
    expect(() => partition.append(batch(), CLIENT_ALL)).toThrow(
      expect.objectContaining({ errorName: "NOT_ENOUGH_REPLICAS" }),
    );
    expect(log.logEndOffset).toBe(0);
  });

  test("accepts acks=1 when the ISR is too small, but does not advance the high watermark", async () => {
    const { log, partition } = lead(UNDER_MIN);
    const { acked } = partition.appendAsLeader(batch(), CLIENT_ONE);
    log.makeSafe();
    expect(await stateOf(acked)).toBe("resolved");
    expect(partition.highWatermark).toBe(0);
  });

  test("advances the high watermark as soon as it is lowered", () => {
    const { log, partition } = lead(UNDER_MIN);
    partition.append(batch(), CLIENT_ONE);
    log.makeSafe();
    partition.updateConfig(PARTITION_CONFIG);
    expect(partition.highWatermark).toBe(1);
  });

  test("of 2 is satisfied by a topic with a single replica", async () => {
    const { log, partition } = lead({ minInsyncReplicas: 2 });
    const { acked } = partition.appendAsLeader(batch(), CLIENT_ALL);
    log.makeSafe();
    expect(await stateOf(acked)).toBe("resolved");
  });
});

describe("LeaderPartition high watermark", () => {
  test("starts at the log's safe end offset and never passes it", () => {
    const log = new FakeLog();
    log.append(batch(5), { leaderEpoch: 0, origin: "client" });
    log.makeSafe(5);
    log.append(batch(2), { leaderEpoch: 0, origin: "client" });
    const { partition } = lead({ log });
    expect(partition.highWatermark).toBe(5);
    expect(partition.lastStableOffset).toBe(5);
    expect(partition.logEndOffset).toBe(7);
  });

  test("starts at the checkpoint below min ISR, clamped to the log", () => {
    const log = new FakeLog();
    log.append(batch(5), { leaderEpoch: 0, origin: "client" });
    log.makeSafe();
    const underMin = { log, isr: [1], replicas: [1, 2], minInsyncReplicas: 2 };
    expect(lead({ ...underMin, highWatermark: 3 }).partition.highWatermark).toBe(3);
    expect(lead({ ...underMin, highWatermark: 9 }).partition.highWatermark).toBe(5);
    log.logStartOffset = 4;
    expect(lead({ ...underMin, highWatermark: 3 }).partition.highWatermark).toBe(4);
  });

  test("is not known until it reaches the start of the leader epoch", () => {
    const log = new FakeLog();
    log.append(batch(5), { leaderEpoch: 0, origin: "client" });
    const { partition } = lead({ log });
    expect(partition.isHighWatermarkKnown).toBe(false);
    log.makeSafe();
    expect(partition.isHighWatermarkKnown).toBe(true);
  });

  test("notifies each watcher once per advance, with the bytes committed", () => {
    const { log, partition } = lead();
    const first = watcher();
    const second = watcher();
    partition.watch(first);
    partition.watch(second);
    const bytes = batch(1).length + batch(3).length;
    partition.append(batch(1), CLIENT_ONE);
    partition.append(batch(3), CLIENT_ONE);
    log.makeSafe();
    partition.unwatch(second);
    partition.append(batch(1), CLIENT_ONE);
    log.makeSafe();
    log.makeSafe();
    expect(first.events).toEqual([bytes, batch(1).length]);
    expect(second.events).toEqual([bytes]);
    expect(partition.committedBytes).toBe(bytes + batch(1).length);
  });

  test("notifies watchers once on resignation and accepts no new ones", () => {
    const { partition } = lead();
    const each = watcher();
    expect(partition.watch(each)).toBe(true);
    partition.resign();
    partition.resign();
    expect(each.events).toEqual(["end"]);
    expect(partition.watch(each)).toBe(false);
  });
});

describe("LeaderPartition leader epochs", () => {
  test("fences an older epoch, reports a newer one as unknown, and skips the check for -1 (KIP-320)", () => {
    const { partition } = lead();
    expect(partition.rejection(2)).toBe("FENCED_LEADER_EPOCH");
    expect(partition.rejection(3)).toBeNull();
    expect(partition.rejection(4)).toBe("UNKNOWN_LEADER_EPOCH");
    expect(partition.rejection(-1)).toBeNull();
  });

  test("stamps a new epoch on the next batch and keeps pending acks waiting", async () => {
    const { log, partition } = lead();
    const { acked } = partition.appendAsLeader(batch(), CLIENT_ALL);
    partition.updateLeadership(assignmentOf({ leaderEpoch: 5 }), partition.config);
    partition.append(batch(), CLIENT_ALL);
    expect(log.batches.map((each) => batchLeaderEpoch(each))).toEqual([3, 5]);
    expect(await stateOf(acked)).toBe("pending");
    log.makeSafe();
    expect(await stateOf(acked)).toBe("resolved");
  });

  test("asserts that the epoch does not decrease", () => {
    const { partition } = lead();
    expect(() =>
      partition.updateLeadership(assignmentOf({ leaderEpoch: 2 }), partition.config),
    ).toThrow(InvariantError);
  });
});

describe("LeaderPartition.appendPrepared", () => {
  /** Returns a `prepare` callback whose batch becomes ready when the test calls `ready`. */
  function later(): { prepare: () => Promise<Buffer>; ready: (bytes: Buffer) => void } {
    const { promise, resolve } = deferred<Buffer>();
    return { prepare: () => promise, ready: resolve };
  }

  test("appends in arrival order, whichever batch is ready first", async () => {
    const { log, partition } = lead();
    const first = later();
    const second = later();
    const results = [
      partition.appendPrepared(batch(), first.prepare, CLIENT_ONE),
      partition.appendPrepared(batch(), () => batch(2), CLIENT_ONE),
      partition.appendPrepared(batch(), second.prepare, CLIENT_ALL),
      partition.appendPrepared(batch(), () => batch(4), CLIENT_ALL),
    ].map(async (result) => await result);
    second.ready(batch(3));
    await settle();
    expect(log.batches).toEqual([]);
    first.ready(batch(1));
    const appended = await Promise.all(results);
    expect(appended.map(({ baseOffset }) => baseOffset)).toEqual([0, 1, 3, 6]);
  });

  test("appends synchronously when no earlier batch is waiting", () => {
    const { log, partition } = lead();
    expect(partition.appendPrepared(batch(), () => batch(2), CLIENT_ONE)).toMatchObject({
      baseOffset: 0,
    });
    expect(log.batches).toHaveLength(1);
  });

  test("continues with later batches after one is rejected", async () => {
    const { partition } = lead();
    const rejected = partition.appendPrepared(
      batch(),
      () => Promise.reject(new KafkaError("INVALID_RECORD")),
      CLIENT_ONE,
    );
    const next = partition.appendPrepared(batch(), () => batch(1), CLIENT_ONE);
    await expect(rejected).rejects.toMatchObject({ errorName: "INVALID_RECORD" });
    expect(await next).toMatchObject({ baseOffset: 0 });
  });

  test("detects a retry while the original is still being prepared", async () => {
    const { log, partition } = lead();
    const options = { producerId: 9, producerEpoch: 0, baseSequence: 0 };
    const first = later();
    const results = [
      partition.appendPrepared(batch(), first.prepare, CLIENT_ALL),
      partition.appendPrepared(batch(), () => batch(2, options), CLIENT_ALL),
    ].map(async (result) => await result);
    first.ready(batch(2, options));
    expect(await Promise.all(results)).toMatchObject([
      { kind: "appended", baseOffset: 0 },
      { kind: "duplicate", baseOffset: 0 },
    ]);
    expect(log.batches).toHaveLength(1);
  });

  test.each([
    ["NOT_LEADER_OR_FOLLOWER", (world: ReturnType<typeof lead>) => world.partition.resign()],
    ["KAFKA_STORAGE_ERROR", (world: ReturnType<typeof lead>) => world.log.fail()],
  ])("appends no queued batch after %s", async (errorName, end) => {
    const world = lead();
    const first = later();
    const results = [
      world.partition.appendPrepared(batch(), first.prepare, CLIENT_ALL),
      world.partition.appendPrepared(batch(), () => batch(1), CLIENT_ALL),
    ];
    end(world);
    first.ready(batch(1));
    for (const result of results) await expect(result).rejects.toMatchObject({ errorName });
    expect(world.log.batches).toEqual([]);
  });

  test("does not prepare a batch that cannot be appended", () => {
    const { partition } = lead({ replicas: [1, 2], minInsyncReplicas: 2 });
    const prepare = vi.fn(() => batch(1));
    expect(() => partition.appendPrepared(batch(), prepare, CLIENT_ALL)).toThrow(
      expect.objectContaining({ errorName: "NOT_ENOUGH_REPLICAS" }),
    );
    expect(prepare).not.toHaveBeenCalled();
  });

  test("prepares a batch with the current config", () => {
    const { partition } = lead();
    const prepare = vi.fn(() => batch(1));
    const log = { ...LOG_CONFIG, compressionType: "gzip" } as const;
    partition.updateConfig({ ...PARTITION_CONFIG, log });
    void partition.appendPrepared(batch(), prepare, CLIENT_ALL);
    expect(prepare).toHaveBeenCalledWith(batch(), log);
  });
});

describe("LeaderPartition after a full disk", () => {
  test("resumes in the same epoch and reuses the offsets of rejected batches", async () => {
    const { log, partition } = lead();
    const written = partition.appendAsLeader(batch(2), CLIENT_ALL);
    log.makeSafe();
    await written.acked;
    const lost = partition.appendAsLeader(batch(3), CLIENT_ALL);
    log.fail();
    await expect(lost.acked).rejects.toMatchObject({ errorName: "KAFKA_STORAGE_ERROR" });
    expect(() => partition.append(batch(), CLIENT_ONE)).toThrow(
      expect.objectContaining({ errorName: "KAFKA_STORAGE_ERROR" }),
    );
    const onRecovered = vi.fn();
    partition.setRecoveryListener(onRecovered);
    log.recover();
    expect(onRecovered).toHaveBeenCalledOnce();
    expect(partition.rejection(3)).toBeNull();
    expect(partition).toMatchObject({ highWatermark: 2, logEndOffset: 2, leaderEpoch: 3 });
    const next = partition.appendAsLeader(batch(1), CLIENT_ALL);
    expect(next.result.baseOffset).toBe(2);
    log.makeSafe();
    await next.acked;
    expect(partition.highWatermark).toBe(3);
  });

  test("does not count lost batches in the bytes reported to watchers", () => {
    const { log, partition } = lead();
    partition.append(batch(5), CLIENT_ONE);
    log.fail();
    log.recover();
    const reader = watcher();
    partition.watch(reader);
    const next = batch(1);
    partition.append(next, CLIENT_ONE);
    log.makeSafe();
    expect(reader.events).toEqual([next.length]);
  });

  test("resumes from the written records if it became leader while the disk was full", () => {
    const log = new FakeLog();
    for (let i = 0; i < 2; i += 1) log.append(batch(2), { leaderEpoch: 0, origin: "client" });
    log.writeLimit = 2;
    log.makeSafe(2);
    log.fail();
    // The replica had followed up to its log end while out of sync, and no other replica was left.
    const underMin = { isr: [1], replicas: [1, 2], minInsyncReplicas: 2 };
    const { partition } = lead({ log, ...underMin, highWatermark: 4 });
    log.recover();
    expect(partition).toMatchObject({ highWatermark: 2, logEndOffset: 2 });
    expect(partition.isServing).toBe(true);
  });

  test("does not reuse the offsets of an earlier leader's records that a follower has reported", () => {
    // It is elected with two records that it has received, but not written yet.
    const log = new FakeLog();
    log.append(batch(2), { leaderEpoch: 0, origin: "client" });
    log.writeLimit = 0;
    const { partition } = lead({ log, isr: [1, 2, 3], replicas: [1, 2, 3] });
    const session = partition.openSession(
      { brokerId: 2, brokerEpoch: 20 },
      { fetchOffset: 2, lastFetchedEpoch: 0, logStartOffset: 0, leaderEpoch: 3 },
      { onUpdate: vi.fn(), onEnd: vi.fn() },
    );
    if ("kind" in session) throw new Error(`Expected a session, got ${session.kind}`);
    session.reportProgress(2, 2);
    log.fail();
    log.recover();
    expect(partition.hasLostRecords).toBe(true);
    expect(() => partition.append(batch(), CLIENT_ALL)).toThrow(
      expect.objectContaining({ errorName: "NOT_LEADER_OR_FOLLOWER" }),
    );
  });

  test("notices the loss of written records if the log had failed before its election", () => {
    const log = new FakeLog();
    log.append(batch(2), { leaderEpoch: 0, origin: "client" });
    log.fail();
    const { partition } = lead({ log, isr: [1, 2], replicas: [1, 2], highWatermark: 2 });
    log.recover();
    expect(partition.hasLostRecords).toBe(true);
  });

  test("stays resigned if it resigned while the disk was full", () => {
    const { log, partition } = lead();
    log.fail();
    partition.resign();
    const onRecovered = vi.fn();
    partition.setRecoveryListener(onRecovered);
    log.recover();
    expect(onRecovered).not.toHaveBeenCalled();
    expect(partition.notServingError).toBe("NOT_LEADER_OR_FOLLOWER");
  });
});

describe("the last stable offset", () => {
  test("is the high watermark, or the start of the oldest open transaction", () => {
    const { log, partition } = lead();
    partition.append(batch(5), CLIENT_ONE);
    log.makeSafe();
    expect(partition.lastStableOffset).toBe(5);
    log.unstableOffset = 2;
    expect(partition.lastStableOffset).toBe(2);
    expect(partition.highWatermark).toBe(5);
  });
});

test("rejects appends but serves reads if the log has a newer leader epoch", () => {
  const log = new FakeLog();
  log.append(batch(2), { leaderEpoch: 7, origin: "client" });
  log.makeSafe();
  const { partition } = lead({ log });
  expect(() => partition.append(batch(), CLIENT_ONE)).toThrow(
    /contains leader epoch 7, .* leader epoch 3/,
  );
  expect(partition.isServing).toBe(true);
});

function deferred<T>(): { promise: Promise<T>; resolve: (value: T) => void } {
  const { promise, resolve: settleWith } = Promise.withResolvers<T>();
  return { promise, resolve: (value) => settleWith(value) };
}
