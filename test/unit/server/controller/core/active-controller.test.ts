import { describe, expect, test } from "vitest";
import { must } from "../../../../../src/base/assert.ts";
import { eventLoopTick } from "../../../../../src/base/clock.ts";
import { SILENT_LOGGER } from "../../../../../src/base/logger.ts";
import type { VoterChange } from "../../../../../src/raft/core/voters.ts";
import { errorName, KafkaError } from "../../../../../src/protocol/errors/kafka-error.ts";
import type { RaftClient } from "../../../../../src/raft/raft-client.ts";
import { ActiveController } from "../../../../../src/server/controller/core/active-controller.ts";
import { BROKER_HEARTBEAT } from "../../../../../src/server/controller/broker-commands.ts";
import { registerBroker } from "../../../../../src/server/controller/broker-registration.ts";
import type { ControllerContext } from "../../../../../src/server/controller/commands.ts";
import {
  MAX_RECORDS_PER_REQUEST,
  metadataRecord,
} from "../../../../../src/server/controller/core/controller.ts";
import { createTopics } from "../../../../../src/server/controller/create-topics.ts";
import { partitionRecord } from "../../../../../src/server/controller/image-records.ts";
import type { MetadataImage, PartitionImage } from "../../../../../src/server/metadata/image.ts";
import { UNRESTRICTED } from "../../../../../src/server/security/acl/access.ts";
import {
  apply,
  clusterOf,
  DEFAULTS,
  registration,
  topic,
  uuid,
  withTopics,
} from "../cluster-image.ts";
import { CONTEXT } from "../fake-controller.ts";

const REMOVAL = { kind: "remove", voter: { nodeId: 3, directoryId: uuid() } } as const;

interface FakeRaftOptions {
  /** The error with which every voter change is rejected. */
  readonly rejection?: KafkaError;
  /** Returns the commit promise of each append. */
  readonly commit?: () => Promise<void>;
}

/** Creates an active controller on a fake Raft log that accepts every append by default. */
function setUp(
  image: MetadataImage,
  { rejection, commit = () => Promise.resolve() }: FakeRaftOptions = {},
) {
  const changes: VoterChange[] = [];
  let nextOffset = image.offset + 1;
  const reserve = (count: number) => {
    const baseOffset = nextOffset;
    nextOffset += count;
    return { baseOffset, lastOffset: nextOffset - 1, committed: commit() };
  };
  const raft = {
    get nextOffset() {
      return nextOffset;
    },
    append: (_leaderEpoch: number, values: readonly Buffer[]) => reserve(values.length),
    changeVoters: (change: VoterChange) => {
      if (rejection !== undefined) throw rejection;
      changes.push(change);
      return reserve(1);
    },
  } as unknown as RaftClient;
  const errors: string[] = [];
  const error = (fields: object) => void errors.push(String(Reflect.get(fields, "error")));
  const logger = { ...SILENT_LOGGER, error };
  const controller = new ActiveController({ raft, logger }, DEFAULTS.topicConfigs);
  controller.activate(4, image);
  return { controller, changes, errors };
}

const voters = () => ({ records: [], voterChange: REMOVAL, response: "done" });

function creation(name: string) {
  const request = { topics: [topic(name)], topicIds: [uuid()], validateOnly: false };
  return (image: MetadataImage) => createTopics(image, request, DEFAULTS, UNRESTRICTED);
}

/** Returns the operation for a heartbeat from broker 1, which has applied all metadata. */
function heartbeat(image: MetadataImage, over: Partial<ControllerContext> = {}) {
  const { brokerEpoch } = image.brokers.get(1)!;
  const beat = {
    brokerId: 1,
    brokerEpoch,
    currentMetadataOffset: image.offset,
    wantFence: false,
    wantShutDown: false,
    offlineLogDirs: [],
    cordonedLogDirs: null,
  };
  return BROKER_HEARTBEAT.decide(beat, { ...CONTEXT, ...over });
}

test("a voter change takes a log offset, and later operations follow it", () => {
  const image = clusterOf(1);
  const { controller, changes } = setUp(image);
  const first = controller.run(voters);
  expect(first).toMatchObject({ response: "done", lastOffset: image.offset + 1 });
  expect(changes).toEqual([REMOVAL]);
  const second = controller.run(creation("x"));
  expect(second.lastOffset).toBe(image.offset + 3);
  expect(controller.image?.offset).toBe(image.offset + 3);
  expect(controller.image?.topicsByName.has("x")).toBe(true);
});

test("a rejected voter change leaves the image unchanged", () => {
  const image = clusterOf(1);
  const { controller } = setUp(image, { rejection: new KafkaError("VOTER_NOT_FOUND") });
  expect(() => controller.run(voters)).toThrow(new KafkaError("VOTER_NOT_FOUND"));
  expect(controller.image).toBe(image);
  expect(controller.run(creation("x")).lastOffset).toBe(image.offset + 2);
});

test("an operation without records fails if the uncommitted records it read are lost", async () => {
  const image = clusterOf(1);
  const lost = new KafkaError("NOT_CONTROLLER");
  const { controller } = setUp(image, { commit: () => Promise.reject(lost) });
  const first = controller.run(creation("x"));
  const again = controller.run(creation("x"));
  expect(again.response.map(({ errorCode }) => errorName(errorCode))).toEqual([
    "TOPIC_ALREADY_EXISTS",
  ]);
  expect(again.lastOffset).toBe(first.lastOffset);
  await expect(again.committed).rejects.toBe(lost);
  // After a new activation, operations depend on committed records only.
  controller.activate(5, image);
  await controller.run(() => ({ records: [], response: null })).committed;
});

test("a heartbeat without records does not wait for earlier records to commit", async () => {
  const image = clusterOf(1);
  const { controller } = setUp(image, { commit: () => new Promise(() => undefined) });
  controller.run(creation("x"));
  const { response, committed } = controller.run(heartbeat(image));
  expect(response).toMatchObject({ errorCode: 0, isFenced: false });
  await committed;
});

test("a paused controller rejects heartbeats once its leadership may have expired", () => {
  const image = clusterOf(1);
  const { controller } = setUp(image);
  const quorum = () => ({ ...CONTEXT.quorum(), leadsUntilMs: 3_000 });
  const beatAt = (nowMs: number) => () =>
    controller.run(heartbeat(image, { quorum, nowMs: () => nowMs })).response;
  expect(beatAt(2_999)()).toMatchObject({ errorCode: 0, isFenced: false });
  expect(beatAt(60_000)).toThrow(new KafkaError("NOT_CONTROLLER"));
});

test("losing all batches of an operation fails it without an unhandled rejection", async () => {
  const image = clusterOf(1);
  const commit = () => Promise.reject(new KafkaError("NOT_CONTROLLER"));
  const { controller } = setUp(image, { commit });
  const unhandled: unknown[] = [];
  const note = (reason: unknown) => unhandled.push(reason);
  process.on("unhandledRejection", note);
  const records = Array.from({ length: MAX_RECORDS_PER_REQUEST + 1 }, (_, index) =>
    metadataRecord("producerIds", { brokerId: 1, brokerEpoch: 1, nextProducerId: index + 1 }),
  );
  const { committed } = controller.run(() => ({ records, response: null }));
  await expect(committed).rejects.toThrow(new KafkaError("NOT_CONTROLLER"));
  await eventLoopTick();
  process.off("unhandledRejection", note);
  expect(unhandled).toEqual([]);
});

test("does not append a record that it cannot replay", () => {
  const { controller, errors } = setUp(clusterOf(1));
  const before = controller.image!.offset;
  const records = [metadataRecord("removeTopic", { topicId: uuid() })];
  expect(() => controller.run(() => ({ records, response: null }))).toThrow(KafkaError);
  expect(errors).toEqual([expect.stringContaining("existing topic")]);
  expect(
    controller.run((_image, nextOffset) => ({ records: [], response: nextOffset })),
  ).toMatchObject({
    response: before + 1,
  });
});

describe("an operation that violates an invariant", () => {
  const created = withTopics(
    clusterOf(1, 2, 3),
    topic("x", {
      assignments: [{ partitionIndex: 0, brokerIds: [1, 2, 3] }],
      configs: [{ name: "min.insync.replicas", value: "2" }],
    }),
  );
  const { topicId, partitions } = created.topicsByName.get("x")!;
  type Fields = Partial<PartitionImage>;
  const state = (fields: Fields) => partitionRecord(topicId, { ...partitions[0]!, ...fields });
  const on = (...replicas: number[]): Fields => ({
    replicas,
    directories: replicas.map(() => uuid()),
  });

  function expectRejected(
    image: MetadataImage,
    records: () => readonly Buffer[],
    violation: string,
  ) {
    const { controller, errors } = setUp(image);
    const run = () => controller.run(() => ({ records: records(), response: null }));
    expect(run).toThrow(KafkaError);
    expect(run).toThrow("violates an invariant");
    expect(errors).toEqual([expect.stringContaining(violation)]);
    expect(controller.image).toBe(image);
    expect(controller.run(creation("next")).lastOffset).toBe(image.offset + 2);
  }

  test.each<[violation: string, before: Fields, change: Fields]>([
    ["must have a replica", {}, on()],
    ["replicas must be distinct", {}, on(1, 2, 3, 3)],
    ["must have a directory", {}, { directories: [uuid()] }],
    ["only replicas can be added", {}, { addingReplicas: [4] }],
    ["both added and removed", {}, { addingReplicas: [3], removingReplicas: [3] }],
    ["candidates must be replicas", {}, { lastKnownElr: [4] }],
    ["must be disjoint", {}, { eligibleLeaderReplicas: [3] }],
    ["leader must be in the ISR", {}, { isr: [2, 3] }],
    ["must not overlap", {}, { lastKnownElr: [3] }],
    ["outside an ISR that can commit", {}, { isr: [1, 2], eligibleLeaderReplicas: [3] }],
    ["partition epoch must increase", {}, { partitionEpoch: 0 }],
    ["leader epoch must not decrease", { leaderEpoch: 2 }, { leaderEpoch: 1 }],
    ["a new leader must begin", {}, { leader: 2 }],
    ["removing a replica must begin", { isr: [1, 2] }, on(1, 2)],
    ["active broker may be elected", { ...on(1, 4), isr: [1, 4] }, { leader: 4, leaderEpoch: 1 }],
    ["active broker may join", on(1, 2, 3, 4), { isr: [1, 4] }],
    ["without a leader", { leader: -1, isr: [] }, { isr: [2] }],
    ["may join the ELR", { isr: [1] }, { eligibleLeaderReplicas: [2] }],
    ["may become a complete replica", { isr: [1] }, { completeReplicas: [2] }],
    [
      "new replicas must be in sync",
      { isr: [1, 2], addingReplicas: [3] },
      { ...on(1, 3), isr: [1], leaderEpoch: 1 },
    ],
    ["enough copies", { isr: [1, 2] }, { ...on(1, 3), isr: [1], leaderEpoch: 1 }],
  ])("is not appended, although it could be replayed: %s", (violation, before, change) => {
    const image = apply(created, [state(before)]);
    const records = [state({ ...before, partitionEpoch: 1, ...change })];
    expectRejected(image, () => records, violation);
    expect(apply(image, records).offset).toBe(image.offset + 1);
  });

  test("is rejected if it fences a leader, or assigns a wrong broker epoch", () => {
    const epoch = created.brokers.get(1)!.brokerEpoch;
    expectRejected(created, () => [metadataRecord("fenceBroker", { id: 1, epoch })], "leaderships");
    expectRejected(created, () => registerBroker(created, registration(4), 0).records, "offset");
  });

  test("is rejected if one of its own assertions fails", () => {
    expectRejected(created, () => must<Buffer[]>(null, "a planted bug"), "a planted bug");
  });
});
