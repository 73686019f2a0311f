import { expect, onTestFinished, test } from "vitest";
import { advanceOffset } from "../../../src/client/advance-offset.ts";
import { ClusterClient } from "../../../src/client/cluster-client.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { FakeBroker } from "./fake-broker.ts";

test.for([
  [-1, 1],
  [4, 1],
  [5, 0],
  [9, 0],
] as const)("to advance from %i to 5 takes %i commits", async ([committedOffset, count]) => {
  const broker = await FakeBroker.start();
  const partition = { partitionIndex: 0, errorCode: 0, committedOffset, metadata: "" };
  const topics = [{ name: "orders", partitions: [partition] }];
  broker
    .on(APIS.findCoordinator, ({ respond }) => {
      respond({ nodeId: 0, ...broker.address, errorCode: 0, coordinators: [] });
    })
    .on(APIS.offsetFetch, ({ respond }) => {
      respond({ topics: [], groups: [{ groupId: "billing", errorCode: 0, topics }] });
    })
    .on(APIS.offsetCommit, ({ respond }) => respond({ topics }));
  const bootstrapServers = [broker.address];
  const client = new ClusterClient({ bootstrapServers, clientId: "test", timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  const position = { topic: "orders", partition: 0, offset: 5 };
  expect(await advanceOffset(client, "billing", position)).toBe(true);
  expect(broker.requests.filter((each) => each.startsWith("OffsetCommit"))).toHaveLength(count);
});
