import { expect, onTestFinished, test, vi } from "vitest";
import { ClusterClient } from "../../../src/client/cluster-client.ts";
import { CommittedReader } from "../../../src/client/committed-reader.ts";
import { ClusterError } from "../../../src/client/errors.ts";
import type { SendRequest } from "../../../src/client/send-request.ts";
import { Deadline } from "../../../src/client/wait.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";

const NOT_LEADER_OR_FOLLOWER = 6;

interface Body {
  readonly maxWaitMs?: number;
  readonly topics: readonly { readonly partitions: readonly { readonly fetchOffset: number }[] }[];
}

/** Follows a topic of one partition on two scripted brokers. A Fetch that may wait does so until `respond`. */
async function follower() {
  const cluster = { leaderId: 1, endOffset: 0, errorCode: 0, isDown: false, nowMs: 0 };
  const requests: string[] = [];
  const offsets: number[] = [];
  const waiting: (() => void)[] = [];
  const senderTo = (nodeId: number) => async (api: { name: string }, _: number, body: Body) => {
    requests.push(`${api.name} to ${nodeId}`);
    if (body.maxWaitMs) await new Promise<void>((resolve) => waiting.push(resolve));
    if (cluster.isDown) throw new ClusterError("TIMEOUT", "The broker is down.");
    const { endOffset, errorCode } = cluster;
    const baseOffset = body.topics[0]!.partitions[0]!.fetchOffset;
    const batch = { records: [{ key: null, value: null }], baseOffset, timestampMs: 0 };
    const records = baseOffset < endOffset ? buildBatch(batch) : null;
    const ends = { offset: endOffset, lastStableOffset: endOffset };
    const topics = [{ partitions: [{ partitionIndex: 0, errorCode, records, ...ends }] }];
    return { topics, responses: topics };
  };
  const client = new ClusterClient({ clientId: "test", timeoutMs: 0 });
  onTestFinished(() => client.close());
  vi.spyOn(client, "brokers", "get").mockReturnValue(
    [1, 2].map((nodeId) => ({ nodeId, send: senderTo(nodeId) as unknown as SendRequest })),
  );
  vi.spyOn(client, "metadata").mockImplementation(() => {
    const partitions = [{ partitionIndex: 0, leaderId: cluster.leaderId }];
    return Promise.resolve({ topics: [{ errorCode: 0, partitions }] } as never);
  });
  const reader = new CommittedReader(client, "orders", new Map(), { nowMs: () => cluster.nowMs });
  const call = (method: "follow" | "read") => () =>
    reader[method](new Deadline(new AbortController().signal, 0), ({ baseOffset }) => {
      offsets.push(baseOffset);
    });
  const respond = async (): Promise<void> => {
    for (const resolve of waiting.splice(0)) resolve();
    await new Promise(setImmediate);
  };
  await call("follow")();
  requests.length = 0;
  return { cluster, requests, offsets, respond, follow: call("follow"), read: call("read") };
}

test("sends nothing while its Fetch waits, and one Fetch after a response", async () => {
  const { cluster, requests, offsets, respond, follow } = await follower();
  await follow();
  expect(requests).toEqual([]);
  cluster.endOffset = 1;
  await respond();
  await follow();
  await follow();
  expect([offsets, requests]).toEqual([[0], ["Fetch to 1"]]);
});

test("reads on at once if a response ends before the last stable offset", async () => {
  const { cluster, offsets, respond, follow } = await follower();
  cluster.endOffset = 3;
  await respond();
  await follow();
  expect(offsets).toEqual([0, 1, 2]);
});

test("a read does not wait for the Fetch, whose response then repeats nothing", async () => {
  const { cluster, offsets, respond, follow, read } = await follower();
  cluster.endOffset = 1;
  await read();
  expect(offsets).toEqual([0]);
  await respond();
  await follow();
  expect(offsets).toEqual([0]);
});

test("finds the new leader although the old one keeps responding without an error", async () => {
  const { cluster, requests, offsets, respond, follow } = await follower();
  await respond();
  Object.assign(cluster, { leaderId: 2, endOffset: 1, nowMs: 500 });
  await follow();
  expect([offsets, requests.at(-1)]).toEqual([[0], "Fetch to 2"]);
});

test.for([
  ["is paused", { isDown: true, nowMs: 500 }, false],
  ["is killed", { isDown: true }, true],
  ["has resigned", { errorCode: NOT_LEADER_OR_FOLLOWER }, true],
] as const)("rejects each call while the leader %s", async ([, failure, responds]) => {
  const { cluster, offsets, respond, follow } = await follower();
  Object.assign(cluster, failure);
  if (responds) await respond();
  await expect(follow()).rejects.toMatchObject({ code: "TIMEOUT" });
  await expect(follow()).rejects.toMatchObject({ code: "TIMEOUT" });
  Object.assign(cluster, { isDown: false, errorCode: 0, endOffset: 1 });
  await follow();
  expect(offsets).toEqual([0]);
});
