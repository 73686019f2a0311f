import { expect, test } from "vitest";
import { registerBroker } from "../../../../src/server/controller/broker-registration.ts";
import { metadataRecord } from "../../../../src/server/controller/core/controller.ts";
import {
  metadataMetrics,
  type MetadataMetricsParts,
} from "../../../../src/server/metrics/metadata.ts";
import { MetricsText } from "../../../../src/server/metrics/text.ts";
import {
  apply,
  clusterOf,
  runOperations,
  registration,
  topic,
  withTopics,
} from "../controller/cluster-image.ts";

/**
 * Brokers 1 and 2 are active and 3 is fenced. Of four partitions, broker 1 leads one, broker 2
 * leads two, and one has no leader.
 */
const IMAGE = (() => {
  const replicas = [
    [1, 2],
    [1, 2],
    [2, 1],
    [2, 1],
  ];
  const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }));
  const image = withTopics(
    runOperations(clusterOf(1, 2), (before) =>
      registerBroker(before, registration(3), before.offset + 1),
    ),
    topic("x", { assignments }),
  );
  const { topicId } = image.topicsByName.get("x")!;
  return apply(image, [
    metadataRecord("partitionChange", { partitionId: 2, topicId, leader: -1 }),
    metadataRecord("partitionChange", { partitionId: 1, topicId, leader: 2 }),
  ]);
})();

function metrics(over: Partial<MetadataMetricsParts> = {}, committedOffset = IMAGE.offset) {
  const text = new MetricsText();
  metadataMetrics(text, {
    metadata: {
      image: IMAGE,
      controllerId: 1,
      committed: { offset: committedOffset, timestampMs: 9_000 },
    },
    clock: { wallMs: () => 10_000 },
    nodeId: 1,
    isBroker: true,
    isController: true,
    elections: { all: 7, unclean: 5 },
    isServed: () => true,
    ...over,
  });
  const lines = text
    .toBuffer()
    .toString()
    .split("\n")
    .filter((line) => line !== "" && !line.startsWith("#"));
  return Object.fromEntries(
    lines.map((line) => {
      const [name = "", value] = line.split(" ");
      return [name.replace("kafka_controller_kafkacontroller_", ""), Number(value)];
    }),
  );
}

test("every controller reports the cluster metrics and whether it is active", () => {
  expect(metrics()).toMatchObject({
    activecontrollercount: 1,
    activebrokercount: 2,
    fencedbrokercount: 1,
    globaltopiccount: 1,
    globalpartitioncount: 4,
    offlinepartitionscount: 1,
    preferredreplicaimbalancecount: 1,
    kafka_controller_controllerstats_uncleanleaderelections_total: 5,
  });
  expect(metrics({ nodeId: 2 })).toMatchObject({ activecontrollercount: 0 });
});

test("counts a partition as offline if this node should lead it but is not serving it", () => {
  const isServed = () => false;
  expect(metrics({ isServed })).toMatchObject({ offlinepartitionscount: 2 });
  expect(metrics({ isServed, nodeId: 2 })).toMatchObject({ offlinepartitionscount: 3 });
});

test("reports the lag behind the committed metadata", () => {
  const lag = "kafka_server_brokermetadatametrics_last_applied_record_lag_ms";
  const offset = "kafka_server_brokermetadatametrics_last_applied_record_offset";
  expect(metrics({ isController: false })).toEqual({ [offset]: IMAGE.offset, [lag]: 0 });
  expect(metrics({ isController: false }, IMAGE.offset + 1)).toEqual({
    [offset]: IMAGE.offset,
    [lag]: 1000,
  });
  const controller = metrics({ isBroker: false }, IMAGE.offset + 1);
  expect(controller).not.toHaveProperty(lag);
  expect(controller).toMatchObject({
    lastcommittedrecordoffset: IMAGE.offset + 1,
    lastappliedrecordoffset: IMAGE.offset,
    lastappliedrecordlagms: 1000,
  });
});
