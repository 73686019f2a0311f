import { expect, test } from "vitest";
import { errorName, KafkaError } from "../../../../../src/protocol/errors/kafka-error.ts";
import { coordinatorPartition } from "../../../../../src/protocol/partition-for-key.ts";
import {
  findCoordinatorHandler,
  type FindCoordinatorDeps,
} from "../../../../../src/server/api/handlers/10-find-coordinator.ts";
import {
  coordinatorKeyOf,
  shareStatePartitionOf,
} from "../../../../../src/server/share/partitioning.ts";
import { idOf } from "../../group/support/consumer-world.ts";
import { callBytes, versionsOf } from "../../coordinator/support/handler-calls.ts";

function openHandler(overrides: Partial<FindCoordinatorDeps> = {}) {
  const created: string[] = [];
  const handler = findCoordinatorHandler({
    partitionCount: (topic) => (created.includes(topic) ? 50 : undefined),
    ensureInternalTopic: (name) => {
      if (!created.includes(name)) created.push(name);
      return Promise.resolve();
    },
    leaderEndpoint: (topic, partitionIndex, listenerName) => ({
      nodeId: partitionIndex,
      host: `${listenerName}.${topic}`,
      port: 9092,
    }),
    ...overrides,
  });
  const call = async (version: number, keyType: number, ...keys: string[]) => {
    const response = await callBytes(handler, version, {
      key: version < 4 ? keys[0]! : "",
      keyType,
      coordinatorKeys: version < 4 ? [] : keys,
    });
    return version < 4 ? [{ key: keys[0]!, ...response }] : response.coordinators;
  };
  return { handler, call, created };
}

test("returns the leader of the group's offsets partition in versions 0 to 6", async () => {
  const { handler, call } = openHandler();
  expect(versionsOf(handler)).toEqual([0, 1, 2, 3, 4, 5, 6]);
  for (const version of versionsOf(handler)) {
    expect(await call(version, 0, "group")).toMatchObject([
      {
        key: "group",
        errorCode: 0,
        nodeId: coordinatorPartition("group", 50),
        host: "PLAINTEXT.__consumer_offsets",
        port: 9092,
      },
    ]);
  }
});

test("creates __consumer_offsets on the first lookup only", async () => {
  const { call, created } = openHandler();
  await call(4, 0, "a");
  await call(4, 0, "b");
  expect(created).toEqual(["__consumer_offsets"]);
});

test("looks up several keys in one request", async () => {
  const { call } = openHandler();
  const found = await call(4, 0, "a", "b", "c");
  expect(found.map(({ key, errorCode }) => [key, errorCode])).toEqual([
    ["a", 0],
    ["b", 0],
    ["c", 0],
  ]);
});

test("returns a retriable error if there is no leader or the topic cannot be created", async () => {
  const noLeader = openHandler({ leaderEndpoint: () => null });
  const rejected = openHandler({
    ensureInternalTopic: () =>
      Promise.reject(new KafkaError("INVALID_REPLICATION_FACTOR", "3 replicas, 1 broker")),
  });
  for (const { call } of [noLeader, rejected]) {
    for (const version of [0, 3, 4, 6]) {
      const [found] = await call(version, 0, "group");
      expect(errorName(found!.errorCode)).toBe("COORDINATOR_NOT_AVAILABLE");
      expect(found!.nodeId).toBe(-1);
    }
  }
  const [found] = await rejected.call(4, 0, "group");
  expect(found!.errorMessage).toBe("3 replicas, 1 broker");
});

test("returns the leader of a transactional id's partition of __transaction_state", async () => {
  const { call, created } = openHandler();
  for (const version of [1, 3, 4, 6]) {
    expect(await call(version, 1, "payments")).toMatchObject([
      {
        errorCode: 0,
        nodeId: coordinatorPartition("payments", 50),
        host: "PLAINTEXT.__transaction_state",
      },
    ]);
  }
  expect(created).toEqual(["__transaction_state"]);
});

test("returns the leader of a share partition's partition of __share_group_state from version 6", async () => {
  const { call, created } = openHandler();
  const key = { groupId: "a:b", topicId: idOf("topic"), partitionIndex: 7 };
  const [tooOld] = await call(5, 2, coordinatorKeyOf(key));
  expect(errorName(tooOld!.errorCode)).toBe("INVALID_REQUEST");
  for (const malformed of ["", "group", ` :${key.topicId}:0`, `group:${key.topicId}:x`]) {
    expect(errorName((await call(6, 2, malformed))[0]!.errorCode)).toBe("INVALID_REQUEST");
  }
  expect(created).toEqual([]);
  expect(await call(6, 2, coordinatorKeyOf(key))).toMatchObject([
    { errorCode: 0, nodeId: shareStatePartitionOf(key, 50), host: "PLAINTEXT.__share_group_state" },
  ]);
});

test("rejects a malformed topic id and unknown key types as invalid", async () => {
  const { call } = openHandler();
  for (const keyType of [2, 9, -1]) {
    const [found] = await call(6, keyType, "group:topic:0");
    expect(errorName(found!.errorCode)).toBe("INVALID_REQUEST");
  }
});
