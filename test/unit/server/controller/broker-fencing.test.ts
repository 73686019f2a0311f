import { fc } from "../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { alterConfigs } from "../../../../src/server/controller/alter-configs.ts";
import { metadataRecord } from "../../../../src/server/controller/controller.ts";
import {
  fenceBroker,
  fenceDeadBroker,
  clearDeadFromLastKnownElr,
  takeDirectoriesOffline,
  unregisterBroker,
} from "../../../../src/server/controller/broker-fencing.ts";
import {
  brokerHeartbeat,
  type HeartbeatCommand,
  type HeartbeatContext,
} from "../../../../src/server/controller/broker-heartbeat.ts";
import {
  type RegisterBrokerCommand,
  registerIncarnation,
} from "../../../../src/server/controller/broker-registration.ts";
import { BrokerSessions } from "../../../../src/server/controller/broker-sessions.ts";
import {
  EMPTY_IMAGE,
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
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
import { CONFIG_RULES } from "./fake-controller.ts";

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

const SESSIONS: HeartbeatContext["sessions"] = {
  isShutdownPropagated: () => true,
  fencingOffset: ({ offset }) => offset,
};

function heartbeat(
  image: MetadataImage,
  brokerId: number,
  over: Partial<HeartbeatCommand> = {},
  sessions: HeartbeatContext["sessions"] = SESSIONS,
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
    { sessions, topicConfigs },
  );
  return { answer: response, records, image: apply(image, records) };
}

describe("a broker that is fenced", () => {
  test("R15: stays so until it knows that, whatever else is decided meanwhile", () => {
    const sessions = new BrokerSessions({ sessionTimeoutMs: 9_000 });
    const { brokerEpoch } = IMAGE.brokers.get(1)!;
    const isFencedAt = (image: MetadataImage, metadataOffset: number): boolean => {
      const after = heartbeat(image, 1, { currentMetadataOffset: metadataOffset }, sessions);
      sessions.touch({ brokerId: 1, brokerEpoch, metadataOffset }, after.image, 0);
      return after.answer.isFenced;
    };
    const deposed = fenced(IMAGE, 1);
    const later = fenced(deposed, 2);
    expect(isFencedAt(deposed, IMAGE.offset)).toBe(true);
    expect(isFencedAt(later, deposed.offset - 1)).toBe(true);
    expect(isFencedAt(later, deposed.offset)).toBe(false);
  });

  test("leads nothing and is in no ISR; the fencing itself comes last", () => {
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

  test("KIP-966: below min.insync.replicas who leaves the ISR stays eligible, the last one too", () => {
    const two = fenced(IMAGE, 1, 2);
    expect(partitionOf(two)).toMatchObject({ leader: 3, isr: [3], eligibleLeaderReplicas: [2] });
    expect(partitionOf(fenced(two, 3))).toMatchObject({
      leader: NO_LEADER,
      isr: [],
      eligibleLeaderReplicas: [2, 3],
    });
  });

  test("R6: min.insync.replicas changes, and a leaderless partition keeps who is eligible till one leads", () => {
    const stranded = fenced(IMAGE, 1, 2, 3);
    expect(partitionOf(stranded).eligibleLeaderReplicas).toEqual([2, 3]);
    const operation = { name: "min.insync.replicas", operation: "SET", value: "1" } as const;
    const lowered = runOperations(stranded, (image) =>
      alterConfigs(
        image,
        {
          resources: [
            {
              ...{ resourceType: 2, resourceName: "x" },
              change: { kind: "incremental", operations: [operation] },
            },
          ],
          validateOnly: false,
        },
        CONFIG_RULES,
      ),
    );
    expect(partitionOf(lowered).eligibleLeaderReplicas).toEqual([2, 3]);
    expect(partitionOf(heartbeat(lowered, 3).image)).toMatchObject({
      ...{ leader: 3, isr: [3], eligibleLeaderReplicas: [] },
    });
  });

  test("without the feature of ELR the last member stays in the ISR, as in Kafka before it", () => {
    const off = { name: "eligible.leader.replicas.version", featureLevel: 0 };
    const image = fenced(apply(IMAGE, [metadataRecord("featureLevel", off)]), 1, 2, 3);
    expect(partitionOf(image)).toMatchObject({
      leader: NO_LEADER,
      isr: [3],
      eligibleLeaderReplicas: [],
    });
  });

  test("R-18: one that may lack records leads only where that is enabled, and is marked", () => {
    const lagging = (configs: typeof UNCLEAN) => {
      const image = withTopics(IMAGE, topic("y", { ...on(1, 2), configs }));
      return partitionOf(fenced(changed(image, { isr: [1] }, "y"), 1), "y");
    };
    expect(lagging([])).toMatchObject({ leader: NO_LEADER, eligibleLeaderReplicas: [1] });
    expect(lagging(UNCLEAN)).toMatchObject({ leader: 2, isr: [2], leaderRecoveryState: 1 });
  });

  test("R16: only the incarnation that is known to be gone is fenced", () => {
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
      ...{ nextOffset: current.offset + 1, hasSession: false, topicConfigs },
    }),
  );
  return heartbeat(again, brokerId).image;
}

describe("R11: brokers that died together", () => {
  const withMin = (min: number, replicas = [1, 2, 3]) =>
    withTopics(
      clusterOf(1, 2, 3),
      topic("x", {
        ...on(...replicas),
        configs: [{ name: "min.insync.replicas", value: `${min}` }],
      }),
    );

  test("and are found one after the other: the first is asked for its log as well", () => {
    // Broker 2 returns first. Broker 1 is then detected as dead while broker 3 still appears alive.
    const first = fencedAsDead(restartedUncleanly(withMin(1), 2), 1);
    expect(partitionOf(first)).toMatchObject({ leader: 3, isr: [3], lastKnownElr: [2, 1] });
    const all = restartedUncleanly(restartedUncleanly(fencedAsDead(first, 3), 3), 1);
    expect(partitionOf(all)).toMatchObject({ leader: NO_LEADER, isr: [], lastKnownElr: [2, 1, 3] });
  });

  test("are all asked, in whatever order they are found dead and come back", () => {
    const ids = [1, 2, 3];
    const order = fc.shuffledSubarray(ids, { minLength: 3 });
    // A positive id means that the broker is detected as dead, a negative one that it restarts.
    const news = fc.shuffledSubarray([...ids, ...ids.map((id) => -id)], { minLength: 6 });
    fc.assert(
      fc.property(news, order, fc.constantFrom(1, 2, 3), (steps, replicas, min) => {
        let image = withMin(min, replicas);
        for (const [index, step] of steps.entries()) {
          if (step < 0) image = restartedUncleanly(image, -step);
          else if (!steps.slice(0, index).includes(-step)) image = fencedAsDead(image, step);
        }
        const { leader, lastKnownElr } = partitionOf(image);
        expect([leader, [...lastKnownElr].sort()]).toEqual([NO_LEADER, ids]);
      }),
    );
  });

  test("a dead one is forgotten when those who go on without it were heard of", () => {
    const one = fencedAsDead(withMin(2), 1);
    expect(partitionOf(one)).toMatchObject({ leader: 2, isr: [2, 3], lastKnownElr: [1] });
    const settled = runOperations(one, (image) => clearDeadFromLastKnownElr(image, topicConfigs));
    expect(partitionOf(settled)).toMatchObject({ leader: 2, isr: [2, 3], lastKnownElr: [] });
    expect(clearDeadFromLastKnownElr(settled, topicConfigs)).toEqual({ records: [], response: 0 });
  });

  test.each<[string, (image: MetadataImage) => MetadataImage]>([
    ["it is back, and its leader will say", (image) => restartedUncleanly(image, 1)],
    ["nobody leads", (image) => fencedAsDead(image, 2, 3)],
    ["the leader may lack something itself", (image) => changed(image, { leaderRecoveryState: 1 })],
  ])("a dead one is not forgotten while %s", (_why, then) => {
    const image = then(fencedAsDead(withMin(1), 1));
    expect(partitionOf(image).lastKnownElr).toContain(1);
    expect(clearDeadFromLastKnownElr(image, topicConfigs).records).toEqual([]);
  });
});

describe("a heartbeat", () => {
  test("R5: lets a broker lead only when it has applied its own registration", () => {
    const image = fenced(IMAGE, 1, 2, 3);
    const { brokerEpoch } = image.brokers.get(2)!;
    const early = heartbeat(image, 2, { currentMetadataOffset: brokerEpoch - 1 });
    expect(early.answer).toEqual({ isCaughtUp: false, isFenced: true, shouldShutDown: false });
    expect(early.records).toEqual([]);
    const justRegistered = { ...SESSIONS, fencingOffset: () => brokerEpoch };
    const late = heartbeat(image, 2, { currentMetadataOffset: brokerEpoch }, justRegistered);
    expect(late.answer).toEqual({ isCaughtUp: true, isFenced: false, shouldShutDown: false });
    expect(partitionOf(late.image)).toMatchObject({ leader: 2, isr: [2] });
    expect(partitionOf(late.image).eligibleLeaderReplicas).toEqual([3]);
  });

  test("of an incarnation that is not registered is refused in Kafka's words", () => {
    const expected = IMAGE.brokers.get(1)!.brokerEpoch;
    expect(() => heartbeat(IMAGE, 1, { brokerEpoch: 999 })).toThrow(
      new KafkaError(
        "STALE_BROKER_EPOCH",
        `Expected broker epoch ${expected}, but got broker epoch 999`,
      ),
    );
  });

  test("that wants to be fenced is fenced, and stays so while it wants it", () => {
    const { image, answer: response } = heartbeat(IMAGE, 1, { wantFence: true });
    expect(response.isFenced).toBe(true);
    expect(heartbeat(image, 1, { wantFence: true }).records).toEqual([]);
  });

  test("that changes nothing writes nothing", () => {
    expect(heartbeat(IMAGE, 1)).toMatchObject({ records: [], answer: { isFenced: false } });
  });
});

describe("a controlled shutdown", () => {
  test("moves what others can lead, then lets the broker go when all know of it", () => {
    const waiting = { ...SESSIONS, isShutdownPropagated: () => false };
    const leaving = heartbeat(IMAGE, 1, { wantShutDown: true }, waiting);
    expect(leaving.answer).toMatchObject({ isFenced: false, shouldShutDown: false });
    expect(partitionOf(leaving.image)).toMatchObject({ leader: 2, isr: [2, 3] });
    expect(leaving.image.brokers.get(1)).toMatchObject({
      isFenced: false,
      isInControlledShutdown: true,
    });
    const asked = heartbeat(leaving.image, 1, { wantShutDown: true }, waiting);
    expect(asked).toMatchObject({ records: [], answer: { shouldShutDown: false } });
    const gone = heartbeat(leaving.image, 1, { wantShutDown: true });
    expect(gone.answer).toMatchObject({ isFenced: true, shouldShutDown: true });
    expect(gone.image.brokers.get(1)!.isFenced).toBe(true);
  });

  test("keeps what nobody else can lead until it is let go", () => {
    const image = withTopics(IMAGE, topic("sole", on(1)));
    const leaving = heartbeat(image, 1, { wantShutDown: true });
    expect(partitionOf(leaving.image, "sole")).toMatchObject({ leader: 1, isr: [1] });
    expect(partitionOf(leaving.image).leader).toBe(2);
    const gone = heartbeat(leaving.image, 1, { wantShutDown: true });
    expect(gone.answer.shouldShutDown).toBe(true);
    expect(partitionOf(gone.image, "sole")).toMatchObject({
      leader: NO_LEADER,
      eligibleLeaderReplicas: [1],
    });
  });

  test("never gives a partition to who may lack records, even where that is enabled", () => {
    const image = changed(
      withTopics(IMAGE, topic("y", { ...on(1, 2), configs: UNCLEAN })),
      { isr: [1] },
      "y",
    );
    const leaving = heartbeat(image, 1, { wantShutDown: true });
    expect(partitionOf(leaving.image, "y")).toMatchObject({ leader: 1, isr: [1] });
  });

  test("of who leads nothing for others is granted at once", () => {
    expect(heartbeat(IMAGE, 3, { wantShutDown: true }).answer.shouldShutDown).toBe(true);
  });

  test("is not taken back by a heartbeat that was sent before it", () => {
    const leaving = heartbeat(IMAGE, 1, { wantShutDown: true });
    const stopped = fenced(leaving.image, 1);
    expect(heartbeat(stopped, 1)).toMatchObject({ records: [], answer: { isFenced: true } });
  });
});

describe("R9: a directory that fails", () => {
  const [left, right] = [uuid(), uuid()];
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
    topic("x", on(1, 2)),
    topic("y", on(1, 2)),
  );
  const placed = changed(
    changed(image, { directories: [left, image.brokers.get(2)!.logDirs[0]!] }),
    { directories: [right, image.brokers.get(2)!.logDirs[0]!] },
    "y",
  );

  test("takes its replicas out of ISR and ELR, and its leaderships to others; the rest goes on", () => {
    const after = heartbeat(placed, 1, { offlineLogDirs: [left] }).image;
    expect(partitionOf(after)).toMatchObject({ leader: 2, isr: [2], lastKnownElr: [1] });
    expect(partitionOf(after, "y")).toBe(partitionOf(placed, "y"));
    expect(after.brokers.get(1)!.logDirs).toEqual([right]);
    expect(heartbeat(after, 1, { offlineLogDirs: [left] }).records).toEqual([]);
  });

  test("and is the last one fences the broker", () => {
    const command = { brokerId: 1, directoryIds: [left, right] };
    const after = apply(placed, takeDirectoriesOffline(placed, command, topicConfigs));
    expect(after.brokers.get(1)!.isFenced).toBe(true);
    expect(partitionOf(after, "y").leader).toBe(2);
  });
});

describe("a registration among others", () => {
  const params = { nextOffset: 100, hasSession: false, topicConfigs };
  const register = (command: RegisterBrokerCommand, over: Partial<typeof params> = {}) =>
    registerIncarnation(IMAGE, command, { ...params, ...over });
  const known = IMAGE.brokers.get(1)!;

  test("R5: the id is taken while the old session lasts, unless its directory is held", () => {
    const wiped = registration(1);
    expect(() => register(wiped, { hasSession: true })).toThrow(
      new KafkaError(
        "DUPLICATE_BROKER_REGISTRATION",
        "Another broker is registered with that broker id. If the broker was recently restarted " +
          "this should self-resolve once the heartbeat manager expires the broker's session.",
      ),
    );
    expect(register(wiped).response.lostReplicas).toEqual(["x-0"]);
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
  ])("with %s is refused", (_what, over, message) => {
    expect(() => register(registration(4, over))).toThrow(
      new KafkaError("INVALID_REGISTRATION", message),
    );
  });

  test("of who cannot read what the cluster writes is refused", () => {
    const features = [{ name: "metadata.version", minVersion: 1, maxVersion: 29 }];
    expect(() => register(registration(4, { features }))).toThrow(
      "Unable to register because the broker does not support finalized version 30 of " +
        "metadata.version. The broker wants a version between 1 and 29, inclusive.",
    );
  });

  test("a clean one that nobody had fenced hands over what others can lead, and keeps the rest", () => {
    const image = withTopics(IMAGE, topic("sole", on(1)));
    const command = registration(1, {
      logDirs: known.logDirs,
      previousBrokerEpoch: known.brokerEpoch,
    });
    const { records, response } = registerIncarnation(image, command, {
      ...params,
      nextOffset: image.offset + 1,
    });
    expect(response).toMatchObject({ isClean: true, lostReplicas: [] });
    const after = apply(image, records);
    expect(partitionOf(after)).toMatchObject({ leader: 2, isr: [2, 3], lastKnownElr: [] });
    expect(partitionOf(after, "sole")).toEqual(partitionOf(image, "sole"));
  });

  test("a clean one that dies before its first heartbeat leads nothing when its session has ended", () => {
    const image = changed(IMAGE, { isr: [1], eligibleLeaderReplicas: [2] });
    const { logDirs, brokerEpoch: previousBrokerEpoch } = known;
    const command = registration(1, { logDirs, previousBrokerEpoch });
    const registered = runOperations(image, (current) =>
      registerIncarnation(current, command, { ...params, nextOffset: current.offset + 1 }),
    );
    expect(partitionOf(registered)).toEqual(partitionOf(image));
    const sessions = new BrokerSessions({ sessionTimeoutMs: 9000 });
    sessions.reset(registered, 0);
    const [dead] = sessions.expired(9000);
    expect(dead).toEqual({ brokerId: 1, brokerEpoch: registered.brokers.get(1)!.brokerEpoch });
    expect(partitionOf(fencedAsDead(registered, 1))).toMatchObject({
      ...{ leader: 2, isr: [2], eligibleLeaderReplicas: [1] },
    });
  });

  test("asked again by the same incarnation is known, and as clean as it was", () => {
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

  test("asked again by who has so many replicas that part of it may be missing, is done again", () => {
    const assignments = Array.from({ length: 9_999 }, (_, partitionIndex) => ({
      ...{ partitionIndex, brokerIds: [1] },
    }));
    const image = withTopics(IMAGE, topic("many", { assignments }));
    const command = registration(1, { logDirs: known.logDirs });
    const decision = (current: MetadataImage) =>
      registerIncarnation(current, command, { ...params, nextOffset: current.offset + 1 });
    const begun = apply(image, decision(image).records.slice(0, 1));
    expect(decision(begun).records).toHaveLength(10_001);
  });

  test("K16: of the very first broker has the offset of its record, whatever is before it", () => {
    const { response, records } = registerIncarnation(EMPTY_IMAGE, registration(1), params);
    expect(response).toEqual({ brokerEpoch: 100, isClean: true, lostReplicas: [] });
    expect(decoded(records).map(({ kind }) => kind)).toEqual(["registerBroker"]);
  });
});

describe("a broker that is unregistered", () => {
  test("is gone, and what it had is asked for before anybody else leads in its place (R11)", () => {
    const image = runOperations(fenced(IMAGE, 1, 2), (current) =>
      unregisterBroker(current, 2, topicConfigs),
    );
    expect(image.brokers.has(2)).toBe(false);
    expect(partitionOf(image)).toMatchObject({ leader: 3, isr: [3], lastKnownElr: [2] });
    expect(partitionOf(image).eligibleLeaderReplicas).toEqual([]);
  });

  test("that nobody knows is refused", () => {
    expect(() => unregisterBroker(IMAGE, 9, topicConfigs)).toThrow(
      new KafkaError("BROKER_ID_NOT_REGISTERED", "Broker ID 9 is not currently registered"),
    );
  });
});

describe("sessions", () => {
  const sessions = () => new BrokerSessions({ sessionTimeoutMs: 9000 });
  const of = (brokerId: number) => {
    const { brokerEpoch } = IMAGE.brokers.get(brokerId)!;
    return { brokerId, brokerEpoch };
  };

  test("a new active controller gives every broker its full time", () => {
    const known = sessions();
    known.reset(IMAGE, 1000);
    expect(known.expired(9999)).toEqual([]);
    expect(known.expired(10_000)).toEqual([of(1), of(2), of(3)]);
    expect(known.nextDeadlineMs()).toBe(10_000);
  });

  test("a heartbeat begins the time anew, for the incarnation that sent it", () => {
    const known = sessions();
    known.reset(IMAGE, 0);
    known.touch({ ...of(1), metadataOffset: 5 }, IMAGE, 4000);
    const old = { brokerId: 2, brokerEpoch: of(2).brokerEpoch - 1 };
    known.touch({ ...old, metadataOffset: 5 }, IMAGE, 4000);
    expect(known.expired(9000)).toEqual([of(2), of(3)]);
    expect(known.has(of(1), 12_999)).toBe(true);
    expect(known.has(of(1), 13_000)).toBe(false);
    expect(known.has(old, 0)).toBe(false);
    known.end(of(2));
    expect(known.expired(9000)).toEqual([of(3)]);
  });

  test("a broker may stop when all that clients are sent to have applied what it handed over", () => {
    const known = sessions();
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
