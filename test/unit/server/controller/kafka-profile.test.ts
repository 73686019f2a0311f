import { describe, expect, test } from "vitest";
import {
  fenceDeadBroker,
  unfenceBroker,
} from "../../../../src/server/controller/fencing/operations.ts";
import { registerIncarnation } from "../../../../src/server/controller/broker-registration.ts";
import { RECOVERING } from "../../../../src/server/controller/core/leader-election.ts";
import { type MetadataImage, NO_LEADER } from "../../../../src/server/metadata/image.ts";
import { toLogConfig, TopicConfigs } from "../../../../src/server/metadata/topic-configs.ts";
import {
  clusterOf,
  registration,
  runOperations,
  topic,
  uuid,
  withTopics,
} from "./cluster-image.ts";

function configsOf(config: Readonly<Record<string, string>>): TopicConfigs {
  return new TopicConfigs((key) => config[key] ?? null);
}

const KAFKA = configsOf({ "holdfast.failure.handling": "kafka", "min.insync.replicas": "2" });
const IMAGE = withTopics(
  clusterOf(1, 2, 3),
  topic("x", { assignments: [{ partitionIndex: 0, brokerIds: [1, 2, 3] }] }),
);

const partitionIn = (image: MetadataImage) => image.topicsByName.get("x")!.partitions[0]!;

function expire(image: MetadataImage, brokerId: number, configs = KAFKA): MetadataImage {
  const broker = image.brokers.get(brokerId)!;
  return runOperations(image, (current) => fenceDeadBroker(current, broker, configs));
}

/** Registers a broker after a crash. It stays fenced. */
function register(
  image: MetadataImage,
  brokerId: number,
  hasSession: boolean,
  configs: TopicConfigs,
) {
  const { logDirs } = image.brokers.get(brokerId)!;
  const command = registration(brokerId, { logDirs, incarnationId: uuid() });
  const params = { nextOffset: image.offset + 1, hasSession, topicConfigs: configs };
  return runOperations(image, (current) => registerIncarnation(current, command, params));
}

function restartUncleanly(
  image: MetadataImage,
  brokerId: number,
  hasSession = false,
  configs = KAFKA,
) {
  const registered = register(image, brokerId, hasSession, configs);
  return runOperations(registered, (current) => unfenceBroker(current, brokerId, configs));
}

describe("with the kafka profile", () => {
  test("a crashed broker cannot register until its session expires or it is fenced", () => {
    expect(() => restartUncleanly(IMAGE, 1, true)).toThrow("Another broker is registered");
    expect(() => restartUncleanly(IMAGE, 1, false)).not.toThrow();
    expect(() => restartUncleanly(expire(IMAGE, 1), 1, true)).not.toThrow();
  });

  test("a partition that has a leader has no last known ELR", () => {
    expect(partitionIn(expire(IMAGE, 1))).toMatchObject({ leader: 2, lastKnownElr: [] });
  });

  test("after all replicas crash, the last leader is elected without waiting for the others", () => {
    let image = [1, 2, 3].reduce((current, id) => expire(current, id), IMAGE);
    image = restartUncleanly(image, 3);
    // Broker 2 is still in the ELR, and may have shut down cleanly.
    expect(partitionIn(image)).toMatchObject({ leader: NO_LEADER, lastKnownElr: [3] });
    expect(partitionIn(restartUncleanly(image, 2))).toMatchObject({
      leader: 3,
      isr: [3],
      lastKnownElr: [],
      leaderRecoveryState: RECOVERING,
    });
  });

  test("an unclean election does not wait for a last leader that is still starting", () => {
    const unclean = configsOf({
      "holdfast.failure.handling": "kafka",
      "unclean.leader.election.enable": "true",
    });
    const offline = [1, 2, 3].reduce((current, id) => expire(current, id, unclean), IMAGE);
    const image = register(offline, 3, false, unclean);
    expect(partitionIn(image)).toMatchObject({ eligibleLeaderReplicas: [], lastKnownElr: [3] });
    expect(partitionIn(restartUncleanly(image, 1, false, unclean))).toMatchObject({
      leader: 1,
      lastKnownElr: [],
      leaderRecoveryState: RECOVERING,
    });
  });

  test.each([
    [{}, { flushMs: 1_000, scheduledFlushMs: Infinity }],
    [{ "holdfast.failure.handling": "kafka" }, { flushMs: Infinity, scheduledFlushMs: 1_000 }],
  ])("flush.ms=1000 is left to the flush scheduler: %j gives %j", (config, expected) => {
    const configs = configsOf(config);
    const effective = configs.effective(new Map([["flush.ms", "1000"]]));
    expect(toLogConfig(effective, configs.flushScheduler)).toMatchObject(expected);
  });
});
