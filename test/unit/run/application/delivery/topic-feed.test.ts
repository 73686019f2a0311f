import { expect, onTestFinished, test, vi } from "vitest";
import type { ClusterClient } from "../../../../../src/client/cluster-client.ts";
import { Inputs } from "../../../../../src/run/application/delivery/feeds/inputs.ts";
import { TopicFeed } from "../../../../../src/run/application/delivery/feeds/topic.ts";

/** The client of a cluster that accepts every request at once. */
const client = {
  withCoordinator: () => Promise.resolve({ producerId: 1, producerEpoch: 0 }),
  withLeader: () => Promise.resolve(0),
} as unknown as ClusterClient;

test("many open transactions do not make Node warn of a listener leak", async () => {
  const emitWarning = vi.spyOn(process, "emitWarning");
  onTestFinished(() => emitWarning.mockRestore());
  const feed = new TopicFeed(
    client,
    "orders",
    new Inputs({ key: null, value: "{id}", headers: {} }),
  );
  feed.usePartitions(6);

  await Promise.all(Array.from({ length: 12 }, (_, id) => feed.send(String(id), "committed")));

  expect(emitWarning).not.toHaveBeenCalled();
});
