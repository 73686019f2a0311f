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
const deletedId = uuid();
const unknownId = uuid();

test.each<[string, string, Uuid, string, number?]>([
  ["a replica of this broker", "here", idOf("here"), "kept"],
  ["a partition that is assigned to other brokers", "elsewhere", idOf("elsewhere"), "set aside"],
  [
    "a partition that restored metadata does not have yet",
    "elsewhere",
    idOf("elsewhere"),
    "logged",
    1,
  ],
  ["a partition of a deleted topic", "gone", deletedId, "deleted"],
  [
    "a partition of a topic that was recreated on other brokers",
    "again-elsewhere",
    deletedId,
    "deleted",
  ],
  ["a partition of a topic that was recreated on this broker", "again-here", deletedId, "deleted"],
  ["an unknown topic id with the name of a local replica", "again-here", unknownId, "kept"],
  ["a partition of an unknown topic", "unknown", unknownId, "logged"],
  [
    "an unknown topic id with the name of a remote partition",
    "again-elsewhere",
    unknownId,
    "logged",
  ],
])("removeStrays handles %s", async (_what, name, topicId, expected, partitionIndex = 0) => {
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
  const logger: Logger = { ...SILENT_LOGGER, warn: () => (found = "logged") };
  const state = { image, removedTopicIds: new Set([deletedId]) };
  await removeStrays(stored, state, { nodeId: 1, logger });
  expect(found).toBe(expected);
});
