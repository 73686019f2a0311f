// The races that a real cluster cannot be made to repeat. test/e2e/kit/read-topic.test.ts has the rest.
import { expect, test } from "vitest";
import { ZERO_UUID } from "../../../../../../src/base/ids.ts";
import { Deadline } from "../../../../../../src/client/wait.ts";
import { Admin } from "../../../../../../src/kit/targets/supervisor/admin/admin.ts";
import { readTopic } from "../../../../../../src/kit/targets/supervisor/admin/read-topic.ts";
import type { Snapshot } from "../../../../../../src/kit/targets/supervisor/state/snapshot.ts";
import { APIS } from "../../../../../../src/protocol/apis.ts";
import { codecFor } from "../../../../../../src/protocol/codec/codec.ts";
import { decodeRequestHeader } from "../../../../../../src/protocol/header.ts";
import { DEBUGGING_REPLICA_ID } from "../../../../../../src/protocol/messages/01-fetch.ts";
import { buildBatch } from "../../../../../../src/protocol/records/batch-builder.ts";
import { FakeBroker } from "../../../../client/fake-broker.ts";

const NOT_LEADER_OR_FOLLOWER = 6;
const OFFSET_NOT_AVAILABLE = 78;

/** The partition's leader during one attempt. */
interface Leader {
  /** One letter for each record below the high watermark. */
  readonly log: string;
  /** The number of records above the high watermark. */
  readonly uncommittedCount?: number;
  readonly lastStableOffset?: number;
  readonly listOffsetsError?: number;
  readonly resignsAtOffset?: number;
}

test.each<[string, Leader, Leader, string]>([
  [
    "waits until a new leader's high watermark is current",
    { log: "a", listOffsetsError: OFFSET_NOT_AVAILABLE },
    { log: "ab" },
    "ab",
  ],
  [
    "waits for the records that the leader had at the call, but not for later ones",
    { log: "a", uncommittedCount: 1 },
    { log: "ab", uncommittedCount: 5 },
    "ab",
  ],
  [
    "does not wait for records that a new leader lacks",
    { log: "a", uncommittedCount: 2 },
    { log: "ax" },
    "ax",
  ],
  [
    "does not wait for a transaction that began after the read",
    { log: "a", lastStableOffset: 0 },
    { log: "ab", lastStableOffset: 1 },
    "a",
  ],
  [
    "returns only the new leader's log after an unclean election during the read",
    { log: "abc", resignsAtOffset: 1 },
    { log: "xy" },
    "xy",
  ],
])("%s", async (_name, first, later, expected) => {
  expect((await read(first, later)).values).toBe(expected);
});

test("reads a leader's partitions over one connection, with two ListOffsets requests each", async () => {
  const { values, broker } = await read({ log: "a" }, { log: "a" }, 3);
  expect(values).toBe("aaa");
  expect(broker.sockets).toHaveLength(1);
  expect(broker.requests.filter((each) => each.startsWith("ListOffsets"))).toHaveLength(6);
});

async function read(first: Leader, later: Leader, partitionCount = 1) {
  const topic = "orders";
  let attemptCount = 0;
  const leader = () => (attemptCount === 1 ? first : later);
  const broker = await FakeBroker.start();
  broker
    .on(APIS.listOffsets, ({ frame, respond }) => {
      const { apiVersion, bodyOffset } = decodeRequestHeader(frame);
      const body = codecFor(APIS.listOffsets.request, apiVersion).decode(frame, bodyOffset);
      const { log, lastStableOffset = log.length, listOffsetsError: errorCode = 0 } = leader();
      const visibleEnd = body.isolationLevel === 0 ? log.length : lastStableOffset;
      const logEndOffset = log.length + (leader().uncommittedCount ?? 0);
      const offset = body.replicaId === DEBUGGING_REPLICA_ID ? logEndOffset : visibleEnd;
      respond({
        topics: [{ name: topic, partitions: [{ partitionIndex: 0, errorCode, offset }] }],
      });
    })
    .on(APIS.fetch, ({ frame, respond }) => {
      const { apiVersion, bodyOffset } = decodeRequestHeader(frame);
      const body = codecFor(APIS.fetch.request, apiVersion).decode(frame, bodyOffset);
      const { log, resignsAtOffset } = leader();
      const baseOffset = Number(body.topics[0]!.partitions[0]!.fetchOffset);
      const records = [{ key: null, value: Buffer.from(log.charAt(baseOffset)) }];
      const partition = {
        partitionIndex: 0,
        errorCode: baseOffset === resignsAtOffset ? NOT_LEADER_OR_FOLLOWER : 0,
        highWatermark: log.length,
        abortedTransactions: null,
        records: buildBatch({ records, baseOffset, timestampMs: 0 }),
      };
      respond({ responses: [{ topic, topicId: ZERO_UUID, partitions: [partition] }] });
    });
  const takeSnapshot = () => {
    attemptCount += 1;
    return Promise.resolve({
      checkCurrent: () => null,
      findPartitions: () =>
        Array.from({ length: partitionCount }, (_, partition) => ({
          topic,
          partition,
          leader: 1,
          replicas: [1],
          isr: [1],
        })),
      checkCanCommit: () => null,
      findLeader: () => ({ id: 1, endpoint: broker.address }),
    } as unknown as Snapshot);
  };
  const admin = new Admin(takeSnapshot, new Deadline(new AbortController().signal));
  const { records } = await readTopic(admin, { topic });
  return { values: records.map(({ value }) => value).join(""), broker };
}
