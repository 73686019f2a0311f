import { expect, test } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { metadataRecord } from "../../../../src/server/controller/core/controller.ts";
import { logStateChanges } from "../../../../src/server/lifecycle/state-change-log.ts";
import { deltaBetween } from "../../../../src/server/metadata/image-builder.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import { apply, clusterOf, topic, withTopics } from "../controller/cluster-image.ts";

const BROKERS = clusterOf(1, 2, 3);
const assignments = Array.from({ length: 100 }, (_, partitionIndex) => ({
  partitionIndex,
  brokerIds: partitionIndex % 2 === 0 ? [1, 2, 3] : [1, 3, 2],
}));
const IMAGE = withTopics(BROKERS, topic("x", { assignments }));
const { topicId } = IMAGE.topicsByName.get("x")!;

function change(partitionId: number, fields: { leader?: number; isr?: number[] }): Buffer {
  return metadataRecord("partitionChange", { partitionId, topicId, ...fields });
}

function linesFor(previous: MetadataImage, image: MetadataImage): string[] {
  const lines: string[] = [];
  const info = (_fields: object, message: string): void => void lines.push(message);
  logStateChanges({ ...SILENT_LOGGER, info }, deltaBetween(previous, image));
  return lines;
}

test("summarizes a broker failure in one line for leaders and one for ISRs", () => {
  const records = assignments.map(({ partitionIndex, brokerIds }) =>
    change(partitionIndex, { leader: brokerIds[1]!, isr: brokerIds.slice(1) }),
  );
  expect(linesFor(IMAGE, apply(IMAGE, records))).toEqual([
    "The leader of 100 partitions changed: " +
      "from broker 1 to broker 2 (x-0, x-2, x-4, x-6, x-8 and 45 more); " +
      "from broker 1 to broker 3 (x-1, x-3, x-5, x-7, x-9 and 45 more)",
    "The ISR of 100 partitions changed: from [1,2,3] to [2,3] (x-0, x-1, x-2, x-3, x-4 and 95 more)",
  ]);
});

test.each([
  [{ leader: -1 }, "The leader of 1 partition changed: from broker 1 to no leader (x-7)"],
  [{ isr: [1, 3] }, "The ISR of 1 partition changed: from [1,2,3] to [1,3] (x-7)"],
])("logs only what has changed: %j", (fields, line) => {
  expect(linesFor(IMAGE, apply(IMAGE, [change(7, fields)]))).toEqual([line]);
});

test("logs nothing for a new topic or a reordered ISR", () => {
  expect(linesFor(BROKERS, IMAGE)).toEqual([]);
  expect(linesFor(IMAGE, apply(IMAGE, [change(0, { isr: [3, 2, 1] })]))).toEqual([]);
});
