import { describe, expect, test } from "vitest";
import { uuidFromBytes, ZERO_UUID } from "../../../../src/base/ids.ts";
import { ProtobufError } from "../../../../src/rpc/protobuf.ts";
import { decodeRaftMessage, encodeRaftMessage } from "../../../../src/raft/transport/raft-codec.ts";
import type { RaftMessage } from "../../../../src/raft/transport/transport.ts";
import { protoFile } from "../../../support/proto-file.ts";

const first = { nodeId: 1, directoryId: uuidFromBytes(Buffer.alloc(16, 0xa1)) };
const second = { nodeId: 0, directoryId: uuidFromBytes(Buffer.alloc(16, 0xff)) };
const id = { endOffset: 2 ** 40, epoch: 3 };
const fetchFields = { epoch: 7, fetchOffset: 40, lastFetchedEpoch: 6, highWatermark: 39 };
const batch = { baseOffset: 40, endOffset: 43, leaderEpoch: 7, bytes: Buffer.from("a batch") };

/** Every kind of message, with all fields set and with fields that are 0, null or empty. */
const MESSAGES: readonly RaftMessage[] = [
  { kind: "vote", epoch: 5, isPreVote: true, voter: first, lastEpoch: 4, endOffset: 2 ** 50 },
  { kind: "vote", epoch: 0, isPreVote: false, voter: second, lastEpoch: 0, endOffset: 0 },
  { kind: "voteResponse", epoch: 5, leaderId: 0, isPreVote: true, isGranted: true },
  { kind: "voteResponse", epoch: 0, leaderId: null, isPreVote: false, isGranted: false },
  { kind: "beginQuorumEpoch", epoch: 5 },
  { kind: "beginQuorumEpoch", epoch: 0 },
  { kind: "endQuorumEpoch", epoch: 5, preferredSuccessors: [first, second] },
  { kind: "endQuorumEpoch", epoch: 5, preferredSuccessors: [] },
  { kind: "fetch", ...fetchFields },
  { kind: "fetch", epoch: 0, fetchOffset: 0, lastFetchedEpoch: 0, highWatermark: 0 },
  { kind: "fetchResponse", ...fetchFields, outcome: { kind: "records", batches: [batch, batch] } },
  { kind: "fetchResponse", ...fetchFields, outcome: { kind: "records", batches: [] } },
  { kind: "fetchResponse", ...fetchFields, outcome: { kind: "diverging", epoch: 0, endOffset: 0 } },
  {
    kind: "fetchResponse",
    ...fetchFields,
    outcome: { kind: "diverging", epoch: 6, endOffset: 12 },
  },
  { kind: "fetchResponse", ...fetchFields, outcome: { kind: "snapshot", id } },
  { kind: "rejection", epoch: 9, leaderId: 2 },
  { kind: "rejection", epoch: 9, leaderId: null },
  { kind: "askPromise", clusterId: "the cluster", voterIds: [0, 1, 300] },
  { kind: "promised", clusterId: "the cluster", founder: first },
  { kind: "askFormed", clusterId: "the cluster" },
  {
    kind: "formed",
    quorumId: ZERO_UUID,
    clusterId: "the cluster",
    voters: [first, second],
  },
  { kind: "fetchSnapshot", epoch: 8, id, position: 2 ** 33 },
  { kind: "fetchSnapshot", epoch: 8, id: { endOffset: 0, epoch: 0 }, position: 0 },
  { kind: "snapshotChunk", epoch: 8, id, position: 5, sizeBytes: 12, bytes: Buffer.from("bytes") },
  { kind: "snapshotGone", epoch: 8, id },
  { kind: "formed", quorumId: first.directoryId, clusterId: "c", voters: [second] },
];

/** MESSAGES in protocol version 1. These bytes pin the wire format: change them only with PEERS_PROTOCOL_VERSION. */
const PINNED = [
  "0a25080510011a1408011210a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a12004288080808080808002",
  "0a141a121210ffffffffffffffffffffffffffffffff",
  "12080805100018012001",
  "1200",
  "1a020805",
  "1a00",
  "222c0805121408011210a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a112121210ffffffffffffffffffffffffffffffff",
  "22020805",
  "2a080807102818062027",
  "2a00",
  "322c08071028180620272a220a0f0828102b18072207612062617463680a0f0828102b1807220761206261746368",
  "320a08071028180620272a00",
  "320a08071028180620273200",
  "320e080710281806202732040806100c",
  "321308071028180620273a09088080808080201003",
  "3a0408091002",
  "3a020809",
  "42140a0b74686520636c75737465721000100110ac02",
  "4a230a0b74686520636c7573746572121408011210a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1",
  "520d0a0b74686520636c7573746572",
  "5a370a0b74686520636c7573746572121408011210a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a112121210ffffffffffffffffffffffffffffffff",
  "621308081209088080808080201003188080808020",
  "620408081200",
  "6a18080812090880808080802010031805200c2a056279746573",
  "720d08081209088080808080201003",
  "5a290a016312121210ffffffffffffffffffffffffffffffff1a10a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1",
];

const CASES = MESSAGES.map(
  (message, index) => [message.kind, message, Buffer.from(PINNED[index]!, "hex")] as const,
);

const proto = protoFile("src/raft/transport/raft.proto").message("RaftMessage");

describe("the Raft message codec", () => {
  test.each(CASES)("round-trips %s", (_kind, message) => {
    expect(decodeRaftMessage(encodeRaftMessage(message))).toEqual(message);
  });

  test.each(CASES)("keeps the wire format of %s", (_kind, message, pinned) => {
    expect(decodeRaftMessage(pinned)).toEqual(message);
    expect(proto.decode(encodeRaftMessage(message))).toEqual(proto.decode(pinned));
  });

  test.each(["", "00", "0a", "0a00", "ffff", "3200", "9a060161"])(
    "rejects the malformed message '%s'",
    (hex) => {
      expect(() => decodeRaftMessage(Buffer.from(hex, "hex"))).toThrow(ProtobufError);
    },
  );

  test.each<RaftMessage>([
    { kind: "beginQuorumEpoch", epoch: 2 ** 31 },
    { kind: "rejection", epoch: 1, leaderId: 2 ** 31 },
    { kind: "formed", quorumId: ZERO_UUID, clusterId: "c", voters: [] },
    {
      kind: "formed",
      quorumId: ZERO_UUID,
      clusterId: "c",
      voters: [first, { ...second, nodeId: first.nodeId }],
    },
    {
      kind: "formed",
      quorumId: ZERO_UUID,
      clusterId: "c",
      voters: [{ ...first, nodeId: 2 ** 31 }],
    },
  ])("rejects a $kind message with values that a node could not read back from disk", (message) => {
    expect(() => decodeRaftMessage(encodeRaftMessage(message))).toThrow(ProtobufError);
  });

  test("decodes a snapshot chunk without copying it", () => {
    const bytes = encodeRaftMessage(MESSAGES.find(({ kind }) => kind === "snapshotChunk")!);
    const chunk = decodeRaftMessage(bytes);
    bytes.fill("x");
    expect(chunk).toMatchObject({ bytes: Buffer.from("xxxxx") });
  });
});
