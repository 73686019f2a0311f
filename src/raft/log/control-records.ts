import { ZERO_UUID } from "../../base/ids.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { codecFor } from "../../protocol/codec/codec.ts";
import {
  kraftVersionRecord,
  leaderChangeMessage,
  snapshotFooterRecord,
  snapshotHeaderRecord,
  votersRecord,
} from "../../protocol/messages/internal/raft-control-records.ts";
import { batchRecordCount, isControl } from "../../protocol/records/batch.ts";
import { buildBatch, type NewRecord } from "../../protocol/records/batch-builder.ts";
import { batchBody, iterateRecords } from "../../protocol/records/record.ts";
import type { EpochStart, VotersAppend } from "../core/events.ts";
import { isValidVoterSet, type ReplicaKey, type Voter } from "../core/voters.ts";

/** Values of Kafka's ControlRecordType. */
const LEADER_CHANGE = 2;
const SNAPSHOT_HEADER = 3;
const SNAPSHOT_FOOTER = 4;
const KRAFT_VERSION = 5;
const KRAFT_VOTERS = 6;

/**
 * The kraft.version feature level. Level 1 identifies voters by node id and directory id (KIP-853).
 */
const KRAFT_FEATURE_LEVEL = 1;
/** Version 1 adds directory ids, but kafka-dump-log (4.3) decodes every version as 0. */
const LEADER_CHANGE_VERSION = 0;

/**
 * Builds the LeaderChange control batch that starts an epoch, in Kafka's format. The leader commits
 * nothing until this batch is on a majority (invariant `commit-own-epoch`). The first batch of the
 * log also records the voter set.
 */
export function epochStartBatch(
  leaderId: number,
  { voters, grantingVoters, isFirst, leaderEpoch }: EpochStart,
  timestampMs: number,
): Buffer {
  const records = [leaderChange(leaderId, voters, grantingVoters)];
  if (isFirst) records.push(kraftVersion(), kraftVoters(voters));
  return buildBatch({ records, isControl: true, leaderEpoch, timestampMs });
}

/** Builds the control batch for a voter change, in Kafka's format (KIP-853). */
export function votersBatch({ voters, leaderEpoch }: VotersAppend, timestampMs: number): Buffer {
  return buildBatch({ records: [kraftVoters(voters)], isControl: true, leaderEpoch, timestampMs });
}

/**
 * Returns the voters in the batch's Voters record, or null if it has none. Throws KafkaError
 * CORRUPT_MESSAGE or ProtocolError.
 */
export function votersIn(batch: Buffer): readonly Voter[] | null {
  const value = controlRecords(batch).get(KRAFT_VOTERS);
  if (value === undefined) return null;
  const { voters } = codecFor(votersRecord, 0).decode(value);
  if (!isValidVoterSet(voters.map(({ voterId }) => voterId))) {
    throw new KafkaError("CORRUPT_MESSAGE", "Voters record has no voters, or an invalid voter id");
  }
  return voters.map(({ voterId, voterDirectoryId, endpoints }) => ({
    nodeId: voterId,
    directoryId: voterDirectoryId,
    endpoints: endpoints.map(({ name, host, port }) => ({ name, host, port })),
  }));
}

/**
 * The contents of a snapshot's first batch: the timestamp and the voter set as of the snapshot's
 * end offset.
 */
export interface SnapshotHeader {
  /** Timestamp of the last log record that the snapshot includes. */
  readonly timestampMs: number;
  readonly voters: readonly Voter[];
}

export function snapshotHeaderBatch(
  { timestampMs, voters }: SnapshotHeader,
  leaderEpoch: number,
): Buffer {
  const value = codecFor(snapshotHeaderRecord, 0).encode({
    version: 0,
    lastContainedLogTimestamp: timestampMs,
  });
  const header = { key: controlKey(SNAPSHOT_HEADER), value };
  const records = [header, kraftVersion(), kraftVoters(voters)];
  return buildBatch({ records, isControl: true, leaderEpoch, timestampMs });
}

/**
 * Decodes a snapshot's header batch, or returns null for any other batch. Throws KafkaError
 * CORRUPT_MESSAGE.
 */
export function snapshotHeaderIn(batch: Buffer): SnapshotHeader | null {
  const header = controlRecords(batch).get(SNAPSHOT_HEADER);
  const voters = votersIn(batch);
  if (header === undefined || voters === null) return null;
  const { lastContainedLogTimestamp } = codecFor(snapshotHeaderRecord, 0).decode(header);
  return { timestampMs: lastContainedLogTimestamp, voters };
}

/** Builds the footer batch, which marks a snapshot as complete. */
export function snapshotFooterBatch(
  baseOffset: number,
  leaderEpoch: number,
  timestampMs: number,
): Buffer {
  const value = codecFor(snapshotFooterRecord, 0).encode({ version: 0 });
  const records = [{ key: controlKey(SNAPSHOT_FOOTER), value }];
  return buildBatch({ records, isControl: true, baseOffset, leaderEpoch, timestampMs });
}

export function isSnapshotFooter(batch: Buffer): boolean {
  return controlRecords(batch).has(SNAPSHOT_FOOTER);
}

/**
 * Returns the values of a control batch's records by control type. The map is empty for a data
 * batch.
 */
function controlRecords(batch: Buffer): ReadonlyMap<number, Buffer> {
  const values = new Map<number, Buffer>();
  if (!isControl(batch)) return values;
  for (const { key, value } of iterateRecords(batchBody(batch, 0).body, batchRecordCount(batch))) {
    if (key === null || key.length < 4 || value === null) {
      throw new KafkaError("CORRUPT_MESSAGE", "Control record has no type or no value");
    }
    values.set(key.readInt16BE(2), value);
  }
  return values;
}

function leaderChange(
  leaderId: number,
  voters: readonly ReplicaKey[],
  grantingVoters: readonly ReplicaKey[],
): NewRecord {
  const value = codecFor(leaderChangeMessage, LEADER_CHANGE_VERSION).encode({
    version: LEADER_CHANGE_VERSION,
    leaderId,
    voters: voters.map(voterOnly),
    grantingVoters: grantingVoters.map(voterOnly),
  });
  return { key: controlKey(LEADER_CHANGE), value };
}

function voterOnly({ nodeId }: ReplicaKey) {
  return { voterId: nodeId, voterDirectoryId: ZERO_UUID };
}

function kraftVersion(): NewRecord {
  const value = codecFor(kraftVersionRecord, 0).encode({
    version: 0,
    kRaftVersion: KRAFT_FEATURE_LEVEL,
  });
  return { key: controlKey(KRAFT_VERSION), value };
}

function kraftVoters(voters: readonly Voter[]): NewRecord {
  const value = codecFor(votersRecord, 0).encode({
    version: 0,
    voters: voters.map(({ nodeId, directoryId, endpoints }) => ({
      voterId: nodeId,
      voterDirectoryId: directoryId,
      endpoints: endpoints.map((endpoint) => ({ ...endpoint })),
      kRaftVersionFeature: { minSupportedVersion: 0, maxSupportedVersion: KRAFT_FEATURE_LEVEL },
    })),
  });
  return { key: controlKey(KRAFT_VOTERS), value };
}

/** Encodes the key of a control record: version 0, then the type. */
function controlKey(type: number): Buffer {
  const key = Buffer.alloc(4);
  key.writeInt16BE(type, 2);
  return key;
}
