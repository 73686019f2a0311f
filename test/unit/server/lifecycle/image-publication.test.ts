import { expect, test } from "vitest";
import type { Uuid } from "../../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { createTopics } from "../../../../src/server/controller/create-topics.ts";
import { deleteTopics } from "../../../../src/server/controller/delete-topics.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import { MetadataLoader } from "../../../../src/server/lifecycle/metadata-loader.ts";
import { imageRecords } from "../../../../src/server/controller/image-records.ts";
import { BrokerMetadataPublisher } from "../../../../src/server/lifecycle/publisher.ts";
import { ManualClock } from "../../storage/support/manual-clock.ts";
import { clusterOf, DEFAULTS, topic, uuid, withTopics } from "../controller/cluster-image.ts";
import { RecordingHost } from "./sim-node.ts";

/** What creates the topic on top of the image. */
function creation(image: MetadataImage, name: string) {
  const request = { topics: [topic(name)], topicIds: [uuid()], validateOnly: false };
  const { records } = createTopics(image, request, DEFAULTS);
  const baseOffset = image.offset + 1;
  const lastOffset = image.offset + records.length;
  return { baseOffset, lastOffset, leaderEpoch: 1, timestampMs: 0, records };
}

/** Of a cluster that has a topic. */
function publicationWith(name: string): MetadataLoader {
  const publication = new MetadataLoader({ nodeId: 1 });
  const image = clusterOf(1);
  const whole = { isFirst: true, isLast: true, records: [...imageRecords(image)] };
  publication.load({ endOffset: image.offset + 1, leaderEpoch: 1, timestampMs: 0, ...whole });
  publication.add([creation(publication.committedImage(), name)]);
  return publication;
}

function targetOf(host: RecordingHost) {
  const { topicConfigs } = DEFAULTS;
  return {
    publisher: new BrokerMetadataPublisher(
      {
        replicas: host,
        coordinator: host,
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

test("K17: what is committed while a node starts is applied there, whoever looks at it meanwhile", async () => {
  const publication = publicationWith("before");
  const host = new RecordingHost();
  const target = targetOf(host);
  let prepared = (): void => undefined;
  const preparing = new Promise<void>((resolve) => (prepared = resolve));
  const starting = publication.start(target, () => preparing);
  publication.add([creation(publication.committedImage(), "meanwhile")]);
  // As a node does that is elected, or takes a snapshot, before its logs are open.
  const seen = publication.committedImage();
  expect([...seen.topicsByName.keys()]).toEqual(["before", "meanwhile"]);
  prepared();
  await starting;
  publication.add([creation(seen, "after")]);
  await publication.whenApplied(publication.committedImage().offset);
  expect([...host.led.keys()]).toEqual(["before-0", "meanwhile-0", "after-0"]);
  expect([...publication.image.topicsByName.keys()]).toEqual(["before", "meanwhile", "after"]);
});

test("a topic that was deleted after a node's own snapshot is known to be gone when it starts", async () => {
  const image = withTopics(clusterOf(1), topic("gone"), topic("kept"));
  const { topicId } = image.topicsByName.get("gone")!;
  const publication = new MetadataLoader({ nodeId: 1 });
  const whole = { isFirst: true, isLast: true, records: [...imageRecords(image)] };
  publication.load({ endOffset: image.offset + 1, leaderEpoch: 1, timestampMs: 0, ...whole });
  const offset = image.offset + 1;
  const { records } = deleteTopics(image, [{ name: null, topicId }]);
  const place = { baseOffset: offset, lastOffset: offset, leaderEpoch: 1, timestampMs: 0 };
  publication.add([{ ...place, records }]);
  let removed: ReadonlySet<Uuid> = new Set();
  await publication.start(targetOf(new RecordingHost()), ({ removedTopicIds }) => {
    removed = removedTopicIds;
    return Promise.resolve();
  });
  expect(removed).toEqual(new Set([topicId]));
});

test("what a partition is told rests on an image that can be seen by then, and is not served yet", async () => {
  const publication = publicationWith("first");
  const seen: string[][] = [];
  const host = new RecordingHost(() => {
    const images = [publication.pendingImage, publication.image];
    seen.push(images.map(({ topicsByName }) => [...topicsByName.keys()].join()));
    return Promise.resolve();
  });
  await publication.start(targetOf(host), () => Promise.resolve());
  publication.add([creation(publication.committedImage(), "second")]);
  await publication.whenApplied(publication.committedImage().offset);
  expect(seen).toEqual([
    ["first", ""],
    ["first,second", "first"],
  ]);
});
