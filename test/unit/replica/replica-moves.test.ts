import { expect, test } from "vitest";
import { delay } from "../../../src/base/clock.ts";
import type { Uuid } from "../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import { stampBatch } from "../../../src/protocol/records/batch.ts";
import type { FollowerPartition } from "../../../src/replica/partition/follower-partition.ts";
import { ReplicaManager } from "../../../src/replica/manager.ts";
import { ReplicaMoves } from "../../../src/replica/replica-moves.ts";
import { LogManager } from "../../../src/storage/manager/log-manager.ts";
import { CopyThrottle } from "../../../src/storage/manager/copy-throttle.ts";
import { FaultyDisk } from "../../../src/storage/disk/faulty-disk.ts";
import { diskWorld, LOG_DIRECTORY } from "../../support/sim-world.ts";
import { assignmentOf, batch, LOG_CONFIG, TOPIC_ID } from "./support.ts";

const PATHS = [`${LOG_DIRECTORY}/a`, `${LOG_DIRECTORY}/b`] as const;
const CLIENT = { requiredAcks: -1, origin: "client" } as const;

/** Starts a broker with two log directories. */
async function start(
  world = diskWorld(1),
  copyBytesPerSecond = Number.MAX_VALUE,
  logDirs: readonly string[] = PATHS,
) {
  const { run } = world;
  const process = world.startProcess();
  const { clock, timers } = process;
  const disk = new FaultyDisk(process);
  const copyPace = new CopyThrottle(clock, () => copyBytesPerSecond);
  const dependencies = {
    disk,
    clock,
    timers,
    copyThrottle: copyPace,
    logger: SILENT_LOGGER,
    random: new SeededRandom(1),
  };
  const logs = await run(LogManager.open(dependencies, { logDirs, nodeId: 1, clusterId: null }));
  const replicas = new ReplicaManager({ nodeId: 1, clock, logger: SILENT_LOGGER, logs });
  const assigned: Uuid[] = [];
  /** The controller's response to a directory assignment. */
  const cluster: { respond: (directoryId: Uuid) => Promise<void> } = {
    respond: () => Promise.resolve(),
  };
  const moves = new ReplicaMoves({
    replicas,
    logs,
    clock,
    logger: SILENT_LOGGER,
    assignDirectory: async (_partition, directoryId) => {
      await cluster.respond(directoryId);
      assigned.push(directoryId);
    },
  });
  const idOf = (path: string): Uuid =>
    logs.directories.find((directory) => directory.path === path)!.directoryId!;
  /** Runs the simulation until the replica is in `path`, for at most 500 steps. */
  const until = async (path: string): Promise<void> => {
    for (let i = 0; i < 500 && logs.log("t", 0)?.directory !== `${path}/t-0`; i += 1) {
      await world.steps(1);
    }
    await world.steps(20);
  };
  const sleep = (ms: number): Promise<void> => run(delay(clock, ms));
  const simulation = { run, sleep, steps: world.steps, clock: world.clock };
  return { ...simulation, faults: disk, logs, replicas, moves, cluster, assigned, idOf, until };
}

type Node = Awaited<ReturnType<typeof start>>;

const CONFIG = { ...LOG_CONFIG, fileDeleteDelayMs: 3, retentionMs: Infinity };

/** Returns the log directory that holds t-0, and the other one. */
function directoriesOf({ logs }: Node) {
  const here = logs.pathOf("t", 0)!;
  return { here, there: PATHS.find((path) => path !== here)! };
}

/** Starts a broker that leads t-0. */
async function lead(
  world = diskWorld(1),
  copyBytesPerSecond?: number,
  logDirs?: readonly string[],
) {
  const node = await start(world, copyBytesPerSecond, logDirs);
  const assignment = assignmentOf({ config: CONFIG });
  const partition = await node.run(node.replicas.becomeLeader(assignment));
  return { ...node, partition, ...directoriesOf(node) };
}

/** Starts a broker that follows t-0. */
async function follow() {
  const node = await start();
  const assignment = {
    ...assignmentOf({ config: CONFIG, replicas: [2, 1] }),
    leaderId: 2,
    isInSync: true,
  };
  await node.run(node.replicas.becomeFollower(assignment));
  const partition = node.replicas.replica(TOPIC_ID, 0) as FollowerPartition;
  /** Appends records as if the leader had sent them. */
  const append = async (records: Buffer): Promise<void> => {
    stampBatch(records, 0, partition.position.fetchOffset, 3);
    const watermarks = { highWatermark: 0, logStartOffset: 0 };
    void partition.appendFrame({ slot: 0, session: 1, leaderEpoch: 3, ...watermarks, records });
    await node.steps(5);
  };
  return { ...node, assignment, partition, take: append, ...directoriesOf(node) };
}

test("keeps the records and high watermark of a moved replica, and accepts more", async () => {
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
  // Move it back.
  expect(await run(moves.alter("t", 0, here))).toBeNull();
  await until(here);
  expect(logs.pathOf("t", 0)).toBe(here);
  expect(partition.highWatermark).toBe(7);
});

test("either keeps or rejects with a retriable error each append during a move", async () => {
  const { run, steps, sleep, partition, moves, there, logs } = await lead();
  await run(partition.appendAsLeader(batch(5), CLIENT).acked);
  const altering = moves.alter("t", 0, there);
  let ackedEnd = 5;
  const rejections = new Set<string>();
  for (let i = 0; i < 2000 && logs.pathOf("t", 0) !== there; i += 1) {
    try {
      const { result, acked } = partition.appendAsLeader(batch(1), CLIENT);
      acked.then(
        () => (ackedEnd = Math.max(ackedEnd, result.lastOffset + 1)),
        (error: unknown) => rejections.add((error as KafkaError).errorName),
      );
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      rejections.add(error.errorName);
    }
    await sleep(1);
  }
  expect(await run(altering)).toBeNull();
  await steps(200);
  expect(logs.pathOf("t", 0)).toBe(there);
  expect(ackedEnd).toBeGreaterThan(5);
  expect(partition.logEndOffset).toBeGreaterThanOrEqual(ackedEnd);
  expect([...rejections]).toEqual(["NOT_LEADER_OR_FOLLOWER"]);
  const read = await run(
    partition.log.read({ offset: 0, endOffset: ackedEnd, maxBytes: 1e6, minOneBatch: true }),
  );
  expect(read.nextOffset).toBe(ackedEnd);
});

test("keeps fetches waiting during a move", async () => {
  const { run, partition, moves, there, until } = await lead();
  const seen: string[] = [];
  partition.watch({
    onCommitted: () => seen.push("committed"),
    onEnd: () => seen.push("end"),
  });
  expect(await run(moves.alter("t", 0, there))).toBeNull();
  await until(there);
  expect(seen).toEqual([]);
  await run(partition.appendAsLeader(batch(1), CLIENT).acked);
  expect(seen).toEqual(["committed"]);
});

test("throttles the copy without delaying appends", async () => {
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

test("notifies the coordinator after a move, since its writes may have been rejected", async () => {
  const { run, partition, moves, there, until } = await lead();
  let recoveryCount = 0;
  partition.setRecoveryListener(() => (recoveryCount += 1));
  await run(moves.alter("t", 0, there));
  await until(there);
  expect(recoveryCount).toBe(1);
});

test("keeps serving from the old directory if the controller rejects the new one", async () => {
  const { run, partition, moves, cluster, there, here, steps, logs, idOf } = await lead();
  await run(partition.appendAsLeader(batch(3), CLIENT).acked);
  cluster.respond = (directoryId) =>
    directoryId === idOf(there)
      ? Promise.reject(new KafkaError("NOT_CONTROLLER"))
      : Promise.resolve();
  await run(moves.alter("t", 0, there));
  await steps(2000);
  expect(logs.pathOf("t", 0)).toBe(here);
  await run(partition.appendAsLeader(batch(3), CLIENT).acked);
  expect(partition.highWatermark).toBe(6);
});

test("loses nothing when a move fails after a full disk interrupted the previous move's cleanup", async () => {
  const third = `${LOG_DIRECTORY}/c`;
  const node = await lead(diskWorld(1), undefined, [...PATHS, third]);
  const { run, steps, until, partition, moves, cluster, faults, logs, idOf, here, there } = node;
  const fault = { kind: "error", code: "ENOSPC" } as const;
  faults.setRules([{ operations: ["rename"], path: `${here}/t-0`, times: Infinity, fault }]);
  await run(moves.alter("t", 0, there));
  await until(there);
  await run(partition.appendAsLeader(batch(5), CLIENT).acked);
  cluster.respond = (directoryId) =>
    directoryId === idOf(third)
      ? Promise.reject(new KafkaError("NOT_CONTROLLER"))
      : Promise.resolve();
  await run(moves.alter("t", 0, third));
  await steps(2000);
  expect(logs.log("t", 0)).toMatchObject({ directory: `${there}/t-0`, logEndOffset: 5 });
  await run(partition.appendAsLeader(batch(1), CLIENT).acked);
  expect(partition.highWatermark).toBe(6);
});

test("keeps serving while the controller is unreachable, then completes the move", async () => {
  const { run, partition, moves, cluster, there, steps, until, logs } = await lead();
  const accept = cluster.respond;
  let timeOut = (): void => undefined;
  cluster.respond = () =>
    new Promise((_resolve, reject) => {
      timeOut = () => reject(new KafkaError("REQUEST_TIMED_OUT"));
    });
  await run(moves.alter("t", 0, there));
  await steps(200);
  await run(partition.appendAsLeader(batch(3), CLIENT).acked);
  cluster.respond = accept;
  timeOut();
  await until(there);
  expect(logs.pathOf("t", 0)).toBe(there);
  expect(partition.highWatermark).toBe(3);
});

test("ignores a redundant move and rejects an invalid one", async () => {
  const { run, moves, there, here, logs } = await lead();
  expect(await run(moves.alter("t", 0, here))).toBeNull();
  expect(logs.storedLogs(there)).toEqual([]);
  expect(await run(moves.alter("t", 0, "/nowhere"))).toBe("LOG_DIR_NOT_FOUND");
  expect(await run(moves.alter("n".repeat(220), 0, there))).toBe("INVALID_TOPIC_EXCEPTION");
  await run(moves.alter("t", 0, there));
  expect(await run(moves.alter("t", 0, there))).toBeNull();
});

test("creates a future partition in the requested directory", async () => {
  for (const path of PATHS) {
    const { run, moves, replicas, logs } = await lead();
    expect(await run(moves.alter("t", 1, path))).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    await run(replicas.becomeLeader(assignmentOf({ partitionIndex: 1 })));
    expect(logs.pathOf("t", 1)).toBe(path);
  }
});

test("returns REPLICA_NOT_AVAILABLE for a known partition that is not open yet", async () => {
  const { run, moves, replicas, there } = await lead();
  const topic = { name: "t", topicId: TOPIC_ID, partitions: [{}, {}] };
  replicas.setClusterTopics({
    topicsByName: new Map([["t", topic]]),
    topicsById: new Map([[TOPIC_ID, topic]]),
  });
  expect(await run(moves.alter("t", 1, there))).toBe("REPLICA_NOT_AVAILABLE");
});

test("leaves the replica usable when a move is reversed", async () => {
  const { run, moves, there, here, logs, steps, partition } = await lead();
  await run(partition.appendAsLeader(batch(3), CLIENT).acked);
  await run(moves.alter("t", 0, there));
  expect(await run(moves.alter("t", 0, here))).toBeNull();
  await steps(200);
  expect([here, there]).toContain(logs.pathOf("t", 0));
  expect(logs.storedLogs(there).filter(({ isFuture }) => isFuture)).toEqual([]);
  await run(partition.appendAsLeader(batch(3), CLIENT).acked);
});

test("restarts a move that a shutdown interrupted", async () => {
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

test("moves a follower replica, which then keeps replicating", async () => {
  const {
    run,
    moves,
    there,
    until,
    logs,
    partition,
    take: append,
    assigned,
    idOf,
  } = await follow();
  await append(batch(5));
  expect(await run(moves.alter("t", 0, there))).toBeNull();
  expect(logs.storedLogs(there)).toMatchObject([{ topic: "t", isFuture: true }]);
  await until(there);
  expect(logs.storedLogs(there)).toMatchObject([{ topic: "t", isFuture: false }]);
  expect(assigned.at(-1)).toBe(idOf(there));
  expect(partition.log).toBe(logs.log("t", 0));
  await append(batch(2));
  expect(partition.receivedOffset).toBe(7);
});

test("completes the move of a replica that becomes leader during it", async () => {
  const { run, moves, there, until, replicas, assignment, take: append, logs } = await follow();
  await append(batch(5));
  expect(await run(moves.alter("t", 0, there))).toBeNull();
  const led = await run(replicas.becomeLeader({ ...assignment, leaderEpoch: 4 }));
  await until(there);
  expect(led.log).toBe(logs.log("t", 0));
  await run(led.appendAsLeader(batch(1), CLIENT).acked);
  expect(led.highWatermark).toBe(6);
});
