import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import type { LedgerEvent } from "../../../src/intercept/ledger/events.ts";
import { TimelineReader } from "../../../src/timeline/reader.ts";
import { send, sendOnce } from "./kafkajs.ts";

// The ledger files of a supervised node. test/unit/intercept/contract.slow.test.ts covers the events.

let cluster: Cluster;
beforeAll(async () => {
  cluster = await startCluster({ profile: "durable", nodes: 1 });
});
afterAll(() => cluster.close());

function openLedger(): TimelineReader {
  const directory = join(cluster.dataDir, "audit-timeline");
  return new TimelineReader({ directory, endMs: Number.MAX_SAFE_INTEGER });
}

function eventsOf<Kind extends LedgerEvent["kind"]>(kind: Kind, topic?: string) {
  return [...openLedger().events()]
    .filter((event): event is Extract<LedgerEvent, { kind: Kind }> => event.kind === kind)
    .filter(
      (event: LedgerEvent) =>
        topic === undefined ||
        ("partitions" in event && event.partitions.some((each) => each.topic === topic)),
    );
}

/** The results of the Produce requests for a topic, in the order of their arrival. */
function resultsOf(topic: string) {
  const results = eventsOf("produce-result");
  return eventsOf("produce", topic).map(({ requestId }) =>
    results.find((result) => result.requestId === requestId),
  );
}

test("records a batch, and the response as a request fault has changed or dropped it", async () => {
  const topic = "faults";
  await cluster.createTopic(topic);
  const sendOne = (value: string) => sendOnce(cluster.node(1), topic, value);
  const match = { api: "Produce", topic, times: 1 };
  await sendOne("first");
  const dropped = await cluster.injectRequestFault({ ...match, action: "drop-response" });
  await expect(sendOne("dropped")).rejects.toThrow();
  const error = "REQUEST_TIMED_OUT";
  const failed = await cluster.injectRequestFault({
    ...match,
    action: "error-after-effect",
    error,
  });
  await expect(sendOne("failed")).rejects.toThrow();
  await sendOne("last");

  expect(resultsOf(topic)).toMatchObject([
    { outcome: "responded", faultId: null, partitions: [{ error: null, baseOffset: 0 }] },
    { outcome: "no-response", faultId: dropped.id, partitions: [] },
    { outcome: "responded", faultId: failed.id, partitions: [{ error, baseOffset: -1 }] },
    { outcome: "responded", partitions: [{ error: null, baseOffset: 3 }] },
  ]);
  const [first] = eventsOf("produce", topic);
  expect(first).toMatchObject({ nodeId: 1, acks: -1, clientId: "kafkajs" });
  expect(first?.partitions[0]?.batch.includes("first")).toBe(true);
});

test("has real times on a node with a skewed clock, and outlives the node's disk", async () => {
  const topic = "skewed";
  const node = cluster.node(1);
  await cluster.createTopic(topic);
  await node.skewClock(365 * 86_400_000);
  await send(cluster, topic, "value");
  await node.wipeDisk();
  expect(resultsOf(topic)).toMatchObject([{ outcome: "responded" }]);
  expect(Math.abs(resultsOf(topic)[0]!.timeMs - Date.now())).toBeLessThan(86_400_000);
});
