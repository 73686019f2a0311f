import { beforeEach, describe, expect, test } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import type { ActiveController } from "../../../../src/server/controller/core/active-controller.ts";
import { BrokerFencer } from "../../../../src/server/controller/fencing/broker-fencer.ts";
import { BrokerHeartbeatManager } from "../../../../src/server/controller/fencing/heartbeat-manager.ts";
import {
  registerBroker,
  registerController,
} from "../../../../src/server/controller/broker-registration.ts";
import {
  type ControllerResult,
  SUPPORTED_FEATURES,
} from "../../../../src/server/controller/core/controller.ts";
import { imageRecords } from "../../../../src/server/controller/image-records.ts";
import { updateFeatures } from "../../../../src/server/controller/update-features.ts";
import { shareVersionOf } from "../../../../src/server/metadata/image-queries.ts";
import { PeriodicTasks } from "../../../../src/server/controller/periodic-tasks.ts";
import {
  EMPTY_IMAGE,
  type FeatureRange,
  type MetadataImage,
} from "../../../../src/server/metadata/image.ts";
import {
  fenceDeadBroker,
  unfenceBroker,
} from "../../../../src/server/controller/fencing/operations.ts";
import { TopicConfigs } from "../../../../src/server/metadata/topic-configs.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import {
  apply,
  clusterOf,
  DEFAULTS,
  registration,
  runOperations,
  topic,
  uuid,
  withTopics,
} from "./cluster-image.ts";
import { CONTEXT } from "./fake-controller.ts";

const INTERVAL_MS = 500;
const SESSION_MS = 9_000;
const ELECTION_INTERVAL_MS = 5_000;
const NODE_ID = 4;
const VOTER = { nodeId: 5, directoryId: uuid(), endPoints: [] };

const IMAGE = withTopics(
  clusterOf(1, 2, 3, NODE_ID),
  topic("x", {
    assignments: [{ partitionIndex: 0, brokerIds: [1, 2, 3] }],
    configs: [{ name: "min.insync.replicas", value: "2" }],
  }),
);

describe("PeriodicTasks", () => {
  let image: MetadataImage;
  let clock: ManualClock;
  let heartbeatManager: BrokerHeartbeatManager;

  beforeEach(() => activate(IMAGE));

  /** Starts the tasks of a controller that has just become active. */
  function activate(
    initial: MetadataImage,
    sessionTimeoutMs = SESSION_MS,
    config: Readonly<Record<string, string>> = {},
  ): void {
    image = initial;
    clock = new ManualClock();
    heartbeatManager = new BrokerHeartbeatManager({ sessionTimeoutMs });
    const controller: Pick<ActiveController, "image" | "tryRun"> = {
      get image() {
        return image;
      },
      tryRun: <A>(decide: (image: MetadataImage) => ControllerResult<A>) => {
        const { records, response } = decide(image);
        image = apply(image, records);
        return response;
      },
    };
    const topicConfigs = new TopicConfigs((key) => config[key] ?? null);
    const shared = { heartbeatManager, clock, logger: SILENT_LOGGER, topicConfigs };
    const fencer = new BrokerFencer({ ...shared, controller }, { nodeId: NODE_ID });
    const tasks = new PeriodicTasks(
      {
        ...shared,
        controller: controller as ActiveController,
        raft: { quorum: { ...CONTEXT.quorum(), voters: [VOTER] } },
        fencer,
        fetchLogEnds: null,
        config: () => ({
          isAutoRebalanceEnabled: false,
          balanceIntervalMs: Infinity,
          electionIntervalMs: ELECTION_INTERVAL_MS,
          recoveryWaitMs: Infinity,
        }),
      },
      { nodeId: NODE_ID, bootstrapTransactionVersion: 2 },
    );
    tasks.start();
  }

  const partition = () => image.topicsByName.get("x")!.partitions[0]!;
  const incarnation = (brokerId: number) => {
    const { brokerEpoch } = image.brokers.get(brokerId)!;
    return { brokerId, brokerEpoch };
  };

  test.each([
    { stale: [1], leader: 2, leaderEpoch: 1 },
    { stale: [1, 2], leader: 3, leaderEpoch: 1 },
    { stale: [1, 2, 3], leader: 1, leaderEpoch: 0 },
  ])("broker $leader leads once brokers $stale have stale metadata", ({ stale, ...expected }) => {
    for (let elapsedMs = 0; elapsedMs <= SESSION_MS; elapsedMs += INTERVAL_MS) {
      expect(partition().leader).toBe(1);
      for (const brokerId of [1, 2, 3]) {
        const metadataOffset = stale.includes(brokerId) ? 0 : image.offset;
        heartbeatManager.touch({ ...incarnation(brokerId), metadataOffset }, image, clock.nowMs());
      }
      clock.advanceSync(INTERVAL_MS);
    }
    expect(partition()).toMatchObject(expected);
  });

  test("checks short sessions eight times per timeout, as Kafka does", () => {
    activate(IMAGE, 1_200);
    clock.advanceSync(1_199);
    expect(image.brokers.get(1)?.isFenced).toBe(false);
    clock.advanceSync(1 + 1_200 / 8);
    expect(image.brokers.get(1)?.isFenced).toBe(true);
  });

  test("a new active controller elects uncleanly only after the election interval", () => {
    const { topicConfigs } = DEFAULTS;
    const allFenced = [1, 2, 3].reduce(
      (before, id) =>
        runOperations(before, (now) => fenceDeadBroker(now, now.brokers.get(id)!, topicConfigs)),
      IMAGE,
    );
    const offline = runOperations(allFenced, (now) => unfenceBroker(now, 1, topicConfigs));
    activate(offline, SESSION_MS, { "unclean.leader.election.enable": "true" });
    clock.advanceSync(ELECTION_INTERVAL_MS - 1);
    expect(partition().leader).toBe(-1);
    clock.advanceSync(1);
    expect(partition().leader).toBe(1);
  });

  test("keeps min.insync.replicas candidates when all sessions expire together", () => {
    clock.advanceSync(SESSION_MS + INTERVAL_MS);
    expect(partition()).toMatchObject({ leader: -1, isr: [], eligibleLeaderReplicas: [2, 3] });
  });

  describe("in a cluster from before share.version", () => {
    const earlier = SUPPORTED_FEATURES.filter(({ name }) => name !== "share.version");
    const levels = [...IMAGE.features].filter(([name]) => name !== "share.version");
    const upgraded = { ...IMAGE, features: new Map(levels) };

    const broker = (features: readonly FeatureRange[]) => (now: MetadataImage) =>
      registerBroker(now, registration(7, { features }), now.offset + 1);
    const controller =
      (features: readonly FeatureRange[], controllerId = VOTER.nodeId) =>
      (now: MetadataImage) => {
        const endPoints = registration(controllerId).endPoints;
        return registerController(now, {
          controllerId,
          incarnationId: uuid(),
          endPoints,
          features,
        });
      };

    test.each([
      ["broker", broker],
      ["controller", controller],
    ])("enables share groups when the last %s has been upgraded", (_role, register) => {
      activate(runOperations(upgraded, register(earlier)));
      clock.advanceSync(INTERVAL_MS);
      expect(shareVersionOf(image)).toBe(0);
      image = runOperations(image, register(SUPPORTED_FEATURES));
      clock.advanceSync(INTERVAL_MS);
      expect(shareVersionOf(image)).toBe(2);
    });

    test("does not wait for a controller that has left the quorum", () => {
      activate(runOperations(upgraded, controller(earlier, 99)));
      clock.advanceSync(INTERVAL_MS);
      expect(shareVersionOf(image)).toBe(2);
    });

    test.each([0, 1])("keeps an operator's downgrade to %i, also through a snapshot", (level) => {
      activate(upgraded);
      clock.advanceSync(INTERVAL_MS);
      const updates = [
        {
          feature: "share.version",
          maxVersionLevel: level,
          upgradeType: "safe downgrade" as const,
        },
      ];
      const lowered = runOperations(image, (now) =>
        updateFeatures(now, { nodeId: NODE_ID, updates, validateOnly: false }),
      );
      activate(apply(EMPTY_IMAGE, [...imageRecords(lowered)]));
      clock.advanceSync(INTERVAL_MS);
      expect(shareVersionOf(image)).toBe(level);
    });
  });
});
