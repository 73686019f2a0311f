import { fc } from "../../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import { KafkaError } from "../../../../../src/protocol/errors/kafka-error.ts";
import { alterConfigs } from "../../../../../src/server/controller/alter-configs.ts";
import { metadataRecord } from "../../../../../src/server/controller/core/controller.ts";
import {
  fenceBroker,
  fenceDeadBroker,
  takeDirectoriesOffline,
  unregisterBroker,
} from "../../../../../src/server/controller/fencing/operations.ts";
import {
  brokerHeartbeat,
  type HeartbeatCommand,
  type HeartbeatContext,
} from "../../../../../src/server/controller/fencing/heartbeat.ts";
import {
  type RegisterBrokerCommand,
  registerIncarnation,
} from "../../../../../src/server/controller/broker-registration.ts";
import { BrokerHeartbeatManager } from "../../../../../src/server/controller/fencing/heartbeat-manager.ts";
import {
  EMPTY_IMAGE,
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
} from "../../../../../src/server/metadata/image.ts";
import { UNRESTRICTED } from "../../../../../src/server/security/acl/access.ts";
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
} from "../cluster-image.ts";
import { CONFIG_RULES } from "../fake-controller.ts";

const { topicConfigs } = DEFAULTS;
const MIN_2 = [{ name: "min.insync.replicas", value: "2" }];
const UNCLEAN = [{ name: "unclean.leader.election.enable", value: "true" }];
const on = (...brokerIds: number[]) => ({ assignments: [{ partitionIndex: 0, brokerIds }] });
const IMAGE = withTopics(clusterOf(1, 2, 3), topic("x", { ...on(1, 2, 3), configs: MIN_2 }));

const partitionOf = (image: MetadataImage, name = "x") =>
  image.topicsByName.get(name)!.partitions[0]!;

function changed(image: MetadataImage, fields: Partial<PartitionImage>, name = "x"): MetadataImage {
  const { topicId } = image.topicsByName.get(name)!;
  return apply(image, [metadataRecord("partitionChange", { topicId, partitionId: 0, ...fields })]);
}

const fenced = (image: MetadataImage, ...brokerIds: number[]): MetadataImage =>
  runOperations(
    image,
    ...brokerIds.map((id) => (current: MetadataImage) => fenceBroker(current, id, topicConfigs)),
  );

const HEARTBEAT_MANAGER: HeartbeatContext["heartbeatManager"] = {
  isShutdownPropagated: () => true,
  fencingOffset: ({ offset }) => offset,
};

function heartbeat(
  image: MetadataImage,
  brokerId: number,
  over: Partial<HeartbeatCommand> = {},
  heartbeatManager: HeartbeatContext["heartbeatManager"] = HEARTBEAT_MANAGER,
) {
  const { records, response } = brokerHeartbeat(
    image,
    {
      brokerId,
      brokerEpoch: image.brokers.get(brokerId)!.brokerEpoch,
      currentMetadataOffset: image.offset,
      wantFence: false,
      wantShutDown: false,
      offlineLogDirs: [],
      ...over,
    },
    { heartbeatManager, topicConfigs },
  );
  return { response, records, image: apply(image, records) };
}

describe("fencing a broker", () => {
  test("keeps it fenced until it has applied its fencing, even as the log grows", () => {
    const heartbeatManager = new BrokerHeartbeatManager({ sessionTimeoutMs: 9_000 });
    const { brokerEpoch } = IMAGE.brokers.get(1)!;
    const isFencedAt = (image: MetadataImage, metadataOffset: number): boolean => {
      const after = heartbeat(
        image,
        1,
        { currentMetadataOffset: metadataOffset },
        heartbeatManager,
      );
      heartbeatManager.touch({ brokerId: 1, brokerEpoch, metadataOffset }, after.image, 0);
      return after.response.isFenced;
    };
    const deposed = fenced(IMAGE, 1);
    const later = fenced(deposed, 2);
    expect(isFencedAt(deposed, IMAGE.offset)).toBe(true);
    expect(isFencedAt(later, deposed.offset - 1)).toBe(true);
    expect(isFencedAt(later, deposed.offset)).toBe(false);
  });

  test("removes its leaderships and ISR memberships, with the fencing record last", () => {
    const { records } = fenceBroker(IMAGE, 1, topicConfigs);
    expect(decoded(records).map(({ kind }) => kind)).toEqual([
      "partitionChange",
      "brokerRegistrationChange",
    ]);
    const after = apply(IMAGE, records);
    expect(after.brokers.get(1)!.isFenced).toBe(true);
    expect(partitionOf(after)).toMatchObject({ leader: 2, isr: [2, 3], leaderEpoch: 1 });
    expect(fenceBroker(after, 1, topicConfigs).records).toEqual([]);
  });

  test("moves it to the ELR below min ISR, even as the last ISR member", () => {
    const two = fenced(IMAGE, 1, 2);
    expect(partitionOf(two)).toMatchObject({ leader: 3, isr: [3], eligibleLeaderReplicas: [2] });
    expect(partitionOf(fenced(two, 3))).toMatchObject({
      leader: NO_LEADER,
      isr: [],
      eligibleLeaderReplicas: [2, 3],
    });
  });

  test("keeps the ELR of a leaderless partition across a min.insync.replicas change", () => {
    const stranded = fenced(IMAGE, 1, 2, 3);
    expect(partitionOf(stranded).eligibleLeaderReplicas).toEqual([2, 3]);
    const operation = { name: "min.insync.replicas", operation: "SET", value: "1" } as const;
    const lowered = runOperations(stranded, (image) =>
      alterConfigs(
        image,
        {
          resources: [
            {
              resourceType: 2,
              resourceName: "x",
              change: { kind: "incremental", operations: [operation] },
            },
          ],
          validateOnly: false,
        },
        CONFIG_RULES,
        UNRESTRICTED,
      ),
    );
    expect(partitionOf(lowered).eligibleLeaderReplicas).toEqual([2, 3]);
    expect(partitionOf(heartbeat(lowered, 3).image)).toMatchObject({
      leader: 3,
      isr: [3],
      eligibleLeaderReplicas: [],
    });
  });

  test("keeps the last member in the ISR if ELR is disabled", () => {
    const off = { name: "eligible.leader.replicas.version", featureLevel: 0 };
    const image = fenced(apply(IMAGE, [metadataRecord("featureLevel", off)]), 1, 2, 3);
    expect(partitionOf(image)).toMatchObject({
      leader: NO_LEADER,
      isr: [3],
      eligibleLeaderReplicas: [],
    });
  });

  test("still elects an ELR member if ELR is disabled while the partition is offline", () => {
    const off = { name: "eligible.leader.replicas.version", featureLevel: 0 };
    const offline = apply(fenced(IMAGE, 1, 2, 3), [metadataRecord("featureLevel", off)]);
    const waiting = heartbeat(offline, 1).image;
    expect(partitionOf(waiting).leader).toBe(NO_LEADER);
    expect(partitionOf(heartbeat(waiting, 3).image)).toMatchObject({ leader: 3, isr: [3] });
  });

  test("keeps it a candidate if one request moves min ISR from the topic to the cluster", () => {
    const image = fenced(IMAGE, 3, 2);
    const replace = (...values: [string, string][]) =>
      ({ kind: "replace", values: new Map(values) }) as const;
    const resources = [
      { resourceType: 4, resourceName: "", change: replace(["min.insync.replicas", "2"]) },
      { resourceType: 2, resourceName: "x", change: replace() },
    ];
    const command = { resources, validateOnly: false };
    const { records } = alterConfigs(image, command, CONFIG_RULES, UNRESTRICTED);
    expect(partitionOf(apply(image, records))).toMatchObject({
      isr: [1],
      eligibleLeaderReplicas: [2],
    });
  });

  test("elects an out-of-sync replica only if unclean elections are enabled, and marks it as recovering", () => {
    const lagging = (configs: typeof UNCLEAN) => {
      const image = withTopics(IMAGE, topic("y", { ...on(1, 2), configs }));
      return partitionOf(fenced(changed(image, { isr: [1] }, "y"), 1), "y");
    };
    expect(lagging([])).toMatchObject({ leader: NO_LEADER, eligibleLeaderReplicas: [1] });
    expect(lagging(UNCLEAN)).toMatchObject({ leader: 2, isr: [2], leaderRecoveryState: 1 });
  });

  test("ignores a death report with a stale broker epoch", () => {
    const { brokerEpoch } = IMAGE.brokers.get(1)!;
    const now = { brokerId: 1, brokerEpoch };
    expect(fenceDeadBroker(IMAGE, now, topicConfigs).response).toBe(true);
    const old = { brokerId: 1, brokerEpoch: brokerEpoch - 1 };
    expect(fenceDeadBroker(IMAGE, old, topicConfigs)).toEqual({ records: [], response: false });
    expect(fenceDeadBroker(fenced(IMAGE, 1), now, topicConfigs).response).toBe(false);
  });
});

const fencedAsDead = (image: MetadataImage, ...brokerIds: number[]): MetadataImage =>
  runOperations(
    image,
    ...brokerIds.map((brokerId) => (current: MetadataImage) => {
      const { brokerEpoch } = current.brokers.get(brokerId)!;
      return fenceDeadBroker(current, { brokerId, brokerEpoch }, topicConfigs);
    }),
  );

/** Re-registers the broker after a crash and unfences it. */
function restartedUncleanly(image: MetadataImage, brokerId: number): MetadataImage {
  const { logDirs } = image.brokers.get(brokerId)!;
  const again = runOperations(image, (current) =>
    registerIncarnation(current, registration(brokerId, { logDirs }), {
      nextOffset: current.offset + 1,
      hasSession: false,
      topicConfigs,
    }),
  );
  return heartbeat(again, brokerId).image;
}

describe("brokers that die at the same time", () => {
  const withMin = (min: number, replicas = [1, 2, 3]) =>
    withTopics(
      clusterOf(1, 2, 3),
      topic("x", {
        ...on(...replicas),
        configs: [{ name: "min.insync.replicas", value: `${min}` }],
      }),
    );

  test("the last min.insync.replicas of them stay candidates, in any order of detection and restart", async () => {
    const ids = [1, 2, 3];
    const order = fc.shuffledSubarray(ids, { minLength: 3 });
    // A positive id means that the broker is detected as dead, a negative one that it restarts.
    const news = fc.shuffledSubarray([...ids, ...ids.map((id) => -id)], { minLength: 6 });
    await fc.assert(
      fc.property(news, order, fc.constantFrom(1, 2, 3), (steps, replicas, min) => {
        let image = withMin(min, replicas);
        for (const [index, step] of steps.entries()) {
          if (step < 0) image = restartedUncleanly(image, -step);
          else if (!steps.slice(0, index).includes(-step)) image = fencedAsDead(image, step);
        }
        const { leader, lastKnownElr } = partitionOf(image);
        const lastToLeave = [...new Set(steps.map(Math.abs))].slice(-min);
        expect(new Set(leader === NO_LEADER ? lastKnownElr : [leader])).toEqual(
          new Set(lastToLeave),
        );
      }),
    );
  });

  test.each([
    ["dead", fencedAsDead],
    ["restarted", restartedUncleanly],
  ])("a %s broker is no candidate while the ISR can commit without it", (_how, leave) => {
    expect(partitionOf(leave(withMin(2), 1))).toMatchObject({
      leader: 2,
      isr: [2, 3],
      lastKnownElr: [],
    });
  });
});

describe("BrokerHeartbeat", () => {
  test("unfences a broker only after it has applied its own registration", () => {
    const image = fenced(IMAGE, 1, 2, 3);
    const { brokerEpoch } = image.brokers.get(2)!;
    const early = heartbeat(image, 2, { currentMetadataOffset: brokerEpoch - 1 });
    expect(early.response).toEqual({ isCaughtUp: false, isFenced: true, shouldShutDown: false });
    expect(early.records).toEqual([]);
    const justRegistered = { ...HEARTBEAT_MANAGER, fencingOffset: () => brokerEpoch };
    const late = heartbeat(image, 2, { currentMetadataOffset: brokerEpoch }, justRegistered);
    expect(late.response).toEqual({ isCaughtUp: true, isFenced: false, shouldShutDown: false });
    expect(partitionOf(late.image)).toMatchObject({ leader: 2, isr: [2] });
    expect(partitionOf(late.image).eligibleLeaderReplicas).toEqual([3]);
  });

  test("rejects a stale broker epoch with Kafka's message", () => {
    const expected = IMAGE.brokers.get(1)!.brokerEpoch;
    expect(() => heartbeat(IMAGE, 1, { brokerEpoch: 999 })).toThrow(
      new KafkaError(
        "STALE_BROKER_EPOCH",
        `Expected broker epoch ${expected}, but got broker epoch 999`,
      ),
    );
  });

  test("keeps a broker fenced for as long as it sets wantFence", () => {
    const { image, response } = heartbeat(IMAGE, 1, { wantFence: true });
    expect(response.isFenced).toBe(true);
    expect(heartbeat(image, 1, { wantFence: true }).records).toEqual([]);
  });

  test("writes no records if nothing changes", () => {
    expect(heartbeat(IMAGE, 1)).toMatchObject({ records: [], response: { isFenced: false } });
  });
});

describe("controlled shutdown", () => {
  test("moves leaderships, and lets the broker stop once all brokers have applied that", () => {
    const waiting = { ...HEARTBEAT_MANAGER, isShutdownPropagated: () => false };
    const leaving = heartbeat(IMAGE, 1, { wantShutDown: true }, waiting);
    expect(leaving.response).toMatchObject({ isFenced: false, shouldShutDown: false });
    expect(partitionOf(leaving.image)).toMatchObject({ leader: 2, isr: [2, 3] });
    expect(leaving.image.brokers.get(1)).toMatchObject({
      isFenced: false,
      isInControlledShutdown: true,
    });
    const asked = heartbeat(leaving.image, 1, { wantShutDown: true }, waiting);
    expect(asked).toMatchObject({ records: [], response: { shouldShutDown: false } });
    const gone = heartbeat(leaving.image, 1, { wantShutDown: true });
    expect(gone.response).toMatchObject({ isFenced: true, shouldShutDown: true });
    expect(gone.image.brokers.get(1)!.isFenced).toBe(true);
  });

  test("keeps a leadership that cannot be moved until the broker stops", () => {
    const image = withTopics(IMAGE, topic("sole", on(1)));
    const leaving = heartbeat(image, 1, { wantShutDown: true });
    expect(partitionOf(leaving.image, "sole")).toMatchObject({ leader: 1, isr: [1] });
    expect(partitionOf(leaving.image).leader).toBe(2);
    const gone = heartbeat(leaving.image, 1, { wantShutDown: true });
    expect(gone.response.shouldShutDown).toBe(true);
    expect(partitionOf(gone.image, "sole")).toMatchObject({
      leader: NO_LEADER,
      eligibleLeaderReplicas: [1],
    });
  });

  test("never causes an unclean election, even if they are enabled", () => {
    const image = changed(
      withTopics(IMAGE, topic("y", { ...on(1, 2), configs: UNCLEAN })),
      { isr: [1] },
      "y",
    );
    const leaving = heartbeat(image, 1, { wantShutDown: true });
    expect(partitionOf(leaving.image, "y")).toMatchObject({ leader: 1, isr: [1] });
  });

  test("is granted immediately to a broker with no leadership to move", () => {
    expect(heartbeat(IMAGE, 3, { wantShutDown: true }).response.shouldShutDown).toBe(true);
  });

  test("is not undone by a delayed earlier heartbeat", () => {
    const leaving = heartbeat(IMAGE, 1, { wantShutDown: true });
    const stopped = fenced(leaving.image, 1);
    expect(heartbeat(stopped, 1)).toMatchObject({ records: [], response: { isFenced: true } });
  });
});

describe("a failed log directory", () => {
  const left = uuid();
  const right = uuid();
  const image = withTopics(
    runOperations(
      clusterOf(2),
      (current) =>
        registerIncarnation(current, registration(1, { logDirs: [left, right] }), {
          nextOffset: current.offset + 1,
          hasSession: false,
          topicConfigs,
        }),
      (current) => ({ records: heartbeat(current, 1).records, response: null }),
    ),
    topic("x", { ...on(1, 2), configs: MIN_2 }),
    topic("y", on(1, 2)),
  );
  const placed = changed(
    changed(image, { directories: [left, image.brokers.get(2)!.logDirs[0]!] }),
    { directories: [right, image.brokers.get(2)!.logDirs[0]!] },
    "y",
  );

  test("demotes only the replicas in that directory", () => {
    const after = heartbeat(placed, 1, { offlineLogDirs: [left] }).image;
    expect(partitionOf(after)).toMatchObject({ leader: 2, isr: [2], lastKnownElr: [1] });
    expect(partitionOf(after, "y")).toBe(partitionOf(placed, "y"));
    expect(after.brokers.get(1)!.logDirs).toEqual([right]);
    expect(heartbeat(after, 1, { offlineLogDirs: [left] }).records).toEqual([]);
  });

  test("fences the broker if it was the last one", () => {
    const command = { brokerId: 1, directoryIds: [left, right] };
    const after = apply(placed, takeDirectoriesOffline(placed, command, topicConfigs));
    expect(after.brokers.get(1)!.isFenced).toBe(true);
    expect(partitionOf(after, "y").leader).toBe(2);
  });
});

describe("BrokerRegistration", () => {
  const params = { nextOffset: 100, hasSession: false, topicConfigs };
  const register = (command: RegisterBrokerCommand, over: Partial<typeof params> = {}) =>
    registerIncarnation(IMAGE, command, { ...params, ...over });
  const known = IMAGE.brokers.get(1)!;

  test("rejects a duplicate id while the old session lasts, unless the new process holds its directory", () => {
    const wiped = registration(1);
    expect(() => register(wiped, { hasSession: true })).toThrow(
      new KafkaError(
        "DUPLICATE_BROKER_REGISTRATION",
        "Another broker is registered with that broker id. If the broker was recently restarted " +
          "this should self-resolve once the heartbeat manager expires the broker's session.",
      ),
    );
    expect(register(wiped).response).toEqual({ brokerEpoch: 100, isClean: false });
    const again = registration(1, { logDirs: known.logDirs });
    expect(register(again, { hasSession: true }).response).toMatchObject({
      brokerEpoch: 100,
      isClean: false,
    });
  });

  test.each<[string, Partial<RegisterBrokerCommand>, string]>([
    ["no directory", { logDirs: [] }, "No directories specified in request"],
    [
      "a directory twice",
      { logDirs: [known.logDirs[0]!, known.logDirs[0]!] },
      "Duplicate directory ID in request",
    ],
    [
      "another broker's directory",
      { logDirs: IMAGE.brokers.get(2)!.logDirs },
      `Broker 2 is already registered with directory ${IMAGE.brokers.get(2)!.logDirs[0]!}`,
    ],
  ])("rejects a registration with %s", (_what, over, message) => {
    expect(() => register(registration(4, over))).toThrow(
      new KafkaError("INVALID_REGISTRATION", message),
    );
  });

  test("rejects a broker that does not support the finalized metadata.version", () => {
    const features = [{ name: "metadata.version", minVersion: 1, maxVersion: 29 }];
    expect(() => register(registration(4, { features }))).toThrow(
      "Unable to register because the broker does not support finalized version 30 of " +
        "metadata.version. The broker wants a version between 1 and 29, inclusive.",
    );
  });

  test("moves the leaderships of a cleanly restarted broker where possible, and keeps the rest", () => {
    const image = withTopics(IMAGE, topic("sole", on(1)));
    const command = registration(1, {
      logDirs: known.logDirs,
      previousBrokerEpoch: known.brokerEpoch,
    });
    const { records, response } = registerIncarnation(image, command, {
      ...params,
      nextOffset: image.offset + 1,
    });
    expect(response).toMatchObject({ isClean: true });
    const after = apply(image, records);
    expect(partitionOf(after)).toMatchObject({ leader: 2, isr: [2, 3], lastKnownElr: [] });
    expect(partitionOf(after, "sole")).toEqual(partitionOf(image, "sole"));
  });

  test("removes the leaderships of a cleanly restarted broker that dies before its first heartbeat", () => {
    const image = changed(IMAGE, { isr: [1], eligibleLeaderReplicas: [2] });
    const { logDirs, brokerEpoch: previousBrokerEpoch } = known;
    const command = registration(1, { logDirs, previousBrokerEpoch });
    const registered = runOperations(image, (current) =>
      registerIncarnation(current, command, { ...params, nextOffset: current.offset + 1 }),
    );
    expect(partitionOf(registered)).toEqual(partitionOf(image));
    const heartbeatManager = new BrokerHeartbeatManager({ sessionTimeoutMs: 9000 });
    heartbeatManager.reset(registered, 0);
    const [dead] = heartbeatManager.expiredSessions(9000);
    expect(dead).toEqual({ brokerId: 1, brokerEpoch: registered.brokers.get(1)!.brokerEpoch });
    expect(partitionOf(fencedAsDead(registered, 1))).toMatchObject({
      leader: 2,
      isr: [2],
      eligibleLeaderReplicas: [1],
    });
  });

  test("returns the same broker epoch when the same incarnation retries", () => {
    const { logDirs, brokerEpoch: previousBrokerEpoch } = known;
    const command = registration(1, { logDirs, previousBrokerEpoch });
    const decision = (image: MetadataImage) =>
      registerIncarnation(image, command, { ...params, nextOffset: image.offset + 1 });
    const once = runOperations(IMAGE, decision);
    const { brokerEpoch } = once.brokers.get(1)!;
    for (const image of [once, heartbeat(once, 1).image]) {
      expect(decision(image)).toMatchObject({ records: [], response: { brokerEpoch } });
    }
  });

  test("registers again on a retry if the first attempt spanned several batches", () => {
    const assignments = Array.from({ length: 9_999 }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds: [1],
    }));
    const image = withTopics(IMAGE, topic("many", { assignments }));
    const command = registration(1, { logDirs: known.logDirs });
    const decision = (current: MetadataImage) =>
      registerIncarnation(current, command, { ...params, nextOffset: current.offset + 1 });
    const begun = apply(image, decision(image).records.slice(0, 1));
    expect(decision(begun).records).toHaveLength(10_001);
  });

  test("uses the record's offset as the broker epoch of the first broker", () => {
    const { response, records } = registerIncarnation(EMPTY_IMAGE, registration(1), params);
    expect(response).toEqual({ brokerEpoch: 100, isClean: true });
    expect(decoded(records).map(({ kind }) => kind)).toEqual(["registerBroker"]);
  });
});

describe("UnregisterBroker", () => {
  test("removes the broker and moves its replicas to the last known ELR", () => {
    const image = runOperations(fenced(IMAGE, 1, 2), (current) =>
      unregisterBroker(current, 2, topicConfigs),
    );
    expect(image.brokers.has(2)).toBe(false);
    expect(partitionOf(image)).toMatchObject({ leader: 3, isr: [3], lastKnownElr: [2] });
    expect(partitionOf(image).eligibleLeaderReplicas).toEqual([]);
  });

  test("rejects an unknown broker", () => {
    expect(() => unregisterBroker(IMAGE, 9, topicConfigs)).toThrow(
      new KafkaError("BROKER_ID_NOT_REGISTERED", "Broker ID 9 is not currently registered"),
    );
  });
});

describe("BrokerHeartbeatManager", () => {
  const heartbeatManager = () => new BrokerHeartbeatManager({ sessionTimeoutMs: 9000 });
  const of = (brokerId: number) => {
    const { brokerEpoch } = IMAGE.brokers.get(brokerId)!;
    return { brokerId, brokerEpoch };
  };

  test("gives every broker a full session on a new active controller", () => {
    const known = heartbeatManager();
    known.reset(IMAGE, 1000);
    expect(known.expiredSessions(9999)).toEqual([]);
    expect(known.expiredSessions(10_000)).toEqual([of(1), of(2), of(3)]);
  });

  test("renews a session only for the incarnation that sent the heartbeat", () => {
    const known = heartbeatManager();
    known.reset(IMAGE, 0);
    known.touch({ ...of(1), metadataOffset: 5 }, IMAGE, 4000);
    const old = { brokerId: 2, brokerEpoch: of(2).brokerEpoch - 1 };
    known.touch({ ...old, metadataOffset: 5 }, IMAGE, 4000);
    expect(known.expiredSessions(9000)).toEqual([of(2), of(3)]);
    expect(known.hasValidSession(of(1), 12_999)).toBe(true);
    expect(known.hasValidSession(of(1), 13_000)).toBe(false);
    expect(known.hasValidSession(old, 0)).toBe(false);
    known.endSession(of(2));
    expect(known.expiredSessions(9000)).toEqual([of(3)]);
  });

  test("reports a shutdown as propagated once all active brokers have applied it", () => {
    const known = heartbeatManager();
    const leaving = heartbeat(IMAGE, 1, { wantShutDown: true }).image;
    for (const id of [1, 2, 3]) known.touch({ ...of(id), metadataOffset: IMAGE.offset }, IMAGE, 0);
    known.touch({ ...of(1), metadataOffset: IMAGE.offset }, leaving, 0);
    expect(known.isShutdownPropagated(leaving, 1)).toBe(false);
    known.touch({ ...of(2), metadataOffset: leaving.offset }, leaving, 0);
    expect(known.isShutdownPropagated(leaving, 1)).toBe(false);
    known.touch({ ...of(3), metadataOffset: leaving.offset }, leaving, 0);
    expect(known.isShutdownPropagated(leaving, 1)).toBe(true);
  });
});
