import { describe, expect, test, vi } from "vitest";
import { ZERO_UUID } from "../../../../src/base/ids.ts";
import { InvariantError } from "../../../../src/base/assert.ts";
import { eventLoopTick } from "../../../../src/base/clock.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { MailboxClosedError } from "../../../../src/base/mailbox.ts";
import { metadataRecord } from "../../../../src/server/controller/controller.ts";
import { deleteTopics } from "../../../../src/server/controller/delete-topics.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import { ImageBuilder, deltaFromEmpty } from "../../../../src/server/metadata/image-builder.ts";
import { BrokerMetadataPublisher } from "../../../../src/server/lifecycle/publisher.ts";
import { ManualClock } from "../../storage/support/manual-clock.ts";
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
    { replicas: host, coordinator: host, topicConfigs, clock, logger: SILENT_LOGGER },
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

describe("the publisher", () => {
  test("opens what this node leads, with its settings, and nothing else", async () => {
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

  test("E16: removes the old topic before it opens a new one of the same name", async () => {
    const host = new RecordingHost();
    const publisher = publisherFor(host);
    const image = withTopics(IMAGE, topic("again", on(1)));
    const topicId = uuid();
    await publisher.apply(
      delta(image, [
        ...deleteTopics(image, [{ name: "mine", topicId: ZERO_UUID }]).records,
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

  test("a topic of many partitions is removed over several turns of the event loop", async () => {
    const [host, clock] = [new RecordingHost(), new ManualClock()];
    // Each removal takes one millisecond.
    clock.nowMs = () => host.events.length;
    const image = withTopics(IMAGE, topic("wide", on(...Array<number>(100).fill(1))));
    const { records } = deleteTopics(image, [{ name: "wide", topicId: ZERO_UUID }]);
    const applied = publisherFor(host, 32, clock).apply(delta(image, records));
    await eventLoopTick();
    expect(host.events.length).toBeLessThan(20);
    await applied;
    expect(host.events).toHaveLength(100);
  });

  test("partitions that a stop has overtaken are no errors", async () => {
    const host = new RecordingHost();
    host.becomeLeader = () => Promise.reject(new MailboxClosedError());
    const logger = { ...SILENT_LOGGER, error: vi.fn() };
    const { topicConfigs } = DEFAULTS;
    const publisher = new BrokerMetadataPublisher(
      { replicas: host, coordinator: host, topicConfigs, clock: new ManualClock(), logger },
      { nodeId: 1 },
    );
    await publisher.apply(deltaFromEmpty(IMAGE));
    expect(logger.error).not.toHaveBeenCalled();
  });

  test("a log whose disk hangs is removed without anything else waiting for it", async () => {
    const host = new RecordingHost();
    host.remove = () => new Promise(() => undefined);
    const image = withTopics(IMAGE, topic("other", on(1)));
    const deletion = deleteTopics(image, [{ name: "mine", topicId: ZERO_UUID }]);
    const { topicId } = image.topicsByName.get("other")!;
    const change = metadataRecord("partitionChange", { partitionId: 0, topicId, leader: 1 });
    await publisherFor(host).apply(delta(image, [...deletion.records, change]));
    expect(host.events).toEqual(["lead other-0 1"]);
  });

  test("a replica whose disk hangs follows another leader without anything else waiting for it", async () => {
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

  test("a replica that is moved between directories is in its new one before anybody asks where it lies", async () => {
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

  test("a new leader epoch reaches the coordinator, a change without one does not", async () => {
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

  test("leadership goes and comes back, whatever it was between", async () => {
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
    ["with another in the ISR", { replicas: [1, 2], isr: [1, 2] }, true],
    ["with another that lags", { replicas: [1, 2], isr: [1] }, false],
    [
      "with another that is eligible",
      { replicas: [1, 2], isr: [1], eligibleLeaderReplicas: [2] },
      true,
    ],
  ])("R15: a leader %s knows whether another could lead", async (_name, fields, isElsewhere) => {
    const host = new RecordingHost();
    const { topicId } = IMAGE.topicsByName.get("mine")!;
    const { image } = delta(IMAGE, [
      metadataRecord("partitionChange", { partitionId: 0, topicId, ...fields }),
    ]);
    await publisherFor(host).apply(deltaFromEmpty(image));
    expect(host.led.get("mine-0")?.isElectableElsewhere).toBe(isElsewhere);
  });

  test("what the disk refused is tried again, unless the cluster has decided otherwise since", async () => {
    const host = new RecordingHost();
    host.openError = new Error("no room");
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

  test("what went offline after it was led is led again, as the cluster has it by then", async () => {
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

  test("what is led at the second attempt obeys what was set while it was opened", async () => {
    const config = { resourceType: 2, resourceName: "mine", name: "min.insync.replicas" };
    const record = metadataRecord("config", { ...config, value: "2" });
    const host = await retriedDuring("mine", record);
    expect(host.events).toEqual(["configure mine", "lead mine-0 0", "configure mine"]);
    expect(host.configs.get("mine")?.minInsyncReplicas).toBe(2);
  });

  test("no coordinator begins for a partition that another leads when it is open at last", async () => {
    const { topicId } = IMAGE.topicsByName.get("__consumer_offsets")!;
    const change = metadataRecord("partitionChange", { partitionId: 0, topicId, leader: 2 });
    const host = await retriedDuring("__consumer_offsets", change);
    expect(host.events).toEqual([
      "resign 0",
      "lead __consumer_offsets-0 0",
      "follow __consumer_offsets-0 2",
    ]);
  });

  test("a coordinator begins for a partition whose ISR has changed while it was opened", async () => {
    const { topicId } = IMAGE.topicsByName.get("__consumer_offsets")!;
    const change = metadataRecord("partitionChange", { partitionId: 0, topicId, isr: [1] });
    const { events } = await retriedDuring("__consumer_offsets", change);
    expect(events).toContain("coordinate 0 0");
  });

  test("a coordinator begins, too, when its partition is led at the second attempt of its epoch", async () => {
    const host = new RecordingHost();
    host.openError = new Error("no room");
    const publisher = publisherFor(host);
    await publisher.apply(deltaFromEmpty(IMAGE));
    host.openError = null;
    const { topicId } = IMAGE.topicsByName.get("__consumer_offsets")!;
    await publisher.apply(
      delta(IMAGE, [metadataRecord("partitionChange", { partitionId: 0, topicId, isr: [1] })]),
    );
    expect(host.events).toEqual(["lead __consumer_offsets-0 0", "resign 0", "coordinate 0 0"]);
  });

  test("new settings of a topic reach its replicas", async () => {
    const host = new RecordingHost();
    const record = { resourceType: 2, resourceName: "mine", name: "flush.messages", value: "1" };
    await publisherFor(host).apply(delta(IMAGE, [metadataRecord("config", record)]));
    expect(host.events).toEqual(["configure mine"]);
  });

  test.each([
    ["the topic", { resourceType: 2, resourceName: "mine" }],
    ["all brokers", { resourceType: 4, resourceName: "" }],
  ])("R15: an unclean election that is allowed for %s is no surprise", async (_name, resource) => {
    const host = new RecordingHost();
    const record = { ...resource, name: "unclean.leader.election.enable", value: "true" };
    await publisherFor(host).apply(delta(IMAGE, [metadataRecord("config", record)]));
    expect(host.configs.get("mine")?.isUncleanElectionEnabled).toBe(true);
  });

  test("one partition that cannot be opened does not stop the others; a bug does", async () => {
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

  test("opens no more than so many at a time", async () => {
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

test("most of a wide topic is made when clients have been told of it, but no coordinator's partition", async () => {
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
