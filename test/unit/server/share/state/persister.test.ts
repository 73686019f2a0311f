import { expect, test, vi } from "vitest";
import { SILENT_LOGGER } from "../../../../../src/base/logger.ts";
import { TimerQueue } from "../../../../../src/base/timer-queue.ts";
import { type ErrorName, KafkaError } from "../../../../../src/protocol/errors/kafka-error.ts";
import { partitionKey } from "../../../../../src/server/group/shard/partition-keys.ts";
import type { StateChange } from "../../../../../src/server/group/shard/share-group.ts";
import { runStateOperation } from "../../../../../src/server/group/share-state-effects.ts";
import { Retries, RETRY_TIMEOUT_MS } from "../../../../../src/server/share/retries.ts";
import {
  CoordinatorPersister,
  type PersisterDependencies,
} from "../../../../../src/server/share/state/persister.ts";
import { NO_STATE } from "../../../../../src/server/share/state/requests.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import { clusterOf, topic, withTopics } from "../../controller/cluster-image.ts";

const NEW_CLUSTER = withTopics(clusterOf(1, 2), topic("orders"));
const KEY = {
  groupId: "workers",
  topicId: NEW_CLUSTER.topicsByName.get("orders")!.topicId,
  partitionIndex: 0,
};

function ledBy(brokerId: number) {
  const assignments = [{ partitionIndex: 0, brokerIds: [brokerId] }];
  return withTopics(NEW_CLUSTER, topic("__share_group_state", { assignments }));
}

function setUp(image = ledBy(1)) {
  const clock = new ManualClock();
  const retries = new Retries(clock, new TimerQueue(clock));
  const metadata = { image };
  const send = vi.fn<PersisterDependencies["send"]>().mockResolvedValue(NO_STATE);
  const createTopic = vi.fn(async () => {
    await Promise.resolve();
    metadata.image = ledBy(1);
  });
  const persister = new CoordinatorPersister({
    clock,
    retries,
    send,
    createTopic,
    image: () => metadata.image,
  });
  const results: string[] = [];
  const write = (key = KEY): void => {
    persister.write(key, NO_STATE).then(
      () => results.push("NONE"),
      (error: unknown) => results.push((error as KafkaError).errorName),
    );
  };
  return { clock, retries, persister, metadata, send, createTopic, results, write };
}

test("creates the topic once for concurrent calls, and sends them without a pause", async () => {
  const { clock, createTopic, results, write } = setUp(NEW_CLUSTER);
  expect(clock.pendingCount).toBe(0);
  write();
  write();
  await clock.advance(0);
  expect(results).toEqual(["NONE", "NONE"]);
  expect(createTopic).toHaveBeenCalledOnce();
});

test("tries to create the topic at most once a second, and gives up in the end", async () => {
  const { clock, createTopic, results, write } = setUp(NEW_CLUSTER);
  createTopic.mockRejectedValue(new KafkaError("INVALID_REPLICATION_FACTOR"));
  write();
  await clock.advance(RETRY_TIMEOUT_MS - 1);
  expect(results).toEqual([]);
  expect(createTopic.mock.calls.length).toBeGreaterThan(5);
  expect(createTopic.mock.calls.length).toBeLessThanOrEqual(RETRY_TIMEOUT_MS / 1_000);
  await clock.advance(1_000);
  expect(results).toEqual(["COORDINATOR_NOT_AVAILABLE"]);
});

test.each<ErrorName>([
  "COORDINATOR_LOAD_IN_PROGRESS",
  "COORDINATOR_NOT_AVAILABLE",
  "NETWORK_EXCEPTION",
  "NOT_COORDINATOR",
  "REQUEST_TIMED_OUT",
  "UNKNOWN_TOPIC_OR_PARTITION",
])("retries %s at the current coordinator", async (error) => {
  const { clock, metadata, send, results, write } = setUp();
  send.mockRejectedValueOnce(new KafkaError(error));
  write();
  metadata.image = ledBy(2);
  await clock.advance(10);
  expect(results).toEqual(["NONE"]);
  expect(send.mock.calls.map(([nodeId]) => nodeId)).toEqual([1, 2]);
});

test.each<[ErrorName, number]>([
  ["FENCED_LEADER_EPOCH", 0],
  ["FENCED_STATE_EPOCH", 0],
  ["INVALID_REQUEST", 0],
  ["UNKNOWN_TOPIC_OR_PARTITION", 1],
])("does not retry %s for partition %d of 1", async (error, partitionIndex) => {
  const { clock, send, results, write } = setUp();
  send.mockRejectedValueOnce(new KafkaError(error));
  write({ ...KEY, partitionIndex });
  await clock.advance(0);
  expect(results).toEqual([error]);
});

test("settles a paused call when the broker closes", async () => {
  const { clock, retries, send, results, write } = setUp();
  send.mockRejectedValue(new KafkaError("NOT_COORDINATOR"));
  write();
  await clock.advance(1_000);
  retries.close();
  await clock.advance(0);
  expect([results, clock.pendingCount]).toEqual([["NOT_COORDINATOR"], 0]);
});

test.each<StateChange>([
  { kind: "delete", partitions: [partitionKey(KEY.topicId, 0)] },
  { kind: "initialize", stateEpoch: 2, startOffsets: new Map([[partitionKey(KEY.topicId, 0), 7]]) },
])("does not retry $kind for a group coordinator that has resigned", async (change) => {
  const { clock, persister, send } = setUp();
  send.mockRejectedValueOnce(new KafkaError("COORDINATOR_LOAD_IN_PROGRESS"));
  const shard = new AbortController();
  const done = runStateOperation(
    { clock, logger: SILENT_LOGGER, sharePersister: persister },
    { groupId: KEY.groupId, change, startedMs: 0, ticket: 1 },
    { partitionIndex: 0, leaderEpoch: () => 0, signal: shard.signal, enqueue: vi.fn() },
  );
  await clock.advance(0);
  shard.abort(new KafkaError("NOT_COORDINATOR"));
  await clock.advance(10);
  await done;
  expect(send).toHaveBeenCalledOnce();
});
