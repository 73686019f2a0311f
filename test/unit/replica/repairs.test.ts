import { expect, test, vi } from "vitest";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { TimerQueue } from "../../../src/base/timer-queue.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import { ReplicaManager } from "../../../src/replica/manager.ts";
import { type RepairPeers, Repairs } from "../../../src/replica/repairs.ts";
import { ProcessClock } from "../../../src/sim/runtime/clock.ts";
import { LogManager } from "../../../src/storage/manager/log-manager.ts";
import type { FetchedBatches } from "../../../src/storage/cleaner/segment-repair.ts";
import { DIRECTORY, diskWorld } from "../../model/sim/support/world.ts";
import { assignmentOf, batch, LOG_CONFIG, TOPIC_ID } from "./support.ts";

const CLIENT = { requiredAcks: -1, origin: "client" } as const;
const OTHER = 2;

/** A node that leads t-0 with three batches, the second of which a reader has found damaged; another replica is asked. */
async function damaged(answer: (sound: FetchedBatches) => Promise<FetchedBatches | null>) {
  const world = diskWorld(1);
  const { run } = world;
  const clock = new ProcessClock(world.clock);
  const disk = world.disk.process();
  const dependencies = { disk, clock, logger: SILENT_LOGGER, random: new SeededRandom(1) };
  const logs = await run(
    LogManager.open(
      { ...dependencies, timers: new TimerQueue(clock) },
      { logDirs: [DIRECTORY], nodeId: 1, clusterId: null },
    ),
  );
  const replicas = new ReplicaManager({ nodeId: 1, clock, logger: SILENT_LOGGER, logs });
  const partition = await run(
    replicas.becomeLeader(assignmentOf({ config: LOG_CONFIG, replicas: [1, OTHER] })),
  );
  const asked = vi.fn();
  const resign = vi.fn(() => Promise.resolve(false));
  const peers = {
    othersOf: (): readonly number[] | null => [OTHER],
    resign,
    fetch: (brokerId: number) => {
      asked(brokerId);
      return answer(sound);
    },
  } satisfies RepairPeers;
  const repairs = new Repairs({ ...dependencies, replicas, logs, peers });
  for (let i = 0; i < 3; i += 1) {
    await run(partition.appendAsLeader(batch(2), { ...CLIENT, requiredAcks: 1 }).acked);
  }
  const log = logs.log("t", 0)!;
  const read = (offset = 2) =>
    run(log.read({ offset, endOffset: 6, maxBytes: 1, minOneBatch: true }));
  const sound = await read();
  const place = { position: sound.records.length, endPosition: 2 * sound.records.length };
  log.segments.active.corruptRanges.add({
    ...place,
    offset: 2,
    endOffset: 4,
    reason: "a bit has rotten",
  });
  const errorOf = async (): Promise<string | null> => {
    try {
      await read();
      return null;
    } catch (error) {
      return (error as KafkaError).errorName;
    }
  };
  const until = async (isSo: () => boolean): Promise<void> => {
    for (let i = 0; i < 3_000 && !isSo(); i += 1) await world.steps(1);
    expect(isSo()).toBe(true);
  };
  const node = { logs, replicas, partition, repairs, peers, log };
  return { ...world, ...node, resign, asked, errorOf, until, disk };
}

/** An answer that comes when the test says so. */
function held() {
  let answer = (): void => undefined;
  const fetch = (sound: FetchedBatches): Promise<FetchedBatches> =>
    new Promise((resolve) => {
      answer = () => resolve(sound);
    });
  return { fetch, answer: () => answer() };
}

test("readers are told to ask again until the batch is there, and get it then", async () => {
  const { fetch, answer } = held();
  const { errorOf, until, asked, log, resign, partition, run, replicas } = await damaged(fetch);
  expect(await errorOf()).toBe("NOT_LEADER_OR_FOLLOWER");
  const isDamaged = (): boolean | undefined =>
    replicas.logEnds([{ topicId: TOPIC_ID, partitionIndex: 0 }])[0]?.isCorrupt;
  // R11: another one is elected, if there is one.
  expect(isDamaged()).toBe(true);
  await until(() => asked.mock.calls.length > 0);
  expect(resign).toHaveBeenCalledOnce();
  answer();
  await until(() => log.corruptRanges.length === 0);
  expect(await errorOf()).toBeNull();
  expect(isDamaged()).toBe(false);
  await run(partition.appendAsLeader(batch(1), { ...CLIENT, requiredAcks: 1 }).acked);
});

test("when no replica has it, readers are told that it is damaged; it is asked for again", async () => {
  const answers: (FetchedBatches | null)[] = [null];
  const { errorOf, until, asked, log } = await damaged((sound) =>
    Promise.resolve(answers.length > 0 ? answers.pop()! : sound),
  );
  await until(() => asked.mock.calls.length === 1 && !log.awaitsRepair);
  expect(await errorOf()).toBe("CORRUPT_MESSAGE");
  await until(() => log.corruptRanges.length === 0);
  expect(await errorOf()).toBeNull();
});

test("damage that retention takes before anybody can be asked is waited for no more (X2)", async () => {
  const { errorOf, peers, log, run, steps, until, asked } = await damaged(() =>
    Promise.resolve(null),
  );
  peers.othersOf = () => null;
  expect(await errorOf()).toBe("NOT_LEADER_OR_FOLLOWER");
  await steps(20);
  expect(log.awaitsRepair).toBe(true);
  await run(log.advanceLogStartOffset(4));
  await until(() => !log.awaitsRepair);
  expect(log.corruptRanges).toEqual([]);
  expect(asked).not.toHaveBeenCalled();
});

test("a partition that is removed while another replica is asked is gone, and stays so", async () => {
  const { fetch, answer } = held();
  const { until, asked, replicas, run, steps, disk, repairs } = await damaged(fetch);
  await until(() => asked.mock.calls.length > 0);
  await run(replicas.remove("t", 0));
  answer();
  await steps(200);
  const names = await run(disk.list(DIRECTORY));
  expect(names.filter((name) => name.startsWith("t-0"))).toEqual([]);
  await run(repairs.close());
});

test("a leader that is deposed while another replica is asked is repaired as a follower", async () => {
  const { fetch, answer } = held();
  const { until, asked, replicas, run, log } = await damaged(fetch);
  await until(() => asked.mock.calls.length > 0);
  const assignment = assignmentOf({ config: LOG_CONFIG, replicas: [1, OTHER], leaderEpoch: 4 });
  await run(replicas.becomeFollower({ ...assignment, leaderId: OTHER, isInSync: true }));
  answer();
  await until(() => log.corruptRanges.length === 0);
  expect(replicas.replica(TOPIC_ID, 0)?.log).toBe(log);
});

test("a stop waits for what is being repaired, and for nobody's answer", async () => {
  const { until, asked, run, repairs, logs, replicas } = await damaged(() => Promise.resolve(null));
  await until(() => asked.mock.calls.length > 0);
  await run(repairs.close());
  await run(replicas.close());
  await run(logs.close(1));
});
