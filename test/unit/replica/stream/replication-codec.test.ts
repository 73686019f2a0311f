import { fc } from "../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import { uuidFromBytes } from "../../../../src/base/ids.ts";
import { errorNames } from "../../../../src/protocol/errors/kafka-error.ts";
import { ProtobufError } from "../../../../src/rpc/protobuf.ts";
import { stampBatch } from "../../../../src/protocol/records/batch.ts";
import {
  decodeFollowerMessage,
  decodeLeaderMessage,
  encodeFollowerMessage,
  encodeLeaderMessage,
  REPLICATION_SERVICE,
} from "../../../../src/replica/stream/replication-codec.ts";
import {
  decodeLogEndsRequest,
  decodeLogEnds,
  encodeLogEndsRequest,
  encodeLogEnds,
  LOG_ENDS_SERVICE,
} from "../../../../src/replica/partition/log-ends.ts";
import {
  decodeHighWatermarks,
  decodeHighWatermarksRequest,
  encodeHighWatermarks,
  encodeHighWatermarksRequest,
  HIGH_WATERMARKS_SERVICE,
} from "../../../../src/replica/partition/high-watermarks-rpc.ts";
import {
  decodeMissingBatchesRequest,
  decodeFetchedBatches,
  encodeMissingBatchesRequest,
  encodeFetchedBatches,
  MISSING_BATCHES_SERVICE,
} from "../../../../src/replica/missing-batches.ts";
import type {
  FollowerMessage,
  Frame,
  SessionEnd,
  LeaderMessage,
} from "../../../../src/replica/stream/replication-messages.ts";
import { protoFile } from "../../../support/proto-file.ts";
import { batch } from "../support.ts";

const proto = protoFile("src/replica/stream/replication.proto");

const TOPIC_ID = uuidFromBytes(Buffer.alloc(16, 3));

// Slots and epochs are uint32. The value 0 is tested often because it must stay distinct from an absent field.
const small = fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 2 ** 31 - 1 }));
const large = fc.oneof(fc.constant(0), fc.maxSafeNat());
const orNone = (value: fc.Arbitrary<number>) => fc.oneof(fc.constant(-1), value);
const bytes = fc
  .uint8Array({ maxLength: 300 })
  .map((array): Buffer => Buffer.from(array.buffer, array.byteOffset, array.length));
const topicId = fc
  .uint8Array({ minLength: 16, maxLength: 16 })
  .map((array) => uuidFromBytes(Buffer.from(array)));

const followerMessage: fc.Arbitrary<FollowerMessage> = fc.record({
  fullSlots: fc.array(small),
  droppedSlots: fc.array(small),
  fetchPositions: fc.array(
    fc.record({
      slot: small,
      session: large,
      topicId,
      partitionIndex: small,
      leaderEpoch: small,
      fetchOffset: large,
      lastFetchedEpoch: orNone(small),
      logStartOffset: large,
      directory: small,
    }),
  ),
  progress: fc.array(
    fc.record(
      {
        slot: small,
        session: large,
        receivedOffset: large,
        safeOffset: large,
        logStartOffset: large,
        isThrottled: fc.constant(true),
      },
      { requiredKeys: ["slot", "session", "receivedOffset", "safeOffset"] },
    ),
  ),
  consumedBytes: large,
});

const frameFields = {
  slot: small,
  session: large,
  leaderEpoch: small,
  highWatermark: large,
  logStartOffset: large,
  records: bytes,
};
const frame: fc.Arbitrary<Frame> = fc.oneof(
  fc.record(frameFields),
  fc.record({ ...frameFields, isPartial: fc.constant(true) }),
);
const sessionKey = { slot: small, session: large };
const sessionEnd: fc.Arbitrary<SessionEnd> = fc.oneof(
  fc.record({
    ...sessionKey,
    kind: fc.constant("diverging" as const),
    epoch: orNone(small),
    endOffset: orNone(large),
  }),
  fc.record({
    ...sessionKey,
    kind: fc.constant("outOfRange" as const),
    logStartOffset: large,
    logEndOffset: large,
  }),
  fc.record({
    ...sessionKey,
    kind: fc.constant("rejected" as const),
    error: fc.constantFrom(...errorNames()),
  }),
);
const leaderMessage: fc.Arbitrary<LeaderMessage> = fc.record({
  frames: fc.array(frame),
  sessionEnds: fc.array(sessionEnd),
});

describe("the replication codec", () => {
  test("uses the method names of replication.proto", () => {
    const services = [
      REPLICATION_SERVICE,
      LOG_ENDS_SERVICE,
      MISSING_BATCHES_SERVICE,
      HIGH_WATERMARKS_SERVICE,
    ];
    expect(proto.paths).toEqual(services.map((name) => `/${name}`));
  });

  test("round-trips high watermarks, and tells 0 from an unknown one", () => {
    const partitions = [{ topicId: TOPIC_ID, partitionIndex: 2 }];
    expect(decodeHighWatermarksRequest(encodeHighWatermarksRequest(partitions))).toEqual(
      partitions,
    );
    const offsets = [0, null, 2 ** 40];
    expect(decodeHighWatermarks(encodeHighWatermarks(offsets))).toEqual(offsets);
  });

  test("round-trips a request for missing batches and keeps its wire format", () => {
    const anchor = { offset: 2 ** 41, leaderEpoch: -1 };
    const request = {
      topicId: TOPIC_ID,
      partitionIndex: 2,
      offset: 2 ** 40,
      range: { offset: 2 ** 40, endOffset: 2 ** 41, anchor },
    };
    expect(decodeMissingBatchesRequest(encodeMissingBatchesRequest(request))).toEqual(request);
    const range = { ...request.range, anchor: { offset: 2 ** 41 + 1, leaderEpoch: 6 } };
    expectWireFormat(
      "MissingBatchesRequest",
      encodeMissingBatchesRequest({ ...request, range }),
      "0a100303030303030303030303030303030310021880808080802020808080808040288180808080403006",
    );
  });

  test("decodes missing batches only if they pass their checksum", () => {
    const records = batch(3);
    stampBatch(records, 0, 7, 1);
    const found = { records, nextOffset: 10, purgedEndOffset: 8 };
    expect(decodeFetchedBatches(encodeFetchedBatches(found), 7)).toEqual(found);
    const none = { records: Buffer.alloc(0), nextOffset: 7, purgedEndOffset: 0 };
    expect(decodeFetchedBatches(encodeFetchedBatches(none), 7)).toEqual(none);
    expect(decodeFetchedBatches(encodeFetchedBatches(null), 7)).toBeNull();
    const corrupt = Buffer.from(records);
    corrupt[70] = corrupt[70]! ^ 1;
    const bytes = encodeFetchedBatches({ records: corrupt, nextOffset: 10 });
    expect(decodeFetchedBatches(bytes, 7)).toBeNull();
  });

  test("round-trips log end offsets and keeps their wire format", () => {
    const log = { topicId: TOPIC_ID, partitionIndex: 2 };
    expect(decodeLogEndsRequest(encodeLogEndsRequest([log]))).toEqual([log]);
    const none = {
      ...log,
      lastEpoch: -1,
      endOffset: 0,
      highWatermark: 0,
      isCorrupt: false,
      isOffline: false,
    };
    const some = {
      ...log,
      lastEpoch: 4,
      endOffset: 2 ** 40,
      highWatermark: 0,
      isCorrupt: true,
      isOffline: false,
    };
    const bytes = encodeLogEnds({ brokerEpoch: 77, ends: [none, some] });
    expect(decodeLogEnds(bytes)).toEqual({ brokerEpoch: 77, ends: [none, some] });
    const committed = { brokerEpoch: 77, ends: [{ ...some, highWatermark: 2 ** 39 }] };
    expect(decodeLogEnds(encodeLogEnds(committed))).toEqual(committed);
    const offline = { brokerEpoch: 77, ends: [{ ...none, isOffline: true }] };
    expect(decodeLogEnds(encodeLogEnds(offline))).toEqual(offline);
    expectWireFormat(
      "LogEndsRequest",
      encodeLogEndsRequest([log]),
      "0a140a10030303030303030303030303030303031002",
    );
    expectWireFormat(
      "LogEndsResponse",
      bytes,
      "084d12140a10030303030303030303030303030303031002121f0a100303030303030303030303030303030310021804208080808080202801",
    );
  });

  test("round-trips any follower message, also through the .proto file", async () => {
    await fc.assert(
      fc.property(followerMessage, (message) => {
        const encoded = encodeFollowerMessage(message);
        expect(decodeFollowerMessage(encoded)).toEqual(message);
        expect(decodeFollowerMessage(throughProto("FollowerMessage", encoded))).toEqual(message);
      }),
    );
  });

  test("round-trips any leader message, also through the .proto file", async () => {
    await fc.assert(
      fc.property(leaderMessage, (message) => {
        const encoded = encodeLeaderMessage(message);
        expect(decodeLeaderMessage(encoded)).toEqual(message);
        expect(decodeLeaderMessage(throughProto("LeaderMessage", encoded))).toEqual(message);
      }),
    );
  });

  test("keeps the wire format of follower messages", () => {
    const position = { slot: 1, session: 2, topicId: TOPIC_ID, partitionIndex: 4, leaderEpoch: 5 };
    const message: FollowerMessage = {
      fullSlots: [7],
      droppedSlots: [0, 300],
      fetchPositions: [
        { ...position, fetchOffset: 6, lastFetchedEpoch: 7, logStartOffset: 8, directory: 9 },
      ],
      progress: [
        {
          slot: 1,
          session: 2,
          receivedOffset: 3,
          safeOffset: 4,
          logStartOffset: 0,
          isThrottled: true,
        },
      ],
      consumedBytes: 10,
    };
    const pinned = expectWireFormat(
      "FollowerMessage",
      encodeFollowerMessage(message),
      "080008ac021222080110021a10030303030303030303030303030303032004280530063807400848091a0c080110021803200428003001200a2807",
    );
    expect(decodeFollowerMessage(pinned)).toEqual(message);
  });

  test("keeps the wire format of leader messages", () => {
    const message: LeaderMessage = {
      frames: [{ ...FRAME, records: Buffer.from("abc") }],
      sessionEnds: [
        { slot: 1, session: 2, kind: "diverging", epoch: 3, endOffset: 4 },
        { slot: 1, session: 2, kind: "outOfRange", logStartOffset: 3, logEndOffset: 4 },
        { slot: 1, session: 2, kind: "rejected", error: "FENCED_LEADER_EPOCH" },
      ],
    };
    const pinned = expectWireFormat(
      "LeaderMessage",
      encodeLeaderMessage(message),
      "0a0f080110021803200428053203616263120a080110021a0408031004120a080110022204080310041219080110022a1346454e4345445f4c45414445525f45504f4348",
    );
    expect(decodeLeaderMessage(pinned)).toEqual(message);
  });

  test("decodes records without copying them", () => {
    const records = Buffer.alloc(1_000, 7);
    const message = encodeLeaderMessage({ frames: [{ ...FRAME, records }], sessionEnds: [] });
    const [read] = decodeLeaderMessage(message).frames;
    expect(read!.records.equals(records)).toBe(true);
    expect(read!.records.buffer).toBe(message.buffer);
    records.fill(8);
    expect(read!.records[0]).toBe(7);
    message.fill(9);
    expect(read!.records[0]).toBe(9);
  });

  test.each([
    ["a length beyond the end", "1205", decodeFollowerMessage],
    ["a fetch position that is a number", "1001", decodeFollowerMessage],
    ["a fetch position without a topic", "1200", decodeFollowerMessage],
    ["a topic id of two bytes", "12041a020102", decodeFollowerMessage],
    ["a number beyond 2^53", "20ffffffffffffffff7f", decodeFollowerMessage],
    ["an unknown wire type", "ffff", decodeFollowerMessage],
    ["a truncated frame", "0a03320a00", decodeLeaderMessage],
    ["records that are a number", "0a023001", decodeLeaderMessage],
    ["a session end without a reason", "120408011002", decodeLeaderMessage],
    ["field 0", "00", decodeLeaderMessage],
  ] as const)("rejects %s", (_what, hex, decode) => {
    expect(() => decode(Buffer.from(hex, "hex"))).toThrow(ProtobufError);
  });

  test("maps an error name from a newer version to UNKNOWN_SERVER_ERROR", () => {
    const sent = proto.message("LeaderMessage").encode({
      sessionEnds: [{ slot: 1, session: 2, error: "ERROR_OF_TOMORROW" }],
    });
    expect(decodeLeaderMessage(sent).sessionEnds).toEqual([
      { slot: 1, session: 2, kind: "rejected", error: "UNKNOWN_SERVER_ERROR" },
    ]);
  });

  test("throws only ProtobufError on arbitrary input", async () => {
    const anything = fc.oneof(
      bytes,
      // Valid messages with one corrupt byte.
      fc
        .tuple(leaderMessage, fc.nat(), fc.integer({ min: 0, max: 255 }))
        .map(([message, at, value]) => {
          const encoded = encodeLeaderMessage(message);
          if (encoded.length > 0) encoded[at % encoded.length] = value;
          return encoded;
        }),
    );
    await fc.assert(
      fc.property(anything, (input) => {
        for (const decode of [decodeFollowerMessage, decodeLeaderMessage]) {
          try {
            decode(input);
          } catch (error) {
            expect(error).toBeInstanceOf(ProtobufError);
          }
        }
      }),
      { numRuns: 500 },
    );
  });

  test("rejects a message with too many frames", () => {
    const many = Buffer.alloc(2 * 70_000, Buffer.from("0a00", "hex"));
    expect(() => decodeLeaderMessage(many)).toThrow("more than 65536 fields");
  });
});

const FRAME: Omit<Frame, "records"> = {
  slot: 1,
  session: 2,
  leaderEpoch: 3,
  highWatermark: 4,
  logStartOffset: 5,
};

/**
 * Checks that an encoded message has the same content as its bytes in protocol version 1, and returns
 * those. They pin the wire format: change them only with PEERS_PROTOCOL_VERSION.
 */
function expectWireFormat(name: string, encoded: Buffer, pinnedHex: string): Buffer {
  const pinned = Buffer.from(pinnedHex, "hex");
  expect(proto.message(name).decode(encoded)).toEqual(proto.message(name).decode(pinned));
  return pinned;
}

/** Decodes and encodes a message again with nothing but replication.proto. */
function throughProto(name: string, encoded: Buffer): Buffer {
  return proto.message(name).encode(proto.message(name).decode(encoded));
}
