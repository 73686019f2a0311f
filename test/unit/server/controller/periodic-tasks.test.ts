import { beforeEach, describe, expect, test } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import type { ActiveController } from "../../../../src/server/controller/active-controller.ts";
import { BrokerFencer } from "../../../../src/server/controller/fencing/broker-fencer.ts";
import { BrokerHeartbeatManager } from "../../../../src/server/controller/fencing/heartbeat-manager.ts";
import type { ControllerResult } from "../../../../src/server/controller/controller.ts";
import { PeriodicTasks } from "../../../../src/server/controller/periodic-tasks.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { apply, clusterOf, DEFAULTS, topic, withTopics } from "./cluster-image.ts";

const INTERVAL_MS = 500;
const SESSION_MS = 9_000;
const NODE_ID = 4;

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

  beforeEach(() => {
    image = IMAGE;
    clock = new ManualClock();
    heartbeatManager = new BrokerHeartbeatManager({ sessionTimeoutMs: SESSION_MS });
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
    const { topicConfigs } = DEFAULTS;
    const shared = { heartbeatManager, clock, logger: SILENT_LOGGER, topicConfigs };
    const fencer = new BrokerFencer({ ...shared, controller }, { nodeId: NODE_ID });
    const tasks = new PeriodicTasks(
      {
        ...shared,
        controller: controller as ActiveController,
        fencer,
        fetchLogEnds: null,
        config: () => ({
          isAutoRebalanceEnabled: false,
          balanceIntervalMs: Infinity,
          electionIntervalMs: Infinity,
          recoveryWaitMs: Infinity,
        }),
      },
      { bootstrapTransactionVersion: 2 },
    );
    tasks.start();
  });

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

  test("keeps min.insync.replicas candidates when all sessions expire together", () => {
    clock.advanceSync(SESSION_MS + INTERVAL_MS);
    expect(partition()).toMatchObject({ leader: -1, isr: [], eligibleLeaderReplicas: [2, 3] });
  });
});
