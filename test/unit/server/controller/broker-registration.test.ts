import { describe, expect, test } from "vitest";
import { assignReplicasToDirs } from "../../../../src/server/controller/assign-replicas.ts";
import { unfenceBroker } from "../../../../src/server/controller/fencing/operations.ts";
import {
  bootstrapCluster,
  fenceReplicas,
  registerBroker,
  type RegisterBrokerCommand,
} from "../../../../src/server/controller/broker-registration.ts";
import {
  EMPTY_IMAGE,
  type MetadataImage,
  NO_LEADER,
  UNASSIGNED_DIRECTORY,
} from "../../../../src/server/metadata/image.ts";
import {
  apply,
  clusterOf,
  runOperations,
  decoded,
  DEFAULTS,
  registration,
  topic,
  uuid,
  withTopics,
} from "./cluster-image.ts";

const { topicConfigs } = DEFAULTS;

const partitionOf = (image: MetadataImage, name = "x", index = 0) =>
  image.topicsByName.get(name)!.partitions[index]!;

/** A topic with replicas on brokers 1 and 2, led by broker 1. It needs both to commit. */
const ON_BOTH = topic("x", {
  assignments: [{ partitionIndex: 0, brokerIds: [1, 2] }],
  configs: [{ name: "min.insync.replicas", value: "2" }],
});

/** Restarts a broker as a new incarnation, by default with its old log directories. */
function restart(
  image: MetadataImage,
  over: Partial<RegisterBrokerCommand> & { brokerId: number },
) {
  const { logDirs } = image.brokers.get(over.brokerId)!;
  const command = registration(over.brokerId, { logDirs, ...over });
  const registered = registerBroker(image, command, image.offset + 1);
  const { isClean } = registered.response;
  const { brokerId } = command;
  const { hasOfflineDirectories = false } = command;
  const current = apply(image, registered.records);
  const fenced = apply(
    current,
    fenceReplicas(current, { brokerId, isClean, hasOfflineDirectories }, topicConfigs),
  );
  return {
    isClean,
    /** The image after registration and before unfencing. */
    fenced,
    unfenced: runOperations(fenced, (current) => unfenceBroker(current, brokerId, topicConfigs)),
  };
}

describe("bootstrapCluster", () => {
  test("writes the initial feature levels once", () => {
    const image = runOperations(EMPTY_IMAGE, bootstrapCluster);
    expect([...image.features]).toEqual([
      ["metadata.version", 30],
      ["eligible.leader.replicas.version", 1],
      ["transaction.version", 2],
      ["group.version", 1],
      ["share.version", 2],
    ]);
    expect(bootstrapCluster(image).records).toEqual([]);
  });
});

describe("registerBroker", () => {
  test("registers a fenced incarnation whose broker epoch is the record's offset", () => {
    const first = clusterOf(1);
    const second = apply(first, registerBroker(first, registration(1), first.offset + 1).records);
    const broker = second.brokers.get(1)!;
    expect(broker.brokerEpoch).toBe(first.offset + 1);
    expect(broker.isFenced).toBe(true);
    expect(broker.incarnationId).not.toBe(first.brokers.get(1)!.incarnationId);
  });

  test("treats only a first start or a matching previous broker epoch as clean", () => {
    const image = clusterOf(1);
    const { brokerEpoch } = image.brokers.get(1)!;
    const isClean = (previousBrokerEpoch: number | null, known = image) =>
      registerBroker(known, registration(1, { previousBrokerEpoch }), known.offset + 1).response
        .isClean;
    expect(isClean(brokerEpoch)).toBe(true);
    expect(isClean(brokerEpoch - 1)).toBe(false);
    expect(isClean(null)).toBe(false);
    expect(isClean(null, EMPTY_IMAGE)).toBe(true);
  });
});

describe("restart after an unclean shutdown", () => {
  test("re-elects a sole replica from the last known ELR in a new leader epoch", () => {
    const before = withTopics(clusterOf(1), topic("x", { numPartitions: 2 }));
    const { fenced, unfenced } = restart(before, { brokerId: 1 });
    for (const index of [0, 1]) {
      expect(partitionOf(fenced, "x", index)).toMatchObject({
        leader: NO_LEADER,
        isr: [],
        lastKnownElr: [1],
        leaderEpoch: 1,
      });
      expect(partitionOf(unfenced, "x", index)).toMatchObject({
        leader: 1,
        isr: [1],
        lastKnownElr: [],
        leaderEpoch: 2,
        partitionEpoch: 2,
      });
    }
  });

  test("unfences the broker before electing it", () => {
    const before = withTopics(clusterOf(1), topic("x"));
    const { fenced } = restart(before, { brokerId: 1 });
    expect(fenced.brokers.get(1)!.isFenced).toBe(true);
    const kinds = decoded(unfenceBroker(fenced, 1, topicConfigs).records).map(({ kind }) => kind);
    expect(kinds).toEqual(["brokerRegistrationChange", "partitionChange"]);
  });

  test("elects another ISR member and removes the restarted leader from the ISR", () => {
    const before = withTopics(clusterOf(1, 2), ON_BOTH);
    expect(partitionOf(before)).toMatchObject({ leader: 1, isr: [1, 2] });
    const { unfenced } = restart(before, { brokerId: 1 });
    expect(partitionOf(unfenced)).toMatchObject({
      leader: 2,
      isr: [2],
      lastKnownElr: [1],
      leaderEpoch: 1,
    });
  });

  test("bumps the leader epoch when a follower restarts", () => {
    const before = withTopics(clusterOf(1, 2), ON_BOTH);
    const { unfenced } = restart(before, { brokerId: 2 });
    expect(partitionOf(unfenced)).toMatchObject({
      leader: 1,
      isr: [1],
      lastKnownElr: [2],
      leaderEpoch: 1,
    });
  });

  test("elects none of several last known ELR members before a best-log election", () => {
    const before = withTopics(clusterOf(1, 2), ON_BOTH);
    const first = restart(before, { brokerId: 1 }).fenced;
    const both = restart(first, { brokerId: 2 }).unfenced;
    expect(partitionOf(both)).toMatchObject({ leader: NO_LEADER, isr: [], lastKnownElr: [1, 2] });
  });

  test("reaches the same state if the broker crashes again before it is unfenced", () => {
    const before = withTopics(clusterOf(1), topic("x"));
    const { fenced } = restart(before, { brokerId: 1 });
    const { unfenced } = restart(fenced, { brokerId: 1 });
    expect(partitionOf(unfenced)).toMatchObject({ leader: 1, isr: [1], lastKnownElr: [] });
    expect(partitionOf(unfenced).leaderEpoch).toBeGreaterThan(partitionOf(fenced).leaderEpoch);
  });
});

test("a restart after a clean shutdown leaves partitions and leader epochs unchanged", () => {
  const before = withTopics(clusterOf(1), topic("x"));
  const { brokerEpoch } = before.brokers.get(1)!;
  const { isClean, unfenced } = restart(before, { brokerId: 1, previousBrokerEpoch: brokerEpoch });
  expect(isClean).toBe(true);
  expect(partitionOf(unfenced)).toEqual(partitionOf(before));
  expect(unfenced.brokers.get(1)!.isFenced).toBe(false);
});

describe("a replica whose log directory is gone", () => {
  test.each([true, false])(
    "stays the candidate of an unreplicated partition, but cannot lead without a directory (clean: %s)",
    (isClean) => {
      const before = withTopics(clusterOf(1), topic("x"));
      const { brokerEpoch } = before.brokers.get(1)!;
      const { unfenced } = restart(before, {
        brokerId: 1,
        logDirs: [uuid()],
        previousBrokerEpoch: isClean ? brokerEpoch : null,
      });
      const offline = { leader: NO_LEADER, isr: [], eligibleLeaderReplicas: [], lastKnownElr: [1] };
      expect(partitionOf(unfenced)).toMatchObject({ ...offline, leaderEpoch: 1 });
      // It is not elected after another restart either.
      expect(partitionOf(restart(unfenced, { brokerId: 1 }).unfenced)).toMatchObject(offline);
    },
  );

  test.each([true, false])(
    "is elected as a sole replica if the directory may only be offline (clean: %s)",
    (isClean) => {
      const image = withTopics(clusterOf(1), topic("x"));
      const previousBrokerEpoch = isClean ? image.brokers.get(1)!.brokerEpoch : null;
      const others = { logDirs: [uuid()], previousBrokerEpoch };
      const back = restart(image, { brokerId: 1, hasOfflineDirectories: true, ...others });
      expect(partitionOf(back.unfenced).leader).toBe(1);
      const gone = restart(back.unfenced, { brokerId: 1, logDirs: others.logDirs });
      expect(partitionOf(gone.unfenced).leader).toBe(NO_LEADER);
    },
  );

  test("does not affect replicas in other directories", () => {
    const left = uuid();
    const right = uuid();
    const image = runOperations(
      EMPTY_IMAGE,
      (current) => registerBroker(current, registration(1, { logDirs: [left, right] }), 0),
      (current) => unfenceBroker(current, 1, topicConfigs),
    );
    const created = withTopics(image, topic("x", { numPartitions: 2 }));
    expect(partitionOf(created).directories).toEqual([UNASSIGNED_DIRECTORY]);
    const { topicId } = created.topicsByName.get("x")!;
    const assigned = runOperations(created, (current) =>
      assignReplicasToDirs(
        current,
        {
          brokerId: 1,
          brokerEpoch: current.brokers.get(1)!.brokerEpoch,
          directories: [left, right].map((id, partitionIndex) => ({
            id,
            topics: [{ topicId, partitions: [{ partitionIndex }] }],
          })),
        },
        topicConfigs,
      ),
    );
    expect(partitionOf(assigned)).toMatchObject({ directories: [left], leader: 1, leaderEpoch: 0 });
    const { unfenced } = restart(assigned, { brokerId: 1, logDirs: [uuid(), right] });
    expect(partitionOf(unfenced, "x", 0).leader).toBe(NO_LEADER);
    expect(partitionOf(unfenced, "x", 1).leader).toBe(1);
  });
});
