import { expect, test, vi } from "vitest";
import { SILENT_LOGGER } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import { ReplicaManager } from "../../../src/replica/manager.ts";
import { type RepairPeers, Repairs } from "../../../src/replica/repairs.ts";
import { LogManager } from "../../../src/storage/manager/log-manager.ts";
import type { FetchedBatches } from "../../../src/storage/cleaner/segment-repair.ts";
import { diskWorld, LOG_DIRECTORY } from "../../support/sim-world.ts";
import { assignmentOf, batch, LOG_CONFIG, TOPIC_ID } from "./support.ts";

const CLIENT = { requiredAcks: -1, origin: "client" } as const;
const OTHER = 2;

/**
 * Starts a leader of t-0 with three batches, the second of which is marked corrupt. `respond`
 * supplies the other replica's response to the repair request.
 */
async function startCorrupt(respond: (intact: FetchedBatches) => Promise<FetchedBatches | null>) {
  const world = diskWorld(1);
  const { run, steps } = world;
  const { clock, disk, timers } = world.startProcess();
  const dependencies = { disk, clock, logger: SILENT_LOGGER, random: new SeededRandom(1) };
  const logs = await run(
    LogManager.open(
      { ...dependencies, timers },
      { logDirs: [LOG_DIRECTORY], nodeId: 1, clusterId: null },
    ),
  );
  const replicas = new ReplicaManager({ nodeId: 1, clock, logger: SILENT_LOGGER, logs });
  const partition = await run(
    replicas.becomeLeader(assignmentOf({ config: LOG_CONFIG, replicas: [1, OTHER] })),
  );
  const onFetch = vi.fn();
  const resign = vi.fn(() => Promise.resolve(false));
  const peers = {
    othersOf: (): readonly number[] | null => [OTHER],
    resign,
    reportLoss: () => Promise.resolve(false),
    fetch: (brokerId: number) => {
      onFetch(brokerId);
      return respond(intact);
    },
  } satisfies RepairPeers;
  const repairs = new Repairs({ ...dependencies, replicas, logs, peers });
  for (let i = 0; i < 3; i += 1) {
    await run(partition.appendAsLeader(batch(2), { ...CLIENT, requiredAcks: 1 }).acked);
  }
  const log = logs.log("t", 0)!;
  const read = (offset = 2) =>
    run(log.read({ offset, endOffset: 6, maxBytes: 1, minOneBatch: true }));
  const intact = await read();
  const range = { position: intact.records.length, endPosition: 2 * intact.records.length };
  log.segments.active.corruptRanges.add({
    ...range,
    offset: 2,
    endOffset: 4,
    reason: "bit rot",
  });
  const errorOf = async (): Promise<string | null> => {
    try {
      await read();
      return null;
    } catch (error) {
      return (error as KafkaError).errorName;
    }
  };
  const until = async (condition: () => boolean): Promise<void> => {
    for (let i = 0; i < 3_000 && !condition(); i += 1) await world.steps(1);
    expect(condition()).toBe(true);
  };
  const node = { logs, replicas, partition, repairs, peers, log };
  return { run, steps, ...node, resign, onFetch, errorOf, until, disk };
}

/** Returns a `fetch` whose response is delayed until the test calls `respond`. */
function delayedResponse() {
  let respond = (): void => undefined;
  const fetch = (intact: FetchedBatches): Promise<FetchedBatches> =>
    new Promise((resolve) => {
      respond = () => resolve(intact);
    });
  return { fetch, respond: () => respond() };
}

test("redirects readers until the batch is repaired, then serves it", async () => {
  const { fetch, respond } = delayedResponse();
  const { errorOf, until, onFetch, log, resign, partition, run, replicas } =
    await startCorrupt(fetch);
  expect(await errorOf()).toBe("NOT_LEADER_OR_FOLLOWER");
  const isCorrupt = (): boolean | undefined =>
    replicas.logEnds([{ topicId: TOPIC_ID, partitionIndex: 0 }])[0]?.isCorrupt;
  // The controller is told of the corruption, so that it prefers another replica (rule
  // `best-log-election`).
  expect(isCorrupt()).toBe(true);
  await until(() => onFetch.mock.calls.length > 0);
  expect(resign).toHaveBeenCalledOnce();
  respond();
  await until(() => log.corruptRanges.length === 0);
  expect(await errorOf()).toBeNull();
  expect(isCorrupt()).toBe(false);
  await run(partition.appendAsLeader(batch(1), { ...CLIENT, requiredAcks: 1 }).acked);
});

test("reports corruption to readers while no replica has the batch, and keeps retrying", async () => {
  const responses: (FetchedBatches | null)[] = [null];
  const { errorOf, until, onFetch, log } = await startCorrupt((intact) =>
    Promise.resolve(responses.length > 0 ? responses.pop()! : intact),
  );
  await until(() => onFetch.mock.calls.length === 1 && !log.awaitsRepair);
  expect(await errorOf()).toBe("CORRUPT_MESSAGE");
  await until(() => log.corruptRanges.length === 0);
  expect(await errorOf()).toBeNull();
});

test("stops waiting for a repair when retention deletes the corrupt range", async () => {
  const { errorOf, peers, log, run, steps, until, onFetch } = await startCorrupt(() =>
    Promise.resolve(null),
  );
  peers.othersOf = () => null;
  expect(await errorOf()).toBe("NOT_LEADER_OR_FOLLOWER");
  await steps(20);
  expect(log.awaitsRepair).toBe(true);
  await run(log.advanceLogStartOffset(4));
  await until(() => !log.awaitsRepair);
  expect(log.corruptRanges).toEqual([]);
  expect(onFetch).not.toHaveBeenCalled();
});

test("does not recreate a partition that is removed during a repair", async () => {
  const { fetch, respond } = delayedResponse();
  const { until, onFetch, replicas, run, steps, disk, repairs } = await startCorrupt(fetch);
  await until(() => onFetch.mock.calls.length > 0);
  await run(replicas.remove("t", 0));
  respond();
  await steps(200);
  const names = await run(disk.list(LOG_DIRECTORY));
  expect(names.filter((name) => name.startsWith("t-0"))).toEqual([]);
  await run(repairs.close());
});

test("finishes the repair as a follower if the leader is deposed during it", async () => {
  const { fetch, respond } = delayedResponse();
  const { until, onFetch, replicas, run, log } = await startCorrupt(fetch);
  await until(() => onFetch.mock.calls.length > 0);
  const assignment = assignmentOf({ config: LOG_CONFIG, replicas: [1, OTHER], leaderEpoch: 4 });
  await run(replicas.becomeFollower({ ...assignment, leaderId: OTHER, isInSync: true }));
  respond();
  await until(() => log.corruptRanges.length === 0);
  expect(replicas.replica(TOPIC_ID, 0)?.log).toBe(log);
});

test("closes after the running repair, without waiting for a retry", async () => {
  const { until, onFetch, run, repairs, logs, replicas } = await startCorrupt(() =>
    Promise.resolve(null),
  );
  await until(() => onFetch.mock.calls.length > 0);
  await run(repairs.close());
  await run(replicas.close());
  await run(logs.close(1));
});
