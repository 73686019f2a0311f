import { uuidToBytes, ZERO_UUID } from "../../base/ids.ts";
import { ProtobufError, uuidField } from "../../rpc/protobuf.ts";
import type { FetchOutcome } from "../core/messages.ts";
import { isValidVoterSet, type ReplicaKey } from "../core/voters.ts";
import * as wire from "./raft.generated.ts";
import type { RaftMessage } from "./transport.ts";

// Converts between the Raft core's messages and those of raft.proto. A field that has the same name and
// type in both is passed on as it is; the encoder ignores properties that are not in the schema.

type Kind = RaftMessage["kind"];
type WireKind = keyof wire.RaftMessage;

const TO_WIRE: {
  readonly [K in Kind]: (message: Extract<RaftMessage, { readonly kind: K }>) => wire.RaftMessage;
} = {
  vote: (message) => ({ vote: { ...message, voter: replicaToWire(message.voter) } }),
  voteResponse: (message) => ({ voteResponse: message }),
  beginQuorumEpoch: (message) => ({ beginQuorumEpoch: message }),
  endQuorumEpoch: ({ epoch, preferredSuccessors }) => ({
    endQuorumEpoch: { epoch, preferredSuccessors: preferredSuccessors.map(replicaToWire) },
  }),
  fetch: (message) => ({ fetch: message }),
  fetchResponse: (message) => ({
    fetchResponse: { ...message, ...outcomeToWire(message.outcome) },
  }),
  rejection: (message) => ({ rejection: message }),
  askPromise: (message) => ({ promiseRequest: message }),
  promised: ({ clusterId, founder }) => ({
    promiseResponse: { clusterId, founder: replicaToWire(founder) },
  }),
  askFormed: (message) => ({ formedRequest: message }),
  formed: ({ clusterId, quorumId, voters }) => ({
    formedResponse: {
      clusterId,
      quorumId: quorumId === ZERO_UUID ? Buffer.alloc(0) : uuidToBytes(quorumId),
      voters: voters.map(replicaToWire),
    },
  }),
  fetchSnapshot: (message) => ({ fetchSnapshot: message }),
  snapshotChunk: (message) => ({ snapshotChunk: message }),
  snapshotGone: (message) => ({ snapshotNotFound: message }),
};

const FROM_WIRE: {
  readonly [K in WireKind]: (fields: NonNullable<wire.RaftMessage[K]>) => RaftMessage;
} = {
  vote: (fields) => ({ kind: "vote", ...fields, voter: replicaFromWire(fields.voter) }),
  voteResponse: (fields) => ({
    kind: "voteResponse",
    ...fields,
    leaderId: fields.leaderId ?? null,
  }),
  beginQuorumEpoch: (fields) => ({ kind: "beginQuorumEpoch", ...fields }),
  endQuorumEpoch: ({ epoch, preferredSuccessors }) => ({
    kind: "endQuorumEpoch",
    epoch,
    preferredSuccessors: preferredSuccessors.map(replicaFromWire),
  }),
  fetch: (fields) => ({ kind: "fetch", ...fields }),
  fetchResponse: (fields) => ({
    kind: "fetchResponse",
    epoch: fields.epoch,
    fetchOffset: fields.fetchOffset,
    lastFetchedEpoch: fields.lastFetchedEpoch,
    highWatermark: fields.highWatermark,
    outcome: outcomeFromWire(fields),
  }),
  rejection: ({ epoch, leaderId }) => ({ kind: "rejection", epoch, leaderId: leaderId ?? null }),
  promiseRequest: (fields) => ({ kind: "askPromise", ...fields }),
  promiseResponse: ({ clusterId, founder }) => ({
    kind: "promised",
    clusterId,
    founder: replicaFromWire(founder),
  }),
  formedRequest: (fields) => ({ kind: "askFormed", ...fields }),
  formedResponse: ({ clusterId, quorumId, voters }) => ({
    kind: "formed",
    clusterId,
    quorumId: quorumId.length === 0 ? ZERO_UUID : uuidField(quorumId, "quorum id"),
    voters: votersFromWire(voters),
  }),
  fetchSnapshot: (fields) => ({ kind: "fetchSnapshot", ...fields, id: snapshotId(fields.id) }),
  snapshotChunk: (fields) => ({ kind: "snapshotChunk", ...fields, id: snapshotId(fields.id) }),
  snapshotNotFound: (fields) => ({ kind: "snapshotGone", ...fields, id: snapshotId(fields.id) }),
};

/** Encodes a message as a `RaftMessage` of raft.proto. */
export function encodeRaftMessage(message: RaftMessage): Buffer {
  // TypeScript cannot see that the table entry matches the message's kind.
  const toWire = TO_WIRE[message.kind] as (message: RaftMessage) => wire.RaftMessage;
  return wire.RaftMessage.encode(toWire(message));
}

/** Decodes a message. Batches and snapshot chunks share memory with the input. Throws ProtobufError. */
export function decodeRaftMessage(bytes: Buffer): RaftMessage {
  const message = wire.RaftMessage.decode(bytes);
  // A decoded oneof has a property only for the member that was sent.
  const [kind] = Object.keys(message) as WireKind[];
  if (kind === undefined) throw new ProtobufError("unknown type of Raft message");
  const fromWire = FROM_WIRE[kind] as (fields: unknown) => RaftMessage;
  return fromWire(message[kind]);
}

function outcomeToWire(
  outcome: FetchOutcome,
): Pick<wire.FetchResponse, "records" | "diverging" | "snapshot"> {
  switch (outcome.kind) {
    case "records":
      return { records: outcome };
    case "diverging":
      return { diverging: outcome };
    case "snapshot":
      return { snapshot: outcome.id };
  }
}

function outcomeFromWire({ records, diverging, snapshot }: wire.FetchResponse): FetchOutcome {
  if (records) return { kind: "records", ...records };
  if (diverging) return { kind: "diverging", ...diverging };
  return { kind: "snapshot", id: snapshotId(snapshot ?? null) };
}

function snapshotId(id: wire.SnapshotId | null): wire.SnapshotId {
  if (id === null) throw new ProtobufError("the snapshot id is missing");
  return id;
}

function replicaToWire({ nodeId, directoryId }: ReplicaKey): wire.ReplicaKey {
  return { nodeId, directoryId: uuidToBytes(directoryId) };
}

function votersFromWire(voters: readonly wire.ReplicaKey[]): ReplicaKey[] {
  if (isValidVoterSet(voters.map(({ nodeId }) => nodeId))) return voters.map(replicaFromWire);
  throw new ProtobufError("the voter set is empty or repeats a node id");
}

function replicaFromWire(replica: wire.ReplicaKey | null): ReplicaKey {
  if (replica === null) throw new ProtobufError("the replica key is missing");
  return { nodeId: replica.nodeId, directoryId: uuidField(replica.directoryId, "directory id") };
}
