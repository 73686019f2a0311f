import { expect, test } from "vitest";
import { eventLoopTick } from "../../../../src/base/clock.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { ReplicaManager } from "../../../../src/replica/manager.ts";
import { partitionCoordinatorLog } from "../../../../src/server/coordinator/partition-log.ts";
import { HeldDisk, start } from "../../replica/real-replicas.ts";
import { assignmentOf } from "../../replica/support.ts";
import { COMPACTED, CompactionWorld } from "../../storage/support/compaction-world.ts";
import { GroupWorld, watch } from "./support/group-world.ts";

type PartitionPart = Parameters<typeof partitionCoordinatorLog>[0];

/** Creates a fake partition that records its calls. */
function openPartition() {
  const calls: unknown[] = [];
  const state = { logStartOffset: 1, highWatermark: 4, logEndOffset: 9 };
  const partition = {
    get logStartOffset() {
      return state.logStartOffset;
    },
    get highWatermark() {
      return state.highWatermark;
    },
    get logEndOffset() {
      return state.logEndOffset;
    },
    mayAck: false,
    confirmLeadership: () => Promise.resolve(false),
    appendAsLeader: (_batch: Buffer, options: unknown) => {
      calls.push(options);
      return { result: { baseOffset: 9 }, acked: Promise.resolve() };
    },
    whenCommitted: (endOffset: number) => {
      calls.push(endOffset);
      return Promise.resolve();
    },
    log: {
      read: (options: unknown) => {
        calls.push(options);
        return Promise.resolve({ records: Buffer.alloc(0), nextOffset: 9 });
      },
    },
  };
  return { partition: partition as unknown as PartitionPart, state, asked: calls };
}

test("appends with acks=all and reads up to the log end offset", async () => {
  const { partition, state, asked: calls } = openPartition();
  const log = partitionCoordinatorLog(partition);
  expect(log).toMatchObject({ startOffset: 1, highWatermark: 4, endOffset: 9, mayAck: false });
  expect(log.append(Buffer.alloc(1), 2).baseOffset).toBe(9);
  await log.read(4, 100);
  await log.whenCommitted(7);
  expect(calls).toEqual([
    { requiredAcks: -1, origin: "coordinator", transactionVersion: 2 },
    { offset: 4, endOffset: 9, maxBytes: 100, minOneBatch: true },
    7,
  ]);
  state.highWatermark = 8;
  expect(log.highWatermark).toBe(8);
});

test("keeps the writer token across epochs, but not across a loss of leadership", async () => {
  const running = await start(new HeldDisk());
  const lead = async (leaderEpoch: number) => {
    const partition = await running.replicas.becomeLeader(assignmentOf({ leaderEpoch }));
    return { partition, log: partitionCoordinatorLog(partition) };
  };
  const { partition, log } = await lead(4);
  expect((await lead(6)).log.writer === log.writer).toBe(true);
  partition.resign();
  expect(() => log.append(Buffer.alloc(1))).toThrow(new KafkaError("NOT_LEADER_OR_FOLLOWER"));
  expect((await lead(7)).log.writer === log.writer).toBe(false);
  await running.close();
});

test("a coordinator that loads during a pending write sees that commit", async () => {
  const disk = new HeldDisk();
  const running = await start(disk);
  const log = partitionCoordinatorLog(running.replicas.partition("t", 0)!);
  const world = new GroupWorld();
  const fetched = async (): Promise<number | bigint | string> => {
    for (;;) {
      const found = await world.fetch().catch(String);
      if (found !== "Error: COORDINATOR_LOAD_IN_PROGRESS") return found;
      await eventLoopTick();
    }
  };
  world.coordinator.onLeadership(0, 3, log);
  expect(await fetched()).toBe(-1);
  disk.hold("writev");
  world.startCommit(5);
  await world.clock.runUntilIdle();
  expect(log.endOffset).toBe(1);
  world.coordinator.onResignation(0);
  world.coordinator.onLeadership(0, 4, log);
  await world.clock.runUntilIdle();
  disk.release("writev");
  expect(await fetched()).toBe(5);
  await world.coordinator.close();
  await running.close();
});

test("a partition's log tracks a coordinator's transaction, and checks its epochs", async () => {
  const running = await start(new HeldDisk());
  const partition = running.replicas.partition("t", 0)!;
  const world = new GroupWorld();
  world.coordinator.onLeadership(0, 3, partitionCoordinatorLog(partition));
  await world.clock.runUntilIdle();
  // Both batches have sequence number 0, and the second must not count as a retry.
  expect(await world.commitInTransaction(8)).toEqual(["NONE"]);
  expect(await world.commitInTransaction(9)).toEqual(["NONE"]);
  expect(partition).toMatchObject({ highWatermark: 2, lastStableOffset: 0 });
  const marker = { producerId: 1, coordinatorEpoch: 0, isCommit: true, transactionVersion: 2 };
  await expect(
    world.coordinator.completeTransaction(0, { ...marker, producerEpoch: 0 }),
  ).rejects.toMatchObject({ errorName: "INVALID_PRODUCER_EPOCH" });
  await world.coordinator.completeTransaction(0, { ...marker, producerEpoch: 1 });
  expect(partition.lastStableOffset).toBe(3);
  expect(await world.commitInTransaction(10)).toEqual(["INVALID_PRODUCER_EPOCH"]);
  expect(await world.fetch("group", true)).toBe(9);
  await world.coordinator.close();
  await running.close();
});

test("transactional offsets survive compaction and a power loss", async () => {
  const storage = new CompactionWorld(1);
  const config = { ...COMPACTED, deleteRetentionMs: 0, flushMessages: 1 };
  /** Starts a broker, and returns its coordinator and a function that runs both simulated clocks. */
  const startBroker = async (leaderEpoch: number) => {
    const logs = await storage.start();
    const { clock } = storage.ports;
    const replicas = new ReplicaManager({ nodeId: 1, clock, logger: SILENT_LOGGER, logs });
    const partition = await storage.run(
      replicas.becomeLeader(assignmentOf({ config, leaderEpoch })),
    );
    const world = new GroupWorld();
    const run = async <T>(promise: Promise<T>): Promise<T> => {
      const result = watch(promise.catch(() => undefined));
      while (!result.isSettled) {
        await storage.steps(1);
        await world.clock.runUntilIdle();
      }
      return await promise;
    };
    world.coordinator.onLeadership(0, leaderEpoch, partitionCoordinatorLog(partition));
    while ((await world.fetch().catch(() => null)) === null) await storage.steps(1);
    const write = async (
      producerId: number,
      groupId: string,
      offset: number,
      producerEpoch = 0,
    ) => {
      const request = { producerId, producerEpoch, groupId };
      expect(await run(world.commitInTransaction(offset, request))).toEqual(["NONE"]);
    };
    const end = (producerId: number, isCommit: boolean, producerEpoch = 0) => {
      const marker = { producerId, producerEpoch, coordinatorEpoch: 0, transactionVersion: 2 };
      return run(world.coordinator.completeTransaction(0, { ...marker, isCommit }));
    };
    return { world, log: logs.log("t", 0)!, write, end };
  };
  const first = await startBroker(1);
  await first.write(1, "group", 5);
  await first.end(1, true, 1);
  await first.write(1, "group", 6, 1);
  await first.end(1, false, 2);
  for (let epoch = 2; epoch < 6; epoch += 1) {
    await first.write(1, "other", epoch, epoch);
    await first.end(1, true, epoch + 1);
    first.log.rollSegment();
    while ((await storage.cleanedOffset("t")) < first.log.logEndOffset) await storage.advance(20);
  }
  // The aborted offset and its marker are gone.
  expect(first.log.purgedEndOffset).toBeGreaterThanOrEqual(4);
  await first.write(2, "other", 9);
  await storage.end("power");

  const { world, end } = await startBroker(2);
  expect([await world.fetch("group", true), await world.fetch("other")]).toEqual([5, 5]);
  await expect(world.fetch("other", true)).rejects.toThrow("UNSTABLE_OFFSET_COMMIT");
  await end(2, true, 1);
  expect(await world.fetch("other", true)).toBe(9);
});
