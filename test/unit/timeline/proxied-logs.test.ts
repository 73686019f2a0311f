import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { AuditJob } from "../../../src/timeline/job.ts";
import { copyProxiedLogs } from "../../../src/timeline/proxied-logs.ts";
import type { PartitionState } from "../../../src/timeline/source.ts";
import { findUsedPartitions, TopicResolver } from "../../../src/timeline/used-partitions.ts";
import { ZERO_UUID } from "../../../src/base/ids.ts";
import { type Api, APIS } from "../../../src/protocol/apis.ts";
import { codecFor } from "../../../src/protocol/codec/codec.ts";
import type { Infer, Message } from "../../../src/protocol/codec/schema.ts";
import { ERRORS } from "../../../src/protocol/errors/table.ts";
import { decodeRequestHeader } from "../../../src/protocol/header.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { batchBaseOffset } from "../../../src/protocol/records/batch.ts";
import { FakeBroker } from "../client/fake-broker.ts";
import { Script, type SendOptions } from "../audit/checks/support/script.ts";

/** A broker's view of "orders-0", which has one record at each offset below 10. */
interface View {
  readonly leaderId?: number;
  readonly leaderEpoch?: number;
  readonly topicError?: keyof typeof ERRORS;
  /** The number of Fetch requests that exceed the quota. */
  readonly throttledCount?: number;
}

function requestOf<Req extends Message>(api: Api<Req>, frame: Buffer): Infer<Req> {
  const { apiVersion, bodyOffset } = decodeRequestHeader(frame);
  return codecFor(api.request, apiVersion).decode(frame, bodyOffset);
}

async function startBroker(view: View = {}) {
  const { leaderId = 1, leaderEpoch = 0, topicError = "NONE" } = view;
  const fetchOffsets: number[] = [];
  const mayCreate: boolean[] = [];
  const broker = (await FakeBroker.start())
    .on(APIS.metadata, ({ frame, respond }) => {
      mayCreate.push(requestOf(APIS.metadata, frame).allowAutoTopicCreation);
      const state = { partitionIndex: 0, leaderId, leaderEpoch, replicaNodes: [], isrNodes: [] };
      const partitions =
        topicError === "NONE" ? [{ errorCode: 0, offlineReplicas: [], ...state }] : [];
      respond({
        brokers: [],
        topics: [
          { errorCode: ERRORS[topicError][0], name: "orders", topicId: ZERO_UUID, partitions },
        ],
      });
    })
    .on(APIS.listOffsets, ({ frame, respond }) => {
      const { timestamp } = requestOf(APIS.listOffsets, frame).topics[0]!.partitions[0]!;
      const offset = timestamp === -1n ? 10 : 0;
      respond({
        topics: [{ name: "orders", partitions: [{ partitionIndex: 0, errorCode: 0, offset }] }],
      });
    })
    .on(APIS.fetch, ({ frame, respond }) => {
      const baseOffset = Number(requestOf(APIS.fetch, frame).topics[0]!.partitions[0]!.fetchOffset);
      if (fetchOffsets.push(baseOffset) <= (view.throttledCount ?? 0)) {
        respond({ throttleTimeMs: 1, responses: [] });
        return;
      }
      const records = buildBatch({
        records: [{ key: null, value: null }],
        baseOffset,
        timestampMs: 0,
      });
      const result = { partitionIndex: 0, errorCode: 0, highWatermark: 10 };
      const partitions = [{ ...result, abortedTransactions: null, records }];
      respond({ responses: [{ topic: "orders", topicId: ZERO_UUID, partitions }] });
    });
  return Object.assign(broker, { fetchOffsets, mayCreate });
}

/** Audits a ledger whose topic the proxy has never sampled. */
function copy(
  brokers: readonly FakeBroker[],
  script: Script,
  changes: Partial<AuditJob> = {},
  currentStates: PartitionState[] = [],
) {
  const copyDirectory = mkdtempSync(join(tmpdir(), "holdfast-proxied-logs-"));
  onTestFinished(() => rmSync(copyDirectory, { recursive: true, force: true }));
  const job: AuditJob = {
    target: { kind: "kafka", name: "Apache Kafka" },
    timeline: { directory: copyDirectory, endMs: 0 },
    brokers: brokers.map(({ address }, index) => ({ nodeId: index + 1, security: {}, ...address })),
    copyDirectory,
    timeoutMs: 0,
    ...changes,
  };
  return copyProxiedLogs(job, findUsedPartitions(script.events, new TopicResolver([])), {
    currentStates,
    lostTopicIds: new Set(),
  });
}

function sent(options: SendOptions = { ackAt: 7 }): Script {
  const script = new Script();
  script.send(["a"], options);
  return script;
}

const OFFSETS = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9];

test("copies a log from its leader, and creates no topic", async () => {
  const broker = await startBroker();
  const { logs, problems } = await copy([broker], sent());
  expect(problems).toEqual([]);
  expect(broker.fetchOffsets).toEqual(OFFSETS);
  expect(Array.from(logs[0]!.batches(), ({ batch }) => batchBaseOffset(batch))).toEqual(OFFSETS);
  expect(logs[0]?.endOffset).toBe(10);
  expect(broker.mayCreate).toEqual([false]);
  // From version 11 on, a leader may refer the audit to a follower.
  expect(broker.requests).toContain("Fetch v10");
});

test.each([
  { throttledCount: 2, problems: [] },
  { throttledCount: Infinity, problems: [expect.stringContaining("consumer_byte_rate")] },
])(
  "waits for a quota up to the time limit ($throttledCount throttled requests)",
  async ({ throttledCount, problems }) => {
    const broker = await startBroker({ throttledCount });
    expect(await copy([broker], sent(), { timeoutMs: 5 })).toMatchObject({ problems });
  },
);

test("does not copy from a leader that has been replaced", async () => {
  const stale = await startBroker();
  const leader = await startBroker({ leaderId: 2, leaderEpoch: 1 });
  await copy([stale, leader], sent());
  const sampled = { ...sent().source().partitionStates[0]!, leaderEpoch: 1 };
  const { problems } = await copy([stale], sent(), {}, [sampled]);
  expect([stale.fetchOffsets, leader.fetchOffsets]).toEqual([[], OFFSETS]);
  expect(problems[0]).toContain("knows of its leader epoch 1");
});

test("does not wait for a topic that has been deleted", async () => {
  const broker = await startBroker({ topicError: "UNKNOWN_TOPIC_OR_PARTITION" });
  const copies = await copy([broker], sent(), { timeoutMs: 3_600_000 });
  expect(copies).toEqual({
    logs: [],
    problems: [expect.stringContaining("Audit before you delete a topic")],
  });
});

test("misses nothing if a write failed because its topic has never existed", async () => {
  const broker = await startBroker({ topicError: "UNKNOWN_TOPIC_OR_PARTITION" });
  const script = sent({ result: "UNKNOWN_TOPIC_OR_PARTITION" });
  expect(await copy([broker], script)).toEqual({ logs: [], problems: [] });
});

test("gives an event the topic that the proxy has learned of only later", () => {
  const resolver = new TopicResolver(new Script().source().topics);
  const resolved = { topic: "orders", topicId: "id-0", partition: 0 };
  expect(resolver.resolve({ ...resolved, topicId: null }, 0)).toEqual(resolved);
  expect(resolver.resolve({ ...resolved, topic: "" }, 0)).toEqual(resolved);
});
