import { expect, test } from "vitest";
import type { Uuid } from "../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { TimerQueue } from "../../../src/base/timer-queue.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import { stampBatch } from "../../../src/protocol/records/batch.ts";
import type { FollowedPartition } from "../../../src/replica/partition/followed-partition.ts";
import { ReplicaManager } from "../../../src/replica/manager.ts";
import { ReplicaMoves } from "../../../src/replica/replica-moves.ts";
import { ProcessClock } from "../../../src/sim/runtime/clock.ts";
import { LogManager } from "../../../src/storage/manager/log-manager.ts";
import { CopyThrottle } from "../../../src/storage/manager/copy-throttle.ts";
import { FaultyDisk } from "../../../src/storage/disk/faulty-disk.ts";
import { DIRECTORY, diskWorld } from "../../model/sim/support/world.ts";
import { assignmentOf, batch, LOG_CONFIG, TOPIC_ID } from "./support.ts";

const PATHS = [`${DIRECTORY}/a`, `${DIRECTORY}/b`] as const;
const CLIENT = { requiredAcks: -1, origin: "client" } as const;

/** A node with two directories. */
async function start(
  world = diskWorld(1),
  copyBytesPerSecond = Number.MAX_VALUE,
  logDirs: readonly string[] = PATHS,
) {
  const { run } = world;
  const clock = new ProcessClock(world.clock);
  const disk = new FaultyDisk({ disk: world.disk.process(), clock });
  const timers = new TimerQueue(clock);
  const copyPace = new CopyThrottle(clock, () => copyBytesPerSecond);
  const dependencies = {
    ...{ disk, clock, timers, copyThrottle: copyPace },
    ...{ logger: SILENT_LOGGER, random: new SeededRandom(1) },
  };
  const logs = await run(LogManager.open(dependencies, { logDirs, nodeId: 1, clusterId: null }));
  const replicas = new ReplicaManager({ nodeId: 1, clock, logger: SILENT_LOGGER, logs });
  const assigned: Uuid[] = [];
  /** Whether it agrees to a place. */
  const cluster: { answer: (directoryId: Uuid) => Promise<void> } = {
    answer: () => Promise.resolve(),
  };
  const moves = new ReplicaMoves({
    ...{ replicas, logs, clock, logger: SILENT_LOGGER },
    assignDirectory: async (_partition, directoryId) => {
      await cluster.answer(directoryId);
      assigned.push(directoryId);
    },
  });
  const idOf = (path: string): Uuid =>
    logs.directories.find((directory) => directory.path === path)!.directoryId!;
  /** Runs until the replica lies there, or for so many events. */
  const until = async (path: string): Promise<void> => {
    for (let i = 0; i < 500 && logs.log("t", 0)?.directory !== `${path}/t-0`; i += 1) {
      await world.steps(1);
    }
    await world.steps(20);
  };
  return { ...world, faults: disk, logs, replicas, moves, cluster, assigned, idOf, until };
}

type Node = Awaited<ReturnType<typeof start>>;

const CONFIG = { ...LOG_CONFIG, fileDeleteDelayMs: 3, retentionMs: Infinity };

/** Where t-0 is, and where it is not. */
function placesOf({ logs }: Node) {
  const here = logs.pathOf("t", 0)!;
  return { here, there: PATHS.find((path) => path !== here)! };
}

/** … that leads t-0. */
async function lead(
  world = diskWorld(1),
  copyBytesPerSecond?: number,
  logDirs?: readonly string[],
) {
  const node = await start(world, copyBytesPerSecond, logDirs);
  const assignment = assignmentOf({ config: CONFIG });
  const partition = await node.run(node.replicas.becomeLeader(assignment));
  return { ...node, partition, ...placesOf(node) };
}

/** … that follows it. */
async function follow() {
  const node = await start();
  const assignment = {
    ...assignmentOf({ config: CONFIG, replicas: [2, 1] }),
    leaderId: 2,
    isInSync: true,
  };
  await node.run(node.replicas.becomeFollower(assignment));
  const partition = node.replicas.replica(TOPIC_ID, 0) as FollowedPartition;
  /** As the leader sends it. */
  const take = async (records: Buffer): Promise<void> => {
    stampBatch(records, 0, partition.position.fetchOffset, 3);
    const marks = { highWatermark: 0, logStartOffset: 0 };
    void partition.appendFrame({ slot: 0, session: 1, leaderEpoch: 3, ...marks, records });
    await node.steps(5);
  };
  return { ...node, assignment, partition, take, ...placesOf(node) };
}

test("a replica that moves keeps its records and its high watermark, and takes more", async () => {
  const { run, partition, moves, there, here, until, logs, assigned, idOf } = await lead();
  await run(partition.appendAsLeader(batch(5), CLIENT).acked);
  expect(await run(moves.alter("t", 0, there))).toBeNull();
  await until(there);
  expect(logs.pathOf("t", 0)).toBe(there);
  expect(assigned.at(-1)).toBe(idOf(there));
  expect(partition).toMatchObject({ isLeader: true, highWatermark: 5, logEndOffset: 5 });
  expect(partition.log).toBe(logs.log("t", 0));
  await run(partition.appendAsLeader(batch(2), CLIENT).acked);
  expect(partition.highWatermark).toBe(7);
  // And back again.
  expect(await run(moves.alter("t", 0, here))).toBeNull();
  await until(here);
  expect(logs.pathOf("t", 0)).toBe(here);
  expect(partition.highWatermark).toBe(7);
});

test("what is appended while it moves is acknowledged and kept, or refused so that it comes again", async () => {
  const { run, steps, partition, moves, there, logs } = await lead();
  await run(partition.appendAsLeader(batch(5), CLIENT).acked);
  const altering = moves.alter("t", 0, there);
  let ackedEnd = 5;
  const refusals = new Set<string>();
  for (let i = 0; i < 2000 && logs.pathOf("t", 0) !== there; i += 1) {
    try {
      const { result, acked } = partition.appendAsLeader(batch(1), CLIENT);
      acked.then(
        () => (ackedEnd = Math.max(ackedEnd, result.lastOffset + 1)),
        (error: unknown) => refusals.add((error as KafkaError).errorName),
      );
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      refusals.add(error.errorName);
    }
    await steps(1);
  }
  expect(await run(altering)).toBeNull();
  await steps(200);
  expect(logs.pathOf("t", 0)).toBe(there);
  expect(ackedEnd).toBeGreaterThan(5);
  expect(partition.logEndOffset).toBeGreaterThanOrEqual(ackedEnd);
  expect([...refusals]).toEqual(["NOT_LEADER_OR_FOLLOWER"]);
  const read = await run(
    partition.log.read({ offset: 0, endOffset: ackedEnd, maxBytes: 1e6, minOneBatch: true }),
  );
  expect(read.nextOffset).toBe(ackedEnd);
});

test("who waits for records goes on waiting while the replica moves", async () => {
  const { run, partition, moves, there, until } = await lead();
  const seen: string[] = [];
  partition.watch({
    onExposed: () => seen.push("exposed"),
    onEnd: () => seen.push("end"),
  });
  expect(await run(moves.alter("t", 0, there))).toBeNull();
  await until(there);
  expect(seen).toEqual([]);
  await run(partition.appendAsLeader(batch(1), CLIENT).acked);
  expect(seen).toEqual(["exposed"]);
});

test("a move takes no more bytes a second than it may, and appends wait for none of that", async () => {
  const node = await lead(diskWorld(1), 1_000_000);
  const { clock, run, partition, moves, there, until } = node;
  for (let n = 0; n < 8; n += 1) {
    await run(partition.appendAsLeader(batch(1, { valueBytes: 1_000_000 }), CLIENT).acked);
  }
  const startMs = clock.nowMs;
  expect(await run(moves.alter("t", 0, there))).toBeNull();
  await run(partition.appendAsLeader(batch(1), CLIENT).acked);
  expect(clock.nowMs - startMs).toBeLessThan(1_000);
  await until(there);
  expect(partition.log.logEndOffset).toBe(9);
  expect(clock.nowMs - startMs).toBeGreaterThan(7_000);
  expect(clock.nowMs - startMs).toBeLessThan(10_000);
});

test("a coordinator is told, since what it was writing may have been refused", async () => {
  const { run, partition, moves, there, until } = await lead();
  let healed = 0;
  partition.setRecoveryListener(() => (healed += 1));
  await run(moves.alter("t", 0, there));
  await until(there);
  expect(healed).toBe(1);
});

test("a replica whose new place the cluster does not learn of stays and serves", async () => {
  const { run, partition, moves, cluster, there, here, steps, logs, idOf } = await lead();
  await run(partition.appendAsLeader(batch(3), CLIENT).acked);
  cluster.answer = (directoryId) =>
    directoryId === idOf(there)
      ? Promise.reject(new KafkaError("NOT_CONTROLLER"))
      : Promise.resolve();
  await run(moves.alter("t", 0, there));
  await steps(2000);
  expect(logs.pathOf("t", 0)).toBe(here);
  await run(partition.appendAsLeader(batch(3), CLIENT).acked);
  expect(partition.highWatermark).toBe(6);
});

test("a move that fails costs nothing of what came since the one before, whose end a full disk has kept", async () => {
  const third = `${DIRECTORY}/c`;
  const node = await lead(diskWorld(1), undefined, [...PATHS, third]);
  const { run, steps, until, partition, moves, cluster, faults, logs, idOf, here, there } = node;
  const fault = { kind: "error", code: "ENOSPC" } as const;
  faults.setRules([{ operations: ["rename"], path: `${here}/t-0`, times: Infinity, fault }]);
  await run(moves.alter("t", 0, there));
  await until(there);
  await run(partition.appendAsLeader(batch(5), CLIENT).acked);
  cluster.answer = (directoryId) =>
    directoryId === idOf(third)
      ? Promise.reject(new KafkaError("NOT_CONTROLLER"))
      : Promise.resolve();
  await run(moves.alter("t", 0, third));
  await steps(2000);
  expect(logs.log("t", 0)).toMatchObject({ directory: `${there}/t-0`, logEndOffset: 5 });
  await run(partition.appendAsLeader(batch(1), CLIENT).acked);
  expect(partition.highWatermark).toBe(6);
});

test("a replica serves for as long as no controller answers, and arrives when one does", async () => {
  const { run, partition, moves, cluster, there, steps, until, logs } = await lead();
  const everybody = cluster.answer;
  let refuse = (): void => undefined;
  cluster.answer = () =>
    new Promise((_resolve, reject) => {
      refuse = () => reject(new KafkaError("REQUEST_TIMED_OUT"));
    });
  await run(moves.alter("t", 0, there));
  await steps(200);
  await run(partition.appendAsLeader(batch(3), CLIENT).acked);
  cluster.answer = everybody;
  refuse();
  await until(there);
  expect(logs.pathOf("t", 0)).toBe(there);
  expect(partition.highWatermark).toBe(3);
});

test("where it is, or is on its way, it need not go; where nothing is, it cannot", async () => {
  const { run, moves, there, here, logs } = await lead();
  expect(await run(moves.alter("t", 0, here))).toBeNull();
  expect(logs.storedLogs(there)).toEqual([]);
  expect(await run(moves.alter("t", 0, "/nowhere"))).toBe("LOG_DIR_NOT_FOUND");
  expect(await run(moves.alter("n".repeat(220), 0, there))).toBe("INVALID_TOPIC_EXCEPTION");
  await run(moves.alter("t", 0, there));
  expect(await run(moves.alter("t", 0, there))).toBeNull();
});

test("a partition that is not here yet is made where it was wanted", async () => {
  for (const path of PATHS) {
    const { run, moves, replicas, logs } = await lead();
    expect(await run(moves.alter("t", 1, path))).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    await run(replicas.becomeLeader(assignmentOf({ partitionIndex: 1 })));
    expect(logs.pathOf("t", 1)).toBe(path);
  }
});

test("for one that the cluster has, and that is not open here yet, tools are told to ask again", async () => {
  const { run, moves, replicas, there } = await lead();
  const topic = { name: "t", topicId: TOPIC_ID, partitions: [{}, {}] };
  replicas.setClusterTopics({
    topicsByName: new Map([["t", topic]]),
    topicsById: new Map([[TOPIC_ID, topic]]),
  });
  expect(await run(moves.alter("t", 1, there))).toBe("REPLICA_NOT_AVAILABLE");
});

test("a move that turns round leaves the replica where it was", async () => {
  const { run, moves, there, here, logs, steps, partition } = await lead();
  await run(partition.appendAsLeader(batch(3), CLIENT).acked);
  await run(moves.alter("t", 0, there));
  expect(await run(moves.alter("t", 0, here))).toBeNull();
  await steps(200);
  expect([here, there]).toContain(logs.pathOf("t", 0));
  expect(logs.storedLogs(there).filter(({ isFuture }) => isFuture)).toEqual([]);
  await run(partition.appendAsLeader(batch(3), CLIENT).acked);
});

test("a move that a stop has cut short is begun anew", async () => {
  const world = diskWorld(7);
  const first = await lead(world);
  const { run, moves, there, partition, logs, replicas } = first;
  await run(partition.appendAsLeader(batch(3), CLIENT).acked);
  await run(moves.alter("t", 0, there));
  await run(moves.close());
  await run(replicas.close());
  await run(logs.close(null));
  const second = await lead(world);
  expect(second.logs.interruptedMoves).toHaveLength(1);
  await second.run(second.moves.resume());
  await second.until(there);
  expect(second.logs.pathOf("t", 0)).toBe(there);
  expect(second.partition.highWatermark).toBe(3);
});

test("a follower's replica moves as a leader's does, and goes on to follow", async () => {
  const { run, moves, there, until, logs, partition, take, assigned, idOf } = await follow();
  await take(batch(5));
  expect(await run(moves.alter("t", 0, there))).toBeNull();
  expect(logs.storedLogs(there)).toMatchObject([{ topic: "t", isFuture: true }]);
  await until(there);
  expect(logs.storedLogs(there)).toMatchObject([{ topic: "t", isFuture: false }]);
  expect(assigned.at(-1)).toBe(idOf(there));
  expect(partition.log).toBe(logs.log("t", 0));
  await take(batch(2));
  expect(partition.receivedOffset).toBe(7);
});

test("a replica that is elected on its way arrives all the same", async () => {
  const { run, moves, there, until, replicas, assignment, take, logs } = await follow();
  await take(batch(5));
  expect(await run(moves.alter("t", 0, there))).toBeNull();
  const led = await run(replicas.becomeLeader({ ...assignment, leaderEpoch: 4 }));
  await until(there);
  expect(led.log).toBe(logs.log("t", 0));
  await run(led.appendAsLeader(batch(1), CLIENT).acked);
  expect(led.highWatermark).toBe(6);
});
