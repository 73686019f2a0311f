import { expect, test } from "vitest";
import type { Uuid } from "../../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { createTopics } from "../../../../src/server/controller/create-topics.ts";
import { deleteTopics } from "../../../../src/server/controller/delete-topics.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import { MetadataLoader } from "../../../../src/server/lifecycle/metadata-loader.ts";
import { imageRecords } from "../../../../src/server/controller/image-records.ts";
import { BrokerMetadataPublisher } from "../../../../src/server/lifecycle/publisher.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { clusterOf, DEFAULTS, topic, uuid, withTopics } from "../controller/cluster-image.ts";
import { RecordingHost } from "./sim-node.ts";

/** Returns the batch that creates a topic on top of `image`. */
function creation(image: MetadataImage, name: string) {
  const request = { topics: [topic(name)], topicIds: [uuid()], validateOnly: false };
  const { records } = createTopics(image, request, DEFAULTS, UNRESTRICTED);
  const baseOffset = image.offset + 1;
  const lastOffset = image.offset + records.length;
  return { baseOffset, lastOffset, leaderEpoch: 1, timestampMs: 0, records };
}

/** Returns a loader for a cluster with one topic. */
function loaderWith(name: string): MetadataLoader {
  const loader = new MetadataLoader({ nodeId: 1 });
  const image = clusterOf(1);
  const whole = { isFirst: true, isLast: true, records: [...imageRecords(image)] };
  loader.load({ endOffset: image.offset + 1, leaderEpoch: 1, timestampMs: 0, ...whole });
  loader.add([creation(loader.committedImage(), name)]);
  return loader;
}

function targetOf(host: RecordingHost) {
  const { topicConfigs } = DEFAULTS;
  return {
    publisher: new BrokerMetadataPublisher(
      {
        replicas: host,
        coordinators: new Map([["__consumer_offsets", host]]),
        topicConfigs,
        clock: new ManualClock(),
        logger: SILENT_LOGGER,
      },
      { nodeId: 1 },
    ),
    directoryOf: () => null,
    assignDirectories: () => Promise.resolve(),
  };
}

test("publishes records that commit during startup, even if committedImage is called meanwhile", async () => {
  const loader = loaderWith("before");
  const host = new RecordingHost();
  const target = targetOf(host);
  let prepared = (): void => undefined;
  const preparing = new Promise<void>((resolve) => (prepared = resolve));
  const starting = loader.start(target, () => preparing);
  loader.add([creation(loader.committedImage(), "meanwhile")]);
  // A node calls this if it is elected or takes a snapshot before its logs are open.
  const seen = loader.committedImage();
  expect([...seen.topicsByName.keys()]).toEqual(["before", "meanwhile"]);
  prepared();
  await starting;
  loader.add([creation(seen, "after")]);
  await loader.whenApplied(loader.committedImage().offset);
  expect([...host.led.keys()]).toEqual(["before-0", "meanwhile-0", "after-0"]);
  expect([...loader.image.topicsByName.keys()]).toEqual(["before", "meanwhile", "after"]);
});

test("reports at startup a topic that was deleted after the last snapshot", async () => {
  const image = withTopics(clusterOf(1), topic("gone"), topic("kept"));
  const { topicId } = image.topicsByName.get("gone")!;
  const loader = new MetadataLoader({ nodeId: 1 });
  const whole = { isFirst: true, isLast: true, records: [...imageRecords(image)] };
  loader.load({ endOffset: image.offset + 1, leaderEpoch: 1, timestampMs: 0, ...whole });
  const offset = image.offset + 1;
  const { records } = deleteTopics(image, [{ name: null, topicId }], UNRESTRICTED);
  const position = { baseOffset: offset, lastOffset: offset, leaderEpoch: 1, timestampMs: 0 };
  loader.add([{ ...position, records }]);
  let removed: ReadonlySet<Uuid> = new Set();
  await loader.start(targetOf(new RecordingHost()), ({ removedTopicIds }) => {
    removed = removedTopicIds;
    return Promise.resolve();
  });
  expect(removed).toEqual(new Set([topicId]));
});

test("exposes a delta's image as pendingImage, but not as image, while it is being applied", async () => {
  const loader = loaderWith("first");
  const seen: string[][] = [];
  const host = new RecordingHost(() => {
    const images = [loader.pendingImage, loader.image];
    seen.push(images.map(({ topicsByName }) => [...topicsByName.keys()].join()));
    return Promise.resolve();
  });
  await loader.start(targetOf(host), () => Promise.resolve());
  loader.add([creation(loader.committedImage(), "second")]);
  await loader.whenApplied(loader.committedImage().offset);
  expect(seen).toEqual([
    ["first", ""],
    ["first,second", "first"],
  ]);
});
