import { describe, expect, test, vi } from "vitest";
import { ZERO_UUID } from "../../../../src/base/ids.ts";
import { InvariantError } from "../../../../src/base/assert.ts";
import { eventLoopTick } from "../../../../src/base/clock.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { MailboxClosedError } from "../../../../src/base/mailbox.ts";
import { metadataRecord } from "../../../../src/server/controller/core/controller.ts";
import { deleteTopics } from "../../../../src/server/controller/delete-topics.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import { ImageBuilder, deltaFromEmpty } from "../../../../src/server/metadata/image-builder.ts";
import { BrokerMetadataPublisher } from "../../../../src/server/lifecycle/publisher.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { clusterOf, DEFAULTS, topic, uuid, withTopics } from "../controller/cluster-image.ts";
import { RecordingHost } from "./sim-node.ts";

const on = (...brokerIds: number[]) => ({
  assignments: brokerIds.map((brokerId, partitionIndex) => ({
    partitionIndex,
    brokerIds: [brokerId],
  })),
});

const IMAGE = withTopics(
  clusterOf(1, 2),
  topic("mine", on(1)),
  topic("both", on(1, 2)),
  topic("__consumer_offsets", on(1)),
);

function publisherFor(host: RecordingHost, concurrency = 32, clock = new ManualClock()) {
  const { topicConfigs } = DEFAULTS;
  return new BrokerMetadataPublisher(
    {
      replicas: host,
      coordinators: new Map([["__consumer_offsets", host]]),
      topicConfigs,
      clock,
      logger: SILENT_LOGGER,
    },
    { nodeId: 1, concurrency },
  );
}

function delta(image: MetadataImage, records: readonly Buffer[]) {
  const builder = new ImageBuilder(image);
  builder.replayBatch({
    baseOffset: image.offset + 1,
    lastOffset: image.offset + records.length,
    leaderEpoch: 1,
    timestampMs: 0,
    records,
  });
  return builder.build();
}

describe("BrokerMetadataPublisher", () => {
  test("opens only this broker's replicas, with their config", async () => {
    const host = new RecordingHost();
    await publisherFor(host).apply(deltaFromEmpty(IMAGE));
    expect(host.events).toEqual([
      "lead mine-0 0",
      "lead both-0 0",
      "lead __consumer_offsets-0 0",
      "coordinate 0 0",
    ]);
    expect(host.led.get("mine-0")).toMatchObject({
      replicas: [1],
      isr: [1],
      topicId: IMAGE.topicsByName.get("mine")!.topicId,
      minInsyncReplicas: 1,
      config: { segmentBytes: 1024 ** 3, flushMessages: Infinity },
    });
  });

  test("removes a deleted topic before opening a new one with the same name", async () => {
    const host = new RecordingHost();
    const publisher = publisherFor(host);
    const image = withTopics(IMAGE, topic("again", on(1)));
    const topicId = uuid();
    await publisher.apply(
      delta(image, [
        ...deleteTopics(image, [{ name: "mine", topicId: ZERO_UUID }], UNRESTRICTED).records,
        metadataRecord("topic", { name: "mine", topicId }),
        metadataRecord("partition", {
          partitionId: 0,
          topicId,
          replicas: [1],
          isr: [1],
          removingReplicas: [],
          addingReplicas: [],
          leader: 1,
          leaderEpoch: 0,
          partitionEpoch: 0,
          directories: [uuid()],
        }),
      ]),
    );
    expect(host.events).toEqual(["remove mine-0", "lead mine-0 0"]);
    expect(host.led.get("mine-0")!.topicId).toBe(topicId);
  });

  test("yields to the event loop while removing a topic with many partitions", async () => {
    const host = new RecordingHost();
    const clock = new ManualClock();
    // Each removal takes one millisecond.
    clock.nowMs = () => host.events.length;
    const image = withTopics(IMAGE, topic("wide", on(...Array<number>(100).fill(1))));
    const { records } = deleteTopics(image, [{ name: "wide", topicId: ZERO_UUID }], UNRESTRICTED);
    const applied = publisherFor(host, 32, clock).apply(delta(image, records));
    await eventLoopTick();
    expect(host.events.length).toBeLessThan(20);
    await applied;
    expect(host.events).toHaveLength(100);
  });

  test("yields to the event loop while changing the leader of many partitions", async () => {
    const host = new RecordingHost();
    const clock = new ManualClock();
    // Each change takes one millisecond.
    clock.nowMs = () => host.events.length;
    const image = withTopics(IMAGE, topic("wide", on(...Array<number>(500).fill(1))));
    const { topicId, partitions } = image.topicsByName.get("wide")!;
    const records = partitions.map(({ partitionIndex: partitionId }) =>
      metadataRecord("partitionChange", { topicId, partitionId, leader: 1 }),
    );
    const applied = publisherFor(host, 32, clock).apply(delta(image, records));
    await eventLoopTick();
    expect(host.events.length).toBeLessThan(100);
    await applied;
    expect(host.events).toHaveLength(500);
  });

  test("logs no errors for partitions that fail because the broker is shutting down", async () => {
    const host = new RecordingHost();
    host.becomeLeader = () => Promise.reject(new MailboxClosedError());
    const logger = { ...SILENT_LOGGER, error: vi.fn() };
    const { topicConfigs } = DEFAULTS;
    const publisher = new BrokerMetadataPublisher(
      {
        replicas: host,
        coordinators: new Map([["__consumer_offsets", host]]),
        topicConfigs,
        clock: new ManualClock(),
        logger,
      },
      { nodeId: 1 },
    );
    await publisher.apply(deltaFromEmpty(IMAGE));
    expect(logger.error).not.toHaveBeenCalled();
  });

  test("does not wait for the removal of a log whose disk hangs", async () => {
    const host = new RecordingHost();
    host.remove = () => new Promise(() => undefined);
    const image = withTopics(IMAGE, topic("other", on(1)));
    const deletion = deleteTopics(image, [{ name: "mine", topicId: ZERO_UUID }], UNRESTRICTED);
    const { topicId } = image.topicsByName.get("other")!;
    const change = metadataRecord("partitionChange", { partitionId: 0, topicId, leader: 1 });
    await publisherFor(host).apply(delta(image, [...deletion.records, change]));
    expect(host.events).toEqual(["lead other-0 1"]);
  });

  test("does not wait for a replica whose disk hangs to become a follower", async () => {
    const host = new RecordingHost();
    const publisher = publisherFor(host);
    await publisher.apply(deltaFromEmpty(IMAGE));
    let resume = (): void => undefined;
    host.becomeFollower = () => new Promise((resolve) => (resume = resolve));
    const { topicId } = IMAGE.topicsByName.get("mine")!;
    const change = metadataRecord("partitionChange", { partitionId: 0, topicId, leader: 2 });
    const followed = delta(IMAGE, [change]);
    await publisher.apply(followed);
    const record = { resourceType: 2, resourceName: "mine", name: "flush.messages", value: "1" };
    await publisher.apply(delta(followed.image, [metadataRecord("config", record)]));
    host.configs.clear();
    resume();
    await new Promise((resolve) => setImmediate(resolve));
    // The replica missed the config change in the meantime, so it is applied again.
    expect(host.configs.get("mine")?.config.flushMessages).toBe(1);
  });

  test("gives no leader a new min ISR ahead of the ISR of the same update", async () => {
    const host = new RecordingHost();
    const publisher = publisherFor(host);
    await publisher.apply(deltaFromEmpty(IMAGE));
    const gates = { follower: (): void => undefined, leader: (): void => undefined };
    host.becomeFollower = () => new Promise((resolve) => (gates.follower = resolve));
    host.becomeLeader = (led) => new Promise((resolve) => (gates.leader = () => resolve(led)));
    const { topicId } = IMAGE.topicsByName.get("mine")!;
    const change = (fields: object) =>
      metadataRecord("partitionChange", { partitionId: 0, topicId, ...fields });
    const followed = delta(IMAGE, [change({ leader: 2 })]);
    await publisher.apply(followed);
    const config = { resourceType: 2, resourceName: "mine", name: "min.insync.replicas" };
    const records = [change({ leader: 1 }), metadataRecord("config", { ...config, value: "2" })];
    const applied = publisher.apply(delta(followed.image, records));
    await eventLoopTick();
    // The change of the earlier update ends while the partitions still wait for this one.
    gates.follower();
    await eventLoopTick();
    expect(host.configs.has("mine")).toBe(false);
    gates.leader();
    await applied;
    expect(host.configs.get("mine")?.minInsyncReplicas).toBe(2);
  });

  test("waits for a replica that is moving to another log directory", async () => {
    const host = new RecordingHost();
    const publisher = publisherFor(host);
    await publisher.apply(deltaFromEmpty(IMAGE));
    let resume = (): void => undefined;
    host.becomeFollower = () => new Promise((resolve) => (resume = resolve));
    const { topicId } = IMAGE.topicsByName.get("both")!;
    const fields = { partitionId: 0, topicId, leader: 2, directories: [uuid(), uuid()] };
    let isApplied = false;
    const applied = publisher
      .apply(delta(IMAGE, [metadataRecord("partitionChange", fields)]))
      .then(() => (isApplied = true));
    await new Promise((resolve) => setImmediate(resolve));
    expect(isApplied).toBe(false);
    resume();
    await applied;
  });

  test("notifies the coordinator only when the leader epoch changes", async () => {
    const host = new RecordingHost();
    const publisher = publisherFor(host);
    const { topicId } = IMAGE.topicsByName.get("__consumer_offsets")!;
    const change = (fields: object) =>
      delta(IMAGE, [metadataRecord("partitionChange", { partitionId: 0, topicId, ...fields })]);
    await publisher.apply(change({ isr: [1] }));
    expect(host.events).toEqual(["lead __consumer_offsets-0 0"]);
    await publisher.apply(change({ leader: 1 }));
    expect(host.events.slice(1)).toEqual(["lead __consumer_offsets-0 1", "coordinate 0 1"]);
    await publisher.apply(change({ leader: 2 }));
    expect(host.events.slice(3)).toEqual(["resign 0", "follow __consumer_offsets-0 2"]);
  });

  test("follows a partition through any sequence of leadership changes", async () => {
    const { topicId } = IMAGE.topicsByName.get("__consumer_offsets")!;
    let image = IMAGE;
    const host = new RecordingHost();
    const publisher = publisherFor(host);
    const change = async (fields: object) => {
      const next = delta(image, [
        metadataRecord("partitionChange", { partitionId: 0, topicId, ...fields }),
      ]);
      ({ image } = next);
      host.events.length = 0;
      await publisher.apply(next);
      return host.events;
    };
    const led = (epoch: number) => [`lead __consumer_offsets-0 ${epoch}`, `coordinate 0 ${epoch}`];
    const same = (epoch: number) => [`lead __consumer_offsets-0 ${epoch}`];
    const follows = (leaderId: number) => [`follow __consumer_offsets-0 ${leaderId}`];
    expect(await change({ leader: -1 })).toEqual(["resign 0", ...follows(-1)]);
    // The partition is still leaderless, so nothing happens.
    expect(await change({ isr: [1] })).toEqual([]);
    expect(await change({ leader: 1 })).toEqual(led(2));
    expect(await change({ replicas: [1, 2] })).toEqual(same(2));
    expect(await change({ isr: [1, 2] })).toEqual(same(2));
    expect(await change({ leader: 2 })).toEqual(["resign 0", ...follows(2)]);
    expect(await change({ isr: [2] })).toEqual(follows(2));
    expect(await change({ leader: 1, isr: [1, 2] })).toEqual(led(4));
    expect(await change({ replicas: [2], isr: [2], leader: 2 })).toEqual([
      "resign 0",
      "remove __consumer_offsets-0",
    ]);
  });

  test.each([
    ["alone", { replicas: [1], isr: [1] }, false],
    ["with another ISR member", { replicas: [1, 2], isr: [1, 2] }, true],
    ["with an out-of-sync follower", { replicas: [1, 2], isr: [1] }, false],
    ["with an ELR member", { replicas: [1, 2], isr: [1], eligibleLeaderReplicas: [2] }, true],
  ])(
    "tells a leader %s whether another replica is electable",
    async (_name, fields, isElsewhere) => {
      const host = new RecordingHost();
      const { topicId } = IMAGE.topicsByName.get("mine")!;
      const { image } = delta(IMAGE, [
        metadataRecord("partitionChange", { partitionId: 0, topicId, ...fields }),
      ]);
      await publisherFor(host).apply(deltaFromEmpty(image));
      expect(host.led.get("mine-0")?.isElectableElsewhere).toBe(isElsewhere);
    },
  );

  test("retries replicas that failed to open, unless their leader has changed since", async () => {
    const host = new RecordingHost();
    host.openError = new Error("no space left on device");
    const publisher = publisherFor(host);
    await publisher.apply(deltaFromEmpty(IMAGE));
    host.openError = null;
    const { topicId } = IMAGE.topicsByName.get("mine")!;
    await publisher.apply(
      delta(IMAGE, [metadataRecord("partitionChange", { partitionId: 0, topicId, leader: 2 })]),
    );
    expect(host.events).toEqual(["follow mine-0 2"]);
    await publisher.retry();
    expect(host.events.slice(1)).toEqual([
      "lead both-0 0",
      "lead __consumer_offsets-0 0",
      "resign 0",
      "coordinate 0 0",
    ]);
  });

  test("reopens a leader that went offline, using the latest metadata", async () => {
    const host = new RecordingHost();
    const publisher = publisherFor(host);
    await publisher.apply(deltaFromEmpty(IMAGE));
    const { topicId } = IMAGE.topicsByName.get("mine")!;
    const record = { resourceType: 2, resourceName: "mine", name: "flush.messages", value: "1" };
    host.offline.add(`${topicId}-0`);
    await publisher.apply(delta(IMAGE, [metadataRecord("config", record)]));
    host.events.length = 0;
    await publisher.retry();
    expect(host.events).toEqual(["lead mine-0 0"]);
    expect(host.led.get("mine-0")?.config.flushMessages).toBe(1);
    await publisher.retry();
    expect(host.events).toHaveLength(1);
  });

  /**
   * Retries opening a topic's offline partition, and applies `record` while that is in progress.
   */
  async function retriedDuring(name: string, record: Buffer): Promise<RecordingHost> {
    let resume = (): void => undefined;
    let opening: Promise<void> = Promise.resolve();
    const host = new RecordingHost(() => opening);
    const publisher = publisherFor(host);
    await publisher.apply(deltaFromEmpty(IMAGE));
    host.offline.add(`${IMAGE.topicsByName.get(name)!.topicId}-0`);
    host.events.length = 0;
    opening = new Promise((resolve) => (resume = resolve));
    const retried = publisher.retry();
    const applied = publisher.apply(delta(IMAGE, [record]));
    await new Promise((resolve) => setImmediate(resolve));
    resume();
    await Promise.all([retried, applied]);
    return host;
  }

  test("applies a config change that arrives while a retry is opening the log", async () => {
    const config = { resourceType: 2, resourceName: "mine", name: "min.insync.replicas" };
    const record = metadataRecord("config", { ...config, value: "2" });
    const host = await retriedDuring("mine", record);
    expect(host.events).toEqual(["configure mine", "lead mine-0 0", "configure mine"]);
    expect(host.configs.get("mine")?.minInsyncReplicas).toBe(2);
  });

  test("starts no coordinator if leadership moves while the log is opening", async () => {
    const { topicId } = IMAGE.topicsByName.get("__consumer_offsets")!;
    const change = metadataRecord("partitionChange", { partitionId: 0, topicId, leader: 2 });
    const host = await retriedDuring("__consumer_offsets", change);
    expect(host.events).toEqual([
      "resign 0",
      "lead __consumer_offsets-0 0",
      "follow __consumer_offsets-0 2",
    ]);
  });

  test("starts the coordinator if only the ISR changes while the log is opening", async () => {
    const { topicId } = IMAGE.topicsByName.get("__consumer_offsets")!;
    const change = metadataRecord("partitionChange", { partitionId: 0, topicId, isr: [1] });
    const { events } = await retriedDuring("__consumer_offsets", change);
    expect(events).toContain("coordinate 0 0");
  });

  test("starts the coordinator when a partition opens at the second attempt in one epoch", async () => {
    const host = new RecordingHost();
    host.openError = new Error("no space left on device");
    const publisher = publisherFor(host);
    await publisher.apply(deltaFromEmpty(IMAGE));
    host.openError = null;
    const { topicId } = IMAGE.topicsByName.get("__consumer_offsets")!;
    await publisher.apply(
      delta(IMAGE, [metadataRecord("partitionChange", { partitionId: 0, topicId, isr: [1] })]),
    );
    expect(host.events).toEqual(["lead __consumer_offsets-0 0", "resign 0", "coordinate 0 0"]);
  });

  test("passes topic config changes to the replicas", async () => {
    const host = new RecordingHost();
    const record = { resourceType: 2, resourceName: "mine", name: "flush.messages", value: "1" };
    await publisherFor(host).apply(delta(IMAGE, [metadataRecord("config", record)]));
    expect(host.events).toEqual(["configure mine"]);
  });

  test.each([
    ["the topic", { resourceType: 2, resourceName: "mine" }],
    ["all brokers", { resourceType: 4, resourceName: "" }],
  ])("tells the replicas when unclean elections are enabled for %s", async (_name, resource) => {
    const host = new RecordingHost();
    const record = { ...resource, name: "unclean.leader.election.enable", value: "true" };
    await publisherFor(host).apply(delta(IMAGE, [metadataRecord("config", record)]));
    expect(host.configs.get("mine")?.isUncleanElectionEnabled).toBe(true);
  });

  test("continues past a partition that cannot be opened, but not past an InvariantError", async () => {
    const broken = (error: Error) => {
      const host = new RecordingHost();
      const open = host.becomeLeader.bind(host);
      host.becomeLeader = (leadership) =>
        leadership.topic === "mine" ? Promise.reject(error) : open(leadership);
      return { host, applied: publisherFor(host).apply(deltaFromEmpty(IMAGE)) };
    };
    const { host, applied } = broken(new Error("EIO"));
    await applied;
    expect([...host.led.keys()]).toEqual(["both-0", "__consumer_offsets-0"]);
    await expect(broken(new InvariantError("a bug")).applied).rejects.toThrow(InvariantError);
  });

  test("limits the number of partitions opened concurrently", async () => {
    let openCount = 0;
    let maxOpenCount = 0;
    const host = new RecordingHost(async () => {
      openCount += 1;
      maxOpenCount = Math.max(maxOpenCount, openCount);
      await new Promise((resolve) => setImmediate(resolve));
      openCount -= 1;
    });
    const image = withTopics(clusterOf(1), topic("wide", { numPartitions: 50 }));
    await publisherFor(host, 4).apply(deltaFromEmpty(image));
    expect(host.led.size).toBe(50);
    expect(maxOpenCount).toBe(4);
  });
});

test("defers most partitions of a large topic until finish, but none of __consumer_offsets", async () => {
  const wide = on(...Array.from({ length: 100 }, () => 1));
  const image = withTopics(clusterOf(1), topic("wide", wide), topic("__consumer_offsets", wide));
  const host = new RecordingHost();
  host.deferred = [];
  const publisher = publisherFor(host);
  await publisher.apply(deltaFromEmpty(image));
  expect(host.led.size).toBe(64 + 100);
  expect(new Set(host.deferred.map((each) => each.topic))).toEqual(new Set(["wide"]));
  await publisher.finish();
  expect(host.led.size).toBe(200);
});
