import { expect, test } from "vitest";
import type { Uuid } from "../../../../src/base/ids.ts";
import { type Logger, SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { removeStrays } from "../../../../src/server/lifecycle/strays.ts";
import { clusterOf, topic, uuid, withTopics } from "../controller/cluster-image.ts";

const on = (...brokerIds: number[]) => ({ assignments: [{ partitionIndex: 0, brokerIds }] });

const image = withTopics(
  clusterOf(1, 2),
  topic("here", on(2, 1)),
  topic("elsewhere", on(2)),
  topic("again-here", on(1)),
  topic("again-elsewhere", on(2)),
);
const idOf = (name: string): Uuid => image.topicsByName.get(name)!.topicId;
const [deletedId, unknownId] = [uuid(), uuid()];

test.each<[string, string, Uuid, string, number?]>([
  ["a replica of this node", "here", idOf("here"), "kept"],
  ["one that others have now", "elsewhere", idOf("elsewhere"), "set aside"],
  ["one that restored metadata do not have yet", "elsewhere", idOf("elsewhere"), "named", 1],
  ["one of a deleted topic", "gone", deletedId, "deleted"],
  ["one whose topic was made again on others", "again-elsewhere", deletedId, "deleted"],
  ["one whose topic was made again here", "again-here", deletedId, "deleted"],
  ["one in whose place a replica belongs (E16)", "again-here", unknownId, "kept"],
  ["one of a topic that nobody knows", "strange", unknownId, "named"],
  ["one of such a topic under a known name", "again-elsewhere", unknownId, "named"],
])("at a start, %s is treated as such", async (_what, name, topicId, fate, partitionIndex = 0) => {
  let found = "kept";
  const stored = {
    partitionsOnDisk: () => [{ topic: name, partitionIndex, topicId }],
    deleteLog: () => {
      found = "deleted";
      return Promise.resolve();
    },
    setAside: () => {
      found = "set aside";
      return Promise.resolve();
    },
  };
  const logger: Logger = { ...SILENT_LOGGER, warn: () => (found = "named") };
  const state = { image, removedTopicIds: new Set([deletedId]) };
  await removeStrays(stored, state, { nodeId: 1, logger });
  expect(found).toBe(fate);
});
