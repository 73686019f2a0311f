import { describe, expect, test, vi } from "vitest";
import { CLOSE_CONNECTION, NO_RESPONSE } from "../../../../../src/intercept/call.ts";
import { codecFor } from "../../../../../src/protocol/codec/codec.ts";
import { errorName, KafkaError } from "../../../../../src/protocol/errors/kafka-error.ts";
import {
  type ProduceRequest,
  produceRequest,
  type ProduceResponse,
} from "../../../../../src/protocol/messages/00-produce.ts";
import { must } from "../../../../../src/base/assert.ts";
import { crc32c } from "../../../../../src/base/crc32c.ts";
import { type Logger, SILENT_LOGGER } from "../../../../../src/base/logger.ts";
import type { Offload } from "../../../../../src/base/offload.ts";
import { batchCompression } from "../../../../../src/protocol/records/batch.ts";
import { compressSync } from "../../../../../src/protocol/records/compression.ts";
import { ClientBatches } from "../../../../../src/replica/client-batches.ts";
import type { LeaderAssignment } from "../../../../../src/replica/partition/assignments.ts";
import { produceHandler } from "../../../../../src/server/api/handlers/00-produce.ts";
import { InlineOffload } from "../../../../../src/server/process/offload.ts";
import { settle } from "../../../../support/manual-clock.ts";
import { countPromises } from "../../../../support/promise-count.ts";
import {
  assignmentOf,
  batch,
  LOG_CONFIG,
  Node,
  OTHER_TOPIC_ID,
  stateOf,
  TOPIC_ID,
} from "../../../replica/support.ts";
import { call, FakeContext } from "./support.ts";

const IDEMPOTENT = { producerId: 9, producerEpoch: 0, baseSequence: 0 };

interface Options {
  readonly version?: number;
  readonly acks?: number;
  readonly timeoutMs?: number;
  readonly transactionalId?: string | null;
  readonly clientId?: string;
  readonly topicId?: typeof TOPIC_ID;
}

type Sent = Promise<symbol | ProduceResponse>;

/** Sends a Produce request with one batch per entry, in order. Null means no records. */
function send(
  node: Node,
  batches: readonly (readonly [topic: string, index: number, records: Buffer | null])[],
  options: Options = {},
): Sent {
  const { version = 9, acks = -1, timeoutMs = 30_000, transactionalId = null } = options;
  const request: Pick<ProduceRequest, "acks" | "timeoutMs" | "topicData" | "transactionalId"> = {
    acks,
    timeoutMs,
    transactionalId,
    topicData: batches.map(([name, index, records]) => ({
      name,
      topicId: options.topicId ?? TOPIC_ID,
      partitionData: [{ index, records }],
    })),
  };
  const handler = produceHandler(node);
  return call(handler, new FakeContext(version, options.clientId), request);
}

async function partitionsOf(sent: Sent): Promise<
  {
    error: string;
    baseOffset: number;
    logStartOffset: number;
    logAppendTimeMs: number;
    message: string | null;
  }[]
> {
  const response = await sent;
  if (typeof response === "symbol") throw new Error("expected a response");
  return response.responses.flatMap(({ partitionResponses }) =>
    partitionResponses.map((each) => ({
      error: errorName(each.errorCode),
      baseOffset: each.baseOffset,
      logStartOffset: each.logStartOffset,
      logAppendTimeMs: each.logAppendTimeMs,
      message: each.errorMessage,
    })),
  );
}

async function errorOf(sent: Sent): Promise<string> {
  const [partition] = await partitionsOf(sent);
  expect(partition).toMatchObject({ baseOffset: -1, logAppendTimeMs: -1 });
  return partition!.error;
}

async function lead(partitionCount = 1, assignment: Partial<LeaderAssignment> = {}): Promise<Node> {
  const node = new Node();
  for (let partitionIndex = 0; partitionIndex < partitionCount; partitionIndex += 1) {
    await node.lead({ partitionIndex, ...assignment });
  }
  return node;
}

describe("Produce", () => {
  test.each([3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13])(
    "v%i returns the base offset once the records are durable",
    async (version) => {
      const node = await lead();
      const sent = send(node, [["t", 0, batch(3)]], { version });
      expect(await stateOf(sent)).toBe("pending");
      node.log().makeSafe();
      expect(await partitionsOf(sent)).toEqual([
        {
          error: "NONE",
          baseOffset: 0,
          logAppendTimeMs: -1,
          logStartOffset: version >= 5 ? 0 : -1,
          message: null,
        },
      ]);
    },
  );

  test("acks=1 also waits for the flush policy", async () => {
    const node = await lead();
    const sent = send(node, [["t", 0, batch()]], { acks: 1 });
    expect(await stateOf(sent)).toBe("pending");
    node.log().makeSafe();
    expect(await partitionsOf(sent)).toMatchObject([{ error: "NONE", baseOffset: 0 }]);
  });

  test("appends to all partitions synchronously, in request order", async () => {
    const node = await lead();
    await node.lead({ partitionIndex: 1 });
    const handler = produceHandler(node);
    const request = (value: number): ProduceRequest => ({
      transactionalId: null,
      acks: 1,
      timeoutMs: 1_000,
      topicData: [0, 1].map((index) => ({
        name: "t",
        topicId: TOPIC_ID,
        partitionData: [{ index, records: batch(value) }],
      })),
    });
    void handler.handle(request(1), new FakeContext(9));
    void handler.handle(request(2), new FakeContext(9));
    expect(node.log("t", 0).logEndOffset).toBe(3);
    expect(node.log("t", 1).logEndOffset).toBe(3);
    await node.replicas.close();
  });

  test("fails each partition independently, with an error message from v8", async () => {
    const node = await lead(2);
    const sent = send(node, [
      ["t", 7, batch()],
      ["t", 0, batch()],
      ["unknown", 0, batch()],
      ["t", 1, null],
    ]);
    node.log().makeSafe();
    const partitions = await partitionsOf(sent);
    expect(partitions.map(({ error }) => error)).toEqual([
      "UNKNOWN_TOPIC_OR_PARTITION",
      "NONE",
      "UNKNOWN_TOPIC_OR_PARTITION",
      "INVALID_RECORD",
    ]);
    expect(partitions[3]!.message).toBe(
      "Produce request contains no record batch for the partition",
    );
    const [old] = await partitionsOf(send(node, [["t", 0, null]], { version: 7 }));
    expect(old).toMatchObject({ error: "INVALID_RECORD", message: null });
  });

  test("identifies topics by id from v13", async () => {
    const node = await lead();
    const options = { version: 13, topicId: OTHER_TOPIC_ID };
    expect(await errorOf(send(node, [["t", 0, batch()]], options))).toBe("UNKNOWN_TOPIC_ID");
    const sent = send(node, [["", 0, batch()]], { version: 13 });
    node.log().makeSafe();
    expect(await partitionsOf(sent)).toMatchObject([{ error: "NONE" }]);
  });

  test.each([2, -2, 127])("rejects acks=%i without appending", async (acks) => {
    const node = await lead();
    const rejection = await errorOf(send(node, [["t", 0, batch()]], { acks }));
    expect(rejection).toBe("INVALID_REQUIRED_ACKS");
    expect(node.log().logEndOffset).toBe(0);
  });

  test("returns REQUEST_TIMED_OUT only for the partitions that are not acknowledged in time", async () => {
    const node = await lead();
    await node.lead({ partitionIndex: 1 });
    const sent = send(
      node,
      [
        ["t", 0, batch()],
        ["t", 1, batch()],
      ],
      { timeoutMs: 1_500 },
    );
    node.log("t", 1).makeSafe();
    node.clock.advanceSync(1_499);
    expect(await stateOf(sent)).toBe("pending");
    node.clock.advanceSync(101);
    const partitions = await partitionsOf(sent);
    expect(partitions).toMatchObject([
      { error: "REQUEST_TIMED_OUT", baseOffset: -1 },
      { error: "NONE", baseOffset: 0 },
    ]);
  });

  test("times out within 10 ms of the deadline, before the Java producer disconnects", async () => {
    const node = await lead();
    for (let phase = 0; phase < 3; phase += 1) {
      const sent = send(node, [["t", 0, batch()]], { timeoutMs: 30_000 });
      node.clock.advanceSync(30_010);
      expect(await stateOf(sent)).not.toBe("pending");
      expect(await errorOf(sent)).toBe("REQUEST_TIMED_OUT");
    }
  });

  test("appends only the first batch for a partition that the request repeats", async () => {
    const node = await lead();
    const sent = send(node, [
      ["t", 0, batch(2)],
      ["t", 0, batch(3)],
    ]);
    node.log().makeSafe();
    expect(await partitionsOf(sent)).toMatchObject([
      { error: "NONE", baseOffset: 0 },
      { error: "INVALID_REQUEST", baseOffset: -1 },
    ]);
    expect(node.log().logEndOffset).toBe(2);
  });

  test("returns the original offset for a duplicate batch, after the same wait for the high watermark", async () => {
    const node = await lead();
    const first = send(node, [["t", 0, batch(2, IDEMPOTENT)]]);
    const repeat = send(node, [["t", 0, batch(2, IDEMPOTENT)]]);
    expect(await stateOf(repeat)).toBe("pending");
    node.log().makeSafe();
    expect(await partitionsOf(first)).toMatchObject([{ error: "NONE", baseOffset: 0 }]);
    expect(await partitionsOf(repeat)).toMatchObject([{ error: "NONE", baseOffset: 0 }]);
    const late = await partitionsOf(send(node, [["t", 0, batch(2, IDEMPOTENT)]]));
    expect(late).toMatchObject([{ error: "NONE", baseOffset: 0 }]);
    expect(node.log().logEndOffset).toBe(2);
  });

  test("fails waiting requests when leadership is lost", async () => {
    const node = await lead();
    const sent = send(node, [["t", 0, batch()]]);
    node.replicas.partition("t", 0)!.resign();
    expect(await errorOf(sent)).toBe("NOT_LEADER_OR_FOLLOWER");
  });

  test("fails waiting and later requests after a disk failure", async () => {
    const node = await lead();
    const sent = send(node, [["t", 0, batch()]]);
    node.log().fail();
    expect(await errorOf(sent)).toBe("KAFKA_STORAGE_ERROR");
    expect(await errorOf(send(node, [["t", 0, batch()]]))).toBe("KAFKA_STORAGE_ERROR");
  });

  test("rejects a batch larger than max.message.bytes", async () => {
    const node = new Node();
    await node.lead({ config: { ...LOG_CONFIG, maxMessageBytes: 100 } });
    const big = batch(1, { valueBytes: 200 });
    expect(await errorOf(send(node, [["t", 0, big]]))).toBe("MESSAGE_TOO_LARGE");
  });

  test("rejects a corrupt batch before it reaches the log", async () => {
    const node = await lead();
    const records = batch();
    records[records.length - 1]! ^= 1;
    expect(await errorOf(send(node, [["t", 0, records]]))).toBe("CORRUPT_MESSAGE");
    expect(node.log().logEndOffset).toBe(0);
  });

  test("rejects acks=all below min ISR but accepts acks=1", async () => {
    const node = new Node();
    await node.lead({ replicas: [1, 2], minInsyncReplicas: 2 });
    expect(await errorOf(send(node, [["t", 0, batch()]]))).toBe("NOT_ENOUGH_REPLICAS");
    const sent = send(node, [["t", 0, batch()]], { acks: 1 });
    node.log().makeSafe();
    expect(await partitionsOf(sent)).toMatchObject([{ error: "NONE" }]);
  });

  test("rejects zstd below v7", async () => {
    const node = await lead();
    const offload = new InlineOffload();
    Object.assign(node, { clientBatches: new ClientBatches({ clock: node.clock, offload }) });
    const records = (): Buffer => batch(1, { compression: "zstd" });
    const rejection = await errorOf(send(node, [["t", 0, records()]], { version: 6 }));
    expect(rejection).toBe("UNSUPPORTED_COMPRESSION_TYPE");
    const sent = send(node, [["t", 0, records()]], { version: 7 });
    await settle();
    node.log().makeSafe();
    expect(await partitionsOf(sent)).toMatchObject([{ error: "NONE" }]);
  });

  test.each([
    ["malformed", () => Promise.resolve(Buffer.alloc(64 * 1024 * 1024))],
    ["too large", () => Promise.reject(new KafkaError("CORRUPT_MESSAGE"))],
  ])("stops decompressing a request at 256 MiB of output that is %s", async (_what, decompress) => {
    const node = await lead(6);
    const offload = { decompress, compress: decompress };
    Object.assign(node, { clientBatches: new ClientBatches({ clock: node.clock, offload }) });
    const entry = (index: number) => ["t", index, batch(1, { compression: "gzip" })] as const;
    const results = await partitionsOf(send(node, [0, 1, 2, 3, 4, 5].map(entry)));
    expect(results.map(({ error }) => error)).toEqual([
      ...Array<string>(4).fill("INVALID_RECORD"),
      ...Array<string>(2).fill("REQUEST_TIMED_OUT"),
    ]);
    expect(await errorOf(send(node, [entry(0)]))).toBe("INVALID_RECORD");
  });

  test("rejects writes to internal topics, except from a trusted admin client", async () => {
    const node = Object.assign(new Node(), { trustsAdminClientId: true });
    await node.lead({ topic: "__consumer_offsets" });
    const rejection = await errorOf(send(node, [["__consumer_offsets", 0, batch()]]));
    expect(rejection).toBe("INVALID_TOPIC_EXCEPTION");
    const byId = send(node, [["", 0, batch()]], { version: 13 });
    expect(await errorOf(byId)).toBe("INVALID_TOPIC_EXCEPTION");
    const options = { clientId: "__admin_client" };
    const sent = send(node, [["__consumer_offsets", 0, batch()]], options);
    node.log("__consumer_offsets").makeSafe();
    expect(await partitionsOf(sent)).toMatchObject([{ error: "NONE" }]);
  });

  test("rejects a transactional batch without a transactional id", async () => {
    const node = await lead();
    const transactional = batch(1, { ...IDEMPOTENT, isTransactional: true });
    const sent = send(node, [["t", 0, transactional]]);
    expect(await errorOf(sent)).toBe("TRANSACTIONAL_ID_AUTHORIZATION_FAILED");
    expect(node.log().logEndOffset).toBe(0);
  });

  test("does not time out until the batch has been written, because its buffer is still in use", async () => {
    const node = await lead();
    node.log().writeLimit = 0;
    const sent = send(node, [["t", 0, batch()]], { acks: 1, timeoutMs: 100 });
    node.clock.advanceSync(10_000);
    expect(await stateOf(sent)).toBe("pending");
    node.log().writeLimit = Infinity;
    node.log().makeSafe(0);
    expect(await errorOf(sent)).toBe("REQUEST_TIMED_OUT");
  });

  test("responds to a request without partitions", async () => {
    expect(await partitionsOf(send(await lead(), []))).toEqual([]);
  });
});

describe("Produce with acks=0", () => {
  test("sends no response, and stays in flight until the records are durable", async () => {
    const node = await lead();
    const sent = send(node, [["t", 0, batch()]], { acks: 0 });
    expect(node.log().logEndOffset).toBe(1);
    expect(await stateOf(sent)).toBe("pending");
    node.log().makeSafe();
    expect(await sent).toBe(NO_RESPONSE);
  });

  test("ignores the request timeout", async () => {
    const node = await lead();
    const sent = send(node, [["t", 0, batch()]], { acks: 0, timeoutMs: 100 });
    node.clock.advanceSync(10_000);
    expect(await stateOf(sent)).toBe("pending");
    node.log().makeSafe();
    expect(await sent).toBe(NO_RESPONSE);
  });

  test("closes the connection on an error during or after the append", async () => {
    const node = await lead();
    expect(await send(node, [["unknown", 0, batch()]], { acks: 0 })).toBe(CLOSE_CONNECTION);
    const sent = send(node, [["t", 0, batch()]], { acks: 0 });
    node.log().fail();
    expect(await sent).toBe(CLOSE_CONNECTION);
  });
});

test("Produce appends a slice of the request frame without copying it", async () => {
  const node = await lead();
  const frame = codecFor(produceRequest, 9).encode({
    acks: 1,
    timeoutMs: 1_000,
    topicData: [{ name: "t", partitionData: [{ index: 0, records: batch(1) }] }],
  });
  const handler = produceHandler(node);
  const reply = handler.respond(frame, 0, new FakeContext(9));
  expect(node.log().batches[0]!.buffer).toBe(frame.buffer);
  node.log().makeSafe();
  await reply;
});

test("Produce logs the reason for UNKNOWN_SERVER_ERROR at a limited rate, since v7 has no message", async () => {
  const node = await lead();
  const warn = vi.fn<Logger["warn"]>();
  const handler = produceHandler(Object.assign(node, { logger: { ...SILENT_LOGGER, warn } }));
  const topicData = [{ name: "t", partitionData: [{ index: 0, records: batch() }] }];
  const rejectWith = (error: KafkaError) => {
    vi.spyOn(node.clientBatches, "prepare").mockRejectedValue(error);
    return call(handler, new FakeContext(7, "shop"), { acks: 1, timeoutMs: 1_000, topicData });
  };

  await rejectWith(new KafkaError("CORRUPT_MESSAGE"));
  expect(warn).not.toHaveBeenCalled();

  for (let count = 0; count < 30; count += 1)
    await rejectWith(new KafkaError("UNKNOWN_SERVER_ERROR", "The lz4 frame has linked blocks."));
  expect(warn).toHaveBeenCalledTimes(10);
  expect(warn).toHaveBeenLastCalledWith(
    { topic: "t", partitionIndex: 0, clientId: "shop" },
    "Rejected a batch for t-0 with UNKNOWN_SERVER_ERROR: The lz4 frame has linked blocks.",
  );
});

describe("Produce with batches that must be recompressed", () => {
  const GZIP = { config: { ...LOG_CONFIG, compressionType: "gzip" } } as const;

  /** Creates a leader whose compression blocks until `resume` is called. */
  async function leadWithBlockedCompression(): Promise<{ node: Node; resume: () => void }> {
    const node = await lead();
    await node.lead(GZIP);
    const { promise: gate, resolve: resume }: PromiseWithResolvers<void> = Promise.withResolvers();
    const offload: Offload = {
      decompress: () => Promise.reject(new Error("unexpected decompression")),
      compress: async (type, bytes, level) => {
        await gate;
        return compressSync(type, bytes, level);
      },
    };
    const clientBatches = new ClientBatches({ clock: node.clock, offload });
    return { node: Object.assign(node, { clientBatches }), resume };
  }

  test("appends in arrival order and responds once the batches are durable", async () => {
    const { node, resume } = await leadWithBlockedCompression();
    const first = send(node, [["t", 0, batch(3)]]);
    await node.lead();
    const second = send(node, [["t", 0, batch(2)]]);
    expect(await stateOf(Promise.race([first, second]))).toBe("pending");
    resume();
    await settle();
    expect(node.log().batches.map((bytes) => batchCompression(bytes))).toEqual(["gzip", "none"]);
    node.log().makeSafe();
    expect(await partitionsOf(first)).toMatchObject([{ error: "NONE", baseOffset: 0 }]);
    expect(await partitionsOf(second)).toMatchObject([{ error: "NONE", baseOffset: 3 }]);
  });

  test("does not time out while a batch is being compressed, because its buffer is still in use", async () => {
    const { node, resume } = await leadWithBlockedCompression();
    const sent = send(node, [["t", 0, batch(3)]], { timeoutMs: 10 });
    await settle();
    node.clock.advanceSync(1_000);
    expect(await stateOf(sent)).toBe("pending");
    resume();
    await settle();
    node.clock.advanceSync(1_000);
    expect(await errorOf(sent)).toBe("REQUEST_TIMED_OUT");
  });

  test("closes an acks=0 connection if the batch turns out to be invalid", async () => {
    const { node, resume } = await leadWithBlockedCompression();
    resume();
    const bad = batch(2);
    bad.writeInt32BE(0x7f7f7f7f, 61);
    fixCrc(bad);
    expect(await send(node, [["t", 0, bad]], { acks: 0 })).toBe(CLOSE_CONNECTION);
    const good = send(node, [["t", 0, batch(2)]], { acks: 0 });
    await settle();
    node.log().makeSafe();
    expect(await good).toBe(NO_RESPONSE);
  });
});

describe("Produce with invalid records", () => {
  const COMPACTED = {
    config: { ...LOG_CONFIG, cleanupPolicy: { compacts: true, deletes: false } },
  } as const;

  test("lists a limited number of records for the whole request", async () => {
    const node = await lead(150, COMPACTED);
    const batches = Array.from({ length: 150 }, (_, index) => ["t", index, batch(100)] as const);
    const response = await send(node, batches, { version: 9 });
    if (typeof response === "symbol") throw new Error("expected a response");
    const partitions = response.responses.flatMap((topic) => topic.partitionResponses);
    expect(partitions.filter(({ errorCode }) => errorCode !== 0)).toHaveLength(150);
    expect(partitions.flatMap(({ recordErrors }) => recordErrors).length).toBe(10_000);
  });

  test.each([3, 7, 8, 9, 13])(
    "v%i reports per-record errors only from v8 (KIP-467)",
    async (version) => {
      const node = new Node();
      await node.lead(COMPACTED);
      const response = await send(node, [["t", 0, batch(2)]], { version });
      if (typeof response === "symbol") throw new Error("expected a response");
      const [partition] = must(response.responses[0], "one topic").partitionResponses;
      expect(errorName(must(partition, "one partition").errorCode)).toBe("INVALID_RECORD");
      const message = "Compacted topic cannot accept a record without a key";
      expect(partition).toMatchObject(
        version < 8
          ? { recordErrors: [], errorMessage: null }
          : {
              recordErrors: [0, 1].map((batchIndex) => ({
                batchIndex,
                batchIndexErrorMessage: message,
              })),
              errorMessage: expect.stringContaining(`record 0: ${message}`) as string,
            },
      );
      expect(node.log().batches).toEqual([]);
    },
  );
});

function fixCrc(bytes: Buffer): void {
  bytes.writeUInt32BE(crc32c(bytes, 21), 17);
}

describe("Produce in a multi-node cluster", () => {
  const topic = { name: "t", topicId: TOPIC_ID, partitions: [{}, {}] };
  const CLUSTER = {
    topicsByName: new Map([["t", topic]]),
    topicsById: new Map([[TOPIC_ID, topic]]),
  };

  test.each([0, 1, -1])("rejects acks=%i on a follower", async (acks) => {
    const node = new Node();
    node.replicas.setClusterTopics(CLUSTER);
    await node.replicas.becomeFollower({ ...assignmentOf(), leaderId: 2, isInSync: true });
    const response = await send(node, [["t", 0, batch()]], { acks });
    if (acks === 0) expect(response).toBe(CLOSE_CONNECTION);
    else {
      expect(await partitionsOf(Promise.resolve(response))).toMatchObject([
        { error: "NOT_LEADER_OR_FOLLOWER" },
      ]);
    }
    expect(node.log().logEndOffset).toBe(0);
  });

  test.each([9, 10, 12, 13])(
    "v%i includes the current leader in NOT_LEADER_OR_FOLLOWER only from v10",
    async (version) => {
      const node = new Node();
      node.replicas.setClusterTopics(CLUSTER);
      const endPoint = { nodeId: 2, host: "host2", port: 9092 };
      const lookups: unknown[] = [];
      const leaderOf = (partition: object, listenerName: string) => {
        lookups.push({ ...partition, listenerName });
        return { leaderEpoch: 6, endPoint };
      };
      const handler = produceHandler({
        replicas: node.replicas,
        clientBatches: node.clientBatches,
        verifier: node.verifier,
        clock: node.clock,
        logger: node.logger,
        leaderOf,
      });
      const response = await call(handler, new FakeContext(version), {
        acks: -1,
        timeoutMs: 1000,
        topicData: [
          {
            name: "t",
            topicId: TOPIC_ID,
            partitionData: [
              { index: 1, records: batch() },
              { index: 2, records: batch() },
            ],
          },
        ],
      });
      if (typeof response === "symbol") throw new Error("expected a response");
      const [elsewhere, unknown] = response.responses[0]!.partitionResponses;
      expect(errorName(elsewhere!.errorCode)).toBe("NOT_LEADER_OR_FOLLOWER");
      expect(errorName(unknown!.errorCode)).toBe("UNKNOWN_TOPIC_OR_PARTITION");
      expect(unknown!.currentLeader.leaderId).toBe(-1);
      if (version < 10) {
        expect(response.nodeEndpoints).toEqual([]);
        return;
      }
      expect(elsewhere!.currentLeader).toEqual({ leaderId: 2, leaderEpoch: 6 });
      expect(response.nodeEndpoints).toEqual([{ ...endPoint, rack: null }]);
      expect(lookups).toEqual([{ topic: "t", partitionIndex: 1, listenerName: "PLAINTEXT" }]);
    },
  );
});

test("an error includes the log start offset only if a well-framed batch was invalid", async () => {
  const node = await lead();
  const rejected = async (records: Buffer) =>
    (await partitionsOf(send(node, [["t", 0, records]])))[0];
  const error = "INVALID_RECORD";
  expect(await rejected(batch(1, { baseOffset: 1 }))).toMatchObject({ error, logStartOffset: 0 });
  expect(await rejected(batch().subarray(0, -1))).toMatchObject({ error, logStartOffset: -1 });
});

test("creates as many promises for 100 partitions as for one", async () => {
  const node = new Node();
  const indexes = Array.from({ length: 100 }, (_, index) => index);
  for (const partitionIndex of indexes) await node.lead({ partitionIndex });
  const produce = async (to: readonly number[]): Promise<void> => {
    const sent = send(
      node,
      to.map((index) => ["t", index, batch()]),
    );
    for (const index of to) node.log("t", index).makeSafe();
    expect(await partitionsOf(sent)).toMatchObject(to.map(() => ({ error: "NONE" })));
  };
  expect(await countPromises(() => produce(indexes))).toBe(await countPromises(() => produce([0])));
});
